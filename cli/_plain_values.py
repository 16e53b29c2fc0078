"""Takes plain texts and our own defaults as they are. To check them, typer would import pydantic, which is slow."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any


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
    if hint == list[str] | None and isinstance(value, list | tuple) and value and all(map(_is_plain_text, value)):
        return list(value)
    return type(parameter).process_value(parameter, session, value)


def _is_plain_text(value: object) -> bool:
    return isinstance(value, str) and value.isascii()
