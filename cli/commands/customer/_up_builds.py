"""The builds of ``up``: says what is built and where it goes, asks, and shows the output of docker or podman."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from time import monotonic, time
from typing import NamedTuple

from ..._lazy import drafts
from ..._session import Session
from ...reservations._changing import Run, confirm


class Builds(NamedTuple):
    """A project that has services with ``build``, and the options for them."""

    project: drafts.Project
    folder: Path
    sources: drafts.Sources
    build: bool
    pull: bool

    def provide(self, run: Run, app: drafts.App, host: drafts.Host) -> None:
        """Give an app its images. A dry run builds and pushes nothing."""
        plan = drafts.BuildPlan(self.project, self.folder, host, self.sources, build=self.build, pull=self.pull)
        run.remark(dict.fromkeys(plan.remarks))
        for job in plan.jobs:
            run.session.note(f"To build: {job.service.name}, from {job.context.folder}, for {job.repository}", "")
        built = self._run_jobs(run, plan.jobs) if plan.jobs and not run.dry_run else {}
        images = plan.images | built
        services = [job.service.name for job in plan.jobs]
        run.document["built"] = {service: images[service].removeprefix("docker://") for service in services}
        app.set_images(images, int(time()), host.next_revision)

    def _run_jobs(self, run: Run, jobs: list[drafts.Job]) -> dict[str, str]:
        """Build and push each image once, and return the addresses by service."""
        session = run.session
        builder = drafts.Builder()
        confirm(session, f"Build with {builder.program}, and push?", yes=run.yes)
        images = dict[str, str]()
        for name in dict.fromkeys(job.name for job in jobs):
            sharing = [job for job in jobs if job.name == name]
            service = sharing[0].service.name
            start = monotonic()
            pushed = drafts.provide_image(builder, sharing, partial(_show_line, session, service), pull=self.pull)
            session.note(f"{service} is built and pushed, after {monotonic() - start:.0f} s.", "")
            run.remark(pushed.remarks)
            images |= {job.service.name: pushed.address for job in sharing}
        return images


def _show_line(session: Session, service: str, line: str) -> None:
    session.note(f"{service} | {line}")
