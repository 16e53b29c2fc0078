"""``workloadmanager reservation``: register, sign, watch, show and delete reservations."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from enum import StrEnum
from operator import itemgetter
from shlex import quote
from typing import Annotated, Any

from typer import Argument, Option

from ..errors import InputError, WorkloadManagerError, printable
from . import _reservation_new  # noqa: F401 - it declares a command
from ._access import Access, NoAccess, check_access_file, say_how_to_reach, write_access_file
from ._command import Cursor, Epoch, Key, Limit, ReservationId, Signer, Timeout, command, naming_option
from ._ended_access import marked, remove_ended_access
from ._entries import counted_signatures, sign_reservation, signer_of, silences, when
from ._lazy import drafts, rules, schema, signing
from ._options import say_options
from ._order import read_order
from ._reservation_running import State, costs, say_costs, say_how_to_pay, say_warnings, told, wait_until_running
from ._session import Session
from ._text import COLUMNS, Column, Record, is_in, minute, table

Purpose = StrEnum("Purpose", ["customer", "provision", "delete", "farmer", "extend", "extend-paid", "decline"])
"""The purposes of signatures, as in `workloadmanager.rules`, which is slow to load."""
PURPOSES = "customer, provision, farmer, delete, extend, extend-paid or decline."
OF_STATE = "Only those in create, sign, pay, deploy, delete, invalid or deleted; can be repeated."
NODE = "The node for the workloads that name none; by default, the one with the most room."
LOGIN = """Send a login for the images at this registry to their node: that of podman or docker, or with USER@ one whose
password is read from WORKLOADMANAGER_REGISTRY_PASSWORD or the terminal; can be repeated."""
WORKLOADS = (
    Column("workload", lambda each: each.workload_id),
    Column("name", lambda each: each.name),
    Column("node", lambda each: each.node_id),
    Column("status", lambda each: "done" if each.done else each.status),
    Column("address", lambda each: each.address),
    Column("message", lambda each: " | ".join(each.message.splitlines()), folds=True),
)
History = Annotated[bool, Option("--history", help="Also show what happened to it.")]
Signs = Annotated[Purpose, Argument(metavar="PURPOSE", show_choices=False, help=PURPOSES)]
OwnKey = Annotated[str, Option(metavar="KEY", help="Your key, to sign for the deletion.")]
Yes = Annotated[bool, Option("--yes", help="Confirm that it ends for everybody who uses it.")]


@command(
    "reservation register",
    "reservation.json --sign-with alice",
    "make-reservation | workloadmanager reservation register -",
)
def register(
    session: Session,
    file: Annotated[str, Argument(metavar="FILE", help="A YAML, TOML or JSON file; - is stdin.")],
    *,
    sign_with: Annotated[str, Option(metavar="KEY", help="The customer's key, to sign the reservation at once.")] = "",
    dry_run: Annotated[bool, Option("--dry-run", help="Check it and say what would happen; store nothing.")] = False,
    once: Annotated[bool, Option("--once", help="Do not order the same again within 30 days.")] = False,
    wait: Annotated[bool, Option("--wait", help="Come back when everything runs, or something failed.")] = False,
    timeout: Timeout = 0,
    node: Annotated[str, Option(metavar="NODE", help=NODE)] = "",
    access: Access = "",
    no_access: NoAccess = False,
    registry_login: Annotated[list[str] | None, Option(metavar="[USER@]REGISTRY", help=LOGIN)] = None,
) -> None:
    """Register the reservation in a file.

    `workloadmanager explain` describes its fields. You can write names of users and nodes, sizes such as 10 GiB,
    dates, and durations such as 30 days. If it names no node, one is chosen, and a network is made. ${NAME} in a secret
    or a command reads your variable, and seals it. Without a signature, the reservation waits for the customer's.
    """
    if wait and dry_run:
        raise InputError("has nothing to wait for with --dry-run", path="--wait")
    if timeout and not wait:
        raise InputError("is for --wait; give both", path="--timeout")
    check_access_file(access, no_access=no_access)
    key, manager = session.key(sign_with) if sign_with else None, session.manager
    order = read_order(session, file, key, node, registry_login or (), access=None if no_access else access)
    with naming_option("nodes", "--node"):
        registered, earlier = order.register(once=once, dry_run=dry_run)
    is_new, reply = earlier != registered.id, None
    remarks = [*order.remarks] if is_new else []
    if dry_run and is_new:
        session.result(_with_remarks(registered, remarks), lambda: _preview(session, registered, order.prices))
        say_options(session, registered, remarks)
        with suppress(InputError):  # earlier servers do not tell them yet
            say_warnings(
                session, manager.reservation_register(reservation=order.reservation, dry_run=True, status=True)
            )
        session.note("Nothing is stored.")
    else:
        if is_new and order.access:
            remove_ended_access(session)
            network = registered.data_reservation.networks[0].name
            text = order.access if access else marked(order.access, registered)
            remarks.append(write_access_file(session, access, network, text))
        registered, reply = _show_and_sign(session, registered, remarks, None if dry_run else key)
    if earlier:
        reason = "--once avoids a second order" if is_new else "nothing new is registered"
        session.note(f"The same was ordered before, as reservation {earlier}: {reason}.")
    node_ids = {place.node_id for place in rules.placements_of(registered.data_reservation)}
    for remark in () if session.as_json else silences(manager, node_ids):
        session.note(remark)
    if not dry_run:
        otherwise = "" if wait else f"reservation get {registered.id}"
        session.next_step(_next_signature(session, reply) or otherwise)
    if wait:
        wait_until_running(session, registered.id, timeout)


def _show_and_sign(
    session: Session, registered: Record, remarks: list[str], key: signing.Key | None
) -> tuple[Record, Record]:
    """Show a new reservation, and then sign it if there is a key. Return it, and the reply with its status."""
    reply = _read_again(session, registered.id)
    say_options(session, registered, remarks)
    say_warnings(session, reply)
    say_costs(session, reply, Purpose.customer)
    if key is not None and not registered.customer_signature:
        sign_reservation(session.manager, registered, Purpose.customer, registered.customer_tid, key)
        registered = session.manager.reservation_get(reservation_id=registered.id)
        reply = _read_again(session, registered.id)
    session.result(_with_remarks(registered, remarks), _state_of(registered, reply))
    say_how_to_pay(session, reply)
    return registered, reply


def _with_remarks(reservation: Record, remarks: list[str]) -> Record:
    return {**schema.to_dict(reservation), "remarks": remarks} if remarks else reservation


@command("reservation get", "12 --history")
def get(session: Session, reservation: ReservationId, *, history: History = False) -> None:
    """Show a reservation, with its secrets hidden; --json shows all of it."""
    reply = session.manager.reservation_get(reservation_id=reservation, history=history, status=True)
    if session.as_json:
        session.result(reply if history else _with_status(reply.reservation, reply.status))
        return
    session.result(reply.reservation)
    if history:
        session.show(table(COLUMNS["tfgrid.workloads.reservation.history.entry.1"], reply.history))
    say_options(session, reply.reservation)
    has_names = any(each.name for each in reply.status.workloads)
    session.show(table([each for each in WORKLOADS if has_names or each.title != "name"], reply.status.workloads))
    session.note(_state_of(reply.reservation, reply))
    say_warnings(session, reply)
    say_how_to_reach(session, reply)
    say_costs(session, reply, Purpose.customer)
    say_costs(session, reply, Purpose.extend)
    say_how_to_pay(session, reply)
    remove_ended_access(session, reply.reservation)
    session.next_step(_next_signature(session, reply))


@command("reservation list", "--state sign --state pay", "--node 8jJ4…3Tk --epoch 2026-11-01 --limit 20")
def list_reservations(
    session: Session,
    *,
    node: Annotated[str, Option(metavar="NODE", help="Only those with a workload on this node.")] = "",
    farm: Annotated[str, Option(metavar="ID|NAME", help="Only those with a workload on a node of this farm.")] = "",
    state: Annotated[list[State] | None, Option(metavar="STATE", help=OF_STATE)] = None,
    epoch: Epoch = "",
    customer: Annotated[str, Option(metavar="TID|NAME", help="Only those of this customer.")] = "",
    cursor: Cursor = 0,
    limit: Limit = 0,
) -> None:
    """List reservations in the order of their ids."""
    manager = session.manager
    filters: dict[str, Any] = {"epoch": when(manager, epoch), "cursor": cursor, "limit": limit}
    if customer:
        filters["customer_tid"] = drafts.user_of(manager, customer)
    if node:
        filters["node_id"] = drafts.node_of(manager, node)
    if farm:
        filters["farm_id"] = drafts.farm_of(manager, farm)
    reply = manager.reservation_list(state=[str(each) for each in state or ()], status=True, **filters)
    found = reply.reservations
    statuses = {each.id: status for each, status in zip(found, reply.statuses, strict=True)}

    def end(reservation: Record) -> str:
        """Return the end that counts, which can be later than the ordered one. Earlier servers do not tell it."""
        return minute(statuses[reservation.id].ends or reservation.data_reservation.expiration_reservation)

    columns = [
        each._replace(text=end) if each.title == "expires (UTC)" else each._replace(folds=False)
        for each in COLUMNS["tfgrid.workloads.reservation.1"]
    ]
    columns.append(Column("status", lambda each: statuses[each.id].summary, folds=True))
    document = {"reservations": [_with_status(each, statuses[each.id]) for each in found]}
    is_filtered = state or any(value for name, value in filters.items() if name != "limit")
    empty = "There is no such reservation." if is_filtered else "There are no reservations yet."
    then = "reservation list" if is_filtered else "reservation new order.yaml"
    session.rows(document, found, empty=empty, next_step=then, columns=columns)
    if limit and len(found) == limit:
        session.note(f"There may be more: --cursor {found[-1].id + 1}")
    remove_ended_access(session)


@command("reservation sign", "provision 12 --key alice", "farmer 12 --key bob --tid bob")
def sign(session: Session, purpose: Signs, reservation: ReservationId, *, key: Key, tid: Signer = "") -> None:
    """Sign a reservation, as its customer, a co-signer or a farmer."""
    signer, pair = signer_of(session, key, tid)
    wanted = session.manager.reservation_get(reservation_id=reservation)
    if purpose is Purpose.customer and signer != wanted.customer_tid:
        message = f"the customer of reservation {reservation} is {wanted.customer_tid}, not {signer}"
        raise InputError(f"{message}; sign with the customer's key", path="--tid")
    before = _read_again(session, reservation)
    if purpose in (Purpose.customer, Purpose.provision, Purpose.farmer):
        say_options(session, wanted)
    say_warnings(session, before)
    say_costs(session, before, purpose, signer)
    reply = sign_reservation(session.manager, wanted, purpose, signer, pair)
    session.said(reply, f"{counted_signatures(reply)}; reservation {reservation} {is_in(reply.next_action)}.")
    then = f"watch {reservation} --until running" if reply.next_action == "deploy" else f"get {reservation}"
    session.next_step(_next_signature(session, _read_again(session, reservation)) or f"reservation {then}")


@command("reservation delete", "12 --key alice", "12 --yes")
def delete(session: Session, reservation: ReservationId, *, key: OwnKey = "", yes: Yes = False) -> None:
    """Delete a reservation: with --key as one of its signers, without it as the operator.

    Its nodes then delete the workloads. At a server, the operator has to log in.
    """
    if key:
        sign(session, Purpose.delete, reservation, key=key)
        return
    if not yes:
        status = session.manager.reservation_get(reservation_id=reservation, status=True).status
        about = "; ".join([status.summary, *status.warnings])
        message = f"this ends reservation {reservation} for everybody who uses it ({about}): confirm with --yes"
        raise InputError(message, path="--yes")
    reply = session.ask_as_person("sign_delete", reservation_id=reservation)
    session.said(reply, f"Reservation {reservation} {is_in(reply.next_action)}.")


def _preview(session: Session, reservation: Record, prices: list[dict[str, Any]]) -> str:
    """Return a table of what each node would get, and sentences with the costs and the signers."""
    directory, phonebook = session.manager.directory, session.manager.phonebook
    data, rows, owners = reservation.data_reservation, list[tuple[str, str, str]](), dict[str, int]()
    for found in rules.workloads_of(data, rules.options_of(reservation.json)):
        kind, workload = found.kind.name, found.workload
        name = f" ({found.options.name})" if found.options and found.options.name else ""
        for place, node_id in enumerate(found.node_ids):
            part = workload.network_resources[place] if kind == "network" else workload
            gets = _capacity(found) if kind == "container" else GETS[kind](part)
            rows.append((node_id, f"{kind} {workload.workload_id}{name}", gets))
            with suppress(WorkloadManagerError):  # the directory may not tell it
                owners[node_id] = directory.get_farm(directory.get_node(node_id).farm_id).threebot_id
    known = rules.KnownEntries(farmers={node_id: tid for node_id, tid in owners.items() if tid})
    case = rules.Case(reservation, rules.farmers_of(data, known, rules.Settings(unknown_nodes="declared")))

    def signers(purpose: rules.Purpose) -> str:
        return ", ".join(f"{phonebook.get(tid).name} ({tid})" for tid in rules.signers_of(case, purpose))

    needed = rules.quorum(case, rules.Purpose.provision).needed if data.signing_request_provision.signers else 0
    co_signers = f"by {needed} of {signers(rules.Purpose.provision)}; " if needed else ""
    columns = [Column(title, itemgetter(place)) for place, title in enumerate(("node", "workload", "gets"))]
    total = costs((each["amount"], each["currency"], each["farm"]) for each in prices)
    price = f"It costs {total}.\n" if total else ""
    return (
        f"{table(columns, sorted(rows))}\n{price}"
        f"It has to be signed by its customer, {signers(rules.Purpose.customer)}; "
        f"{co_signers}by the farmers of its nodes, {signers(rules.Purpose.farmer)}."
    )


def _capacity(container: rules.Found) -> str:
    ((_, room),) = rules.rooms_of([container])
    return f"{room.cpu:,} core{'s' * (room.cpu != 1)}, {room.memory} MiB of memory"


GETS: Mapping[str, Callable[[Any], str]] = {
    "network": lambda subnet: f"the subnet {subnet.iprange}",
    "volume": lambda volume: f"{volume.size} GiB {volume.type}",
    "zdb": lambda zdb: f"{zdb.size} GiB {str(zdb.disk_type).upper()}",
    "kubernetes": lambda machine: f"a machine of size {machine.size}",
}
"""What a node gets for the other kinds of workloads."""


def _next_signature(session: Session, reply: Record) -> str:
    """Return the command for the next signature, with one of the user's keys if possible; empty if none is needed."""
    tasks = [each for each in told(reply, "tasks") if each.does.startswith("sign_")]
    if session.as_json or not tasks:
        return ""
    own = ""
    for tid in sorted(int(each.who) for each in tasks):
        with suppress(WorkloadManagerError):
            own = own or session.keyring().name_of(session.manager.phonebook.get(tid).pubkey)
    purpose = tasks[0].does.removeprefix("sign_").replace("_", "-")
    return f"reservation sign {purpose} {reply.reservation.id} --key {quote(own or 'KEY')}"


def _with_status(reservation: Record, status: Record) -> dict[str, Any]:
    return {**schema.to_dict(reservation), "status": status}


def _read_again(session: Session, reservation_id: int) -> Record:
    """Return a reservation with its status after a change, for people.

    It is None if it cannot be read, which does not undo the change: a server may hide it from strangers, and version
    0.1.0 has no status.
    """
    with suppress(WorkloadManagerError):
        return None if session.as_json else session.manager.reservation_get(reservation_id=reservation_id, status=True)
    return None


def _state_of(reservation: Record, reply: Record) -> str:
    """Return a sentence with the state of a reservation, and what it waits for if that is known."""
    waits = f": {printable(reply.status.summary)}" if reply else ""
    return f"Reservation {reservation.id} {is_in(reservation.next_action)}{waits}."
