"""The benchmark of TCP through an open port and between two apps, beside podman's ``-p`` and one of its networks."""

import io
import socket
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path

from measuring import take_turns
from rows import Row, compared
from support.machines import nodes
from support.machines.hosts import Host, Missing
from support.machines.own_server import Home
from support.machines.real_node import RealGrid
from support.waiting import TIMEOUT

from workloadmanager.node.system._process import enter_netns

PORT = 5201
SECONDS = 1
BLOCK_SIZE = 2**17
PEER_ADDRESSES = ("10.99.0.2", "10.99.0.3")


def measure_reach(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Send one stream at a time. Its two sockets are opened in the networks of the visitor and the containers."""
    if reason := nodes.missing():
        raise Missing(reason)
    folder.chmod(0o711)  # users of containers have to pass through
    with redirect_stdout(io.StringIO()), RealGrid(folder, 0) as grid:  # the logs of the node are not for the table
        home = Home(grid, grid.add_node())
        database = home.order(db={"ports": {f"{PORT}/tcp": PORT}, "shared_networks": {"backend": ["db"]}})
        web = home.run(web={"shared_networks": {"backend": ["web"]}})
        server = _locate(home.node, database.wait().pid())
        client = _locate(home.node, web.pid())
        visitor = _locate(home.visitor, "1")
        peer_server, peer_client = _start_by_hand(grid.laptop, home.image)
        through_port = take_turns(
            rounds,
            partial(_measure_rate, visitor, server, home.node.address),
            partial(_measure_rate, visitor, peer_server, grid.laptop.address),
        )
        between_apps = take_turns(
            rounds,
            partial(_measure_rate, client, server, database.address()),
            partial(_measure_rate, peer_client, peer_server, PEER_ADDRESSES[0]),
        )
        grid.laptop.run("podman", "rm", "--all", "--force")
    unit = "{:.1f} Gbit/s".format
    yield compared("TCP through an open port", through_port, "≥ 0.80", unit=unit)
    yield compared("TCP between two apps of a shared network", between_apps, "≥ 0.80", unit=unit)


def _start_by_hand(host: Host, image: str) -> list[str]:
    """Start a server and a client with podman, and return their network namespaces."""
    podman = partial(host.run, "podman", "--network-config-dir", host.home / "networks")
    host.run("mount", "--mkdir", "-t", "tmpfs", "leases", "/var/lib/cni")
    podman("network", "create", "--disable-dns", "--subnet=10.99.0.0/24", "backend")
    start = partial(podman, "run", "--detach", "--network=backend")
    server = start("--ip", PEER_ADDRESSES[0], "-p", f"{PORT}:{PORT}", image)
    client = start("--ip", PEER_ADDRESSES[1], image)
    return [_locate(host, pid) for pid in podman("inspect", "--format={{.State.Pid}}", server, client).split()]


def _locate(host: Host, pid: str) -> str:
    return str(host.path(f"/proc/{pid}/ns/net"))


def _measure_rate(client_netns: str, server_netns: str, address: str) -> float:
    """Return the gigabits that arrive in a second."""
    with enter_netns(server_netns), socket.create_server(("", PORT)) as listener, enter_netns(client_netns):
        sender = socket.create_connection((address, PORT), TIMEOUT)
        receiver, _ = listener.accept()
    block = bytes(BLOCK_SIZE)
    with receiver, ThreadPoolExecutor(1) as threads:
        received = threads.submit(_count_bytes, receiver)
        begun = time.perf_counter()
        with sender:
            while time.perf_counter() - begun < SECONDS:
                sender.sendall(block)
        return received.result() * 8e-9 / (time.perf_counter() - begun)


def _count_bytes(receiver: socket.socket) -> int:
    return sum(iter(partial(receiver.recv_into, bytearray(BLOCK_SIZE)), 0))
