"""A schema: its properties, the type of its objects, and conversions between objects, values and bytes."""

import json
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Literal

import msgpack  # type: ignore[import-untyped]  # the library carries no types
import msgspec

from ..common.words import shown
from ..errors import InputError
from ._conversion import MAXIMUM_DEPTH, Conversion, InvalidValue, Value, check_size, closest_field, field_name
from ._kinds import ID, Kind, run_hook, show_unchanged
from ._property import Property
from ._structs import StructType, is_secret, make_struct, read_origin, set_origin

_ENCODER = msgspec.msgpack.Encoder()
_JSON = json.JSONEncoder(ensure_ascii=False, allow_nan=False)
_DUMP_ERRORS = (msgspec.MsgspecError, TypeError, ValueError, OverflowError, AttributeError, RecursionError, OSError)
"""The errors of dumping an object that became invalid because it was changed in place."""


@dataclass(kw_only=True, eq=False, repr=False)
class Schema:
    """One version of a data schema, which validates, encodes and decodes its objects. `Registry` creates it.

    Methods that take an object also take any value that `convert` accepts, and raise `InputError` for others.
    """

    url: str  # its name, in lower case
    md5: str  # its identity, the same in every 3Bot (``docs/reference/schema.md``, "Versions")
    text: str  # the text whose md5 is taken
    help: str = ""  # the comments at its url
    directives: dict[str, str]  # its ``@name = value`` lines other than the url, the values as text
    properties: tuple[Property, ...]  # in the order of the text
    source: str  # the name of the file or text it comes from
    line: int = 0  # the line of its url there, from 1; 0 if there is none
    has_id: bool = field(default=False, init=False)  # whether its objects are documents, which can have an ``id``
    is_storable: bool = field(default=False, init=False)  # whether it is a model of a package
    is_part: bool = field(default=False, init=False)  # whether it is such a model, and another one refers to it
    maker: StructMaker
    clock: Callable[[], int] | None

    @cached_property
    def _kinds(self) -> dict[str, Kind]:
        """The types of the fields. The registry sets `has_id` before it is read."""
        kinds = {member.name: member.kind for member in self.properties}
        return kinds | {"id": ID} if self.has_id else kinds

    @cached_property
    def _converters(self) -> list[tuple[str, Callable[[Value], Value]]]:
        """The fields that people read in another form, each with the function that converts it."""
        return [(name, kind.shows) for name, kind in self._kinds.items() if kind.shows is not show_unchanged]

    @cached_property
    def _hidden(self) -> list[str]:
        """The fields that are not for display."""
        return [name for name in self._kinds if name.endswith("_")]

    @cached_property
    def _helps(self) -> dict[str, str]:
        """The help texts of the fields, and of the fields of the objects in them."""
        texts = dict.fromkeys(self._kinds, "") | {member.name: member.help for member in self.properties}
        for outer in self.properties:
            if isinstance(outer.kind, ObjectKind):
                texts |= {f"{outer.name}.{inner.name}": inner.help for inner in outer.kind.schema.properties}
        return texts

    def __repr__(self) -> str:
        return f"<Schema {self.url} {self.md5[:8]}>"

    @property
    def type(self) -> StructType:
        """The type of its objects: an attribute for each property, and ``id`` last if it has one."""
        return self.maker.of(self).type

    def new(self, /, **fields: object) -> Value:
        """Create an object with new defaults, and with some properties, which are converted as by `convert`."""
        return self.convert(fields)

    def convert(
        self,
        value: object,
        *,
        path: str = "",
        unknown: Literal["refuse", "ignore"] = "refuse",
        now: int | None = None,
        relative_dates: bool = True,
        parsed: bool = False,
        call: str = "",
    ) -> Value:
        """Create an object from a value, and report all validation errors at once.

        Arguments:
            value: a mapping of JSON data, or an object of this schema; neither is changed.
            path: the path of the value if it is a part of another one, for the paths of errors.
            unknown: ``refuse`` or ``ignore`` fields that the schema does not have.
            now: the Unix time that relative dates (``+4h``) count from; the registry's clock by default.
            relative_dates: whether to accept dates that count from now, and floats. No signed text can have them.
            parsed: whether the value was parsed from text. It then has no shared parts, and `check_size` is skipped.
            call: the call whose arguments the value has. Errors name it instead of the url, which callers do not know.

        Raises:
            InputError: with every validation error in ``errors``, each with its path.
        """
        if not parsed:
            check_size(value, path=path)
        own = self.maker.of(self)
        if own.is_plain and not (own.has_parts and unknown == "ignore"):  # msgspec is fast, and most data is valid
            try:
                plain = self._without_unknown(value) if unknown == "ignore" else value
                return own.convert(msgpack.packb(plain, strict_types=True))
            except (InvalidValue, *_DUMP_ERRORS):
                pass  # the reader accepts more spellings, and finds every error
        clock = (self.clock if now is None else lambda: now) if relative_dates else None
        conversion = Conversion(unknown=unknown, clock=clock, call=call)
        conversion.takes_moments = relative_dates
        made = conversion.part(self.read_object, value, path)
        if conversion.problems:
            raise InputError.of(conversion.problems)
        return made

    def _without_unknown(self, value: object) -> object:
        """Return a value without unknown fields at its top, such as the ``options`` of a signed text."""
        if type(value) is not dict:
            return value
        return {name: part for name, part in value.items() if name in self._kinds}

    def read_object(self, value: object, conversion: Conversion, place: str) -> Value:
        """Create an object within a conversion, which records the errors of its fields under the path ``place``."""
        fields = self._fields_of(value)
        if self.is_part and conversion.unknown == "ignore" and isinstance(value, Mapping):
            fields = _drop_foreign_id(fields, is_nested=conversion.depth > 0)
        if conversion.depth >= MAXIMUM_DEPTH:
            raise InvalidValue(f"must not be nested more than {MAXIMUM_DEPTH} deep")
        conversion.depth += 1
        values = {member.name: member.kind.draw() for member in self.properties if member.kind.draws}
        quotes = conversion.quotes
        for name, part in fields.items():
            kind = self._kinds.get(name)
            if kind and (part is None or part is msgspec.UNSET):
                continue
            conversion.quotes = quotes and not is_secret(name)
            read, given = (kind.read, part) if kind else (self._read_unknown, name)
            converted = conversion.part(read, given, f"{place}.{field_name(name)}")
            if converted is not msgspec.UNSET:
                values[str(name)] = converted
        conversion.quotes = quotes
        conversion.depth -= 1
        made = self.type(**values)
        if self.is_storable:
            set_origin(made, read_origin(value))
        return made

    def _fields_of(self, value: Value) -> Mapping[Any, object]:
        schema = getattr(type(value), "__schema__", None)
        if isinstance(schema, Schema):
            if schema.url != self.url:
                raise InvalidValue(f"must be an object of {self.url}, not of {schema.url}")
            return msgspec.structs.asdict(value)
        if not isinstance(value, Mapping):
            raise InvalidValue("must be an object", f", not {shown(value)}")
        return value

    def guess_field(self, name: object) -> str:
        """Return the field that an unknown name probably means, or an empty string."""
        return closest_field(field_name(name), self._helps)

    def _read_unknown(self, name: object, conversion: Conversion, _path: str) -> Value:
        if conversion.unknown == "refuse":
            guess = self.guess_field(name)
            is_argument = conversion.call and conversion.depth == 1
            what = f"an argument of {conversion.call}" if is_argument else f"a field of {self.url}"
            raise InvalidValue(f"is not {what}" + (f"; did you mean '{guess}'?" if guess else ""))
        return msgspec.UNSET

    def encode(self, obj: Value) -> bytes:
        """Return an object as MessagePack, the stored form: a map in the order of the schema."""
        return self._dumped(obj, _ENCODER.encode)

    def decode(self, data: bytes) -> Value:
        """Decode an object from its stored form.

        Missing properties get their default. Data of removed properties is left out.
        """
        decode = self.maker.of(self).decode
        try:
            try:
                return decode(data)
            except msgspec.ValidationError:  # the data may have a removed property
                return decode(_ENCODER.encode(self._without_removed(msgspec.msgpack.decode(data))))
        except (ValueError, RecursionError, TypeError) as error:  # old versions of msgspec raise errors of Python
            message, _, path = str(error).partition(" - at `$")
            path = path.removeprefix(".").removesuffix("`")
            raise InputError(f"the bytes are not a {self.url}: {message}", path=path) from error

    def _without_removed(self, stored: Value) -> Value:
        """Return stored data without removed properties, also in the objects in it."""
        if isinstance(stored, list):
            return [self._without_removed(item) for item in stored]
        if not isinstance(stored, dict):
            return stored
        kinds = {name: getattr(kind, "element", kind) for name, kind in self._kinds.items()}
        return {
            name: kind.schema._without_removed(stored[name]) if isinstance(kind, ObjectKind) else stored[name]  # noqa: SLF001
            for name, kind in kinds.items()
            if name in stored
        }

    def to_dict(self, obj: Value) -> dict[str, Value]:
        """Return an object as JSON data in the order of the schema.

        Enumerations are numbers, bytes are base64, ``id`` comes last if it is set.
        """
        plain: dict[str, Value] = self._dumped(obj, msgspec.to_builtins)
        return plain

    def to_json(self, obj: Value) -> str:
        """Return an object as the JSON text that customers sign, with the separators ``", "`` and ``": "``."""
        return self._dumped(obj, _json_text)

    def to_human(self, obj: Value) -> dict[str, Value]:
        """Return an object as data for people.

        Enumerations are names, dates are ISO text in UTC, bytes are hex, and unset values are None. Names that end in
        ``_`` are left out, as they are not for display.
        """
        return self._dumped(obj, self.show_object)

    def _dumped[Dump: (dict[str, Any], str, bytes)](self, obj: Value, dump: Callable[[Value], Dump]) -> Dump:
        if type(obj) is not self.type:
            obj = self.convert(obj)
        try:
            return dump(obj)
        except _DUMP_ERRORS:
            return dump(self.convert(obj))

    def show_object(self, obj: Value) -> dict[str, Value]:
        """Return an object as `to_human` does, without checking it first."""
        is_own = obj.__schema__ is self  # a nested object can be of an earlier version of its schema
        fields = msgspec.structs.asdict(obj) if is_own else {name: getattr(obj, name) for name in self._kinds}
        for name, show in self._converters:
            fields[name] = show(fields[name])
        for name in self._hidden:
            del fields[name]
        if fields.get("id") is msgspec.UNSET:
            del fields["id"]
        return fields

    def assign(self, obj: Value, name: str, value: object) -> None:
        """Set an attribute of an object to a value, which is converted as by `convert`."""
        if name in self._kinds:
            value = getattr(self.convert({name: value}), name)
        elif name == "id":
            reason = "another schema refers to it, or it belongs to a call"
            raise AttributeError(f"{self.url} has no id, as {reason}; declare a property for the number")
        elif self.is_storable:  # its objects have a ``__dict__`` for their origin
            raise AttributeError(f"'{type(obj).__name__}' object has no attribute '{name}'")
        if name == "id":
            set_origin(obj, "")
        msgspec.Struct.__setattr__(obj, name, value)


class ObjectKind(Kind):
    """The schema type ``O``: a nested object of another schema."""

    def __init__(self, lookup: Callable[[str], Schema], url: str) -> None:
        super().__init__("O", object, None, shows=lambda value: lookup(url).show_object(value))
        self.url = url
        self._lookup = lookup

    @property
    def schema(self) -> Schema:
        """The newest version of that schema."""
        return self._lookup(self.url)

    def read(self, value: object, conversion: Conversion, place: str) -> Value:
        return self.schema.read_object(value, conversion, place)

    def read_default(self, text: str) -> Value:
        raise InvalidValue("cannot be combined with a reference", f": {shown(text)}")


@dataclass(eq=False)
class CompiledType:
    """The ``msgspec.Struct`` class that was generated for a schema, and its MessagePack decoders."""

    type: StructType
    is_plain: bool = False  # whether msgspec can convert to it: no random defaults, and no loops
    has_parts: bool = False  # whether `Schema.is_part` is true of it, or of a type in it

    @cached_property
    def decode(self) -> Callable[[bytes], Any]:
        """Decodes an object from its stored form."""
        return msgspec.msgpack.Decoder(self.type).decode

    @cached_property
    def convert(self) -> Callable[[bytes], Any]:
        """Converts MessagePack from a client to an object."""
        return msgspec.msgpack.Decoder(self.type, dec_hook=run_hook).decode


class StructMaker:
    """Generates the ``msgspec.Struct`` class of a data schema on first use. The class refuses unknown fields."""

    def __init__(self, lookup: Callable[[str], Schema], reduce: Callable[[Value], object]) -> None:
        self._lookup = lookup
        self._reduce = reduce  # pickles an object
        self._lock = threading.RLock()
        self._made: dict[str, CompiledType] = {}

    def forget(self) -> None:
        """Drop all types, as they may refer to a schema that was replaced."""
        with self._lock:
            self._made.clear()

    def of(self, schema: Schema) -> CompiledType:
        """Return the type of a schema."""
        made = self._made.get(schema.md5)
        if made is None:
            with self._lock:
                new: dict[str, CompiledType] = {}
                made = self._make(schema, new)
                self._made |= new
        return made

    def _make(self, schema: Schema, new: dict[str, CompiledType]) -> CompiledType:
        """Create a type and those that it refers to. Annotations have their names, as references can be circular."""
        known = self._made.get(schema.md5) or new.get(schema.md5)
        if known:
            return known
        targets = {member.name: self._lookup(member.reference) for member in schema.properties if member.reference}
        names = {name: f"__type_{target.md5}__" for name, target in targets.items()}
        members = {
            "__schema__": schema,
            "__doc__": schema.help or None,
            "__setattr__": lambda made, name, value: schema.assign(made, name, value),
            "__reduce__": lambda made: self._reduce(made),
        }
        made = new[schema.md5] = CompiledType(
            make_struct(
                schema.url, schema.properties, names, members, has_id=schema.has_id, has_origin=schema.is_storable
            )
        )
        parts = {names[name]: self._make(target, new) for name, target in targets.items()}
        for name, part in parts.items():
            setattr(made.type, name, part.type)
        is_drawn = any(member.kind.draws for member in schema.properties)
        made.is_plain = not is_drawn and all(part.is_plain for part in parts.values())
        made.has_parts = schema.is_part or any(part.has_parts for part in parts.values())
        return made


def _drop_foreign_id(fields: Mapping[Any, object], *, is_nested: bool) -> Mapping[Any, object]:
    """Return the data of a part without an id of another service. Only a number at the top can be one of ours."""
    if not is_nested and str(fields.get("id")).isdecimal():
        return fields
    return {name: value for name, value in fields.items() if name != "id"}


def _json_text(obj: Value) -> str:
    text = _JSON.encode(msgspec.to_builtins(obj))
    text.encode()  # fails for a lone surrogate, which no other program could read
    return text


def schema_of(obj: Value) -> Schema:
    """Return the schema of an object. Raises `InputError` for anything else."""
    schema = getattr(type(obj), "__schema__", None)
    if not isinstance(schema, Schema):
        raise InputError(f"must be an object of a schema, not {shown(obj)}")
    return schema


def to_dict(obj: Value) -> dict[str, Value]:
    """Return an object as JSON data; see `Schema.to_dict`."""
    return schema_of(obj).to_dict(obj)


def to_json(obj: Value) -> str:
    """Return an object as JSON text; see `Schema.to_json`."""
    return schema_of(obj).to_json(obj)


def to_human(obj: Value) -> dict[str, Value]:
    """Return an object as data for people; see `Schema.to_human`."""
    return schema_of(obj).to_human(obj)
