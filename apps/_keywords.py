"""Reads the values that programs give to `Client` as the texts that flags take."""

import inspect
import os
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import date
from functools import wraps
from numbers import Number

from ..errors import InputError

Names = str | Sequence[str]
"""One value of a flag that can be repeated, or several."""


def converts_texts[**Parameters, Result](method: Callable[Parameters, Result]) -> Callable[Parameters, Result]:
    """Let the keywords of a method that take a text also take a number, a date or a path."""
    keywords = {name for name, kind in inspect.get_annotations(method).items() if kind is str}

    @wraps(method)
    def call(*arguments: Parameters.args, **named: Parameters.kwargs) -> Result:
        for keyword in keywords & named.keys():
            named[keyword] = _read_text(named[keyword] or "", keyword)
        return method(*arguments, **named)

    return call


def read_names(names: object, keyword: str) -> list[str]:
    """Return the values of a flag that can be repeated."""
    if not names:
        return []
    if isinstance(names, str | bytes) or not isinstance(names, Iterable):
        return [_read_text(names, keyword)]
    return [_read_text(name, keyword) for name in names]


def read_pairs(pairs: object, keyword: str) -> dict[str, str]:
    """Return the values of a flag such as ``--memory db=2GiB``, by name."""
    if not pairs:
        return {}
    if not isinstance(pairs, Mapping):
        raise InputError(f"must be a mapping of names to values, not {type(pairs).__name__}", path=keyword)
    return {str(name): str(value) for name, value in pairs.items()}


def read_published(publish: object) -> list[str]:
    """Return the values of ``--publish``. In a mapping, a service can have no name, one, or several."""
    if not isinstance(publish, Mapping):
        return read_names(publish, "publish")
    values = []
    for service, names in publish.items():
        values += [f"{service}={name}" for name in read_names(names, "publish")] or [str(service)]
    return values


def _read_text(value: object, keyword: str) -> str:
    if isinstance(value, str | os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, date):
        return value.isoformat()
    if isinstance(value, bool) or not isinstance(value, Number):
        raise InputError(f"must be a text, as the flag takes it, not {type(value).__name__}", path=keyword)
    return str(value)
