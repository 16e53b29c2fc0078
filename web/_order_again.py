"""An order like an earlier one: it fills in the form, and gives the draft what the form has no fields for.

Each part of the form names the workload that it is like, so parts can be changed, added and removed.
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any, NamedTuple

import msgspec
from starlette.datastructures import QueryParams

from ..errors import InputError, NotFound, Problem
from ..rules import (
    LIVE,
    Site,
    WorkloadKind,
    WorkloadRef,
    container_resources,
    format_gwid,
    options_of,
    sites_of,
    workloads_of,
)
from ..schema import to_dict
from ..words import DAY, HOUR
from ._site import PageRequest
from ._words import as_typed, noun_of, option_lines

_DATA = "/data"  # where the form mounts the first disk of a container
_COPIED = {
    "containers": ("entrypoint", "hub_url", "interactive", "stats_aggregator"),
    "volumes": ("stats_aggregator",),
    "zdbs": ("mode", "public", "stats_aggregator"),
}
"""The fields of the models that the form lacks, and that are right on any node."""

_Fields = dict[str, Any]


class Copy(NamedTuple):
    """What the form says of a workload that may be like an earlier one."""

    like: str  # the id of that one within its order; empty for none
    secrets: Sequence[str] = ()  # the sealed variables that it keeps


class Earlier:
    """An earlier order with the revision that counts, as far as the user may read it.

    Attributes:
        id: its number.
        name: what its customer calls it.
    """

    def __init__(self, visit: PageRequest, reservation_id: int) -> None:
        self._visit = visit
        self._reservation = visit.call("reservation_get", reservation_id=reservation_id, current=True)
        self._data, text = self._reservation.data_reservation, self._reservation.json
        if text:  # only parties get one, and it is the first
            text = visit.call("reservation_revisions", reservation_id=reservation_id, current=True).revisions[0].json
        workloads, self._sites = workloads_of(self._data, options_of(text)), sites_of(text)
        self.id, self.name = (
            reservation_id,
            self._data.description or (json.loads(text).get("name", "") if text else ""),
        )
        self._found = {str(each.workload.workload_id): each for each in workloads}
        self._volumes = {
            name: str(each.workload_id)
            for each in self._data.volumes
            for name in (f"-{each.workload_id}", format_gwid(reservation_id, each.workload_id))
        }

    # The form

    def fields(self) -> QueryParams:
        """Return the fields of the form."""
        rows = [self._general(), *self._workloads(), *self._signers(), *({"node": each} for each in self._pinned())]
        return QueryParams([(name, str(value)) for row in rows for name, value in row.items()])

    def _general(self) -> _Fields:
        data, reservation, context = self._data, self._reservation, self._visit.site.context
        seconds = data.expiration_reservation - reservation.epoch
        unit, length = ("days", DAY) if seconds >= 2 * DAY else ("hours", HOUR)
        fields = {"again": reservation.id, "time": max(round(seconds / length), 1), "unit": unit}
        fields |= {"name": self.name, "customer": context.name_of(reservation.customer_tid)}
        try:
            return fields | {"farm": context.directory.get_node(next(iter(self._nodes()), "")).farm_id}
        except NotFound:  # the node is gone, so any place will do
            return fields

    def _workloads(self) -> Iterator[_Fields]:
        sizes = {str(each.workload_id): each.size for each in self._data.volumes}
        for place, one in enumerate(self._data.containers, 1):
            room = container_resources(to_dict(one.capacity))
            mounted = [(each.mountpoint, self._volumes.get(each.volume_id, "")) for each in one.volumes]
            mounts = {path: (like, sizes.pop(like)) for path, like in mounted if like in sizes}
            data_like, disk = mounts.pop(_DATA, ("", 0))
            variables = [f"{name}={value}" for name, value in one.environment.items() if _fits_a_line(value)]
            options, site = self._found[str(one.workload_id)].options, self._free_sites().get(one.workload_id)
            cores = Decimal(options.millicores) / 1000 if options and options.millicores else room.cpu
            yield {"web": site.name if site else "", "port": site.port if site else ""}
            yield {"image": as_typed(one.flist), "cpu": cores, "memory": Decimal(room.memory) / 1024, "disk": disk}
            yield {"variables": "\n".join(variables), "like": one.workload_id, "data_like": data_like}
            yield {"secrets": "\n".join(f"{name}=" for name in one.secret_environment)}
            for path, (like, size) in mounts.items():
                yield {"size": size, "path": path, "user": place, "disk_like": like}
        yield from ({"size": size, "path": "", "user": 0, "disk_like": like} for like, size in sizes.items())
        yield from ({"room": each.size, "database_like": each.workload_id} for each in self._data.zdbs)
        if machines := self._data.kubernetes:
            yield {"machines": len(machines), "ssh_keys": "\n".join(machines[0].ssh_keys)}

    def _free_sites(self) -> dict[int, Site]:
        """Return the first web address of each container, by its id; none while the earlier order has them."""
        return {} if self._reservation.next_action in LIVE else {each.workload_id: each for each in self._sites[::-1]}

    def _signers(self) -> Iterator[_Fields]:
        customer, to_agree, to_delete = self._reservation.customer_tid, *self._requests()
        agree, delete = (self._present(each.signers) for each in (to_agree, to_delete))
        others = [tid for tid in delete if tid != customer]
        for tid in dict.fromkeys((*agree, *others)):
            signs = "provision" if tid not in others else "both" if tid in agree else "delete"
            yield {"signer": self._visit.site.context.name_of(tid), "signs": signs}
        if to_agree.quorum_min < len(agree):
            yield {"agree": to_agree.quorum_min}
        if others:
            yield {"delete": min(to_delete.quorum_min, len(delete)), "customer_deletes": "yes" * (customer in delete)}

    def _requests(self) -> tuple[Any, Any]:
        return self._data.signing_request_provision, self._data.signing_request_delete

    def _present(self, tids: list[int]) -> list[int]:
        """Return those of some people who are still in the phonebook, each once."""
        return [tid for tid in dict.fromkeys(tids) if self._visit.key(tid)]

    def _nodes(self) -> list[str]:
        """Return the node of each part, in the order of a draft."""
        data = self._data
        mounted = {self._volumes.get(mount.volume_id) for each in data.containers for mount in each.volumes}
        disks = [each for each in data.volumes if str(each.workload_id) not in mounted]
        return [each.node_id for each in (*data.containers, *disks, *data.zdbs, *data.kubernetes)]

    def _pinned(self) -> list[str]:
        """Return the nodes to use again because they can read what is sealed; none if one of them takes no orders."""
        nodes = self._nodes()
        if not any(map(_has_sealed, self._found.values())):
            return []
        offers = self._visit.site.context.parties((), set(nodes)).availability
        if any(not self._visit.place(each).farmer_tid for each in nodes):
            return []
        if any(each.paused or each.waits for each in offers.values()):
            return []
        return nodes if len(set(nodes)) > 1 else nodes[:1]

    def describe(self, like: str) -> list[tuple[str, str]]:
        """Return what a container gets from the one that it is like, as labels with lines."""
        if not (found := self._container(like)):
            return []
        options, container = found.options, found.workload
        lines = [("name", options.name)] if options and options.name else []
        lines += option_lines(options, container.entrypoint)
        lines += [("setting", name) for name, value in container.environment.items() if not _fits_a_line(value)]
        return lines + [("address", "a public one, IPv6")] * _is_public(found)

    def left_out(self) -> Iterator[str]:
        """Yield what the new order cannot have, a line for each."""
        if not self._reservation.json:
            yield "its settings and options, which only those who take part in it can read"
        in_use = ", which the earlier app still has" * (self._reservation.next_action in LIVE)
        copied = {each.name for each in self._free_sites().values()}
        yield from (f"the web address {each.name}{in_use}" for each in self._sites if each.name not in copied)
        own, is_pinned = {each.name for each in self._data.networks}, bool(self._pinned())
        for found in self._found.values():
            workload, lacks = found.workload, list[str]()
            if found.kind is WorkloadKind.container:
                mounts = [each.volume_id for each in workload.volumes]
                names = [each.network_id for each in workload.network_connection]
                lacks += [f"disk {each} of another order" for each in mounts if each not in self._volumes]
                lacks += [f"network {name}" for place, name in enumerate(names) if place or name not in own]
                lacks += ["what is sealed for its machine, which takes no orders"] * (
                    _has_sealed(found) and not is_pinned
                )
            elif found.kind is WorkloadKind.kubernetes and workload.size != 1:
                lacks.append(f"size {workload.size}; it gets size 1")
            if lacks:
                yield f"{_title(found)}: {', '.join(lacks)}"
        for tid in dict.fromkeys(tid for each in self._requests() for tid in each.signers):
            if not self._visit.key(tid):
                yield f"co-signer {tid}, who is no longer in this grid"

    # The draft

    def _container(self, like: str) -> WorkloadRef | None:
        found = self._found.get(like)
        return found if found and found.kind is WorkloadKind.container else None

    def has_options(self, *likes: str) -> bool:
        """Return whether one of some workloads has options, which not every node takes."""
        return any(self._found[like].options for like in likes if like in self._found)

    def secrets(self, like: str) -> list[str]:
        """Return the names of the sealed variables of a container."""
        return list(found.workload.secret_environment) if (found := self._container(like)) else []

    def copy(self, data: _Fields, copies: Mapping[str, Sequence[Copy]], customer_tid: int) -> list[str]:
        """Give the completed data of a draft what the form lacks, and return sentences on what it does not get.

        ``copies`` has an entry for each of its containers, volumes and zdbs.

        Raises:
            InputError: a password was not typed again, and the earlier one cannot be used.
        """
        pairs = [
            (kind, place, new, copy, found)
            for kind in _COPIED
            for place, (new, copy) in enumerate(zip(data[kind], copies[kind], strict=True))
            if (found := self._found.get(copy.like)) and f"{found.kind.name}s" == kind
        ]
        volumes = {copy.like: new for kind, _, new, copy, _ in pairs if kind == "volumes"}
        nodes = {found.options.name: new["node_id"] for _, _, new, _, found in pairs if found.options}
        remarks, problems = list[str](), list[Problem]()
        for kind, place, new, copy, found in pairs:
            old, options = to_dict(found.workload), msgspec.to_builtins(found.options) or {}
            new |= {name: old[name] for name in _COPIED[kind]}
            if kind == "containers":
                # What is sealed stays with its customer, who chooses the image that reads it.
                is_same = (new["node_id"], customer_tid) == (old["node_id"], self._reservation.customer_tid)
                new["secret_environment"] |= {name: old["secret_environment"][name] for name in copy.secrets}
                if copy.secrets and not is_same:
                    message = f"type {', '.join(copy.secrets)} again: it is sealed for another machine or person"
                    problems.append(Problem(message, f"containers[{place}].secret_environment"))
                lacks = self._copy_container(new, found, volumes)
                lacks += _fit(options, [name for name in nodes if nodes[name] == new["node_id"]], is_same=is_same)
                remarks += [f"Unlike before, {_title(found)} {each}." for each in lacks]
            if options.keys() - {"workload_id"}:
                data.setdefault("options", []).append(options | {"workload_id": new["workload_id"]})
        InputError.raise_if_any(problems)
        return remarks

    def _copy_container(self, new: _Fields, found: WorkloadRef, volumes: Mapping[str, _Fields]) -> list[str]:
        """Copy what depends on the other parts of the draft, and return what the container lacks."""
        old, lacks = found.workload, []
        unlisted = {name: text for name, text in old.environment.items() if not _fits_a_line(text)}
        new["environment"] = unlisted | new["environment"]
        new["network_connection"][0]["public_ip6"] = _is_public(found)
        earlier = self._data.containers[: self._data.containers.index(old)]
        shared = {self._volumes.get(mount.volume_id) for each in earlier for mount in each.volumes}
        for mount in old.volumes:  # the form has a disk only at the first container that mounts it
            if (like := self._volumes.get(mount.volume_id, "")) in shared:
                if like in volumes and volumes[like]["node_id"] == new["node_id"]:
                    volume_id = f"-{volumes[like]['workload_id']}"
                    new["volumes"].append({"volume_id": volume_id, "mountpoint": mount.mountpoint})
                else:
                    lacks.append(f"shares no disk at {mount.mountpoint}")
        return lacks


def _fit(options: _Fields, neighbours: Sequence[str], *, is_same: bool) -> list[str]:
    """Remove the options that a new container cannot have, and return what it lacks."""
    for name in ("attempt", "pull", "secrets"):  # they tell the revisions of the earlier order apart
        options.pop(name, None)
    options.pop("millicores", None)  # the form has them
    gone = [name for name in options.get("depends_on", ()) if name not in neighbours]
    for name in gone:
        del options["depends_on"][name]
    lacks = [f"does not wait for {name}" for name in gone]
    if not is_same and options.pop("sealed", ""):
        lacks.append("lacks the files, commands or registry login that are sealed for another machine or person")
    return lacks


def _title(found: WorkloadRef) -> str:
    name = found.options.name if found.options else ""
    return f"{noun_of(found.kind.name)} {name or found.workload.workload_id}"


def _fits_a_line(value: object) -> bool:
    """Return whether the value of a variable comes back from the form as it is."""
    return isinstance(value, str) and value.isprintable() and value == value.rstrip()


def _has_sealed(found: WorkloadRef) -> bool:
    """Return whether a workload has something that only its node can read, and that a draft does not make anew."""
    is_container = found.kind is WorkloadKind.container
    return is_container and bool(found.workload.secret_environment or (found.options and found.options.sealed))


def _is_public(found: WorkloadRef) -> bool:
    return any(each.public_ip6 for each in found.workload.network_connection)
