"""Compares what stored data means under two versions of a model (``docs/reference/schema.md``, "Changing a model")."""

from typing import Any, NamedTuple

import msgspec

from ...errors import Conflict
from ...schema import Property, is_secret
from ...schema._conversion import InvalidValue
from ...schema._kinds import Enumeration
from ...schema._property import read_property
from ..tables._records import Key
from ._layout import Layout, is_unset

type Expressions = dict[str, dict[str, str]]
"""For the url of each schema, the expression of each field, such as ``"new,paid" (E)``."""
type _Fields = dict[str, dict[str, Property]]
_EMPTY: tuple[object, ...] = (None, "", [], {})  # how people see a value that is not set


class _Place(NamedTuple):
    """The path of a nested object in a stored one, in the check that a package's changed model still reads its data."""

    key: Key
    earlier_url: str
    url: str
    prefix: str = ""  # of the paths of its fields
    is_removed: bool = False  # whether it lies in a field that the model no longer has


class SchemaComparison:
    """Compares the fields with which objects were stored to those of the running version of their model.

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
                # A member of an enumeration equals its name, but is stored as its number.
                data[name] = int(before.default) if isinstance(before.default, Enumeration) else before.default
            if name in data and before.expression != field.expression:
                data[name] = self._carry_over(data[name], before, field, place)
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

    def _carry_over(self, value: object, before: Property, field: Property, place: _Place) -> object:
        """Return a value for its changed field. Refuse one that people or programs would read in another way."""
        path = place.prefix + field.name
        if before.choices and field.choices:
            self._check_choice(value, before, field, place)
        elif before.kind.name == field.kind.name:
            return value
        elif "O" in (before.kind.name, field.kind.name):
            raise self._layout.refuse_type(place.key, path)
        elif _show_value(before, value) in _EMPTY:
            if not is_unset(field, field.kind.empty()):
                advice = "undo that, and add a new field, or first give each object a value"
                problem = f"has no value here, and a field of the type ({field.kind.name}) always has one"
                raise Conflict(f"the stored object {place.key} of {self._layout.url} {problem}; {advice}", path=path)
            return field.kind.empty()
        elif before.reference or field.reference or not _reads_the_same(value, before, field):
            raise self._layout.refuse_type(place.key, path)
        return value

    def _check_choice(self, value: object, before: Property, field: Property, place: _Place) -> None:
        path = place.prefix + field.name
        meaning = _show_value(before, value)
        later_meaning = _show_value(field, value)
        if later_meaning is msgspec.UNSET or str(meaning).casefold() != str(later_meaning).casefold():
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
        return True
    if _corrects_first_name(before, field):
        return False
    return before.default != field.default or before.choices[:1] != field.choices[:1]


def _corrects_first_name(before: Property, field: Property) -> bool:
    """Return whether the default of an enumeration has a new name, in place of one that is gone from its list."""
    earlier = [name.casefold() for name in before.choices]
    later = [name.casefold() for name in field.choices]
    return bool(earlier and later) and earlier[0] not in later and later[0] not in earlier


def _reads_the_same(value: object, before: Property, field: Property) -> bool:
    """Return whether another type takes a value as it is, without rounding or respelling it, and shows it alike."""
    if before.kind.name == "ipport" and value == before.kind.empty():
        return False  # 65535 also stands for no port, which no other type knows
    try:
        return bool(field.kind.read_alone(value) == value and _show_value(before, value) == _show_value(field, value))
    except InvalidValue:
        return False


def _show_value(field: Property, value: object) -> object:
    """Return a stored value as people read it, or `UNSET` if the type of the field has no such value."""
    try:
        return field.kind.shows(value)
    except TypeError, ValueError, OverflowError, OSError:
        return msgspec.UNSET
