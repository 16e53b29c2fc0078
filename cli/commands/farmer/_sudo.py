"""For the commands that need root: the line to type with sudo, and the files of the person who typed it."""

import os
import pwd
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from shlex import join
from shutil import which

from ....errors import PermissionDenied, Unavailable
from ..._session import Session


def own_program() -> list[str]:
    """Return the argv that starts this program, whatever the PATH is."""
    program = which(sys.argv[0])
    return [str(Path(program).absolute())] if program else [sys.executable, "-m", "workloadmanager.cli"]


def as_root() -> str:
    """Return the command line of this process with sudo, which changes the PATH and the environment."""
    argv = own_program()
    if variables := sorted(name for name in os.environ if name.startswith("WORKLOADMANAGER_")):
        argv.insert(0, f"--preserve-env={','.join(variables)}")
    return join(("sudo", *argv, *sys.argv[1:]))


@contextmanager
def needing_root(action: str) -> Iterator[None]:
    """Within a ``with`` block, tell another user whose access to a node's files fails that only root can do this."""
    try:
        yield
    except (PermissionError, Unavailable) as error:
        if not os.geteuid():
            raise
        raise make_root_refusal(action) from error


def make_root_refusal(action: str) -> PermissionDenied:
    """Return the error for an action that only root can take, with the command line that works."""
    refusal = PermissionDenied(f"only root can {action}")
    refusal.add_note(f"Next: {as_root()}")
    return refusal


def use_files_of_caller(session: Session) -> None:
    """Use the login, the store and the keys of the person who typed sudo, unless others are chosen."""
    try:
        home = Path(pwd.getpwnam(os.environ["SUDO_USER"]).pw_dir)
    except KeyError:  # it was not sudo, or this user is gone
        return
    if session.logins.is_relative_to(Path.home()):
        session.obj["logins"] = home / session.logins.relative_to(Path.home())
    paths = {"keys": session.keyring().folder} | ({"store": session.location()} if session.server is None else {})
    for name, path in paths.items():
        if session.option(name) is None and isinstance(path, Path) and path.is_relative_to(Path.home()):
            session.obj[name] = str(home / path.relative_to(Path.home()))
