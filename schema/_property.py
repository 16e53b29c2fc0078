"""Parses the properties of a schema, and reads values with parts: lists and free data."""

import json
import keyword
import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import lru_cache
from typing import NamedTuple

from msgspec import UNSET, to_builtins

from ..common.words import brief, shown
from ..errors import Problem
from ._conversion import MAXIMUM_DEPTH, Conversion, InvalidValue, Value, checked_text, field_name, near_miss
from ._draft import SchemaLine, UnparsedSchema
from ._kinds import SCALARS, EnumerationKind, Kind, hooked_type

_ITEM = re.compile(r"""\s*+(?:"([^"]*)"\s*+|'([^']*)'\s*+|([^,"']*))(?:,|$)""")  # a comma in quotes does not separate
_MAPPINGS = (dict, Mapping)  # dict first, as the check for other mappings is slow
_LOWEST = -(2**63)
_HIGHEST = 2**64 - 1


class ListKind(Kind):
    """The schema type for a list, written as ``L`` and the letters of the type of its values."""

    def __init__(self, element: Kind) -> None:
        super().__init__(f"L{element.name}", list[element.annotation], [])  # type: ignore[name-defined]  # made at run time
        self.element = element
        self.url = element.url
        self.shows = lambda items: list(map(element.shows, items)) if items else []

    def read(self, value: object, conversion: Conversion, place: str) -> Value:
        if not isinstance(value, list | tuple):
            raise InvalidValue("must be a list", f", not {shown(value)}")
        return [conversion.part(self._read_item, item, f"{place}[{index}]") for index, item in enumerate(value)]

    def _read_item(self, item: object, conversion: Conversion, path: str) -> Value:
        if item is None:
            raise InvalidValue("must not be null: a list holds values only")
        kept = self.element.read(item, conversion, path)
        return self.element.draw() if kept is UNSET else kept

    def read_default(self, text: str) -> Value:
        return self.read_alone([self.element.default(item) for item in _split(text)])


def _split(text: str) -> list[str]:
    """Return the values of a list default: ``[1, 2]``, ``["a", "b"]`` or ``a, b``."""
    inner = text.strip()
    if inner.startswith("[") and inner.endswith("]"):
        try:
            return [item if isinstance(item, str) else json.dumps(item) for item in json.loads(inner)]
        except ValueError, RecursionError:
            inner = inner[1:-1]
    items = []
    position = 0
    while position < len(inner):
        match = _ITEM.match(inner, position)
        if match is None:
            raise InvalidValue("must be a list such as [1, 2] or 'a, b'", f", not {shown(text)}")
        items.append("".join(match.groups(default="")).strip())
        position = match.end()
    return [item for item in items if item]


class FreeFormKind(Kind):
    """The schema types ``dict`` and ``json``, whose values are free-form data without declared fields.

    ``dict``: an object with string keys; ``json``: any JSON value except a string, which is parsed as JSON.
    """

    def __init__(self, name: str, basis: type) -> None:
        super().__init__(name, hooked_type(name, basis, self._decoded), {}, default=_parse, shows=to_builtins)
        self._basis = basis

    def _decoded(self, value: object) -> Value:
        """Convert what msgspec has decoded. Deeper data is left to `read`, which knows the depth of the value."""
        if _has_only_strings(value):
            return value
        return self.read_alone(value, MAXIMUM_DEPTH // 2)

    def read(self, value: object, conversion: Conversion, place: str) -> Value:
        data = _parse(value) if isinstance(value, str) and self._basis is object else value
        schema = getattr(type(data), "__schema__", None)
        data = schema.to_dict(data) if schema else data  # an object of a schema is converted to its data
        if self._basis is dict and not isinstance(data, _MAPPINGS):
            raise InvalidValue("must be an object", f", not {shown(value)}")
        if isinstance(data, str):
            raise InvalidValue("must be a JSON value other than a text, or the JSON text of one")
        return UNSET if data is None else _read_plain(data, conversion, place)


def _has_only_strings(value: object) -> bool:
    """Return whether free data is an object of strings. That is the common case, such as an environment."""
    return isinstance(value, dict) and {str}.issuperset(map(type, (*value, *value.values())))


def _parse(text: str) -> Value:
    try:
        return json.loads(checked_text(text))
    except (ValueError, RecursionError) as error:
        raise InvalidValue("must be JSON text", f", not {shown(text)}") from error


def _read_plain(value: object, conversion: Conversion, path: str) -> Value:
    """Return a copy of JSON data; errors in its parts are recorded with their path."""
    if conversion.depth > MAXIMUM_DEPTH:
        raise InvalidValue(f"must not be nested more than {MAXIMUM_DEPTH} deep")
    if isinstance(value, str):
        return checked_text(value)
    if value is None or isinstance(value, bool):
        return value
    if isinstance(value, int) and _LOWEST <= value <= _HIGHEST:
        return int(value)
    if isinstance(value, float) and math.isfinite(value):
        return float(value)
    if not isinstance(value, (*_MAPPINGS, list, tuple)):
        raise InvalidValue("must be a JSON value", f", not {shown(value)}")
    conversion.depth += 1
    kept: Value = {}
    if isinstance(value, _MAPPINGS):
        for key, item in value.items():
            name = conversion.part(_read_key, key, path)
            kept[name] = conversion.part(_read_plain, item, f"{path}.{field_name(key)}")
    else:
        kept = [conversion.part(_read_plain, item, f"{path}[{position}]") for position, item in enumerate(value)]
    conversion.depth -= 1
    return kept


def _read_key(key: object, _conversion: Conversion, _path: str) -> str:
    try:
        return checked_text(key)
    except InvalidValue as refusal:
        raise InvalidValue(f"has a key that {refusal}") from refusal


FREE_DATA = {"dict": FreeFormKind("dict", dict), "json": FreeFormKind("json", object)}
"""The types of free data, by their letters."""

ObjectsOf = Callable[[str], Kind]
"""Returns the type for objects of the schema with a url."""

_KEY = re.compile(r"(?:(?P<ordinal>[0-9]{1,9})\s*:+\s*)?(?P<unique>&?)\s*(?P<name>[^*]*)(?P<index>\**)")
_KINDS = {letters: kind for names, kind in (SCALARS | FREE_DATA).items() for letters in names.split()}
_ENUMERATIONS = ("e", "enum", "enumeration")
_OBJECTS = ("o", "jsxobject")
_LISTS = ("l", "list")
_REFUSED = {
    "duration": "use (I) and say in the comment that it counts seconds",
    "capnpbin": "use (bytes)",
    "cbin": "use (bytes)",
    "set": "use two (I) properties",
    "h": "use two (I) properties",
    "yaml": "use (json)",
    "msgpack": "use (json) or (bytes)",
}
_PARTS = re.compile(
    r"""
    (?P<default> (?: (?<=[^\W_])["'] | "[^"]*+" | '[^']*+' | [^"'(!\#] )* )  # a quote after a letter is an apostrophe
    (?: \( (?P<type> [^)]*+ ) \)? (?: \s*+ \( [^)]*+ \)? )* )?              # only the first parentheses count
    (?: \s*+ (?P<mark> ! ) \s*+ (?P<reference> [^\s#]*+ ) )?
    """,
    re.VERBOSE,
)


@dataclass(frozen=True)
class Property:
    """One field of a data schema: its name, its type, its default and its index."""

    name: str  # its name, which is a Python identifier
    kind: Kind
    default: Value  # None for an ``(O)``, whose default is a new object
    reference: str  # the url of the schema that its objects follow; empty for other types than ``(O)`` and ``(LO)``
    index: str  # its index marker: ``""``, ``*``, ``**``, ``***`` or ``&``
    unique: bool  # whether no two documents may share its value: marked ``&``, or called ``name``
    expression: str  # its expression without the comment, as it was written
    help: str = ""  # its comments
    line: int = 0  # its line in the source, from 1

    @property
    def choices(self) -> tuple[str, ...]:
        """The names that an ``(E)`` takes, in the order of their numbers; empty for other types."""
        return tuple(map(str, self.kind.members)) if isinstance(self.kind, EnumerationKind) else ()


class PropertyExpression(NamedTuple):
    """The parts of a property's line in a schema: its default, its type and its markers."""

    default: str  # without the quotes around all of it
    quoted: bool  # whether it begins with a quote
    parted: bool  # whether that quote ends before the text does, as in "a", "b"
    type: str
    reference: str
    comment: str
    text: str  # everything as written, without the comment


def read_lines(
    draft: UnparsedSchema, objects_of: ObjectsOf, problems: list[Problem]
) -> tuple[tuple[Property, ...], str]:
    """Return the properties of a draft, and the normalized text for its md5."""
    found: dict[str, Property] = {}
    text = [f"@url = {draft.url_text}"]
    count = sum(not entry.key.startswith("@") for entry in draft.entries)
    numbers: set[int] = set()
    numbered = False
    for entry in draft.entries:
        if entry.key.startswith("@"):
            text.append(f"{entry.key} = {entry.value}")
            continue
        name = entry.key
        try:
            given, name, index = _split_key(entry.key)
            number = len(numbers) if given is None else given
            if given is None and numbered:
                raise InvalidValue("has no number, but the line before it has")
            if number in numbers or number >= count:
                raise InvalidValue(
                    f"the number {number} is taken or too high: {count} properties have 0 to {count - 1}"
                )
            numbers.add(number)
            numbered = given is not None
            if name in found:
                raise InvalidValue(f"'{name}' is defined twice, first on line {found[name].line}")
            found[name] = _read_property(entry, name, index, objects_of)
        except InvalidValue as error:
            problems.append(Problem(str(error), f"{brief(draft.url)}.{field_name(name)}", draft.source, entry.line))
            continue
        key = entry.key.partition(":")[2].lstrip(": ") if ":" in entry.key else entry.key
        text.append(f"{number} : {key} = {found[name].expression}".replace("::", ":"))
    return tuple(found.values()), "\n".join(text)


def read_property(name: str, expression: str) -> Property:
    """Return the property with a valid expression, outside of any registry. It cannot convert nested objects."""

    def objects_of(url: str) -> Kind:
        kind = Kind("O", object)
        kind.url = url
        return kind

    return _read_property(SchemaLine(name, expression, "", 0), name, "", objects_of)


def _split_key(key: str) -> tuple[int | None, str, str]:
    """Split the key of a property into its number, its name and its index marker."""
    match = _KEY.fullmatch(key)
    ordinal, unique, name, index = match.group("ordinal", "unique", "name", "index") if match else (None, "", key, "")
    if len(index) > 3 or (unique and index):
        raise InvalidValue(f"the marker of '{key}' must be one of name*, name**, name*** and &name")
    return None if ordinal is None else int(ordinal), name.rstrip(), unique or index


def _read_property(entry: SchemaLine, name: str, index: str, objects_of: ObjectsOf) -> Property:
    _check_name(name)
    if read_expression(entry.value).type.endswith(_OBJECTS):
        return _make_property(entry, name, index, objects_of)
    return _shared_property(entry, name, index)


@lru_cache(4096)
def _shared_property(entry: SchemaLine, name: str, index: str) -> Property:
    """Return a property that refers to no other schema. It is the same in every registry, so it is cached."""
    return _make_property(entry, name, index, None)


def _make_property(entry: SchemaLine, name: str, index: str, objects_of: ObjectsOf | None) -> Property:
    expression = read_expression(entry.value)
    kind = _make_kind(expression.type or _inferred(expression), expression, name, objects_of)
    if expression.reference and not kind.url:
        raise InvalidValue(f"a !reference needs (O) or (LO), not ({kind.name})")
    return Property(
        name=name,
        kind=kind,
        default=_read_default(kind, expression),
        reference=kind.url,
        index=index,
        unique=index == "&" or name == "name",
        expression=expression.text,
        help=" ".join(filter(None, (entry.help, expression.comment))),
        line=entry.line,
    )


def _check_name(name: str) -> None:
    if name == "id":
        raise InvalidValue("the name 'id' is reserved for the number of a stored object")
    is_python = keyword.iskeyword(name) or (name.startswith("__") and name.endswith("__"))
    if is_python or not name.isidentifier() or not name.isascii():
        raise InvalidValue(
            f"'{name}' is not a valid name: use letters, digits and _, no digit at the beginning, "
            "and no name that Python reserves, such as class or __doc__"
        )


def _make_kind(
    letters: str, expression: PropertyExpression, name: str, objects_of: ObjectsOf | None, *, listed: bool = False
) -> Kind:
    whole = expression.type
    if letters in _KINDS:
        return _KINDS[letters]
    if objects_of and letters in _OBJECTS:
        url = expression.reference or expression.default.strip().lower()
        if not url:
            raise InvalidValue(
                f"({whole.upper()}) needs the schema of its objects, as in ({whole.upper()}) !some.url.1"
            )
        return objects_of(url)
    if letters in _REFUSED:
        raise InvalidValue(f"the type ({whole}) is not supported as a field: {_REFUSED[letters]}")
    if letters in _ENUMERATIONS:
        if listed:
            raise InvalidValue("a list of enumerations is not part of the language; use (LS) or (LI)")
        names = [value.strip().strip("\"'") for value in expression.default.split(",")]
        return EnumerationKind(name.title().replace("_", ""), names)
    if letters.startswith("l") and not listed:
        element = "s" if letters in _LISTS else letters[1:].strip()
        return ListKind(_make_kind(element, expression, name, objects_of, listed=True))
    raise InvalidValue(f"there is no type ({whole}){near_miss(whole, (*_KINDS, *_ENUMERATIONS, *_OBJECTS, *_LISTS))}")


def _inferred(expression: PropertyExpression) -> str:
    """Return the letters of the type that a default without a type implies."""
    default = expression.default
    if expression.reference:
        raise InvalidValue("a !reference needs (O) or (LO)")
    if "\\n" in default:
        return "multiline"
    if expression.quoted or not default:
        return "s"
    if "." in default:
        return "f"
    if default.lower() in ("true", "false"):
        return "b"
    if default.replace(" ", "") == "[]":
        return "ls"
    if default.isascii() and default.isdigit():
        return "i"
    raise InvalidValue(f"'{default}' needs a type, as in: {default} (S)")


def _read_default(kind: Kind, expression: PropertyExpression) -> Value:
    """Return the default of a property; for ``(E)``, and for objects without ``!``, the text has another meaning."""
    text = expression.default.strip()
    if expression.parted and not isinstance(kind, EnumerationKind | ListKind):
        raise InvalidValue(f"the default {text} has quotes inside quotes")
    if isinstance(kind, EnumerationKind) or (kind.url and not expression.reference):
        text = ""
    try:
        default = kind.read_default(text) if text else UNSET
    except InvalidValue as refusal:
        raise InvalidValue(f"the default {refusal}") from refusal
    return kind.empty() if default is UNSET else default


@lru_cache(4096)
def read_expression(text: str) -> PropertyExpression:
    """Split an expression into its parts; ``#``, ``!`` and parentheses in quotes are text."""
    parts = _PARTS.match(text)
    assert parts is not None  # noqa: S101  (every part may be empty)
    rest = text[parts.end() :].strip()
    if parts.end() == parts.end("default") and rest[:1] in ("'", '"'):
        raise InvalidValue(f"a {rest[0]} is not closed")
    if rest and not rest.startswith("#"):
        raise InvalidValue(f"'{rest}' is neither a type, nor a !reference, nor a # comment")
    if parts["mark"] and not parts["reference"]:
        raise InvalidValue("a ! needs the url of a schema after it")
    default = parts["default"].strip()
    quoted = default[:1] in ("'", '"')
    whole = quoted and len(default) > 1 and default.find(default[0], 1) == len(default) - 1
    return PropertyExpression(
        default=default[1:-1] if whole else default,
        quoted=quoted,
        parted=quoted and not whole,
        type=(parts["type"] or "").strip().lower(),
        reference=(parts["reference"] or "").strip("\"'").lower(),
        comment=rest[1:].strip(),
        text=text[: parts.end()].strip(),
    )
