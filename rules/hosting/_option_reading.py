"""Parses options from plain data, and from sealed JSON. Each validation error has its path."""

from collections.abc import Callable, Mapping
from functools import cache
from typing import Any, Literal, get_args, get_origin

import msgspec

from ...common.words import brief
from ...errors import InputError, Problem
from ...schema import closest
from ..reservation._options import OPTIONS_PATH, SEALABLE, Options, WorkloadOptions
from ..reservation._terms import Site

_MAX_HINTS = 100  # guessing is slow, and an error shows no more problems than these
_EXPECTED: Mapping[object, str] = {
    str: "a string",
    int: "a whole number",
    float: "a number of seconds",
    bool: "true or false",
    bytes: "base64 text",
    tuple: "a list of strings",
}


def read_options(listed: object) -> tuple[Options, list[Problem]]:
    """Read the list ``options``, and return its entries with all type errors.

    A field that is null or cannot be read has its default, so that the others can still be checked.
    """
    if listed is None:
        return (), []
    if not isinstance(listed, list | tuple):
        return (), [Problem("must be a list, with an object for each workload that has options", OPTIONS_PATH)]
    options = []
    problems: list[Problem] = []
    for position, entry in enumerate(listed):
        path = f"{OPTIONS_PATH}[{position}]"
        options.append(read_part(WorkloadOptions, entry, path, problems) or WorkloadOptions())
        if isinstance(entry, Mapping | WorkloadOptions) and _unpack_struct(entry).get("workload_id") in (None, 0):
            problems.append(Problem("is not set; it is the id of a container or volume", f"{path}.workload_id"))
    return tuple(options), problems


def unseal_options(
    options: WorkloadOptions, unseal: Callable[[str], str], content: Mapping[str, Any] | None = None
) -> WorkloadOptions:
    """Return options merged with their sealed part, which is validated as at registration.

    ``content`` is the container as its node gets it. If it is given, its entry point and mounts are checked, too.

    Raises:
        InputError: the sealed part is invalid, or replaces something that the signers have read.
    """
    if not options.sealed:
        return options
    fields = parse_json_object(unseal(options.sealed), "sealed")
    problems: list[Problem] = []
    hidden = read_part(WorkloadOptions, fields, "sealed", problems) or WorkloadOptions()
    given = {name: getattr(hidden, name) for name in msgspec.to_builtins(hidden)}
    for name in given:
        if name not in SEALABLE:
            problems.append(Problem(f"cannot be sealed; only {', '.join(SEALABLE)} can", f"sealed.{name}"))
        elif _is_given_twice(name, options, hidden):
            problems.append(Problem("is given both sealed and in the clear; leave out one", f"sealed.{name}"))
    given["files"] = {**options.files, **hidden.files}
    given["sealed"] = ""
    whole = msgspec.structs.replace(options, **given)
    container = content or {}
    mountpoints = [mount["mountpoint"] for mount in container.get("volumes", ())]
    if content is None:
        mountpoints = [*options.filled, *options.single_files]
    from ._option_checks import check_fields  # slow to load

    problems += check_fields(whole, "sealed", container.get("entrypoint", ""), mountpoints)
    InputError.raise_if_any(problems)
    return whole


def _is_given_twice(name: str, clear: WorkloadOptions, hidden: WorkloadOptions) -> bool:
    """Return whether a sealed option is also given in the clear. Files clash only if they have the same path."""
    if name == "files":
        return not hidden.files.keys().isdisjoint(clear.files)
    return getattr(clear, name) is not None


def parse_json_object(text: str, path: str) -> dict[str, Any]:
    """Return the object in a JSON text, or raise an `InputError` with a path."""
    try:
        return msgspec.json.decode(text, type=dict[str, Any])
    except (ValueError, RecursionError) as error:
        raise InputError.of([Problem("is not the JSON text of an object", path)]) from error


def _unpack_struct(value: Any) -> Any:  # noqa: ANN401 - what a client sent
    """Return a struct as a dict of its fields, and any other value unchanged."""
    return msgspec.structs.asdict(value) if isinstance(value, msgspec.Struct) else value


@cache
def _index_fields(kind: type[msgspec.Struct]) -> dict[str, msgspec.structs.FieldInfo]:
    return {field.name: field for field in msgspec.structs.fields(kind)}


def read_part[Part: msgspec.Struct](kind: type[Part], value: object, path: str, problems: list[Problem]) -> Part | None:
    """Read an object field by field, as msgspec stops at the first error. Return None if a required one is missing."""
    given = _unpack_struct(value)
    known = _index_fields(kind)
    read: dict[str, object] = {}
    if not isinstance(given, Mapping):
        problems.append(Problem(f"must be an object with the fields {', '.join(known)}", path))
        return None
    for name, part in given.items():
        where = f"{path}.{brief(str(name), 40)}"
        if name not in known:
            close = closest(str(name), known) if len(problems) < _MAX_HINTS else ""
            what = "a field of a name" if kind is Site else "an option"
            hint = f"; did you mean {close}?" if close else ""
            problems.append(Problem(f"is not {what}{hint}", where))
        elif part is not None:
            parsed = _read_value(known[name].type, part, where, problems)
            if parsed is not None:
                read[name] = parsed
    missing = [name for name, field in known.items() if field.required and name not in read]
    problems += [Problem("is missing", f"{path}.{name}") for name in missing if given.get(name) is None]
    return None if missing else kind(**read)


def _read_value(kind: Any, value: object, path: str, problems: list[Problem]) -> object:  # noqa: ANN401 - an annotation
    """Read the value of a field; None if it has another type."""
    if type(None) in get_args(kind):
        kind = get_args(kind)[0]
    origin = get_origin(kind) or kind
    if origin is Mapping:
        if not isinstance(value, Mapping) or not all(isinstance(key, str) for key in value):
            problems.append(Problem("must be an object", path))
            return None
        read = {
            key: _read_value(get_args(kind)[1], part, f"{path}.{brief(key)}", problems) for key, part in value.items()
        }
        return {key: part for key, part in read.items() if part is not None}
    if origin is not Literal and issubclass(origin, msgspec.Struct):
        return read_part(origin, value, path, problems)
    try:
        return msgspec.convert(value, kind)
    except ValueError:
        expected = f"one of {', '.join(get_args(kind))}" if origin is Literal else _EXPECTED[origin]
        problems.append(Problem(f"must be {expected}", path))
        return None
