"""A small host on gevent, as a 3Bot is. Its own page orders a volume, while the package serves its calls beside it.

pip install gevent
python examples/gevent_host.py
"""

from gevent import monkey

monkey.patch_all(subprocess=False)  # before all other imports

# ruff: noqa: E402
from contextlib import closing
from http.client import HTTPConnection
from wsgiref.types import StartResponse, WSGIEnvironment

from example_grid import CUSTOMER, NODES, fill
from gevent.pool import Group
from gevent.pywsgi import WSGIServer

from workloadmanager import connect, package

VISITORS = 20


def order_volume(_request: WSGIEnvironment, start_response: StartResponse) -> list[bytes]:
    """Answer a request to the host. Other greenlets run while this one waits for its call."""
    manager = package.workloadmanager.start()  # the one that runs
    volume = {"workload_id": 1, "node_id": NODES[0].key.node_id, "size": 1}
    data = {"volumes": [volume], "expiration_provisioning": "+1h", "expiration_reservation": "+30d"}
    reservation = manager.reservation_register({"customer_tid": CUSTOMER.tid, "data_reservation": data})
    start_response("201 Created", [("Content-Type", "text/plain")])
    return [str(reservation.id).encode()]


def visit(port: int) -> int:
    """Order at the host's page, and return the id of the reservation."""
    with closing(HTTPConnection("127.0.0.1", port)) as connection:
        connection.request("POST", "/")
        return int(connection.getresponse().read())


def main() -> None:
    """Let many visitors order at once, and list their orders over the Redis protocol."""
    with package.workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0") as manager:
        fill(manager)
        with WSGIServer(("127.0.0.1", 0), order_volume, log=None) as host:
            host.start()
            ids = Group().map(visit, [host.server_port] * VISITORS)
        print(f"{len(ids)} visitors ordered at once, ids {min(ids)} to {max(ids)}")
        with connect(manager.addresses[0]) as client:
            print(f"a client of the Redis protocol sees {len(client.reservation_list().reservations)} orders")


if __name__ == "__main__":
    main()
