"""``workloadmanager logs``: the logs of one service as they are, or those of several with their names."""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager, suppress
from datetime import datetime
from functools import partial
from queue import Queue
from threading import Thread
from time import time
from typing import Annotated

from typer import Exit, Option

from ....errors import InputError, NotFound, Unavailable, WorkloadManagerError, printable
from ..._command import NO_JSON, REFUSED, command
from ..._lazy import client, rules
from ..._session import Session
from ...reservations._access import connect_hint
from ...reservations._customer import OwnKey
from ._connection import WorkloadArgument
from ._services import Services, read_services, select_services
from ._streams import Write, complain, escaping_writer_of
from ._up_files import CustomerLookup, Name

Follow = Annotated[bool, Option("--follow", "-f", help="Go on with new lines, until Ctrl-C.")]
TAIL = "Only the last lines of each service; all, or 0, for all."
Lines = Annotated[int, Option("--tail", "-n", metavar="N", min=0, max=999_999, help=TAIL)]
Timestamps = Annotated[bool, Option("--timestamps", "-t", help="Begin each line with its time, in UTC.")]
SINCE = "Only the lines of the last 10m or 2d, or since a time, as 2026-11-24T18:00Z; without a zone, it is local."
MAX_LINE = 2**16  # bytes; an unfinished line of this length is printed without waiting for its end

Reader = Callable[[Write], object]
"""Hands the logs of a container to a function, and returns at their end."""
Errors = Generator[WorkloadManagerError]
"""Writes the logs of several containers while it is iterated, and yields why a log could not be read."""


@command("logs", "", "web db -f", "choir/db --tail 100", "-t --since 10m", shared=NO_JSON)
def print_logs(
    session: Session,
    services: Services = None,
    *,
    follow: Follow = False,
    lines: Lines = 0,
    timestamps: Timestamps = False,
    since: Annotated[str, Option(metavar="TIME", help=SINCE)] = "",
    key: OwnKey = "",
    name: Name = "",
) -> None:
    """Unless you name just one service, each line begins with the name of its service. Failed ones have logs, too.

    It logs in at the node with your key. Without that, or at an older node, this computer has to be connected to the
    container's network.
    """
    selection = select_services(CustomerLookup(session, key), services or (), name)
    request = client.ssh_protocol.Logs(lines, follow, timestamps, _read_since(since))
    write = escaping_writer_of(sys.stdout)
    if len(selection.workloads) == 1:
        with ExitStack() as stack:
            with session.handle_or_client:  # closed before the logs, which can take days
                read = stack.enter_context(
                    _open_logs(WorkloadArgument(session, selection.find_gwid(session), key), request)
                )
            read(write)
        return
    reply, found = read_services(session, selection)
    width = max(len(service.name) for service in found)
    targets = {
        f"{printable(service.name):{width}} | ": WorkloadArgument(session, service.status.workload_id, key)
        for service in found
    }
    if int(reply.reservation.next_action) in rules.SIGNING:  # one refusal says it for all services
        next(iter(targets.values())).remote.require_deployed()
    errors = _follow_all(session, targets, request, write) if follow else _read_in_turn(targets, request, write)
    has_failed = False
    with closing(errors):
        for error in errors:
            complain(str(error))
            for note in getattr(error, "__notes__", ()):
                complain(note)
            has_failed = True
    if has_failed:
        raise Exit(REFUSED)


def _read_since(text: str) -> int:
    """Return the value of ``--since`` in nanoseconds of Unix time; 0 if it is empty."""
    if not text:
        return 0
    with suppress(InputError, ValueError, OverflowError):
        nanoseconds = round(_read_moment(text.strip()) * 10**6) * 1000
        if nanoseconds < 2**63:
            return max(nanoseconds, 0)
    raise InputError(f'"{printable(text)}" is not a time; examples: 10m, 2d, 2026-11-24T18:00Z', path="--since")


def _read_moment(text: str) -> float:
    """Return the Unix time for a number, a date in ISO's form, or a duration before now."""
    from ....common.amounts import duration_in, seconds_in

    if re.fullmatch("[0-9.]+", text):
        return float(text)
    with suppress(ValueError):
        return datetime.fromisoformat(text.upper()).timestamp()
    with suppress(InputError):  # it refuses 10m, which are minutes here
        if seconds := duration_in(text):
            return time() - seconds
    return time() - seconds_in(text)


def _read_in_turn(targets: Mapping[str, WorkloadArgument], request: client.ssh_protocol.Logs, write: Write) -> Errors:
    """Write the logs of containers, given by their prefixes, one after the other."""
    for prefix, target in targets.items():
        try:
            with _open_logs(target, request) as read:
                _copy_lines(read, prefix, write)
        except WorkloadManagerError as error:
            yield error


def _follow_all(
    session: Session, targets: Mapping[str, WorkloadArgument], request: client.ssh_protocol.Logs, write: Write
) -> Errors:
    """Write the lines of containers as they come. Only this thread writes, so that it notices a closed pipe."""
    events = Queue[bytes | Exception | None](maxsize=1)  # None is the end of a log

    def queue_lines(read: Reader, prefix: str) -> None:
        try:
            _copy_lines(read, prefix, events.put)
        except Exception as error:  # noqa: BLE001 - the main thread reports it
            events.put(error)
        events.put(None)

    readers = {}
    with ExitStack() as stack:
        with session.handle_or_client:  # closed before the logs, which can take days
            for prefix, target in targets.items():
                try:
                    readers[prefix] = stack.enter_context(_open_logs(target, request))
                except WorkloadManagerError as error:
                    yield error
        for prefix, read in readers.items():
            Thread(target=queue_lines, args=(read, prefix), name="logs", daemon=True).start()
        for _ in readers:
            while (event := events.get()) is not None:
                if isinstance(event, bytes):
                    write(event)
                elif isinstance(event, WorkloadManagerError):
                    yield event
                else:
                    raise event


def _copy_lines(read: Reader, prefix: str, write: Write) -> None:
    """Write a log in whole lines, each after a prefix."""
    start = prefix.encode()
    unfinished = b""

    def write_lines(data: bytes) -> None:
        nonlocal unfinished
        *lines, unfinished = (unfinished + data).split(b"\n")
        if len(unfinished) >= MAX_LINE:
            lines.append(unfinished)
            unfinished = b""
        write(b"".join(start + line + b"\n" for line in lines))

    try:
        read(write_lines)
    except NotFound as error:  # as in Compose, a service that has not started is no failure
        complain(str(error))
    finally:
        if unfinished:
            write_lines(b"\n")


@contextmanager
def _open_logs(target: WorkloadArgument, request: client.ssh_protocol.Logs) -> Iterator[Reader]:
    """Yield the reader of a workload's logs: over SSH, or else inside its network. It does not use the server."""
    target.remote.require_deployed()
    try:
        connection = target.connect()
    except WorkloadManagerError as error:
        if target.key and error.path == "--key":  # somebody else's key is refused, also inside the network
            raise
        refusal = error
    else:
        with connection:
            yield partial(_read_over_ssh, connection, request)
        return
    if request.timestamps or request.since:
        refusal.add_note("Without -t and --since, logs can also be read through the tunnel.")
        raise refusal
    yield partial(_read_in_tunnel, _address_in_tunnel(target, refusal), target.gwid, request)


def _read_over_ssh(connection: client.SshConnection, request: client.ssh_protocol.Logs, write: Write) -> None:
    connection.run(request, write, escaping_writer_of(sys.stderr))


def _read_in_tunnel(address: str, gwid: str, request: client.ssh_protocol.Logs, write: Write) -> None:
    for piece in client.read_logs(address, gwid, lines=request.lines, follow=request.follow):
        write(piece)


def _address_in_tunnel(target: WorkloadArgument, without: WorkloadManagerError) -> str:
    """Return the address of a workload's node in its network. An error also says why SSH failed."""
    label = target.remote.label
    node_id = target.remote.status.node_id
    own = target.remote.address
    networks = (reservation.data_reservation for reservation, _ in target.remote.iter_networks())
    found = ((address, data) for data in networks if (address := rules.node_address_beside(data, node_id, own)))
    beside = next(found, None)
    refusal: WorkloadManagerError
    if not own:
        refusal = NotFound(f"{label} has no logs: only containers and running 0-dbs have them")
    elif not beside:
        refusal = NotFound(f"the network of {label} is not there any more")
    elif client.is_connected(beside[1]):
        return beside[0]
    elif hint := connect_hint(target.session, beside[1]):
        refusal = Unavailable(f"this computer is not connected to the network of {label}: {hint}")
    else:
        refusal = Unavailable(f"this computer is no peer in the network of {label}, so it cannot read the logs")
    for note in (f"Without the tunnel: {without}", *getattr(without, "__notes__", ())):
        refusal.add_note(note)
    raise refusal
