"""Benchmarks of a real node, with real images from a registry. They need what the tests of real nodes need."""

import io
import json
import os
import socket
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout, suppress
from datetime import datetime
from functools import partial
from itertools import count, pairwise
from pathlib import Path
from typing import Any

from rows import Row, beside_podman, percent, within_budget
from support.machines import applications
from support.machines.hosts import FAR, Host, Internet, Missing
from support.machines.nodes import RealNode, missing, new_keys
from support.machines.registries import Registry
from support.waiting import until
from world import World

import workloadmanager
from workloadmanager.node.system._process import enter_netns
from workloadmanager.signing import seal, sign

FILES = 135_000
NETWORKS = 50
CONTAINERS_EACH = 2
EXTRA = 1.0
"""The seconds that a start, or the gap in service of a change, may take longer than by hand."""
MAX_POLL_GAP = 10.0
"""The seconds that may pass between two polls."""
MINUTES = 2
"""How long an agent is watched after a restart, and while it is idle. Some of its work comes once in a minute."""
TIMEOUT = 1800


def measure_node(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Compare the start and the change of a container with those by hand, and a full node with fixed limits."""
    if reason := missing():
        raise Missing(reason)
    nginx = applications.nginx()
    many = nginx.but({f"/opt/{number // 1000}/{number}.js": "" for number in range(FILES)})
    with open_grid(folder) as grid:
        images = [grid.registry.push(f"library/nginx:{tag}", image) for tag, image in (("1", nginx), ("many", many))]
        grid.start_node("--every", "0.05")
        yield _start("start of nginx, its image present", grid, images[0], rounds)
        yield _start(f"the same with {FILES:,} more files", grid, images[1], rounds)
        newer = grid.registry.push("library/nginx:2", nginx.but({"/etc/newer": ""}))
        yield _gap(grid, (images[0], newer), rounds)
        grid.start_node()
        yield from _many_containers(grid, images[0])


class BenchGrid:
    """A workload manager in this process, and a registry and a node on computers of their own."""

    def __init__(self, wm: Any, internet: Internet) -> None:
        self.wm = wm
        self.world = World(wm)
        self._numbers = count(1)
        self.registry = Registry(Host(internet, 5, FAR))
        place = ("--farm", self.world.farm_id, "--connect", wm.addresses[0])
        self.node = RealNode(internet, 1, *place, "--root-size", "1GiB", "--image-space", "4GiB")
        self.node.mount_disk(self.node.folder, "200G")  # for the roots of all containers

    def start_node(self, *options: str) -> None:
        """Start the agent anew, and wait for its first poll."""
        self.node.restart_agent(*options)
        self._node_id = self.node.node_id
        begun = time.monotonic()
        until(lambda: self.last_poll() > begun, "the first poll")

    def last_poll(self, *, or_waits: bool = False) -> float:
        """Return when the node polled last, by `time.monotonic`. With ``or_waits``, that is now while a poll waits."""
        polls = self.wm._runtime.context.meters.polls  # noqa: SLF001 - metrics have only the oldest poll of all nodes
        return time.monotonic() if or_waits and polls.waiting else polls.seen.get(self._node_id, 0.0)

    def network(self) -> dict[str, Any]:
        """Return a new network on the node alone."""
        private, public = new_keys()
        number = next(self._numbers)
        resource = {"node_id": self._node_id, "iprange": "10.30.1.0/24", "wireguard_listen_port": 2000 + number}
        resource |= {"wireguard_private_key_encrypted": seal(self._node_id, private), "wireguard_public_key": public}
        return {"workload_id": 1, "name": f"net{number}", "iprange": "10.30.0.0/16", "network_resources": [resource]}

    def container(self, image: str, network: dict[str, Any], number: int) -> dict[str, Any]:
        """Return a container whose workload id is the end of its address."""
        connection = {"network_id": network["name"], "ipaddress": f"10.30.1.{number}"}
        ordered = {"flist": image, "capacity": {"cpu": 1, "memory": 128}, "network_connection": [connection]}
        return {"workload_id": number, "node_id": self._node_id, **ordered}

    def order(self, **workloads: object) -> Any:
        """Order and pay workloads, and return the reservation."""
        order = self.world.signed(description=f"order {next(self._numbers)}", **workloads)
        reservation = self.wm.reservation_register(reservation=order)
        self.wm.sign_farmer(**self.world.payment(reservation.id, order["json"]))
        return reservation

    def change_image(self, reservation: Any, image: str) -> None:
        """Give the first container of a reservation another image, and wait until that counts."""
        known = self.wm.reservation_revisions(reservation_id=reservation.id, current=True)
        draft = json.loads(known.revisions[0].json) | {"revision": known.next, "base": known.base}
        draft["containers"][0]["flist"] = image
        about = {"json": json.dumps(draft), "reservation_id": reservation.id}
        signature = sign(self.world.customer, "change", tid=self.world.customer_tid, number=known.next, **about)
        self.wm.reservation_change(**about, signature=signature)

        def outcome() -> str:
            (revision,) = self.wm.reservation_revisions(reservation_id=reservation.id, current=True).revisions
            return "" if revision.outcome == "starting" else str(revision.outcome)

        if (found := until(outcome, "the change", TIMEOUT)) != "ok":
            raise RuntimeError(f"the change of reservation {reservation.id} is {found}")

    def wait(self, reservation: Any) -> Any:
        """Wait until all workloads of a reservation run."""
        until(lambda: self.runs(reservation), f"the start of reservation {reservation.id}", TIMEOUT)
        return reservation

    def runs(self, reservation: Any) -> bool:
        """Return whether all its workloads run. None may have failed."""
        workloads = self.wm.reservation_get(reservation_id=reservation.id, status=True).status.workloads
        if failed := [workload.message for workload in workloads if workload.status == "error"]:
            raise RuntimeError(f"reservation {reservation.id} has failed: {failed}")
        return all(workload.status == "ok" for workload in workloads)

    def delete(self, reservation: Any) -> None:
        """Delete a reservation, and wait until it is gone."""
        number = reservation.id
        signature = self.world.agreed(reservation)
        self.wm.sign_delete(reservation_id=number, tid=self.world.customer_tid, signature=signature)
        until(lambda: self.wm.reservation_get(reservation_id=number).next_action.name == "deleted", "the deletion")


@contextmanager
def open_grid(folder: Path) -> Iterator[BenchGrid]:
    folder.chmod(0o711)  # users of containers have to pass through
    with workloadmanager.start(path=folder / "store", gedis=f"unix://{folder}/socket") as wm:
        internet = Internet(folder)
        try:
            yield BenchGrid(wm, internet)
        finally:
            with redirect_stdout(io.StringIO()):  # the log of the node is not for the table
                internet.close()


def _start(what: str, grid: BenchGrid, image: str, rounds: int) -> Row:
    """Measure from the payment, and from the command, until podman has started the program."""
    network = grid.network()
    name = image.removeprefix("docker://")
    first = grid.wait(grid.order(networks=[network], containers=[grid.container(image, network, 2)]))  # has the image
    grid.node.run("podman", "pull", "--quiet", name, timeout=TIMEOUT)
    started = ("inspect", "--format", "{{json .State.StartedAt}}")

    def ordered() -> float:
        reservation = grid.order(containers=[grid.container(image, network, 3) | {"workload_id": 1}])
        begun = time.time()
        grid.wait(reservation)
        found = grid.node.podman("ps", "--quiet", "--filter", f"name=^wm-{reservation.id}-")
        seconds = _unix_time(grid.node.podman(*started, found)) - begun
        grid.delete(reservation)
        return seconds

    def by_hand() -> float:
        begun = time.time()
        found = grid.node.run("podman", "run", "--detach", "--network", "none", "--memory", "128m", "--cpus", "1", name)
        seconds = _unix_time(grid.node.run("podman", *started, found)) - begun
        grid.node.run("podman", "rm", "--force", "--time", "0", found)
        return seconds

    found = [(ordered(), by_hand()) for _ in range(rounds + 1)][1:]
    grid.delete(first)
    return beside_podman(what, found, EXTRA)


def _gap(grid: BenchGrid, images: tuple[str, str], rounds: int) -> Row:
    """Measure for how long nginx does not answer when its image changes. By hand, it needs no network of its own."""
    network = grid.network()
    names = [image.removeprefix("docker://") for image in images]
    reservation = grid.wait(grid.order(networks=[network], containers=[grid.container(images[0], network, 2)]))
    (namespace,) = grid.node.namespaces()
    run = ("podman", "run", "--detach", "--network", "host", "--memory", "128m", "--cpus", "1")
    grid.node.run("podman", "pull", "--quiet", *names, timeout=TIMEOUT)
    grid.node.run(*run, "--name", "web0", names[0])

    def by_hand(turn: int) -> None:
        grid.node.run("podman", "stop", f"web{turn - 1}")
        grid.node.run(*run, "--name", f"web{turn}", names[turn % 2])

    found = []
    for turn in range(1, rounds + 2):
        change = partial(grid.change_image, reservation, images[turn % 2])
        ordered = _longest_outage(grid.node.path(f"/run/netns/{namespace}"), "10.30.1.2", change)
        found.append((ordered, _longest_outage(f"/proc/{grid.node.pid}/ns/net", "127.0.0.1", partial(by_hand, turn))))
    grid.node.run("podman", "rm", "--force", "--time", "0", *(f"web{turn}" for turn in range(rounds + 2)))
    grid.delete(reservation)
    return beside_podman("gap in service when an image changes", found[1:], EXTRA)


def _longest_outage(namespace: Path | str, address: str, change: Callable[[], None]) -> float:
    """Return the most seconds between two answers of a web server, from before a change until after it."""
    answers: list[float] = []
    done = threading.Event()

    def ask() -> None:
        with enter_netns(str(namespace)):
            while not done.wait(0.01):
                with suppress(OSError), socket.create_connection((address, 80), timeout=0.05) as connection:
                    connection.settimeout(1)
                    connection.sendall(b"HEAD / HTTP/1.0\r\n\r\n")
                    if connection.recv(12).endswith(b"200"):
                        answers.append(time.monotonic())

    asker = threading.Thread(target=ask)
    asker.start()
    try:
        until(lambda: answers, "an answer")
        change()
        changed = time.monotonic()
        until(lambda: answers[-1] > changed, "an answer after the change")
    finally:
        done.set()
        asker.join()
    return max(later - earlier for earlier, later in pairwise(answers))


def _unix_time(quoted: str) -> float:
    return datetime.fromisoformat(quoted.strip('"')).timestamp()


def _many_containers(grid: BenchGrid, image: str) -> Iterator[Row]:
    """Order all containers at once, kill the agent and start it again, and leave it alone."""
    what = f"{NETWORKS * CONTAINERS_EACH} containers in {NETWORKS} networks"
    with _polls(grid) as gaps:
        reservations = []
        for network in (grid.network() for _ in range(NETWORKS)):
            containers = [grid.container(image, network, 2 + number) for number in range(CONTAINERS_EACH)]
            reservations.append(grid.order(networks=[network], containers=containers))
        for reservation in reservations:
            grid.wait(reservation)
    yield within_budget(f"{what}: longest time without a poll while they start", MAX_POLL_GAP, [max(gaps)])
    with _polls(grid) as gaps:
        grid.start_node()
        time.sleep(60 * MINUTES)
    if not all(map(grid.runs, reservations)):
        raise RuntimeError("not all containers run after the restart of the agent")
    yield within_budget("the same over a restart of the agent", MAX_POLL_GAP, [max(gaps)])
    before = _processor_time(grid.node)
    time.sleep(60 * MINUTES)
    used = _processor_time(grid.node) - before
    tunnels = used.pop("wireguard-go", 0) / (60 * MINUTES)  # only where the kernel has no WireGuard
    share = used.total() / (60 * MINUTES)
    without = f", without {percent(tunnels)} of wireguard-go" if tunnels else ""
    yield within_budget(f"share of a core of that node while it is idle{without}", 0.01, [share], unit=percent)


@contextmanager
def _polls(grid: BenchGrid) -> Iterator[list[float]]:
    """Yield a list that gets the seconds between the polls of a block, and from the last one to its end."""
    gaps: list[float] = []
    polls = {grid.last_poll(or_waits=True)}
    done = threading.Event()

    def watch() -> None:
        while not done.wait(0.1):
            polls.add(grid.last_poll(or_waits=True))

    watcher = threading.Thread(target=watch)
    watcher.start()
    try:
        yield gaps
    finally:
        done.set()
        watcher.join()
    gaps += (later - earlier for earlier, later in pairwise([*sorted(polls), time.monotonic()]))


def _processor_time(computer: RealNode) -> Counter[str]:
    """Return the seconds that each program of a computer has used, with its children that have ended."""
    used = Counter[str]()
    for file in computer.path("/proc").glob("[0-9]*/stat"):
        with suppress(FileNotFoundError, ProcessLookupError):
            name, _, fields = file.read_text().partition("(")[2].rpartition(")")
            used[name] += sum(map(int, fields.split()[11:15])) / os.sysconf("SC_CLK_TCK")
    return used
