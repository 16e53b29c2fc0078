"""Runs restic in a backup container. The image is the customer's, so its output is bounded, and not trusted."""

import os
import re
import select
import signal
import subprocess
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass

import msgspec

from ...rules import container_resources
from ..containers._arguments import count_usable_cores
from ..system._exec_timers import IdleTimer, kill_marked
from ..system._process import spawn
from ._container import BackupContainer
from ._failures import LOCKED, UNREACHABLE, ResticError, Stalled
from ._scratch import SPARE_CACHE
from ._state import RepositoryAccess

Watch = Callable[[], None]
"""Is called all the time while restic runs. If it raises, restic is ended."""

_MARKER = "WORKLOADMANAGER_BACKUP=1"
_ANSWER_TIMEOUT = 20.0  # seconds
_HANG_TIMEOUT = 240.0  # seconds; even a restic that hangs renews its lock every five minutes
_FULL_CACHE_TIMEOUT = 2.0  # seconds
_WATCH_INTERVAL = 0.05  # seconds
_DISCARD_INTERVAL = 0.01  # seconds between two looks at a command that is ending
_EXIT_TIME = 1.0  # seconds for restic to remove its lock
_UNLOCK_ATTEMPTS = 2  # in a new container, the first ``unlock`` can have the very process id that a stale lock names
_MAX_OUTPUT = 2**24  # bytes
_MAX_ERRORS = 2**14
_MAX_VARIABLES = 60_000  # bytes; they fit into a pipe
_RETRY = re.compile(rb"retrying after ([0-9]{1,3})(?:\.[0-9]+)?s: .*\n")


class _CacheFull(Exception):
    """Raised when restic makes no progress while its cache is full."""


@dataclass(frozen=True, slots=True)
class Restic:
    """Runs restic on one repository, in a backup container."""

    container: BackupContainer
    access: RepositoryAccess

    def run(self, *argv: object, watch: Watch = lambda: None, patience: int = 10) -> bytes:
        """Run a command, and return its output or raise `ResticError`.

        Only stale locks are removed, as the customer's own restic may hold one. A lock is stale after half an hour, or
        at once if it has the host name of this container, and its process is gone.

        restic retries for a quarter of an hour. This gives up when it would wait ``patience`` seconds for one retry.
        """
        for _ in range(_UNLOCK_ATTEMPTS):
            try:
                return self._run(argv, watch, patience)
            except ResticError as error:
                if error.status != LOCKED:
                    raise
            self._run(("unlock",), watch, patience)
        return self._run(argv, watch, patience)

    def ask(self, *argv: object) -> bytes:
        """Run a command that somebody waits for. It can take any time, unless the repository does not answer."""
        return self.run(*argv, watch=self.watch_answers(_ANSWER_TIMEOUT), patience=2)

    def watch_answers(self, seconds: float) -> Watch:
        """Return a watch that raises `Stalled` once restic has done nothing but wait for some seconds."""
        timer = IdleTimer(self.container.task.pid, _MARKER, seconds)

        def watch() -> None:
            if timer.has_expired():
                raise Stalled(f"{UNREACHABLE} (no answer in {seconds:.0f} seconds)")

        return watch

    def _run(self, argv: tuple[object, ...], watch: Watch, patience: int) -> bytes:
        """Run a command, and repeat it with an empty spare cache if the pool or that cache fills up meanwhile."""
        scratch = self.container.scratch
        try:
            return self._execute(argv, watch, patience, scratch.choose_cache())
        except _CacheFull:
            pass
        except ResticError as error:
            if not scratch.has_run_out(error.errors):
                raise
        scratch.empty_spare_cache()
        return self._execute(argv, watch, patience, SPARE_CACHE)

    def _add_hang_watch(self, watch: Watch, cache: str) -> Watch:
        """Extend a watch. restic 0.18 can wait forever, and print nothing, after one of its last uploads has failed."""
        timer = IdleTimer(self.container.task.pid, _MARKER, _HANG_TIMEOUT)

        def watch_for_hang() -> None:
            watch()
            if timer.has_expired():
                raise Stalled(f"restic has done nothing for {_HANG_TIMEOUT:.0f} seconds")
            if timer.idle_seconds >= _FULL_CACHE_TIMEOUT and self.container.scratch.is_cache_full(cache):
                raise _CacheFull

        return watch_for_hang

    def _execute(self, argv: tuple[object, ...], watch: Watch, patience: int, cache: str) -> bytes:
        task = self.container.task
        variables = self._unseal()
        lines = self._format(variables, cache)
        command = ("podman", "exec", "--env-file", "/dev/stdin", "--", task.workload.name, "restic", *argv)
        with spawn(command, env=self.container.lifecycle.containers.podman.env) as process:
            assert process.stdin  # noqa: S101 - for the type checker
            try:
                with suppress(BrokenPipeError), process.stdin:
                    process.stdin.write(lines)
                output, errors = self._read(process, self._add_hang_watch(watch, cache), patience)
                status = process.poll()
            finally:
                self._end(process)
        if status != 0:
            raise ResticError(status, output, errors, variables, command=str(argv[0]))
        return output

    def _read(self, process: subprocess.Popen[bytes], watch: Watch, patience: int) -> tuple[bytes, bytes]:
        """Return the output and the errors of a command when it has ended, or has retried for too long."""
        streams = {pipe.fileno(): bytearray() for pipe in (process.stdout, process.stderr) if pipe}
        output, errors = streams.values()
        poll = select.poll()
        for descriptor in streams:
            poll.register(descriptor, select.POLLIN)
        while streams or not _has_ended(process, _WATCH_INTERVAL):
            self.container.task.raise_if_cancelled()
            watch()
            for descriptor, _ in poll.poll(_WATCH_INTERVAL * 1000):
                if piece := os.read(descriptor, 65_536):
                    streams[descriptor] += piece
                else:
                    poll.unregister(descriptor)
                    del streams[descriptor]
            del errors[:-_MAX_ERRORS]
            if len(output) > _MAX_OUTPUT:
                raise RuntimeError("restic prints more than the node can read")
            if any(int(seconds) >= patience for seconds in _RETRY.findall(errors)):
                break
        return bytes(output), bytes(errors)

    def _end(self, process: subprocess.Popen[bytes]) -> None:
        """End a command. Killing ``podman exec`` would leave it running, and it may not have started yet."""
        for number in (signal.SIGINT, signal.SIGKILL, signal.SIGKILL, signal.SIGKILL):
            if process.poll() is not None:
                return
            kill_marked(self.container.task.pid, _MARKER, number)
            _discard_output(process, _EXIT_TIME)
        if process.poll() is None:
            process.kill()
            self.container.stop()

    def _unseal(self) -> dict[str, str]:
        unseal = self.container.lifecycle.containers.unseal_secret
        return {**self.access.variables, **{name: unseal(name, box) for name, box in self.access.sealed.items()}}

    def _format(self, variables: Mapping[str, str], cache: str) -> bytes:
        """Return the env file of a command."""
        workload = self.container.task.workload
        resources = container_resources(workload.spec["capacity"])
        limits = {"GOMAXPROCS": max(count_usable_cores(workload), 2), "GOMEMLIMIT": f"{resources.memory * 3 // 4}MiB"}
        places = {"RESTIC_REPOSITORY": self.access.url, "RESTIC_CACHE_DIR": cache}
        lines = [f"{name}={value}" for name, value in {**limits, **variables, **places}.items()]
        content = "\n".join([*lines, _MARKER, ""]).encode()
        if len(content) > _MAX_VARIABLES or any("\n" in line or "\r" in line for line in lines):
            raise RuntimeError("the variables of a backup container have to be short, and one line each")
        return content


def _discard_output(process: subprocess.Popen[bytes], seconds: float) -> None:
    """Read a command's output until it ends, for some seconds at most. A full pipe would keep podman from ending."""
    deadline = time.monotonic() + seconds
    poll = select.poll()
    for pipe in filter(None, (process.stdout, process.stderr)):
        poll.register(pipe, select.POLLIN)
    while process.poll() is None and time.monotonic() < deadline:
        for descriptor, _ in poll.poll(_DISCARD_INTERVAL * 1000):
            if not os.read(descriptor, 65_536):
                poll.unregister(descriptor)


def _has_ended(process: subprocess.Popen[bytes], seconds: float) -> bool:
    with suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
    return process.returncode is not None


def escape_pattern(path: str) -> str:
    """Return the pattern for ``--include`` and ``--exclude`` that matches only one path."""
    return re.sub(r"([\\*?\[])", r"\\\1", path)


def read_messages[T](output: bytes, kind: type[T]) -> list[T]:
    """Return the lines of restic's output that are JSON of some type."""
    messages = []
    for line in output.splitlines():
        with suppress(ValueError, RecursionError):
            messages.append(msgspec.json.decode(line, type=kind))
    return messages


def read_message[T](output: bytes, kind: type[T]) -> T:
    """Return the last such line, or raise."""
    if messages := read_messages(output, kind):
        return messages[-1]
    raise RuntimeError("the node does not understand the answer of restic; it needs version 0.18 or later")
