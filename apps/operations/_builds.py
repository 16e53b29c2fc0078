"""Builds and pushes the images of a Compose project. A plan needs them first, as it signs their digests."""

from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import monotonic

from ... import drafts
from .._context import Context
from .._events import Progress, Question, Step


@dataclass(frozen=True)
class Builds:
    """A project that has services with ``build``, and the options for them."""

    project: drafts.Project
    folder: Path
    sources: drafts.Sources
    build: bool
    pull: bool

    def provide(self, context: Context, draft: drafts.App, host: drafts.Host) -> dict[str, str]:
        """Give a draft its images, and return the new ones by service. A dry run builds and pushes nothing."""
        plan = drafts.BuildPlan(self.project, self.folder, host, self.sources, build=self.build, pull=self.pull)
        context.warn(plan.remarks)
        for job in plan.jobs:
            context.on_event(Step(f"To build: {job.service.name}, from {job.context.folder}, for {job.repository}"))
        images = dict(plan.images)
        if plan.jobs and not context.dry_run:
            images |= self._run_jobs(context, plan.jobs)
        draft.set_images(images, context.now, host.next_revision)
        return {job.service.name: images[job.service.name].removeprefix("docker://") for job in plan.jobs}

    def _run_jobs(self, context: Context, jobs: list[drafts.Job]) -> dict[str, str]:
        """Build and push each image once, and return the addresses by service."""
        builder = drafts.Builder()
        context.on_event(Question(f"Build with {builder.program}, and push?"))
        images = dict[str, str]()
        for name in dict.fromkeys(job.name for job in jobs):
            sharing = [job for job in jobs if job.name == name]
            service = sharing[0].service.name
            start = monotonic()
            pushed = drafts.provide_image(builder, sharing, partial(_report_line, context, service), pull=self.pull)
            context.on_event(Step(f"{service} is built and pushed, after {monotonic() - start:.0f} s."))
            context.warn(pushed.remarks)
            images |= {job.service.name: pushed.address for job in sharing}
        return images


def _report_line(context: Context, service: str, line: str) -> None:
    context.on_event(Progress(f"{service} | {line}"))
