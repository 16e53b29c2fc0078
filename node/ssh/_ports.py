"""The node's listening sockets for SSH: one on the host, and one in each customer network."""

import os
import re
import socket
import threading

from ...client import ssh_protocol
from ...host import Check, CheckState
from ..network._firewall import SSH_MARK
from ..network._namespace import Namespace
from ..system._process import enter_netns, run

_BACKLOG = 128
_ADVICE = "name a free port with node run --ssh-port PORT"


class SshSockets:
    """Opens the sockets of a node's SSH server as root, to pass them to its unprivileged process. Thread-safe.

    Attributes:
        port: the machine's port; 0 if SSH is turned off, or that port is taken.
        problem: why it cannot be used, with what to do.
        changed: an eventfd that is readable until `current` is called.
    """

    def __init__(self, port: int) -> None:
        self.port = 0
        self.problem = ""
        self.changed = os.eventfd(0, os.EFD_CLOEXEC | os.EFD_NONBLOCK)
        self._sockets: dict[str, socket.socket] = {}  # by the name of their namespace; empty for the machine
        self._addresses: dict[str, tuple[Namespace, str]] = {}  # with their addresses
        self._retired = list[socket.socket]()
        self._lock = threading.Lock()
        try:
            if port:
                self._sockets[""] = _public_socket(port)
                self.port = port
        except OSError as error:
            self.problem = f"{_why_not(port, error)}, so customers have no shell and cannot copy data; {_ADVICE}"

    def listen(self, netns: Namespace) -> None:
        """Listen at the node's address in a network. Idempotent."""
        with self._lock:
            known = self._addresses.get(netns.name)
            if not self.port or (known and known[0] is netns and known[1] == netns.gateway):
                return
            self._retire(netns.name)
            family = socket.AF_INET6 if ":" in netns.gateway else socket.AF_INET
            with enter_netns(netns.path):  # the listener can still hold the previous socket
                address = netns.gateway, ssh_protocol.NETWORK_PORT
                server = socket.create_server(address, family=family, backlog=_BACKLOG, reuse_port=True)
            self._sockets[netns.name] = marked(server)
            self._addresses[netns.name] = (netns, netns.gateway)

    def close(self, netns_name: str) -> None:
        """Stop listening in a network."""
        with self._lock:
            if netns_name:
                self._retire(netns_name)

    def current(self) -> dict[str, socket.socket]:
        """Return the sockets by name. They stay open until the next call, so call it from one thread."""
        with self._lock:
            os.eventfd_write(self.changed, 1)  # or there might be nothing to read
            os.eventfd_read(self.changed)
            while self._retired:
                self._retired.pop().close()
            return dict(self._sockets)

    def close_all(self) -> None:
        """Close the sockets, from the thread that calls `current`."""
        with self._lock:
            self.port = 0
            for name in list(self._sockets):
                self._retire(name)
        self.current()

    def _retire(self, name: str) -> None:
        self._addresses.pop(name, None)
        self._retired += [self._sockets.pop(name)] if name in self._sockets else []
        os.eventfd_write(self.changed, 1)


def marked(each: socket.socket) -> socket.socket:
    """Set a socket's fwmark. The firewall then keeps it, and sockets accepted from it, from opening connections."""
    each.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, SSH_MARK)
    return each


def _public_socket(port: int) -> socket.socket:
    has_both = socket.has_dualstack_ipv6()
    family = socket.AF_INET6 if has_both else socket.AF_INET
    server = socket.create_server(("", port), family=family, backlog=_BACKLOG, dualstack_ipv6=has_both)
    try:
        return marked(server)
    except OSError:
        server.close()
        raise


def _holder(port: int) -> str:
    """Return what ``ss`` knows of the sockets that listen at a port."""
    try:
        return run("ss", "--no-header", "--listening", "--tcp", "--processes", "--extended", f"sport = :{port}")
    except RuntimeError, OSError:
        return ""


def _why_not(port: int, error: OSError) -> str:
    if program := re.search(r'users:\(\("([^"]+)",pid=([0-9]+)', _holder(port)):
        return f"TCP port {port} for SSH is taken by {program[1]} (process {program[2]})"
    return f"TCP port {port} for SSH cannot be used: {os.strerror(error.errno or 0)}"


def check_port(port: int) -> Check:
    """Check that the SSH port is free, or held by a node."""
    reachable = "firewalls have to let customers reach it, unless this node is behind NAT"
    if f"fwmark:{SSH_MARK:#x}" in _holder(port):
        return Check("ssh", CheckState.ok, f"a node takes SSH at TCP port {port}; {reachable}")
    try:
        _public_socket(port).close()
    except OSError as error:
        return Check("ssh", CheckState.warning, _why_not(port, error), _ADVICE)
    return Check("ssh", CheckState.ok, f"TCP port {port} is free for SSH; {reachable}")
