"""``workloadmanager workload``: what nodes have to run, and what they report. See also ``_workload_tools.py``."""

from __future__ import annotations

import json
from collections import defaultdict
from contextlib import suppress
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any, TypedDict

from typer import Option

from ....common.words import is_in
from ....errors import InputError, WorkloadManagerError
from ..._command import Cursor, Epoch, Limit, command
from ..._entries import epoch_of
from ..._files import read_text
from ..._lazy import drafts, signing
from ..._session import Session
from ..._text import WORKLOAD_COLUMNS, Column, status_of
from . import _workload_tools  # noqa: F401 - it declares commands
from ._workload_target import Gwid, gwid_of

if TYPE_CHECKING:
    from ....models.replies import StatusWorkload, WorkloadList

REPORTS = "The node that reports, if neither its key nor the workload says which."
Node = Annotated[str, Option(metavar="NODE", help=REPORTS)]
Outcome = StrEnum("Outcome", ["error", "ok", "deleted"])
"""The results that a node can report; a call takes the position in this list."""
DeleteData = Annotated[bool, Option("--delete-data", help="Confirm that a volume or zdb loses its data.")]


class ListFilters(TypedDict):
    """The arguments of `workloads_list` and `reservation_list` that the options give."""

    node_id: str
    epoch: int
    cursor: int
    limit: int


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
    filters = ListFilters(node_id=node_id, epoch=epoch_of(session.manager, epoch), cursor=cursor, limit=limit)
    reply = _with_real_durations(session, filters) if node_id and not session.as_json else None
    reply = reply or session.as_person.workloads_list(**filters)  # on a store, this is no poll of the node
    columns = list(WORKLOAD_COLUMNS)
    if not session.as_json and (reports := _reports(session, filters)):
        columns.append(Column("status", lambda workload: reports.get(workload.workload_id, ""), folds=True))
    empty = "There is nothing to run and nothing to delete."
    session.rows(reply, reply.workloads, empty=empty, next_step="reservation list", columns=columns)


@command("workload get", "12-3", "12/db")
def get_workload(session: Session, gwid: Gwid) -> None:
    """Show a workload, whatever the state of its reservation."""
    gwid = gwid_of(session, gwid)
    session.result(session.manager.workload_get(gwid=gwid))
    if not session.as_json:
        with suppress(WorkloadManagerError):  # version 0.1.0 has no status
            reply = session.manager.reservation_get(reservation_id=int(gwid.partition("-")[0]), status=True)
            for workload in reply.status.workloads:
                if workload.workload_id == gwid:
                    session.note(f"Status on {workload.node_id}: {_status_text(workload)}")


def _with_real_durations(session: Session, filters: ListFilters) -> WorkloadList | None:
    """Return the workloads of a node with the time that is paid; None from older servers, where that is the default."""
    with suppress(InputError):
        reply = session.as_person.workloads_list(**filters, ends=True)
        for workload, end in zip(reply.workloads, reply.ends, strict=True):
            if not workload.to_delete:
                workload.duration = end - workload.created
        return reply
    return None


def _reports(session: Session, filters: ListFilters) -> dict[str, str]:
    """Return what nodes reported on workloads, by global id; nothing from version 0.1.0, which has no status."""
    found = defaultdict[str, list[str]](list)
    with suppress(WorkloadManagerError):
        for status in session.manager.reservation_list(state=["deploy", "delete"], status=True, **filters).statuses:
            for workload in status.workloads:
                if workload.status != "pending" and filters["node_id"] in ("", workload.node_id):
                    found[workload.workload_id].append(_status_text(workload))
    return {gwid: "; ".join(dict.fromkeys(statuses)) for gwid, statuses in found.items()}


def _status_text(status: StatusWorkload) -> str:
    return ": ".join(filter(None, (status_of(status), status.message)))


@command("workload retry", "7-2", "7-3 --delete-data")
def retry(session: Session, gwid: Gwid, *, delete_data: DeleteData = False) -> None:
    """Retry a failed workload: its node deletes what is left of it, then runs it anew."""
    gwid = gwid_of(session, gwid)
    reply = session.manager.workload_retry(gwid=gwid, delete_data=delete_data)
    session.say(reply, f"The node of {gwid} retries it.")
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
    data: Annotated[str, Option(metavar="JSON", help="Data from the node, as JSON.")] = "",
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
    gwid = gwid_of(session, gwid)
    reply = session.manager.set_workload_result(global_workload_id=gwid, result=report, node_id=node_id)
    session.say(reply, f"Stored the result of {gwid}; the reservation {is_in(reply.next_action)}.")


@command("workload deleted", "12-3")
def deleted(session: Session, gwid: Gwid, *, node: Node = "") -> None:
    """Report for its node that a workload is deleted."""
    gwid = gwid_of(session, gwid)
    reply = session.manager.workload_deleted(
        workload_id=gwid, node_id=drafts.node_of(session.manager, node) if node else ""
    )
    session.say(reply, f"{gwid} is deleted; the reservation {is_in(reply.next_action)}.")
