"""What a customer can change to take her data away, whatever her farmer says (``docs/complaints.md``)."""

from ..reservation._state import PendingRevision, ReservationState

_MAX_CORES = 1
_MAX_MEMORY = 2048  # MiB


def only_switches_backups(case: ReservationState, proposal: PendingRevision) -> bool:
    """Return whether a revision does nothing but turn backups off, or on with a container of the usual size."""
    backup_ids = {options.workload_id for options in (*case.options, *proposal.options) if options.backup}
    for container in proposal.data.containers:
        is_large = container.capacity.cpu > _MAX_CORES or container.capacity.memory > _MAX_MEMORY
        if container.workload_id in backup_ids and is_large:
            return False
    from ._plan import plan_of  # slow to load

    return all(step.workload_id in backup_ids and step.action != "change" for step in plan_of(case, proposal))
