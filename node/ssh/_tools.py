"""The tools that the agent runs as root for a logged-in customer. Each runs in its own thread."""

import os
import socket
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path, PurePosixPath

import msgspec

from ...client import ssh_protocol as protocol
from ...errors import Conflict, InputError, NotFound, PermissionDenied, Unavailable
from ...rules import node_address
from ..containers._arguments import normal_path
from ..containers._volume_populate import open_folder
from ..system._logs import FOLLOW_INTERVAL, follow
from ..system._process import enter_netns
from ..system._tasks import Task
from ..system._workload import UIDS_PER_CUSTOMER, Record
from ..trust._store import Origin
from ._inside import Inside, process_of, require_running, runs
from ._keeper import NOT_FROZEN, Job
from ._keys import Keys
from ._messages import Answer
from ._ports import marked
from ._usage import usage_of
from ._work import Work

_SHELL = ("sh", "-c", "command -v bash >/dev/null && exec bash; exec sh")
_TAR_CREATE = ("tar", "--create", "--file=-", "--numeric-owner", "--warning=no-file-ignored", "--anchored")
_EXCLUDE_KERNEL_PATHS = ("--exclude=./proc", "--exclude=./sys", "--exclude=./dev")
_FILES_CHANGED = 1  # the exit status of tar if files changed while it read them
_NO_PROGRAM = (126, 127)  # the exit statuses of podman
_CONNECT_TIMEOUT = 10.0  # seconds
_RESTART_INTERVAL = 0.1  # seconds between polls of a restarting container
_LOOPBACK = ("127.0.0.1", "::1")


@dataclass(frozen=True, slots=True)
class Tools:
    """The tools for one workload."""

    _inside: Inside
    _keys: Keys
    gwid: str
    origin: Origin

    def run(self, work: Work, text: str) -> None:
        """Run the JSON request in ``text``, and report the exit status. An empty request opens a shell."""
        try:
            request = msgspec.json.decode(text, type=protocol.Request) if text else protocol.Exec()
        except msgspec.DecodeError as error:
            raise InputError(f"the node does not understand the request: {error}") from error
        task = self._task()
        status = 0
        if task.workload.kind not in ("container", *["zdb"] * isinstance(request, protocol.Logs)):
            raise InputError(f"{self.gwid} is a {task.workload.kind}, not a container")
        if work.terminal and not isinstance(request, protocol.Exec):
            raise InputError("only commands can have a terminal")
        match request:
            case protocol.Exec():
                status = self._exec(work, task, [*map(_decode, request.argv)] or [*_SHELL], request.user)
            case protocol.Logs():
                self._logs(work, request)
            case protocol.Restart():
                self._restart(work, task)
            case protocol.Export():
                self._export(work, task, _folder_in(request.path), pauses=request.pause)
            case protocol.Import():
                self._import(work, task, _folder_in(request.path))
            case protocol.Usage():
                work.write(msgspec.json.encode(usage_of(task, self._inside.volumes_of(task.workload), work.wait)))
        work.report(Answer(status))

    def connect(self, work: Work, host: str, port: int) -> None:
        """Open a TCP connection for the listener: to a container's port or, for a network, to another node's SSH."""
        task = self._task()
        with (
            self._jump(task, host, port)
            if task.workload.kind == "network"
            else _connect_to_container(task, host, port) as peer
        ):
            peer.setblocking(False)  # noqa: FBT003 - its only argument
            work.report(Answer(), marked(peer).fileno())
            with suppress(Unavailable):  # it counts as long as it is open
                work.wait(None)

    def _task(self) -> Task:
        if task := self._inside.task_of(self.gwid, self.origin):
            return task
        raise NotFound(f"{self.gwid} is not on this node any more")

    def _exec(self, work: Work, task: Task, argv: list[str], user: str, *, reads: bool = True) -> int:
        if not self._keys.allows_exec(self.gwid, self.origin):
            reason = f"others sign the changes of {self.gwid}, so exec and import need their consent"
            raise PermissionDenied(f"{reason}: sign a revision with `interactive: yes` for this container")
        require_running(task)
        command = ["podman", "exec", "--interactive", "--detach-keys=", *([f"--user={user}"] if user else [])]
        command += ["--tty", f"--env=TERM={work.terminal}"] if work.terminal else []
        job = Job(0, [*command, "--", task.workload.name, *argv])
        return work.run(job, self._inside.podman_of(task.workload).env, reads=reads)

    def _logs(self, work: Work, request: protocol.Logs) -> None:
        if (path := self._inside.logs.file_of(self.gwid)) is None:
            raise NotFound(f"the node has no logs of {self.gwid}, as its program has not started")
        with closing(follow(path, request.lines)) as pieces:
            for piece in pieces:
                if not (piece or request.follow):
                    return
                work.write(piece)
                work.wait(0 if piece else FOLLOW_INTERVAL)

    def _restart(self, work: Work, task: Task) -> None:
        record = task.workload.load_record() or Record()
        if record.is_done or record.failure:
            raise Conflict(f"{self.gwid} is a job that has ended; a revision with a higher `attempt` runs it again")
        if task.state == "pending":
            raise Conflict(f"{self.gwid} is starting already: {task.status[1] or 'try again in a moment'}")
        restart = self._inside.ask_for_restart(task)
        # The agent can replace a task that has failed at any moment. That starts the container anew, too.
        while (latest := restart.new or self._task()) is task or (latest.state == "pending" and not latest.is_finished):
            work.wait(_RESTART_INTERVAL)
        state, message = latest.status
        if state != "ok":
            raise Conflict(f"{self.gwid} did not come back: {message or 'it is being changed or deleted'}")

    def _export(self, work: Work, task: Task, path: str, *, pauses: bool) -> None:
        """Archive a folder with the host's tar, which needs nothing from the image and works on a paused container."""
        workload = task.workload
        with self._folder(task, path) as (folder, is_root, watch):
            argv = [*_TAR_CREATE, *(_EXCLUDE_KERNEL_PATHS if is_root else ()), "."]
            frozen = workload.name if pauses and runs(task) else ""
            job = Job(0, argv, folder, f"0 {workload.uid_base} {UIDS_PER_CUSTOMER}", frozen)
            status = work.run(job, self._inside.podman_of(workload).env, watch, reads=False)
        if status == NOT_FROZEN:
            raise Conflict(f"{self.gwid} cannot be paused; another export may have paused it")
        if status not in (0, _FILES_CHANGED):
            raise Unavailable(f"{path} could not be read completely: tar ended with status {status}")

    @contextmanager
    def _folder(self, task: Task, path: str) -> Iterator[tuple[int, bool, Callable[[], None]]]:
        """Open a container's folder. Yield its descriptor, whether it is /, and a check that raises to abort."""

        def watch() -> None:  # an open folder would block the volume's resize or deletion
            if not is_there() or ((now := self._task()).paused_for and now.state == "pending"):
                raise Conflict(f"{self.gwid} was stopped during the export")

        with ExitStack() as stack:
            if runs(task):
                process, is_there = stack.enter_context(process_of(task))
                root = process / "root"
                inner = path
            else:
                root, inner = self._persistent_source(task, path)
                is_there = root.exists
            try:
                folder = stack.enter_context(open_folder(root, inner))
            except FileNotFoundError:
                raise NotFound(f"{self.gwid} has no folder {path}") from None
            except OSError as error:
                raise InputError(f"{path} in {self.gwid} cannot be exported: {error.strerror}") from error
            yield folder, runs(task) and os.path.samestat(os.fstat(folder), root.stat()), watch

    def _persistent_source(self, task: Task, path: str) -> tuple[Path, str]:
        """For a stopped container, return the volume that contains a path, and the path within that volume."""
        folders = self._inside.persistent_folders(task.workload)
        for each in map(str, (PurePosixPath(path), *PurePosixPath(path).parents)):
            if each in folders:
                return folders[each], str(PurePosixPath(path).relative_to(each))
        listed = ", ".join(folders) or "it has none"
        raise Conflict(f"{self.gwid} does not run, so only its volumes can be exported: {listed}")

    def _import(self, work: Work, task: Task, path: str) -> None:
        """Unpack with the image's own tar. It runs in the container, so no archive can reach a file of the host."""
        status = 0
        try:
            with process_of(task) as (process, _), open_folder(process / "root", path):
                pass
        except OSError:
            status = self._exec(work, task, ["mkdir", "-p", path], "0:0", reads=False)
        status = status or self._exec(work, task, ["tar", "-x", "-p", "--numeric-owner", "-f", "-", "-C", path], "0:0")
        if status in _NO_PROGRAM:
            raise Conflict(
                f"the image of {self.gwid} lacks tar or mkdir; mount its volume in a container that has them"
            )
        if status:
            raise Unavailable(f"the import into {path} is incomplete: it ended with status {status}")

    def _jump(self, task: Task, host: str, port: int) -> socket.socket:
        workload = task.workload
        networks = self._inside.networks
        own = networks.resource_of(workload)
        others = {node_address(each["iprange"]) for each in workload.spec["network_resources"] if each is not own}
        if host not in others or port != protocol.NETWORK_PORT:
            raise PermissionDenied("a login as a network only leads to the SSH port of its other nodes")
        if (netns := networks.find(workload.customer, workload.spec["name"])) is None:
            raise Unavailable("the network is not up on the hub")
        try:
            return _connected(netns.path, host, port, netns.gateway)
        except OSError as error:
            raise Unavailable(f"the node does not answer in the network: {error.strerror or error}") from error


def _connect_to_container(task: Task, host: str, port: int) -> socket.socket:
    """Connect to a container's port from inside its netns: on localhost, or else at one of its addresses."""
    workload = task.workload
    if workload.kind != "container" or host not in ("localhost", *_LOOPBACK):
        raise PermissionDenied(f"a login as {workload.gwid} only leads to the ports of this container, as localhost")
    with process_of(task) as (process, _):
        for address in (*_LOOPBACK, *(each["ipaddress"] for each in workload.spec["network_connection"])):
            with suppress(OSError):
                return _connected(f"{process}/ns/net", address, port)
    raise NotFound(f"nothing answers at port {port} of {workload.gwid}")


def _connected(netns_path: str, address: str, port: int, source: str = "") -> socket.socket:
    with enter_netns(netns_path):
        return socket.create_connection((address, port), _CONNECT_TIMEOUT, (source, 0) if source else None)


def _decode(argument: bytes) -> str:
    if b"\0" in argument:
        raise InputError("no argument and no path can have a zero byte")
    return os.fsdecode(argument)


def _folder_in(path: bytes) -> str:
    if not path.startswith(b"/"):
        raise InputError("the folder needs its whole path in the container, such as /data")
    return normal_path(_decode(path))
