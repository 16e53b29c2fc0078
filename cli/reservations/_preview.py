"""What ``reservation register --dry-run`` shows: what each node would get, the price, and who has to sign."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from ...common.words import count
from ...errors import WorkloadManagerError
from .._lazy import rules
from .._session import Session
from .._text import Column, indented_rows, table
from ._money import costs

if TYPE_CHECKING:
    from ...models.documents import Data, Reservation

IsPooled = Callable[["rules.WorkloadRef"], bool]
"""Says whether a container or a volume shares the pool of its node."""


def foresee_pooled(session: Session, data: Data) -> IsPooled:
    """Ask the directory which workloads of a new reservation will share a pool."""
    from ...drafts.placement._nodes import list_pools  # slow to load

    node_ids = {container.node_id for container in data.containers} | {volume.node_id for volume in data.volumes}
    pools = list_pools(session.manager, node_ids)
    return lambda found: not pools.isdisjoint(found.node_ids)


def read_pooled(reservation: Reservation) -> IsPooled:
    """Read from the results of a reservation which of its workloads share a pool."""
    from ...rules.reservation._reports import list_pooled_ids  # slow to load

    numbers = list_pooled_ids(reservation.results)
    return lambda found: found.workload_id in numbers


def preview(session: Session, reservation: Reservation, prices: list[dict[str, Any]]) -> str:
    """Return a table of what each node would get, and sentences with the costs and the signers."""
    directory = session.manager.directory
    phonebook = session.manager.phonebook
    data = reservation.data_reservation
    rows = list[tuple[str, str, str]]()
    is_pooled = foresee_pooled(session, data)
    owners = dict[str, int]()
    for found in rules.workloads_of(data, rules.options_of(reservation.json)):
        name = f" ({found.options.name})" if found.options and found.options.name else ""
        for index, node_id in enumerate(found.node_ids):
            rows.append(
                (node_id, f"{found.kind.name} {found.workload_id}{name}", _describe_share(found, is_pooled, index))
            )
            with suppress(WorkloadManagerError):  # the directory may not tell it
                owners[node_id] = directory.get_farm(directory.get_node(node_id).farm_id).threebot_id
    known = rules.KnownEntries(farmers={node_id: tid for node_id, tid in owners.items() if tid})
    case = rules.ReservationState(reservation, rules.farmers_of(data, known, rules.Settings(unknown_nodes="declared")))

    def signers(purpose: rules.Purpose) -> str:
        return ", ".join(f"{phonebook.get(tid).name} ({tid})" for tid in rules.signers_of(case, purpose))

    needed = rules.quorum(case, rules.Purpose.provision).needed if data.signing_request_provision.signers else 0
    co_signers = f"by {needed} of {signers(rules.Purpose.provision)}; " if needed else ""
    columns: list[Column[tuple[str, str, str]]] = [
        Column(title, itemgetter(index)) for index, title in enumerate(("node", "workload", "gets"))
    ]
    total = costs((price["amount"], price["currency"], price["farm"]) for price in prices)
    price = f"It costs {total}.\n" if total else ""
    return (
        f"{table(columns, sorted(rows))}\n{price}"
        f"It has to be signed by its customer, {signers(rules.Purpose.customer)}; "
        f"{co_signers}by the farmers of its nodes, {signers(rules.Purpose.farmer)}."
    )


def workload_lines(data: Data, text: str, is_pooled: IsPooled, *, is_private: bool) -> str:
    """Return a line for each workload with what it gets, given the data and the signed text with the names.

    At a private farm, the network is a part of each app, and gets no line.
    """
    workloads = sorted(rules.workloads_of(data, rules.options_of(text)), key=lambda found: found.kind.name)
    if is_private and data.containers:
        workloads = [found for found in workloads if found.kind.name != "network"]
    return "\n".join(indented_rows([_make_row(found, is_pooled) for found in workloads]))


def _make_row(found: rules.WorkloadRef, is_pooled: IsPooled) -> tuple[str, str, str]:
    """Return the kind and the name of a workload, and what it gets."""
    kind = found.kind.name
    if kind == "network":
        return kind, found.network.name, found.network.iprange
    name = found.options.name if found.options and found.options.name else str(found.workload_id)
    if kind == "container":
        return kind, name, f"{found.container.flist.removeprefix('docker://')}, {_describe_share(found, is_pooled)}"
    return kind, name, _describe_share(found, is_pooled)


def _describe_share(found: rules.WorkloadRef, is_pooled: IsPooled, node_index: int = 0) -> str:
    """Return what a workload gets on one of its nodes."""
    match found.kind.name:
        case "container":
            ((_, resources),) = rules.node_resources([found])
            capacity = found.container.capacity
            limits = {count(resources.cpu, "core"): capacity.cpu, f"{resources.memory} MiB of memory": capacity.memory}
            return ", ".join(limit for limit, stated in limits.items() if stated or not is_pooled(found)) or "no limits"
        case "network":
            return f"the subnet {found.network.network_resources[node_index].iprange}"
        case "volume" if is_pooled(found):
            return "in the pool"
        case "volume":
            return f"{found.volume.size} GiB {found.volume.type}"
        case "zdb":
            return f"{found.zdb.size} GiB {str(found.zdb.disk_type).upper()}"
        case _:
            return f"a machine of size {found.kubernetes.size}"
