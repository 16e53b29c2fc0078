"""The progress message of a pull, which nodes write and the command line reads.

The bytes are part of the text, so servers and clients of any version store and show them.
"""

import re
from typing import NamedTuple

_MESSAGE = re.compile(r"pulling the image (\S+): ([0-9]{1,9}\.[0-9]) of ([0-9]{1,9}\.[0-9]) MiB")
_MAX_NAME_LENGTH = 150  # servers cut a message after 200 characters


class PullProgress(NamedTuple):
    """How much of an image a node has downloaded, in MiB."""

    image: str
    done: float
    total: float


def describe_pull(pull: PullProgress) -> str:
    """Return a message such as ``pulling the image nginx:1.27: 12.0 of 68.5 MiB``."""
    image = pull.image
    if len(image) > _MAX_NAME_LENGTH:
        image = f"{image[:_MAX_NAME_LENGTH]}…"
    return f"pulling the image {image}: {pull.done:.1f} of {pull.total:.1f} MiB"


def parse_pull(message: str) -> PullProgress | None:
    """Return the pull in a message of `describe_pull`; None for any other message."""
    found = _MESSAGE.fullmatch(message)
    if found is None:
        return None
    pull = PullProgress(found[1], float(found[2]), float(found[3]))
    return pull if pull.total and pull.done <= pull.total else None
