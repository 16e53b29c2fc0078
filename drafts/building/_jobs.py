"""Builds an image, checks whether volumes would hide its files from its services, and pushes or saves it."""

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from ...common.words import brief
from ...errors import Conflict, Unavailable
from ...rules import find_mountpoint
from ...rules.hosting._uploads import is_uploaded
from ._builder import Builder, BuildJob, BuiltImage, Report
from ._names import SCHEME
from ._saved import SavedImage


class ReadyImage(NamedTuple):
    """The result of a build job: a container image that is at its registry, or saved for upload to a node."""

    address: str
    remarks: list[str]  # notes for the customer
    saved: SavedImage | None = None


def provide_image(builder: Builder, jobs: Sequence[BuildJob], report: Report, *, pull: bool) -> ReadyImage:
    """Build the image of some jobs with the same name, and push or save it. ``pull`` is as for `Builder.build`.

    Raises:
        Conflict: the build or the push has failed, or the code is in a ``VOLUME`` folder.
    """
    if jobs[0].is_signed and (signed := _find_signed_image(builder, jobs[0].running)):
        return ReadyImage(jobs[0].running, [], signed)
    built = builder.build(jobs[0], report, pull=pull)
    remarks = list[str]()
    if built.volumes or any(job.service.volumes for job in jobs):
        with builder.open_image(built) as has_files:
            for job in jobs:
                remarks += _check_volumes(job, built, has_files)
    if not is_uploaded(built.name):
        return ReadyImage(builder.push(jobs[0], built, report), remarks)
    saved = builder.save(built.name)
    return ReadyImage(jobs[0].choose_address(built.name, saved.manifest.digest), remarks, saved)


def _find_signed_image(builder: Builder, address: str) -> SavedImage | None:
    """Return an image if this computer still has it. Another build can differ, and would need new signatures."""
    name, _, digest = address.removeprefix(SCHEME).partition("@")
    with suppress(Unavailable):
        saved = builder.save(name)
        if saved.manifest.digest == digest:
            return saved
    return None


def _check_volumes(job: BuildJob, built: BuiltImage, has_files: Callable[[str], bool]) -> Iterator[str]:
    """Yield a note for each folder that keeps the files of the first build. Refuse a ``VOLUME`` with the code."""
    service = job.service
    mountpoints = [*service.volumes, *service.folders, *service.tmpfs]
    unmounted = [folder for folder in built.volumes if not find_mountpoint(mountpoints, folder)]
    for folder in filter(has_files, [*unmounted, *service.volumes]):
        path = brief(folder, 200)
        if folder in unmounted and _has_code(job, built, folder):
            error = Conflict(f"{service.name} has its code in the VOLUME {path}, which would keep the first version")
            error.add_note("Remove that VOLUME from the Dockerfile. If a base image has it, copy the code elsewhere.")
            error.add_note(f"If these files are data, mount a volume at {path}.")
            raise error
        yield (
            f"The image of {service.name} has files in {path}. As in Docker, the volume there gets them only while it "
            "is empty; to update them with each build, copy them there when the container starts."
        )


def _has_code(job: BuildJob, built: BuiltImage, folder: str) -> bool:
    """Return whether the Dockerfile copies the whole context into a folder, or any file if the program works there."""
    stage = job.context.instructions.read_stage(job.context.build.target)
    paths = [*stage.code, *job.service.code_folders]
    if find_mountpoint([folder], built.workdir):
        paths += stage.destinations
    if any("$" in path for path in paths):  # as $APP_HOME, which is usually the working folder
        paths.append(built.workdir)
    return any(find_mountpoint([folder], path) for path in paths)
