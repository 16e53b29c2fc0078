"""What a revision does to the data in the folders of containers (``docs/data.md``, "When a change moves data").

A folder's data has one home: a volume, or the container's own disk if its image declares the folder as a ``VOLUME``.
The node moves it between these two, and between a volume and one inside it. Any other change of home
leaves the data behind, out of sight.
"""

import posixpath
import re
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Literal, NamedTuple

from ...client.status._wal import LOG_STAYS_BEHIND
from ...common.words import brief
from ...models.documents import Reservation
from ...rules.hosting._build_record import BuildRecord
from ...rules.hosting._data_copies import (
    HOW_TO_KEEP,
    list_copied_folders,
    list_copies,
    list_folders_without_volume,
    list_mounted_files,
    name_without,
)
from ...rules.hosting._data_layout import find_mountpoint, is_within, list_moves, locate
from ...rules.hosting._plan import is_replaced
from ...rules.hosting._registries import program_of
from ...rules.reservation._formats import format_gwid, read_local_id
from ...rules.reservation._options import ContainerReport, WorkloadOptions
from ...rules.reservation._reports import report_of
from ...rules.reservation._state import WorkloadRef

_POSTGRES = re.compile(r"docker://docker\.io/library/postgres:(?:([0-9]+)|latest|alpine).*")
_LOST = "is lost with its container, if the app has written any there"
_SHARED_INSTEAD = "a folder of the server takes its place"
"""What becomes of a shared file whose container is deleted, as the reason of a `DataChange`."""
_POSTGRES_MOVED_IN = 18  # the version whose image has its ``VOLUME`` one folder higher

_Finding = tuple[str, Literal["moved", "unmounted", "abandoned", "discarded", "at risk"], str]
"""The path, the fate and the reason of a `DataChange`."""

Fate = Literal["moved", "at risk", "unmounted", "abandoned", "deleted", "discarded"]
Inspected = Mapping[int, Collection[str]]
"""The ``VOLUME`` folders of new images by workload id, as far as registries have told them."""


class DataChange(NamedTuple):
    """A record of how a revision moves, hides or deletes the data in one folder of a container.

    It is ``unmounted`` if the revision takes its volume away, and ``abandoned`` if the new image looks elsewhere. Both
    leave it out of sight. It is ``at risk`` if it is not known where the new image looks, or whether the app writes to
    a copied folder. It is ``discarded`` if it lies beside copied files or the code of a built image, where the app may
    or may not have written any.
    """

    workload_id: int
    service: str  # the container's name, or its global id
    path: str
    fate: Fate
    reason: str  # continues "the data of SERVICE in PATH"
    others: tuple[str, ...] = ()  # the paths of its container for which this does not hold, also if they lie in it

    @property
    def is_hidden(self) -> bool:
        """Whether the data is kept, but its container no longer sees it."""
        return self.fate in ("unmounted", "abandoned")

    def __str__(self) -> str:
        """Return a sentence."""
        return f"The data of {self.service} in {brief(name_without(self.path, self.others), 200)} {self.reason}."


class RevisionComparison(NamedTuple):
    """A reservation's workloads before and after a revision, with node results, to find the data that is affected."""

    reservation: Reservation
    before: Sequence[WorkloadRef]
    after: Sequence[WorkloadRef]

    def list_containers(self) -> list[_ContainerChange]:
        """Return the services that exist before the revision."""
        after = {ref.workload_id: ref for ref in self.after}
        reports = {result.workload_id: report_of(result) for result in self.reservation.results}
        containers = []
        for ref in self.before:
            if ref.is_service:
                gwid = format_gwid(self.reservation.id, ref.workload_id)
                name = _get_options(ref).name or gwid
                report = reports.get(gwid, ContainerReport())
                mounts = self._list_running_mounts(ref, report)
                containers.append(_ContainerChange(name, ref, after.get(ref.workload_id), report, mounts))
        return containers

    def _list_running_mounts(self, ref: WorkloadRef, report: ContainerReport) -> dict[str, str]:
        """Return the mounts that a container has. After a failed change, only its node knows them."""
        mounts = self.list_mounts(ref)
        if not report.reverted:
            return mounts
        if report.mounts:
            return dict(report.mounts)
        # It has none, or its node is an older one. Those at, above or below a kept folder came with the change.
        kept = report.image_volumes
        return {
            path: gwid
            for path, gwid in mounts.items()
            if not any(is_within(path, folder) or is_within(folder, path) for folder in kept)
        }

    def list_mounts(self, ref: WorkloadRef) -> dict[str, str]:
        """Return the global ids of a container's volumes, by mount point."""
        mounts = {}
        for mount in ref.container.volumes:
            local_id = read_local_id(mount.volume_id)
            gwid = format_gwid(self.reservation.id, local_id) if local_id else mount.volume_id
            mounts[posixpath.normpath(mount.mountpoint)] = gwid
        return mounts

    def name_volume(self, gwid: str) -> str:
        """Return the name of a volume, or else its global id."""
        for ref in (*self.after, *self.before):
            if format_gwid(self.reservation.id, ref.workload_id) == gwid:
                return _get_options(ref).name or gwid
        return gwid


class _ContainerChange(NamedTuple):
    """A container before and after a revision, with its node's report, to find out what happens to its data."""

    name: str
    old: WorkloadRef
    new: WorkloadRef | None  # None if the revision removes it
    report: ContainerReport
    mounts: dict[str, str]  # those of the version that runs

    @property
    def gets_new_image(self) -> bool:
        """Whether its next version may have another image than the one that runs."""
        if self.new is None:
            return False
        if self.report.reverted or self.old.container.flist != self.new.container.flist:
            return True
        return _get_options(self.old).pull != _get_options(self.new).pull

    @property
    def declared(self) -> list[str]:
        """The ``VOLUME`` folders of the image that runs."""
        return [*self.report.image_volumes, *self.report.mounted_image_volumes]

    def describe(self, path: str, fate: Fate, reason: str) -> DataChange:
        return DataChange(self.old.workload_id, self.name, path, fate, reason)

    def describe_own_disk(self, path: str, fate: Fate, reason: str) -> DataChange:
        """Return the change of a folder on no volume, without its single files and its unwritten copies."""
        files = set(list_mounted_files(_get_options(self.old))) - set(self.report.written)
        return self.describe(path, fate, reason)._replace(others=tuple(sorted(files)))


def list_images_to_inspect(revising: RevisionComparison) -> list[WorkloadRef]:
    """Return the new versions of the containers for which `plan_data` has to know the image's ``VOLUME`` folders."""
    found = dict[int, WorkloadRef]()
    for container in revising.list_containers():
        if not container.declared:
            continue
        if container.new is None:
            successors = (_find_successor(revising, container, path) for path in container.mounts)
            found |= {successor.workload_id: successor for successor in successors if successor}
        elif container.gets_new_image:
            found[container.new.workload_id] = container.new
    return list(found.values())


def plan_data(revising: RevisionComparison, inspected: Inspected | None = None) -> list[DataChange]:
    """Return every folder whose data a revision moves, leaves out of sight, or deletes with its container.

    The moves come last, as they lose nothing.
    """
    changes = list[DataChange]()
    for container in revising.list_containers():
        changes += _plan_code_folders(container)
        if container.new is None:
            changes += _plan_removal(revising, container, inspected or {})
            continue
        declared: Collection[str] | None = container.declared
        if container.gets_new_image:
            declared = _find_folders(container.new, inspected or {})
        copied = list(_plan_copies(revising, container, container.new))
        own_disk = _plan_own_disk(revising, container, container.new, declared)
        changes += [change for change in own_disk if all(change.path != other.path for other in copied)]
        changes += copied
        changes += _plan_volumes(revising, container, container.new, declared)
        changes += _plan_shared_folders(container, container.new)
    moves = [_leave_out_hidden(change, changes) for change in changes if change.fate == "moved"]
    return [*(change for change in changes if change.fate != "moved"), *moves]


def _leave_out_hidden(move: DataChange, changes: Sequence[DataChange]) -> DataChange:
    """Return the move of a folder without the paths that stay behind."""
    hidden = [change.path for change in changes if change.is_hidden and change.workload_id == move.workload_id]
    return move._replace(others=tuple(hidden))


def list_known_folders(image: str) -> list[str] | None:
    """Return the ``VOLUME`` folders of the one common image that has moved them; None for any other."""
    found = _POSTGRES.fullmatch(image)
    if not found:
        return None
    is_moved = not found[1] or int(found[1][:4]) >= _POSTGRES_MOVED_IN
    return ["/var/lib/postgresql" if is_moved else "/var/lib/postgresql/data"]


def _find_folders(new: WorkloadRef, inspected: Inspected) -> Collection[str] | None:
    """Return the ``VOLUME`` folders of a container's new image; None if they are not known."""
    return inspected.get(new.workload_id, list_known_folders(new.container.flist))


def _plan_code_folders(container: _ContainerChange) -> Iterator[DataChange]:
    """Yield the folders of a replaced container in which Docker would have kept its files, by a mount of the code."""
    if container.new and not is_replaced(container.old, container.new):
        return
    labels = {label for ref in (container.old, container.new) if ref for label in _get_options(ref).secrets}
    for path in sorted(BuildRecord.read(labels).code_folders):
        if not find_mountpoint([*container.mounts, *container.report.image_volumes], path):
            yield container.describe(path, "discarded", "is lost with its container, if the app has written any there")


def _plan_copies(revising: RevisionComparison, container: _ContainerChange, new: WorkloadRef) -> Iterator[DataChange]:
    """Yield what becomes of the copied files of a container, and of what it has written to and beside them."""
    if not is_replaced(container.old, new):
        return
    existing = {format_gwid(revising.reservation.id, ref.workload_id) for ref in revising.before}
    added = {}
    for path, gwid in revising.list_mounts(new).items():
        is_filled = path in _get_options(new).filled and path not in container.mounts
        if is_filled or not find_mountpoint(container.mounts, path):
            caveat = ", unless that has files of its own" if gwid in existing and not is_filled else ""
            added[path] = f"the volume {revising.name_volume(gwid)}{caveat}"
    kept = [*container.mounts, *container.report.image_volumes]
    for finding in _find_fates_of_copies(_get_options(container.old), _get_options(new), container.report, added, kept):
        yield container.describe(*finding)


def _find_fates_of_copies(
    old: WorkloadOptions, new: WorkloadOptions, report: ContainerReport, added: Mapping[str, str], kept: Collection[str]
) -> Iterator[_Finding]:
    """Yield what becomes of the copies of a replaced container.

    ``added`` has the mount points that can take copies, each with the words for its new volume. ``kept`` has the
    folders that outlast the container.
    """
    before = list_copies(old)
    after = list_copies(new)
    written = report.written_copies or ()
    leaving = {*before, *written} - after.keys()
    homes = {path: home for path in sorted(leaving) if (home := find_mountpoint(added, posixpath.dirname(path)))}
    for home in dict.fromkeys(homes.values()):
        if report.written_copies is not None or home in new.filled:
            yield home, "moved", f"moves to {added[home]}"
        elif not find_mountpoint(old.read_only, home):
            yield home, "abandoned", "is lost: its node moves copied files only once it is upgraded"
    for path in written:
        if path not in homes and (path in leaving or before.get(path) != after[path]):
            cause = "is taken away" if path in leaving else "gets other content"
            reason = f"goes out of sight: the app has written to this copy, which {cause}"
            yield path, "unmounted", f"{reason}; the earlier file brings it back"
    for folder in report.written_folders:
        if not find_mountpoint(homes.values(), folder):
            yield folder, "discarded", _LOST
    yield from _find_folders_at_risk(old, new, [*homes.values(), *report.written_folders, *kept])


def _find_folders_at_risk(old: WorkloadOptions, new: WorkloadOptions, others: Collection[str]) -> Iterator[_Finding]:
    """Yield the copied folders whose data goes with a container, without those in some ``others``."""
    for folder in list_copied_folders(old, new):
        if not find_mountpoint(others, folder):
            yield folder, "at risk", f"{_LOST}, as your files there are copies. {HOW_TO_KEEP}"


def _plan_removal(
    revising: RevisionComparison, container: _ContainerChange, inspected: Inspected
) -> Iterator[DataChange]:
    """Yield the folders of a removed container: those on its own disk, and those that nobody sees as it did."""
    for path in container.report.own_data:
        yield container.describe_own_disk(
            path, "deleted", "is deleted for good with its container, as it is on no volume"
        )
    options = _get_options(container.old)
    for finding in _find_folders_at_risk(options, options, container.report.own_data):
        yield container.describe(*finding)
    remaining = [ref for ref in revising.after if ref.is_service]
    shared = {source for ref in remaining for source in _get_options(ref).folders.values()}
    for source in sorted({*container.report.shared_files} - shared):
        yield container.describe(source, "at risk", LOG_STAYS_BEHIND)
    mounted = {gwid for ref in remaining for gwid in revising.list_mounts(ref).values()}
    for path, gwid in container.mounts.items():
        if gwid not in mounted:
            reason = f"goes out of sight: nothing mounts the volume {revising.name_volume(gwid)} any more"
            yield container.describe(path, "unmounted", reason)
        elif successor := _find_successor(revising, container, path):
            yield from _plan_handover(revising, container, successor, path, _find_folders(successor, inspected))


def _find_successor(revising: RevisionComparison, container: _ContainerChange, path: str) -> WorkloadRef | None:
    """Return the added container that is most likely a removed one under a new name, by its program or its volume."""
    gwid = container.mounts[path]
    known = {ref.workload_id for ref in revising.before}
    added = [ref for ref in revising.after if ref.is_service and ref.workload_id not in known]

    def rate_likeness(ref: WorkloadRef) -> tuple[bool, bool, bool]:
        mounts = revising.list_mounts(ref)
        has_program = program_of(ref.container.flist) == program_of(container.old.container.flist)
        return has_program, mounts.get(path) == gwid, gwid in mounts.values()

    return max((ref for ref in added if any(rate_likeness(ref))), key=rate_likeness, default=None)


def _plan_handover(
    revising: RevisionComparison,
    container: _ContainerChange,
    new: WorkloadRef,
    path: str,
    declared: Collection[str] | None,
) -> Iterator[DataChange]:
    """Yield what a successor does not see of the volume at a path. Nodes move no data between two containers."""
    mounts = revising.list_mounts(new)
    gwid = container.mounts[path]
    hidden = f"stays on the volume {revising.name_volume(gwid)}, but goes out of sight"
    folders = [path]
    if mounts.get(path) == gwid:
        if declared and _keeps_data_elsewhere(revising, container, new, path, declared):
            yield container.describe(path, "abandoned", f"{hidden}: {_describe_image(declared)}")
        folders = [inner for inner in mounts if inner != path and find_mountpoint(container.mounts, inner) == path]
    name = _get_options(new).name or format_gwid(revising.reservation.id, new.workload_id)
    for folder in folders:
        cause = f"in {name}, {_describe_mount(revising, new, folder, gwid)}"
        yield container.describe(folder, "unmounted", f"{hidden}: {cause}")


def _plan_own_disk(
    revising: RevisionComparison, container: _ContainerChange, new: WorkloadRef, declared: Collection[str] | None
) -> Iterator[DataChange]:
    """Yield what becomes of the folders that a container keeps on its own disk."""
    mounts = revising.list_mounts(new)
    added = mounts.keys() - container.mounts.keys()
    for path in list_folders_without_volume(container.old.container, container.report):
        if home := find_mountpoint(mounts, path):
            yield container.describe(path, "moved", f"moves to the volume {revising.name_volume(mounts[home])}")
            continue
        if find_mountpoint(_list_tmpfs(new), path):
            yield container.describe(path, "unmounted", "goes out of sight: a tmpfs takes its place")
            continue
        if find_mountpoint(_get_options(new).folders, path):
            yield container.describe(path, "unmounted", f"goes out of sight: {_SHARED_INSTEAD}")
            continue
        for inner in sorted(mountpoint for mountpoint in added if is_within(mountpoint, path)):
            volume = revising.name_volume(mounts[inner])
            if inner in _get_options(new).single_files:
                yield container.describe(inner, "unmounted", f"goes out of sight: the volume {volume} takes its place")
            else:
                yield container.describe(inner, "moved", f"moves to the volume {volume}")
        if declared is None and path not in container.report.unused_folders:
            reason = "is on no volume, and goes out of sight if the new image keeps its data elsewhere"
            yield container.describe_own_disk(path, "at risk", reason)
        elif declared is not None and path not in declared:
            reason = f"goes out of sight: {_describe_image(declared)}; the earlier image brings it back"
            yield container.describe(path, "abandoned", reason)


def _plan_volumes(
    revising: RevisionComparison, container: _ContainerChange, new: WorkloadRef, declared: Collection[str] | None
) -> Iterator[DataChange]:
    """Yield what becomes of the folders that are on volumes."""
    mounts = revising.list_mounts(new)
    covered = [*mounts, *_list_tmpfs(new), *_get_options(new).folders]
    folders = container.declared if declared is None else declared
    old = {path: path for path in container.report.image_volumes} | container.mounts
    wanted = {path: path for path in folders if not find_mountpoint(covered, path)} | mounts
    files = {*_get_options(container.old).single_files, *_get_options(new).single_files}
    targets = {move.path: move.target for move in list_moves(old, wanted) if move.path not in files}
    for path in sorted({*old, *wanted}):
        source = locate(old, path)
        if source is None or source.is_kept:
            continue
        volume = revising.name_volume(source.home)
        hidden = f"stays on the volume {volume}, but goes out of sight"
        if target := targets.get(path):
            home = target.describe() if target.is_kept else f"the volume {revising.name_volume(target.home)}"
            reason = f"is copied from the volume {volume} to {home}, and has to fit there"
            yield container.describe(path, "moved", reason)
            if target.is_kept and declared is None:
                reason = f"stays on the volume {volume}, out of sight, if the new image keeps its data elsewhere"
                yield container.describe(path, "at risk", reason)
        elif locate(wanted, path) != source:
            yield container.describe(
                path, "unmounted", f"{hidden}: {_describe_mount(revising, new, path, source.home)}"
            )
        elif declared and _keeps_data_elsewhere(revising, container, new, path, declared):
            yield container.describe(path, "abandoned", f"{hidden}: {_describe_image(declared)}")


def _plan_shared_folders(container: _ContainerChange, new: WorkloadRef) -> Iterator[DataChange]:
    """Yield the folders of its node that a container no longer has at their paths."""
    for path, folder in _get_options(container.old).folders.items():
        if _get_options(new).folders.get(path) != folder and not container.report.reverted:
            reason = f"stays in {brief(folder, 200)} on the server, but goes out of sight"
            yield container.describe(path, "unmounted", reason)


def _list_tmpfs(ref: WorkloadRef) -> list[str]:
    return [entry.partition(":")[0] for entry in _get_options(ref).tmpfs]


def _keeps_data_elsewhere(
    revising: RevisionComparison, container: _ContainerChange, new: WorkloadRef, path: str, declared: Collection[str]
) -> bool:
    """Return whether a new image has left the volume at a path for a folder on no volume, and no variable says no."""
    if "PGDATA" in {*new.container.environment, *new.container.secret_environment}:
        return False
    on_volume = {folder for folder in container.report.mounted_image_volumes if is_within(folder, path)}
    has_left = bool(on_volume - set(declared))
    has_new_folder = bool(set(declared) - set(container.declared))
    mounts = revising.list_mounts(new)
    return has_left and has_new_folder and any(not find_mountpoint(mounts, folder) for folder in declared)


def _describe_image(declared: Collection[str]) -> str:
    if not declared:
        return "the new image keeps no data there"
    return f"the new image keeps its data in {brief(', '.join(sorted(declared)), 200)}"


def _describe_mount(revising: RevisionComparison, new: WorkloadRef, path: str, gwid: str) -> str:
    """Return what a container has at a path instead of a volume."""
    mounts = revising.list_mounts(new)
    if mounts.get(path) == gwid:
        return "the top of that volume is mounted there"
    if path in mounts:
        return f"the volume {revising.name_volume(mounts[path])} takes its place"
    if find_mountpoint(_get_options(new).folders, path):
        return _SHARED_INSTEAD
    if any(is_within(file, path) for file in list_copies(_get_options(new))):
        return "the folder becomes a copy of files"
    if elsewhere := [mountpoint for mountpoint, volume in mounts.items() if volume == gwid]:
        return f"that is mounted at {brief(elsewhere[0], 200)} instead"
    return "that is no longer mounted"


def _get_options(ref: WorkloadRef) -> WorkloadOptions:
    return ref.options or WorkloadOptions()
