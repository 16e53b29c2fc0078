"""Adds to a change what it does to data, and refuses one that hides data without the customer's consent."""

import posixpath
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from shlex import quote

import msgspec

from ... import rules
from ...common.words import brief
from ...errors import Conflict, InputError, printable
from ...models.manager import Manager
from ...rules import WorkloadOptions
from ...rules.hosting._data_copies import list_copies
from ...rules.hosting._data_layout import has_database_name, is_within, names_folder
from ...rules.validation._common_files import refuse_new_rivals
from ...schema import to_dict
from ..placement._nodes import features_of
from ._base import data_in
from ._data_plan import DataChange, RevisionComparison, list_images_to_inspect, plan_data
from ._password_warnings import warn_of_passwords
from ._propose import Change
from ._running import add_running

HIDE_DATA = "--hide-data"

FindFolders = Callable[[Mapping[str, object]], Collection[str] | None]
"""Returns the ``VOLUME`` folders of a container's image; None if they are not known."""


def check_writers(manager: Manager, change: Change) -> None:
    """Refuse a change after which two services lose rows of a database. A rollback needs no such check."""
    if change.text:
        before, after = _list_versions(manager, change)
        refuse_new_rivals(after, before)


def _list_versions(manager: Manager, change: Change) -> list[Sequence[rules.WorkloadRef]]:
    """Return the workloads before and after a change."""
    texts = (change.present.current.text, change.text)
    return [rules.workloads_of(data_in(manager, text), rules.options_of(text)) for text in texts]


def add_data_plan(manager: Manager, change: Change, find_folders: FindFolders, *, is_from_file: bool) -> Change:
    """Return a change with its ``data``. A file asks for the mounts that it takes away; a rollback does not."""
    if not change.text:
        return change
    before, after = _list_versions(manager, change)
    revising = RevisionComparison(change.present.reply.reservation, before, after)
    found = {ref.workload_id: find_folders(to_dict(ref.container)) for ref in list_images_to_inspect(revising)}
    data = plan_data(revising, {number: folders for number, folders in found.items() if folders is not None})
    data = [_limit_to_node(manager, revising, folder) for folder in data]
    if is_from_file:
        data = [_add_way_along(change, revising, folder) for folder in data]
    unasked = [folder for folder in data if folder.is_hidden and not (is_from_file and folder.fate == "unmounted")]
    remarks = [*change.remarks, *warn_of_passwords(revising, change.present.label.name_workload)]
    if is_from_file:
        remarks += _name_lost_files(manager, change)
    return replace(change, data=data, unasked=unasked, remarks=remarks)


def _limit_to_node(manager: Manager, revising: RevisionComparison, folder: DataChange) -> DataChange:
    """Return what really becomes of a folder. A node without ``mounts`` fills only a volume at the same path."""
    if folder.fate != "moved":
        return folder
    old = next(ref for ref in revising.before if ref.workload_id == folder.workload_id)
    new = next(ref for ref in revising.after if ref.workload_id == folder.workload_id)
    report = next(container.report for container in revising.list_containers() if container.old is old)
    if folder.path in report.image_volumes and folder.path in revising.list_mounts(new):
        return folder
    if "mounts" in features_of(manager, new.container.node_id):
        return folder
    return folder._replace(fate="abandoned", reason="goes out of sight: its node moves it only once it is upgraded")


def _add_way_along(change: Change, revising: RevisionComparison, folder: DataChange) -> DataChange:
    """Add how to bring a single file to or from the volume of its folder. The export of that has its logs and owner."""
    versions = [ref for ref in (*revising.before, *revising.after) if ref.workload_id == folder.workload_id]
    parent = posixpath.dirname(folder.path)
    is_file = any(ref.options and folder.path in ref.options.single_files for ref in versions)
    has_volumes = [bool(rules.find_mountpoint(revising.list_mounts(ref), folder.path)) for ref in versions]
    is_in_volume = any(rules.find_mountpoint(revising.list_mounts(ref), parent) for ref in versions)
    if not (folder.fate == "unmounted" and is_file and has_volumes == [True, True] and is_in_volume):
        return folder
    app = change.present.label.argument
    archive = quote(f"{folder.service}-{posixpath.basename(folder.path)}.tar")
    place = f"{app}/{folder.service} {quote(parent)} {archive}"
    way = f"stop {app}, workload export {place}, up --no-start, workload import {place}, start {app}"
    rollback = f"rollback {app} {HIDE_DATA} {folder.service}"
    late = f"If this up has run, and what was written to the file since may go, begin with: {rollback}"
    return folder._replace(reason=f"{folder.reason}. To bring it along, run in place of this up: {way}. {late}")


def _name_lost_files(manager: Manager, change: Change) -> Iterator[str]:
    """Yield which sealed files of the customer go, and where those of a program may be replaced."""
    for name, old, new in _pair_options(manager, change):
        before, after = ({*list_copies(each), *chain(*each.filled.values())} for each in (old, new))
        gone = [path for path in before - after if not rules.find_mountpoint(new.uploads, path)]
        if paths := _join_paths(gone):
            yield f"This deletes your files in {name}: {paths}."
        if new.overwrites and (new.overwrites, new.files_revision) != (old.overwrites, old.files_revision):
            paths = brief(", ".join(new.overwrites), 200)
            yield f"Your files replace what {name} has written to {paths}. That is set aside."


def warn_of_returning_files(manager: Manager, change: Change) -> Iterator[str]:
    """Yield what a rollback does to the customer's files in volumes. Unlike the other data there, they go back."""
    if not change.text:
        return
    for name, old, new in _pair_options(manager, change):
        if paths := _join_paths(_list_arriving(old, new)):
            yield f"Your files go back, too: {paths}. If {name} has changed one since, that version is set aside."
        folders = (old.filled.keys() & new.filled.keys()) - {*new.single_files}
        if paths := _join_paths(path for folder in folders for path in {*old.filled[folder]} - {*new.filled[folder]}):
            yield (
                f"Your later files go, unless {name} has changed them: {paths}. "
                f"If one has replaced a file of {name}, that comes back, and a changed one is set aside."
            )


def _pair_options(manager: Manager, change: Change) -> Iterator[tuple[str, WorkloadOptions, WorkloadOptions]]:
    """Yield the name of each service that stays, the options with which it runs, and those that it gets."""
    present = change.present
    reverted = add_running(manager, present, None, present.current.services).running
    for new in rules.options_of(change.text):
        if service := reverted.get(new.workload_id, present.current.services.get(new.workload_id)):
            name = service.name or rules.format_gwid(present.id, service.id)
            yield name, msgspec.convert(service.options, WorkloadOptions), new


def _list_arriving(old: WorkloadOptions, new: WorkloadOptions) -> Iterator[str]:
    """Yield the new and the edited files in those volumes of a service that can have other versions of them."""
    for folder, paths in new.filled.items():
        if folder in old.filled:
            is_written = not (folder in old.read_only and folder in new.read_only)
        else:  # copies move into the volume as the program has left them
            is_written = folder not in old.read_only and any(is_within(path, folder) for path in list_copies(old))
        if is_written and folder not in new.single_files:
            yield from (path for path in paths if _identify_file(old, path) != _identify_file(new, path))
        if new.uploads.get(folder) not in (None, old.uploads.get(folder)):
            yield folder


def _identify_file(options: WorkloadOptions, path: str) -> object:
    """Return the digest of a sealed file, or else the file; None if there is none."""
    return options.secrets.get(f"files.{path}") or options.files.get(path)


def _join_paths(paths: Iterable[str]) -> str:
    """Join some paths for a remark, without those of databases and folders, which are never replaced or removed."""
    files = [path for path in paths if not has_database_name(path) and not names_folder(path)]
    return brief(", ".join(sorted(files)), 200)


def check_hidden_data(change: Change, agreed: Iterable[str]) -> None:
    """Refuse a change that hides data unasked, unless the customer has ``agreed`` for each of these services.

    Raises:
        InputError: the reservation has no such service.
        Conflict: the customer has not agreed for all.
    """
    present = change.present
    containers = present.current.containers
    known = {f"{present.id}-{number}": number for number in containers}
    known |= {container.name.lower(): container.id for container in containers.values() if container.name}
    ids = set()
    for text in agreed:
        if text.strip().lower() not in known:
            raise InputError(f'{present.label} has no service "{printable(text)}"', path=HIDE_DATA)
        ids.add(known[text.strip().lower()])
    missing = [folder for folder in change.unasked if folder.workload_id not in ids]
    if missing:
        folders = " and ".join(f"{folder.service} in {printable(folder.path)}" for folder in missing)
        flags = " ".join(dict.fromkeys(f"{HIDE_DATA} {folder.service}" for folder in missing))
        message = f"the data of {folders} would go out of sight, so nothing is signed"
        raise Conflict(f"{message}; save it with workload export, and to go on without it, give {flags}")
