"""Starts ``workloadmanager`` on a computer of a test.

Imports are most of a command's work. With ``TEST_SHORTCUTS=1``, a command is the fork of a process that has done them.
"""

import atexit
import json
import os
import shutil
import socket
import subprocess
import sys
from functools import cache
from pathlib import Path

from .hosts import Process

COMMAND = (sys.executable, "-m", "workloadmanager.cli")

_FORK_SERVER = Path(__file__).parent / "files/fork_server.py"
_INSTALLED = str(Path(sys.executable).with_name("workloadmanager"))
_END_AS_TOLD = """
status=$(cat "$0")
case $status in -*) kill "$status" $$;; esac
exit "${status:-125}"
"""
"""Reads an exit status from a pipe. A negative one is a signal."""


class Fork(Process):
    """A forked command. Its `subprocess.Popen` is a shell that lends it its three streams, and ends as it does.

    Its clock can be some seconds ``ahead``.
    """

    def __init__(self, computer, words, *, cwd=None, env=None, ahead=0, **streams):
        status_reader, status_writer = os.pipe()
        pid_reader, pid_writer = os.pipe()
        streams.setdefault("stdin", subprocess.DEVNULL)
        super().__init__(["sh", "-c", _END_AS_TOLD, f"/dev/fd/{status_reader}"], pass_fds=[status_reader], **streams)
        request = {
            "computer": computer.pid,
            "shell": self.pid,
            "argv": [_INSTALLED, *map(str, words)],
            "cwd": str(cwd or computer.home),
            "environment": {name: str(value) for name, value in (env or computer.environment).items()},
            "ahead": ahead,
        }
        socket.send_fds(_start_fork_server(), [json.dumps(request).encode()], [pid_writer, status_writer])
        for descriptor in (pid_writer, status_reader, status_writer):
            os.close(descriptor)
        with os.fdopen(pid_reader) as answer:
            self._command_pid = int(answer.readline())
        computer.adopt(self)

    @property
    def program(self):
        """The id of the command's process on this machine, or None once it has ended."""
        return self._command_pid if self.poll() is None else None


def start_command(computer, program, words, **options):
    """Start a ``program`` such as `COMMAND`, and return its `Process`. ``options`` are for `subprocess.Popen`."""
    if options.keys() <= {"stdin", "stdout", "stderr", "text", "cwd", "env"} and can_fork(computer, program):
        return Fork(computer, words, **options)
    return computer.start(*program, *words, **options)


def type_command(computer, words, timeout, cwd=None):
    """Run a command that gets no input. Return its exit status, and all that it printed."""
    pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    process = start_command(computer, ("workloadmanager",), words, cwd=cwd, **pipes)
    printed = process.communicate(timeout=timeout)[0].decode()
    return process.returncode, printed


def can_fork(computer, program=("workloadmanager",)):
    """Return whether forks are asked for, and a program is the package that is under test."""
    variables = computer.environment
    is_usual = program == COMMAND or shutil.which(program[0], path=variables["PATH"]) == _INSTALLED
    has_usual_modules = variables.get("PYTHONPATH") == os.getenv("PYTHONPATH")
    return bool(os.environ.get("TEST_SHORTCUTS")) and is_usual and has_usual_modules


@cache
def _start_fork_server():
    """Return the socket for its requests. It ends when that is closed."""
    ours, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
    with theirs:  # its sys.stdout has to be that of a pipe, as most forks write to pipes
        server = subprocess.Popen([sys.executable, "-P", _FORK_SERVER], stdin=theirs, stdout=subprocess.PIPE)
    atexit.register(server.communicate)
    atexit.register(ours.close)  # the last one runs first
    return ours
