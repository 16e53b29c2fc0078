"""Finds the versions that reverted services run, so that a revision takes nothing over from a failed one."""

from collections.abc import Collection
from copy import deepcopy
from dataclasses import replace
from functools import cache

from ...client.status._earlier_versions import find_last_run, list_earlier_revisions
from ...models.manager import Manager
from ...models.replies import StatusWorkload
from ...rules import image_form, parse_gwid, report_of
from ..sealing._kept import drop_known
from ._base import Customer, RevisionBase, Version, is_signed_by
from ._entries import ContainerEntry


def add_running(
    manager: Manager, present: RevisionBase, customer: Customer | None, service_ids: Collection[int]
) -> RevisionBase:
    """Return a base in which each reverted one of some services counts with the version that it runs."""
    reverted = {number: status for number, status in _list_reverted(present).items() if number in service_ids}
    if not reverted:
        return present
    history = manager.reservation_revisions(reservation_id=present.id).revisions

    @cache
    def read(number: int) -> tuple[Version, bool]:
        """Return a revision, and whether it has the signature of the customer."""
        (revision,) = manager.reservation_revisions(reservation_id=present.id, number=number).revisions
        is_own = customer is None or is_signed_by(customer, present.id, revision)
        return Version.read(manager, revision.json, number), is_own

    running = {}
    kept = dict[str, str]()
    for service_id, status in reverted.items():
        failed = present.current.services[service_id]
        signed = (version for version, is_own in map(read, list_earlier_revisions(status, history)) if is_own)
        version = next(signed, None)
        service = version.services.get(service_id, failed) if version else failed
        if version and service.name == failed.name:
            running[service_id] = service
            kept |= drop_known(version.kept, present.current.kept)
        elif last_run := find_last_run(history, service_id):
            running[service_id] = _with_pull(failed, read(last_run)[0].get_options(service_id).get("pull", 0))
        else:
            running[service_id] = _with_pull(failed, 0)
    return replace(present, running=running, running_kept=kept)


def pin_image(image: str, digest: str) -> str:
    """Return the address of an image with a digest in place of its tag, unless it has that digest already."""
    if not digest or image.endswith(f"@{digest}") or image_form(image) != "docker":
        return image
    start, _, last = image.partition("@")[0].rpartition("/")
    return f"{start}/{last.partition(':')[0]}@{digest}"


def _list_reverted(present: RevisionBase) -> dict[int, StatusWorkload]:
    """Return the workloads that their nodes have rolled back by id, even if the earlier version fails too."""
    gwids = {result.workload_id for result in present.reply.reservation.results if report_of(result).reverted}
    settled = [status for status in present.reply.status.workloads if status.status != "pending"]
    return {parse_gwid(status.workload_id).workload_id: status for status in settled if status.workload_id in gwids}


def _with_pull(service: ContainerEntry, pull: int) -> ContainerEntry:
    """Return a service that asks for no later pull than some. A pull that has failed would fail each revision."""
    service = deepcopy(service)
    service.options["pull"] = pull
    return service
