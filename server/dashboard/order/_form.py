"""The base of both order forms: name, duration, co-signers, and validation errors."""

import posixpath
import re
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from decimal import Decimal, InvalidOperation
from typing import Any, ClassVar
from unicodedata import normalize

from starlette.datastructures import QueryParams

from ....common.amounts import size_in
from ....common.words import DAY, HOUR
from ....drafts import Draft, Publication, Requirements, WorkloadGroup
from ....engine import Context, id_of
from ....errors import InputError, NotFound, Problem, WorkloadManagerError
from ..page._hints import sentence_of
from ._suggestions import Suggestions

Fields = dict[str, Any]

_ONCE = {"name": "", "time": "", "unit": "days", "farm": "", "country": "", "customer": "", "connect": "yes"}
_ONCE |= {"again": "", "agree": "", "delete": "1", "customer_deletes": "yes"}
"""The fields that an order has once, with their defaults."""

_PATHS = {
    "customer_tid": "customer",
    "data_reservation.name": "name",
    "data_reservation.description": "name",
    "data_reservation.expiration_reservation": "time",
}
"""The form field that shows the errors of each reservation field."""

_MAX_PARTS = 250  # of each kind


class OrderForm(ABC):
    """The base of the dashboard's order forms: the submitted values, and their validation errors.

    Attributes:
        once: the fields that an order has once.
        parts: the fields of each part, by kind.
        errors: the validation errors by field id; "all" for those without a field.
        requirements: what should run, and where, after `read`.
        needs: the parts to place on nodes, after `read`; empty if a size is invalid.
        names: the names to publish, after `read`.
    """

    PARTS: ClassVar[Mapping[str, Mapping[str, str]]] = {
        "person": {"signer": "", "signs": "provision"},
        "computer": {"node": ""},
    }
    """The parts that can be added, each with its fields and their defaults."""

    def __init__(self, given: QueryParams, *, is_pooled: bool) -> None:
        self.given = given
        self.is_pooled = is_pooled  # whether the app will share a pool, where sizes can be left out
        self.once = {name: given.get(name, first) for name, first in _ONCE.items()}
        self.parts: dict[str, list[dict[str, str]]] = {}
        self.errors = defaultdict[str, str](str)
        self.requirements = Requirements()
        self.needs = list[WorkloadGroup]()
        self.names = list[Publication]()
        self.takeovers = dict[str, str]()  # the other app of each public name that the review has asked about
        self.own_copies = dict[str, str]()  # of the sealed values, for the customer; `draft` makes them
        self.passwords = dict[str, str]()  # those that `draft` has made up, by the name of their database
        for kind in self.PARTS:
            fields = self.make_part(kind)
            typed = {name: given.getlist(name) for name in fields}
            if (number := len(next(iter(typed.values())))) > _MAX_PARTS:
                raise InputError(f"the form takes {_MAX_PARTS} parts of each kind")
            self.parts[kind] = [
                {name: values[index] if index < len(values) else fields[name] for name, values in typed.items()}
                for index in range(number)
            ]

    def make_part(self, kind: str) -> dict[str, str]:
        """Return the fields of a new part, with their defaults."""
        unlimited = ("cpu", "memory") if self.is_pooled else ()
        return {name: "" if name in unlimited else default for name, default in self.PARTS[kind].items()}

    def remove_part(self, kind: str, number: int) -> None:
        """Remove a part, given its number from 1."""
        del self.parts[kind][number - 1]

    def read(self) -> None:
        """Parse the fields into `requirements`, and record validation errors. It can be called again."""
        self.errors.clear()
        self.requirements = Requirements()
        self.requirements.nodes = [name for typed in self.parts["computer"] if (name := typed["node"].strip())]
        self.requirements.with_access = bool(self.once["connect"])
        self.requirements.computer = self.once["connect"].removeprefix(
            "yes"
        )  # a public key, if the browser has made one

    @abstractmethod
    def suggest(self, suggestions: Suggestions) -> None:
        """Fill in the web address, and where it leads. Call it after `read`."""

    @property
    @abstractmethod
    def usual_name(self) -> str:
        """The default name of the app."""

    @property
    def is_named(self) -> bool:
        """Whether the customer chose the name. A chosen name gets no number to make it unique."""
        return bool(self.once["name"].strip())

    @abstractmethod
    def secrets(self) -> QueryParams:
        """Return the fields with passwords, which no page shows."""

    @abstractmethod
    def draft(self, tid: int, more: Fields, *, takes_names: bool) -> Draft:
        """Return the complete draft, with the fields ``more``. ``takes_names``: its nodes support workload names."""

    def list_rows(self) -> list[tuple[str, list[str]]]:
        """Return the rows of the review that only the form knows, as ``(label, lines)``."""
        return []

    def list_data_risks(self) -> list[str]:
        """Return where data could end up on no volume, as far as only the form knows that."""
        return []

    def locating(self) -> AbstractContextManager[None]:
        """Add source locations to the validation errors that a ``with`` block raises."""
        return nullcontext()

    @contextmanager
    def field(self, name: str) -> Iterator[None]:
        """Record an error of the ``with`` block as the error of a field."""
        try:
            yield
        except WorkloadManagerError as error:
            self.errors[name] = sentence_of(error.problems[0])

    def note(self, error: WorkloadManagerError) -> None:
        """Record the problems of a refused order, each at its field if it has one."""
        for each in error.problems:
            name = _PATHS.get(each.path) or self._field_of(each)
            self.errors[name] = f"{self.errors[name]} {at_line(each)}".strip()

    @abstractmethod
    def _field_of(self, problem: Problem) -> str:
        """Return the id of the field that a problem belongs to."""

    def signers(self, context: Context, customer_tid: int) -> dict[str, object]:
        """Return the signing requests for provisioning and deletion. Record unknown names and invalid quorums."""
        found: dict[str, list[int]] = {"provision": [], "delete": []}
        for index, typed in enumerate(self.parts["person"], 1):
            with self.field(f"signer-{index}"):
                tid = person_of(context, typed["signer"])
                for purpose in found if typed["signs"] == "both" else {typed["signs"]} & found.keys():
                    found[purpose].append(tid)
        if found["delete"] and self.once["customer_deletes"]:  # without signers, the customer deletes it anyway
            found["delete"].insert(0, customer_tid)
        requests: dict[str, object] = {}
        for purpose, name, minimum in (("provision", "agree", 0), ("delete", "delete", 1)):
            if tids := list(dict.fromkeys(found[purpose])):
                with self.field(name):
                    needed = number_of(self.once[name].strip() or str(len(tids)), minimum=minimum, maximum=len(tids))
                    requests[f"signing_request_{purpose}"] = {"signers": tids, "quorum_min": needed}
        return requests

    def seconds(self) -> int:
        """Return the duration of the order; 0 if it is invalid."""
        try:
            return number_of(self.once["time"], maximum=10_000, unit=HOUR if self.once["unit"] == "hours" else DAY)
        except InputError as error:
            self.errors["time"] = sentence_of(error)
            return 0


def at_line(problem: Problem) -> str:
    """Return a problem as a sentence, with its line and key if it comes from a file."""
    if not problem.source:
        return sentence_of(problem)
    line = f"line {problem.line}" if problem.line else ""
    where = ", ".join(filter(None, (line, problem.path))) or problem.source
    return sentence_of(problem, f"{where}: ")


def person_of(context: Context, name: str) -> int:
    """Return the threebot id of a person."""
    try:
        return int(str(id_of(context, "customer_tid", name.strip())))
    except (NotFound, ValueError) as error:
        raise InputError("there is nobody with this name", path="customer_tid") from error


def number_of(text: str, *, minimum: int = 1, maximum: int = 2**20, unit: int = 1) -> int:
    """Parse a number and multiply it by ``unit``. Fractions are allowed only if ``unit`` is not 1."""
    digits = normalize("NFKC", text).strip().replace(",", ".")
    if unsure := re.fullmatch(r"([1-9][0-9]{0,2})\.([0-9])00", digits):
        raise InputError(f"type {unsure[1]}{unsure[2]}00 or {Decimal(digits).normalize():f}")
    try:
        number = Decimal(digits)
    except InvalidOperation:
        number = Decimal("NaN")
    if not number.is_finite() or (unit == 1 and number != number.to_integral_value()):
        raise InputError("type a whole number" if unit == 1 else "type a number such as 0.5 or 4")
    if not (0 <= number <= maximum and round(number * unit) >= minimum):
        raise InputError(f"type a number {f'from {minimum}' if unit == 1 else 'above 0, up'} to {maximum:,}")
    return round(number * unit)


def size_of(text: str, unit: str, *, minimum: int = 1) -> int:
    """Parse a size, by default in GiB, and return it in ``unit``: MiB or GiB."""
    each = 1024 if unit == "MiB" else 1
    if re.fullmatch(r"[0-9., ]{1,20}[MGT]i?B?", text.strip(), re.IGNORECASE):
        text = f"{Decimal(size_in(text, unit)) / each:f}"
    return number_of(text, minimum=minimum, unit=each)


def read_folder(text: str) -> str:
    """Parse the folder at which a disk is mounted."""
    folder = posixpath.normpath(re.sub("^/+", "/", text.strip()))
    if not folder.startswith("/") or folder == "/":
        raise InputError("type a folder that begins with /, as in /data")
    return folder


def free_name(stem: str, taken: Sequence[str]) -> str:
    """Return a name, with a number if it is taken."""
    names = (stem, *(f"{stem[:58]}-{number}" for number in range(2, len(taken) + 2)))
    return next(each for each in names if each not in taken)
