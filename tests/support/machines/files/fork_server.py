"""Imports the command line once, and forks for each command that `support.machines.forks` asks for.

A request comes on stdin, which is a socket. It has two pipes: for the command's process id, and for its exit status.
"""

import atexit
import ctypes
import gc
import json
import os
import signal
import socket
import sys
import time
from contextlib import suppress
from importlib import import_module

MAX_REQUEST = 2**18  # bytes
PRELOADED = (
    "asyncssh",
    "workloadmanager.apps._client",
    "workloadmanager.cli._app",
    "workloadmanager.cli.commands.farmer._node_run",
    "workloadmanager.client._client",
    "workloadmanager.node._node",
)

request = {"ahead": 0}


def wait_for_request():
    """Fork for each request. Only the new process returns, with the request and its pipes."""
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)  # so the kernel reaps the children
    with socket.socket(fileno=os.dup(0)) as requests:
        while True:
            message, pipes, _, _ = socket.recv_fds(requests, MAX_REQUEST, 2)
            if not message:
                sys.exit()
            if not os.fork():
                signal.signal(signal.SIGCHLD, signal.SIG_DFL)
                return json.loads(message), pipes
            for pipe in pipes:
                os.close(pipe)


def enter_computer(pid, pid_pipe, status_pipe):
    """Go on in a child on the computer that has a process, as ``nsenter`` does. The parent reports how that ends."""
    libc = ctypes.CDLL(None, use_errno=True)
    for kind in ("net", "pid", "mnt"):
        namespace = os.open(f"/proc/{pid}/ns/{kind}", os.O_RDONLY)
        if libc.setns(namespace, 0):
            raise OSError(ctypes.get_errno(), f"cannot enter the namespace {kind}")
        os.close(namespace)
    if child := os.fork():
        os.write(pid_pipe, f"{child}\n".encode())
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        os.write(status_pipe, f"{status}\n".encode())
        os._exit(0)
    os.close(pid_pipe)
    os.close(status_pipe)


def take_streams(pid):
    """Use stdin, stdout and stderr of another process."""
    for number, flags in enumerate((os.O_RDONLY, os.O_WRONLY | os.O_APPEND, os.O_WRONLY | os.O_APPEND)):
        stream = os.open(f"/proc/{pid}/fd/{number}", flags)
        os.dup2(stream, number)
        os.close(stream)


def exit_at_once():
    """Skip the teardown of modules, which would copy the parent's pages, and take as long as a short command."""
    if "status" in request:
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(request["status"])


atexit.register(exit_at_once)  # the first one runs last, when all threads have ended
read_real_clock = time.time
time.time = lambda: read_real_clock() + request["ahead"]  # before modules import that name
gc.disable()
for name in PRELOADED:
    import_module(name)
with suppress(ImportError):  # newer versions of typer check numbers with it
    import_module("pydantic").TypeAdapter(int)
gc.freeze()  # a collection would copy all pages of the parent
gc.enable()

request, pipes = wait_for_request()
take_streams(request["shell"])
enter_computer(request["computer"], *pipes)
os.chdir(request["cwd"])
os.environ.clear()
os.environ.update(request["environment"])
sys.argv = request["argv"]
request["status"] = import_module("workloadmanager.cli").main()
