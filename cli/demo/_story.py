"""The demo: one reservation from its registration to its deletion, with its customer, signers, farmers and nodes.

They share a workload manager in this process. With ``--gedis``, each has a client of a server, which is killed while
the nodes work.
"""

from __future__ import annotations

import json
import os
import select
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from itertools import groupby
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, NamedTuple

from ... import signing
from ...client import InProgress, NodeAgent, Workload, connect
from ...common.extras import require_library
from ...drafts import complete, make_network
from ...errors import Conflict, InputError, PermissionDenied, Unavailable, WorkloadManagerError
from ...models.manager import Manager
from ...node import Machine, MachineOptions, problems
from ...rules import Purpose
from ...threebot._launcher import start
from .._lazy import apps
from .._simulation import offer_everything, simulated_report
from .._text import Style, on_screen, paint

if TYPE_CHECKING:
    from ...models.documents import Reservation

TIMEOUT = 30.0  # seconds
POLL_INTERVAL = 0.1  # seconds
IMAGE = "docker.io/library/busybox:stable"
LOCAL_IMAGE = f"localhost/workloadmanager-demo:{os.getpid()}"
SHOP = "sh -c 'echo fresh bread > /data/index.html; exec httpd -f -p 80 -h /data'"
VISITOR = "sh -c 'until wget -q -O - http://shop; do sleep 1; done; exec sleep 3600'"
"""The commands of the two containers: a web server, and one that finds it by its name and reads its page."""

type LogIn = Callable[[str | None, signing.Key | None], Manager]
"""Returns a client for a role and a key, or the shared workload manager."""


class DemoServer:
    """The workload manager server that the demo starts in another process, where everybody logs in with a key."""

    def __init__(self, folder: Path, timeout: float) -> None:
        self._folder = folder
        self._timeout = timeout
        self._address = f"unix://{folder / 'socket'}"
        self._clients = ExitStack()
        self.start()

    def start(self) -> None:
        """Start the server, and wait until it answers."""
        command = [sys.executable, "-P", "-m", "workloadmanager.cli", "serve", "--closed", "--listen", self._address]
        command += ["--store", str(self._folder / "bcdb")]
        variables = {name: value for name, value in os.environ.items() if not name.startswith("WORKLOADMANAGER_")}
        variables["TMPDIR"] = str(self._folder)  # it is killed, and so cannot remove its temporary file
        log = self._folder / "log"
        with log.open("ab") as stderr:
            self._process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=stderr, env=variables)  # noqa: S603
        stdout = self._process.stdout
        if not (stdout and select.select([stdout], [], [], self._timeout)[0] and stdout.readline()):
            last = log.read_text(errors="replace").strip().rpartition("\n")[2]
            self.close()
            raise Unavailable(f"the server did not start: {last or f'no answer within {self._timeout:g} seconds'}")

    def log_in(self, role: str | None, key: signing.Key | None) -> Manager:
        """Return a new client."""
        client = connect(self._address, role=role, key=key, timeout=self._timeout, attempts=3)
        return self._clients.enter_context(client)

    def kill(self) -> None:
        """Kill the server."""
        self._process.kill()
        self._process.communicate()

    def close(self) -> None:
        """Stop the server, or kill it if that takes too long."""
        self._clients.close()
        self._process.terminate()
        try:
            self._process.communicate(timeout=self._timeout)
        except subprocess.TimeoutExpired:
            self.kill()


class DemoUser(NamedTuple):
    """A made-up user of the demo, with a phonebook id, a key, and the handle or client for that user's calls."""

    name: str
    tid: int
    key: signing.Key
    calls: Manager


class DemoNode:
    """A node of the command-line demo. It runs real workloads if it is given a folder, and else simulates them."""

    def __init__(self, name: str, log_in: LogIn, folder: Path | None) -> None:
        self.name = name
        self.key = signing.Key.generate()
        self.calls = log_in(f"node:{self.key.node_id}", self.key)
        self.agent = NodeAgent(self.calls, key=self.key, deploy=self._deploy, delete=self._delete)
        unseal = partial(signing.unseal, self.key)
        self.machine = (
            Machine(self.key.node_id, unseal, MachineOptions(folder / name, "100M", image_space="200M"))
            if folder
            else None
        )
        self._begun: dict[str, Workload] = {}  # by global workload id, what is on the machine
        self.meanwhile: Callable[[], None] = lambda: None  # runs before the second workload is reported
        self.did: list[str] = []

    def work(self) -> str:
        """Poll, deploy or delete the workloads, report the results, and return what was done."""
        self.did = []
        while self.agent.run_once().in_progress:
            time.sleep(POLL_INTERVAL)
        return ", ".join(self.did)

    def close(self) -> None:
        """Remove what is still on the machine, as after an error or Ctrl-C. What was made last goes first."""
        while self.machine and self._begun:
            try:
                self._delete(next(reversed(self._begun.values())))
            except InProgress:
                time.sleep(POLL_INTERVAL)

    def _deploy(self, workload: Workload) -> object:
        self._begun[workload.workload_id] = workload
        report = self.machine.deploy(workload) if self.machine else simulated_report(workload)
        self.did.append(f"{workload.type} {workload.workload_id}")
        if len(self.did) > 1:
            self.meanwhile()
        return report

    def _delete(self, workload: Workload) -> None:
        if self.machine:
            self.machine.delete(workload)
        self._begun.pop(workload.workload_id, None)
        self.did.append(f"{workload.type} {workload.workload_id}")


@contextmanager
def _folder_of_nodes(folder: Path) -> Iterator[Path | None]:
    """Yield a folder for real nodes, or None if this machine cannot run containers, and say why.

    Meanwhile the image has a local name, so that the nodes copy it from this machine, and need no registry.
    """
    reasons = [check.sentence for check in problems(as_root="")]
    if not reasons and not (_podman("image", "exists", IMAGE) or _podman("pull", "--quiet", IMAGE)):
        reasons = [f"there is no image {IMAGE}"]
    if reasons:
        _show(Style.DIM, f"The nodes are simulated: {', '.join(reasons)}.")
        yield None
        return
    folder.chmod(0o711)  # users of containers have to pass through
    try:
        _podman("tag", IMAGE, LOCAL_IMAGE)
        yield folder / "nodes"
    finally:
        _podman("untag", IMAGE, LOCAL_IMAGE)


def _podman(*arguments: str) -> bool:
    """Run podman, and return whether it succeeded."""
    with suppress(subprocess.TimeoutExpired):
        return not subprocess.run(["podman", *arguments], capture_output=True, timeout=TIMEOUT).returncode  # noqa: S603, S607
    return False


class DemoScenario:
    """The steps of ``workloadmanager demo``: the life of one reservation.

    Arguments:
        log_in: makes the clients.
        server: is killed once; None for a workload manager in this process.
        folder: of real nodes; None to simulate them.
    """

    def __init__(self, log_in: LogIn, server: DemoServer | None, folder: Path | None) -> None:
        self._log_in = log_in
        self._server = server
        self._stranger = log_in(None, None)
        names = ("customer", "co-signer A", "co-signer B", "co-signer C", "farmer north", "farmer south", "outsider")
        self._customer, *self._cosigners, north, south, self._outsider = map(self._person, names)
        self._farmers = (north, south)
        self._nodes = (DemoNode("node north", log_in, folder), DemoNode("node south", log_in, folder))
        self._registered: Reservation | None = None
        self.steps = 0

    @property
    def _reservation(self) -> Reservation:
        if self._registered is None:
            raise RuntimeError("the reservation is not registered yet")
        return self._registered

    def _person(self, name: str) -> DemoUser:
        key = signing.Key.generate()
        entry = json.dumps({"name": name, "pubkey": key.public_key})
        tid = self._stranger.users_register(json=entry, signature=signing.sign_user(key, entry)).id
        return DemoUser(name, tid, key, self._log_in(f"user:{tid}", key))

    def close(self) -> None:
        """Remove what real nodes still run."""
        for node in self._nodes:
            node.close()

    def run(self) -> None:
        """Run all steps."""
        for farmer, node in zip(self._farmers, self._nodes, strict=True):
            farm = farmer.calls.directory.add_farm(name=node.name.replace("node", "farm"), farmer_tid=farmer.tid)
            node.calls.nodes_add(node={"node_id": node.key.node_id, "farm_id": farm.id, "address": "127.0.0.1"})
            offer_everything(node.calls, node.key.node_id, images=["docker"])
            farmer.calls.nodes_approve(node_id=node.key.node_id)
            self._step(farmer.name, f"has farm {farm.id} with {node.name}, {node.key.node_id[:8]}…")
        self._customer_orders()
        self._signs(self._customer, Purpose.customer, "signs it")
        self._signs(self._cosigners[0], Purpose.provision, "agrees")
        self._signs(self._cosigners[1], Purpose.provision, "agrees")
        for farmer in self._farmers:
            self._signs(farmer, Purpose.farmer, "was paid, and signs")
        self._nodes_deploy()
        self._three_attempts_are_refused()
        self._signs(self._customer, Purpose.delete, "wants it deleted")
        self._signs(self._cosigners[0], Purpose.delete, "agrees")
        for node in self._nodes:
            self._step(node.name, f"deletes {node.work()}")
        events = self._customer.calls.reservation_get(reservation_id=self._reservation.id, history=True).history
        way = " > ".join(state for state, _ in groupby(event.to_state for event in events))
        self._step("history", f"has {len(events)} steps: {way}")

    def _step(self, who: str, what: str, *, refused: str = "") -> None:
        """Print a step, with the state of the reservation after it, or the reason for a refusal."""
        self.steps += 1
        sign = paint(Style.SECRET, "✗") if refused else paint(Style.FINE, "✓")
        after = refused
        if self._registered and not refused:
            after = str(self._customer.calls.reservation_get(reservation_id=self._reservation.id).next_action)
        _show("", f"{sign}  {who:12}  {what}{after and paint(Style.DIM, f'  → {after}')}")

    def _customer_orders(self) -> None:
        calls = self._customer.calls
        tids = [person.tid for person in (self._customer, *self._cosigners)]
        network = make_network("shop", [node.calls.directory.get_node(node.key.node_id) for node in self._nodes])
        north, south = (node.key.node_id for node in self._nodes)
        container = {"flist": f"docker://{LOCAL_IMAGE}", "capacity": {"cpu": 1, "memory": 64}}
        shop = {"node_id": north, "entrypoint": SHOP, "volumes": [{"mountpoint": "/data"}]}
        visitor = {"node_id": south, "entrypoint": VISITOR}
        order = {
            "volumes": [{"node_id": north, "size": 1}],
            "containers": [{**container, **shop}, {**container, **visitor}],
            "networks": [network.fields],
            "signing_request_provision": {"signers": tids[1:], "quorum_min": 2},
            "signing_request_delete": {"signers": tids[:3], "quorum_min": 2},
            "expiration_reservation": "+30d",
        }
        reservation = complete(calls.registry, {"customer_tid": tids[0], "data_reservation": order}, int(time.time()))
        reservation["data_reservation"]["options"] = [{"workload_id": 2, "name": "shop"}]
        self._registered = calls.reservation_register(reservation=reservation)
        self._step("customer", f"registers reservation {self._reservation.id}: 4 workloads on 2 nodes")

    def _signs(self, person: DemoUser, purpose: Purpose, what: str) -> None:
        reply = apps.sign_reservation(person.calls, self._reservation, purpose, person.tid, person.key)
        self._step(person.name, f"{what}: {len(reply.signed)} of {reply.needed}")

    def _nodes_deploy(self) -> None:
        north, south = self._nodes
        self._step(north.name, f"deploys {north.work()}")
        south.meanwhile = self._server_dies
        try:
            did = south.work()
        except Unavailable:
            if not self._server:
                raise
            self._server.start()
            self._step("server", "is restarted")
            did = ", ".join(south.did)
            south.agent.run_once()
        self._step(south.name, f"deploys {did}")
        if south.machine:
            visitor = f"{self._reservation.id}-3"
            until = time.monotonic() + TIMEOUT
            while not (page := " ".join(south.machine.logs.last_lines(visitor))) and time.monotonic() < until:
                time.sleep(POLL_INTERVAL)
            self._step("container", f"{visitor} on node south reads the page of the shop on node north: {page}")

    def _server_dies(self) -> None:
        if self._server:
            self._step("server", "is killed while node south works")
            self._server.kill()

    def _three_attempts_are_refused(self) -> None:
        made = self._reservation
        outsider = self._outsider
        agreed = self._cosigners[1]
        north, south = self._nodes
        seen = signing.sign(agreed.key, "provision", json=made.json, reservation_id=made.id, tid=agreed.tid)
        result = {"state": 1, "signature": signing.sign_result(south.key, state=1)}

        def forge() -> None:
            apps.sign_reservation(outsider.calls, made, Purpose.delete, self._customer.tid, outsider.key)

        def reuse() -> None:
            outsider.calls.sign_delete(reservation_id=made.id, tid=agreed.tid, signature=seen)

        def report() -> None:
            south.calls.set_workload_result(global_workload_id=f"{made.id}-1", result=result, node_id=north.key.node_id)

        for who, what, attempt in (
            ("outsider", "signs the deletion in the customer's name", forge),
            ("outsider", "reuses co-signer B's signature for the deletion", reuse),
            (south.name, "reports on a volume of node north", report),
        ):
            try:
                attempt()
            except (Conflict, PermissionDenied) as error:
                self._step(who, what, refused=error.message)
            else:
                raise Conflict(f"{who} {what}, and is not refused")


def run(*, gedis: bool, simulate: bool, timeout: float) -> int:
    """Show every step in the life of a reservation; return 0, or 1 after an error.

    With ``gedis``, people and nodes are clients of a server, which is killed while they work, and restarted.
    """
    began = time.monotonic()
    _show(Style.HEADING, "The life of a reservation" + (", over gedis" if gedis else ""))
    try:
        with TemporaryDirectory(prefix="workloadmanager-demo-") as name, ExitStack() as stack:
            folder = Path(name)
            server = stack.enter_context(closing(DemoServer(folder, timeout))) if gedis else None
            log_in = (
                server.log_in
                if server
                else _share_manager(stack.enter_context(start(folder / "bcdb", timeout=timeout)))
            )
            story = DemoScenario(log_in, server, None if simulate else stack.enter_context(_folder_of_nodes(folder)))
            stack.enter_context(closing(story))
            story.run()
    except WorkloadManagerError as error:
        _show(Style.ERROR, f"The demo failed: {error}")
        return 1
    _show(Style.HEADING, f"Done: {story.steps} steps in {time.monotonic() - began:.1f} s")
    _show(Style.DIM, "To see a running grid in your browser: workloadmanager demo --web")
    try:
        require_library("demo --web", "uvicorn", "server")
    except InputError as error:
        _show(Style.DIM, error.message)
    return 0


def _share_manager(manager: Manager) -> LogIn:
    """Return a login function that gives everybody the same workload manager."""
    return lambda _role, _key: manager


def _show(look: str, text: str) -> None:
    sys.stdout.write(f"{on_screen(paint(look, text))}\n")
    sys.stdout.flush()
