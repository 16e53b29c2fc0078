"""``workloadmanager node run`` makes this machine a node."""

from __future__ import annotations

import gc
import signal
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from functools import partial
from ipaddress import ip_address, ip_network
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ....errors import PermissionDenied, Unavailable, WorkloadManagerError
from ....models.node_lookup import look_up_node
from ..._command import InFarm, command
from ..._lazy import client, drafts, host, server, signing
from ..._option_groups import with_option_group
from ..._session import Session
from ..._text import is_journal
from ._node_gateway import check_name_price, gateway_warnings
from ._node_options import NodeOptions
from ._node_shares import require_owner
from ._sudo import as_root, use_files_of_caller

if TYPE_CHECKING:
    from ....models.manager import Manager
    from ....node import Node

KEY = "node"
"""The name of the node's key, in its folder."""
INTERNET = ("203.0.113.1", "2001:db8::1")  # nothing is sent there; it only chooses an address of this machine
BEHIND_NAT = ("10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "fc00::/7")
_M_ARENA_MAX = -8  # of glibc's malloc.h
_YOUNG_OBJECTS = 5_000  # until garbage is collected; with more, the agent grows for hours before that
ONCE_INTERVAL = 0.2  # seconds between two rounds of --once

PRIVATE = (
    "Warning: {} is a private address, so customers outside this LAN reach their containers only through a gateway. "
    "For a direct way, forward UDP 2000 to 8999 to this machine, and give the router's public address with --address."
)
PRIVATE_GATEWAY = (
    "Warning: {} is a private address, so only nodes in this LAN reach this gateway. For others, forward TCP 80 and "
    "443 and UDP 2000 to 8999 to this machine, and give the router's public address with --address."
)


@command(
    "node run",
    "--farm green-valley",
    "--farm green-valley --connect tls://grid.example:8901 --address 192.0.2.7",
    "--farm green-valley --memory 16GiB --ssd 500GiB",
    "--farm green-valley --gateway-domain gw.example --name-price 0.50",
)
@with_option_group
def run(
    session: Session,
    *,
    farm: InFarm,
    typed: NodeOptions,
    once: Annotated[bool, Option("--once", help="Poll once, wait until all is done, and exit.")] = False,
) -> None:
    """Make this machine a node, until Ctrl-C: run containers, volumes and networks that customers order.

    It needs root, podman and WireGuard; `node doctor` says what is missing. Containers go on running when it stops.
    When it starts again, also after a restart of the machine, it makes what is missing.
    """
    from ....node import Node, problems

    _share_one_heap()
    if session.can_ask:
        check_name_price(typed.name_price)
    gateway = typed.gateway()
    require_owner(typed.share, typed.owner_id)
    _refuse(problems(as_root=as_root()), farm)
    following = session.command_line("up")  # without the options that sudo needs
    use_files_of_caller(session)
    options, _ = typed.checked()
    options = replace(options, ssh_port=0) if once else options
    key = key_in(options.folder)
    session.with_resource(server.logging_to())
    _test_containers(session, options.folder, farm)  # before the node is added to its farm
    manager = manager_for_node(session, key, farm)
    here = partial(node_address, typed)
    offered = partial(typed.measure_offer, options)
    with Node(manager, key, lambda: drafts.farm_of(manager, farm), here, offered, options, typed.interval) as node:
        warn_of_nat(session, typed)
        try:
            node.report()
        except Unavailable:  # with a journal, the node can start while the server is unreachable
            if not (options.folder / "journal").exists():
                raise
        for warning in gateway_warnings(manager, farm, typed.name_price) if gateway else ():
            session.note(f"Warning: {warning}")
        say_that_it_polls(session, manager, node.node_id, once=once, following=following)
        _poll(session, node, once=once)


def _share_one_heap() -> None:
    """Keep glibc from making up to eight heaps for each core, each of which stays as large as it has ever been.

    Python's threads take turns anyway. With many heaps, the agent grows until each has served its hungriest task.
    """
    import ctypes  # slow to load

    if mallopt := getattr(ctypes.CDLL(None), "mallopt", None):  # musl has none
        mallopt(_M_ARENA_MAX, 1)


def _poll(session: Session, node: Node, *, once: bool) -> None:
    if not once:
        gc.set_threshold(_YOUNG_OBJECTS)
        node.run(_stopped_by_signals())
        session.note("The containers go on running.")
        return
    was_busy = True
    while node.run_once().in_progress and (was_busy or node.is_busy):  # else all that is left waits for a failure
        was_busy = node.is_busy
        time.sleep(ONCE_INTERVAL)


def _refuse(found: Sequence[host.Check], farm: str) -> None:
    otherwise = f"For a node that only simulates: workloadmanager node simulate --farm {quote(farm)}"
    refuse_machine(found, "cannot be a node yet", otherwise)


def refuse_machine(failed: Sequence[host.Check], consequence: str, last_note: str) -> None:
    """Raise `Unavailable` with the advice of each failed check, if there is any."""
    if failed:
        error = Unavailable(f"this machine {consequence}: {'; '.join(check.sentence for check in failed)}")
        for check in failed:
            error.add_note(f"Next: {check.next}")  # a note is not shortened, so a long command can be copied
        error.add_note(last_note)
        raise error


def _test_containers(session: Session, folder: Path, farm: str) -> None:
    """Refuse to offer a machine that cannot start containers. If it has workloads, only warn: they need the node."""
    from ....node import check_containers_once

    found = check_containers_once(folder)
    if not any(folder.glob("workloads/*/")):
        _refuse(found, farm)
    for check in found:
        session.note(f"Warning: {check.sentence}; {check.next}")


def node_address(typed: NodeOptions) -> str:
    """Return the address that the node publishes."""
    return typed.address or next(filter(None, map(client.source_address, INTERNET)), "127.0.0.1")


def is_behind_nat(typed: NodeOptions) -> bool:
    """Return whether the node finds its address by itself, and that is a private one."""
    return not typed.address and any(ip_address(node_address(typed)) in ip_network(cidr) for cidr in BEHIND_NAT)


def warn_of_nat(session: Session, typed: NodeOptions) -> None:
    """Say what a private address means for customers."""
    if is_behind_nat(typed):
        session.note((PRIVATE_GATEWAY if typed.gateway() else PRIVATE).format(node_address(typed)))


def key_in(folder: Path) -> signing.Key:
    """Return the key of the node in a folder. The first call makes it."""
    from ..._key_files import Keyring, ask_passphrase, find_given_passphrase

    keyring = Keyring(folder)
    keyring.ensure(KEY, no_passphrase=True)
    file = keyring.get(KEY)
    return file.open(find_given_passphrase() or ask_passphrase(KEY)) if file.lock else file.open()


def manager_for_node(session: Session, key: signing.Key, farm: str) -> Manager:
    """Return the local manager, or a client that is logged in as the node: only its own polls count as heartbeats.

    If the session has another login, or is a guest at an open server, it adds the node first, to spare the approval.
    """
    manager = session.manager
    if session.server is None:
        return manager
    role = "stranger"
    with suppress(Unavailable):  # a server that does not answer may want a login
        role = session.client.role
    if role.startswith("node:"):
        return manager
    if role != "stranger":
        with suppress(PermissionDenied):  # only its farmer can add and approve it; otherwise it adds itself, and waits
            manager.directory.add_node(node_id=key.node_id, farm_id=drafts.farm_of(manager, farm))
            if role.startswith("user:"):
                manager.directory.approve_node(key.node_id)
    session.client.close()
    own = client.connect(str(session.server), role=f"node:{key.node_id}", key=key)
    return session.with_resource(own)


def say_that_it_polls(session: Session, manager: Manager, node_id: str, *, once: bool, following: str) -> None:
    """Print the id of a running node and the next command: its approval if it needs one, or else ``following``."""
    how = "once" if once else "until Ctrl-C; continue in another terminal"
    if is_journal():
        how = "once" if once else "until it is stopped"
        following = ""
    session.say({"node_id": node_id}, f"Node {node_id} polls {how}.")
    with suppress(WorkloadManagerError):  # the server is unreachable
        node = look_up_node(manager, node_id)
        if node is None or not node.approved:  # a private grid shows it none until then
            session.note("It gets no reservations until its farmer or the operator approves it.")
            following = f"workloadmanager node approve {node_id}"
    if following:
        session.note(f"Next: {following}")


def _stopped_by_signals() -> threading.Event:
    """Return an event that Ctrl-C and SIGTERM set. A second signal ends the program at once."""
    stop = threading.Event()

    def handle(_number: int, _frame: object) -> None:
        if stop.is_set():
            raise KeyboardInterrupt
        stop.set()

    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, handle)
    return stop
