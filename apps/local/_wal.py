"""Finds the logs of the databases on this computer. A file of SQLite or DuckDB is whole only with its log."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from ...errors import Conflict, printable
from ...rules.hosting._data_layout import DATABASE_HEAD, LOG_SUFFIXES, may_have_logs

_LOG_HEADS = (b"\x37\x7f\x06\x82", b"\x37\x7f\x06\x83", b"\xd9\xd5\x05\xf9")  # SQLite's WAL, and its journal


def _read_head(path: Path) -> bytes | None:
    """Return the first bytes of a plain file; None for anything else."""
    with suppress(OSError):
        if path.is_file() and not path.is_symlink():
            with path.open("rb") as file:
                return file.read(DATABASE_HEAD)
    return None


def is_database_file(path: Path) -> bool:
    head = _read_head(path)
    return head is not None and may_have_logs(path.name, head)


def list_logs(path: Path) -> dict[str, Path]:
    """Return the logs of a database by their suffixes; none for any other file."""
    logs = {suffix: Path(f"{path}{suffix}") for suffix in LOG_SUFFIXES} if is_database_file(path) else {}
    return {suffix: log for suffix, log in logs.items() if log.is_file()}


def read_status(path: Path) -> list[tuple[Path, int, int]]:
    """Return what changes with each write to a database; nothing for any other file."""
    files = [path, *list_logs(path).values()] if is_database_file(path) else []
    status = []
    for file in files:
        with suppress(FileNotFoundError):
            found = file.stat()
            status.append((file, found.st_size, found.st_mtime_ns))
    return status


def refuse_lone_logs(entries: Mapping[str, Path]) -> None:
    """Refuse to send a log of SQLite under such a name, unless its database goes along."""
    for name, path in entries.items():
        is_lone = any(name.endswith(suffix) and name.removesuffix(suffix) not in entries for suffix in LOG_SUFFIXES)
        if is_lone and (_read_head(path) or b"").startswith(_LOG_HEADS):
            risk = f"the log {printable(str(path))} could damage the database that is there"
            raise Conflict(f"{risk}; copy its own database, which brings the log along")
