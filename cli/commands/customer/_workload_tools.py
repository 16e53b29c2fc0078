"""The commands that reach the inside of a container: logs, exec, restart, export, import, usage, forward."""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Annotated, Any

from typer import Argument, Exit, Option

from ....errors import InputError, NotFound, Unavailable, WorkloadManagerError, printable
from ....words import size
from ..._command import NO_JSON, PROGRAM, command
from ..._files import STANDARD, open_input
from ..._lazy import client, rules
from ..._session import Session
from ..._text import Column, table
from ...reservations._access import connect_hint, is_connected
from ...reservations._customer import OwnKey
from ._workload_streams import Archive, Write, chunks_of, escaping_writer_of, new_archive, raw_terminal, writer_of
from ._workload_target import Gwid, Target

Follow = Annotated[bool, Option("--follow", "-f", help="Go on with new lines, until Ctrl-C.")]
Lines = Annotated[int, Option("--lines", "-n", metavar="N", min=0, max=999_999, help="Only the last lines; 0 for all.")]
Folder = Annotated[str, Argument(metavar="FOLDER", help="The folder in the container, as /data.")]
User = Annotated[str, Option("--user", "-u", metavar="USER[:GROUP]", help="By default the container's.")]
NoTty = Annotated[bool, Option("--no-tty", "-T", help="Give it no terminal, also if this is one.")]
PORTS = "A port of this computer and one of the container, as 8080:80. One number is both; 0:80 takes a free port."
MAX_PORT = 65_535
MAX_REPORT = 2**20  # bytes


@contextmanager
def _connected(session: Session, gwid: str, key: str) -> Iterator[client.SshConnection]:
    with session.handle_or_client:  # closed before the tool, which can take days
        connection = Target(session, gwid, key).connect()
    with connection:
        yield connection


@command("workload logs", "7-2", "choir/db -f -n 100", shared=NO_JSON)
def logs(session: Session, gwid: Gwid, *, follow: Follow = False, lines: Lines = 0, key: OwnKey = "") -> None:
    """Print the logs of a container, also of one that failed.

    It logs in at the node with your key. Without that, or at an older node, this computer has to be connected to the
    container's network.
    """
    write = escaping_writer_of(sys.stdout)
    target = Target(session, gwid, key)
    with session.handle_or_client:  # closed before the logs, which can take days
        _ = target.status
        try:
            connection = target.connect()
            address = ""
        except WorkloadManagerError as error:
            if key and error.path == "--key":  # somebody else's key is refused, also inside the network
                raise
            connection = None
            address = _address_in_tunnel(target, error)
    if connection is None:
        for piece in client.read_logs(address, target.gwid, lines=lines, follow=follow):
            write(piece)
        return
    with connection:
        connection.run(client.ssh_protocol.Logs(lines, follow), write, escaping_writer_of(sys.stderr))


def _address_in_tunnel(target: Target, without: WorkloadManagerError) -> str:
    """Return the address of a workload's node in its network. An error also says why SSH failed."""
    gwid = target.gwid
    node_id = target.status.node_id
    found = [(reservation.data_reservation, target.address) for reservation, _ in target.networks]
    beside = [(address, data) for data, own in found if (address := rules.node_address_beside(data, node_id, own))]
    refusal: WorkloadManagerError
    if not target.address:
        refusal = NotFound(f"{gwid} has no logs: only containers and running 0-dbs have them")
    elif not beside:
        refusal = NotFound(f"the network of {gwid} is not there any more")
    elif is_connected(beside[0][1]):
        return beside[0][0]
    elif hint := connect_hint(target.session, beside[0][1]):
        refusal = Unavailable(f"this computer is not connected to the network of {gwid}: {hint}")
    else:
        refusal = Unavailable(f"this computer is no peer in the network of {gwid}, so it cannot read the logs")
    for note in (f"Without the tunnel: {without}", *getattr(without, "__notes__", ())):
        refusal.add_note(note)
    raise refusal


@command(
    "workload exec",
    "choir/web",
    "7-2 -- ls /data",
    "choir/db --user postgres -- pg_dump shop > shop.sql",
    shared=NO_JSON,
)
def execute(
    session: Session,
    gwid: Gwid,
    argv: Annotated[list[str] | None, Argument(metavar="-- COMMAND", help="The command; by default a shell.")] = None,
    *,
    user: User = "",
    no_tty: NoTty = False,
    key: OwnKey = "",
) -> None:
    """Run a command or a shell in a container, and end with its exit status.

    It gets a terminal if stdin and stdout are one; otherwise all bytes pass as they are. It ends with this command.
    """
    request = client.ssh_protocol.Exec(tuple(map(os.fsencode, argv or ())), check_user(user))
    run_command(session, gwid, key, request, no_tty=no_tty)


def check_user(user: str) -> str:
    """Return the value of ``--user``, or refuse it."""
    if user and not re.fullmatch(client.ssh_protocol.USER, user):
        raise InputError(f'"{printable(user)}" is not a user; examples: postgres, 1000:1000', path="--user")
    return user


def run_command(session: Session, gwid: str, key: str, request: client.ssh_protocol.Request, *, no_tty: bool) -> None:
    """Connect a command in a container to this terminal or these pipes, and end with its exit status."""
    streams = writer_of(sys.stdout), writer_of(sys.stderr)
    with _connected(session, gwid, key) as connection, ExitStack() as stack:
        how: dict[str, Any] = {"stdin": chunks_of(sys.stdin.buffer) if sys.stdin else ()}
        if os.isatty(0) and os.isatty(1) and not no_tty:
            stack.enter_context(raw_terminal(connection.resize))
            how |= {"terminal": os.environ.get("TERM") or "xterm", "size": os.get_terminal_size}
        status = connection.run(request, *streams, **how)
    raise Exit(status)


@contextmanager
def advising_of_older_node(advice: str) -> Iterator[None]:
    """Say what to do if a node does not know a request. Released nodes send no other sign of it than this message."""
    try:
        yield
    except InputError as error:
        if error.message.startswith("the node does not understand"):
            raise Unavailable(f"its node has an older version, which cannot do this; {advice}") from error
        raise


@command("workload restart", "7-2", "choir/web")
def restart(session: Session, gwid: Gwid, *, key: OwnKey = "") -> None:
    """Stop a container, start it again, and wait until it runs. Its files stay."""
    with _connected(session, gwid, key) as connection:
        _run(connection, client.ssh_protocol.Restart())
    session.say({"workload_id": connection.gwid}, f"{connection.gwid} runs again.")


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

    The container need not run. For a database, run its dump command with `workload exec`.
    """
    request = client.ssh_protocol.Export(_path_of(folder), pause)
    with new_archive(file) as write, _connected(session, gwid, key) as connection:
        _run(connection, request, write)
    if file != STANDARD:
        session.say(None, f"Exported {folder} of {connection.gwid} to {file}.")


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
    live: Annotated[bool, Option("--live", help="Write under the running program, and do not stop it.")] = False,
    key: OwnKey = "",
) -> None:
    """Unpack a tar archive into a folder of a container, with its owners, modes and holes.

    Its program is stopped meanwhile, and then started again. Files of the same name are replaced, and others stay.
    """
    request = client.ssh_protocol.Import(_path_of(folder), stop=not live)
    with open_input(file) as stream:
        archive = Archive(stream, "the input" if file == STANDARD else file)
        advice = "--live imports under the running program"
        with advising_of_older_node(advice), _connected(session, gwid, key) as connection:
            _run(connection, request, stdin=archive)
    session.say(None, f"Imported it into {folder} of {connection.gwid}.")


def _path_of(folder: str) -> bytes:
    if not folder.startswith("/"):
        raise InputError(f'"{printable(folder)}" is not a whole path in the container; example: /data', path="FOLDER")
    return os.fsencode(folder)


@command("workload usage", "7-2", "choir/db --json")
def usage(session: Session, gwid: Gwid, *, key: OwnKey = "") -> None:
    """Show what a container uses of its cores, its memory, and the space and files of its volumes."""
    import msgspec  # slow to load

    text = bytearray()
    with _connected(session, gwid, key) as connection:
        _run(connection, client.ssh_protocol.Usage(), lambda data: text.extend(data[: MAX_REPORT - len(text)]))
    try:
        report = msgspec.json.decode(text, type=client.ssh_protocol.UsageReport)
    except msgspec.DecodeError as error:
        raise Unavailable(f"the answer of the node cannot be read: {error}") from error
    sizes = {"memory": report.memory} | {f"disk {mountpoint}": amount for mountpoint, amount in report.disks.items()}
    rows = [("cores", f"{report.cores.used:.2f}", f"{report.cores.limit:g}", report.cores)]
    rows += [(name, _size(amount.used), _size(amount.limit), amount) for name, amount in sizes.items()]
    for mountpoint, files in report.files.items():
        rows.append((f"files {mountpoint}", f"{files.used:,}", f"{files.limit:,}", files))
    columns: list[Column[tuple[str, str, str, client.ssh_protocol.Amount]]] = [
        Column("", lambda row: row[0]),
        Column("used", lambda row: row[1], right=True),
        Column("of", lambda row: row[2], right=True),
        Column("share", lambda row: f"{row[3].used / (row[3].limit or 1):.0%}", right=True),
    ]
    session.result({"workload_id": connection.gwid, **msgspec.to_builtins(report)}, table(columns, rows))
    if not report.running:
        session.note(f"{connection.gwid} does not run.")


def _size(amount: float) -> str:
    return size(round(amount / 2**20), "MiB")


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
    with _connected(session, gwid, key) as connection:
        bound = [(connection.forward(here, there, _complain), there) for here, there in pairs]
        for here, there in bound:
            session.show(f"127.0.0.1:{here} leads to port {there} of {connection.gwid}, until Ctrl-C.")
        connection.wait()


def _ports_in(text: str) -> tuple[int, int]:
    found = re.fullmatch(
        r"(?:(?:(?:127\.0\.0\.1|localhost):)?([0-9]{1,5}):)?([0-9]{1,5})(?:/tcp)?", text.strip().lower()
    )
    if not found or not 0 < int(found[2]) <= MAX_PORT or int(found[1] or 0) > MAX_PORT:
        raise InputError(f'"{printable(text)}" is no pair of TCP ports; example: 8080:80', path="HERE:THERE")
    return int(found[1] or found[2]), int(found[2])


def _complain(reason: str) -> None:
    sys.stderr.write(f"{PROGRAM}: {printable(reason)}\n")


def _run(
    connection: client.SshConnection,
    request: client.ssh_protocol.Request,
    write: Write | None = None,
    stdin: Archive | tuple[()] = (),
) -> None:
    """Run a built-in tool of the node. Its diagnostics go to stderr."""
    remarks = escaping_writer_of(sys.stderr)
    if status := connection.run(request, write or remarks, remarks, stdin=stdin):
        raise Unavailable(f"the node of {connection.gwid} has answered with status {status}")
