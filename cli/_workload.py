"""``workloadmanager workload``: what nodes have to run, what they report, and the logs of containers."""

import json
import re
import sys
from codecs import getincrementaldecoder
from collections import defaultdict
from contextlib import suppress
from enum import StrEnum
from typing import Annotated, Any

from typer import Argument, Option

from ..errors import InputError, NotFound, Unavailable, WorkloadManagerError, printable
from ._access import is_connected, way_into
from ._command import NO_JSON, Cursor, Epoch, Limit, command
from ._entries import as_it_is, when
from ._files import read_text
from ._lazy import client, drafts, rules, signing
from ._session import Session
from ._text import COLUMNS, Column, Record, is_in

Gwid = Annotated[str, Argument(metavar="GWID", help="The workload, by its global id or its name: 12-3 or 12/db.")]
REPORTS = "The node that reports, if neither its key nor the workload says which."
Node = Annotated[str, Option(metavar="NODE", help=REPORTS)]
Outcome = StrEnum("Outcome", ["error", "ok", "deleted"])
"""The results that a node can report; a call takes the position in this list."""
Follow = Annotated[bool, Option("--follow", "-f", help="Go on with new lines, until Ctrl-C.")]
Lines = Annotated[int, Option("--lines", "-n", metavar="N", min=0, max=999_999, help="Only the last lines; 0 for all.")]
DeleteData = Annotated[bool, Option("--delete-data", help="Confirm that a volume or zdb loses its data.")]


@command("workload logs", "7-2", "7/db -f -n 100", shared=NO_JSON)
def logs(session: Session, gwid: Gwid, *, follow: Follow = False, lines: Lines = 0) -> None:
    """Print the logs of a container, also of one that failed.

    Its node sends them inside the customer's network, so this computer has to be connected to that network.
    """
    with session.manager:  # closed before the logs, which can take days
        gwid = drafts.gwid_of(session.manager, gwid)
        address, data = _place_of(session, gwid)
    if not is_connected(data):
        if way := way_into(session, data):
            raise Unavailable(f"this computer is not connected to the network of {gwid}: {way}")
        message = f"this computer is no peer in the network of {gwid}, so it cannot read the logs"
        raise Unavailable(f"{message}; simulated nodes have none")
    decode = getincrementaldecoder("utf-8")(errors="replace").decode
    for piece in client.read_logs(address, gwid, lines=lines, follow=follow):
        if sys.stdout.isatty():  # which would obey control characters
            piece = _harmless(decode(piece)).encode(sys.stdout.encoding, "backslashreplace")
        sys.stdout.buffer.write(piece)
        sys.stdout.buffer.flush()


def _place_of(session: Session, gwid: str) -> tuple[str, Record]:
    """Return the address of a workload's node in its network, and the data of the reservation with the network."""
    manager, reservation_id = session.manager, rules.parse_gwid(gwid).reservation_id
    reply = as_it_is(manager.reservation_get, reservation_id=reservation_id, status=True)
    found = next((each for each in reply.status.workloads if each.workload_id == gwid), None)
    if found is None:
        raise NotFound(f"reservation {reservation_id} has no workload {gwid}", next_step="workload list")
    data = reply.reservation.data_reservation
    inside = [
        connection.ipaddress
        for container in data.containers
        if f"{reservation_id}-{container.workload_id}" == gwid
        for connection in container.network_connection
    ]
    own = inside[0] if inside else re.sub(r":[0-9]+$", "", found.address).strip("[]")  # that of a 0-db has a port
    if not own:
        raise NotFound(f"{gwid} has no logs: only containers in a network and running 0-dbs have them")
    others = manager.reservation_list(customer_tid=reply.reservation.customer_tid, state="deploy").reservations
    for each in (data, *(other.data_reservation for other in others)):  # another reservation can have its network
        if address := rules.node_address_beside(each, found.node_id, own):
            return address, each
    raise NotFound(f"the network of {gwid} is not there any more")


def _harmless(text: str) -> str:
    """Return a text with escapes for control characters other than ends of lines and tabs."""
    return re.sub(r"[^\n\t]+", lambda part: printable(part[0]), text.replace("\r\n", "\n"))


@command("workload list", "--node 8jJ4…3Tk")
def list_workloads(
    session: Session,
    *,
    node: Annotated[str, Option(metavar="NODE", help="Only the workloads of this node.")] = "",
    epoch: Epoch = "",
    cursor: Cursor = 0,
    limit: Limit = 0,
) -> None:
    """List the workloads that nodes have to run or delete."""
    node_id = drafts.node_of(session.manager, node) if node else ""
    filters = {"node_id": node_id, "epoch": when(session.manager, epoch), "cursor": cursor, "limit": limit}
    reply = _with_real_durations(session, filters) if node_id and not session.as_json else None
    reply = reply or session.ask_as_person("workloads_list", **filters)  # on a store, this is no poll of the node
    columns = COLUMNS["tfgrid.workloads.reservation.workload.1"]
    if not session.as_json and (reports := _reports(session, filters)):
        columns = (*columns, Column("status", lambda each: reports.get(each.workload_id, ""), folds=True))
    empty = "There is nothing to run and nothing to delete."
    session.rows(reply, reply.workloads, empty=empty, next_step="reservation list", columns=columns)


@command("workload get", "12-3", "12/db")
def get_workload(session: Session, gwid: Gwid) -> None:
    """Show a workload, whatever the state of its reservation."""
    gwid = drafts.gwid_of(session.manager, gwid)
    session.result(session.manager.workload_get(gwid=gwid))
    if not session.as_json:
        with suppress(WorkloadManagerError):  # version 0.1.0 has no status
            reply = session.manager.reservation_get(reservation_id=int(gwid.partition("-")[0]), status=True)
            for each in reply.status.workloads:
                if each.workload_id == gwid:
                    session.note(f"Status on {each.node_id}: {_in_words(each)}")


def _with_real_durations(session: Session, filters: dict[str, Any]) -> Record | None:
    """Return the workloads of a node with the time that is paid; None from earlier servers, which always have it."""
    with suppress(InputError):
        reply = session.ask_as_person("workloads_list", **filters, ends=True)
        for workload, end in zip(reply.workloads, reply.ends, strict=True):
            if not workload.to_delete:
                workload.duration = end - workload.created
        return reply
    return None


def _reports(session: Session, filters: dict[str, Any]) -> dict[str, str]:
    """Return what nodes reported on workloads, by global id; nothing from version 0.1.0, which has no status."""
    found = defaultdict[str, list[str]](list)
    with suppress(WorkloadManagerError):
        for status in session.manager.reservation_list(state=["deploy", "delete"], status=True, **filters).statuses:
            for each in status.workloads:
                if each.status != "pending" and filters["node_id"] in ("", each.node_id):
                    found[each.workload_id].append(_in_words(each))
    return {gwid: "; ".join(dict.fromkeys(words)) for gwid, words in found.items()}


def _in_words(status: Record) -> str:
    word = "reverted" if status.reverted else "done" if status.done else status.status
    return ": ".join(filter(None, (word, status.message)))


@command("workload retry", "7-2", "7-3 --delete-data")
def retry(session: Session, gwid: Gwid, *, delete_data: DeleteData = False) -> None:
    """Try a failed workload again: its node deletes what is left of it, then runs it anew."""
    gwid = drafts.gwid_of(session.manager, gwid)
    reply = session.manager.workload_retry(gwid=gwid, delete_data=delete_data)
    session.said(reply, f"The node of {gwid} tries it again.")
    session.next_step(f"reservation watch {gwid.partition('-')[0]} --until running")


@command(
    "workload result",
    '12-3 --state ok --key node-1 --data \'{"ip": "10.1.0.2"}\'',
    "12-3 --state error --key node-1 --message 'no such flist'",
)
def result(
    session: Session,
    gwid: Gwid,
    *,
    state: Annotated[Outcome, Option(metavar="STATE", help="error, ok or deleted.")],
    key: Annotated[str, Option(metavar="KEY", help="The node's key, which signs the result.")] = "",
    message: Annotated[str, Option(metavar="TEXT", help="A message for people.")] = "",
    data: Annotated[str, Option(metavar="JSON", help="Data from the node, as a JSON text.")] = "",
    data_file: Annotated[str, Option(metavar="FILE", help="The same from a file; - is stdin.")] = "",
    node: Node = "",
) -> None:
    """Report the result of a workload for its node."""
    if data and data_file:
        raise InputError("use --data or --data-file, but not both")
    text = read_text(data_file) if data_file else data
    try:
        json.loads(text or "{}")
    except ValueError as error:
        raise InputError(f"this is not JSON: {error}", path="--data-file" if data_file else "--data") from error
    report: dict[str, Any] = {"state": list(Outcome).index(state), "message": message, "data_json": text}
    if key:
        report["signature"] = signing.sign_result(session.key(key), **report)
    node_id = drafts.node_of(session.manager, node) if node else ""
    gwid = drafts.gwid_of(session.manager, gwid)
    reply = session.manager.set_workload_result(global_workload_id=gwid, result=report, node_id=node_id)
    session.said(reply, f"Stored the result of {gwid}; the reservation {is_in(reply.next_action)}.")


@command("workload deleted", "12-3")
def deleted(session: Session, gwid: Gwid, *, node: Node = "") -> None:
    """Report for its node that a workload is deleted."""
    gwid = drafts.gwid_of(session.manager, gwid)
    reply = session.manager.workload_deleted(
        workload_id=gwid, node_id=drafts.node_of(session.manager, node) if node else ""
    )
    session.said(reply, f"{gwid} is deleted; the reservation {is_in(reply.next_action)}.")
