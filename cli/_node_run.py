"""``workloadmanager node run`` makes this machine a node, and ``node doctor`` says what it lacks for that."""

from __future__ import annotations

import os
import pwd
import signal
import sys
import threading
import time
from contextlib import suppress
from functools import partial
from ipaddress import IPv4Address, IPv6Network
from pathlib import Path
from shlex import join, quote
from shutil import which
from typing import Annotated, cast

from typer import Option

from ..amounts import address_in, size_in
from ..errors import InputError, PermissionDenied, Unavailable, WorkloadManagerError
from ._access import address_towards
from ._command import NO_SETTINGS, Every, InFarm, command
from ._lazy import client, drafts, host, server, signing
from ._session import Session

NodeFolder = Annotated[Path, Option("--folder", metavar="DIR", help="Where the node keeps its journal and its disks.")]
NODE_FOLDER = Path("/var/lib/workloadmanager-node")
"""Not in /var/lib/workloadmanager: systemd gives all files there to the user of the server when that starts."""

CONNECTION = ("server", "login", "version", "clock", "folder", "rights", "owner", "opening", "layout")
"""The checks of a server or a store that are about the way to it, and not about its content."""
KEY = "node"
"""The name of the node's key, in its folder."""
LONGEST_PREFIX = 96  # so that containers hardly ever get the same address, which is made of their names
INTERNET = ("203.0.113.1", "2001:db8::1")  # nothing is sent there; it only chooses an address of this machine
PAUSE = 0.2  # seconds between two rounds of --once

LIMIT = "Offer at most this; by default all that the machine has, except for a reserve."
ADDRESS = "Where other nodes and customers reach this machine; by default its address on the way to the internet."
PUBLIC = "Give containers that ask for it a public address of this IPv6 range, as 2001:db8:1::/64."
ZDB = "Offer 0-db, with this image."


@command("node doctor", "", "--connect tcp://grid.example.org:8901 --json", shared=NO_SETTINGS)
def diagnose(session: Session, *, folder: NodeFolder = NODE_FOLDER) -> None:
    """Find what this machine lacks to be a node, and how to get it.

    This starts a small container and removes it, and changes nothing else. The exit status is 1 if something is wrong.
    """
    from ._doctor import look_at_manager, report
    from ._node_checks import examine

    use_files_of_caller(session)
    manager = [check for check in look_at_manager(session) if check.name in CONNECTION]
    report(session, [*examine(folder, as_root=as_root()), *manager])


def as_root() -> str:
    """Return the command line of this process with sudo, which changes the PATH and the environment."""
    program = which(sys.argv[0])
    words = [str(Path(program).absolute())] if program else [sys.executable, "-m", "workloadmanager.cli"]
    if kept := sorted(name for name in os.environ if name.startswith("WORKLOADMANAGER_")):
        words.insert(0, f"--preserve-env={','.join(kept)}")
    return join(("sudo", *words, *sys.argv[1:]))


def use_files_of_caller(session: Session) -> None:
    """Use the login, the store and the keys of the person who typed sudo, unless others are chosen."""
    try:
        home = Path(pwd.getpwnam(os.environ["SUDO_USER"]).pw_dir)
    except KeyError:  # it was not sudo, or this user is gone
        return
    if session.logins.is_relative_to(Path.home()):
        session.obj["logins"] = home / session.logins.relative_to(Path.home())
    places = {"keys": session.keyring().folder} | ({"store": session.place()} if session.server is None else {})
    for name, place in places.items():
        if session.option(name) is None and isinstance(place, Path) and place.is_relative_to(Path.home()):
            session.obj[name] = str(home / place.relative_to(Path.home()))


@command(
    "node run",
    "--farm green-valley",
    "--farm green-valley --connect tls://grid.example:8901 --address 192.0.2.7",
    "--farm green-valley --memory 16GiB --ssd 500GiB",
)
def run(
    session: Session,
    *,
    farm: InFarm,
    cpu: Annotated[int, Option(metavar="N", min=0, help="The most cores that it offers; 0 for all.")] = 0,
    memory: Annotated[str, Option(metavar="SIZE", help=f"Memory. {LIMIT}")] = "",
    ssd: Annotated[str, Option(metavar="SIZE", help=f"Solid-state disk. {LIMIT}")] = "",
    hdd: Annotated[str, Option(metavar="SIZE", help=f"Hard disk. {LIMIT}")] = "",
    address: Annotated[str, Option(metavar="ADDRESS", help=ADDRESS)] = "",
    public_ip6: Annotated[str, Option("--public-ip6", metavar="RANGE", help=PUBLIC)] = "",
    root_size: Annotated[str, Option(metavar="SIZE", help="The root file system of each container.")] = "2GiB",
    zdb_image: Annotated[str, Option(metavar="IMAGE", help=ZDB)] = "",
    nameserver: Annotated[str, Option(metavar="ADDRESS", help="The name server of containers.")] = "",
    folder: NodeFolder = NODE_FOLDER,
    every: Every = 5,
    once: Annotated[bool, Option("--once", help="Poll once, wait until all is done, and exit.")] = False,
) -> None:
    """Make this machine a node, until Ctrl-C: run containers, disks and networks that customers order.

    It needs root, podman and WireGuard; `node doctor` says what is missing. Containers go on running when it stops.
    When it starts again, also after a restart of the machine, it makes what is missing.
    """
    from ..node import Node, Options
    from ._key_files import Keyring

    _refuse_problems(farm)
    following = session.command_line("reservation new order.yaml")  # without the options that sudo needs
    use_files_of_caller(session)
    place = folder.absolute()
    place.mkdir(parents=True, exist_ok=True, mode=0o711)
    offered = _offered(place, cpu=cpu, memory=memory, hdd=hdd, ssd=ssd)
    if nameserver:
        wanted = "an IPv4 address; example: 192.0.2.53"
        nameserver = str(address_in(nameserver, IPv4Address, wanted, path="--nameserver"))
    size = f"{size_in(root_size, 'GiB', path='--root-size')}G"
    options = Options(place, size, zdb_image, nameserver, _range(public_ip6) if public_ip6 else None)
    keyring = Keyring(place)
    keyring.ensure(KEY, no_passphrase=True)  # at the first start
    key = keyring.get(KEY).open(KEY)
    session.with_resource(server.logging_to())
    manager = manager_for_node(session, key, farm)
    here = address or next(filter(None, map(address_towards, INTERNET)), "127.0.0.1")
    with Node(manager, key, lambda: drafts.farm_of(manager, farm), here, offered, options, every) as node:
        try:
            node.report()
        except Unavailable:  # the server can be away, if the node knows its workloads
            if not (place / "journal").exists():
                raise
        say_that_it_polls(session, manager, node.node_id, farm, once=once, following=following)
        if not once:
            node.run(_stopped_by_signals())
            session.note("The containers go on running.")
            return
        while node.run_once().in_progress:
            time.sleep(PAUSE)


def _refuse_problems(farm: str) -> None:
    from ._node_checks import problems

    if found := problems(as_root=as_root()):
        error = Unavailable(f"this machine cannot be a node yet: {'; '.join(check.sentence for check in found)}")
        for check in found:
            error.add_note(f"Next: {check.next}")  # whole: it can be a long command line to copy
        error.add_note(f"For a node that only simulates: workloadmanager node simulate --farm {quote(farm)}")
        raise error


def _offered(folder: Path, *, cpu: int, memory: str, hdd: str, ssd: str) -> dict[str, int]:
    """Return the capacity of this machine, but no more than the options allow."""
    from ._node_checks import capacity_of

    sizes = (("mru", "--memory", memory), ("hru", "--hdd", hdd), ("sru", "--ssd", ssd))
    limits = {name: size_in(text, "GiB", path=option) for name, option, text in sizes if text}
    limits |= {"cru": cpu} if cpu else {}
    return {name: min(amount, limits.get(name, amount)) for name, amount in capacity_of(folder).items()}


def _range(text: str) -> IPv6Network:
    wanted = "a range of IPv6 addresses; example: 2001:db8:1::/64"
    found = address_in(text, partial(IPv6Network, strict=False), wanted, path="--public-ip6")
    if found.prefixlen > LONGEST_PREFIX:
        raise InputError(f"{found} is too small; at least a /{LONGEST_PREFIX} is needed", path="--public-ip6")
    return found


def manager_for_node(session: Session, key: signing.Key, farm: str) -> host.WorkloadManager:
    """Return the session's manager if it can speak for nodes, or else a client that logs in with the node's key."""
    manager, role = session.manager, "host" if session.server is None else "stranger"
    with suppress(Unavailable):  # a server that does not answer may want a login
        role = getattr(manager, "role", role)
    if role.startswith("user:"):
        with suppress(PermissionDenied):  # only its farmer can add and approve it; otherwise it adds itself, and waits
            manager.directory.add_node(node_id=key.node_id, farm_id=drafts.farm_of(manager, farm))
            manager.directory.approve_node(key.node_id)
    elif role != "stranger":
        return manager
    session.client.close()
    own = client.connect(str(session.server), role=f"node:{key.node_id}", key=key)
    return cast("host.WorkloadManager", session.with_resource(own))


def say_that_it_polls(
    session: Session, manager: host.WorkloadManager, node_id: str, farm: str, *, once: bool, following: str
) -> None:
    """Print the id of a node that runs now, and suggest to approve it if it waits for that, or else what follows."""
    how = "once" if once else "until Ctrl-C; continue in another terminal"
    session.said({"node_id": node_id}, f"Node {node_id} polls {how}.")
    with suppress(WorkloadManagerError):  # the server is away, or older
        nodes = manager.nodes_find(farm_id=drafts.farm_of(manager, farm)).nodes
        if any(node.node_id == node_id and not node.approved for node in nodes):
            session.note("It gets no orders until its farmer or the operator approves it.")
            following = f"workloadmanager node approve {node_id}"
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
