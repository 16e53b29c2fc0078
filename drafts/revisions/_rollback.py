"""Writes a revision with the containers of an earlier one. Volumes stay as they are, with their data."""

from collections.abc import Iterable, Iterator, Mapping
from copy import deepcopy
from dataclasses import replace
from itertools import count
from typing import Any

from ...errors import Conflict, InputError
from ...models.manager import Manager
from ...models.replies import Revision
from ...rules import image_form, parse_gwid
from ..backups._container import add_to_revision, carry_over
from ..finishing._images import ImageSettings
from ..finishing._kept import KEPT, drop_known
from ..finishing._secret_digests import Entry
from ..finishing._sources import Sources
from ..inputs._defaults import DATA, complete
from ..inputs._types import Fields
from ..placement._sites import keep
from ._base import Customer, RevisionBase, Version, is_signed_by
from ._code_folders import select_workloads
from ._data import add_data_plan
from ._propose import NOT_OWN, Change, ids_to_delete, propose
from ._sites import sites_after
from ._stopping import stays_stopped

_COUNTERS = ("attempt", "pull")


def rollback(
    manager: Manager,
    present: RevisionBase,
    customer: Customer | None,
    now: int,
    *,
    to: int = 0,
    delete_data: Iterable[str] = (),
    sources: Sources | None = None,
) -> tuple[int, Change]:
    """Return the number of the target revision, and the change. The default target is the last that fully ran.

    Images are pinned to the digests that ran then, since a tag may have moved. Containers keep their public names.
    ``sources`` says whether, and with which logins, registries are asked where those images keep their data.
    """
    if not present.runs:
        raise Conflict(f"reservation {present.id} does not run", next_step=f"reservation get {present.id}")
    number = to or _last_good(manager, present)
    data, remarks = roll_back_data(manager, present, customer, number, now)
    staying = {workload["workload_id"] for kind in ("containers", "volumes") for workload in data[kind]}
    sources = sources or Sources()
    images = ImageSettings(manager, sources.logins, asks=sources.asks_registries)
    change = propose(manager, present, data, ids_to_delete(present, select_workloads(delete_data), staying), now)
    change = add_data_plan(manager, change, images.find_folders, is_from_file=False)
    return number, replace(change, remarks=[*change.remarks, *remarks], sites=sites_after(manager, change))


def roll_back_data(
    manager: Manager, present: RevisionBase, customer: Customer | None, number: int, now: int
) -> tuple[Fields, list[str]]:
    """Return the current data with the services of an earlier revision, and warnings. Backups stay as they are."""
    history = f"reservation history {present.id}"
    (revision,) = manager.reservation_revisions(reservation_id=present.id, number=number).revisions
    if number > 1 and not revision.since:
        raise InputError(f"revision {number} never counted: it is {revision.outcome}", path="--to", next_step=history)
    earlier = Version.read(manager, revision.json, number)
    containers = list(_containers(present, earlier, read_digests(revision)))
    data = {**present.current.data, "containers": [{**each.fields} for each in containers]}
    keep(data["containers"], present.current.sites)
    data = complete(manager.registry, {DATA: data}, now, present.addresses)[DATA]
    data["options"] = [each.options for each in (*containers, *present.current.of("volumes").values())]
    data[KEPT] = drop_known(earlier.kept, present.current.kept)
    data = add_to_revision(manager, present, data, carry_over(present), now)
    is_foreign = customer and present.is_own and not is_signed_by(customer, present.id, revision)
    return data, [NOT_OWN.format(present.id)] if is_foreign else []


def read_digests(revision: Revision) -> dict[int, str]:
    """Return the digest of the image that each container ran in a revision, by workload id."""
    parts = (image.partition("=") for image in revision.images)
    return {int(number): digest for number, _, digest in parts}


def pin_image(image: str, digest: str) -> str:
    """Return the address of an image with a digest in place of its tag, unless it has that digest already."""
    if not digest or image.endswith(f"@{digest}") or image_form(image) != "docker":
        return image
    start, _, last = image.partition("@")[0].rpartition("/")
    return f"{start}/{last.partition(':')[0]}@{digest}"


def has_changed_since(manager: Manager, present: RevisionBase, number: int) -> bool:
    """Return whether a revision after some number has done more than to stop, start, back up or restore."""
    revisions = manager.reservation_revisions(reservation_id=present.id).revisions
    return _find_last_change(present, revisions) > number


def _last_good(manager: Manager, present: RevisionBase) -> int:
    """Return the last revision that fully ran before the latest change. A stop or a start is no change."""
    revisions = manager.reservation_revisions(reservation_id=present.id).revisions
    latest = _find_last_change(present, revisions)
    good = [revision.number for revision in revisions if revision.outcome == "ok" and revision.number < latest]
    if not good:
        message = f"reservation {present.id} has no earlier revision that ran completely; name one with --to"
        raise Conflict(message, next_step=f"reservation history {present.id}")
    return int(max(good))


def _find_last_change(present: RevisionBase, revisions: Iterable[Revision]) -> int:
    backups = present.current.of("containers").keys() - present.current.services.keys()

    def is_change(revision: Revision) -> bool:
        steps = [step for step in revision.plan if step.fields != ["stopped"] and step.workload_id not in backups]
        return bool(revision.since and steps)

    return max((revision.number for revision in revisions if is_change(revision)), default=1)


def _containers(present: RevisionBase, earlier: Version, digests: Mapping[int, str]) -> Iterator[Entry]:
    """Yield the containers of an earlier version. One that was removed since gets a new id and a new address."""
    now = present.current.services
    free = count(present.last_id + 1)
    named = {each.options["name"].lower(): number for number, each in now.items() if "name" in each.options}
    running = {parse_gwid(each.workload_id).workload_id: each.image_digest for each in present.reply.status.workloads}
    for old_id, (fields, options) in deepcopy(earlier.services).items():
        _check_mounts(present, earlier, fields)
        number = old_id if old_id in now else named.get(options.get("name", "").lower()) or next(free)
        same = now.get(number, Entry({}, {}))
        unplaced = [{**each, "ipaddress": None} for each in fields["network_connection"]]
        fields.update(workload_id=number, network_connection=same.fields.get("network_connection", unplaced))
        digest = digests.get(old_id, "")
        if running.get(number) != digest or same.fields.get("flist") != fields["flist"]:
            fields["flist"] = pin_image(fields["flist"], digest)
        kept = {name: value for name, value in options.items() if name not in (*_COUNTERS, "stopped")}
        if stays_stopped(present, number):
            kept["stopped"] = True
        counters = {name: same.options[name] for name in _COUNTERS if name in same.options}
        yield Entry(fields, {**kept, **counters, "workload_id": number})


def _check_mounts(present: RevisionBase, earlier: Version, container: Mapping[str, Any]) -> None:
    gone = earlier.of("volumes").keys() - present.current.of("volumes").keys()
    for number in gone:
        if any(each["volume_id"] in (f"-{number}", f"{present.id}-{number}") for each in container["volumes"]):
            name = earlier.options.get(number, {}).get("name", number)
            message = f"revision {earlier.number} mounts the volume {name}, which is deleted"
            error = Conflict(message, next_step=f"reservation history {present.id}")
            error.add_note("To get it with an empty volume, use up with that file.")
            raise error
