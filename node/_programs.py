"""Runs the programs that a node needs, such as podman, mount and nft, and work that takes long."""

import ctypes
import logging
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, InvalidStateError
from contextlib import contextmanager, suppress
from hashlib import sha256
from pathlib import Path
from typing import Any, BinaryIO, NamedTuple, TypeAlias, TypeVar, cast

from ..client import InProgress

T = TypeVar("T")
Prepare: TypeAlias = Callable[[], object] | None

logger = logging.getLogger(__name__)

_LIBC, _NETWORK = ctypes.CDLL(None, use_errno=True), 0x40000000  # the second is the kind of namespaces
HERE = "/proc/thread-self/ns/net"  # the network namespace of this thread
_PATIENCE = 60.0  # seconds that a program may take
QUICK = 10.0  # seconds for a question that needs no work
_REST = 10.0  # seconds for which podman is left alone after it did not answer, so that not every call waits again
_FOLDER = "/proc"
"""The working folder of programs, where nobody can create files. For each container, podman starts conmon, which writes
a file ``oom`` there if the container runs out of memory."""


def run(*words: object, seconds: float = _PATIENCE, text: str = "") -> str:
    """Run a program with a text as its input, and return its output. An error has the line that tells the reason."""
    # It ends with the agent: otherwise, the next agent would do the same work at the same time.
    command = ["setpriv", "--pdeathsig", "TERM", "--", *map(str, words)]
    try:
        done = subprocess.run(command, input=text, capture_output=True, errors="replace", timeout=seconds, cwd=_FOLDER)  # noqa: S603
    except subprocess.TimeoutExpired:
        raise TimeoutError(f"{words[0]} did not answer within {seconds:g} seconds") from None
    if done.returncode:
        lines = [line.strip() for line in done.stderr.splitlines() if line.strip()] or [f"{words[0]} failed"]
        message = next((line for line in reversed(lines) if "Error: " in line), lines[-1])  # nft goes on with its rules
        raise RuntimeError(message.rpartition("Error: ")[2][-500:])
    return done.stdout


def short(*parts: object) -> str:
    """Return ten characters that differ for other parts. Names of interfaces have at most 15."""
    return sha256("/".join(map(str, parts)).encode()).hexdigest()[:10]


@contextmanager
def inside(place: str) -> Iterator[None]:
    """Move this thread, and the programs that it starts, into a network namespace, given its path."""
    with Path(HERE).open("rb") as before, Path(place).open("rb") as there:
        _enter(there)
        try:
            yield
        finally:
            _enter(before)


def _enter(namespace: BinaryIO) -> None:
    if _LIBC.setns(namespace.fileno(), _NETWORK):  # Python has it since 3.12
        raise OSError(ctypes.get_errno(), "cannot enter a network namespace")


def ip(command: str, place: str = HERE) -> str:
    """Run a command of ``ip``, also in another network namespace, given its path. To add what exists is no error."""
    try:
        with inside(place):
            return run("ip", *command.split())
    except RuntimeError as error:
        if "File exists" in str(error):
            return ""
        raise


class Podman:
    """The command podman. If it does not answer, workloads wait for it, and it is left alone for some time."""

    def __init__(self) -> None:
        self._hung = -_REST  # when it did not answer

    def __call__(self, *words: object, seconds: float = _PATIENCE, text: str = "") -> str:
        """Run podman, and return its output. If it does not answer, raise `InProgress`."""
        if time.monotonic() - self._hung >= _REST:
            try:
                return run("podman", *words, seconds=seconds, text=text)
            except TimeoutError as error:
                logger.warning("%s; workloads wait for it", error)
                self._hung = time.monotonic()
        raise InProgress("podman does not answer on this node")


class _Job(NamedTuple):
    purpose: str
    result: Future[Any]


class Jobs:
    """Work that takes long. Meanwhile, the agent goes on with other workloads."""

    def __init__(self) -> None:
        self._jobs: dict[str, _Job] = {}

    def purpose_of(self, name: str) -> str:
        """Return the purpose of the job whose result nobody asked for yet; empty if there is none."""
        return self._jobs[name].purpose if name in self._jobs else ""

    def has(self, purpose: str) -> bool:
        return any(job.purpose == purpose and not job.result.done() for job in self._jobs.values())

    def result(
        self, name: str, purpose: str, function: Callable[[], T], *, prepare: Prepare = None, saying: str = ""
    ) -> T:
        """Return what a function returns, which runs in a thread. Until it is done, raise `InProgress`.

        There is one job for each name; another one waits for it, but not while it runs ``prepare``: then, the function
        does not run. ``saying`` tells the customer what is prepared, if that takes more than a moment.
        """
        job = self._jobs.get(name)
        if job is None or (job.purpose != purpose and (job.result.done() or job.result.cancel())):
            job = self._jobs[name] = _Job(purpose, Future())
            threading.Thread(target=_complete, args=(job.result, prepare, function), name=name, daemon=True).start()
            raise InProgress
        if job.purpose != purpose or not job.result.done():
            raise InProgress("" if job.result.running() else saying)
        del self._jobs[name]
        return cast("T", job.result.result())


def _complete(result: Future[T], prepare: Prepare, function: Callable[[], T]) -> None:
    try:
        if prepare:
            prepare()
        if result.set_running_or_notify_cancel():
            result.set_result(function())
    except BaseException as error:  # noqa: BLE001 - whoever asks for the result gets it
        with suppress(InvalidStateError):  # the job was cancelled
            result.set_exception(error)
