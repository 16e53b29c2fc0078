"""The checks of ``workloadmanager doctor``: a server, or the folder, layout, content and deadlines of a store."""

from __future__ import annotations

import os
import re
import resource
import shutil
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from importlib.metadata import version
from pathlib import Path
from typing import TYPE_CHECKING

import typer
from packaging.version import InvalidVersion, Version

from .... import bcdb
from ....common.mounts import Mount, list_mounts
from ....common.paths import path_exists
from ....common.words import count, duration, format_bytes
from ....engine import HistoryCodec
from ....errors import Message, WorkloadManagerError, printable
from ....host import Check, CheckState, backup_check, clock_check, deadline_check, disk_check, space_check, usage_check
from ....host._health import notification_checks
from ....schema import Registry
from ..._command import REFUSED
from ..._lazy import client, server
from ..._session import Session
from ..._text import Style, paint
from ._progress import show_progress

if TYPE_CHECKING:
    from ....models.replies import HistoryEntry

OK, WARNING, WRONG = CheckState
STYLES = {OK: Style.DIM, WARNING: Style.SECRET, WRONG: Style.ERROR}

MAX_SKEW = 10  # seconds between two clocks; more is a warning
MAX_SKEW_ERROR = 300  # more is an error

NETWORK_FILESYSTEMS = re.compile(
    "9p|afs|beegfs|ceph|cifs|coda|gfs2|glusterfs|gpfs|lustre|ncpfs|nfs4?|ocfs2|orangefs|smb2|smb3|smbfs|virtiofs"
    r"|fuse\.(cephfs|glusterfs|gvfsd-fuse|rclone|s3fs|sshfs)"
)
"""File systems that several machines share, or may share."""
"""The mounts of a Linux system: each line has the number of a device and, after a dash, its file system."""
OTHER_FILES = 64  # the files that a server has open in addition to its connections
UNUSED_BYTES = 64 * 1024**2
"""The unused bytes that make compacting worthwhile, if they are half of the file."""
MAX_READER_LAG = 1_000  # how many commits a reader may be behind
MAX_QUEUE_AGE = 24 * 3600  # seconds that a workload may wait for its node
AS_SERVICE = "run this as the user of the service"
MAX_LISTED = 10  # how many nodes or problems are listed


def check_manager(session: Session, *, full: bool = False) -> list[Check]:
    """Check the store or the server that the shared options name."""
    if session.server is not None:
        return list(check_server(session.client, session.server))
    location = session.location()
    with show_progress(session, "Examining") as progress:
        if bcdb.is_database(location):
            return list(check_database(str(location), full=full, progress=progress))
        return list(check_store(session.folder(), full=full, progress=progress))


def report(session: Session, found: Sequence[Check]) -> None:
    """Print checks as the result, each with its advice. If something is wrong, the command ends with status 1."""
    healthy = all(check.state is not WRONG for check in found)
    lines = list[str]()
    for check in found:
        lines.append(paint(STYLES[check.state], f"{check.state:8}") + printable(check.sentence))
        if check.next:
            lines.append(f"{'':8}{paint(Style.DIM, f'→ {printable(check.next)}')}")
    findings = [
        {"severity": str(check.state), "about": check.name, "sentence": check.sentence, "next": check.next}
        for check in found
    ]
    session.result({"healthy": healthy, "findings": findings}, "\n".join(lines))
    if not healthy:
        raise typer.Exit(REFUSED)


def check_server(remote: client.Client, address: str) -> Iterator[Check]:
    """Check a server."""
    try:
        before = time.time()
        info = remote.info
        after = time.time()
        role = remote.role
    except WorkloadManagerError as error:
        yield Check("server", WRONG, error.message, "check that it runs, its log, the address and the login")
        return
    numbers = {name: int(text) for name, text in info.items() if text.isdecimal()}
    up = duration(numbers.get("uptime_in_seconds", 0))
    yield Check("server", OK, f"{address} answers in {after - before:.3f} s, up for {up}")
    yield Check("login", OK, f"your role is {role}")
    yield _version(info.get("workloadmanager_version", ""), version("workloadmanager"))
    if microseconds := numbers.get("server_time_usec"):
        skew = abs(int((before + after) / 2) - microseconds // 1_000_000)
        if skew <= MAX_SKEW:
            yield Check("clock", OK, "the clocks of the server and of this machine agree")
        else:
            sentence = f"the clocks of the server and of this machine differ by {duration(skew)}"
            advice = "synchronise both with NTP; deadlines follow the server's clock"
            yield Check("clock", WRONG if skew > MAX_SKEW_ERROR else WARNING, sentence, advice)
    if refused := numbers.get("rejected_connections"):
        sentence = f"the server has refused {count(refused, 'connection')} since it started"
        advice = "see its log, and raise maximum_connections if it needs more clients"
        yield Check("connections", WARNING, sentence, advice)
    yield from _health(remote)


def _version(theirs: str, ours: str) -> Check:
    """Compare the versions of the server and of this command, and say which side is behind."""
    if theirs == ours:
        return Check("version", OK, f"both sides are version {ours}")
    advice = "use the same version on both sides"
    with suppress(InvalidVersion):
        advice = "ask its operator to upgrade the server" if Version(theirs) < Version(ours) else "upgrade this command"
    sentence = f"the server has version {theirs or 'unknown'}, and this command version {ours}"
    return Check("version", WARNING, sentence, f"{advice}; calls that only one side knows are refused")


def _health(remote: client.Client) -> Iterator[Check]:
    """Yield the server's own health checks. It shows them only to the operator and to guests."""
    try:
        health = remote.health()
    except WorkloadManagerError:
        return
    yield from health.checks
    if not health.checks and health.ready:
        yield Check("health", OK, "the server is alive and ready")
    elif not health.checks:
        what = "alive, but not ready" if health.alive else "not alive"
        yield Check("health", WRONG, f"the server is {what}", "its operator can log in to see why")


def check_store(folder: Path, *, full: bool, progress: bcdb.Progress) -> Iterator[Check]:
    """Check the folder of a store, then its content."""
    try:
        if not path_exists(folder / "data.mdb"):
            what = f"there is no store in {folder}" if folder.exists() else f"there is no folder {folder}"
            advice = "name the folder of the store with --store or --config; workloadmanager serve creates a new one"
            yield Check("folder", WRONG, what, advice)
            return
        yield from _folder(folder)
    except OSError as error:
        yield Check("folder", WRONG, f"{folder} cannot be read: {error.strerror}", AS_SERVICE)
        return
    processes = bcdb.processes_of(folder)
    yield from _processes(processes)
    try:
        known = bcdb.recognise_store(folder, full=full)
        if known.layout != str(bcdb.LAYOUT):
            older = known.layout.isdecimal() and int(known.layout) < bcdb.LAYOUT
            advice = "workloadmanager bcdb upgrade, which keeps the old version until the new one is checked"
            yield _other_layout(known.layout, bcdb.LAYOUT, WARNING if older else None, f"{advice}; or the next start")
            return
        found = bcdb.examine_store(folder, full=full, now=int(time.time()), progress=progress)
    except WorkloadManagerError as error:
        yield Check("opening", WRONG, error.cause, error.suggestion or "check the system log")
        return
    yield Check("opening", OK, f"the store opens, and has layout {known.layout}")
    pages = "; every page of the file is sound" if known.pages else ""
    restoring = "restore the last backup or archive into a new folder: workloadmanager bcdb restore"
    yield from _consistency(found, pages=pages, restoring=restoring)
    yield from _usage(found)
    yield from _readers(found)
    yield backup_check(found.last_backup, found.first_epoch, int(time.time()), failed=found.backup_failed)
    yield from _progress(found, runs=bool(processes))


def check_database(address: str, *, full: bool, progress: bcdb.Progress) -> Iterator[Check]:
    """Check a store in a database."""
    try:
        found = bcdb.examine_database(address, full=full, now=int(time.time()), progress=progress)
    except WorkloadManagerError as error:
        yield Check("opening", WRONG, error.message, "check that the database runs, and the address")
        return
    if not found.layout:
        advice = "check that it is the right one; the first server creates a store, or workloadmanager bcdb upgrade"
        yield Check("layout", WRONG, "the database answers, but there is no store in it", advice)
        return
    if found.layout != found.newest:
        advice = "stop its servers, then run workloadmanager bcdb upgrade"
        older = WRONG if found.layout < found.newest else None
        yield _other_layout(str(found.layout), found.newest, older, advice)
        return
    yield Check("opening", OK, f"{bcdb.without_password(address)} answers, and the store has layout {found.layout}")
    for promise in found.promises:
        state = WRONG if not promise.is_kept else WARNING if promise.following else OK
        yield Check("durability", state, promise.sentence, promise.following)
    connections = f"servers have {count(found.connections, 'connection')} to it"
    yield Check("servers", OK, connections if found.connections else "no server has the store open")
    yield from _consistency(found, restoring="restore the database from its last backup, with PostgreSQL's own tools")
    yield from _progress(found, runs=found.connections > 0)


def _folder(folder: Path) -> Iterator[Check]:
    """Check the owner, the permissions, the disk and the free space of the folder."""
    files = [path for path in sorted(folder.iterdir()) if path.is_file()]
    owner = folder.stat().st_uid
    found = list[Check]()
    for path in (folder, *files):
        status = path.stat()
        if status.st_mode & 0o077:
            sentence = f"other users can access {path}: its mode is {status.st_mode & 0o777:o}"
            found.append(Check("rights", WRONG, sentence, f"chmod {700 if path == folder else 600} {path}"))
        if not os.access(path, os.R_OK | (0 if _is_read_only(folder) else os.W_OK)):
            found.append(Check("rights", WRONG, f"this user cannot read and write {path}", AS_SERVICE))
        if status.st_uid != owner:
            sentence = f"{path} belongs to user {status.st_uid}, but its folder to user {owner}"
            found.append(Check("owner", WRONG, f"{sentence}: the service cannot use both", f"chown {owner} {path}"))
    yield from found or [Check("rights", OK, f"only user {owner} can access {folder} and its files")]
    yield _disk(folder)
    yield _space(folder, sum(path.stat().st_size for path in files))


def _is_read_only(folder: Path) -> bool:
    return bool(os.statvfs(folder).f_flag & os.ST_RDONLY)


def _disk(folder: Path) -> Check:
    """Check whether the file system is writable, and its type."""
    if _is_read_only(folder):
        advice = "check the system log for disk errors, then mount it read-write"
        return Check("disk", WRONG, "its disk is mounted read-only", advice)
    try:
        kind = filesystem_of(folder, list_mounts().values())
    except OSError:
        kind = ""
    if NETWORK_FILESYSTEMS.fullmatch(kind):
        sentence = f"it is on a network file system, {kind}, where the locks of the store do not work"
        return Check("disk", WRONG, sentence, "stop the server, and move the store to a local disk")
    return Check("disk", OK, f"it is on a local disk{kind and f' ({kind})'}")


def filesystem_of(folder: Path, mounts: Iterable[Mount]) -> str:
    """Return the type of the file system of a folder; empty if none of some mounts has it."""
    number = folder.stat().st_dev
    device = f"{os.major(number)}:{os.minor(number)}"
    return next((mount.kind for mount in mounts if mount.device == device), "")


def _space(folder: Path, size: int) -> Check:
    """Check the free space, also for a copy of the store."""
    free = shutil.disk_usage(folder).free
    found = disk_check(free)
    if found.state is OK and free < size:
        sentence = f"{format_bytes(free)} are free on the disk, less than the {format_bytes(size)} of the store"
        following = "free some space: compacting, upgrading or a backup on this disk needs as much as the store"
        return Check("space", WARNING, sentence, following)
    return replace(found, sentence=f"{found.sentence}, and the store has {format_bytes(size)}")


def _processes(processes: Sequence[int]) -> Iterator[Check]:
    """Check the processes that have the store open, as far as the system allows it."""
    if not processes:
        yield Check("processes", OK, "no other process has the store open")
        yield _limit_here()
        return
    named = ", ".join(map(str, processes))
    yield Check("processes", OK, f"the store is open in process{'es' if len(processes) > 1 else ''} {named}")
    for process in processes:
        with suppress(OSError):  # of another user, or gone
            folder = Path("/proc") / str(process)
            limits = (folder / "limits").read_text(encoding="ascii", errors="replace")
            if limit := re.search(r"^Max open files\s+(\d+)", limits, re.MULTILINE):
                maximum = int(limit[1])
                used = sum(1 for _ in (folder / "fd").iterdir())
                sentence = f"process {process} has {used:,} of at most {maximum:,} files open"
                advice = "raise the limit (LimitNOFILE in the unit, or ulimit -n), and restart it; check who connects"
                yield usage_check("open files", sentence, used / max(maximum, 1), advice)


def _limit_here() -> Check:
    """Check whether a server started here could open enough files."""
    _, maximum = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = server.Limits().maximum_connections + OTHER_FILES
    if maximum == resource.RLIM_INFINITY or maximum >= wanted:
        return Check("open files", OK, "a server that is started here can open enough files")
    sentence = f"a server that is started here can open {maximum:,} files, but needs {wanted:,}"
    advice = "raise the limit (LimitNOFILE in the unit, or ulimit -Hn), or lower maximum_connections"
    return Check("open files", WARNING, sentence, advice)


def _other_layout(layout: str, newest: int, older: CheckState | None, advice: str) -> Check:
    """Return the check of another layout; ``older`` is its state, and None if the layout is newer."""
    if older:
        return Check("layout", older, f"the store has layout {layout}, and this version uses {newest}", advice)
    sentence = f"the store has layout {layout or 'unknown'}, and this version supports none above {newest}"
    return Check("layout", WRONG, sentence, "install the version of this package that made it")


def _consistency(found: bcdb.StoreCheck, *, pages: str = "", restoring: str) -> Iterator[Check]:
    """Report whether the indexes match the documents, and how to repair them."""
    if not found.problems and found.looked_at == found.documents:
        yield Check("agreement", OK, f"the store is consistent, {count(found.documents, 'document')}{pages}")
    elif not found.problems:
        checked = f"{found.looked_at:,} of {count(found.documents, 'document')} checked, without a problem{pages}"
        yield Check("agreement", OK, checked, "--full checks all of them")
    for problem in found.problems[:MAX_LISTED]:
        advice = "workloadmanager bcdb rebuild" if bcdb.is_index_problem(problem) else restoring
        yield Check("agreement", WRONG, Message(problem).cause, advice)
    if (more := len(found.problems) - MAX_LISTED) > 0:
        yield Check("agreement", WRONG, count(more, "more problem"), "workloadmanager bcdb check")


def _usage(found: bcdb.DiskStoreCheck) -> Iterator[Check]:
    """Report how much of the store and of its file is in use."""
    yield space_check(found.in_use, found.map_size)
    unused = max(found.size - found.in_use, 0)
    sentence = f"{format_bytes(unused)} of the file are unused, {unused / found.size:.0%}; the store will reuse them"
    if unused >= max(UNUSED_BYTES, found.size / 2):
        yield Check("unused", WARNING, sentence, "to free them, stop the server and run workloadmanager bcdb compact")
    else:
        yield Check("unused", OK, sentence)


def _readers(found: bcdb.DiskStoreCheck) -> Iterator[Check]:
    """Report readers that keep old pages in use."""
    if found.killed:
        sentence = f"{count(found.killed, 'reader')} of killed processes kept the store from reusing space"
        yield Check("readers", WARNING, sentence, "they are removed now; check why the processes were killed")
    old = [reader for reader in found.readers if reader.behind >= MAX_READER_LAG]
    for reader in old:
        sentence = f"process {reader.process} reads a state that is {reader.behind:,} changes old; until it ends, the"
        advice = f"check what it does (an export, a slow list); if it hangs, restart process {reader.process}"
        yield Check("readers", WARNING, f"{sentence} store cannot reuse space", advice)
    if not old and not found.killed:
        yield Check("readers", OK, "no process reads an old state")


def _progress(found: bcdb.StoreCheck, *, runs: bool) -> Iterator[Check]:
    """Check the clock, the deadlines, the queues of the nodes, and the notifications."""
    now = int(time.time())
    yield clock_check(found.last_epoch, now, wrong_from=0)  # so that any difference sets the exit status
    if hours := abs(found.clock_gap) // 3600:
        gap = count(hours, "hour")
        sentence = f"deadlines do not follow the clock, as it jumped by {gap}, or no server ran for that long"
        yield Check("clock", WARNING, sentence, "set the clock right; if it is: workloadmanager clock confirm")
    if found.overdue and not runs:
        yield Check("deadlines", OK, f"{count(found.overdue, 'deadline')} passed, to be applied at the next start")
    else:
        yield deadline_check("deadlines", found.overdue, found.oldest_deadline, now)
    yield from _work(found, now)
    yield from notification_checks(found.refusals, now)


def _work(found: bcdb.StoreCheck, now: int) -> Iterator[Check]:
    """Report the nodes that do not fetch their work."""
    history = HistoryCodec(Registry())
    old = []
    for work in found.work:
        with suppress(WorkloadManagerError):  # an entry that is missing or cannot be read has no time
            last: HistoryEntry = history.decode(work.entry)
            if now - last.epoch > MAX_QUEUE_AGE:
                old.append((now - last.epoch, work))
    for seconds, work in sorted(old, key=lambda pair: -pair[0])[:MAX_LISTED]:
        sentence = f"workload {work.reservation_id}-{work.workload_id} has waited for node {work.node_id}"
        advice = "check that the node runs and reaches the server; workloadmanager workload list --node"
        yield Check("nodes", WARNING, f"{sentence} for {duration(seconds)}", f"{advice} {work.node_id}")
    if (more := len(old) - MAX_LISTED) > 0:
        sentence = f"work has waited for {count(more, 'more node')} for longer than {duration(MAX_QUEUE_AGE)}"
        yield Check("nodes", WARNING, sentence, "check that each node runs and reaches the server")
    if not old:
        waiting = f"work waits for {count(len(found.work), 'node')}, and not for longer than {duration(MAX_QUEUE_AGE)}"
        yield Check("nodes", OK, waiting if found.work else "no work waits for a node")
