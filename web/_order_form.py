"""The fields of the form for an order: what people type, what is wrong with it, and how an earlier order fills it."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from decimal import Decimal, InvalidOperation
from typing import Any

from starlette.datastructures import QueryParams

from ..actors import Context, id_of
from ..drafts import Container, Wish, image_address, ssh_keys_of, variables_of
from ..errors import InputError, NotFound, WorkloadManagerError
from ..words import DAY, HOUR, as_sentence
from ._order_again import Copy, Earlier

PARTS: Mapping[str, Mapping[str, str]] = {
    "container": {"image": "", "cpu": "1", "memory": "1", "disk": "10", "variables": "", "secrets": ""}
    | {"like": "", "data_like": ""},
    "disk": {"size": "10", "path": "", "user": "1", "disk_like": ""},
    "database": {"room": "5", "database_like": ""},
    "cluster": {"machines": "3", "ssh_keys": ""},
    "person": {"signer": "", "signs": "provision"},
    "computer": {"node": ""},
}
"""The parts of an order that can be added, each with its fields and their first values.

Those that end with ``like`` name a workload of an earlier order.
"""

_ONCE = {"description": "", "time": "30", "unit": "days", "farm": "", "country": "", "customer": "", "connect": "yes"}
_ONCE |= {"again": "", "agree": "", "delete": "1", "customer_deletes": "yes"}
"""The other fields."""

_FIELDS = {
    "customer_tid": "customer",
    "description": "description",
    "expiration_reservation": "time",
    "flist": "image",
    "environment": "variables",
    "secret_environment": "secrets",
    "cpu": "cpu",
    "memory": "memory",
    "signers": "signer",
}
"""The field of the form for each field of a reservation that can be wrong."""


@dataclass(kw_only=True)
class _Container(Container):
    """A container that may be like an earlier one."""

    has_options: bool = False
    likes: list[str] = field(default_factory=list)  # the earlier disk for each mount

    def part(self) -> Any:  # noqa: ANN401 - a private type of drafts
        """Return what it needs of its node."""
        part = super().part()
        return part._replace(needs=part.needs | {"options"}) if self.has_options else part


class OrderForm:
    """What was typed, and what is wrong with it.

    Attributes:
        once: the fields that an order has once.
        parts: the fields of each part, by kind.
        wrong: the mistakes by the id of their field; "all" is the whole order.
        earlier: the order that it is like, if any.
        copies: what `wish` found out about each container, volume and zdb, in the order of the draft.
    """

    def __init__(self, given: QueryParams, earlier: Earlier | None = None) -> None:
        self.earlier = earlier
        self.copies: dict[str, list[Copy]] = {}
        self.once = {name: given.get(name, first) for name, first in _ONCE.items()}
        self.parts: dict[str, list[dict[str, str]]] = {}
        self.wrong = defaultdict[str, str](str)
        for kind, fields in PARTS.items():
            typed = {name: given.getlist(name) for name in fields}
            self.parts[kind] = [
                {name: values[place] if place < len(values) else fields[name] for name, values in typed.items()}
                for place in range(len(next(iter(typed.values()))))
            ]

    @contextmanager
    def field(self, name: str) -> Iterator[None]:
        """Note the mistake that a ``with`` block finds in a field."""
        try:
            yield
        except WorkloadManagerError as error:
            self.wrong[name] = as_sentence(error.message)

    def note(self, error: WorkloadManagerError) -> None:
        """Note why an order was refused, if possible at the fields that caused it."""
        for each in error.problems:
            name = next((_FIELDS[word] for word in re.findall("[a-z_]+", each.path)[::-1] if word in _FIELDS), "all")
            number = int(next(iter(re.findall(r"\[(\d+)\]", each.path)), 0))
            if name not in _ONCE:
                kind = next((kind for kind, fields in PARTS.items() if name in fields), "")
                name = f"{name}-{number + 1}" if number < len(self.parts.get(kind, ())) else "all"
            self.wrong[name] = f"{self.wrong[name]} {as_sentence(each.message)}".strip()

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

    def wish(self) -> Wish:
        """Return what the customer wants."""
        self.copies = {"containers": [], "zdbs": [Copy(each["database_like"]) for each in self.parts["database"]]}
        containers = [self._container(*each) for each in enumerate(self.parts["container"], 1)]
        wish, disks, zdbs, unmounted = Wish(containers=containers), list[int](), list[int](), list[str]()
        for place, typed in enumerate(self.parts["disk"], 1):
            with self.field(f"size-{place}"):
                size = number_of(typed["size"])
                user = int(typed["user"]) if typed["user"].isdecimal() else 0
                if 0 < user <= len(containers):
                    one, path = containers[user - 1], typed["path"].strip() or f"/disk{place}"
                    one.mounts = [*one.mounts, (size, path)]
                    one.likes.append(typed["disk_like"])
                else:
                    disks.append(size)
                    unmounted.append(typed["disk_like"])
            if typed["path"].strip()[:1] not in ("", "/"):
                self.wrong[f"path-{place}"] = "It begins with /, as in /data."
        self.copies["volumes"] = [*(Copy(like) for one in containers for like in one.likes), *map(Copy, unmounted)]
        for one in containers:
            one.has_options |= bool(self.earlier and self.earlier.has_options(*one.likes))
        for place, typed in enumerate(self.parts["database"], 1):
            with self.field(f"room-{place}"):
                zdbs.append(number_of(typed["room"]))
        for place, typed in enumerate(self.parts["cluster"], 1):
            with self.field(f"machines-{place}"):
                wish.machines += number_of(typed["machines"])
            with self.field(f"ssh_keys-{place}"):
                wish.ssh_keys = ssh_keys_of(typed["ssh_keys"], "this")
        wish.nodes = [name for typed in self.parts["computer"] if (name := typed["node"].strip())]
        wish.disks, wish.zdbs, wish.with_access = disks, zdbs, bool(self.once["connect"])
        wish.computer = self.once["connect"].removeprefix("yes")  # a public key, if the browser has made one
        return wish

    def _container(self, place: int, typed: Mapping[str, str]) -> _Container:
        earlier, like, kept = self.earlier, typed["like"], list[str]()
        one = _Container(has_options=bool(earlier and earlier.has_options(like)))
        with self.field(f"image-{place}"):
            one.image = image_address(typed["image"])
        if not one.image and "flist" not in typed["image"]:  # the reason would name flists
            self.wrong[f"image-{place}"] = "Type the name of an image in small letters, such as nginx:1.27."
        with self.field(f"cpu-{place}"):
            cores = number_of(typed["cpu"])
            one.cpu = earlier.cores(like, cores) if earlier else cores
        with self.field(f"memory-{place}"):
            one.memory = number_of(typed["memory"], unit=1024)
        with self.field(f"disk-{place}"):
            one.mounts = [(size, "/data")] if (size := number_of(typed["disk"], least=0)) else []
            one.likes = [typed["data_like"]] * len(one.mounts)
        with self.field(f"variables-{place}"):
            one.environment = variables_of(_lines(typed["variables"]))
        with self.field(f"secrets-{place}"):
            secrets = variables_of(_lines(typed["secrets"]))
            kept = [name for name in (earlier.secrets(like) if earlier else ()) if secrets.get(name) == ""]
            one.secret_environment = {name: value for name, value in secrets.items() if name not in kept}
            if twice := one.environment.keys() & secrets.keys():
                raise InputError(f"{min(twice)} is a variable above, too")
            if empty := [name for name, value in one.secret_environment.items() if not value]:
                raise InputError(f"{empty[0]} has no value")
        self.copies["containers"].append(Copy(like, one.cpu, kept))
        return one


def person_of(context: Context, name: str) -> int:
    """Return the threebot id of a person."""
    try:
        return int(str(id_of(context, "customer_tid", name.strip())))
    except (NotFound, ValueError) as error:
        raise InputError("there is nobody with this name", path="customer_tid") from error


def number_of(text: str, *, least: int = 1, most: int = 2**20, unit: int = 1) -> int:
    """Return a number that was typed. If it is wanted in a smaller ``unit``, it may be a fraction."""
    try:
        number = Decimal(text)
    except InvalidOperation:
        number = Decimal("NaN")
    if not number.is_finite() or (unit == 1 and number != number.to_integral_value()):
        raise InputError("type a whole number" if unit == 1 else "type a number such as 0.5 or 4")
    if not (0 <= number <= most and round(number * unit) >= least):
        raise InputError(f"type a number {f'from {least}' if unit == 1 else 'above 0, up'} to {most:,}")
    return round(number * unit)


def _lines(text: str) -> Iterator[tuple[str, str]]:
    """Yield the lines of a text without their ends, each after an empty path."""
    return (("", line.strip()) for line in text.splitlines() if line.strip())
