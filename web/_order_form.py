"""The fields of the form for an order: what people type, what is wrong with it, and how an earlier order fills it."""

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from decimal import Decimal, InvalidOperation
from typing import Any

from starlette.datastructures import QueryParams

from ..actors import Context, id_of
from ..drafts import Container, Wish, image_address, ssh_keys_of, variables_of
from ..errors import InputError, NotFound, WorkloadManagerError
from ..rules import WorkloadKind, container_room, describe_options, options_of, workloads_of
from ..schema import to_dict
from ..words import DAY, HOUR, as_sentence
from ._words import noun_of

PARTS: Mapping[str, Mapping[str, str]] = {
    "container": {"image": "", "cpu": "1", "memory": "1", "disk": "10", "variables": "", "secrets": ""},
    "disk": {"size": "10", "path": "", "user": "1"},
    "database": {"room": "5"},
    "cluster": {"machines": "3", "ssh_keys": ""},
    "person": {"signer": "", "signs": "both"},
    "computer": {"node": ""},
}
"""The parts of an order that can be added, each with its fields and their first values."""

_ONCE = {"description": "", "time": "30", "unit": "days", "farm": "", "country": "", "customer": "", "connect": "yes"}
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


class OrderForm:
    """What was typed, and what is wrong with it.

    Attributes:
        once: the fields that an order has once.
        parts: the fields of each part, by kind.
        wrong: the mistakes by the id of their field; "all" is the whole order.
    """

    def __init__(self, given: QueryParams) -> None:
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

    def signers(self, context: Context) -> dict[str, object]:
        """Return who has to agree to the order, and to its deletion. Note unknown names."""
        found: dict[str, list[int]] = {"provision": [], "delete": []}
        for place, typed in enumerate(self.parts["person"], 1):
            with self.field(f"signer-{place}"):
                tid = person_of(context, typed["signer"])
                for purpose in found if typed["signs"] == "both" else {typed["signs"]} & found.keys():
                    found[purpose].append(tid)
        return {f"signing_request_{purpose}": {"signers": tids} for purpose, tids in found.items()}

    def seconds(self) -> int:
        """Return for how long the order is; 0 after a mistake."""
        try:
            return number_of(self.once["time"], most=10_000, unit=HOUR if self.once["unit"] == "hours" else DAY)
        except InputError as error:
            self.wrong["time"] = as_sentence(error.message)
            return 0

    def wish(self) -> Wish:
        """Return what the customer wants."""
        wish = Wish(containers=[self._container(*each) for each in enumerate(self.parts["container"], 1)])
        disks, zdbs = list[int](), list[int]()
        for place, typed in enumerate(self.parts["disk"], 1):
            with self.field(f"size-{place}"):
                size = number_of(typed["size"])
                user = int(typed["user"]) if typed["user"].isdecimal() else 0
                if 0 < user <= len(wish.containers):
                    one, path = wish.containers[user - 1], typed["path"].strip() or f"/disk{place}"
                    one.mounts = [*one.mounts, (size, path)]
                else:
                    disks.append(size)
            if typed["path"].strip()[:1] not in ("", "/"):
                self.wrong[f"path-{place}"] = "It begins with /, as in /data."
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

    def _container(self, place: int, typed: Mapping[str, str]) -> Container:
        one = Container()
        with self.field(f"image-{place}"):
            one.image = image_address(typed["image"])
        if not one.image and "flist" not in typed["image"]:  # the reason would name flists
            self.wrong[f"image-{place}"] = "Type the name of an image in small letters, such as nginx:1.27."
        with self.field(f"cpu-{place}"):
            one.cpu = number_of(typed["cpu"])
        with self.field(f"memory-{place}"):
            one.memory = number_of(typed["memory"], unit=1024)
        with self.field(f"disk-{place}"):
            one.mounts = [(size, "/data")] if (size := number_of(typed["disk"], least=0)) else []
        with self.field(f"variables-{place}"):
            one.environment = variables_of(_lines(typed["variables"]))
        with self.field(f"secrets-{place}"):
            one.secret_environment = variables_of(_lines(typed["secrets"]))
            if twice := one.environment.keys() & one.secret_environment.keys():
                raise InputError(f"{min(twice)} is a variable above, too")
            if empty := [name for name, value in one.secret_environment.items() if not value]:
                raise InputError(f"{empty[0]} has no value")
        return one


def fields_of(context: Context, reservation: Any) -> QueryParams:  # noqa: ANN401 - an object of a generated type
    """Return the fields for an order like an earlier one. Its secrets are missing: only its nodes can read them."""
    data, fields = reservation.data_reservation, list[tuple[str, str]]()

    def add(**values: object) -> None:
        fields.extend((name, str(value)) for name, value in values.items())

    node_id = next((each.node_id for each in (*data.containers, *data.volumes, *data.zdbs, *data.kubernetes)), "")
    seconds = data.expiration_reservation - reservation.epoch
    unit, length = ("days", DAY) if seconds >= 2 * DAY else ("hours", HOUR)
    add(time=max(round(seconds / length), 1), unit=unit)
    add(description=data.description, customer=context.name_of(reservation.customer_tid))
    with suppress(NotFound):  # the node may be gone; then any place will do
        add(farm=context.directory.get_node(node_id).farm_id)
    sizes = {f"-{each.workload_id}": each.size for each in data.volumes}
    for place, one in enumerate(data.containers, 1):
        room = container_room(to_dict(one.capacity))
        mounts = {each.mountpoint: sizes.pop(each.volume_id) for each in one.volumes if each.volume_id in sizes}
        add(image=one.flist, cpu=room.cpu, memory=Decimal(room.memory) / 1024, disk=mounts.pop("/data", 0))
        add(variables="\n".join(f"{name}={value}" for name, value in one.environment.items()))
        add(secrets="\n".join(f"{name}=" for name in one.secret_environment))
        for path, size in mounts.items():
            add(size=size, path=path, user=place)
    for size in sizes.values():
        add(size=size, path="", user=0)
    for each in data.zdbs:
        add(room=each.size)
    if data.kubernetes:
        add(machines=len(data.kubernetes), ssh_keys="\n".join(data.kubernetes[0].ssh_keys))
    agree, delete = data.signing_request_provision.signers, data.signing_request_delete.signers
    for tid in dict.fromkeys((*agree, *delete)):
        signs = "provision" if tid not in delete else "both" if tid in agree else "delete"
        add(signer=context.name_of(tid), signs=signs)
    return QueryParams(fields)


def not_copied(reservation: Any) -> Iterator[str]:  # noqa: ANN401 - as above
    """Yield what an earlier order has and the form lacks, a line for each workload."""
    data = reservation.data_reservation
    for found in workloads_of(data, options_of(reservation.json)):
        name = found.options.name if found.options else ""
        entrypoint = found.workload.entrypoint if found.kind is WorkloadKind.container else ""
        labels = ["name"] * bool(name) + [label for label, _ in describe_options(found.options, entrypoint)]
        if labels:
            yield f"{noun_of(found.kind.name)} {name or found.workload.workload_id}: {', '.join(dict.fromkeys(labels))}"
    for what, request in (("order", data.signing_request_provision), ("deletion", data.signing_request_delete)):
        if request.quorum_min < (signers := len(set(request.signers))):
            yield f"that {request.quorum_min} of {signers} people are enough to agree to the {what}"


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
