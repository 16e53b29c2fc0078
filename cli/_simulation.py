"""What simulated nodes offer and report, in ``node simulate`` and in the demos."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, TypedDict, Unpack

from ..errors import InputError, NotFound
from ._lazy import rules

if TYPE_CHECKING:
    from ..client import Workload
    from ..models.manager import Manager


class Offer(TypedDict, total=False):
    """The arguments of `nodes_offer` in which simulated nodes differ."""

    images: Sequence[str]
    public_ip6: bool
    name_price: str


def offer_everything(manager: Manager, node_id: str, gateway: str = "", **offer: Unpack[Offer]) -> None:
    """Offer all kinds of workloads, and all features. Without an architecture, nobody asks registries for the node."""
    kinds = list(rules.WorkloadKind.__members__)
    features = ["options", "networks", "change", "stop", "mounts", "hostname", rules.GRACE_FEATURE]
    with suppress(NotFound):  # a server without offers
        if gateway:
            manager.nodes_offer(**offer, node_id=node_id, kinds=kinds, features=features, gateway=gateway)
            return
        try:
            manager.nodes_offer(**offer, node_id=node_id, kinds=kinds, features=features)
        except InputError:  # a server without features
            manager.nodes_offer(**offer, node_id=node_id, kinds=kinds)


def simulated_report(workload: Workload) -> dict[str, Any] | None:
    """Return the data of a result: a job is done and a name is served at once. No port is known."""
    import msgspec  # slow to load

    if str(workload.type) == "network" and (routes := rules.routes_in(workload.content)):
        return {"urls": [f"https://{route.name}" for route in routes]}
    if str(workload.type) != "container":
        return None
    options = rules.options_in(workload.content)
    is_suspended = "suspended" in workload.content
    is_stopped = options.stopped or is_suspended
    report = rules.ContainerReport(done=options.restart != "always", stopped=is_stopped, suspended=is_suspended)
    return msgspec.to_builtins(report) or None


def simulated_change(deploy: Callable[[Workload], object]) -> Callable[[Workload, Workload], object]:
    """Return the ``change`` of a node agent that simply deploys the new version. If that raises, it goes back."""
    return lambda _, workload: deploy(workload)
