"""Reserves the disks of nodes that report a capacity. As in the product, cores and memory may be overbooked."""

from collections import Counter

from sqlalchemy import Connection, bindparam, update

from .checks import Refused
from .models import Data, DiskType
from .tables import nodes

KUBERNETES_DISK = 50  # GiB for each unit of a machine's size

RESERVE = (
    update(nodes)
    .where(nodes.c.node_id == bindparam("node"))
    .where(nodes.c.free_hdd >= bindparam("hdd"), nodes.c.free_ssd >= bindparam("ssd"))
    .values(free_hdd=nodes.c.free_hdd - bindparam("hdd"), free_ssd=nodes.c.free_ssd - bindparam("ssd"))
)


def reserve_disks(connection: Connection, data: Data, root_sizes: dict[str, int]) -> None:
    """Subtract a reservation from the free disks of the nodes in ``root_sizes``, or raise `Refused`."""
    sizes = Counter()
    for volume in data.volumes:
        sizes[volume.node_id, volume.type] += volume.size
    for zdb in data.zdbs:
        sizes[zdb.node_id, zdb.disk_type] += zdb.size
    for machine in data.kubernetes:
        sizes[machine.node_id, DiskType.SSD] += machine.size * KUBERNETES_DISK
    for container in data.containers:
        sizes[container.node_id, DiskType.SSD] += root_sizes.get(container.node_id, 0)
    needs = [
        {"node": node_id, "hdd": sizes[node_id, DiskType.HDD], "ssd": sizes[node_id, DiskType.SSD]}
        for node_id in sorted(root_sizes)
    ]
    if connection.execute(RESERVE, needs).rowcount < len(needs):
        raise Refused("a node has too little free disk")
