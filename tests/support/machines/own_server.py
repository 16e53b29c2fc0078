"""A customer's own server: with one app to which she uploads her code, or with open ports and shared networks."""

import itertools
import socket
import subprocess
from contextlib import contextmanager, suppress
from functools import partial

from workloadmanager.node.system._process import enter_netns

from ..waiting import until
from .images import busybox
from .ledger import PATIENCE
from .node_grids import public_around
from .real_node import Revisions
from .repositories import LOGIN, RestServer, install_restic, push_restic_images

OPTIONS = ("--trial-time", "1", "--overcommit", "4")
_WHO = '#!/bin/sh\nprintf "Content-Type: text/plain\\r\\n\\r\\n$(hostname) sees $REMOTE_ADDR"\n'


def set_up_server(grid, *options):
    """Give Alice one machine that is node and gateway, and a place for backups elsewhere."""
    manager = grid.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
    grid.public = public_around(grid)
    grid.public.add_gateway("--trial-time", "1", *options).start_agent()
    push_restic_images(grid.registry)
    grid.store = RestServer(grid.add_host(9))
    grid.wait_for_offers()
    grid.give_laptop_to_alice()
    install_restic(grid.laptop)
    grid.laptop.environment |= LOGIN
    return grid


def read_status(grid):
    return grid.world.call("reservation_get", reservation_id=1, status=True).status


def kill_during_upload(choir, node):
    """Kill `up` while the node receives a large layer."""

    def is_receiving():
        with suppress(FileNotFoundError):
            return any(file.stat().st_size > 2**20 for file in node.path(node.folder).glob("workloads/*/disk/partial"))
        return False

    process = choir.computer.start("workloadmanager", "up", "--yes", cwd=choir.folder, stdout=subprocess.DEVNULL)
    until(is_receiving, "the upload", PATIENCE)
    process.kill()
    process.wait()


class Home:
    """Its services answer with their name and the address of their visitor. It starts the agent of its node."""

    def __init__(self, grid, node):
        self.grid = grid
        self.node = node
        self.apps = []
        self._numbers = itertools.count(10)
        manager = grid.world.manager
        manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
        node.options += [*OPTIONS, "--owner-id", str(grid.world.alice.tid)]
        node.start_agent()
        self.visitor = grid.add_host(9)
        image = busybox({"/srv/cgi-bin/index.cgi": _WHO}, Cmd=["httpd", "-f", "-p", "0.0.0.0:80"])
        self.image = grid.registry.push("example/who:1", image)

    def order(self, customer=None, subnet=None, text=None, **services):
        """Order an app in 10.SUBNET.0.0/16, with options by service. Those have the numbers and addresses from 2 on."""
        number = next(self._numbers)
        subnet = subnet or number
        network = self.grid.network(self.node, name=f"app{number}", first=subnet, ports=number)
        containers = []
        for position, (name, given) in enumerate(services.items(), 2):
            options = {"name": name, "millicores": 50, **given}
            fields = {"flist": self.image, **options.pop("fields", {})}
            connection = {"network_id": network["name"], "ipaddress": f"10.{subnet}.1.{position}"}
            containers.append(
                self.grid.container(self.node, network_connection=[connection], options=options, **fields)
            )
        reservation = self.grid.order(customer, text, self.grid.world.alice, networks=[network], containers=containers)
        self.apps.append(HomeApp(self, reservation, subnet))
        return self.apps[-1]

    def run(self, *arguments, **services):
        """Order an app, and wait until it runs."""
        return self.order(*arguments, **services).wait()

    def clear(self):
        """Delete all apps."""
        world = self.grid.world
        for app in self.apps:
            if world.state(app.reservation) != "deleted":
                is_hers = app.reservation.customer_tid == world.alice.tid
                world.sign(app.reservation, "delete", world.alice if is_hers else world.bob)
        until(lambda: all(world.state(app.reservation) == "deleted" for app in self.apps), "the deletions")
        self.apps.clear()

    def visit(self, port, visitor=None, address=None):
        """What a port of the node answers; empty if it does not."""
        url = f"http://{address or self.node.address}:{port}"
        return (visitor or self.visitor).fetch(url, "--connect-timeout", "1")

    @contextmanager
    def udp_peer(self, port):
        """Yield a socket of the visitor that sends to a port of the node."""
        with self.visitor.network():
            peer = socket.socket(type=socket.SOCK_DGRAM)
        with peer:
            peer.connect((self.node.address, port))
            yield peer


class HomeApp(Revisions):
    """An app in a `Home`. Its methods take the number of a service, by default that of the first."""

    def __init__(self, home, reservation, subnet):
        super().__init__(home.grid, reservation)
        self.home = home
        self.subnet = subnet

    def wait(self):
        self.home.grid.wait(self.reservation)
        return self

    def run(self, *arguments, **more):
        """Do as `Revisions.run` does, also beside later apps."""
        self.sign(*arguments, **more)
        poll = partial(self.world.manager.workloads_list, node_id=self.home.node.node_id, cursor=self.id + 1)
        until(lambda: not any(each.workload_id.startswith(f"{self.id}-") for each in poll().workloads), "the change")
        return self.outcome()

    def await_error(self, number=2):
        """The message of a workload, once it has failed."""
        until(lambda: self.home.grid.status(self.reservation)[str(number)] == "error", "the failure")
        return self.message(number)

    def address(self, number=2):
        return f"10.{self.subnet}.1.{number}"

    def pid(self, number=2):
        return self.home.grid.podman(self.reservation, number, "inspect", "--format", "{{.State.Pid}}")

    def inside(self, script, number=2):
        return self.home.grid.inside(self.reservation, number, script)

    def visit(self, target, number=2):
        """What one of its services gets from a web server; empty if that does not answer."""
        return self.inside(f"timeout 2 wget -qO- http://{target}", number)

    def network(self, number=2):
        """Move this thread into the network of a service, for a block."""
        return enter_netns(str(self.home.node.path(f"/proc/{self.pid(number)}/ns/net")))

    def bind_udp(self, port, number=2):
        """A socket in one of its services."""
        with self.network(number):
            server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind(("", port))
        return server


def passes(sender, receiver, data=b"hello"):
    """Send a datagram, and return the address from which it arrives, or None."""
    sender.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)  # which forgets an earlier refusal
    sender.send(data)
    receiver.settimeout(0.5)
    with suppress(TimeoutError):
        received, source = receiver.recvfrom(65_535)
        assert received == data
        return source
    return None
