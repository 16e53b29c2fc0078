"""Makes the `Spec` of `Requirements`, which the flags of ``reservation new`` and the order form fill in."""

from collections.abc import Iterator
from itertools import count
from math import ceil
from secrets import token_hex, token_urlsafe

from ._options import WrittenOptions
from ._requirements import ContainerRequirements, Requirements
from ._spec import Spec, WorkloadSpec
from ._types import Fields


def read_requirements_spec(requirements: Requirements) -> Spec:
    """Return what some requirements order, with a group for each of their parts.

    Mounted volumes get the first ids. Empty fields keep a place for what `plan` fills in, where a file shows it.
    """
    groups = count()
    containers = list[WorkloadSpec]()
    volumes = list[WorkloadSpec]()
    for index, container in enumerate(requirements.containers):
        group = next(groups)
        mounts = []
        for size, mountpoint in container.mounts:
            workload_id = len(volumes) + 1
            fields = {"workload_id": workload_id, **_write_volume(size)}
            volumes.append(WorkloadSpec("volumes", len(volumes), fields, group=group))
            mounts.append({"volume_id": f"-{workload_id}", "mountpoint": mountpoint})
        containers.append(_read_container(container, index, group, mounts))
    for size in requirements.disks:
        volumes.append(WorkloadSpec("volumes", len(volumes), _write_volume(size), group=next(groups)))
    zdbs = list(_read_zdbs(requirements, groups))
    machines = list(_read_machines(requirements, groups))
    return Spec(workloads=[*containers, *volumes, *zdbs, *machines], omits_unsealable=True)


def _read_container(
    container: ContainerRequirements, index: int, group: int, mounts: list[dict[str, str]]
) -> WorkloadSpec:
    fields: Fields = {
        "node_id": "",
        "flist": container.image,
        "entrypoint": "",
        "interactive": False,
        "environment": dict(container.environment),
        "secret_environment": {},
        "capacity": {"cpu": ceil(container.cpu), "memory": container.memory},
    }
    if mounts:
        fields["volumes"] = mounts
    fields["network_connection"] = []
    if container.publish:
        fields["publish"] = list(container.publish)
    options = WrittenOptions(dict(container.options))
    if container.cpu % 1:
        options.public["millicores"] = round(container.cpu * 1000)
    return WorkloadSpec("containers", index, fields, options=options, secrets=container.secret_environment, group=group)


def _write_volume(size: int) -> Fields:
    return {"node_id": "", "size": size, "type": None}


def _read_zdbs(requirements: Requirements, groups: Iterator[int]) -> Iterator[WorkloadSpec]:
    password = token_urlsafe(15)
    for index, size in enumerate(requirements.zdbs):
        fields = {"node_id": "", "size": size, "disk_type": None, "mode": "user", "password": ""}
        yield WorkloadSpec("zdbs", index, fields, secrets={"password": password}, group=next(groups))


def _read_machines(requirements: Requirements, groups: Iterator[int]) -> Iterator[WorkloadSpec]:
    """Yield the machines of a cluster: a master, and workers that join it."""
    secrets = {"cluster_secret": token_hex(16)}
    for index in range(requirements.machines):
        fields = {
            "node_id": "",
            "size": 1,
            "network_id": "",
            "ipaddress": None,
            "cluster_secret": "",
            "master_ips": [],
            "ssh_keys": list(requirements.ssh_keys),
        }
        yield WorkloadSpec("kubernetes", index, fields, secrets=secrets, group=next(groups), is_worker=index > 0)
