"""The files of commands: a path or ``-`` for stdin and stdout, the logins, and a server's configuration."""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from shlex import quote
from typing import BinaryIO, NotRequired, TypedDict

from ..common.private_files import new_private_file, read_private, replace_private_file
from ..common.text_files import read_bounded, text_of
from ..errors import Conflict, InputError, NotFound, Unavailable, WorkloadManagerError
from ._lazy import bcdb

STANDARD = "-"  # the name of stdin as an input, and of stdout as an output
SECRETS = Path("/etc/workloadmanager/secrets.toml")
SINGLE_HOST = Path("/etc/workloadmanager/single-host.toml")  # only a single host has it
CONFIGURATION = Path("/etc/workloadmanager/serve.toml")  # where setup writes that of a server


def find_server_configuration() -> Path | None:
    """Return the configuration of the server that ``setup`` has installed on this machine, if there is one."""
    return CONFIGURATION if os.access(CONFIGURATION, os.F_OK) else None


def read_text(file: str) -> str:
    """Return the text of a file, in any encoding of Unicode."""
    source = "stdin" if file == STANDARD else file
    with open_input(file) as stream:
        return text_of(read_bounded(stream, source), source)


@contextmanager
def open_input(file: str) -> Iterator[BinaryIO]:
    """Open a file, or stdin, for reading."""
    if file == STANDARD:
        yield sys.stdin.buffer
        return
    try:
        stream = Path(file).open("rb")  # noqa: SIM115 - errors inside the `with` block are not errors of opening
    except OSError as error:
        raise _translated(error, file, "read") from error
    with stream:
        yield stream


def refuse_existing(file: str) -> None:
    """Refuse the name of a new file if it exists, before any questions are asked."""
    if file != STANDARD and os.path.lexists(file):
        raise _translated(FileExistsError(), file, "written")


@contextmanager
def open_output(file: str) -> Iterator[BinaryIO]:
    """Open a new private file, or stdout, for writing. An unfinished file is removed."""
    if file == STANDARD:
        yield sys.stdout.buffer
        sys.stdout.buffer.flush()
        return
    path = Path(file)
    try:
        stream = new_private_file(path)
    except OSError as error:
        raise _translated(error, file, "written") from error
    try:
        with stream:
            yield stream
    except BaseException as error:
        path.unlink(missing_ok=True)
        if isinstance(error, OSError):  # the last part could not be written
            raise _translated(error, file, "written") from error
        raise


class SavedLogin(TypedDict):
    """The address of a server and a login there, as ``workloadmanager login`` saves them."""

    connect: str
    role: str
    login: str
    identity: NotRequired[str]  # the role as the server names it, with an id, which outlasts a change of name


class SavedLogins(TypedDict):
    """The content of the file in which the command line saves its login at each grid, and the current grid."""

    current: str  # the name of the grid that commands use; empty if they use the store
    grids: dict[str, SavedLogin]
    key_chain: NotRequired[list[str]]  # the public keys whose passphrases are in the system's key chain


def read_logins(path: Path) -> SavedLogins:
    """Return the stored logins. A broken file is refused: without it, commands would use another grid."""
    try:
        text = read_private(path)
    except NotFound:
        return {"current": "", "grids": {}}
    import msgspec  # slow to load

    try:
        logins = msgspec.json.decode(text, type=SavedLogins)
        if logins["current"] not in ("", *logins["grids"]):
            raise ValueError(f"it has no login {logins['current']!r}")
    except (msgspec.DecodeError, ValueError) as error:
        message = f"{path} is damaged: {error}; correct it, or remove it and log in again"
        raise InputError(message, next_step="logout --all") from error
    return logins


def write_logins(path: Path, logins: SavedLogins) -> None:
    """Store the logins."""
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    replace_private_file(path, json_file(logins))


def json_file(content: object) -> bytes:
    """Return the text of a file of keys or logins."""
    import msgspec  # slow to load

    return msgspec.json.format(msgspec.json.encode(content), indent=2) + b"\n"


def _translated(error: OSError, file: str, verb: str) -> WorkloadManagerError:
    file = bcdb.without_password(file)  # it is an address if it was meant as the store
    if isinstance(error, FileNotFoundError) and verb == "read":
        is_order = file.endswith((".yaml", ".yml", ".json"))
        return NotFound(f"there is no file {file}", next_step=f"reservation new {quote(file)}" if is_order else "")
    if isinstance(error, FileExistsError):
        return Conflict(f"{file} already exists; choose another name, or move it away")
    return Unavailable(f"{file} cannot be {verb}: {error.strerror}")
