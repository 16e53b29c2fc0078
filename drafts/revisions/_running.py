"""Finds the versions that reverted services run, so that a revision takes nothing over from a failed one."""

from collections.abc import Collection, Sequence
from copy import deepcopy
from dataclasses import replace

from ...models.manager import Manager
from ...models.replies import Revision
from ...rules import image_form, parse_gwid, report_of
from ..finishing._kept import drop_known
from ._base import Customer, RevisionBase, Version, is_signed_by, read_digests
from ._entries import ContainerEntry


def add_running(
    manager: Manager, present: RevisionBase, customer: Customer | None, service_ids: Collection[int]
) -> RevisionBase:
    """Return a base in which each reverted one of some services counts with the version that it runs."""
    reverted_ids = _list_reverted(present).intersection(service_ids)
    if not reverted_ids:
        return present
    history = manager.reservation_revisions(reservation_id=present.id).revisions
    running = {}
    kept = dict[str, str]()
    for service_id in reverted_ids:
        failed = present.current.services[service_id]
        good = [past.number for past in history if past.outcome == "ok" or service_id in read_digests(past)]
        number = max(good, default=0)
        if not number:
            running[service_id] = _with_pull(failed, 0)
            continue
        (revision,) = manager.reservation_revisions(reservation_id=present.id, number=number).revisions
        version = Version.read(manager, revision.json, number)
        service = version.services.get(service_id, failed)
        is_own = customer is None or is_signed_by(customer, present.id, revision)
        if is_own and service.name == failed.name and not _may_run_later_version(history, service_id, number):
            running[service_id] = service
            kept |= drop_known(version.kept, present.current.kept)
        else:
            running[service_id] = _with_pull(failed, service.options.get("pull", 0))
    return replace(present, running=running, running_kept=kept)


def pin_image(image: str, digest: str) -> str:
    """Return the address of an image with a digest in place of its tag, unless it has that digest already."""
    if not digest or image.endswith(f"@{digest}") or image_form(image) != "docker":
        return image
    start, _, last = image.partition("@")[0].rpartition("/")
    return f"{start}/{last.partition(':')[0]}@{digest}"


def _list_reverted(present: RevisionBase) -> set[int]:
    """Return the ids of the workloads that their nodes have rolled back, even if the earlier version fails too."""
    settled = {status.workload_id for status in present.reply.status.workloads if status.status != "pending"}
    results = [result for result in present.reply.reservation.results if result.workload_id in settled]
    return {parse_gwid(result.workload_id).workload_id for result in results if report_of(result).reverted}


def _may_run_later_version(history: Sequence[Revision], service_id: int, number: int) -> bool:
    """Return whether a version after some revision can have passed its trial, and crashed before the next one came."""
    later = [revision for revision in history if revision.number > number and revision.since]
    changes = [revision for revision in later if any(step.workload_id == service_id for step in revision.plan)]
    return any(revision.outcome == "failed" for revision in changes[:-1])


def _with_pull(service: ContainerEntry, pull: int) -> ContainerEntry:
    """Return a service that asks for no later pull than some. A pull that has failed would fail each revision."""
    service = deepcopy(service)
    service.options["pull"] = pull
    return service
