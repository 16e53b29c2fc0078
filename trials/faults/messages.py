"""The message of each fault. The table of docs/reference/errors.md has a row for each one."""

import pytest

from workloadmanager.errors import WorkloadManagerError

__all__ = ["MESSAGES", "refused", "says"]

MESSAGES = {
    "disk full": "cannot be written: the disk is full; make room and try again",
    "file may not grow": "cannot be written: its file may not grow; raise the limit on file sizes and try again",
    "written in part": "cannot be read or written: the disk is full or fails; look at its free space",
    "map full": "is full: it reached the size that it was opened with; open it with a larger map_size",
    "no right": "cannot be opened by this user; give it permission to read and write there",
    "read-only mount": "is on a disk that is mounted read-only; mount it for writing, or move the store",
    "damaged": "is damaged on disk",
    "no database": "is not an LMDB database, or its file is damaged; load the last archive into a new directory",
    "cut short": "is cut short: data.mdb has",
    "lock file gone": "a file of the store was removed, and",
    "too many files": "cannot be opened: this process has too many open files; raise the limit",
    "too many files to copy": "cannot be written: Too many open files",
    "too many files to accept": "cannot accept connections: ",
    "no memory": "needs more memory than the system gives; allow the process more, or use a smaller map_size",
    "actor died": "this call is restarting after a crash; try again in a moment",
    "message ended it": "this message stopped the actor, which is restarting",
    "actor stopped": "the actor that was asked has stopped; look it up again",
    "part failed": "a fault in the package, not in what was sent; the log of the host has the details",
    "inbox full": "messages wait for this actor already",
    "archive not written": "the archive cannot be written",
    "lines dropped": "log lines were dropped",
}
"""Parts of the messages, by fault."""


def says(sentence, *faults):
    """Check that a message is that of one of some faults."""
    assert any(MESSAGES[fault] in sentence for fault in faults), sentence
    return True


def refused(call, *faults):
    """Check that a call raises an error of this package with the message of one of some faults, and return it."""
    with pytest.raises(WorkloadManagerError) as error:
        call()
    assert says(str(error.value), *faults)
    return str(error.value)
