"""What ``reservation register --dry-run`` shows: what each node would get, the price, and who has to sign."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from operator import itemgetter
from typing import Any

from ...errors import WorkloadManagerError
from .._lazy import rules
from .._session import Session
from .._text import Column, Record, indented_rows, table
from ._money import costs


def preview(session: Session, reservation: Record, prices: list[dict[str, Any]]) -> str:
    """Return a table of what each node would get, and sentences with the costs and the signers."""
    directory = session.manager.directory
    phonebook = session.manager.phonebook
    data = reservation.data_reservation
    rows = list[tuple[str, str, str]]()
    owners = dict[str, int]()
    for found in rules.workloads_of(data, rules.options_of(reservation.json)):
        kind = found.kind.name
        workload = found.workload
        name = f" ({found.options.name})" if found.options and found.options.name else ""
        for index, node_id in enumerate(found.node_ids):
            part = workload.network_resources[index] if kind == "network" else workload
            gets = _capacity(found) if kind == "container" else GETS[kind](part)
            rows.append((node_id, f"{kind} {workload.workload_id}{name}", gets))
            with suppress(WorkloadManagerError):  # the directory may not tell it
                owners[node_id] = directory.get_farm(directory.get_node(node_id).farm_id).threebot_id
    known = rules.KnownEntries(farmers={node_id: tid for node_id, tid in owners.items() if tid})
    case = rules.Case(reservation, rules.farmers_of(data, known, rules.Settings(unknown_nodes="declared")))

    def signers(purpose: rules.Purpose) -> str:
        return ", ".join(f"{phonebook.get(tid).name} ({tid})" for tid in rules.signers_of(case, purpose))

    needed = rules.quorum(case, rules.Purpose.provision).needed if data.signing_request_provision.signers else 0
    co_signers = f"by {needed} of {signers(rules.Purpose.provision)}; " if needed else ""
    columns = [Column(title, itemgetter(index)) for index, title in enumerate(("node", "workload", "gets"))]
    total = costs((each["amount"], each["currency"], each["farm"]) for each in prices)
    price = f"It costs {total}.\n" if total else ""
    return (
        f"{table(columns, sorted(rows))}\n{price}"
        f"It has to be signed by its customer, {signers(rules.Purpose.customer)}; "
        f"{co_signers}by the farmers of its nodes, {signers(rules.Purpose.farmer)}."
    )


def workload_lines(data: Record, text: str) -> str:
    """Return a line for each workload with what it gets, given the data and the signed text with the names."""
    rows = []
    for found in sorted(rules.workloads_of(data, rules.options_of(text)), key=lambda each: each.kind.name):
        kind = found.kind.name
        workload = found.workload
        if kind == "network":
            rows.append((kind, workload.name, workload.iprange))
        else:
            image = f"{workload.flist.removeprefix('docker://')}, " if kind == "container" else ""
            name = found.options.name if found.options and found.options.name else str(workload.workload_id)
            rows.append((kind, name, image + _capacity(found) if image else GETS[kind](workload)))
    return "\n".join(indented_rows(rows))


def _capacity(container: rules.WorkloadRef) -> str:
    ((_, resources),) = rules.node_resources([container])
    return f"{resources.cpu:,} core{'s' * (resources.cpu != 1)}, {resources.memory} MiB of memory"


GETS: Mapping[str, Callable[[Any], str]] = {
    "network": lambda subnet: f"the subnet {subnet.iprange}",
    "volume": lambda volume: f"{volume.size} GiB {volume.type}",
    "zdb": lambda zdb: f"{zdb.size} GiB {str(zdb.disk_type).upper()}",
    "kubernetes": lambda machine: f"a machine of size {machine.size}",
}
"""What a node gets for the other kinds of workloads."""
