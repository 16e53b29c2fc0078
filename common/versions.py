"""The oldest version of this package that a server or a node of the grid can have."""

import re

OLDEST_VERSION = "0.22"


def is_too_old(version: str) -> bool:
    """Return whether a version is before `OLDEST_VERSION`. A text that names no version is not."""
    return is_older(version, OLDEST_VERSION)


def is_older(version: str, other: str) -> bool:
    """Return whether a version is of an earlier release than another, by their first two numbers."""
    numbers = _read_numbers(version)
    return bool(numbers) and numbers < _read_numbers(other)


def _read_numbers(version: str) -> tuple[int, ...]:
    found = re.match(r"([0-9]{1,9})\.([0-9]{1,9})", version)
    return tuple(map(int, found.groups())) if found else ()
