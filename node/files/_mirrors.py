"""Mirrors: bindfs shows a file system that the kernel cannot map with the user ids of a customer.

All containers get their mounts from one mirror of it, so the kernel gives them the same locks, cache and inotify
events. `_mirror_keeper` runs it.
"""

import os
import socket
import subprocess
import sys
import threading
from contextlib import ExitStack, suppress
from pathlib import Path

from ..system._cgroup import find_cgroups
from ..system._mounts import clone_mounts, restrict_mounts
from ..system._proc import open_pidfd
from ..system._process import python_variables, run, short_hash
from . import _mirror_keeper as keeper
from ._file_systems import find_mount, find_path
from ._lost_mirrors import await_replaced_mirrors
from ._owners import write_group_map

_SOCKETS = Path("/run/workloadmanager-mirrors")
_TIMEOUT = 300.0  # seconds for an answer of a keeper
_ATTEMPTS = 2  # a keeper can be ending just now
_START_LOCK = threading.Lock()


class BindfsMounts:
    """The bindfs mounts that give one container a host folder whose file system lacks ID-mapped mounts.

    They last until ``stack`` is closed, or as long as `keep_for` says.
    """

    def __init__(self, stack: ExitStack, node_folder: Path, first_id: int) -> None:
        self._stack = stack
        self._node_folder = node_folder
        self._first_id = first_id
        self._connections: list[socket.socket] = []

    def clone(self, root: int, inner: Path) -> int:
        """Return a new mount of a path in the mirror of the open folder or file ``root``."""
        for _ in range(_ATTEMPTS):
            with suppress(ConnectionError):
                connection = self._connect(root)
                connection.send(bytes(inner))
                answer, trees, _, _ = socket.recv_fds(connection, keeper.MAX_MESSAGE, 1)
                if trees:
                    self._connections.append(connection)
                    return trees[0]
                if answer:
                    raise OSError(int(answer), os.strerror(int(answer)))
        raise RuntimeError(f"bindfs does not start for {find_path(root)} on its server; the log of the node says why")

    def keep_for(self, pid_file: Path) -> None:
        """Let the mirrors last until a process has ended."""
        for connection in self._connections:
            pidfd = open_pidfd(int(pid_file.read_text("ascii")))
            self._stack.callback(os.close, pidfd)
            socket.send_fds(connection, [b"container"], [pidfd])

    def _connect(self, root: int) -> socket.socket:
        status = os.fstat(root)
        identity = (self._node_folder.resolve(), self._first_id, bytes(find_path(root)), status.st_dev, status.st_ino)
        address = _SOCKETS / short_hash(*identity)
        connection = self._stack.enter_context(socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET))
        connection.settimeout(_TIMEOUT)
        with _START_LOCK:
            try:
                connection.connect(str(address))
            except FileNotFoundError, ConnectionRefusedError:
                self._start_keeper(root, address, connection)
        return connection

    def _start_keeper(self, root: int, address: Path, connection: socket.socket) -> None:
        path = find_path(root)
        await_replaced_mirrors(path, self._first_id)
        _SOCKETS.mkdir(mode=0o700, exist_ok=True)
        address.unlink(missing_ok=True)
        original = clone_mounts(root, is_recursive=False)
        self._stack.callback(os.close, original)
        restrict_mounts(original, None, is_read_only=False)
        argv = ["setsid", "--fork", *_build_scope_command(find_mount(root).path), "unshare", "--mount"]
        argv += [sys.executable, "-P", "-m", keeper.__name__, str(self._first_id), write_group_map(self._first_id)]
        argv.append(str(path))
        environment = {"PATH": os.environ.get("PATH", os.defpath), **python_variables()}
        with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listener:
            listener.bind(str(address))
            listener.listen()
            connection.connect(str(address))
            socket.send_fds(connection, [b"original"], [original])
            subprocess.call(argv, stdin=listener.fileno(), stdout=subprocess.DEVNULL, cwd="/", env=environment)  # noqa: S603


def _build_scope_command(mountpoint: Path) -> list[str]:
    """Return what runs a keeper outside of the agent's service; nothing if it is no service.

    At a shutdown, systemd then waits for the node to stop its containers before it unmounts their file system.
    """
    groups = find_cgroups(Path("/proc/self")).values()
    service = next((group.name for group in groups if group.suffix == ".service"), "")
    if not (service and Path("/run/systemd/system").is_dir()):
        return []
    mount = run("systemd-escape", "--path", "--suffix=mount", mountpoint).strip().replace("\\", "\\\\")
    settings = (f"Before={service}", f"After={mount}", "After=remote-fs.target", "TimeoutStopSec=10")
    command = ["systemd-run", "--scope", "--quiet", "--collect", "--description=Workload manager: a shared folder"]
    return command + [f"--property={setting}" for setting in settings]
