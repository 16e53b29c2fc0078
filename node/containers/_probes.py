"""Probes a running container: runs its health check, and finds the ports that answer HTTP or TLS."""

import os
import re
import select
import socket
import ssl
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv6Address, ip_address
from secrets import token_hex
from typing import Literal

import msgspec

from ...common.words import count_seconds
from ...rules import Healthcheck
from ..system._exec_timers import ExecTimer, kill_marked
from ..system._podman import Podman
from ..system._proc import NO_MAIN_THREAD, find_proc_folder, lacks_main_thread
from ..system._process import enter_netns, spawn
from ..tasks._task import Task

_DEFAULTS = Healthcheck(interval=30, timeout=30, start_interval=1, retries=3)
_GRACE_PERIOD = 5.0  # seconds that a check gets beyond its timeout, as it shares the processor with others
_QUOTED_OUTPUT = 400  # bytes
_MAX_OUTPUT = 2**24  # bytes
_CANCEL_INTERVAL = 0.2  # seconds
_HTTP_TIMEOUT = 2.0  # seconds
_MAX_ANSWER = 16_384  # bytes; closing with unread ones resets the connection, which servers log
_BAD_REQUEST = re.compile(rb"HTTP/1\.[01] 400")
_MAX_PORTS = 8
DATABASE_PORTS = frozenset((1883, 3306, 5432, 5672, 6379, 11211, 27017))  # and those of message queues
NOT_HTTP = DATABASE_PORTS | {21, 22, 25, 53, 465, 587, 993}
"""Ports of other protocols, whose servers would log an error for a request."""
_USUALLY_TLS = (443, 8443)
_TLS_RECORDS = (b"\x15\x03", b"\x16\x03")  # an alert, and a handshake

Protocol = Literal["http", "tls", "other"]


def healthcheck_of(requested: Healthcheck | None, of_image: Healthcheck) -> Healthcheck | None:
    """Merge the customer's health check, the image's and the defaults. Return None if there is no check."""
    sources = (requested or of_image, of_image, _DEFAULTS)
    fields = {name: [getattr(each, name) for each in sources] for name in Healthcheck.__struct_fields__}
    check = msgspec.structs.replace(_DEFAULTS, **{name: next(filter(None, found), 0) for name, found in fields.items()})
    return check if check.test and check.test[0] in ("CMD", "CMD-SHELL") and check.test[1:] else None


def run_healthcheck(podman: Podman, task: Task, pid: int, check: Healthcheck) -> str:
    """Run a health check in a task's container, whose init process is ``pid``. Return why it fails, or ""."""
    if lacks_main_thread(pid):
        return NO_MAIN_THREAD
    argv = check.test[1:] if check.test[0] == "CMD" else ("/bin/sh", "-c", check.test[1])
    marker = f"WORKLOADMANAGER_HEALTHCHECK={token_hex(8)}"
    timer = ExecTimer(pid, marker, check.timeout + _GRACE_PERIOD)
    output = b""
    size = 0
    command = ("podman", "exec", "--env", marker, task.workload.name, *argv)
    with spawn(command, env=podman.env, stderr=subprocess.STDOUT) as process:
        assert process.stdout  # noqa: S101 - for the type checker
        poll = select.poll()
        poll.register(process.stdout, select.POLLIN)
        try:
            while not timer.has_expired() and size < _MAX_OUTPUT:
                task.raise_if_cancelled()
                if not poll.poll(_CANCEL_INTERVAL * 1000):
                    continue
                if not (piece := os.read(process.stdout.fileno(), 65_536)):
                    with suppress(subprocess.TimeoutExpired):
                        return _failure_of(process.wait(_CANCEL_INTERVAL), output)
                output = (output + piece)[-_QUOTED_OUTPUT:]
                size = size + len(piece)
        finally:
            if process.poll() is None:
                kill_marked(pid, marker)
                with suppress(subprocess.TimeoutExpired):
                    process.wait(_GRACE_PERIOD)  # podman then removes its session
                process.kill()
    return f"it did not end within {count_seconds(check.timeout)}"


def _failure_of(status: int, output: bytes) -> str:
    if not status:
        return ""
    failure = f"it ended with code {status}"
    if text := output.decode(errors="replace").strip():
        failure += f": {text}"
    return failure


def listening_ports(pid: int) -> list[int]:
    """Return the lowest TCP ports on which a container listens, except on loopback and those in `NOT_HTTP`."""
    return sorted(set(_listening(pid)) - NOT_HTTP)[:_MAX_PORTS]


def find_closed_ports(pid: int, ports: set[int]) -> set[int]:
    """Return those of some TCP ports on which a container does not listen, or only on loopback."""
    return ports - set(_listening(pid))


def describe_open_ports(pid: int, closed_port: int) -> str:
    """Return the lowest other TCP ports on which a container listens, as the end of a sentence; empty for none."""
    ports = sorted(set(_listening(pid)) - {closed_port})[:_MAX_PORTS]  # it may have opened that one just now
    return f"; it listens on {', '.join(map(str, ports))}" if ports else ""


def is_listening(pid: int) -> bool:
    """Return whether a container listens on any TCP port, except on loopback."""
    return any(_listening(pid))


def _listening(pid: int) -> Iterator[int]:
    for table in ("tcp", "tcp6"):
        with suppress(OSError), (find_proc_folder(pid) / "net" / table).open(encoding="ascii") as lines:
            next(lines, "")
            for _, local, _, state, *_ in map(str.split, lines):
                if state != "0A":  # sockets that listen come first
                    break
                address, _, port = local.partition(":")
                groups = [int(address[at : at + 8], 16).to_bytes(4, sys.byteorder) for at in range(0, len(address), 8)]
                found = ip_address(b"".join(groups))
                if not ((found.ipv4_mapped if isinstance(found, IPv6Address) else None) or found).is_loopback:
                    yield int(port, 16)


def find_protocol(netns_path: str, address: str, port: int) -> Protocol | None:
    """Return what a container speaks on a port, asked from inside its network; None if there is no answer yet."""
    answer = b""
    try:
        if port not in _USUALLY_TLS:
            answer = _send_head(netns_path, address, port, "/")
        if _BAD_REQUEST.match(answer):  # a port with TLS says so of every path, and an app only of some
            answer = _send_head(netns_path, address, port, "/robots.txt") or answer
        may_be_tls = not answer or answer.startswith(_TLS_RECORDS) or _BAD_REQUEST.match(answer)
        if may_be_tls and _answers_tls(netns_path, address, port):
            return "tls"
    except OSError:
        return None
    return "http" if answer.startswith(b"HTTP/") else "other"


def _send_head(netns_path: str, address: str, port: int, path: str) -> bytes:
    """Return the beginning of the answer to a request. Of all host names, apps most often allow localhost."""
    headers = f"Host: localhost:{port}\r\nUser-Agent: workloadmanager-node\r\nAccept: */*\r\nConnection: close\r\n"
    with _connect(netns_path, address, port) as connection, suppress(ConnectionResetError):
        connection.sendall(f"HEAD {path} HTTP/1.1\r\n{headers}\r\n".encode())
        return connection.recv(_MAX_ANSWER)
    return b""


def _answers_tls(netns_path: str, address: str, port: int) -> bool:
    """Send the first message of a handshake. An alert counts, too, as a server can insist on its name."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False  # there is no name to send, and the handshake never gets to a certificate
    hello = ssl.MemoryBIO()
    with suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello).do_handshake()
    with suppress(OSError), _connect(netns_path, address, port) as connection:
        connection.sendall(hello.read())
        return connection.recv(2, socket.MSG_WAITALL).startswith(_TLS_RECORDS)
    return False


def _connect(netns_path: str, address: str, port: int) -> socket.socket:
    with enter_netns(netns_path):
        return socket.create_connection((address, port), _HTTP_TIMEOUT)
