"""Reads and writes the fields that a signed text has beside those of the models. No other module parses them.

The models keep their md5, so newer fields travel only in the JSON text that the customer signs:

- ``name``, ``devices``, and the `RevisionHeader` of a revision
- ``options``, whose entries `read_options` reads
- ``publish``, whose entries `read_sites` reads
- ``share`` and ``missing_folders``, which are a `SharedFolders`
- ``prices``, ``grace``, ``kept``, ``replaces``, ``resume``, ``down``, ``awaits_data``, ``needs_snapshot``,
  ``delete_logs``, ``listed_names`` and ``renews_from_balance``

``docs/reference/registration.md`` describes them.
"""

import hashlib
import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from decimal import Decimal, InvalidOperation
from json import dumps
from typing import Annotated, Any

import msgspec

from ...common.words import brief
from ...errors import InputError, Problem
from ...schema import NOT_SET
from ..reservation._options import Options
from ..reservation._terms import Price, Sites
from ._option_reading import parse_json_object, read_options
from ._sites import read_sites

DIFFERS_FROM_JSON = "differs from the json text, which is signed; leave out json to order something else"
MAX_DEVICE_NAME = 60
AWAITS_DATA = "awaits_data"
NEEDS_SNAPSHOT = "needs_snapshot"
DELETE_LOGS = "delete_logs"
LISTED_NAMES = "listed_names"
RENEWS_FROM_BALANCE = "renews_from_balance"

_LISTS: Mapping[str, Callable[[object], tuple[Any, list[Problem]]]] = {"options": read_options, "publish": read_sites}
_IN_DATA = ("name", "grace", "replaces", *_LISTS)  # clients can send these in ``data_reservation``, too
_NAME = re.compile(r"[a-z0-9][a-z0-9_-]{0,62}")
_MAX_UNIX_TIME = 2**34
_Number = Annotated[int, msgspec.Meta(ge=0, lt=2**31)]
_EXPECTED = {
    "revision": "the number of this revision, 2 or more",
    "base": "the SHA-256 of the text that it changes, in hex",
    "issued": "when it was written, in Unix time",
    "delete_data": "a list of the ids of the workloads whose data can go",
}


class RevisionHeader(msgspec.Struct, frozen=True):
    """The header fields of a signed revision: its number, its base's digest, its time, and volumes to delete."""

    revision: Annotated[int, msgspec.Meta(ge=2, lt=2**31)]
    base: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{64}$")]
    issued: Annotated[int, msgspec.Meta(ge=0, lt=2**40)] = 0
    delete_data: tuple[_Number, ...] = ()


class ExtraFields(msgspec.Struct, frozen=True):
    """The fields of a reservation's signed JSON that the models do not have, such as name, options and sites."""

    name: str = ""
    options: Options = ()
    sites: Sites = ()  # the field ``publish``
    prices: Any = None  # as signed, for `check_prices`; None if the text has none
    heading: RevisionHeader | None = None  # only `parse_extras` sets it, and only for a revision
    grace: bool = False  # whether the customer asks for a grace period
    replaces: int = 0  # the reservation that this one is moved or restored from


class SharedFolders(msgspec.Struct, frozen=True):
    """The host folders that an app may mount on the customer's own server, and those it lacks after a move."""

    share: tuple[str, ...] = ()  # those that the customer shares; a later mount in one of them is shared, too
    missing_folders: Mapping[str, Mapping[str, str]] = {}  # those left on an earlier server, by service and mount point

    def list_missing(self) -> list[str]:
        """Return the folders that the app lacks since its move or its restore."""
        return sorted({folder for folders in self.missing_folders.values() for folder in folders.values()})

    def as_fields(self) -> dict[str, object]:
        """Return it as fields of a text."""
        return msgspec.structs.asdict(self)


# A text that was registered


def parse_extras(json: str) -> ExtraFields:
    """Return the extra fields of a signed text. An empty string has none. Sealed options stay sealed.

    Raises:
        InputError: the text is not a JSON object, or its ``options`` or ``publish`` cannot be read.
    """
    signed = parse_json_object(json or "{}", "json")
    extras, problems = read_extras(signed, {})
    InputError.raise_if_any(problems)
    with suppress(InputError):  # only a revision has a heading
        return msgspec.structs.replace(extras, heading=heading_of(signed))
    return extras


def options_of(json: str) -> Options:
    """Return the options of a signed text. An empty string has none. Sealed options stay sealed.

    Raises:
        InputError: the text is not a JSON object, or its options cannot be read.
    """
    options: Options = _parse_list("options", json)
    return options


def sites_of(json: str) -> Sites:
    """Return the names that a signed text publishes. An empty string has none.

    Raises:
        InputError: the text is not a JSON object, or its ``publish`` cannot be read.
    """
    sites: Sites = _parse_list("publish", json)
    return sites


def _parse_list(field: str, json: str) -> Any:  # noqa: ANN401 - of `_LISTS`
    """Return the entries of one list of a signed text; raise `InputError` with all its errors."""
    problems: list[Problem] = []
    entries = _read_list(field, parse_json_object(json or "{}", "json"), None, problems)
    InputError.raise_if_any(problems)
    return entries


def read_name(json: str) -> str:
    """Return the name of the app in a signed text; empty if it has none."""
    name = parse_json_object(json, "json").get("name")
    return str(name) if is_name(name) else ""


def read_device_labels(json: str) -> dict[str, tuple[str, int]]:
    """Return the name of each device in a signed text, and when it was added, by its public key.

    The server does not validate ``devices``. So malformed entries are left out, and a malformed time is 0.
    """
    listed = parse_json_object(json or "{}", "json").get("devices")
    if not isinstance(listed, list):
        return {}
    labels = {}
    for device in listed:
        if isinstance(device, dict) and all(isinstance(device.get(field), str) for field in ("name", "public_key")):
            added = device.get("added")
            if not isinstance(added, int) or not 0 < added < _MAX_UNIX_TIME:
                added = 0
            labels[device["public_key"]] = (device["name"][:MAX_DEVICE_NAME], added)
    return labels


def read_kept(json: str) -> dict[str, str]:
    """Return the customer's own copies of the sealed values in a signed text. Malformed entries are left out."""
    listed = parse_json_object(json or "{}", "json").get("kept")
    if not isinstance(listed, dict):
        return {}
    return {label: copy for label, copy in listed.items() if isinstance(copy, str)}


def read_resumed(json: str) -> set[int]:
    """Return the containers that a revision has stopped only for a move: the ids in its field ``resume``."""
    return _read_ids(json, "resume")


def read_down(json: str) -> set[int]:
    """Return the containers that are stopped only until the next ``up``: the ids in the field ``down``."""
    return _read_ids(json, "down") if '"down"' in json else set()


def _read_ids(json: str, field: str) -> set[int]:
    listed = parse_json_object(json or "{}", "json").get(field)
    return {number for number in listed if isinstance(number, int)} if isinstance(listed, list) else set()


def read_awaits_data(json: str) -> bool | None:
    """Return whether a text says that its app awaits its data, or has just got it; None if it says neither."""
    value = parse_json_object(json, "json").get(AWAITS_DATA) if AWAITS_DATA in json else None
    return value if isinstance(value, bool) else None


def read_renews_from_balance(json: str) -> bool:
    """Return whether an order asks to be renewed while a balance pays for it."""
    return RENEWS_FROM_BALANCE in json and parse_json_object(json, "json").get(RENEWS_FROM_BALANCE) is True


def read_needs_snapshot(json: str) -> int:
    """Return the revision that a text forbids to go on without a snapshot; 0 if it names none."""
    value = parse_json_object(json, "json").get(NEEDS_SNAPSHOT) if NEEDS_SNAPSHOT in json else 0
    return value if type(value) is int else 0


def read_deleted_logs(json: str) -> list[str]:
    """Return the logs of databases that a revision may delete, each as ``SERVICE:PATH``."""
    return _read_strings(json, DELETE_LOGS)


def read_listed_names(json: str) -> list[str]:
    """Return those of the public names that a Compose file has listed."""
    return _read_strings(json, LISTED_NAMES)


def _read_strings(json: str, field: str) -> list[str]:
    listed = parse_json_object(json, "json").get(field) if field in json else None
    if not isinstance(listed, list):
        return []
    return [label for label in listed if isinstance(label, str)]


def read_sharing(json: str) -> SharedFolders:
    """Return the shared and the missing folders of a signed text. Fields of another form can be a client's own."""
    try:
        sharing = msgspec.convert(parse_json_object(json or "{}", "json"), SharedFolders)
    except msgspec.ValidationError:
        return SharedFolders()
    is_absolute = all(folder.startswith("/") for folder in (*sharing.share, *sharing.list_missing()))
    return sharing if is_absolute else SharedFolders()


def digest_of(json: str) -> str:
    """Return the SHA-256 of a signed text in hex, which the next revision names as its ``base``."""
    return hashlib.sha256(json.encode()).hexdigest()


# A text that a client sends


def split_extras(sent: object) -> tuple[object, Mapping[str, object]]:
    """Split a ``data_reservation`` as it was sent into the fields of the model, and the extra ones."""
    if not isinstance(sent, Mapping):
        return sent, {}
    extras = {field: sent[field] for field in _IN_DATA if field in sent}
    if not extras:
        return sent, {}
    return {field: value for field, value in sent.items() if field not in extras}, extras


def read_extras(signed: Mapping[str, Any] | None, in_data: Mapping[str, object]) -> tuple[ExtraFields, list[Problem]]:
    """Read the extra fields of a registration or a revision, and return them with all validation errors.

    ``signed`` is the parsed text, or None if the client sent none. ``in_data`` is from `split_extras`. If there is a
    text, it counts, and ``in_data`` has to agree with it.
    """
    problems: list[Problem] = []
    name = in_data.get("name")
    options = _read_list("options", signed, in_data.get("options"), problems)
    sites = _read_list("publish", signed, in_data.get("publish"), problems)
    if signed is None:
        if name:
            problems += check_name(name, "data_reservation.name")
        prices = None
    else:
        if name and name != signed.get("name"):
            problems.append(Problem(DIFFERS_FROM_JSON, "data_reservation.name"))
        name = signed.get("name")
        prices = signed.get("prices")
    valid_name = str(name) if is_name(name) else ""
    grace = _read_grace(signed, in_data, problems)
    replaces = _read_replaces(signed, in_data, problems)
    return ExtraFields(valid_name, options, sites, prices, grace=grace, replaces=replaces), problems


def _read_replaces(signed: Mapping[str, Any] | None, in_data: Mapping[str, object], problems: list[Problem]) -> int:
    """Return the id in ``replaces``, or 0. Any other signed value can be a client's own. Add errors to ``problems``."""
    sent = in_data.get("replaces")
    value = sent if signed is None else signed.get("replaces")
    if sent and sent != value:
        problems.append(Problem(DIFFERS_FROM_JSON, "data_reservation.replaces"))
    if type(value) is int and 0 <= value < NOT_SET:
        return value
    if signed is None and sent is not None:
        problems.append(Problem("must be the id of a reservation", "data_reservation.replaces"))
    return 0


def _read_grace(signed: Mapping[str, Any] | None, in_data: Mapping[str, object], problems: list[Problem]) -> bool:
    """Return whether a text asks for grace. Any value but true can be a client's own. Add errors to ``problems``."""
    sent = in_data.get("grace")
    if signed is None:
        if not isinstance(sent, bool | None):
            problems.append(Problem("must be true or false; the farm sets its length", "data_reservation.grace"))
        return sent is True
    if sent and sent != signed.get("grace"):
        problems.append(Problem(DIFFERS_FROM_JSON, "data_reservation.grace"))
    return signed.get("grace") is True


def _read_list(field: str, signed: Mapping[str, Any] | None, in_data: object, problems: list[Problem]) -> Any:  # noqa: ANN401 - of `_LISTS`
    """Return a list of the signed text, or else of ``data_reservation``. Add its errors to ``problems``."""
    read = _LISTS[field]
    listed = in_data if signed is None else signed.get(field)
    if listed is None and in_data is None:
        return ()
    is_clients_own_field = signed is not None and not is_about_workloads(listed)
    entries, errors = read(None if is_clients_own_field else listed)
    if in_data and in_data != listed and read(in_data) != (entries, errors):
        problems.append(Problem(DIFFERS_FROM_JSON, f"data_reservation.{field}"))
    problems += errors
    return entries


def is_about_workloads(value: object) -> bool:
    """Return whether a field is a list with a ``workload_id`` in it. Some clients sign fields of their own."""
    return isinstance(value, list) and any(isinstance(entry, Mapping) and "workload_id" in entry for entry in value)


def check_unknown_workloads(signed: Mapping[str, Any], model_fields: Collection[str]) -> Iterator[Problem]:
    """Refuse lists of workloads that the model does not have: they would be paid for, and never run."""
    for field in sorted(signed.keys() - model_fields - _LISTS.keys()):
        if is_about_workloads(signed[field]):
            yield Problem("this grid has no workloads of this kind; order without them", f"json.{brief(field, 40)}")


def heading_of(signed: Mapping[str, Any]) -> RevisionHeader:
    """Read the heading of a revision from its parsed text; raise `InputError` with all validation errors."""
    read = {}
    problems = []
    for field in msgspec.structs.fields(RevisionHeader):
        if field.required or signed.get(field.name) is not None:
            try:
                read[field.name] = msgspec.convert(signed.get(field.name), field.type)
            except ValueError:
                problems.append(Problem(f"must be {_EXPECTED[field.name]}", f"json.{field.name}"))
    InputError.raise_if_any(problems)
    return RevisionHeader(**read)


def is_name(value: object) -> bool:
    """Return whether a value can be the name of a reservation. Some clients sign a field ``name`` of their own."""
    return isinstance(value, str) and _NAME.fullmatch(value) is not None


def check_name(value: object, path: str) -> list[Problem]:
    """Check the name of a reservation."""
    rule = "must be 1 to 63 small letters, digits, - and _, and begin with a letter or digit"
    return [] if is_name(value) else [Problem(rule, path)]


def check_prices(signed: object, asked: Sequence[Price]) -> Iterator[Problem]:
    """Check that no signed price is below what its farm asks for now. A text without prices passes.

    ``signed`` is `ExtraFields.prices`: a list of objects with ``farm``, ``amount`` and ``currency``.
    """
    if signed is None:
        return
    objects = [entry for entry in signed if isinstance(entry, Mapping)] if isinstance(signed, list) else []
    offers = {str(entry.get("farm")): entry for entry in objects}
    for price in asked:
        offer: Mapping[str, Any] = offers.get(str(price.farm_id), {})
        if offer.get("currency") != price.currency or _parse_amount(offer.get("amount")) < Decimal(price.amount):
            offered = brief(f"{offer.get('amount')} {offer.get('currency')}", 40) if offer else "nothing"
            message = (
                f"farm {price.farm_id} asks for {price.amount} {price.currency} now, and the order offers {offered}"
            )
            yield Problem(message, "json.prices")


def _parse_amount(amount: object) -> Decimal:
    """Return an amount of a signed text; 0 for anything that is not one."""
    try:
        read = Decimal(str(amount))
    except InvalidOperation:
        return Decimal(0)
    return read if read.is_finite() else Decimal(0)


# A text that the server writes for the customer to sign


def append_extras(text: str, extras: ExtraFields) -> str:
    """Add options, public names, and the other extra fields of a registration to the JSON text of its data."""
    for field, value in (("options", extras.options), ("publish", extras.sites), ("name", extras.name)):
        text = append_field(text, field, value)
    text = append_field(text, "grace", extras.grace)
    return append_field(text, "replaces", extras.replaces)


def append_prices(text: str, prices: Sequence[Price]) -> str:
    """Add prices to the JSON text of a reservation."""
    listed = [
        {"farm": price.farm_id, "amount": price.amount, "currency": price.currency, "account": price.account}
        for price in prices
    ]
    return append_field(text, "prices", listed)


def append_field(text: str, field: str, value: object) -> str:
    """Append a field to the JSON text of an object, unless the value is empty. The rest keeps its bytes."""
    if not value:
        return text
    encoded = dumps(msgspec.to_builtins(value))
    return f'{text[:-1]}, "{field}": {encoded}}}'
