"""Reads the ``data_reservation`` and ``json`` that a client sends, and creates the ``json`` if it is missing."""

import json
from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import zip_longest
from typing import Any, NamedTuple, cast

import msgspec

from ... import rules
from ...common.request_limits import MAX_ENTRIES, check_arguments
from ...common.words import brief
from ...errors import InputError, Problem
from ...rules import Data, ExtraFields, KnownEntries, Reservation, Settings
from ...schema import Registry, Schema
from ..runtime._context import Context


class Submission(NamedTuple):
    """The parsed data that a client sent in a registration or a revision, with its validation errors."""

    data: Data
    extras: ExtraFields
    problems: Sequence[Problem]  # validation errors that do not stop the other checks
    signed: Mapping[str, Any] | None  # the parsed ``json``; None if the client sent none


class Problems(list[Problem]):
    """Collects the validation errors of ``with`` blocks, and continues after each block."""

    def __enter__(self) -> None:
        """Begin a block."""

    def __exit__(self, _kind: object, error: object, _where: object) -> bool:
        """Collect the validation errors of the block."""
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
        signed = _STRICT.decode(text)
    except (ValueError, RecursionError) as error:
        raise InputError.of([Problem("is not JSON text", path="json")]) from error
    if len(text) > MAX_ENTRIES:  # a shorter text has no list that is too long
        check_arguments({"json": signed}, settings.maximum_request_values)
    return signed


def read_submission(context: Context, sent: object, text: str) -> Submission:
    """Read ``data_reservation`` and ``json``. If there is a json text, it counts, as it is signed."""
    sent, in_data = rules.split_extras(sent)
    try:
        data, problems, signed = _read_data(context, sent, text)
    except InputError as error:
        if text or not (more := rules.read_extras(None, in_data)[1]):
            raise
        raise InputError.of([*error.problems, *more]) from error
    extras, more = rules.read_extras(signed, in_data)
    return Submission(data, extras, problems + more, signed)


def text_of(context: Context, submission: Submission) -> str:
    """Return the text for the customer to sign, if the client sent none."""
    return rules.append_extras(
        context.documents.data.to_json(cast("msgspec.Struct", submission.data)), submission.extras
    )


def _read_data(context: Context, sent: object, text: str) -> tuple[Data, list[Problem], Mapping[str, Any] | None]:
    """Return the data, an error if ``json`` and ``data_reservation`` differ, and the parsed ``json``."""
    model = context.documents.data
    path = "data_reservation"
    now = context.clock()
    if not text:
        return cast("Data", model.convert({} if sent is None else sent, path=path, now=now)), [], None
    problems = Problems()
    unsigned = None
    signed: Any = None
    with problems:
        signed = _read_json(text, context.settings)
        problems += rules.check_unknown_workloads(signed, model.type.__struct_fields__)
    if sent is not None and sent != signed:  # mostly they are the same, so one of them is enough
        with problems:
            unsigned = model.convert(_known_fields(context.registry, model, sent, signed), path=path, now=now)
    InputError.raise_if_any(problems)
    try:
        # Existing clients sign unknown fields. Relative dates would make a signature valid forever.
        data = model.convert(signed, path="json", unknown="ignore", relative_dates=False, parsed=True)
    except InputError:
        if sent is not None:  # report an error that is in both with its path in the data
            model.convert(_known_fields(context.registry, model, sent, signed), path=path, now=now)
        raise
    if unsigned is None or unsigned in (model.type(), data):
        return cast("Data", data), [], signed
    return (
        cast("Data", data),
        [Problem(rules.DIFFERS_FROM_JSON, path=f"{path}.{rules.same_data(unsigned, data)}")],
        signed,
    )


def _known_fields(registry: Registry, model: Schema, sent: object, signed: object) -> object:
    """Remove fields that the model does not have, if the signed text has them at the same path.

    Existing clients send such fields. As they are signed, they are not typos.
    """
    if isinstance(sent, list | tuple) and isinstance(signed, list):
        return [_known_fields(registry, model, *pair) for pair in zip_longest(sent, signed[: len(sent)])]
    if not isinstance(sent, Mapping) or not isinstance(signed, Mapping):
        return sent
    models = {field.name: field.reference for field in model.properties}
    return {
        name: _known_fields(registry, registry.get(models[name]), value, signed.get(name))
        if models.get(name)
        else value
        for name, value in sent.items()
        if name in models or name not in signed
    }


def read_metadata(value: object, settings: Settings) -> str:
    """Return the customer's own notes on a reservation, which can be any string; null is an empty one."""
    if value is None:
        return ""
    try:
        size = len(str.encode(value))  # type: ignore[arg-type]  # a wrong type raises an error
    except (TypeError, UnicodeEncodeError) as error:
        raise InputError.of([Problem("must be a text", path="metadata")]) from error
    too_large = rules.check_document_size(size, settings, what="the text", path="metadata")
    InputError.raise_if_any([*too_large, *rules.check_private_keys(value, "metadata")])
    return cast("str", value)


def look_up(context: Context, reservation: Reservation, submission: Submission) -> KnownEntries:
    """Return the entries of phonebook and directory for a reservation."""
    wanted = rules.needs(reservation, submission.extras.options, submission.extras.sites)
    settings = context.settings
    # Too many users are refused anyway, so they are not looked up.
    is_sane = len(wanted.tids) <= 1 + 2 * settings.maximum_signers + settings.maximum_workloads
    known = context.parties(wanted.tids if is_sane else (), wanted.node_ids)
    return msgspec.structs.replace(known, needs=wanted, keys=known.keys if is_sane else dict.fromkeys(wanted.tids, b""))
