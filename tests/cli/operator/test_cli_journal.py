"""Under systemd, the output goes to the journal, where hints for somebody at a terminal are noise."""

import os
import subprocess
import threading
from contextlib import redirect_stdout

import pytest

from workloadmanager.cli import main

from ..conftest import COMMAND


def identity_of(descriptor):
    """Return the device and inode of an open file, as systemd writes them into JOURNAL_STREAM."""
    status = os.fstat(descriptor)
    return f"{status.st_dev}:{status.st_ino}"


def interrupt(*_):
    raise KeyboardInterrupt


@pytest.mark.parametrize("is_journal", [True, False])
def test_a_node_gives_the_journal_no_hints_for_a_terminal(grid, monkeypatch, is_journal):
    """A terminal that systemd has started inherits the variable, with another stream in it."""
    monkeypatch.setattr("workloadmanager.client.NodeAgent.run", interrupt)
    with (grid / "log").open("w") as log, redirect_stdout(log):
        monkeypatch.setenv("JOURNAL_STREAM", identity_of(log.fileno()) if is_journal else "8:1")
        assert main(["node", "simulate", "--farm", "green"]) == 130
    printed = (grid / "log").read_text()
    assert ("polls until" in printed, "Ctrl-C" in printed, "Next" in printed) == (True, not is_journal, not is_journal)


@pytest.mark.usefixtures("grid")
def test_a_simulated_node_that_is_interrupted_stops_its_reports(monkeypatch):
    monkeypatch.setattr("workloadmanager.client.NodeAgent.run", interrupt)
    before = set(threading.enumerate())
    assert main(["node", "simulate", "--farm", "green"]) == 130
    for thread in set(threading.enumerate()) - before:
        thread.join(30)
        assert not thread.is_alive(), thread.name


@pytest.mark.process
@pytest.mark.usefixtures("folder")
def test_a_server_gives_the_journal_only_its_addresses(monkeypatch):
    read_end, write_end = os.pipe()
    monkeypatch.setenv("JOURNAL_STREAM", identity_of(write_end))
    command = [*COMMAND, "serve", "--listen", "tcp://127.0.0.1:0"]
    with subprocess.Popen(command, stdout=write_end) as process, os.fdopen(read_end) as journal:
        os.close(write_end)
        heading = journal.readline()
        process.terminate()
        (address,) = journal.read().splitlines()
    assert (heading.split()[0], "tcp://127.0.0.1:" in address) == ("Serving", True)
