"""What the commands that order a reservation share: its place and duration, its plan, and its login at a store."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from time import time
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ...amounts import duration_in
from ...errors import InputError, NotFound, printable
from ...words import date
from .._entries import StatusReply, offline_warnings
from .._lazy import drafts, rules
from .._session import Session
from .._text import Style, paint
from ._access import (
    access_file_of,
    access_folder_problem,
    write_access_file,
)
from ._changing import Run
from ._ended_access import marked, remove_ended_access
from ._expiry import say_grace
from ._money import payments_in, say_costs
from ._preview import workload_lines
from ._sites import say_sites
from ._waiting import say_warnings

if TYPE_CHECKING:
    from ...models.documents import Data, Reservation

Duration = Annotated[str, Option("--for", metavar="TIME", help="How long a new one runs; by default 30d.")]
Farm = Annotated[str, Option("--farm", metavar="ID|NAME", help="The farm of a new reservation.")]


def read_duration(text: str) -> int:
    """Return the seconds of ``--for``; 0 if it is not given."""
    seconds = duration_in(text) if text else 0
    if text and not seconds:
        raise InputError(f'"{printable(text)}" is not a duration; examples: 30d, "6 months"', path="--for")
    return seconds or 0


def read_requirements(session: Session, options: Mapping[str, str], *, no_access: bool) -> drafts.Requirements:
    """Return what the options ``farm``, ``node`` and ``gateway`` ask for."""
    farm_id = drafts.farm_of(session.manager, options["farm"]) if options.get("farm") else 0
    nodes = [options["node"]] if options.get("node") else []
    if farm_id and nodes and _farm_of(session, drafts.node_of(session.manager, nodes[0])) != farm_id:
        raise InputError(f"{printable(nodes[0])} is not in the farm {printable(options['farm'])}", path="--node")
    return drafts.Requirements(
        nodes=nodes, farm_id=farm_id, gateway=options.get("gateway", ""), with_access=not no_access
    )


def _farm_of(session: Session, node_id: str) -> int:
    """Return the farm of a node; 0 for a lost one, which the directory no longer has."""
    try:
        return session.manager.directory.get_node(node_id).farm_id
    except NotFound:
        return 0


def list_hosts(data: Data) -> list[str]:
    """Return the nodes of a reservation, without a gateway that has only its network."""
    placements = rules.placements_of(data)
    networks = {network.workload_id for network in data.networks}
    own = [placement for placement in placements if placement.workload_id not in networks]
    return list(dict.fromkeys(placement.node_id for placement in own or placements))


def is_placed(session: Session, reservation: Reservation, requirements: drafts.Requirements) -> bool:
    """Return whether a reservation is on the node and in the farm that the requirements name, if any."""
    nodes = list_hosts(reservation.data_reservation)
    if requirements.nodes:
        return drafts.node_of(session.manager, requirements.nodes[0]) in nodes
    return not requirements.farm_id or requirements.farm_id in {_farm_of(session, node_id) for node_id in nodes}


def check_placement(run: Run, reservation: Reservation, requirements: drafts.Requirements, *, is_for: bool) -> None:
    """Refuse another node or farm for a reservation that exists, and say that its end stays."""
    if not is_placed(run.session, reservation, requirements):
        message = f"reservation {reservation.id} stays on its node; another node needs another reservation, with --name"
        path = "--node" if requirements.nodes else "--farm"
        raise InputError(message, path=path, next_step=f"move {reservation.id} --node NODE")
    if is_for:
        run.remark([f"--for counts only the first time. To move the end: reservation extend {reservation.id}"])


def add_backup_remarks(run: Run, order: drafts.NewOrder) -> drafts.NewOrder:
    """Return an order with the lines about its backups, or raise `Conflict` if they cannot work."""
    manager = run.session.manager
    reservation = order.dry_run.reservation
    ends = reservation.data_reservation.expiration_reservation
    lines = drafts.review_backups(manager, reservation, drafts.Version.read(manager, reservation.json), ends)
    return replace(order, remarks=[*order.remarks, *lines])


def show_order(run: Run, name: str, order: drafts.NewOrder) -> None:
    """Show a new reservation, what it costs, and who has to sign."""
    session = run.session
    reservation = order.dry_run.reservation
    data = reservation.data_reservation
    reply = StatusReply(reservation, order.dry_run.status) if order.dry_run.status else None
    node_ids = list(dict.fromkeys(placement.node_id for placement in rules.placements_of(data)))
    nodes = ", ".join(
        session.manager.directory.names_of(node_ids).get(node_id, node_id) for node_id in list_hosts(data)
    )
    run.document |= {
        "order": data,
        "prices": reply.status.prices if reply else [],
        "sites": reply.status.sites if reply else [],
    }
    if not session.as_json:
        heading = f"New reservation {name}, on node {nodes}, until {date(data.expiration_reservation)}:"
        session.show(f"{paint(Style.HEADING, printable(heading))}\n{workload_lines(data, reservation.json)}")
    say_sites(session, reply)
    run.remark([*order.remarks, *offline_warnings(session.manager, node_ids)])
    say_warnings(session, reply)
    say_grace(session, reply)
    say_costs(session, payments_in(reply))
    run.say_who_signs(
        [payment.farmer_tid for payment in payments_in(reply) if payment.state == "due"],
        data.signing_request_provision.signers,
    )


def admit(run: Run, admission: drafts.Admission | None) -> None:
    """Sign the revision of a store that takes a new repository, and wait until it runs."""
    if admission is None:
        return
    manager = run.session.manager
    store, repository = admission
    run.session.note(f"The store {store.name} gets a login for {repository.name}.")
    present = drafts.read_present(manager, store.reservation.id, run.customer)
    run.wait(run.send_beside(drafts.admit(manager, present, repository, int(time()))))


def keep_access(run: Run, file: str, reservation: Reservation) -> None:
    """Write the file for wg-quick, unless this computer has it. Its key is derived from the customer's."""
    session = run.session
    data = reservation.data_reservation
    if file or not access_file_of(session, data):
        text = drafts.access_of(data, run.customer.seed, session.manager.directory.get_node)
        if not text:
            if file:
                run.remark(["--access writes no file: up did not put your computer into this network."])
        elif file:
            run.remark([write_access_file(session, file, "", text)])
        elif problem := access_folder_problem(session):
            run.remark([f"The file that connects this computer cannot be kept: {problem}; name one with --access."])
        else:
            remove_ended_access(session)
            write_access_file(session, "", data.networks[0].name, marked(text, reservation))
    if path := file or access_file_of(session, data):
        run.document["access"] = str(path)
