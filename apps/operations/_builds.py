"""Builds the images of a Compose project. A plan needs them first, as it signs their digests.

So planning takes as long as the builds. In return, the customer signs exactly the text that she was shown.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from importlib import import_module
from pathlib import Path
from threading import Thread
from time import monotonic

from ... import drafts
from ...drafts.building._code_volume import count_image_bytes
from ...drafts.building._jobs import ReadyImage, provide_image
from ...drafts.building._saved import SavedImage
from ...rules.hosting._uploads import is_uploaded
from .._context import OperationContext
from .._events import Progress, Question, Step


@dataclass(frozen=True)
class BuiltImages:
    """The result of building a Compose project's images: the new images by service, and those to upload."""

    names: dict[str, str] | None = None  # as `Plan.built`
    uploads: dict[str, SavedImage] = field(default_factory=dict)  # by service


@dataclass(frozen=True)
class ProjectBuilds:
    """Builds the images of a Compose project's services that have ``build``, with the options for the builds."""

    project: drafts.Project
    folder: Path
    sources: drafts.Sources
    build: bool
    pull: bool

    def provide(
        self,
        context: OperationContext,
        draft: drafts.AppDefinition,
        host: drafts.BuildTarget,
        require_route: Callable[[], None],
    ) -> BuiltImages:
        """Give a draft its images, and return the new ones. A dry run builds and pushes nothing.

        ``require_route`` is called before a build whose image has to be uploaded.
        """
        plan = drafts.BuildPlan(self.project, self.folder, host, self.sources, build=self.build, pull=self.pull)
        context.warn(plan.remarks)
        for job in plan.jobs:
            target = "an upload to its node" if is_uploaded(job.repository) else job.repository
            context.on_event(Step(f"To build: {job.service.name}, from {job.context.folder}, for {target}"))
        images = dict(plan.images)
        uploads = dict[str, SavedImage]()
        if plan.jobs and not context.dry_run:
            if any(is_uploaded(job.repository) for job in plan.jobs):
                require_route()
            for service, image in self._run_jobs(context, plan.jobs).items():
                images[service] = image.address
                if image.saved:
                    uploads[service] = image.saved
        draft.set_images(images, context.now, host.next_revision)
        saved = {images[service]: image for service, image in uploads.items()}
        inactive = [image for name, image in host.images.items() if name in self.project.inactive]
        if (needed := count_image_bytes([*images.values(), *inactive], saved, host)) is not None:
            draft.add_uploads(needed, saved)
        names = {job.service.name: images[job.service.name].removeprefix("docker://") for job in plan.jobs}
        return BuiltImages(names, uploads)

    def _run_jobs(self, context: OperationContext, jobs: list[drafts.BuildJob]) -> dict[str, ReadyImage]:
        """Build each image once, push or save it, and return the images by service."""
        builder = drafts.Builder()
        if all(is_uploaded(job.repository) for job in jobs):
            context.on_event(Question(f"Build with {builder.program}?"))
        else:
            context.on_event(Question(f"Build with {builder.program}, and push?"))
        if any(is_uploaded(job.repository) for job in jobs):
            Thread(target=import_module, args=["asyncssh"]).start()  # it is slow to load, and the upload needs it
        images = dict[str, ReadyImage]()
        for name in dict.fromkeys(job.name for job in jobs):
            sharing = [job for job in jobs if job.name == name]
            service = sharing[0].service.name
            start = monotonic()
            image = provide_image(builder, sharing, partial(_report_line, context, service), pull=self.pull)
            outcome = "built" if image.saved else "built and pushed"
            context.on_event(Step(f"{service} is {outcome}, after {monotonic() - start:.0f} s."))
            context.warn(image.remarks)
            images |= {job.service.name: image for job in sharing}
        return images


def _report_line(context: OperationContext, service: str, line: str) -> None:
    context.on_event(Progress(f"{service} | {line}"))
