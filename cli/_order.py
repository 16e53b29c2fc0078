"""Reads a reservation file, and registers it."""

import hashlib
import json
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import UTC, date, datetime, time
from functools import cache, partial
from typing import Any

from ..drafts import DATA, PAYING, complete, image_address
from ..errors import Conflict, InputError, NotFound, PermissionDenied, Problem, WorkloadManagerError, printable
from ..host import WorkloadManager
from ..models import UNITS
from ..rules import LIVE
from ..schema import SECRET_FIELDS, Property, Schema
from ._amounts import duration_in, moment_in, number_in, size_in
from ._entries import node_of, user_of
from ._explain import DATA as DATA_MODEL
from ._explain import PEOPLE, RESERVATION
from ._files import STANDARD, read_text
from ._order_text import read_order_text
from ._text import Record, is_in

_BESIDE = ("metadata", "status")  # fields beside the model: notes of the customer, and the printed status
_MOMENTS = ("expiration_provisioning", "expiration_reservation")
_NO_FREE_ADDRESS = "is missing: it is only chosen for you if the network is in the same file, on the same node"
_LATEST = 2**32 - 1  # the last second that the models can hold
_INDEX = re.compile(r"\[[0-9]+\]")
_PARTS = re.compile(r"\[[0-9]+\]|\.?[^.\[]+|.")
_SEALED = SECRET_FIELDS - {"environment"}
"""The fields with texts that only a node can read."""
_SMALLEST_BOX = 48  # bytes that sealing adds to a text
_TRUTHS = {"true": True, "yes": True, "y": True, "on": True, "false": False, "no": False, "n": False, "off": False}


class Order:
    """A reservation that was read from a file. Durations in it count from ``now``.

    All mistakes are reported at once, each with its place in the file.

    Attributes:
        reservation: what `reservation_register` takes.
        key: an idempotency key, which is the same for all files that order the same.
        prices: what it costs at each farm, once it is registered or tried, unless the file has the signed text.
    """

    def __init__(self, manager: WorkloadManager, file: str, now: int) -> None:
        self._manager, self._registry, self._now = manager, manager.registry, now
        self._text = read_order_text(read_text(file), "stdin" if file == STANDARD else file)
        self._user, self._node = cache(partial(user_of, manager)), cache(partial(node_of, manager))
        self._names: dict[str, str] = {}
        self._is_flat = False
        self._apart: tuple[str, ...] = ()
        self._problems: list[Problem] = []
        self._no_objects: set[str] = set()  # the places that need names with values, and have something else
        self.prices: list[dict[str, Any]] = []
        with self._placing():
            self.reservation, asked = self._read()
        self.key = hashlib.sha256(json.dumps(asked, sort_keys=True, default=str).encode()).hexdigest()

    def register(self, *, once: bool, dry_run: bool) -> tuple[Any, int]:
        """Register the reservation; return it, and the id of one that asked for the same in the last 30 days, or 0.

        With ``once``, the earlier one is returned instead of a second one. One that is over does not count.
        """
        register = partial(self._manager.reservation_register, reservation=self.reservation)
        key = "" if self.reservation.get("customer_signature") else self.key  # the server recognises the signature
        with self._placing():
            try:
                foreseen = register(dry_run=True, idempotency_key=key)
            except InputError as error:
                if once or dry_run or all(problem.path != "dry_run" for problem in error.errors):
                    raise
                return register(), 0  # a server of version 0.1.0 knows neither of these arguments
            while foreseen.next_action not in LIVE:  # so it is an earlier one, which does not run again
                if not key:
                    message = f"reservation {foreseen.id} has this signature, and {is_in(foreseen.next_action)}"
                    raise Conflict(f"{message}; order again with --sign-with KEY")
                key = hashlib.sha256(f"{key} after {foreseen.id}".encode()).hexdigest()
                foreseen = register(dry_run=True, idempotency_key=key)
            self._read_prices(foreseen)
            earlier = foreseen.id if isinstance(foreseen.id, int) else 0
            if earlier and (once or not key):
                return foreseen, earlier
            return register(dry_run=dry_run, idempotency_key="" if earlier else key), earlier

    def _read_prices(self, foreseen: Record) -> None:
        """Read what the order costs. If it has a price, there is more time to pay it, unless the file says how much."""
        self.prices = [] if self.reservation.get("json") else json.loads(foreseen.json).get("prices", [])
        if self.prices and f"{DATA}.expiration_provisioning" not in self._names:
            data = self.reservation[DATA]
            data["expiration_provisioning"] = min(self._now + PAYING, data["expiration_reservation"])

    @contextmanager
    def _placing(self) -> Iterator[None]:
        """Add the place in the file to the mistakes that a ``with`` block raises."""
        try:
            yield
        except InputError as error:
            if not error.errors or any(each.source for each in error.errors):
                raise
            placed = sorted(dict.fromkeys(map(self._placed, error.errors)), key=lambda problem: problem.line)
            refusal = InputError.of(placed, call=error.call)
            refusal.next_step = error.next_step
            raise refusal from error

    def _read(self) -> tuple[dict[str, Any], object]:
        """Return the completed reservation, and the data for its idempotency key."""
        fields = self._object(self._registry.get(RESERVATION), self._gathered(), "")
        if self._is_flat:
            del self._names[DATA]
        whole = complete(self._registry, fields, self._now)
        if self._problems:
            if not fields.get("json"):
                self._look_further({name: whole.get(name) for name in ("customer_tid", DATA)})
            raise InputError.of(self._problems)
        who = (fields.get("customer_tid"), fields.get("metadata"))
        if fields.get("json"):
            return whole, (who, fields["json"])
        moments = {name: fields[DATA].get(name) for name in _MOMENTS}
        asked = {**whole[DATA], **moments}
        if self._text.is_json and all(moments.values()):  # as in the calls, durations count from the server's clock
            whole[DATA] = asked
        return whole, (who, asked)

    def _gathered(self) -> dict[str, Any]:
        """Return the reservation with its data in ``data_reservation``; a file can have both at the top level."""
        typed = self._text.data
        if not isinstance(typed, Mapping):
            raise InputError(f"{self._text.source} is not a reservation, which has fields such as customer_tid")
        is_signed = any(_folded(name) == "json" and value and isinstance(value, str) for name, value in typed.items())
        self._apart = (*_BESIDE, DATA) if is_signed else _BESIDE
        inner = {each.name for each in self._registry.get(DATA_MODEL).properties}
        beside = {name: value for name, value in typed.items() if _folded(name) in inner}
        named = next((name for name in typed if _folded(name) == DATA), None)
        if named is None:
            self._is_flat = True
            return {**{name: value for name, value in typed.items() if name not in beside}, DATA: beside}
        if beside:
            message = f"is outside {named}; put all such fields into it, or all at the top level"
            raise InputError.of([Problem(message, next(iter(beside)))])
        return {**typed, named: {} if typed[named] is None else typed[named]}

    def _object(self, schema: Schema, value: Mapping[str, Any], path: str) -> dict[str, Any]:
        """Convert the names and values of an object's fields to those of the model, and leave out what is wrong."""
        known = {each.name: each for each in schema.properties}
        # The model offers a terminal in the browser to everybody; in a file that people write, they have to ask for it.
        fields: dict[str, Any] = {"interactive": False} if "interactive" in known and not self._text.is_json else {}
        for typed, part in value.items():
            name = _folded(typed) if _folded(typed) in known else typed
            place = f"{path}.{name}" if path else name
            if place in self._names:
                self._problems.append(Problem(f"is given twice, also as {typed}", place))
                continue
            self._names[place] = typed
            if place in self._apart:  # which the model does not check
                fields[name] = part
                continue
            try:
                read = self._value(schema, known[name], part, place) if name in known else part
                schema.convert({name: read}, path=path, now=self._now)
                fields[name] = read
            except (InputError, NotFound) as error:
                found = error.errors or [Problem(error.message, place, next_step=error.next_step)]
                self._problems += found if name in known else [_unknown_field(each, path) for each in found]
        return fields

    def _value(self, schema: Schema, field: Property, value: Any, place: str) -> Any:  # noqa: ANN401 - plain data
        """Convert the value of a field. A single value is accepted for a list."""
        unit = UNITS.get((schema.url, field.name))
        if unit == "MiB" and not self._text.is_json and re.fullmatch("[1-9][0-9]?", str(value)):
            return size_in(str(value), unit)  # refuses it, because 4 probably means 4 GiB
        if field.name in _SEALED:
            # Programs send short texts in JSON for secrets that nobody uses, but a password counts.
            _refuse_open_secret(value, 0 if self._text.is_json and field.name != "password" else _SMALLEST_BOX)
        if value is None or not field.kind.name.startswith("L"):
            return self._one(schema, field, value, place)
        items = value if isinstance(value, list) else [value]
        return [self._one(schema, field, each, f"{place}[{number}]") for number, each in enumerate(items)]

    def _one(self, schema: Schema, field: Property, value: Any, place: str) -> Any:  # noqa: ANN401 - plain data
        """Convert one value from the forms that people write. The model checks all other forms."""
        kind = field.kind.name.removeprefix("L")
        if value is None:
            return None
        if (field.reference or kind == "dict") and not isinstance(value, Mapping):
            self._no_objects.add(place)
            return value
        if field.reference:
            return self._object(self._registry.get(field.reference), value, place)
        if kind == "T":
            return self._moment(schema, field, value)
        if kind == "dict" and not self._text.is_json:  # a variable without a value is empty
            return {name: "" if text is None else text for name, text in value.items()}
        if isinstance(value, str):
            return self._from_text(value, PEOPLE.get(field.name, kind), UNITS.get((schema.url, field.name)))
        return int(value) if kind == "I" and isinstance(value, float) and value.is_integer() else value

    def _from_text(self, typed: str, kind: str, unit: str | None) -> object:
        """Convert a text to an image, a user, a node, a number, a size in a unit, or a truth value."""
        text = typed.strip()
        match kind:
            case "image" if text:
                return image_address(text)
            case "user":
                return self._user(text)
            case "node" if text:
                with suppress(NotFound, PermissionDenied):  # the call reports it, with all other mistakes
                    return self._node(text)
            case "I" | "E" if (number := number_in(text)) is not None:
                return number
            case "I" if unit:
                return size_in(text, unit)
            case "B":
                return _TRUTHS.get(text.lower(), text)
        return typed if kind in ("S", "image", "node") else text

    def _moment(self, schema: Schema, field: Property, value: Any) -> Any:  # noqa: ANN401 - plain data
        """Convert a date to seconds since 1970, and a duration to the relative form of the models.

        In JSON, the forms of the model keep their meaning, as in the calls.
        """
        if isinstance(value, date):  # of TOML
            day = value if isinstance(value, datetime) else datetime.combine(value, time())
            return int((day if day.tzinfo else day.replace(tzinfo=UTC)).timestamp())
        if not self._text.is_json and re.fullmatch("[1-9][0-9]{0,2}", str(value)):  # not a second of 1970
            raise InputError(f'{value} has no unit: write "{value} days"')
        if not isinstance(value, str):
            return value
        try:
            schema.convert({field.name: value}, now=self._now)
            is_known = True
        except InputError:
            is_known = False
        if is_known and self._text.is_json:
            return value
        duration = duration_in(value)
        moment = self._now + duration if duration else moment_in(value)
        if moment is not None and moment > _LATEST:
            raise InputError(f'"{printable(value)}" is too far away: use an earlier date')
        if duration:
            return f"+{duration}s"
        if moment is None and ("/" in value or not is_known):  # the model would read 27/01/31 as 2027
            raise InputError(
                f'"{printable(value)}" is not a date; examples: "31 January 2027", "2027-01-31", "30 days"'
            )
        return value if moment is None else moment

    def _look_further(self, reservation: dict[str, Any]) -> None:
        """Collect the mistakes that the call would find, so that all are reported at once.

        The call gets the reservation without the fields with known mistakes, and may ask for them. So an error about
        the number of signers, or about a field that is not in the file, only counts if the same object has no known
        mistake. If a whole list of workloads or networks is left out, nothing is checked, because the call would report
        everything that refers to them.
        """
        if any(place.endswith("]") for place in self._no_objects):
            return
        known = {problem.path for problem in self._problems}
        places = {_object_of(path) for path in known}
        try:
            self._manager.reservation_register(reservation=reservation, dry_run=True)
        except InputError as error:
            self._problems += [
                each
                for each in error.errors
                if each.path not in known
                and (
                    _object_of(each.path) not in places
                    or (each.path in self._names and not each.path.endswith(".quorum_min"))
                )
            ]
        except WorkloadManagerError:  # it refuses strangers, or cannot be reached
            return

    def _placed(self, problem: Problem) -> Problem:
        """Return a mistake with its path in the file, and the line if it is known."""
        is_derived = DATA not in self._apart and problem.path not in self._names
        if is_derived and problem.path == f"{DATA}.expiration_provisioning":  # from this
            problem = replace(problem, path=f"{DATA}.expiration_reservation")
        if is_derived and problem.path.endswith(".ipaddress"):
            problem = replace(problem, message=_NO_FREE_ADDRESS)
        parts, before = [], ""
        for part in _PARTS.findall(problem.path):
            before += part
            parts.append(f".{self._names[before]}" if before in self._names else part)
        parts = parts[self._is_flat and parts[:1] == [DATA] :]
        places = ["".join(parts[:count]).lstrip(".") for count in range(len(parts), -1, -1)]
        # A single value has no index in the file.
        written = (each for place in places for each in (place, place.replace("[0]", "")))
        line = next(filter(None, map(self._text.line, written)), 0)
        message = problem.message.replace(f"{DATA}.", "") if self._is_flat else problem.message
        if problem.path in self._no_objects:
            message = f"must contain names with values, as in the example of: {_explanation(problem.path)}"
        return replace(problem, message=message, path=places[0], source=self._text.source if line else "", line=line)


def _unknown_field(problem: Problem, path: str) -> Problem:
    """Reword the model's refusal of a field in the object at a path. The model's guess, if any, is kept as advice."""
    advice = problem.message.partition("; ")[2] or f"see {_explanation(path)}"
    return replace(problem, message=f"is not a field here; {advice}")


def _explanation(path: str) -> str:
    """Return the command that explains a part of a file."""
    return f"workloadmanager explain {_INDEX.sub('', path.removeprefix(DATA).lstrip('.'))}".rstrip()


def _folded(name: str) -> str:
    return name.strip().lower().replace("-", "_").replace(" ", "_")


def _refuse_open_secret(value: object, smallest: int) -> None:
    """Refuse a secret, or one of several by name, that is not the hex text of a sealed box of so many bytes."""
    for secret in value.values() if isinstance(value, Mapping) else (value,):
        if secret and not re.fullmatch(f"([0-9a-fA-F]{{2}}){{{smallest},}}", str(secret)):
            message = "is not sealed: others could read it, and the node could not"
            raise InputError(f"{message}; make the file with workloadmanager reservation new, which seals secrets")


def _object_of(path: str) -> str:
    """Return the path of the object that contains a field; the reservation and its data count as one."""
    return path.rpartition(".")[0].removeprefix(DATA)
