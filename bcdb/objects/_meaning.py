"""Compares what stored data means under two versions of a model (``docs/reference/schema.md``, "Changing a model")."""

from typing import Any, NamedTuple, TypeAlias

import msgspec

from ...errors import Conflict
from ...schema import Property, is_secret
from ...schema._property import read_property
from ..tables._records import Key
from ._layout import Layout

Expressions: TypeAlias = dict[str, dict[str, str]]
"""For the url of each schema, the expression of each field, such as ``"new,paid" (E)``."""
_Fields: TypeAlias = dict[str, dict[str, Property]]


class _Place(NamedTuple):
    """Where an object is, within a stored one."""

    key: Key
    earlier_url: str
    url: str
    prefix: str = ""  # of the paths of its fields
    is_removed: bool = False  # whether it lies in a field that the model no longer has


class Comparison:
    """The fields with which objects were stored, beside those of the running model.

    Attributes:
        expressions: those of the running model, and of removed fields, as these can come back while objects have data.
        removed: the paths of the removed fields that `adapt` has met, each with the last object that has it.
    """

    def __init__(self, layout: Layout, earlier: Expressions) -> None:
        self._layout = layout
        self._earlier = _read_fields(earlier)
        self._declared = {(schema.url, field.name) for schema in layout.schemas for field in schema.properties}
        self.expressions = self._merge_expressions(earlier)
        self._later = _read_fields(self.expressions)
        self.removed: dict[str, Key] = {}

    def adapt(self, key: Key, body: bytes) -> bytes:
        """Return a stored object with new ``guid`` values and the defaults that it would lose. What is unset stays so.

        Raises:
            Conflict: one of its values would mean something else.
        """
        data = msgspec.msgpack.decode(body)
        self._adapt_object(data, _Place(key, self._layout.url, self._layout.url))
        return msgspec.msgpack.encode(data)

    def _merge_expressions(self, earlier: Expressions) -> Expressions:
        merged = dict(earlier)
        earlier_urls: dict[str, str] = {}  # a nested schema can get a new url
        for schema in self._layout.schemas:
            earlier_url = earlier_urls.get(schema.url, schema.url)
            declared = {field.name: field.expression for field in schema.properties}
            merged[schema.url] = earlier.get(schema.url, {}) | earlier.get(earlier_url, {}) | declared
            for field in schema.properties:
                if field.reference and (before := self._earlier.get(earlier_url, {}).get(field.name)):
                    earlier_urls[field.reference] = before.reference
        return merged

    def _adapt_object(self, data: dict[str, Any], place: _Place) -> None:
        for name in data:
            if name != "id" and (place.url, name) not in self._declared and not place.is_removed:
                self.removed[place.prefix + name] = place.key
        for name, field in self._later[place.url].items():
            before = self._earlier.get(place.earlier_url, {}).get(name, field)
            is_removed = place.is_removed or (place.url, name) not in self._declared
            if name not in data and is_removed:
                continue
            if name not in data and _loses_default(before, field):
                data[name] = before.default
            if name in data and _stays_unset(data[name], before, field):
                data[name] = field.kind.empty()
            elif name in data:
                self._check_value(data[name], before, field, place)
            if field.reference:
                inner = _Place(place.key, before.reference, field.reference, f"{place.prefix}{name}.", is_removed)
                self._adapt_nested(data, field, inner)
            elif field.kind.draws and not data.get(name):
                data[name] = field.kind.draw()

    def _adapt_nested(self, data: dict[str, Any], field: Property, place: _Place) -> None:
        value = data.get(field.name, {} if field.kind.name == "O" else [])
        for item in value if isinstance(value, list) else [value]:
            if isinstance(item, dict):
                self._adapt_object(item, place)
        if value:
            data[field.name] = value

    def _check_value(self, value: Any, before: Property, field: Property, place: _Place) -> None:  # noqa: ANN401
        """Refuse a value that people would read in another way. Only the model decides whether it is valid."""
        if before.expression == field.expression or before.reference or field.reference:
            return
        path = place.prefix + field.name
        meaning = _show_value(before, value)
        later_meaning = _show_value(field, value)
        if not (before.choices and field.choices):
            if meaning != later_meaning:
                raise self._layout.refuse_type(place.key, path)
        elif later_meaning is msgspec.UNSET or str(meaning).casefold() != str(later_meaning).casefold():
            fate = "be lost" if later_meaning is msgspec.UNSET else f"become '{later_meaning}'"
            change = f"has '{meaning}' here, which would {fate}"
            if any(map(is_secret, path.split("."))):
                change = "would get another value here"
            advice = f'keep the order "{",".join(before.choices)}", and add new names at its end'
            raise Conflict(f"the stored object {place.key} of {self._layout.url} {change}; {advice}", path=path)


def _read_fields(expressions: Expressions) -> _Fields:
    return {
        url: {name: read_property(name, expression) for name, expression in fields.items()}
        for url, fields in expressions.items()
    }


def _loses_default(before: Property, field: Property) -> bool:
    """Return whether an object that is older than a field would get another value of it."""
    if before.kind.name != field.kind.name:
        return False
    if _corrects_first_name(before, field):
        return False
    return before.default != field.default or before.choices[:1] != field.choices[:1]


def _corrects_first_name(before: Property, field: Property) -> bool:
    """Return whether the default of an enumeration has a new name, in place of one that is gone from its list."""
    earlier = [name.casefold() for name in before.choices]
    later = [name.casefold() for name in field.choices]
    return bool(earlier and later) and earlier[0] not in later and later[0] not in earlier


def _stays_unset(value: object, before: Property, field: Property) -> bool:
    """Return whether a value means "not set", and its field gets another type that can be empty, too."""
    if before.kind.name == field.kind.name or before.reference or field.reference:
        return False
    return _show_value(before, value) is None and not _show_value(field, field.kind.unset)


def _show_value(field: Property, value: object) -> object:
    """Return a stored value as people read it, or `UNSET` if the type of the field has no such value."""
    try:
        return field.kind.shows(value)
    except (TypeError, ValueError, OverflowError, OSError):
        return msgspec.UNSET
