"""Counts the bytes of a pull, and decides when they are worth a report.

podman tells them only in its progress bars. The sizes are also in the manifest, but Docker Hub would count a second
request for that as another pull. If a podman draws other bars, the pull works and has no bytes.
"""

import re
from typing import NamedTuple

from ...client.agent._types import NodeMessage
from ...common.amounts import bytes_in

UNPACKING = "unpacking the image {}"

_SIZE = r"([0-9]{1,15}(?:\.[0-9]{1,2})? ?(?:b|[KMGT]iB))"
_BAR = re.compile(rf"Copying blob (\w+) \[[-=> ]*\] {_SIZE} / {_SIZE}")
_END = re.compile(r"Copying blob (\w+) (?:done|skipped)")
_MIN_TOTAL = 0.1  # MiB; less would be shown as 0
_MAX_NAME_LENGTH = 150  # servers cut a message after 200 characters

# In seconds. Each report is a commit in the server's store.
_FIRST_INTERVAL = 2.0
_LATER_INTERVAL = 5.0
_LATER = 60.0


class _Layer(NamedTuple):
    """How much of one layer of an image is downloaded."""

    done: float  # MiB
    total: float
    is_complete: bool = False


class PullMeter:
    """Measures the progress of an image pull from podman's progress bars.

    Adds up the layers that podman has begun to download. ``now`` is always a value of `time.monotonic`.
    """

    def __init__(self, image: str, now: float) -> None:
        self._image = image
        self._started = now
        self._reported = now
        self._layers: dict[str, _Layer] = {}

    def read_line(self, line: str) -> None:
        """Read a line of podman, such as ``Copying blob 546ceaff556a [===>------] 4.0MiB / 10.5MiB``."""
        if bar := _BAR.match(line):
            done, total = (bytes_in(size) / 2**20 for size in (bar[2], bar[3]))
            self._layers[bar[1]] = _Layer(min(done, total), total)
        elif (end := _END.match(line)) and (layer := self._layers.get(end[1])):
            self._layers[end[1]] = _Layer(layer.total, layer.total, is_complete=True)

    def take_report(self, now: float, pulls: int) -> str:
        """Return a progress message if one is due, or "". The ``pulls`` that run on the node share one rate."""
        interval = _FIRST_INTERVAL if now - self._started < _LATER else _LATER_INTERVAL
        layers = self._layers.values()
        total = sum(layer.total for layer in layers)
        if total < _MIN_TOTAL or now - self._reported < interval * pulls:
            return ""
        self._reported = now
        if all(layer.is_complete for layer in layers):
            return UNPACKING.format(self._image)
        image = self._image if len(self._image) <= _MAX_NAME_LENGTH else f"{self._image[:_MAX_NAME_LENGTH]}…"
        done, total = round(sum(layer.done for layer in layers), 1), round(total, 1)
        pull = {"image": image, "done": done, "total": total}
        return NodeMessage(f"pulling the image {image}: {done:.1f} of {total:.1f} MiB", pull=pull)
