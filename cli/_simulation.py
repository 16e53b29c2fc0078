"""What simulated nodes offer and report, in ``node simulate`` and in the demos."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from typing import Any

from ..errors import InputError, NotFound
from ._lazy import host, rules
from ._text import Record


def offer_everything(manager: host.WorkloadManager, node_id: str, gateway: str = "", **offer: object) -> None:
    """Offer all kinds of workloads, and all features. Without an architecture, nobody asks registries for the node."""
    offer |= {"node_id": node_id, "kinds": list(rules.WorkloadKind.__members__)}
    with suppress(NotFound):  # a server without offers
        try:
            manager.nodes_offer(
                **offer, features=["options", "networks", "change"], **({"gateway": gateway} if gateway else {})
            )
        except InputError:  # a server without features
            if gateway:
                raise
            manager.nodes_offer(**offer)


def simulated_report(workload: Record) -> dict[str, Any] | None:
    """Return the data of a result: a job is done and a name is served at once. No port is known."""
    import msgspec  # slow to load

    if str(workload.type) == "network" and (routes := rules.routes_in(workload.content)):
        return {"urls": [f"https://{each.name}" for each in routes]}
    if str(workload.type) != "container":
        return None
    report = rules.ContainerReport(done=rules.options_in(workload.content).restart != "always")
    return msgspec.to_builtins(report) or None


def simulated_change(deploy: Callable[[Record], object]) -> Callable[[Record, Record], object]:
    """Return the ``change`` of a node agent that simply deploys the new version. If that raises, it goes back."""
    return lambda _, workload: deploy(workload)
