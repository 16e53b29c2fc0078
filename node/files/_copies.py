"""The copies of a container's ``files``. Each is a mount of its own, so what a program writes to it is in no folder.

A copy is named after its path and the content that was ordered. One that was written to stays on the container's disk,
so a version that orders the same file again, as after a failed deploy, finds it as it was left.
"""

import os
import posixpath
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from ...common.private_files import replace_private_file
from ...errors import Conflict
from ...rules import WorkloadOptions, find_mountpoint
from ...rules.hosting._build_record import BuildRecord
from ...rules.hosting._data_copies import list_copied_folders
from ...rules.hosting._data_layout import SIDE_SUFFIXES
from ...rules.reservation._files import describe_file
from ..containers._arguments import name_copy, normal_path, read_only_mounts
from ..containers._volume_populate import open_folder
from ..system._process import short_hash
from ..system._workload import LocalWorkload
from ._written import list_written

_FILE = "copies.json"
_TEMPORARY = ("/run", "/var/run", "/tmp")  # noqa: S108 - in a container
_NO_DATA = ("__pycache__", ".pid")


class CopiedFile(msgspec.Struct, frozen=True):
    """The record of one file that the customer ordered to be copied into a container: path, name and size."""

    path: str  # in the container
    name: str  # on the container's disk
    size: int

    def locate(self, workload: LocalWorkload) -> Path:
        return workload.folder / "disk" / self.name

    def is_written(self, workload: LocalWorkload) -> bool:
        """Return whether it has other content by now."""
        try:
            with self.locate(workload).open("rb") as file:
                return name_copy(self.path, file.read(self.size + 1)) != self.name
        except FileNotFoundError:
            return False


class CopiedFiles(msgspec.Struct, omit_defaults=True):
    """A node's record of the ordered files copied into a container, in ``copies.json``. Do not rename its fields."""

    since: int = 0  # the version that was created last
    mounted: list[CopiedFile] = []  # in that version
    folders: list[str] = []  # those with writable copies, and with nothing from the image
    retained: set[str] = set()  # the names of earlier copies that were written to
    moved: set[str] = set()  # the names of those that live on in a volume
    covering: set[str] = set()  # the paths at which a copy has taken the place of a volume
    digests: dict[str, str] = {}  # of all ``files`` of that version as they were ordered, by path
    version: str = ""  # as `identify_version` names it
    unmounted: list[str] = []  # those of ``folders`` that only single files are mounted in. No plan warns of them.


def load_copies(workload: LocalWorkload) -> CopiedFiles:
    try:
        return msgspec.json.decode((workload.folder / _FILE).read_bytes(), type=CopiedFiles)
    except FileNotFoundError:
        return CopiedFiles()


def save_copies(workload: LocalWorkload, copies: CopiedFiles) -> None:
    replace_private_file(workload.folder / _FILE, msgspec.json.encode(copies))


def has_record_of_copies(workload: LocalWorkload) -> bool:
    return (workload.folder / _FILE).exists()


def describe_copies(workload: LocalWorkload, options: WorkloadOptions, layer: Mapping[str, str]) -> CopiedFiles:
    """Return the copies that a version orders. ``options`` are unsealed, and ``layer`` is podman's overlay."""
    contents = {normal_path(path): file.content for path, file in options.copies.items()}
    mounted = [CopiedFile(path, name_copy(path, content), len(content)) for path, content in contents.items()]
    volumes = [normal_path(mount["mountpoint"]) for mount in workload.spec["volumes"]]
    parents = {posixpath.dirname(path) for path in contents.keys() - read_only_mounts(options, volumes)}
    image_layers = [Path(path) for path in layer.get("LowerDir", "").split(":") if path]
    folders = list[str]()
    for parent in sorted(parents):
        is_covered = find_mountpoint([*_TEMPORARY, *volumes, *folders], parent)
        if image_layers and not is_covered and not _has_entries(image_layers, parent):
            folders.append(parent)
    signed = workload.options
    signed_folders = [*list_copied_folders(signed, signed), *BuildRecord.read(signed.secrets).code_folders]
    unmounted = [folder for folder in folders if not find_mountpoint(signed_folders, folder)]
    copies = CopiedFiles(workload.since, mounted, folders, unmounted=unmounted)
    note_digests(copies, workload, options)
    return copies


def note_digests(copies: CopiedFiles, workload: LocalWorkload, options: WorkloadOptions) -> None:
    """Add what tells sent files from a program's changes, once they are in a volume. ``options`` are unsealed."""
    copies.digests = {normal_path(path): describe_file(file).digest for path, file in options.files.items()}
    copies.version = identify_version(workload) if options.files else ""


def identify_version(workload: LocalWorkload) -> str:
    """Return a name for the files of a version. Only a rollback repeats one."""
    options = workload.options
    revision = [options.files_revision] if options.files_revision else []
    return short_hash(options.sealed, *revision, *sorted(options.uploads.values()))


def list_written_copies(workload: LocalWorkload) -> list[str]:
    """Return the paths of the copies that a container has written to."""
    return [copy.path for copy in load_copies(workload).mounted if copy.is_written(workload)]


def list_written_folders(workload: LocalWorkload) -> list[str]:
    """Return the copied folders in which a container has made files. Those go with its root file system.

    The log of a single file does not count, as `WalManager` looks at that once the program has ended.
    """
    written = []
    copies = load_copies(workload)
    for folder in copies.folders:
        singles = [copy.path for copy in copies.mounted if folder in copies.unmounted]
        logs = [posixpath.basename(path) + suffix for path in singles for suffix in SIDE_SUFFIXES]
        with suppress(Conflict, OSError):  # its disk is not mounted yet, or the program is changing the folder
            if list_written(workload, folder, (*_NO_DATA, *logs), lambda _seconds: None):
                written.append(folder)
    return written


def _has_entries(roots: Collection[Path], path: str) -> bool:
    for root in roots:
        with suppress(OSError), open_folder(root, path) as folder:
            if os.listdir(folder):  # noqa: PTH208 - a descriptor
                return True
    return False
