"""Tells a node which services have new files for their volumes, and which files of a program these may replace.

The node checks those files once, before it first writes them. Both options stay until the files change again, so the
customer's consent outlasts a stop.
"""

from ..rules.hosting._data_layout import names_folder
from ._plan import PlannedData
from .compose import Project, Service
from .revisions._base import RevisionBase
from .sealing._secret_digests import Entry


def mark_new_files(made: PlannedData, present: RevisionBase, project: Project) -> None:
    """Set ``files_revision`` and ``overwrites`` in the services of a Compose project."""
    containers = {fields["workload_id"]: fields for fields in made.data["containers"]}
    for options in made.data["options"]:
        number = options["workload_id"]
        service = project.services.get(options.get("name", ""))
        if service and number in containers and service.filled:
            _mark(Entry(containers[number], options), service, present)


def _mark(new: Entry, service: Service, present: RevisionBase) -> None:
    number = new.options["workload_id"]
    versions = present.versions_of(number)
    if number in present.running:  # its node has gone back from the current version
        versions = versions[:-1]
    overwrites = set(service.overwrites)
    old = next((old for old in versions if not _has_new_files(new, old)), None)
    if old is None:
        revision = present.next if versions or _mounts_earlier_volume(new, present) else 0
    else:
        revision = old.options.get("files_revision", 0)
        may_be_unwritten = old.options.get("stopped") or number in present.list_retried()
        overwrites = set(old.options.get("overwrites", ())).union(overwrites if may_be_unwritten else ())
    if revision:
        new.options["files_revision"] = revision
    if revision and overwrites:
        new.options["overwrites"] = sorted(overwrites)


def _has_new_files(new: Entry, old: Entry) -> bool:
    """Return whether a container brings a file to a volume that an earlier version has not had."""
    filled = new.options.get("filled", {})
    labels = [f"files.{path}" for target in _list_folders(new) for path in filled[target] if not names_folder(path)]
    has_same_uploads = new.options.get("uploads") == old.options.get("uploads")
    return not has_same_uploads or any(new.digests.get(label) != old.digests.get(label) for label in labels)


def _list_folders(container: Entry) -> set[str]:
    """Return the mount points of the folders that get files. A sealed single file only fills a new volume."""
    return set(container.options.get("filled", ())) - set(container.options.get("single_files", ()))


def _mounts_earlier_volume(new: Entry, present: RevisionBase) -> bool:
    earlier = {f"-{number}" for number in present.current.volumes}
    targets = {*_list_folders(new), *new.options.get("uploads", ())}
    return any(mount["volume_id"] in earlier and mount["mountpoint"] in targets for mount in new.fields["volumes"])
