"""Takes plain values and our own defaults as they are. To check them, typer would import pydantic, which is large."""

import os
import re
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, TypeGuard


def skip_needless_checks(parameters: Sequence[Any], hints: Mapping[str, object]) -> None:
    """Let the parameters of a command check only the other values. ``hints`` has their types by name."""
    for parameter in parameters:
        if not parameter.callback:
            parameter.process_value = partial(_process_value, parameter, hints[parameter.name])


def _process_value(parameter: Any, hint: object, session: object, value: object) -> object:  # noqa: ANN401 - typer's
    if value is None and not parameter.required:
        return None
    if hint in (int, float) and isinstance(value, int | float) and value == parameter.default:
        return float(value) if hint is float else value
    if hint in (str, str | None) and _is_plain_text(value):
        return value
    if hint is int and _is_plain_number(value) and parameter.max is None and not parameter.min:
        return int(value)
    if hint is Path and (isinstance(value, Path) or _is_plain_text(value)) and not _is_unreadable(str(value)):
        return Path(str(value))
    if hint == list[str] | None and isinstance(value, list | tuple) and value and all(map(_is_plain_text, value)):
        return list(value)
    return type(parameter).process_value(parameter, session, value)


def _is_plain_text(value: object) -> bool:
    return isinstance(value, str) and value.isascii()


def _is_plain_number(value: object) -> TypeGuard[str]:
    return isinstance(value, str) and bool(re.fullmatch("[0-9]{1,9}", value))


def _is_unreadable(path: str) -> bool:
    return os.access(path, os.F_OK) and not os.access(path, os.R_OK)
