"""Reads what a registration orders, from its signed text or its data, and makes the text if it has none."""

import json
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import zip_longest
from typing import Any, NamedTuple, cast

import msgspec

from .. import rules
from ..errors import InputError, Problem
from ..rules import Data, Options, Price, Settings, Sites
from ..schema import Registry, Schema, brief
from ._context import Context

_LISTS: Mapping[str, Callable[[object], tuple[Any, list[Problem]]]] = {
    "options": rules.read_options,
    "publish": rules.read_sites,
}
"""The lists beside the model, each with the function that reads it."""
_DIFFERS = "differs from the json text, which is signed; leave out json to order something else"


class Ordered(NamedTuple):
    """What a registration orders."""

    data: Data
    options: Options = ()
    problems: Sequence[Problem] = ()  # mistakes that do not stop the other checks
    signed: Mapping[str, Any] | None = None  # what the ``json`` says, if it was sent
    name: str = ""
    sites: Sites = ()


class Problems(list[Problem]):
    """Collects the mistakes of ``with`` blocks, and continues after each block."""

    def __enter__(self) -> None:
        """Begin a block."""

    def __exit__(self, _kind: object, error: object, _where: object) -> bool:
        """Collect the mistakes of the block."""
        if isinstance(error, InputError):
            self += error.problems
        return isinstance(error, InputError)


def _object(pairs: list[tuple[str, object]]) -> dict[str, object]:
    fields = dict(pairs)
    if len(fields) != len(pairs):
        ((twice, _),) = Counter(name for name, _ in pairs).most_common(1)
        message = f"has the field {brief(twice, 40)!r} twice in one object, which is ambiguous"
        raise InputError.of([Problem(message, path="json")])
    return fields


def _refuse_constant(word: str) -> None:
    """Refuse NaN and Infinity, which are not JSON, but Python accepts them."""
    raise ValueError(word)


_STRICT = json.JSONDecoder(parse_constant=_refuse_constant, object_pairs_hook=_object)


def _read_json(text: str, settings: Settings) -> object:
    """Parse the signed text strictly, so that every program that verifies the signature reads the same."""
    InputError.raise_if_any([*rules.check_json(text), *rules.check_document_size(len(text), settings)])
    try:
        return _STRICT.decode(text)
    except (ValueError, RecursionError) as error:
        raise InputError.of([Problem("is not JSON text", path="json")]) from error


def with_prices(text: str, prices: Sequence[Price]) -> str:
    """Add prices to the text that the customer signs. Programs that do not know them ignore them."""
    listed = [
        {"farm": each.farm_id, "amount": each.amount, "currency": each.currency, "account": each.account}
        for each in prices
    ]
    return _with_field(text, "prices", listed)


def text_of(context: Context, ordered: Ordered) -> str:
    """Return the text that the customer signs, for a registration without one."""
    text = context.documents.data.to_json(cast("msgspec.Struct", ordered.data))
    text = _with_field(text, "options", msgspec.to_builtins(ordered.options)) if ordered.options else text
    text = _with_field(text, "publish", msgspec.to_builtins(ordered.sites)) if ordered.sites else text
    return _with_field(text, "name", ordered.name)


def _with_field(text: str, name: str, value: object) -> str:
    return f'{text[:-1]}, "{name}": {json.dumps(value)}}}' if value else text


def read_order(context: Context, sent: object, text: str) -> Ordered:
    """Read ``data_reservation`` and ``json``. If there is a json text, it counts, as it is signed."""
    name = None
    if isinstance(sent, Mapping) and "name" in sent:
        name, sent = sent["name"], {field: value for field, value in sent.items() if field != "name"}
    ordered = _read_workloads(context, sent, text)
    if ordered.signed is None:
        problems = rules.check_name(name, "data_reservation.name") if name else []
    else:
        problems = [Problem(_DIFFERS, "data_reservation.name")] if name and name != ordered.signed.get("name") else []
        name = ordered.signed.get("name")
    if not (name or problems):
        return ordered
    return ordered._replace(name=str(name) if rules.is_name(name) else "", problems=[*ordered.problems, *problems])


def _read_workloads(context: Context, sent: object, text: str) -> Ordered:
    """Read the data, and the lists beside it."""
    beside = {name: sent[name] for name in _LISTS if name in sent} if isinstance(sent, Mapping) else {}
    if beside and isinstance(sent, Mapping):
        sent = {name: value for name, value in sent.items() if name not in beside}
    try:
        data, problems, signed = _read_data(context, sent, text)
    except InputError as error:
        if text or not (more := [each for name, listed in beside.items() for each in _LISTS[name](listed)[1]]):
            raise
        raise InputError.of([*error.problems, *more]) from error
    options, sites = (_read_list(name, beside.get(name), signed, problems) for name in _LISTS)
    return Ordered(data, options, problems, signed, sites=sites)


def _read_list(name: str, beside: object, signed: Mapping[str, Any] | None, problems: list[Problem]) -> Any:  # noqa: ANN401 - of `_LISTS`
    """Return a list of the signed text, or without one, that of ``data_reservation``. Add its mistakes."""
    read, listed = _LISTS[name], beside if signed is None else signed.get(name)
    if listed is None and beside is None:
        return ()
    entries, mistakes = read(listed if signed is None or rules.is_about_workloads(listed) else None)
    if beside and beside != listed and read(beside) != (entries, mistakes):
        problems.append(Problem(_DIFFERS, f"data_reservation.{name}"))
    problems += mistakes
    return entries


def _read_data(context: Context, sent: object, text: str) -> tuple[Data, list[Problem], Mapping[str, Any] | None]:
    """Return the data, a mistake if ``json`` and ``data_reservation`` differ, and what ``json`` says."""
    model, path, now = context.documents.data, "data_reservation", context.clock()
    if not text:
        return cast("Data", model.convert({} if sent is None else sent, path=path, now=now)), [], None
    problems, beside = Problems(), None
    signed: Any = None
    with problems:
        signed = _read_json(text, context.settings)
        problems += _unknown_workloads(model, signed)
    if sent is not None and sent != signed:  # mostly they are the same, so one of them is enough
        with problems:
            beside = model.convert(_known_fields(context.registry, model, sent, signed), path=path, now=now)
    InputError.raise_if_any(problems)
    try:
        # Existing clients sign unknown fields. Relative dates would make a signature valid forever.
        data = model.convert(signed, path="json", unknown="ignore", relative_dates=False, parsed=True)
    except InputError:
        if sent is not None:  # report a mistake that is in both with its path in the data
            model.convert(_known_fields(context.registry, model, sent, signed), path=path, now=now)
        raise
    if beside is None or beside in (model.type(), data):
        return cast("Data", data), [], signed
    return cast("Data", data), [Problem(_DIFFERS, path=f"{path}.{rules.same_data(beside, data)}")], signed


def _unknown_workloads(model: Schema, signed: Mapping[str, Any]) -> Iterator[Problem]:
    """Find lists of workloads that the model does not have, such as gateways: nobody would run what is paid for."""
    for name in sorted(signed.keys() - model.type.__struct_fields__ - _LISTS.keys()):
        entries = signed[name] if isinstance(signed[name], list) else ()
        if any(isinstance(each, Mapping) and "workload_id" in each for each in entries):
            yield Problem("this grid has no workloads of this kind; order without them", f"json.{brief(name, 40)}")


def _known_fields(registry: Registry, model: Schema, sent: object, signed: object) -> object:
    """Remove fields that the model does not have, if the signed text has them at the same place.

    Existing clients send such fields. As they are signed, they are not typing mistakes.
    """
    if isinstance(sent, list | tuple) and isinstance(signed, list):
        return [_known_fields(registry, model, *pair) for pair in zip_longest(sent, signed[: len(sent)])]
    if not isinstance(sent, Mapping) or not isinstance(signed, Mapping):
        return sent
    models = {each.name: each.reference for each in model.properties}
    return {
        name: _known_fields(registry, registry.get(models[name]), value, signed.get(name))
        if models.get(name)
        else value
        for name, value in sent.items()
        if name in models or name not in signed
    }
