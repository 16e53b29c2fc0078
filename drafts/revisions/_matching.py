"""Matches the workloads of a `Spec` to those of a reservation, and carries over ids, nodes, addresses and sizes."""

from collections.abc import Callable
from copy import deepcopy
from dataclasses import replace
from itertools import count

from ...errors import Problem
from ...models.documents import Data
from ...models.manager import Manager
from ...rules import Resources, registry_of
from ..building._names import read_fingerprint
from ..finishing._images import Logins, StoredLogins
from ..finishing._secret_digests import Entry
from ..inputs._defaults import DATA, KINDS
from ..inputs._order_file import MOMENTS
from ..inputs._requirements import Part
from ..inputs._spec import Need, Spec, WorkloadSpec
from ..inputs._types import Fields
from ..placement._nodes import place_on
from ._base import RevisionBase

FIXED_KINDS = ("zdbs", "kubernetes")
_NOUNS = {"containers": "container", "volumes": "volume"}
_LOGIN = "registry_login"


class Matching:
    """A spec, matched to a running reservation. ``model`` is its data with the defaults of a new reservation.

    Containers are matched by name, then by address, then by an explicit id; volumes by name, then by an explicit id.
    A workload with none of these is matched only if there is one candidate. The order in the file never matters.

    Attributes:
        data: the file's fields plus those carried over; without 0-dbs and Kubernetes machines, which never change.
        pairs: the matched workloads of the reservation, by ``(list, index)`` in the file.
        problems: an error for each workload that cannot be matched, and each image that is missing.
    """

    def __init__(self, manager: Manager, spec: Spec, model: Data, present: RevisionBase) -> None:
        self._manager = manager
        self._spec = spec
        self._present = present
        self.data: Fields = deepcopy(spec.as_data())
        self.pairs = dict[tuple[str, int], Entry]()
        self.problems = list[Problem]()
        for kind in _NOUNS:
            self.data[kind] = self.data.get(kind) or []
            self._match(kind)
        self._number(model)
        for workload in spec.select(*_NOUNS):
            if old := self.pairs.get((workload.kind, workload.index)):
                self._carry_over(workload, old.fields)
            else:
                self._choose_node(workload.kind, workload.get_fields(self.data))
        self._keep_the_rest(model)
        for container in spec.select("containers"):
            if not container.get_fields(self.data).get("flist"):
                self.problems += [need.refusal for need in container.needs if need.label == "image" and need.refusal]

    def get_earlier_containers(self) -> dict[int, Entry]:
        """Return the matched containers of the reservation, by their index in the spec."""
        return {index: old for (kind, index), old in self.pairs.items() if kind == "containers"}

    def has_new_image(self) -> bool:
        """Return whether a container has an image that none of the reservation has."""
        known = {old.fields["flist"] for old in self._present.current.of("containers").values()}
        return any(container["flist"] not in known for container in self.data["containers"])

    def _match(self, kind: str) -> None:
        written = self.data[kind]
        left = {number: old for number, old in self._present.latest(kind).items() if "backup" not in old.options}
        names = [[name.lower() for name in workload.names] for workload in self._spec.select(kind)]

        def is_anonymous(at: int) -> bool:
            return not (names[at] or written[at].get("workload_id") or _addresses(written[at]))

        def by(is_same: Callable[[int, Entry], object]) -> None:
            """Pair the workloads that match each other and nothing else."""
            unmatched = [at for at in range(len(written)) if (kind, at) not in self.pairs]
            fitting = {at: [number for number, old in left.items() if is_same(at, old)] for at in unmatched}
            for at, numbers in fitting.items():
                if len(numbers) == 1 and sum(numbers[0] in each for each in fitting.values()) == 1:
                    self.pairs[kind, at] = left.pop(numbers[0])

        by(lambda at, old: _name(old) in names[at][:1])
        by(lambda at, old: _name(old) in names[at])
        by(lambda at, old: _addresses(written[at]) & _addresses(old.fields))
        by(lambda at, old: written[at].get("workload_id") == old.fields["workload_id"])
        by(lambda at, old: is_anonymous(at) and not _name(old) and written[at].get("flist") == old.fields.get("flist"))
        by(lambda at, old: is_anonymous(at) and not _name(old))
        ids = " or ".join(str(number) for number, old in left.items() if not _name(old))
        for at in range(len(written)):
            if ids and is_anonymous(at) and (kind, at) not in self.pairs:
                message = (
                    f"has no name, so it is not clear which {_NOUNS[kind]} of reservation {self._present.id} it is"
                )
                self.problems.append(Problem(f"{message}; give it its workload_id, {ids}", f"{DATA}.{kind}[{at}]"))

    def _number(self, model: Data) -> None:
        """Assign workload ids, and update the mounts. A new workload keeps an explicit id that was never used."""
        positions = [(kind, at) for kind in _NOUNS for at in range(len(self.data[kind]))]
        ids = {position: old.fields["workload_id"] for position, old in self.pairs.items()}
        for kind, at in positions:
            written = self.data[kind][at].get("workload_id") or 0
            if written > self._present.last_id and written not in ids.values():
                ids.setdefault((kind, at), written)
        free = (each for each in count(self._present.last_id + 1) if each not in ids.values())
        for kind, at in positions:
            self.data[kind][at]["workload_id"] = ids.get((kind, at)) or next(free)
        moved = zip(model.volumes, self.data["volumes"], strict=True)
        volumes = {f"-{before.workload_id}": f"-{now['workload_id']}" for before, now in moved}
        for mount in (each for container in self.data["containers"] for each in container.get("volumes") or ()):
            if mount.get("volume_id") in volumes:
                mount["volume_id"] = volumes[mount["volume_id"]]

    def _carry_over(self, wanted: WorkloadSpec, old: Fields) -> None:
        kind = wanted.kind
        workload = wanted.get_fields(self.data)
        _fill(workload, old, "node_id", "farmer_tid", *(["type"] if kind == "volumes" else ["flist"]))
        sizes = workload
        if kind == "containers":
            sizes = workload["capacity"] = workload.get("capacity") or {}
            _fill(workload, old, "network_connection")
            for connection, before in zip(workload["network_connection"], old["network_connection"], strict=False):
                _fill(connection, before, "network_id", "ipaddress")
        for field in ("size",) if kind == "volumes" else ("cpu", "memory"):
            if field not in wanted.stated:
                sizes[field] = old.get("capacity", old)[field]

    def _choose_node(self, kind: str, workload: Fields) -> None:
        """Put a new workload on the reservation's node. If there are several, the server asks for a ``node_id``."""
        data = self._present.current.data  # a gateway that has only the network does not count
        nodes = {each["node_id"] for kind in (*_NOUNS, *FIXED_KINDS) for each in data[kind]}
        nodes = nodes or {each.node_id for each in self._present.reply.status.workloads}
        if not workload.get("node_id") and len(nodes) == 1:
            workload["node_id"] = min(nodes)
        if kind == "volumes" and workload.get("type") is None and workload.get("node_id") in nodes:
            part = Part(Resources(), frozenset(), disks=(workload.get("size") or 1,))
            (workload["type"],) = place_on(self._manager, workload["node_id"], part).types

    def _keep_the_rest(self, model: Data) -> None:
        old = self._present.current.data
        data = self.data
        for kind in FIXED_KINDS:
            if sorted(new.size for new in getattr(model, kind)) != sorted(kept["size"] for kept in old[kind]):
                message = f"cannot change; reservation {self._present.id} keeps the {len(old[kind])} that it has"
                self.problems.append(Problem(message, f"{DATA}.{kind}"))
            data.pop(kind, None)
        _fill(data, old, "networks", *(name for name in old if name not in KINDS))
        ids = {each["name"]: each["workload_id"] for each in old["networks"]}
        for position, network in enumerate(data["networks"]):
            network["workload_id"] = ids.get(network.get("name"))
            if not network["workload_id"]:
                message = f"cannot be added; reservation {self._present.id} has {', '.join(ids) or 'none'}"
                self.problems.append(Problem(message, f"{DATA}.networks[{position}]"))
        data |= {name: old[name] for name in MOMENTS}


def keep_logins(spec: Spec, matching: Matching, logins: Logins) -> Spec:
    """Return a spec whose containers keep their registry logins. One that this computer lacks becomes a `Need`."""
    return replace(spec, workloads=[_keep_login(workload, matching, logins) for workload in spec.workloads])


def _keep_login(container: WorkloadSpec, matching: Matching, logins: Logins) -> WorkloadSpec:
    old = matching.pairs.get((container.kind, container.index))
    if old is None or _LOGIN not in old.digests:
        return container
    image = container.get_fields(matching.data).get("flist", "")
    is_refused = container.options.outline.get(_LOGIN) is False
    is_written = any(need.label == _LOGIN for need in container.needs)
    if is_refused or is_written or registry_of(image) != registry_of(old.fields["flist"]):
        return container
    is_built = bool(read_fingerprint(image))  # then the stored login can push, and must not replace one that cannot
    has_login = registry_of(image) in logins.given or bool(not is_built and StoredLogins(logins).find(image))
    needs = list(container.needs)
    if not has_login:
        lacking = f"--registry-login for {registry_of(image)}" if is_built else f"your login at {registry_of(image)}"
        needs.append(Need(_LOGIN, lacking, {}, (lacking,)))
    return replace(container, options=replace(container.options, sends_login=has_login), needs=needs)


def _fill(fields: Fields, old: Fields, *names: str) -> None:
    fields |= {name: deepcopy(old[name]) for name in names if fields.get(name) in (None, "", [])}


def _name(workload: Entry) -> str:
    return str(workload.options.get("name", "")).lower()


def _addresses(workload: Fields) -> set[str]:
    return {str(each["ipaddress"]) for each in workload.get("network_connection") or () if each.get("ipaddress")}
