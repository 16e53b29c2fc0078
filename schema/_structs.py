"""The Python types of schemas: generated `msgspec.Struct` classes, whose ``repr`` shows no secrets."""

import copy
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from typing import Any, cast

import msgspec

from ._kinds import ID
from ._property import ListKind, Property

StructType = type[msgspec.Struct]

SECRET_FIELDS = frozenset(
    {"cluster_secret", "environment", "password", "secret", "secret_environment", "wireguard_private_key_encrypted"}
)
"""The names of secret fields, in any model and in free data."""

MASK = "********"
"""The string that replaces a secret."""


def make_struct(
    url: str,
    properties: Iterable[Property],
    names: dict[str, str],
    members: Mapping[str, object],
    *,
    has_id: bool,
    has_origin: bool,
) -> StructType:
    """Create a type with more ``members``. ``names`` has the names of the types of nested objects, by property."""

    def new(name: str) -> msgspec.Struct:
        return cast(msgspec.Struct, getattr(struct, name)())

    fields: list[tuple[str, Any, Any]] = []
    for each in properties:
        default = each.default
        annotation = names.get(each.name, each.kind.annotation)
        if default is None:
            default = msgspec.field(default_factory=partial(new, names[each.name]))
        elif default and isinstance(default, list | dict):  # msgspec copies empty ones itself
            default = msgspec.field(default_factory=partial(copy.deepcopy, default))
        if each.name in names and isinstance(each.kind, ListKind):
            annotation = f"list[{annotation}]"
        fields.append((each.name, annotation, default))
    if has_id:
        fields.append(("id", ID.annotation, msgspec.UNSET))

    # The type of tfgrid.workloads.reservation.data.1 is ReservationData, that of actors.host.package.call.in is CallIn.
    is_call = url.startswith("actors.")
    parts = [part for part in url.split(".") if not part.isdigit()]
    words = [word for part in parts[3 if is_call else 2 :] or parts[-1:] for word in re.split(r"\W|_", part)]
    name = "".join(word[:1].upper() + word[1:] for word in words)
    struct = msgspec.defstruct(
        name if name.isidentifier() else f"Schema{name}",
        fields,
        module="workloadmanager.schema",
        namespace={**members, **_COPYING, "__repr__": _describe, "__rich_repr__": _fields_without_secrets},
        kw_only=True,
        dict=has_origin,
        forbid_unknown_fields=True,
        repr_omit_defaults=not is_call,
    )
    return struct


def read_origin(obj: object) -> str:
    """Return the package that has given an object its id, or "". Packages can share a type, but not their ids."""
    return getattr(obj, "__origin_package__", "")


def set_origin(obj: object, package: str) -> None:
    """Note which package has given an object its id. Only the objects of packages' models can hold that."""
    if hasattr(obj, "__dict__"):
        vars(obj)["__origin_package__"] = package


def _copy_object(made: msgspec.Struct, memo: dict[int, object] | None = None) -> msgspec.Struct:
    """Return a copy with the same origin. With the ``memo`` of `copy.deepcopy`, it is a deep one."""
    fields = msgspec.structs.asdict(made)
    twin = type(made)(**(fields if memo is None else copy.deepcopy(fields, memo)))
    set_origin(twin, read_origin(made))
    return twin


_COPYING = {"__copy__": _copy_object, "__deepcopy__": _copy_object}


class _Placeholder(str):
    """Stands in for a secret or a long value in the ``repr`` of a schema's object, and prints without quotes."""

    __slots__ = ()
    __repr__ = str.__str__


def is_secret(name: object) -> bool:
    """Return whether a field with this name is secret. All names that end in ``_`` are."""
    return isinstance(name, str) and (name in SECRET_FIELDS or name.endswith("_"))


def _fields_without_secrets(made: msgspec.Struct) -> Iterator[tuple[str, object]]:
    for name, value in msgspec.Struct.__rich_repr__(made):
        yield name, _masked(name, value)


def _describe(made: msgspec.Struct) -> str:
    fields = ", ".join(f"{name}={value!r}" for name, value in _fields_without_secrets(made))
    return f"{type(made).__name__}({fields})"


def _masked(name: object, value: object) -> object:
    """Return a value for ``repr``, masked if its name is secret."""
    if is_secret(name) and value:
        return dict.fromkeys(value, _Placeholder(MASK)) if isinstance(value, dict) else _Placeholder(MASK)
    if name == "json" and isinstance(value, str) and value:  # it repeats the other fields
        return _Placeholder(f"<{len(value)} characters>")
    if isinstance(value, dict):
        return {each: _masked(each, part) for each, part in value.items()}
    if isinstance(value, list) and value and isinstance(value[0], dict | list):
        return [_masked("", part) for part in value]
    return value
