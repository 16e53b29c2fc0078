"""Reads the settings of ``--set NAME=VALUE``."""

import re
from collections.abc import Iterable
from typing import Any

from ..errors import InputError, Problem

NOT_SETTABLE = frozenset({"path", "phonebook", "directory", "clock", "packages", "gedis", "http"})
"""Arguments of `workloadmanager.start` that ``--set`` cannot set."""


def read_settings(texts: Iterable[str]) -> dict[str, Any]:
    """Return settings by their names, or refuse all that are wrong."""
    settings = dict[str, Any]()
    problems = []
    for text in texts:
        name, equals, value = text.partition("=")
        if not (name and equals):
            problems.append(Problem(f"{name!r} has no value; use NAME=VALUE", path="--set"))
        elif name in NOT_SETTABLE:
            problems.append(Problem(f"{name} cannot be set here", path="--set"))
        settings[name] = _read_value(value)
    InputError.raise_if_any(problems)
    return settings


def _read_value(text: str) -> bool | float | str:
    """Return the value of a setting: true or false, a number, or a string."""
    if text.lower() in ("true", "false"):
        return text.lower() == "true"
    if re.fullmatch(r"[0-9]+(\.[0-9]+)?", text):
        return float(text) if "." in text else int(text)
    return text
