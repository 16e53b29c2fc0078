"""The data outside of volumes: folders of an image, and copied files that a program can write to."""

import posixpath
from collections.abc import Iterable

from ...common.words import brief
from ...models.documents import Container
from ..reservation._options import ContainerReport, WorkloadOptions
from ._build_record import BuildRecord
from ._data_layout import find_mountpoint, is_within

_SEALED = "files."  # begins the label of a sealed file
HOW_TO_KEEP = "To keep a mounted folder, let up make it a volume. It says what that needs"


def list_copies(options: WorkloadOptions) -> dict[str, object]:
    """Return the files that are mounts of their own by path, each with its content or with the digest of that."""
    secrets = options.secrets.items()
    sealed = {label.removeprefix(_SEALED): digest for label, digest in secrets if label.startswith(_SEALED)}
    files = {**sealed, **{path: file.content for path, file in options.files.items()}}
    placed = {path for paths in options.filled.values() for path in paths}
    return {path: content for path, content in files.items() if path not in placed}


def list_folders_without_volume(container: Container, report: ContainerReport) -> list[str]:
    """Return the folders in which a container keeps data on its own disk.

    The report may be that of an earlier version, so folders that have got a volume since are left out. So is the
    default folder of a PostgreSQL whose ``PGDATA`` is on a volume.
    """
    mountpoints = [posixpath.normpath(mount.mountpoint) for mount in container.volumes]
    folders = list(report.image_volumes)
    if not report.reverted:
        folders = [path for path in folders if not find_mountpoint(mountpoints, path)]
    is_sealed = "PGDATA" in container.secret_environment  # `up` has said so if it is on none of the volumes
    if (is_sealed and mountpoints) or find_mountpoint(mountpoints, str(container.environment.get("PGDATA", "."))):
        folders = [path for path in folders if not is_within(path, "/var/lib/postgresql")]
    return folders


def list_mounted_files(options: WorkloadOptions) -> list[str]:
    """Return the paths of the files that are mounts of their own: copies, and those of volumes."""
    return [*list_copies(options), *options.single_files]


def name_without(folder: str, others: Iterable[str]) -> str:
    """Return a folder for a sentence that does not hold for some ``others`` in it, as ``/db (apart from app.db)``."""
    inner = sorted({path.removeprefix(f"{folder}/") for path in others if path.startswith(f"{folder}/")})
    return f"{folder} (apart from {brief(', '.join(inner), 60)})" if inner else folder


def list_written_without_volume(container: Container, report: ContainerReport) -> list[str]:
    """Return the copies that have data. The report may be of an earlier version, which lacked some volumes."""
    if report.reverted:
        return report.written
    added = {posixpath.normpath(mount.mountpoint) for mount in container.volumes} - dict(report.mounts).keys()
    return [path for path in report.written if not find_mountpoint(added, path)]


def list_copied_folders(old: WorkloadOptions, new: WorkloadOptions) -> list[str]:
    """Return the writable folders that a container has as copies.

    Up to 0.21, `up` noted only the files. Unless the file of the new version says more, each may be in such a folder.
    """
    noted = BuildRecord.read(old.secrets).copied_folders
    if noted is not None:
        return list(noted)
    sealed = [path for path in list_copies(old) if path not in old.files and not find_mountpoint(old.read_only, path)]
    noted = BuildRecord.read(new.secrets).copied_folders
    folders = [folder for folder in noted or () if any(is_within(path, folder) for path in sealed)]
    unexplained = {*sealed} - ({*list_copies(new)} if noted is not None else set())
    for folder in sorted({posixpath.dirname(path) for path in unexplained} - {"/", "/etc", "/run/secrets"}):
        if not find_mountpoint(folders, folder):
            folders.append(folder)
    return folders
