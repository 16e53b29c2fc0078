"""What both forms for an order have: the app's name, its time, who has to agree, and what is wrong with them."""

import re
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from decimal import Decimal, InvalidOperation
from typing import Any, ClassVar
from unicodedata import normalize

from starlette.datastructures import QueryParams

from ..actors import Context, id_of
from ..amounts import size_in
from ..drafts import Draft, Part, Publication, Requirements
from ..errors import InputError, NotFound, Problem, WorkloadManagerError
from ..words import DAY, HOUR, as_sentence

Fields = dict[str, Any]

_ONCE = {"name": "", "time": "30", "unit": "days", "farm": "", "country": "", "customer": "", "connect": "yes"}
_ONCE |= {"again": "", "agree": "", "delete": "1", "customer_deletes": "yes"}
"""The fields that an order has once, with their first values."""

_PATHS = {
    "customer_tid": "customer",
    "data_reservation.name": "name",
    "data_reservation.description": "name",
    "data_reservation.expiration_reservation": "time",
}
"""The field of the form for each field of a reservation."""

_MAX_PARTS = 250  # of each kind


class OrderForm(ABC):
    """What was typed, and what is wrong with it.

    Attributes:
        once: the fields that an order has once.
        parts: the fields of each part, by kind.
        wrong: the mistakes by the id of their field; "all" is the whole order.
        wish: where it should run, after `read`.
        needs: what it needs of nodes, likewise; empty if a size is wrong.
        names: its web addresses, likewise.
    """

    PARTS: ClassVar[Mapping[str, Mapping[str, str]]] = {
        "person": {"signer": "", "signs": "provision"},
        "computer": {"node": ""},
    }
    """The parts that can be added, each with its fields and their first values."""

    def __init__(self, given: QueryParams) -> None:
        self.given = given
        self.once = {name: given.get(name, first) for name, first in _ONCE.items()}
        self.once["name"] = self.once["name"] or given.get("description", "")  # as released addresses have it
        self.parts: dict[str, list[dict[str, str]]] = {}
        self.wrong = defaultdict[str, str](str)
        self.wish, self.needs, self.names = Requirements(), list[Part](), list[Publication]()
        for kind, fields in self.PARTS.items():
            typed = {name: given.getlist(name) for name in fields}
            if (number := len(next(iter(typed.values())))) > _MAX_PARTS:
                raise InputError(f"the form takes {_MAX_PARTS} parts of each kind")
            self.parts[kind] = [
                {name: values[place] if place < len(values) else fields[name] for name, values in typed.items()}
                for place in range(number)
            ]

    def read(self) -> None:
        """Find out what the customer wants, and note the mistakes."""
        self.wish.nodes = [name for typed in self.parts["computer"] if (name := typed["node"].strip())]
        self.wish.with_access = bool(self.once["connect"])
        self.wish.computer = self.once["connect"].removeprefix("yes")  # a public key, if the browser has made one

    @property
    @abstractmethod
    def usual_name(self) -> str:
        """What the app is called if no name is typed."""

    @property
    def is_named(self) -> bool:
        """Whether the customer chose the name, so that no other one will do."""
        return bool(self.once["name"].strip())

    @abstractmethod
    def secrets(self) -> QueryParams:
        """Return the fields with passwords, which no page shows."""

    @abstractmethod
    def draft(self, tid: int, more: Fields, *, takes_names: bool) -> Draft:
        """Return the order with complete data, which has ``more`` fields. Not every node takes names of workloads."""

    def placing(self) -> AbstractContextManager[None]:
        """Add their places to the mistakes that a ``with`` block raises."""
        return nullcontext()

    @contextmanager
    def field(self, name: str) -> Iterator[None]:
        """Note the mistake that a ``with`` block finds in a field."""
        try:
            yield
        except WorkloadManagerError as error:
            self.wrong[name] = as_sentence(error.problems[0].message)

    def note(self, error: WorkloadManagerError) -> None:
        """Note why an order was refused, if possible at the fields that caused it."""
        for each in error.problems:
            name = _PATHS.get(each.path) or self._field_of(each)
            self.wrong[name] = f"{self.wrong[name]} {at_line(each)}".strip()

    @abstractmethod
    def _field_of(self, problem: Problem) -> str:
        """Return the id of the field that caused a mistake."""

    def signers(self, context: Context, customer_tid: int) -> dict[str, object]:
        """Return who has to agree to the order, and who can delete it. Note unknown names, and wrong numbers."""
        found: dict[str, list[int]] = {"provision": [], "delete": []}
        for place, typed in enumerate(self.parts["person"], 1):
            with self.field(f"signer-{place}"):
                tid = person_of(context, typed["signer"])
                for purpose in found if typed["signs"] == "both" else {typed["signs"]} & found.keys():
                    found[purpose].append(tid)
        if found["delete"] and self.once["customer_deletes"]:  # without signers, she deletes it anyway
            found["delete"].insert(0, customer_tid)
        requests: dict[str, object] = {}
        for purpose, name, least in (("provision", "agree", 0), ("delete", "delete", 1)):
            if tids := list(dict.fromkeys(found[purpose])):
                with self.field(name):
                    needed = number_of(self.once[name].strip() or str(len(tids)), least=least, most=len(tids))
                    requests[f"signing_request_{purpose}"] = {"signers": tids, "quorum_min": needed}
        return requests

    def seconds(self) -> int:
        """Return for how long the order is; 0 after a mistake."""
        try:
            return number_of(self.once["time"], most=10_000, unit=HOUR if self.once["unit"] == "hours" else DAY)
        except InputError as error:
            self.wrong["time"] = as_sentence(error.message)
            return 0


def at_line(problem: Problem) -> str:
    """Return a mistake or a note as a sentence, with its line and its key if it is in a file."""
    if not problem.source:
        return as_sentence(problem.message)
    place = ", ".join(filter(None, (f"line {problem.line}" * bool(problem.line), problem.path))) or problem.source
    return as_sentence(f"{place}: {problem.message}").replace("?.", "?")


def person_of(context: Context, name: str) -> int:
    """Return the threebot id of a person."""
    try:
        return int(str(id_of(context, "customer_tid", name.strip())))
    except (NotFound, ValueError) as error:
        raise InputError("there is nobody with this name", path="customer_tid") from error


def number_of(text: str, *, least: int = 1, most: int = 2**20, unit: int = 1) -> int:
    """Return a number that was typed. If it is wanted in a smaller ``unit``, it may be a fraction."""
    digits = normalize("NFKC", text).strip().replace(",", ".")
    if unsure := re.fullmatch(r"([1-9][0-9]{0,2})\.([0-9])00", digits):
        raise InputError(f"type {unsure[1]}{unsure[2]}00 or {Decimal(digits).normalize():f}")
    try:
        number = Decimal(digits)
    except InvalidOperation:
        number = Decimal("NaN")
    if not number.is_finite() or (unit == 1 and number != number.to_integral_value()):
        raise InputError("type a whole number" if unit == 1 else "type a number such as 0.5 or 4")
    if not (0 <= number <= most and round(number * unit) >= least):
        raise InputError(f"type a number {f'from {least}' if unit == 1 else 'above 0, up'} to {most:,}")
    return round(number * unit)


def size_of(text: str, unit: str, *, least: int = 1) -> int:
    """Return a size in MiB or GiB. It was typed in GiB, or with its unit."""
    each = 1024 if unit == "MiB" else 1
    if re.fullmatch(r"[0-9., ]{1,20}[MGT]i?B?", text.strip(), re.IGNORECASE):
        text = f"{Decimal(size_in(text, unit)) / each:f}"
    return number_of(text, least=least, unit=each)


def free_name(stem: str, taken: Sequence[str]) -> str:
    """Return a name, with a number if it is taken."""
    names = (stem, *(f"{stem[:58]}-{number}" for number in range(2, len(taken) + 2)))
    return next(each for each in names if each not in taken)
