"""The check of ``workloadmanager doctor`` that names the apps whose data is in no backup."""

from collections.abc import Iterator
from contextlib import suppress

from ....common.words import count
from ....drafts import is_store
from ....errors import WorkloadManagerError
from ....host import Check, CheckState
from ....models.manager import Manager
from ....rules.hosting._uploads import CODE_VOLUME


def check_app_backups(manager: Manager, tid: int | None = None) -> Iterator[Check]:
    """Check the apps with volumes at private farms: those of a customer, or all."""
    saved = 0
    unsaved = []
    with suppress(WorkloadManagerError):
        reply = manager.reservation_list(customer_tid=tid, state=["deploy"], status=True, current=True)
        for reservation, status in zip(reply.reservations, reply.statuses, strict=True):
            has_code = any(workload.name == CODE_VOLUME for workload in status.workloads)
            has_data = len(reservation.data_reservation.volumes) > has_code
            if not (status.private and has_data) or status.replaced_by or is_store(reservation, status):
                continue
            if status.backup.workload_id:
                saved += 1
            else:
                unsaved.append(status.name or f"reservation {reservation.id}")
    if unsaved:
        advice = "in the folder of each app: workloadmanager up --backup URL"
        yield Check("app backups", CheckState.warning, f"the volumes of {', '.join(unsaved)} are in no backup", advice)
    elif saved:
        yield Check("app backups", CheckState.ok, f"backups are on for all volumes, of {count(saved, 'app')}")
