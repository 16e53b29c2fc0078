"""The world of the other tests, served to clients, and a line to the server that can break."""

import contextlib
import json
import socket
import socketserver
import threading

import pytest
from support.world import World

from workloadmanager.client import connect
from workloadmanager.signing import sign


class ServedWorld(World):
    """A world whose server listens on a free port of this machine."""

    @property
    def address(self):
        """Where it listens."""
        return str(self.manager.addresses[0])

    def reservation(self, *, signed=False, **changes):
        """What alice sends to register an order; with her signature, the server knows it again."""
        data = self.order(**changes)
        if not signed:
            return {"customer_tid": self.alice.tid, "data_reservation": data}
        text = json.dumps(data)
        signature = sign(self.alice.key, "customer", json=text, form="plain")
        return {"customer_tid": self.alice.tid, "json": text, "customer_signature": signature}

    def deployed(self, workloads=1, **changes):
        """A reservation of some volumes, which is to be deployed."""
        volumes = [{"workload_id": 1 + number, "node_id": self.north.node_id, "size": 1} for number in range(workloads)]
        return self.bring("deploy", self.order(**{"volumes": volumes, **changes}))

    def new_node(self):
        """Put a node that has nothing to do in the place of north."""
        self.orders += 1
        self.north = self.machine(f"node {self.orders}", self.frank)

    def count(self):
        """How many reservations are stored."""
        return len(self.manager.reservation_list().reservations)


@pytest.fixture(scope="module")
def world():
    """A module shares it; its tests ask for reservations of their own."""
    shared = ServedWorld({"gedis": "tcp://127.0.0.1:0"})
    yield shared
    shared.manager.stop()


@pytest.fixture
def client(world):
    """A client of the server."""
    with connect(world.address, timeout=20) as connected:
        yield connected


@contextlib.contextmanager
def listening(serve):
    """Serve each connection to a free port of this machine with a function; yield the address."""
    server = socketserver.ThreadingTCPServer(("127.0.0.1", 0), lambda client, *_: serve(client))
    server.daemon_threads = True
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    try:
        yield f"tcp://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
        server.server_close()


class Line:
    """A TCP proxy in front of a server, which loses what it is told to lose.

    Attributes:
        address: where clients connect.
        requests: what was forwarded, in the order in which it came.
        connections: how many clients connected.
    """

    def __init__(self, target):
        self._target = target
        self._faults = []
        self.address = ""
        self.requests = []
        self.connections = 0

    def lose(self, fault, word, times=1):
        """Lose a ``request`` with a word in it, its ``reply``, or ``half`` of that; or answer it with ``silence``."""
        self._faults += [(word, fault)] * times

    def serve(self, client):
        """Carry requests and replies until one is lost."""
        self.connections += 1
        with contextlib.suppress(OSError), socket.create_connection(self._target) as server:
            while request := client.recv(65536):
                fault = self._fault(request)
                if fault == "request":
                    return
                self.requests.append(request)
                server.sendall(request)
                if fault == "silence":
                    client.recv(1)  # until the other side gives up
                    return
                reply = _replies(server, 1 + request.count(b"\r\n*"))  # some commands come together
                if fault != "reply":
                    client.sendall(reply[: len(reply) // 2] if fault == "half" else reply)
                if fault:
                    return

    def _fault(self, request):
        for position, (word, fault) in enumerate(self._faults):
            if word in request:
                del self._faults[position]
                return fault
        return ""


def _replies(server, wanted):
    """Return so many replies, or what came of them before the server closed."""
    data = more = server.recv(65536)
    while more and _whole_replies(data) < wanted:
        more = server.recv(65536)
        data += more
    return data


def _whole_replies(data):
    """Return how many whole replies there are: lines, each with the bytes or the items that it announces."""
    whole = 0
    lacking = 0  # the items of the reply that has begun
    while b"\r\n" in data:
        head, _, data = data.partition(b"\r\n")
        if head.startswith(b"$") and head != b"$-1":
            if len(data) < int(head[1:]) + 2:
                break
            data = data[int(head[1:]) + 2 :]
        lacking = max(lacking - 1, 0) + (int(head[1:]) if head.startswith(b"*") else 0)
        whole += not lacking
    return whole


@pytest.fixture
def line(world):
    """A line to the server of the world."""
    host, _, port = world.address.removeprefix("tcp://").rpartition(":")
    opened = Line((host, int(port)))
    with listening(opened.serve) as opened.address:
        yield opened
