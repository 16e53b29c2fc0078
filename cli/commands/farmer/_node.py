"""``workloadmanager node``: the nodes in the directory, and a simulated one."""

from __future__ import annotations

import threading
import time
from contextlib import suppress
from enum import StrEnum
from ipaddress import ip_interface
from shlex import quote
from typing import TYPE_CHECKING, Annotated, TypedDict

from typer import Argument, Option

from ....common.amounts import address_in, deadline_in, size_in
from ....common.words import date
from ....errors import InputError, WorkloadManagerError
from ..._command import InFarm, Interval, command
from ..._entries import KEPT, refuse_nothing
from ..._lazy import client, drafts
from ..._session import Session
from ..._simulation import SimulatedNodes, offer_everything, simulated_change
from . import _node_doctor, _node_join, _node_podman_trust, _node_traffic  # noqa: F401 - they declare commands
from ._node_output import label_node, node_columns, print_node
from ._node_run import manager_for_node, say_that_it_polls

if TYPE_CHECKING:
    from ....client import NodeAgent, Workload
    from ....models.manager import Manager

Kind = StrEnum("Kind", ["zdb", "container", "volume", "network", "kubernetes"])
"""The kinds of workloads, as in `workloadmanager.rules`, which is slow to load."""
UPTIME_INTERVAL = 600.0  # seconds between two reports of the uptime; a node that sends none counts as offline

PUBLIC = "The address, as 192.0.2.7/24, where others reach it from the internet; none removes it."
FREE = "Whether reservations on it cost nothing, whatever its farm asks for."
LOST = "The machine is gone for good: mark it as lost, with what runs or should run on it."
FAIL = "Report these workloads as failed: zdb, container, volume, network or kubernetes."
Node = Annotated[str, Argument(metavar="NODE", help="The node's id, its name, or the beginning of its id.")]
OfFarm = Annotated[str, Option(metavar="ID|NAME", help="Only nodes of this farm.")]
Revoke = Annotated[bool, Option("--revoke", help="Revoke the approval: no new reservations, and what runs goes on.")]
Lost = Annotated[bool, Option("--lost", help=LOST)]


@command("node add", "--key node-1 --farm green-valley --name nordlys-1", "8jJ4…3Tk --farm 1")
def add_node(
    session: Session,
    node: Annotated[str, Argument(metavar="[NODE_ID]", help="The node id.")] = "",
    *,
    farm: InFarm,
    name: Annotated[str, Option(metavar="NAME", help="A name for the node.")] = "",
    key: Annotated[str, Option(metavar="KEY", help="The node's key, if it is one of yours, instead of its id.")] = "",
    public_key: Annotated[str, Option(metavar="HEX", help="The node's public key, if its id is not made of it.")] = "",
) -> None:
    """Add a node. Adding the same one again changes nothing."""
    if bool(node) == bool(key):
        raise InputError("name the node: by its NODE_ID, or with --key if its key is one of yours")
    node_id = node or session.key_file(key).node_id
    farm_id = drafts.farm_of(session.manager, farm)
    added = session.manager.directory.add_node(
        node_id=node_id, farm_id=farm_id, public_key=public_key or None, name=name or None
    )
    print_node(session, added)
    if added.farm_id != farm_id:
        session.note(f"The node is already in farm {added.farm_id}; workloadmanager node edit can move it.")


@command("node list", "--farm green-valley")
def list_nodes(session: Session, *, farm: OfFarm = "") -> None:
    """List nodes with their free capacity, and when they were last seen."""
    farm_id = drafts.farm_of(session.manager, farm) if farm else 0
    nodes = session.manager.directory.list_nodes(farm_id=farm_id or None)
    if session.as_json:
        session.result({"nodes": nodes})
        return
    found = sorted(session.manager.nodes_find(farm_id=farm_id).nodes, key=label_node)
    empty = "There are no nodes in this farm yet." if farm else "There are no nodes yet."
    wanted = "node add NODE_ID --farm NAME"
    if session.server:
        wanted = f"farm token {farm_id or 'FARM'}"
    columns = node_columns(session, found)
    session.rows({"nodes": nodes}, found, empty=empty, next_step=wanted, columns=columns)
    if len(found) < len(nodes):  # a server limits the length of a reply
        session.note(f"There are {len(nodes) - len(found)} more: name a farm with --farm, or list all with --json")


class FreeCapacityFilter(TypedDict, total=False):
    """The arguments of `nodes_find` for the free memory, in MiB, and the free disk space, in GiB."""

    memory: int
    hdd: int
    ssd: int


@command("node find", "--ssd 10GiB --memory 4GiB --cpu 2 --country BE", "--hdd 1.5TB --limit 3 --json")
def find_nodes(
    session: Session,
    *,
    cpu: Annotated[int, Option(metavar="N", min=0, help="The free virtual cores that you need.")] = 0,
    memory: Annotated[str, Option(metavar="SIZE", help="The free memory, as 4GiB.")] = "",
    hdd: Annotated[str, Option(metavar="SIZE", help="The free space on hard disks.")] = "",
    ssd: Annotated[str, Option(metavar="SIZE", help="The free space on solid-state disks.")] = "",
    country: Annotated[str, Option(metavar="NAME", help="Only nodes in this country.")] = "",
    city: Annotated[str, Option(metavar="NAME", help="Only nodes in this city.")] = "",
    farm: OfFarm = "",
    limit: Annotated[int, Option(metavar="N", min=0, help="List at most this many nodes; 0 for all.")] = 20,
) -> None:
    """Find nodes with enough free capacity, the one with the most first.

    Nodes that were not seen lately, or never reported their capacity, come last.
    """
    sizes = FreeCapacityFilter()
    if memory:
        sizes["memory"] = size_in(memory, "MiB", path="--memory")
    if hdd:
        sizes["hdd"] = size_in(hdd, "GiB", path="--hdd")
    if ssd:
        sizes["ssd"] = size_in(ssd, "GiB", path="--ssd")
    farm_id = drafts.farm_of(session.manager, farm) if farm else 0
    found = session.manager.nodes_find(cpu=cpu, **sizes, country=country, city=city, farm_id=farm_id, limit=limit).nodes
    where = "No node there" if country or city or farm else "No node"
    empty = f"{where} has that much free; ask for less."
    session.rows(
        {"nodes": found},
        found,
        empty=empty,
        next_step="node list",
        columns=() if session.as_json else node_columns(session, found),
    )


@command("node show", "8jJ4…3Tk")
def show_node(session: Session, node: Node) -> None:
    """Show a node."""
    print_node(session, session.manager.directory.get_node(drafts.node_of(session.manager, node)))


@command(
    "node edit",
    "8jJ4…3Tk --name nordlys-1",
    "nordlys-1 --farm south",
    "nordlys-1 --free-to-use",
    "nordlys-1 --public-address 192.0.2.7/24",
)
def edit_node(
    session: Session,
    node: Node,
    *,
    name: Annotated[str, Option(metavar="NAME", help="The new name.")] = "",
    farm: Annotated[str, Option(metavar="ID|NAME", help="The new farm.")] = "",
    public_key: Annotated[str, Option(metavar="HEX", help="The new public key, if the id is not made of it.")] = "",
    public_address: Annotated[str, Option(metavar="ADDRESS", help=PUBLIC)] = "",
    gateway: Annotated[str, Option(metavar="ADDRESS", help="The gateway of the public address.")] = "",
    interface: Annotated[str, Option(metavar="NAME", help="The network interface with the public address.")] = "eth0",
    free_to_use: Annotated[bool | None, Option("--free-to-use/--no-free-to-use", help=FREE)] = None,
) -> None:
    """Rename a node, move it to another farm, replace its key, set its public address, or make it free to use.

    Customers connect to their networks at the public address of a node.
    """
    refuse_nothing(name, farm, public_key, public_address, free_to_use is not None)
    if gateway and not public_address:
        raise InputError("is for --public-address; give both", path="--gateway")
    public = {}
    if public_address not in ("", "none"):
        wanted = "an address; examples: 192.0.2.7/24, 2001:db8::7/64"
        found = address_in(public_address, ip_interface, wanted, path="--public-address")
        public = {"master": interface, f"ipv{found.version}": str(found), f"gw{found.version}": gateway}
    manager = session.manager
    farm_id = drafts.farm_of(manager, farm) if farm else None
    node_id = drafts.node_of(manager, node)
    if public_address:
        manager.nodes_set_public_iface(node_id=node_id, public=public)
    if free_to_use is not None:
        manager.nodes_set_free_to_use(node_id=node_id, free_to_use=free_to_use)
    edited = manager.nodes_edit(node_id=node_id, name=name, farm_id=farm_id, public_key=public_key)
    print_node(session, edited)
    if farm:
        session.note(KEPT)
    if free_to_use is not None:
        costs = "nothing" if free_to_use else "what its farm asks for"
        session.note(f"New reservations on it cost {costs}; existing ones keep their prices.")


@command("node approve", "nordlys-1", "nordlys-1 --revoke")
def approve_node(session: Session, node: Node, *, revoke: Revoke = False) -> None:
    """Let a node that added itself get reservations, as its farmer or the operator."""
    approved = session.manager.nodes_approve(node_id=drafts.node_of(session.manager, node), approved=not revoke)
    how = "gets no new reservations; what runs on it goes on" if revoke else "gets reservations from now on"
    session.say(approved, f"Node {approved.node_id} {how}.")


@command("node pause", "nordlys-1", 'nordlys-1 --reason "it is too old" --retire 2027-06-01')
def pause_node(
    session: Session,
    node: Node,
    *,
    reason: Annotated[str, Option(metavar="TEXT", help="Tell its customers why.")] = "",
    retire: Annotated[
        str, Option(metavar="DATE", help="When it goes out of service, as 2027-06-01 (UTC) or 60d.")
    ] = "",
) -> None:
    """Give a node no new reservations, as during a repair. What runs on it goes on.

    With --retire, nothing is extended beyond that date, and what is left is then suspended. You owe its customers the
    price of the time that does not run, also if they leave earlier.
    """
    manager = session.manager
    node_id = drafts.node_of(manager, node)
    retires = deadline_in(retire, int(time.time()), path="--retire") if retire else 0
    if retires and not reason.strip():
        raise InputError("is missing; tell the customers why the node retires", path="--reason")
    paused = manager.nodes_pause(node_id=node_id, reason=reason, retires=retires)
    session.say(paused, f"Node {paused.node_id} gets no new reservations; what runs on it goes on.")
    if retires:
        session.note(
            f"It retires at {date(retires)}. Leave it on for seven more days, so that all data can be fetched."
        )
    session.next_step(f"node resume {quote(node)}")


@command("node resume", "nordlys-1")
def resume_node(session: Session, node: Node) -> None:
    """Let a paused node get reservations again. This also calls off its retirement."""
    resumed = session.manager.nodes_pause(node_id=drafts.node_of(session.manager, node), paused=False)
    session.say(resumed, f"Node {resumed.node_id} gets reservations again.")


@command("node remove", "nordlys-1", "nordlys-1 --lost")
def remove_node(session: Session, node: Node, *, lost: Lost = False) -> None:
    """Remove a node that has no unfinished reservation, or whose machine is lost.

    Reservations that wait for a lost node become invalid, and customers see their refunds. If the node comes back
    with its login or a signed report, what runs on it goes on.
    """
    manager = session.manager
    node_id = drafts.node_of(manager, node)
    removed = manager.nodes_remove(node_id=node_id, lost=lost)
    session.say(removed, f"Node {removed.node_id} is removed; if it still runs, it adds itself again.")
    if lost:
        session.next_step("attention")


@command("node simulate", "--farm 1", "--farm green --fail container")
def simulate(
    session: Session,
    *,
    farm: InFarm,
    key: Annotated[str, Option(metavar="KEY", help="Run another simulated node, with this key of yours.")] = "",
    cpu: Annotated[int, Option(metavar="N", min=1, help="The virtual cores that it reports.")] = 8,
    memory: Annotated[str, Option(metavar="SIZE", help="The memory that it reports.")] = "32GiB",
    hdd: Annotated[str, Option(metavar="SIZE", help="The hard disk space that it reports.")] = "4TiB",
    ssd: Annotated[str, Option(metavar="SIZE", help="The solid-state disk space that it reports.")] = "1TiB",
    gateway_domain: Annotated[str, Option(metavar="DOMAIN", help="Be a gateway with this domain.")] = "",
    fail: Annotated[list[Kind] | None, Option(metavar="KIND", help=FAIL)] = None,
    interval: Interval = 1,
    once: Annotated[bool, Option("--once", help="Poll once, and exit.")] = False,
) -> None:
    """Run a simulated node until Ctrl-C. It reports every workload as running.

    Meanwhile, you can order workloads on it from another terminal. When you run it again, it is the same node and
    continues.
    """
    simulation = SimulatedNodes()

    def deploy(workload: Workload) -> object:
        if str(workload.type) in (fail or ()):
            raise RuntimeError("simulated failure")
        session.note(f"runs {workload.type} {workload.workload_id}")
        return simulation.deploy(workload)

    def delete(workload: Workload) -> None:
        session.note(f"deletes {workload.type} {workload.workload_id}")
        simulation.delete(workload)

    disks = {"hru": size_in(hdd, "GiB", path="--hdd"), "sru": size_in(ssd, "GiB", path="--ssd")}
    amount = {"cru": cpu, "mru": size_in(memory, "GiB", path="--memory"), **disks}
    farm_id = drafts.farm_of(session.manager, farm)
    if not key:
        key = f"simulated-{farm_id}"
        session.keyring().ensure(key, no_passphrase=True)
    pair = session.key(key)
    manager = manager_for_node(session, pair, str(farm_id))
    manager.directory.add_node(node_id=pair.node_id, farm_id=farm_id)
    manager.nodes_update_total_capacity(node_id=pair.node_id, resource=amount)
    offer_everything(manager, pair.node_id, gateway_domain, images=["docker", "flist"], public_ip6=True)
    following = session.command_line("up")
    say_that_it_polls(session, manager, pair.node_id, once=once, following=following)
    with client.NodeAgent(
        manager,
        key=pair,
        deploy=deploy,
        delete=delete,
        change=simulated_change(deploy),
        check=lambda _: "",  # without it, the agent does not call ``describe``
        describe=simulation.describe,
        interval=interval,
    ) as agent:
        if once:
            agent.run_once()
        else:
            _run_until_interrupted(manager, agent)


def _run_until_interrupted(manager: Manager, agent: NodeAgent) -> None:
    stop = threading.Event()
    threading.Thread(target=_report_uptime, args=(manager, agent.node_id, stop), daemon=True).start()
    try:
        agent.run(stop)
    finally:
        stop.set()


def _report_uptime(manager: Manager, node_id: str, stop: threading.Event) -> None:
    """Report the uptime of a node regularly, because other processes on the same store do not see its polls."""
    begun = time.monotonic()
    while not stop.wait(UPTIME_INTERVAL):
        with suppress(WorkloadManagerError):
            manager.nodes_uptime_update(node_id=node_id, uptime=int(time.monotonic() - begun))
