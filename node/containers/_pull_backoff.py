"""Limits how often the image of a container is downloaded in vain.

Each download costs the farmer's traffic, and one of the pulls that a registry gives all customers of a node together.
"""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from ..system._podman import PodmanHangs
from ..system._workload import LocalWorkload
from ._registries import ImageNotServed

_PROMPT_ATTEMPTS = 3
_FIRST_DELAY = 3600.0  # seconds after those; it doubles with each further failure


class _Failures(NamedTuple):
    """The count of one container's failed image pulls, with the last reason and the time of the next attempt."""

    since: int  # the version of the container
    number: int = 0
    reason: str = ""  # of the last one
    retry_at: float = 0.0


class PullBackoff:
    """Delays a container's next image pull after failed ones. The count restarts with each container version."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._failures: dict[str, _Failures] = {}  # by the name of the container

    @contextmanager
    def attempt(self, workload: LocalWorkload) -> Iterator[None]:
        """Run a pull and count its failure, or raise the last failure if it is too early for another."""
        earlier = self._failures.get(workload.name)
        if earlier is None or earlier.since != workload.since:
            earlier = _Failures(workload.since)
        if earlier.number >= _PROMPT_ATTEMPTS and self._clock() < earlier.retry_at:
            raise RuntimeError(f"{earlier.reason}; the node now waits for hours between attempts, unless you retry")
        try:
            yield
        except ImageNotServed, PodmanHangs:
            raise
        except RuntimeError as error:
            number = earlier.number + 1
            delay = _FIRST_DELAY * 2 ** (number - _PROMPT_ATTEMPTS)
            self._failures[workload.name] = _Failures(workload.since, number, str(error), self._clock() + delay)
            raise
        self.forget(workload)

    def forget(self, workload: LocalWorkload) -> None:
        self._failures.pop(workload.name, None)
