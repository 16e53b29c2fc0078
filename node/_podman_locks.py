"""Removes the lock files that podman leaves behind.

podman gives each container a numbered file as its lock, and deletes that with the container. A command that has
found the container just before makes the file again when it takes the lock, and podman never frees that number.
"""

import fcntl
import json
import os
import re
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import BinaryIO

from .system._podman import QUERY_TIMEOUT, list_commands
from .system._podman_storage import Storage
from .system._process import run

_RECORD = re.compile(r'"id":"([0-9a-f]{64})","name":"[^"]*","lockID":([0-9]+)')
"""The start of a container's settings in the database of a podman before 4.6, whose ``inspect`` shows no lock."""


def remove_unused_locks(storage: Storage) -> None:
    """Remove the lock files that belong to no container. In doubt, they stay for the next time."""
    podman = storage.podman
    with storage.postpone_removal() as is_open, ExitStack() as stack:
        files = list(storage.locks.glob("*"))
        if not is_open or len(files) <= len(storage.index("containers")):
            return
        # An open file shows whether it is deleted meanwhile, after which a new container can have its name.
        opened = {}
        for file in files:
            with suppress(FileNotFoundError):
                opened[file] = stack.enter_context(file.open("r+b"))
        if list_commands("create") or list_commands("run"):  # a new container has its lock before it is listed
            return
        if podman("volume", "ls", "--quiet") or podman("pod", "ls", "--quiet"):  # the farmer's, with unknown locks
            return
        used = _list_used_numbers(storage)
        for file, stream in opened.items():
            if int(file.name) not in used:
                _remove_unless_held(file, stream)


def _remove_unless_held(file: Path, stream: BinaryIO) -> None:
    """``podman rm`` holds a lock until it has deleted its file, and fails if that is missing."""
    with suppress(BlockingIOError, FileNotFoundError):
        fcntl.lockf(stream, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if os.path.samestat(os.fstat(stream.fileno()), file.stat()):
            file.unlink()


def _list_used_numbers(storage: Storage) -> set[int]:
    podman = storage.podman
    ids = podman("ps", "--all", "--quiet", "--no-trunc", timeout=QUERY_TIMEOUT).split()
    containers = json.loads(podman("container", "inspect", *ids)) if ids else []
    if all("lockNumber" in container for container in containers):
        return {container["lockNumber"] for container in containers}
    database = storage.old_database
    content = run("flock", "--shared", database, "cat", database, timeout=QUERY_TIMEOUT)  # not during a write
    numbers = {found: int(number) for found, number in _RECORD.findall(content)}  # also those of removed containers
    if unknown := set(ids) - numbers.keys():
        raise ValueError(f"podman's database does not name the lock of {min(unknown)}")
    return {numbers[each] for each in ids}
