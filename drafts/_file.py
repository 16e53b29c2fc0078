"""Reads the fields of an order file in the forms that people write, and knows the line of each mistake."""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import replace
from datetime import UTC, date, datetime, time
from functools import cache, partial
from math import ceil
from typing import Any

from ..amounts import duration_in, millicores_in, moment_in, number_in, size_in, truth_in
from ..errors import InputError, NotFound, PermissionDenied, Problem, printable
from ..models import FOLDER, UNITS
from ..rules import SITES_PATH, WorkloadOptions, check_name, is_open_secret
from ..schema import SECRET_FIELDS, Property, Registry, Schema, closest
from ._filling import DATA
from ._names import node_of, user_of
from ._nodes import Manager
from ._options import folded
from ._publication import Publication, read_publications
from ._requirements import image_address
from ._syntax import read_order_text
from ._variables import variables_in

RESERVATION, DATA_MODEL = "tfgrid.workloads.reservation.1", "tfgrid.workloads.reservation.data.1"
MOMENTS = ("expiration_provisioning", "expiration_reservation")
NAMED = {"customer_tid": "user", "farmer_tid": "user", "signers": "user", "node_id": "node", "flist": "image"}
"""The fields that take a name, with what it names."""
_DERIVED = ("workload_id", "millicores", "sealed", "attempt", "pull", "secrets")
OPTIONS = {
    "containers": tuple(name for name in WorkloadOptions.__struct_fields__ if name not in _DERIVED),
    "volumes": ("name",),
}
"""The options that people write among the fields of a workload, by its list."""

_WORKLOAD = re.compile(rf"{DATA}\.(\w+)\[([0-9]+)\]")
_LISTED_OPTION = re.compile(rf"{DATA}\.options\[([0-9]+)\]")
_SITE = re.compile(rf"{SITES_PATH}\[([0-9]+)\](\.name)?.*")
_MOUNT = "tfgrid.workloads.reservation.container.mount.1"
_BESIDE = ("metadata", "status")  # fields beside the model: notes of the customer, and the printed status
_NO_FREE_ADDRESS = "is missing: it is only chosen for you if the network is in the same file, on the same node"
_LATEST = 2**32 - 1  # the last second that the models can hold
_INDEX = re.compile(r"\[[0-9]+\]")
_PARTS = re.compile(r"\[[0-9]+\]|\.?[^.\[]+|.")
_SEALED = SECRET_FIELDS - {"environment"}
"""The fields with texts that only a node can read."""


@cache
def own_registry() -> Registry:
    """Return the models of this version, for those who have no manager."""
    registry = Registry()
    registry.add_folder(FOLDER)
    return registry


class OrderFile:
    """The fields of an order, from a text whose name is ``source``. Durations in it count from ``now``.

    Without a manager, the names of users and nodes are not looked up.

    Attributes:
        name: that of the reservation; empty if the file has none.
        fields: those of the reservation, by the names of the models; what is wrong is left out.
        options: those of workloads as they are written, by the list and the position of each.
        listed_options: the list ``options``, if the file has one as the call takes it.
        option_owners: the path of the workload of each entry in the list ``options`` that is registered.
        published: where each entry in the list ``publish`` that is registered comes from.
        problems: the mistakes, with their paths in the reservation.
    """

    def __init__(self, manager: Manager | None, text: str, source: str, now: int) -> None:
        self._registry, self._now = manager.registry if manager else own_registry(), now
        self._text, self.name = read_order_text(text, source), ""
        self._user: Callable[[str], int] = cache(partial(user_of, manager)) if manager else lambda _: 1
        self._node: Callable[[str], str] = cache(partial(node_of, manager)) if manager else str
        self._names: dict[str, str] = {}
        self._is_flat = False
        self._apart: tuple[str, ...] = ()
        self._no_objects: set[str] = set()  # the places that need names with values, and have something else
        self.options: dict[tuple[str, int], dict[str, Any]] = {}
        self.listed_options: list[object] = []
        self.option_owners: list[str] = []
        self.published: list[Publication] = []
        self._publications: dict[int, list[Publication]] = {}
        self.problems: list[Problem] = []
        with self.placing():
            self.fields = self._object(self._registry.get(RESERVATION), self._gathered(), "")
        for position, container in enumerate(self.fields.get(DATA, {}).get("containers") or ()):
            if names := self._publications.get(position):
                container["publish"] = names
        if self._is_flat:
            del self._names[DATA]

    @property
    def is_json(self) -> bool:
        """Whether it is JSON, in which the forms of the models keep their meaning."""
        return self._text.is_json

    @property
    def is_signed(self) -> bool:
        """Whether it has ``json``, the text that is signed, which is registered as it is."""
        return bool(self.fields.get("json"))

    @property
    def has_all_lists(self) -> bool:
        """Whether no list of workloads was left out. Otherwise everything that refers to one would seem wrong."""
        return DATA in self.fields and not any(place.endswith("]") for place in self._no_objects)

    def has(self, path: str) -> bool:
        """Tell whether the file has a field."""
        return path in self._names

    def states(self, kind: str, position: int, field: str) -> bool:
        """Tell whether the file states ``cpu`` or ``memory`` of a container, or ``size`` of a volume."""
        workload = self.fields[DATA][kind][position]
        return (workload.get("capacity") or workload).get(field) is not None

    def names_of(self, kind: str, position: int) -> list[str]:
        """Return the name of a workload, and then those that a reservation may have for it instead."""
        name = self.options.get((kind, position), {}).get("name")
        return [str(name).strip()] if name else []

    def add_further(self, found: Iterable[Problem]) -> None:
        """Add mistakes that were found in the fields without those that have known mistakes.

        The call may ask for what was left out. So an error about the number of signers, or about a field that is not
        in the file, only counts if the same object has no known mistake.
        """
        known = {problem.path for problem in self.problems}
        places = {_object_of(path) for path in known}
        for problem in map(self._at_workload, found):
            is_written = self.has(problem.path) and not problem.path.endswith(".quorum_min")
            is_written |= any(each.place.path == problem.path for each in self.published)
            if problem.path not in known and (is_written or _object_of(problem.path) not in places):
                self.problems.append(problem)

    @contextmanager
    def placing(self) -> Iterator[None]:
        """Add the place in the file to the mistakes that a ``with`` block raises."""
        try:
            yield
        except InputError as error:
            if not error.errors or all(each.source for each in error.errors):
                raise
            placed = sorted(dict.fromkeys(map(self._placed, error.errors)), key=lambda problem: problem.line)
            refusal = InputError.of(placed, call=error.call)
            refusal.next_step = error.next_step
            raise refusal from error

    def _gathered(self) -> dict[str, Any]:
        """Return the reservation with its data in ``data_reservation``; a file can have both at the top level."""
        typed = self._text.data
        if not isinstance(typed, Mapping):
            raise InputError(f"{self._text.source} is not a reservation, which has fields such as customer_tid")
        is_signed = any(folded(name) == "json" and value and isinstance(value, str) for name, value in typed.items())
        self._apart = (*_BESIDE, DATA) if is_signed else _BESIDE
        inner = {each.name for each in self._registry.get(DATA_MODEL).properties} | {"options", "name"}
        beside = {name: value for name, value in typed.items() if folded(name) in inner}
        named = next((name for name in typed if folded(name) == DATA), None)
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
        workload = _WORKLOAD.fullmatch(path)
        options = OPTIONS.get(workload[1], ()) if workload else ()
        options += ("publish",) * bool(workload and workload[1] == "containers")
        for typed, part in value.items():
            name = folded(typed) if folded(typed) in (*known, *options) else typed
            place = f"{path}.{name}" if path else name
            if place in self._names:
                self.problems.append(Problem(f"is given twice, also as {typed}", place))
                continue
            self._names[place] = typed
            if place in self._apart:  # which the model does not check
                fields[name] = part
                continue
            if place == f"{DATA}.options" and isinstance(part, list):
                self.listed_options = part
                continue
            if place == f"{DATA}.name":
                self.name = str(part or "").strip()
                self.problems += check_name(self.name, place) if self.name else []
                continue
            if workload and name == "publish" in options:
                self._publications[int(workload[2])], problems = read_publications(part, place)
                self.problems += problems
                continue
            if name in options and (name not in known or isinstance(part, list)):  # a string entrypoint is the model's
                self._options_at(place)[name] = part
                continue
            try:
                read = self._value(schema, known[name], part, place) if name in known else part
                schema.convert({name: read}, path=path, now=self._now)
                fields[name] = read
            except (InputError, NotFound) as error:
                found = error.errors or [Problem(error.message, place, next_step=error.next_step)]
                self.problems += found if name in known else [_unknown_field(each, path, options) for each in found]
        return fields

    def _options_at(self, place: str) -> dict[str, Any]:
        """Return the options of the workload that a place is in."""
        kind, position = _WORKLOAD.findall(place)[0]
        return self.options.setdefault((kind, int(position)), {})

    def _cores(self, value: object, place: str) -> object:
        """Convert cores. The model gets whole ones, and the options what is reserved of them."""
        if not isinstance(value, str | float) or not re.search(r"[0-9]m|[.,][0-9]", str(value)):
            return value
        millicores = millicores_in(str(value))
        if millicores % 1000:
            self._options_at(place)["millicores"] = millicores
        return ceil(millicores / 1000)

    def _value(self, schema: Schema, field: Property, value: Any, place: str) -> Any:  # noqa: ANN401 - plain data
        """Convert the value of a field. A single value is accepted for a list."""
        unit = UNITS.get((schema.url, field.name))
        if place.endswith(".capacity.cpu"):
            value = self._cores(value, place)
        if unit == "MiB" and not self._text.is_json and re.fullmatch("[1-9][0-9]?", str(value)):
            return size_in(str(value), unit)  # refuses it, because 4 probably means 4 GiB
        if field.name in _SEALED:
            _refuse_open_secret(field.name, value, takes_filler=self._text.is_json)  # people write no fillers
        if value is None or not field.kind.name.startswith("L"):
            return self._one(schema, field, value, place)
        items = value if isinstance(value, list) else [value]
        return [self._one(schema, field, each, f"{place}[{number}]") for number, each in enumerate(items)]

    def _one(self, schema: Schema, field: Property, value: Any, place: str) -> Any:  # noqa: ANN401 - plain data
        """Convert one value from the forms that people write. The model checks all other forms."""
        kind = field.kind.name.removeprefix("L")
        if value is None:
            return None
        if field.reference == _MOUNT and isinstance(value, str) and "/" in value:
            value = _mount(value)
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
            return self._from_text(value, NAMED.get(field.name, kind), UNITS.get((schema.url, field.name)))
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
                return text if (truth := truth_in(text)) is None else truth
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

    def _at_workload(self, problem: Problem) -> Problem:
        """Move a mistake in the list ``options`` to the workload in which the file has the option; also for names."""
        if (site := _SITE.fullmatch(problem.path)) and int(site[1]) < len(self.published):
            return self.published[int(site[1])].refused(problem.message, is_for_name=bool(site[2]))

        def owner(found: re.Match[str]) -> str:
            return self.option_owners[at] if (at := int(found[1])) < len(self.option_owners) else found[0]

        path, message = _LISTED_OPTION.sub(owner, problem.path), _LISTED_OPTION.sub(owner, problem.message)
        if path != problem.path and path.endswith("].millicores"):
            path, message = path.replace("millicores", "capacity.cpu"), "is less than 0.01, the least of a core"
        return replace(problem, path=path, message=message)

    def _placed(self, problem: Problem) -> Problem:
        """Return a mistake with its path in the file, and the line if it is known."""
        problem = self._at_workload(problem)
        if problem.path.startswith("--"):  # an option of the command
            return problem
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


def _mount(text: str) -> dict[str, str]:
    """Convert a mount in Compose's short form, ``VOLUME:PATH``; a path alone takes the only volume."""
    volume, _, mountpoint = text.strip().removesuffix(":rw").rpartition(":")
    if volume.startswith((".", "/", "~")):
        raise InputError("nodes mount no folders of your computer: name a volume, or send small files with files")
    if ":" in volume or not mountpoint.startswith("/"):
        raise InputError(f'"{printable(text)}" is not VOLUME:PATH, as in data:/var/lib/data; a mount has no options')
    return {"volume_id": volume, "mountpoint": mountpoint}


def _unknown_field(problem: Problem, path: str, options: Iterable[str]) -> Problem:
    """Reword the model's refusal of a field in the object at a path, with the nearest option or the model's guess."""
    typed, guess = folded(problem.path.removeprefix(f"{path}.")), problem.message.partition("; ")[2]
    option = "command" if typed in ("cmd", "args") and "command" in options else closest(typed, options, cutoff=0.8)
    advice = f"did you mean '{option}'?" if option else guess or f"see {_explanation(path)}"
    advice = "it belongs to a container" if typed == "publish" else advice
    return replace(problem, message=f"is not a field here; {advice}")


def _explanation(path: str) -> str:
    """Return the command that explains a part of a file."""
    return f"workloadmanager explain {_INDEX.sub('', path.removeprefix(DATA).lstrip('.'))}".rstrip()


def _refuse_open_secret(field: str, value: object, *, takes_filler: bool) -> None:
    """Refuse an open secret, or one of several, before it leaves this computer. Variables are sealed later."""
    for secret in value.values() if isinstance(value, Mapping) else (value,):
        if secret and not variables_in(str(secret)) and is_open_secret(field, str(secret), takes_filler=takes_filler):
            message = "is not sealed: others could read it, and the node could not"
            raise InputError(f"{message}; write ${{NAME}}, which reads a variable of yours and seals it")


def _object_of(path: str) -> str:
    """Return the path of the object that contains a field; the reservation and its data count as one."""
    return path.rpartition(".")[0].removeprefix(DATA)
