"""Ordering again: fills in the form from an earlier reservation, and copies what the form has no fields for.

Each part of the form has a field ``like`` with the id of the workload that it copies. So parts can be edited, added and
removed.
"""

from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from typing import Any, NamedTuple

import msgspec
from starlette.datastructures import QueryParams

from .... import rules
from ....common.words import DAY, HOUR
from ....drafts import Spec, WorkloadSpec
from ....errors import InputError, NotFound, Problem
from ....models.documents import Container, Kubernetes, SigningRequest, Volume, Zdb
from ....rules.hosting._signed_text import read_renews_from_balance
from ....rules.money._due import is_private
from ....schema import to_dict
from ..page._labels import as_typed, noun_of, option_lines
from ..page._site import PageRequest

DATA_FOLDER = "/data"  # where the form mounts the first disk of an image that it does not know
_COPIED = {
    "containers": ("entrypoint", "hub_url", "interactive", "stats_aggregator"),
    "volumes": ("stats_aggregator",),
    "zdbs": ("mode", "public", "stats_aggregator"),
}
"""Model fields that the form lacks, and that are valid on any node."""

_Fields = dict[str, Any]


class CopyLink(NamedTuple):
    """Links a part of the form "Order again" to the earlier workload, whose settings and sealed secrets it keeps."""

    like: str  # the earlier workload id; empty for a new part
    secrets: Sequence[str] = ()  # the sealed variables that it keeps


class EarlierOrder:
    """An earlier reservation that prefills the order form: its current revision, as far as the user may see it.

    Attributes:
        id: its number.
        name: what its customer calls it.
        own_copies: the customer's own copies of its sealed values.
    """

    def __init__(self, page: PageRequest, reservation_id: int) -> None:
        self._page = page
        self._reservation = page.calls.reservation_get(reservation_id=reservation_id, current=True)
        self._data = self._reservation.data_reservation
        text = self._reservation.json
        if text:  # only parties get the text, and it is that of revision 1
            text = page.calls.reservation_revisions(reservation_id=reservation_id, current=True).revisions[0].json
        ordered = rules.workloads_of(self._data, rules.options_of(text))
        workloads = [ref for ref in ordered if not ref.is_backup]
        self._has_backups = len(workloads) < len(ordered)
        self._data = rules.with_fields(self._data, containers=[ref.container for ref in workloads if ref.is_service])
        self.own_copies = rules.read_kept(text)
        self._sites = rules.sites_of(text)
        self.id = reservation_id
        self.name = self._data.description or rules.parse_extras(text).name
        self._refs = {str(ref.workload_id): ref for ref in workloads}
        self._volumes = {
            name: str(volume.workload_id)
            for volume in self._data.volumes
            for name in (f"-{volume.workload_id}", rules.format_gwid(reservation_id, volume.workload_id))
        }

    # The form

    def fields(self) -> QueryParams:
        """Return the fields of the form."""
        rows = [self._general(), *self._workloads(), *self._signers(), *({"node": each} for each in self._pinned())]
        return QueryParams([(name, str(value)) for row in rows for name, value in row.items()])

    def _general(self) -> _Fields:
        data = self._data
        reservation = self._reservation
        context = self._page.site.context
        seconds = data.expiration_reservation - reservation.epoch
        unit, length = ("days", DAY) if seconds >= 2 * DAY else ("hours", HOUR)
        fields = {"again": reservation.id, "time": max(round(seconds / length), 1), "unit": unit}
        if any(map(is_private, self._page.cases([self.id]))):
            fields["time"] = ""  # its many years would have to be paid for at another place
        if read_renews_from_balance(reservation.json):
            fields["time"] = ""
        fields |= {"name": self.name, "customer": context.name_of(reservation.customer_tid)}
        try:
            return fields | {"farm": context.directory.get_node(next(iter(self._nodes()), "")).farm_id}
        except NotFound:  # the node is gone, so any farm will do
            return fields

    def _workloads(self) -> Iterator[_Fields]:
        sizes = {str(each.workload_id): each.size for each in self._data.volumes}
        for index, one in enumerate(self._data.containers, 1):
            resources = rules.container_resources(to_dict(one.capacity))
            mounted = [(each.mountpoint, self._volumes.get(each.volume_id, "")) for each in one.volumes]
            mounts = {path: (like, sizes.pop(like)) for path, like in mounted if like in sizes}
            folder = DATA_FOLDER if DATA_FOLDER in mounts else next(iter(mounts), "")
            data_like, disk = mounts.pop(folder, ("", 0))
            variables = [f"{name}={value}" for name, value in one.environment.items() if _fits_a_line(value)]
            options = self._refs[str(one.workload_id)].options
            site = self._free_sites().get(one.workload_id)
            cores = Decimal(options.millicores) / 1000 if options and options.millicores else resources.cpu
            yield {"web": site.name if site else "", "port": site.port if site else ""}
            yield {"image": as_typed(one.flist), "disk": disk}
            needs_sizes = not self._page.has_only_pools
            yield {"cpu": cores if needs_sizes or one.capacity.cpu else ""}
            yield {"memory": Decimal(resources.memory) / 1024 if needs_sizes or one.capacity.memory else ""}
            yield {"variables": "\n".join(variables), "like": one.workload_id, "data_like": data_like, "folder": folder}
            yield {"secrets": "\n".join(f"{name}=" for name in one.secret_environment)}
            for path, (like, size) in mounts.items():
                yield {"size": size, "path": path, "user": index, "disk_like": like}
        yield from ({"size": size, "path": "", "user": 0, "disk_like": like} for like, size in sizes.items())
        yield from ({"room": each.size, "database_like": each.workload_id} for each in self._data.zdbs)
        if machines := self._data.kubernetes:
            yield {"machines": len(machines), "ssh_keys": "\n".join(machines[0].ssh_keys)}

    def _free_sites(self) -> dict[int, rules.Site]:
        """Return the first published name of each container by workload id; none while they are still in use."""
        return (
            {}
            if self._reservation.next_action in rules.LIVE
            else {each.workload_id: each for each in self._sites[::-1]}
        )

    def _signers(self) -> Iterator[_Fields]:
        customer = self._reservation.customer_tid
        to_agree, to_delete = self._requests()
        agree, delete = (self._present(request.signers) for request in (to_agree, to_delete))
        others = [tid for tid in delete if tid != customer]
        for tid in dict.fromkeys((*agree, *others)):
            signs = "provision" if tid not in others else "both" if tid in agree else "delete"
            yield {"signer": self._page.site.context.name_of(tid), "signs": signs}
        if to_agree.quorum_min < len(agree):
            yield {"agree": to_agree.quorum_min}
        if others:
            customer_deletes = "yes" if customer in delete else ""
            yield {"delete": min(to_delete.quorum_min, len(delete)), "customer_deletes": customer_deletes}

    def _requests(self) -> tuple[SigningRequest, SigningRequest]:
        return self._data.signing_request_provision, self._data.signing_request_delete

    def _present(self, tids: list[int]) -> list[int]:
        """Return the users among ``tids`` who are still in the phonebook, without duplicates."""
        return [tid for tid in dict.fromkeys(tids) if self._page.key(tid)]

    def _nodes(self) -> list[str]:
        """Return the node of each part, in the order of a draft."""
        data = self._data
        mounted = {self._volumes.get(mount.volume_id) for container in data.containers for mount in container.volumes}
        disks = [volume for volume in data.volumes if str(volume.workload_id) not in mounted]
        parts: list[Container | Volume | Zdb | Kubernetes] = [*data.containers, *disks, *data.zdbs, *data.kubernetes]
        return [part.node_id for part in parts]

    def _pinned(self) -> list[str]:
        """Return the nodes to reuse because only they can unseal the secrets; none if one of them takes no orders."""
        nodes = self._nodes()
        if not any(map(_has_sealed, self._refs.values())):
            return []
        offers = self._page.site.context.parties((), set(nodes)).availability
        if any(not self._page.location(each).farmer_tid for each in nodes):
            return []
        if any(each.paused or each.waits for each in offers.values()):
            return []
        return nodes if len(set(nodes)) > 1 else nodes[:1]

    def describe(self, like: str) -> list[tuple[str, str]]:
        """Return the options and variables that a container inherits from workload ``like``, as ``(label, text)``."""
        if not (ref := self._container(like)):
            return []
        options = ref.options
        container = ref.container
        lines = [("name", options.name)] if options and options.name else []
        lines += option_lines(options, container.entrypoint)
        lines += [("variable", name) for name, value in container.environment.items() if not _fits_a_line(value)]
        if _is_public(ref):
            lines.append(("address", "a public one, IPv6"))
        return lines

    def left_out(self) -> Iterator[str]:
        """Yield a line for each thing that cannot be copied."""
        if not self._reservation.json:
            yield "its variables and options, which only those who take part in it can read"
        if self._has_backups:
            yield "its backups, which you can turn on once it runs"
        in_use = ", which the earlier app still has" if self._reservation.next_action in rules.LIVE else ""
        copied = {site.name for site in self._free_sites().values()}
        yield from (f"the public name {site.name}{in_use}" for site in self._sites if site.name not in copied)
        own = {network.name for network in self._data.networks}
        is_pinned = bool(self._pinned())
        for ref in self._refs.values():
            lacks = list[str]()
            if ref.kind is rules.WorkloadKind.container:
                mounts = [mount.volume_id for mount in ref.container.volumes]
                names = [connection.network_id for connection in ref.container.network_connection]
                lacks += [
                    f"volume {volume_id} of another app" for volume_id in mounts if volume_id not in self._volumes
                ]
                lacks += [f"network {name}" for index, name in enumerate(names) if index or name not in own]
                if _has_sealed(ref) and not is_pinned:
                    lacks.append("what is sealed for its node, which takes no orders")
            elif ref.kind is rules.WorkloadKind.kubernetes and ref.kubernetes.size != 1:
                lacks.append(f"size {ref.kubernetes.size}; it gets size 1")
            if lacks:
                yield f"{_title(ref)}: {', '.join(lacks)}"
        for tid in dict.fromkeys(tid for request in self._requests() for tid in request.signers):
            if not self._page.key(tid):
                yield f"co-signer {tid}, who is no longer in this grid"

    # The draft

    def _container(self, like: str) -> rules.WorkloadRef | None:
        ref = self._refs.get(like)
        return ref if ref and ref.kind is rules.WorkloadKind.container else None

    def list_names(self) -> list[str]:
        """Return the names of its workloads, in lower case."""
        return [ref.options.name.lower() for ref in self._refs.values() if ref.options]

    def has_options(self, *likes: str) -> bool:
        """Return whether any of some workloads has options, which not every node supports."""
        return any(self._refs[like].options for like in likes if like in self._refs)

    def secrets(self, like: str) -> list[str]:
        """Return the names of the sealed variables of a container."""
        return list(ref.container.secret_environment) if (ref := self._container(like)) else []

    def copy(self, spec: Spec, copies: Mapping[str, Sequence[CopyLink]], nodes: Sequence[str], tid: int) -> list[str]:
        """Add to the spec of customer ``tid`` what the form has no fields for. Return remarks on what is missing.

        ``copies`` has an entry for each of its containers, volumes and zdbs, and ``nodes`` the node of each group.

        Raises:
            InputError: a password was not typed again, and the earlier one cannot be used.
        """
        model = spec.with_defaults(self._page.site.context.registry, self._page.deadline_time)
        for volume in spec.select("volumes"):  # one that the form mounts nowhere has no id yet
            volume.fields["workload_id"] = model.volumes[volume.index].workload_id
        pairs = [
            (new, copy, ref)
            for kind in _COPIED
            for new, copy in zip(spec.select(kind), copies[kind], strict=True)
            if (ref := self._refs.get(copy.like)) and f"{ref.kind.name}s" == kind
        ]
        remarks = list[str]()
        problems = list[Problem]()
        for new, copy, ref in pairs:
            old = to_dict(ref.container)
            options = msgspec.to_builtins(ref.options) or {}
            options.pop("workload_id", None)
            new.fields.update({name: old[name] for name in _COPIED[new.kind]})
            if new.kind == "containers":
                node_id = nodes[new.group]
                # Never copy secrets for another customer: she could choose an image that prints them.
                is_same = (node_id, tid) == (old["node_id"], self._reservation.customer_tid)
                new.fields["secret_environment"] = {name: old["secret_environment"][name] for name in copy.secrets}
                if copy.secrets and not is_same:
                    message = f"type {', '.join(copy.secrets)} again: it is sealed for another node or person"
                    problems.append(Problem(message, f"containers[{new.index}].secret_environment"))
                beside = {link.like: other for other, link, _ in pairs if nodes[other.group] == node_id}
                names = [named.name for like in beside if (named := self._refs[like].options)]
                lacks = self._copy_container(new.fields, ref, beside)
                lacks += _fit(options, names, is_same=is_same)
                lacks += _fit_filled(options, [mount["mountpoint"] for mount in new.fields.get("volumes", ())])
                remarks += [f"Unlike before, {_title(ref)} {lack}." for lack in lacks]
            new.options.public = options | new.options.public  # what was typed wins
        InputError.raise_if_any(problems)
        return remarks

    def _copy_container(self, new: _Fields, ref: rules.WorkloadRef, beside: Mapping[str, WorkloadSpec]) -> list[str]:
        """Copy the other fields, and return what is missing. ``beside`` has the copies on its node by earlier id."""
        old = ref.container
        lacks = []
        unlisted = {name: text for name, text in old.environment.items() if not _fits_a_line(text)}
        new["environment"] = unlisted | new["environment"]
        if _is_public(ref):
            new["network_connection"] = [{"public_ip6": True}]
        earlier = self._data.containers[: self._data.containers.index(old)]
        shared = {self._volumes.get(mount.volume_id) for each in earlier for mount in each.volumes}
        for mount in old.volumes:  # the form has a disk only at the first container that mounts it
            if (like := self._volumes.get(mount.volume_id, "")) in shared:
                if like in beside:
                    volume_id = f"-{beside[like].fields['workload_id']}"
                    new.setdefault("volumes", []).append({"volume_id": volume_id, "mountpoint": mount.mountpoint})
                else:
                    lacks.append(f"shares no volume at {mount.mountpoint}")
        return lacks


def _fit(options: _Fields, neighbours: Sequence[str], *, is_same: bool) -> list[str]:
    """Remove the options that a copied container cannot keep. Return remarks on what is missing."""
    # These only distinguish the earlier revisions.
    for name in ("attempt", "pull", "rerun", "has_run", "secrets", "files_revision", "overwrites"):
        options.pop(name, None)
    options.pop("millicores", None)  # the form has them
    gone = [name for name in options.get("depends_on", ()) if name not in neighbours]
    for name in gone:
        del options["depends_on"][name]
    lacks = [f"does not wait for {name}" for name in gone]
    lacks += [f"lacks the files that up has uploaded to {target}" for target in options.pop("uploads", ())]
    if options.pop("ports", None):
        lacks.append("opens no ports")
    if options.pop("shared_networks", None):
        lacks.append("is in no network with other apps")
    if not is_same and options.pop("sealed", ""):
        lacks.append("lacks the files, commands or registry login that are sealed for another node or person")
    return lacks


def _fit_filled(options: _Fields, mountpoints: Sequence[str]) -> list[str]:
    """Let sent files be copies where a container no longer has their volume. Return a remark for each such folder."""
    gone = [target for target in options.get("filled", ()) if target not in mountpoints]
    for target in gone:
        del options["filled"][target]
    return [f"has no volume for your files in {target}" for target in gone]


def _title(ref: rules.WorkloadRef) -> str:
    name = ref.options.name if ref.options else ""
    return f"{noun_of(ref.kind.name)} {name or ref.workload_id}"


def _fits_a_line(value: object) -> bool:
    """Return whether the value of a variable survives the round trip through the form."""
    return isinstance(value, str) and value.isprintable() and value == value.rstrip()


def _has_sealed(ref: rules.WorkloadRef) -> bool:
    """Return whether a workload has sealed secrets that a draft cannot generate again."""
    is_container = ref.kind is rules.WorkloadKind.container
    return is_container and bool(ref.container.secret_environment or (ref.options and ref.options.sealed))


def _is_public(ref: rules.WorkloadRef) -> bool:
    return any(each.public_ip6 for each in ref.container.network_connection)
