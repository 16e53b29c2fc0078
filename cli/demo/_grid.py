"""A small simulated grid for the dashboard: its users order and sign, and its nodes report."""

from __future__ import annotations

import hashlib
import json
import random
import socket
import sys
import threading
import time
import tomllib
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import count, islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from ...common.guest_secret import provide_guest_secret
from ...drafts import Publication, complete, make_network
from ...errors import Conflict
from ...rules import PURPOSE_OF, Purpose
from ...server import Gedis, Http, new_secret
from ...signing import Key, sign_result
from ...threebot._launcher import start
from .._lazy import apps
from .._simulation import SimulatedNodes, offer_everything

if TYPE_CHECKING:
    from ...client import Workload
    from ...models.documents import Reservation

_MINUTE = 60
_PORT = 8900
_HOUR = 3600
_EVENT_INTERVAL = 8.0  # seconds between two events
_ALL = 99  # more steps or workloads than any reservation has
_AFTER_ALL = 2**31 - 2  # a cursor with which a node gets only its queue
_NGINX = {"ports": ["80/tcp"], "http_ports": [80]}  # what every container reports
_WELCOME = """\
Open {url} in your browser, join, and order. Ctrl-C stops the grid.
Its farmers confirm your orders within seconds. Its nodes and public names are simulated.
No real machine can join it.

To see all of it as a guest, open {url}/login#secret={guest}
To be a farmer, log in at {url}/login with a key:
  Name:   {farmer}
  Key:    {key}
To be the operator, log in there with a secret:
  Secret: {secret}
"""


class DemoOrder(NamedTuple):
    """The script for one sample reservation in the dashboard's demo: who orders what, and how far it has got."""

    ago: float  # how many hours ago it was registered
    title: str  # what it is for
    customer: str  # who orders it
    what: str  # its workloads, each a letter for the kind and the number of its node
    steps: int = _ALL  # how many of its steps are done at the start
    left: float = 20  # the hours until it becomes invalid, unless it is signed
    signers: Sequence[str] = ()  # its co-signers
    fails: str = ""  # the error of its first workload; empty if that works
    gone: int = -1  # how many workloads are deleted; -1 if the customer has not signed the deletion
    site: str = ""  # the label of the web address of its first container; empty for none


class DemoGrid:
    """The simulated grid behind the dashboard's demo, with made-up users, nodes and reservations.

    At the start, its clock runs through the past month.

    Arguments:
        address: where the dashboard is served.

    Attributes:
        manager: the workload manager.
    """

    def __init__(self, address: str) -> None:
        self._numbers = count(1)
        self._simulation = SimulatedNodes()
        self._data = tomllib.loads(Path(__file__).with_name("demo.toml").read_text("utf-8"))
        self._orders = [DemoOrder(**order) for order in self._data["orders"]]
        self._ago = 30.0 * 24 * _HOUR
        self._chance = random.Random(3)  # noqa: S311 - for a demo
        http = Http(listen=address, **self._data["web"])
        self._secret = new_secret()
        # No address for machines: `node join` would install a service for a grid that is gone after Ctrl-C.
        gedis = Gedis(listen=(), secrets={"operator": self._secret})
        self.manager = start(":memory:", clock=lambda: time.time() - self._ago, http=http, gedis=gedis)
        names = [*self._data["customers"], *self._data["signers"], *(farm["farmer"] for farm in self._data["farms"])]
        self._people = {name: self._person(name) for name in names}
        self._gateways: dict[str, tuple[str, str]] = {}  # the id and the domain of a gateway, for each node
        self._nodes = {key.node_id: (key, farmer) for key, farmer in self._build()}
        for order in (*self._background(), *self._orders):
            self._ago = order.ago * _HOUR
            for _ in islice(self._life(order), order.steps + 1):
                self._ago -= _MINUTE
        self._ago = 0.0
        self._nodes_report()

    def describe(self) -> str:
        """Return where the dashboard is, and how to log in there in each role."""
        farmer = self._data["farms"][0]["farmer"]
        _, key = self._people[farmer]
        logins = {"guest": provide_guest_secret(), "farmer": farmer, "key": key.seed_hex(), "secret": self._secret}
        return _WELCOME.format(url=self.manager.addresses[0], **logins)

    def live(self, stopped: threading.Event) -> None:
        """Add an event every few seconds, until ``stopped`` is set. New reservations are deleted in the end."""
        going: list[Iterator[None]] = []
        while not stopped.wait(_EVENT_INTERVAL):
            order = self._chance.choice(self._orders)._replace(left=self._chance.uniform(4, 30), fails="", gone=_ALL)
            going.append(self._life(order._replace(site="")))  # the first one holds its name
            for life in going[:]:
                with suppress(Conflict):  # a visitor of the dashboard has signed or deleted it
                    if next(life, _ALL):
                        going.remove(life)
            self.serve_visitors()
            self._nodes_report()

    def serve_visitors(self) -> None:
        """Confirm the payments of those who have joined in the browser, and let the nodes do what they ordered."""
        own = {tid for tid, _ in self._people.values()}
        visitors = [user for user in self.manager.users_list().users if user.id not in own]
        for user in visitors:
            for made in self.manager.reservation_list(customer_tid=user.id).reservations:
                with suppress(Conflict):  # the visitor has changed or deleted it just now
                    self._confirm(made)
                    self._work(made)

    def _confirm(self, made: Reservation) -> None:
        """Let the farmers of the demo confirm all that a reservation waits for."""
        keys = {str(tid): key for tid, key in self._people.values()}
        for task in self.manager.reservation_get(reservation_id=made.id, status=True).status.tasks:
            if task.who in keys and task.does == "sign_change_paid":
                number = self.manager.reservation_revisions(reservation_id=made.id).next - 1
                (waiting,) = self.manager.reservation_revisions(reservation_id=made.id, number=number).revisions
                signer = (int(task.who), keys[task.who])
                apps.sign_revision(self.manager, made.id, (number, waiting.json), Purpose.change_paid, signer)
            elif task.who in keys and task.does in ("sign_farmer", "sign_extend_paid"):
                purpose = PURPOSE_OF[task.does]
                apps.sign_reservation(self.manager, made, purpose, int(task.who), keys[task.who])

    def _work(self, made: Reservation, fails: str = "") -> None:
        """Let the nodes of the demo do what a reservation waits for. With ``fails``, its first container fails."""
        tasks = self.manager.reservation_get(reservation_id=made.id, status=True).status.tasks
        for node_id in dict.fromkeys(task.who for task in tasks if task.who in self._nodes):
            queued = self.manager.workloads_list(node_id=node_id, cursor=_AFTER_ALL).workloads
            for workload in queued:
                if workload.content["reservation_id"] != made.id:
                    continue
                if workload.to_delete:
                    self.manager.workload_deleted(workload_id=workload.workload_id, node_id=node_id)
                    self._simulation.delete(workload)
                elif fails and str(workload.type) == "container":
                    self._send_result(workload, {"state": 0, "message": fails, "data_json": ""})
                    fails = ""
                else:
                    self._report(workload, self._simulation.deploy(workload) or {})
        for container in self._simulation.list_containers(made.id):
            if data := self._simulation.describe(container):
                self._report(container, data)

    def _report(self, workload: Workload, data: dict[str, Any]) -> None:
        """Report that a workload runs."""
        if str(workload.type) == "container" and "backup" not in data:
            data = data | _NGINX
        if "revision" in workload.content:
            data = data | {"since": workload.content["revision"]["since"]}
        self._send_result(workload, {"state": 1, "message": "", "data_json": json.dumps(data)})

    def _send_result(self, workload: Workload, said: dict[str, Any]) -> None:
        key, _ = self._nodes[workload.content["node_id"]]
        result = {**said, "signature": sign_result(key, **said)}
        self.manager.set_workload_result(global_workload_id=workload.workload_id, result=result)

    def _person(self, name: str) -> tuple[int, Key]:
        key = _key(name)
        return self.manager.phonebook.add(name=name, public_key=key.public_key).id, key

    def _build(self) -> Iterator[tuple[Key, str]]:
        """Add farms and nodes, and yield the key and the farmer of each node."""
        gateway = ("", "")
        for farm in self._data["farms"]:
            entry = {"name": farm["name"], "threebot_id": self._people[farm["farmer"]][0], "location": farm["location"]}
            entry |= {"resource_prices": [farm["prices"]], "wallet_addresses": [f"{farm['farmer']}*pay.example"]}
            farm_id = self.manager.farms_register(farm=entry).farm_id
            self.manager.farms_edit(farm_id=farm_id, contact=f"{farm['farmer']}@mail.example")
            for index in range(farm["nodes"]):
                key = _key(f"{farm['name']} {index}")
                node = {"node_id": key.node_id, "farm_id": farm_id, "location": farm["location"]}
                name = f"{farm['name'].replace(' ', '-')}-{index + 1}"
                self.manager.nodes_add(node={**node, "total_resources": farm["each"]}, name=name)
                if "domain" in farm and not index:  # the farms that follow without a domain use it, too
                    gateway = (key.node_id, farm["domain"])
                    public = {"master": "eth0", "ipv4": f"192.0.2.{farm_id}/24"}
                    self.manager.nodes_set_public_iface(node_id=key.node_id, public=public)
                    offer_everything(self.manager, *gateway, images=["docker"], name_price="0.50")
                else:
                    offer_everything(self.manager, key.node_id, images=["docker"])
                self._gateways[key.node_id] = gateway
                yield key, farm["farmer"]

    def _nodes_report(self) -> None:
        """Let all nodes but the last two poll, and report how much of the reserved capacity they use."""
        reserved = {node.node_id: node.reserved for node in self.manager.nodes_find().nodes}
        for node_id in list(self._nodes)[:-2]:
            self.manager.workloads_list(node_id=node_id, cursor=_AFTER_ALL)
            amounts = reserved[node_id]
            share = self._chance.uniform(0.3, 0.9)
            used = {"cru": amounts.cpu, "mru": amounts.memory // 1024, "hru": amounts.hdd, "sru": amounts.ssd}
            resource = {name: int(amount * share) for name, amount in used.items()}
            self.manager.nodes_update_used_capacity(node_id=node_id, resource=resource)

    def _background(self) -> Iterator[DemoOrder]:
        """Yield older reservations, most of which are deployed."""
        for number in range(60):
            node = self._chance.randrange(len(self._nodes) - 2)
            customer = self._chance.choice(self._data["customers"])
            order = DemoOrder(
                719 - 11.6 * number, f"Site {number + 1}", customer, f"c{node} v{node}", site=f"site-{number + 1}"
            )
            if number % 20:
                yield order._replace(gone=_ALL if number % 6 == 1 else -1)
            else:
                yield order._replace(steps=1, left=20 - order.ago)

    def _life(self, order: DemoOrder) -> Iterator[None]:
        """Do one step of a reservation at a time: register it, let everybody sign, and let its nodes report."""
        made = self.manager.reservation_register(reservation=self._reservation(order))
        for part in (part for network in made.data_reservation.networks for part in network.network_resources):
            ports = [*self.manager.directory.get_node(part.node_id).wg_ports, part.wireguard_listen_port]
            self.manager.nodes_publish_wg_ports(node_id=part.node_id, ports=ports)
        yield
        workloads = self.manager.reservation_get(reservation_id=made.id, status=True).status.workloads
        farmers = dict.fromkeys(self._nodes[workload.node_id][1] for workload in workloads)
        signatures = [(Purpose.customer, order.customer), *((Purpose.provision, name) for name in order.signers[:2])]
        for purpose, name in (*signatures, *((Purpose.farmer, name) for name in farmers)):
            apps.sign_reservation(self.manager, made, purpose, *self._people[name])
            yield
        self._work(made, order.fails)
        yield
        if order.gone >= 0:
            apps.sign_reservation(self.manager, made, Purpose.delete, *self._people[order.customer])
            yield
            for workload in workloads[: order.gone]:
                self.manager.workload_deleted(workload_id=workload.workload_id, node_id=workload.node_id)
            yield

    def _reservation(self, order: DemoOrder) -> dict[str, Any]:
        """Return the reservation, with a network for its containers and machines."""
        now = int(time.time())
        nodes = list(self._nodes)
        parts = [(token[0], nodes[int(token[1:])]) for token in order.what.split()]
        data: dict[str, Any] = {
            "description": order.title,
            "expiration_provisioning": now + int(order.left * _HOUR),
            "expiration_reservation": now + int(max(order.left, self._chance.uniform(1, 700)) * _HOUR),
        }
        if order.signers:
            tids = [self._people[name][0] for name in order.signers]
            data["signing_request_provision"] = {"signers": tids, "quorum_min": min(2, len(tids))}
        for kind, node_id in parts:
            ((field, content),) = self._data["workloads"][kind].items()
            data.setdefault(field, []).append({**content, "node_id": node_id})
        joined = [node_id for kind, node_id in parts if kind in "ck"]
        hubs = []
        if order.site:
            gateway, domain = self._gateways[data["containers"][0]["node_id"]]
            data["containers"][0]["publish"] = [Publication(f"{order.site}.{domain}", 80, gateway)]
            hubs = [gateway]
        if joined:
            name = f"net{next(self._numbers)}"  # a node has each name only once
            entries = list(map(self.manager.directory.get_node, dict.fromkeys([*hubs, *joined])))
            data["networks"] = [make_network(name, entries, gateways=hubs).fields]
        reservation = {"customer_tid": self._people[order.customer][0], "data_reservation": data}
        return complete(self.manager.registry, reservation, now)


def show() -> None:
    """Run the grid until Ctrl-C, and print its address and logins."""
    sys.stdout.write("Creating a small grid; this takes a few seconds.\n")
    grid = DemoGrid(f"127.0.0.1:{_choose_port()}")
    sys.stdout.write(grid.describe())
    sys.stdout.flush()
    with suppress(KeyboardInterrupt):
        grid.live(threading.Event())
    grid.manager.stop()


def _choose_port() -> int:
    """Return the usual port of the dashboard, or 0 for any free one if that is taken."""
    try:
        socket.create_server(("127.0.0.1", _PORT)).close()
    except OSError:
        return 0
    return _PORT


def _key(name: str) -> Key:
    """Return the key of a user or node in the demo. It is derived from the name, so it is not secret."""
    return Key(hashlib.sha256(f"demo {name}".encode()).digest())
