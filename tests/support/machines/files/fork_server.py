"""Imports the command line once, and forks for each command that `support.machines.terminals` asks for.

A request comes on stdin, which is a socket. It has two pipes: for the command's output, and for its exit status.
"""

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
PRELOADED = ("asyncssh", "workloadmanager.cli._app", "workloadmanager.client._client", "workloadmanager.apps._client")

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


def enter_computer(pid, status_pipe):
    """Go on in a child on the computer that has a process, as ``nsenter`` does. The parent reports how that ends."""
    libc = ctypes.CDLL(None, use_errno=True)
    for kind in ("net", "pid", "mnt"):
        namespace = os.open(f"/proc/{pid}/ns/{kind}", os.O_RDONLY)
        if libc.setns(namespace, 0):
            raise OSError(ctypes.get_errno(), f"cannot enter the namespace {kind}")
        os.close(namespace)
    if child := os.fork():
        status = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        os.write(status_pipe, str(status).encode())
        os._exit(0)
    os.close(status_pipe)


def redirect(output_pipe):
    nothing = os.open(os.devnull, os.O_RDONLY)
    os.dup2(nothing, 0)
    os.dup2(output_pipe, 1)
    os.dup2(output_pipe, 2)
    os.close(nothing)
    os.close(output_pipe)


read_real_clock = time.time
time.time = lambda: read_real_clock() + request["ahead"]  # before modules import that name
gc.disable()
for name in PRELOADED:
    import_module(name)
with suppress(ImportError):  # newer versions of typer check numbers with it
    import_module("pydantic").TypeAdapter(int)
gc.freeze()  # a collection would copy all pages of the parent
gc.enable()

request, (output_pipe, status_pipe) = wait_for_request()
redirect(output_pipe)
enter_computer(request["pid"], status_pipe)
os.chdir(request["cwd"])
os.environ.clear()
os.environ.update(request["environment"])
sys.argv = request["argv"]
sys.exit(import_module("workloadmanager.cli").main())
