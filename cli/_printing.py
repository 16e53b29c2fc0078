"""Prints objects of the models for people: names, dates in UTC, no unset fields and no secrets.

``docs/shell.md`` lists what is masked. Only the text is masked: the attributes of the object and the JSON of the
command line have the full values.
"""

from collections.abc import Iterator, Mapping
from typing import Any, get_args, get_type_hints

import msgspec

from ..errors import InputError, printable
from ..schema import MASK, Property, Schema, is_secret, schema_of, to_human
from ._text import NOT_SET, Column, Look, columns_of, duration, on_screen, paint, plain, table

UNSET: tuple[object, ...] = (None, "", [], {}, b"", NOT_SET)
SIGNATURES = frozenset({"customer_signature", "signature"})
SIGNATURE_SHOWN = 16
INDENT = "  "
LONGEST_LABEL = 24  # longer names do not widen the column


class Shown(str):
    """A text that a prompt shows as it is, in colours."""

    __slots__ = ()

    def __repr__(self) -> str:
        return plain(self)

    def __str__(self) -> str:  # for `print`
        return on_screen(self)

    def __pt_repr__(self) -> Any:  # noqa: ANN401 - ptpython calls it
        from prompt_toolkit.formatted_text import ANSI

        return ANSI(self)


def describe(value: object) -> str | None:
    """Return an object of a schema, or a list of them, as text; None for anything else.

    A reply whose only field is a list is shown as that list.
    """
    schema, rows = _schema_behind(value), value
    if schema is not None:
        held = [getattr(value, name) for name in schema.type.__struct_fields__]
        rows = held[0] if len(held) == 1 else None
        if rows == []:
            return paint(Look.DIM, "nothing there")
    if isinstance(rows, list) and len(kinds := {_schema_behind(row) for row in rows}) == 1 and None not in kinds:
        columns = columns_of(rows[0])
        return table(columns, rows) if columns else "\n".join(map(_one, rows))
    return None if schema is None else _one(value if type(value) is schema.type else schema.convert(value))


def describe_mapping(document: Mapping[str, Any]) -> str:
    """Return plain data as text, by the same rules."""
    return "\n".join(_mapping(document, ""))


def fields(model: object) -> Shown:
    """Explain the fields of a model, which is a class or an object of one: ``fields(Reservation)``."""
    schema = getattr(model, "__schema__", None)
    if not isinstance(schema, Schema):
        raise InputError("fields explains a class of the models or an object of one, as fields(Reservation)")
    hints = get_type_hints(schema.type, localns=dict(vars(schema.type)))
    columns = (
        Column("field", lambda field: field.name),
        Column("type", lambda field: _type_name(hints[field.name])),
        Column("what it is", _help_of),
    )
    heading = f"{paint(Look.HEADING, schema.type.__name__)}  {paint(Look.DIM, schema.url)}"
    return Shown("\n".join(part for part in (heading, schema.help, table(columns, schema.properties)) if part))


def _type_name(annotation: Any) -> str:  # noqa: ANN401 - whatever a field is annotated with
    name = getattr(annotation, "__name__", str(annotation))
    inner = ", ".join(map(_type_name, get_args(annotation)))
    return f"{name}[{inner}]" if inner else name


def _help_of(field: Property) -> str:
    return "; ".join(part for part in (field.help, field.choices and f"one of {', '.join(field.choices)}") if part)


def _schema_behind(value: object) -> Schema | None:
    schema = getattr(type(value), "__schema__", None)
    return schema if isinstance(schema, Schema) else None


def _one(value: msgspec.Struct) -> str:
    document = _without_blanks(value)
    identity = document.pop("id", None)
    parts = [part for part in schema_of(value).url.split(".") if not part.isdigit()]
    noun = " ".join(parts[-2:] if parts[-1] in {"data", "request", "signature"} else parts[-1:])
    heading = paint(Look.HEADING, noun if identity is None else f"{noun} {identity}")
    return "\n".join((heading, *_mapping(document, INDENT)))


def _without_blanks(value: msgspec.Struct) -> dict[str, Any]:
    """Return the human form of an object, without inner objects that only have defaults."""
    document = dict(to_human(value))
    for name in list(document):
        held = getattr(value, name)
        if isinstance(held, msgspec.Struct):
            document[name] = None if held == schema_of(held).new() else _without_blanks(held)
        elif isinstance(held, list) and held and isinstance(held[0], msgspec.Struct):
            document[name] = [_without_blanks(item) for item in held]
    return document


def _mapping(document: Mapping[str, Any], indent: str) -> Iterator[str]:
    """Yield a line for each field that is set: first the short ones, their values in one column, then the blocks."""
    given = {printable(name): value for name, value in document.items() if value not in UNSET}
    if not given:
        yield indent + paint(Look.DIM, "nothing set")
    parts = {name: value if isinstance(value, list) else [value] for name, value in given.items()}
    blocks = [name for name, values in parts.items() if any(isinstance(value, Mapping) for value in values)]
    short = [name for name in given if name not in blocks]
    width = max((len(name) for name in short if len(name) <= LONGEST_LABEL), default=0)
    for name in short:
        yield f"{indent}{paint(Look.NAME, f'{name:{width}}')}  {_short(name, given[name])}"
    for name in blocks:
        yield indent + paint(Look.NAME, name)
        if isinstance(given[name], Mapping):
            yield from _mapping(dict.fromkeys(given[name], MASK) if is_secret(name) else given[name], indent + INDENT)
            continue
        for item in given[name]:
            first, *rest = _mapping(item, "") if isinstance(item, Mapping) else [_short(name, item)]
            yield f"{indent}{INDENT}{paint(Look.DIM, '-')} {first}"
            yield from (f"{indent}{INDENT * 2}{line}" for line in rest)


def _short(name: str, value: object) -> str:
    """Return one or several values as text, masked or shortened if necessary."""
    if isinstance(value, list):
        return ", ".join(_short(name, item) for item in value)
    if value == MASK or is_secret(name):
        return paint(Look.SECRET, MASK)
    if isinstance(value, bool):
        return "yes" if value else "no"
    if name == "duration" and isinstance(value, int):
        return f"{duration(value)} ({value} s)"
    text = str(value)
    if name == "json":
        return paint(Look.DIM, f"{len(text)} characters")
    if name in SIGNATURES and len(text) > SIGNATURE_SHOWN:
        return paint(Look.DIM, f"{printable(text[:SIGNATURE_SHOWN])}… ({len(text)} characters)")
    return printable(text)
