"""Strangers who open connections to a server on this machine, and never finish anything on them."""

import resource
import socket
import ssl
import time
from collections import deque
from contextlib import suppress
from itertools import count

from costs.capped import CERTIFICATE

_BIND_WITHOUT_PORT = 24  # IP_BIND_ADDRESS_NO_PORT, with which the ports of one address suffice
_LONGEST_HELLO = b"\x16\x03\x01\x00\x04\x01\x02\x00\x00"  # a record of TLS that announces 128 KiB
_COMMAND = b"*2\r\n$4\r\nECHO\r\n$1000000\r\n"
_UPLOAD = b"POST /api/v2/deposits HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n"
_SIZES = (None, 0, 10, 1000, 60_000, 60_000, 900_000)  # of what is sent; None for not even a whole handshake


def allow_many_files():
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


def dial(address, source):
    """Connect from a loopback address to the port of an address."""
    connection = socket.socket()
    try:
        connection.settimeout(30)
        connection.setsockopt(socket.IPPROTO_IP, _BIND_WITHOUT_PORT, 1)
        connection.bind((source, 0))
        connection.connect(("127.0.0.1", int(address.rpartition(":")[2])))
    except OSError:
        connection.close()
        raise
    return connection


def besiege(address, sources, connections, seconds):
    """Try at least so many connections for at least so long, and keep the latest of them. Return how many it tried."""
    allow_many_files()
    context = ssl.create_default_context(cafile=CERTIFICATE) if address.startswith(("tls", "https")) else None
    request = (_UPLOAD if address.startswith("http") else _COMMAND) + bytes(900_000)
    end = time.monotonic() + seconds
    held = deque()
    for number in count():
        if number >= connections and (time.monotonic() >= end or number >= 100 * connections):
            break
        high, low = divmod(number % sources, 250)
        size = _SIZES[number % len(_SIZES)]
        held.append(dial(address, f"127.1.{high}.{low + 1}"))
        with suppress(OSError):  # it is refused
            if context and size is None:
                held[-1].sendall(_LONGEST_HELLO)
            elif context:
                held[-1] = context.wrap_socket(held[-1], server_hostname="localhost")
            if size:
                held[-1].settimeout(0.02)
                held[-1].sendall(request[:size])
        if len(held) > connections:
            held.popleft().close()
    for connection in held:
        connection.close()
    return number
