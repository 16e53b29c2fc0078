"""Computers on which somebody types ``workloadmanager``.

Imports are most of a command's work. With ``TEST_FORK=1``, `type_command` forks a process that has done them.
"""

import atexit
import json
import os
import select
import shutil
import socket
import subprocess
import sys
import time
from functools import cache
from io import FileIO
from pathlib import Path

from ..waiting import TIMEOUT
from .nodes import COMMAND, PodmanHost

_FORK_SERVER = Path(__file__).parent / "files/fork_server.py"
_INSTALLED = str(Path(sys.executable).with_name("workloadmanager"))


class Terminal(PodmanHost):
    """Such a computer. It has podman, to build images."""

    timeout = TIMEOUT

    def type(self, *words, status=0, stdin="", cwd=None):
        """Run a command, and return all that it printed. With None, it can end with any status."""
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = self.start(*COMMAND, *words, text=True, cwd=cwd, **pipes)
        printed = process.communicate(stdin, self.timeout)[0].strip()
        assert status in (None, process.returncode), printed
        return printed


def type_command(computer, words, timeout, cwd=None):
    """Run a command that gets no input. Return its exit status, and all that it printed."""
    if can_fork(computer):
        return fork_command(computer, words, timeout, cwd)
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    process = computer.start("workloadmanager", *words, cwd=cwd, **pipes)
    printed = process.communicate(timeout=timeout)[0].decode()
    return process.returncode, printed


def can_fork(computer):
    """Return whether forks are asked for, and the computer has no ``workloadmanager`` of its own."""
    variables = computer.environment
    is_usual = shutil.which("workloadmanager", path=variables["PATH"]) == _INSTALLED
    return bool(os.environ.get("TEST_FORK")) and is_usual and variables.get("PYTHONPATH") == os.getenv("PYTHONPATH")


def fork_command(computer, words, timeout, cwd=None, ahead=0):
    """Do as `type_command`, in a fork. Its clock can be some seconds ``ahead``."""
    request = {
        "pid": computer.pid,
        "argv": [_INSTALLED, *map(str, words)],
        "cwd": str(cwd or computer.home),
        "environment": {name: str(value) for name, value in computer.environment.items()},
        "ahead": ahead,
    }
    output_reader, output_writer = os.pipe()
    status_reader, status_writer = os.pipe()
    socket.send_fds(_start_fork_server(), [json.dumps(request).encode()], [output_writer, status_writer])
    os.close(output_writer)
    os.close(status_writer)
    with FileIO(output_reader) as output, FileIO(status_reader) as status:
        printed = _read_to_end(output, words, timeout).decode()
        ending = status.read()
    assert ending, f"the fork has failed: {printed}"
    return int(ending), printed


def _read_to_end(pipe, words, timeout):
    deadline = time.monotonic() + timeout
    poll = select.poll()
    poll.register(pipe, select.POLLIN)
    printed = b""
    while poll.poll(max(deadline - time.monotonic(), 0) * 1000):
        piece = pipe.read(2**16)
        if not piece:
            return printed
        printed += piece
    raise subprocess.TimeoutExpired(words, timeout, printed)


@cache
def _start_fork_server():
    """Return the socket for its requests. It ends when that is closed."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:  # its sys.stdout has to be that of a pipe, as its forks write to pipes
        server = subprocess.Popen([sys.executable, "-P", _FORK_SERVER], stdin=theirs, stdout=subprocess.PIPE)
    atexit.register(server.communicate)
    atexit.register(ours.close)  # the last one runs first
    return ours
