"""On a node with a pool, a service gets only the limits that its customer has stated."""

from collections.abc import Collection

from ...models.manager import Manager
from ..inputs._spec import Spec
from ..inputs._types import Fields
from ._nodes import list_pools


def lift_limits(manager: Manager, spec: Spec, data: Fields, continued: Collection[int]) -> list[str]:
    """Write 0 for what new services leave open in a pool, and return remarks on sizes that mean something else.

    ``continued`` has the indexes of the containers that run already. They keep their limits.
    """
    services = [service for service in spec.select("containers") if service.names and service.index not in continued]
    sized = [volume for volume in spec.select("volumes") if "size" in volume.stated]
    sized = [volume for volume in sized if volume.names]
    pools = list_pools(manager, [workload.get_fields(data)["node_id"] for workload in (*services, *sized)])
    rationed = []
    for service in services:
        fields = service.get_fields(data)
        if fields["node_id"] in pools:
            fields["capacity"] |= {name: 0 for name in ("cpu", "memory") if name not in service.stated}
        elif not fields["capacity"]["memory"]:
            rationed.append(service.names[0])
    remarks = []
    if rationed:
        remarks.append(f"Its node has no pool, so {', '.join(rationed)} can use only 1 GiB of memory each.")
    if any(volume.get_fields(data)["node_id"] in pools for volume in sized):
        remarks.append("Volumes in the pool of its node have no limit. Their sizes count only on other nodes.")
    return remarks
