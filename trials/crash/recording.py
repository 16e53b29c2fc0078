"""Records the writes and syncs of a process on its store, in their order."""

import shutil
import struct
import subprocess
from contextlib import contextmanager
from enum import IntEnum
from pathlib import Path
from typing import NamedTuple

import pytest

SOURCE = Path(__file__).with_name("recorder.c")
_HEAD = struct.Struct("=QQQQQ")


class Kind(IntEnum):
    """The kind of an operation, numbered as in `recorder.c`."""

    WRITTEN = 1  # bytes of a data file, at an offset; durable if the write returned after they were on the disk
    SYNCED = 2  # a data file: all earlier writes to it are on the disk
    CUT = 3  # a data file was truncated or extended to the offset
    JOURNALED = 4  # a line of the journal
    FOLDER_SYNCED = 5  # the store's directory: from now on, it has the data file that was named last
    NAMED = 6  # a file was created as the store's data file, or replaced it


class Operation(NamedTuple):
    """An operation on the file with this inode number."""

    kind: Kind
    file: int = 0
    offset: int = 0
    data: bytes = b""
    is_durable: bool = False


def compiler():
    """Return the C compiler of this machine, if it has one."""
    return shutil.which("cc") or shutil.which("gcc") or shutil.which("clang")


@contextmanager
def recording(folder, data, journal):
    """Record all processes that a block starts, in the file ``record`` of a folder.

    Arguments:
        folder: for the record, and the library that writes it.
        data: the data file of the store.
        journal: the journal of the processes.
    """
    library = folder / "recorder.so"
    options = ["-shared", "-fPIC", "-O2", "-Wall", "-Werror", "-o", str(library), str(SOURCE), "-ldl", "-lpthread"]
    subprocess.run([compiler(), *options], check=True, timeout=60)
    with pytest.MonkeyPatch.context() as environment:
        environment.setenv("LD_PRELOAD", str(library))
        environment.setenv("RECORD", str(folder / "record"))
        environment.setenv("RECORD_DATA", str(data.resolve()))
        environment.setenv("RECORD_JOURNAL", str(journal.resolve()))
        yield


def read_recording(path):
    """Return the operations of a record, in their order."""
    record, position, operations = path.read_bytes(), 0, []
    while position < len(record):
        kind, flag, file, offset, length = _HEAD.unpack_from(record, position)
        position += _HEAD.size + length
        operations.append(Operation(Kind(kind), file, offset, record[position - length : position], bool(flag)))
    return operations
