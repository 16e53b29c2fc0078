"""Slow commits and calls belong into the log of a server, not above the result of a command."""

import subprocess
import sys

import pytest

from .conftest import ALICE

pytestmark = [pytest.mark.process, pytest.mark.usefixtures("folder")]

ALL_IS_SLOW = """
from workloadmanager import cli, server
from workloadmanager.engine.runtime import _actor
from workloadmanager.bcdb.tables import _writer
_actor.SLOW_CALL = _writer._SLOW_COMMIT = 0
"""


def add_user(program):
    command = [sys.executable, "-c", ALL_IS_SLOW + program, "user", "add", "alice", "--public-key", ALICE.public_key]
    return subprocess.run(command, capture_output=True, text=True, check=True)


def test_a_command_says_nothing_of_slow_commits_and_calls():
    finished = add_user("cli.main()")
    assert "alice" in finished.stdout
    assert finished.stderr == ""


def test_the_log_of_a_server_has_them():
    assert "a commit took" in add_user("with server.logging_to(): cli.main()").stderr
