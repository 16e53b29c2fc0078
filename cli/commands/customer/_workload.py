"""``workloadmanager workload``: what nodes have to run and what they report, and the inside of a container."""

from __future__ import annotations

import json
import os
import re
from collections import defaultdict
from contextlib import suppress
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated, Any, TypedDict

from typer import Argument, Option

from ....common.words import format_bytes, is_in
from ....errors import InputError, WorkloadManagerError, printable
from ..._command import NO_JSON, PROGRAM, Cursor, Epoch, Limit, command
from ..._entries import epoch_of
from ..._files import STANDARD, open_input, read_text
from ..._lazy import apps, client, drafts, signing
from ..._session import Session
from ..._text import WORKLOAD_COLUMNS, Column, status_of, table
from ...reservations._customer import OwnKey
from ._connection import Gwid, Live, gwid_of, open_connection, run_tool
from ._streams import Archive, complain, new_archive

if TYPE_CHECKING:
    from ....models.replies import StatusWorkload, WorkloadList

REPORTS = "The node that reports, if neither its key nor the workload says which."
Node = Annotated[str, Option(metavar="NODE", help=REPORTS)]
Outcome = StrEnum("Outcome", ["error", "ok", "deleted"])
"""The results that a node can report; a call takes the position in this list."""
DeleteData = Annotated[bool, Option("--delete-data", help="Confirm that a volume or zdb loses its data.")]
Folder = Annotated[str, Argument(metavar="FOLDER", help="The folder in the container, as /data.")]
PORTS = "A port of this computer and one of the container, as 8080:80. One number is both; 0:80 takes a free port."
MAX_PORT = 65_535


class WorkloadFilters(TypedDict):
    """The command-line filters for listing workloads, as arguments of `workloads_list` and `reservation_list`."""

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
    filters = WorkloadFilters(node_id=node_id, epoch=epoch_of(session.manager, epoch), cursor=cursor, limit=limit)
    if node_id and not session.as_json:
        reply = _with_real_durations(session, filters)
    else:
        reply = session.as_person.workloads_list(**filters)  # on a store, this is no poll of the node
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
        with suppress(WorkloadManagerError):  # a node may read a workload, and not its reservation
            reply = session.manager.reservation_get(reservation_id=int(gwid.partition("-")[0]), status=True)
            for workload in reply.status.workloads:
                if workload.workload_id == gwid:
                    session.note(f"Status on {workload.node_id}: {_status_text(workload)}")


def _with_real_durations(session: Session, filters: WorkloadFilters) -> WorkloadList:
    """Return the workloads of a node with the time that is paid."""
    reply = session.as_person.workloads_list(**filters, ends=True)
    for workload, end in zip(reply.workloads, reply.ends, strict=True):
        if not workload.to_delete:
            workload.duration = end - workload.created
    return reply


def _reports(session: Session, filters: WorkloadFilters) -> dict[str, str]:
    """Return what nodes reported on workloads, by global id."""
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


@command(
    "workload export",
    "choir/web /var/www/html site.tar",
    "7-2 /data --pause | gzip > data.tar.gz",
    shared=NO_JSON,
)
def export(
    session: Session,
    gwid: Gwid,
    folder: Folder,
    file: Annotated[str, Argument(metavar="FILE", help="A new file; by default stdout.")] = STANDARD,
    *,
    pause: Annotated[bool, Option("--pause", help="Freeze the container meanwhile, so that no file changes.")] = False,
    key: OwnKey = "",
) -> None:
    """Copy what is in a folder of a container to this computer, as tar.

    The container need not run. For a database, run its dump command with `exec`.
    """
    request = client.ssh_protocol.Export(_path_of(folder), pause)
    with new_archive(file) as write, open_connection(session, gwid, key) as connection:
        run_tool(connection, request, write)
    if file != STANDARD:
        session.say(None, f"Exported {folder} of {connection.label} to {file}.")


@command(
    "workload import",
    "choir/web /var/www/html site.tar",
    f"tar -c -C site . | {PROGRAM} workload import 7-2 /data",
    shared=NO_JSON,
)
def import_archive(
    session: Session,
    gwid: Gwid,
    folder: Folder,
    file: Annotated[str, Argument(metavar="FILE", help="The tar archive; by default stdin.")] = STANDARD,
    *,
    live: Live = False,
    replace: Annotated[bool, Option("--replace", help="Delete the files that the archive does not have.")] = False,
    key: OwnKey = "",
) -> None:
    """Unpack a tar archive into a folder of a container, with its owners, modes and holes.

    Its program is stopped meanwhile, and then started again. Files of the same name are replaced, and others stay.
    """
    request = client.ssh_protocol.Import(_path_of(folder), stop=not live, replace=replace)
    with open_input(file) as stream:
        archive = Archive(stream, "the input" if file == STANDARD else file)
        with open_connection(session, gwid, key) as connection:
            run_tool(connection, request, stdin=archive)
    session.say(None, f"Imported it into {folder} of {connection.label}.")


def _path_of(folder: str) -> bytes:
    if not folder.startswith("/"):
        raise InputError(f'"{printable(folder)}" is not a whole path in the container; example: /data', path="FOLDER")
    return os.fsencode(folder)


@command("workload usage", "7-2", "choir/db --json")
def usage(session: Session, gwid: Gwid, *, key: OwnKey = "") -> None:
    """Show what a container uses of its cores, its memory, and the space and files of its volumes."""
    import msgspec  # slow to load

    with open_connection(session, gwid, key) as connection:
        report = apps.ask_node(connection, client.ssh_protocol.Usage(), client.ssh_protocol.UsageReport)
    sizes = {"memory": report.memory} | {f"disk {mountpoint}": amount for mountpoint, amount in report.disks.items()}
    rows = [("cores", f"{report.cores.used:.2f}", f"{report.cores.limit:g}", report.cores)]
    rows += [(name, format_bytes(amount.used), format_bytes(amount.limit), amount) for name, amount in sizes.items()]
    for mountpoint, files in report.files.items():
        rows.append((f"files {mountpoint}", f"{files.used:,}", f"{files.limit:,}", files))
    columns: list[Column[tuple[str, str, str, client.ssh_protocol.UsageAmount]]] = [
        Column("", lambda row: row[0]),
        Column("used", lambda row: row[1], right=True),
        Column("of", lambda row: f"{row[2]} for all apps" if row[3].shared else row[2], right=True),
        Column("share", lambda row: f"{row[3].used / (row[3].limit or 1):.0%}", right=True),
    ]
    session.result({"workload_id": connection.gwid, **msgspec.to_builtins(report)}, table(columns, rows))
    if not report.running:
        session.note(f"{connection.label} does not run.")


@command("workload forward", "choir/web 8080:80", "7-3 5432 6379", shared=NO_JSON)
def forward(
    session: Session,
    gwid: Gwid,
    ports: Annotated[list[str], Argument(metavar="HERE:THERE", help=PORTS)],
    *,
    key: OwnKey = "",
) -> None:
    """Reach ports of a container at 127.0.0.1 of this computer, until Ctrl-C.

    That includes ports at which it listens only on its own localhost.
    """
    pairs = list(map(_ports_in, ports))
    with open_connection(session, gwid, key) as connection:
        bound = [(connection.forward(here, there, complain), there) for here, there in pairs]
        for here, there in bound:
            session.show(f"127.0.0.1:{here} leads to port {there} of {connection.label}, until Ctrl-C.")
        connection.wait()


def _ports_in(text: str) -> tuple[int, int]:
    found = re.fullmatch(
        r"(?:(?:(?:127\.0\.0\.1|localhost):)?([0-9]{1,5}):)?([0-9]{1,5})(?:/tcp)?", text.strip().lower()
    )
    if not found or not 0 < int(found[2]) <= MAX_PORT or int(found[1] or 0) > MAX_PORT:
        raise InputError(f'"{printable(text)}" is no pair of TCP ports; example: 8080:80', path="HERE:THERE")
    return int(found[1] or found[2]), int(found[2])
