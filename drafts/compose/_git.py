"""Asks git which files of a project it ignores."""

import os
import subprocess
from collections.abc import Collection
from contextlib import suppress

from ._folder import Folder

_ANSWERS = (0, 1)  # the exit statuses of git in a repository


def list_ignored(folder: Folder, name: str) -> set[str] | None:
    """Return a folder if git ignores all of it, or else its topmost such entries; None without git or a repository."""
    if _ask(folder, ("check-ignore", "-z", "--stdin"), [name]):
        return {name}
    options = ("-z", "--others", "--ignored", "--exclude-standard", "--directory")
    return _ask(folder, ("--literal-pathspecs", "ls-files", *options, "--", name))


def select_ignored(folder: Folder, names: Collection[str]) -> set[str]:
    """Return the names that a rule of git ignores. They need not exist."""
    return _ask(folder, ("check-ignore", "-z", "--stdin", "--no-index"), names) or set()


def _ask(folder: Folder, arguments: tuple[str, ...], names: Collection[str] = ()) -> set[str] | None:
    if folder.path is None:
        return None
    command = ("git", "-c", "core.fsmonitor=false", *arguments)  # a repository could name any program for that
    listed = os.fsencode("\0".join(f"./{name}" for name in names))  # a name that begins with a colon is no pattern
    with suppress(OSError):
        done = subprocess.run(command, cwd=folder.path, input=listed, capture_output=True, check=False)  # noqa: S603
        if done.returncode in _ANSWERS:
            return {os.path.normpath(name) for name in os.fsdecode(done.stdout).split("\0") if name}
    return None
