"""Words what a service has beyond its own app: open ports, shared networks, and folders of its server."""

from collections.abc import Iterator

from ...errors import printable
from ...models.replies import StatusWorkload
from ...rules.hosting._option_labels import describe_ports
from ...rules.reservation._options import WorkloadOptions


def read_reach(workload: StatusWorkload) -> WorkloadOptions:
    """Return the options that the status of a workload tells."""
    return WorkloadOptions(
        name=workload.name,
        stopped=workload.stopped or workload.done,
        ports=workload.open_ports,
        shared_networks={network: tuple(names) for network, names in workload.shared_networks.items()},
        folders=workload.folders,
    )


def describe_reach(options: WorkloadOptions, subject: str = "") -> list[str]:
    """Return a sentence for the ports of a service, for each of its shared networks, and for its folders."""
    subject = subject or options.name or "A container"
    return [printable(f"{subject} {predicate}.") for predicate in _iter_predicates(options)]


def _iter_predicates(options: WorkloadOptions) -> Iterator[str]:
    when = " once it runs" if options.stopped else ""
    if options.ports:
        yield f"opens {describe_ports(options.ports)} to everybody{when}, over IPv4; IPv6 stays closed"
    for network, names in options.shared_networks.items():
        yield f"is in the shared network {network}{when}, as {', '.join(names)}"
    if options.folders:
        mounts = ", ".join(f"{folder} at {target}" for target, folder in options.folders.items())
        yield f"mounts the server's {mounts}"
