"""Checks a new reservation or a revision against its customer's other reservations."""

from collections.abc import Collection, Iterator

from ... import rules
from ...bcdb import Filter, Reader
from ...errors import Problem
from ...rules import Lookups, Reservation, ReservationState
from ..runtime._context import Context
from ._addresses import find_neighbour_ids


def check_used(context: Context, reader: Reader, reservation: Reservation, wanted: Lookups, now: int) -> list[Problem]:
    """Check the volumes and networks that a reservation uses of others. ``now`` is the `Context.deadline_time`."""
    if not (wanted.reservation_ids or wanted.network_nodes):
        return []
    customer = reservation.customer_tid
    records = list(reader.get_each(sorted(wanted.reservation_ids)))
    for node_id in wanted.network_nodes:
        records.extend(reader.get_each(find_neighbour_ids(reader, reservation, node_id)))
    live = [
        context.documents.readable(record)
        for record in records
        if record.customer_tid == customer and record.state in rules.LIVE and not 0 < record.deadline <= now
    ]
    present = [context.documents.for_reply(case, current=True).reservation for case in live if case]
    others = {each.id: each.data_reservation for each in present if each.id != reservation.id}
    return rules.check_other_reservations(reservation.data_reservation, others)


def check_users(
    context: Context, reader: Reader, case: ReservationState, proposal: rules.PendingRevision
) -> Iterator[Problem]:
    """Check that a revision removes no volume that another reservation mounts, and takes none of its addresses."""
    number = case.reservation.id
    plan = rules.plan_of(case, proposal)
    going = {rules.format_gwid(number, each.workload_id) for each in plan if each.action == "remove"}
    added = {each.workload_id for each in plan if each.action == "add"}
    new = {key: path for key, path, workload_id in _addresses(proposal.data) if workload_id in added}
    nodes = {node_id for each in plan if each.action != "change" for node_id in each.node_ids}
    for other in _on_nodes(context, reader, case, nodes):
        for data in (other.reservation.data_reservation, *([other.proposal.data] if other.proposal else ())):
            for gwid in going & {mount.volume_id for each in data.containers for mount in each.volumes}:
                message = f"volume {gwid} cannot go: reservation {other.reservation.id} mounts it"
                yield Problem(message, "json.delete_data")
            for key in new.keys() & {key for key, _, _ in _addresses(data)}:
                message = f"{key[2]} is the address of a workload of reservation {other.reservation.id} already"
                yield Problem(message, new[key])


def _on_nodes(
    context: Context, reader: Reader, case: ReservationState, node_ids: Collection[str]
) -> Iterator[ReservationState]:
    """Yield the other reservations of a customer on some nodes that are not over."""
    customer = case.reservation.customer_tid
    filters = [Filter(node_id=node_id, states=rules.OPEN, customer_tid=customer) for node_id in node_ids]
    ids = {number for each in filters for number in reader.find_ids(each)} - {case.reservation.id}
    return filter(None, map(context.documents.readable, reader.get_each(sorted(ids))))


def _addresses(data: rules.Data) -> Iterator[tuple[tuple[str, str, str], str, int]]:
    """Yield the network, node and address of everything in a network, with the path of that field and its workload."""
    for each in rules.iter_network_members(data):
        yield (each.network_id, each.node_id, each.ipaddress), f"{each.path}.ipaddress", each.workload_id
