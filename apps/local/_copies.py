"""Unpacks files from a node on this computer. It follows no symlink, as an earlier copy can have brought any."""

import filecmp
import os
import stat
import subprocess
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryFile, mkdtemp

from ...errors import Conflict, PermissionDenied, Unavailable, printable
from ...rules.hosting._data_layout import LOG_SUFFIXES, SIDE_SUFFIXES
from ._wal import is_database_file, list_logs

Export = Callable[[Callable[[bytes], object]], object]
"""Hands the chunks of an archive to a function."""

_KINDS = {
    stat.S_IFREG: "file",
    stat.S_IFDIR: "folder",
    stat.S_IFLNK: "link",
    stat.S_IFIFO: "pipe",
    stat.S_IFSOCK: "socket",
}


def receive_files(export: Export, name: str, target: Path, *, keeps_owners: bool) -> None:
    """Put the member ``name`` of an archive at a path, and merge folders. Nothing changes until all is checked.

    A database comes with the logs that the archive has beside it, and those of an earlier one are deleted.
    """
    with _naming(target):
        home = target if target.is_dir() and not target.is_symlink() else target.parent
        staging = Path(mkdtemp(prefix=".workloadmanager-", dir=home)).absolute()
    try:
        unpacked = staging / "files"
        unpacked.mkdir()
        _unpack(export, unpacked, keeps_owners=keeps_owners)
        source = unpacked / name
        _refuse_lone_log(source, target)
        moves = _plan_moves(source, target)
        for suffix, log in list_logs(source).items():
            moves += _plan_moves(log, Path(f"{target}{suffix}"))
        for log in _list_earlier_logs(moves):
            with _naming(log):
                log.unlink()
        for new, place in moves:
            with _naming(place):
                _move(new, place)
    finally:
        for program in (["chmod", "-R", "u+rwX"], ["rm", "-rf"]):  # unlike shutil, they take any depth
            subprocess.run([*program, staging], check=False)  # noqa: S603 - no shell


def _unpack(export: Export, folder: Path, *, keeps_owners: bool) -> None:
    """Let tar unpack an export into an empty folder. It lets no member out of that."""
    owners = ["--numeric-owner"] if keeps_owners else ["--no-same-owner", "--no-same-permissions"]
    argv = ["tar", "-x", *owners, "-f", "-", "-C", str(folder)]
    with TemporaryFile() as errors:
        tar = subprocess.Popen(argv, stdin=subprocess.PIPE, stderr=errors)  # noqa: S603 - no shell
        assert tar.stdin  # noqa: S101 - for the type checker
        try:
            with suppress(BrokenPipeError):
                export(tar.stdin.write)
        finally:
            tar.communicate()
        if tar.returncode:
            errors.seek(0)
            lines = (os.fsdecode(line).strip() for line in errors if b"time stamp" not in line)  # those only warn
            reason = next(lines, f"tar ended with status {tar.returncode}")
            raise Unavailable(f"the files could not be unpacked, so nothing is copied: {printable(reason)}")


def _plan_moves(source: Path, target: Path) -> list[tuple[Path, Path]]:
    """Return the files and whole folders to move, each with its place. Raise if one of them cannot go there."""
    moves = []
    waiting = [(source, target)]
    while waiting:
        new, place = waiting.pop()
        with _naming(place):
            kind = _read_kind(new)
            old = _read_kind(place) if os.path.lexists(place) else None
            if old and (old != kind or old == "device"):
                reason = f"a {kind} cannot replace this {old}, so nothing is copied"
                advice = (
                    "-L copies what a link leads to" if kind == "link" and new == source else "copy to another path"
                )
                raise Conflict(f"{printable(str(place))}: {reason}; {advice}")
            if old == "folder":
                new.chmod(stat.S_IRWXU)
                waiting += [(entry, place / entry.name) for entry in new.iterdir()]
            elif os.access(place.parent, os.W_OK | os.X_OK):
                moves.append((new, place))
            else:
                raise PermissionDenied(f"you cannot write to {printable(str(place.parent))}, so nothing is copied")
    return moves


def _refuse_lone_log(source: Path, target: Path) -> None:
    """Refuse a log for a database that is here already, unless that has brought this very log along."""
    for suffix in LOG_SUFFIXES:
        database = Path(str(target).removesuffix(suffix))
        if target.name.endswith(suffix) and source.is_file() and is_database_file(database):
            if target.is_file() and filecmp.cmp(source, target, shallow=False):
                return
            risk = f"this log could damage {printable(str(database))}, so nothing is copied"
            raise Conflict(f"{risk}; copy its database, which brings the log along")


def _list_earlier_logs(moves: list[tuple[Path, Path]]) -> list[Path]:
    """Return the logs that lie where databases arrive."""
    logs = (Path(f"{place}{suffix}") for new, place in moves if is_database_file(new) for suffix in SIDE_SUFFIXES)
    return [log for log in logs if log.is_file()]


def _read_kind(path: Path) -> str:
    return _KINDS.get(stat.S_IFMT(path.lstat().st_mode), "device")


def _move(new: Path, place: Path) -> None:
    mode = new.lstat().st_mode
    if stat.S_ISDIR(mode) and not mode & stat.S_IWUSR:  # only root can move a read-only folder
        new.chmod(mode | stat.S_IWUSR)
        new.replace(place)
        place.chmod(mode)
    else:
        new.replace(place)


@contextmanager
def _naming(path: Path) -> Iterator[None]:
    """Let an error name the customer's file, and not the unpacked one."""
    try:
        yield
    except OSError as error:
        raise Unavailable(f"{printable(str(path))} cannot be written: {error.strerror}") from error
