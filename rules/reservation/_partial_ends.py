"""What is left of a reservation that only some of its farmers have extended (``docs/paying.md``)."""

from ._enums import NextAction, WorkloadKind
from ._state import ReservationState


def list_lapsed_gateways(case: ReservationState) -> list[int]:
    """Return the farmers whose part has ended and was only a gateway. It had no data, so it can be bought back."""
    if not case.terms.stop_times or case.state is not NextAction.deploy:
        return []
    gateway_farmers = {case.owner_of(site.node_id) for site in case.terms.sites}
    return [farmer for farmer in case.terms.stop_times if farmer in gateway_farmers and _can_rejoin(case, farmer)]


def _can_rejoin(case: ReservationState, farmer: int) -> bool:
    """Return whether a farmer's nodes had only networks that live on elsewhere, and so have kept their ports."""
    nodes = case.nodes_of(farmer)
    if nodes & {*case.lost_nodes(), *case.terms.final_losses} or case.terms.find_suspension(farmer):
        return False
    own_ids = {placement.workload_id for placement in case.placements if placement.node_id in nodes}
    live_ids = {placement.workload_id for placement in case.placements if not has_ended_on(case, placement.node_id)}
    return own_ids <= live_ids  # only a network is on several nodes


def has_ended_on(case: ReservationState, node_id: str) -> bool:
    """Return whether everything on a node is deleted, or has to be."""
    return case.owner_of(node_id) in case.terms.stop_times or node_id in case.terms.refunded_nodes


def has_only_gateways_left(case: ReservationState) -> bool:
    """Return whether a deployed reservation has public names with nothing behind them any more."""
    if not case.terms.sites or case.state is not NextAction.deploy:
        return False
    hosts = {placement.node_id for placement in case.placements if placement.kind != WorkloadKind.network}
    return all(has_ended_on(case, node_id) for node_id in hosts)
