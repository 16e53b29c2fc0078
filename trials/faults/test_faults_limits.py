"""System limits: open files and memory."""

import logging
import resource
import socket
from pathlib import Path

import pytest
from faults.calling import LIST, Caller
from faults.child import in_a_process
from faults.grid import RunningManager, verify
from faults.messages import MESSAGES, refused

from workloadmanager.bcdb import open_store
from workloadmanager.errors import WorkloadManagerError
from workloadmanager.server import Gedis

GIBIBYTE = 1024**3


def leave_files(spare):
    """Limit the number of further open files, and return a function that removes the limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    highest = max(int(file.name) for file in Path("/proc/self/fd").iterdir())
    resource.setrlimit(resource.RLIMIT_NOFILE, (highest + 1 + spare, hard))
    return lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


@in_a_process()
def test_out_of_files(folder):
    """Opening another store and backups fail, and the open store keeps working."""
    with RunningManager(f"{folder}/store") as grid:
        grid.register()
        allow_again = leave_files(0)
        refused(lambda: open_store(f"{folder}/another"), "too many files")
        refused(lambda: grid.manager.store.backup(f"{folder}/backup"), "too many files to copy")
        grid.register()
        grid.poll()
        allow_again()
        open_store(f"{folder}/another").close()
        grid.verify()


@in_a_process()
def test_out_of_files_for_connections(folder):
    """Open connections are served. Waiting ones are accepted after others close, and the log has the reason."""
    said = []
    handler = logging.Handler()
    handler.emit = lambda record: said.append(record.getMessage())
    logging.getLogger("workloadmanager").addHandler(handler)
    with RunningManager(f"{folder}/store", gedis=Gedis(listen="tcp://127.0.0.1:0", insecure=True)) as grid:
        first = Caller(grid.port)
        assert isinstance(first.ask(LIST, {}), bytes)
        links = [socket.socket() for _ in range(40)]
        leave_files(12)
        others = [Caller(grid.port, link) for link in links]
        for _ in range(20):
            assert isinstance(first.ask(LIST, {}), bytes)
        for each in others[:-1]:
            each.close()
        assert isinstance(others[-1].ask(LIST, {}), bytes)
        grid.register()
        grid.verify()
    assert any(MESSAGES["too many files to accept"] in line for line in said)


def hoard():
    """Allocate all free memory, in pieces."""
    taken, size = [], 256 * 1024
    while size >= 4096:
        try:
            taken.append(bytearray(size))
        except MemoryError:
            size //= 2
    return taken


@in_a_process()
def test_out_of_memory(folder):
    """A store that needs too much memory is refused; the default size fits. Later failures affect one call."""
    resource.setrlimit(resource.RLIMIT_AS, (4 * GIBIBYTE, -1))
    refused(lambda: RunningManager(f"{folder}/store", map_size=8 * GIBIBYTE), "no memory")
    with RunningManager(f"{folder}/store") as grid:
        grid.register(10)
        used = int(Path("/proc/self/statm").read_text().split()[0]) * resource.getpagesize()
        resource.setrlimit(resource.RLIMIT_AS, (used + 1024**2, -1))
        taken = hoard()
        with pytest.raises((WorkloadManagerError, MemoryError)):
            grid.register(1000)
        taken.clear()
        resource.setrlimit(resource.RLIMIT_AS, (4 * GIBIBYTE, -1))
        grid.register()
        grid.verify()
    resource.setrlimit(resource.RLIMIT_AS, (-1, -1))
    verify(f"{folder}/store", grid.acknowledged)
