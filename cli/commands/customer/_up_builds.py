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
            run.session.note(f"To build: {job.service}, from {job.context.folder}, for {job.repository}", "")
        built = self._run_jobs(run, plan.jobs) if plan.jobs and not run.dry_run else {}
        images = plan.images | built
        run.document["built"] = {job.service: images[job.service].removeprefix("docker://") for job in plan.jobs}
        app.set_images(images, int(time()))

    def _run_jobs(self, run: Run, jobs: list[drafts.Job]) -> dict[str, str]:
        """Build and push each image once, and return the addresses by service."""
        session = run.session
        builder = drafts.Builder()
        confirm(session, f"Build with {builder.program}, and push?", yes=run.yes)
        pushed = dict[str, str]()
        for job in jobs:
            if job.name not in pushed:
                start = monotonic()
                pushed[job.name] = builder.provide(job, partial(_show_line, session, job.service), pull=self.pull)
                session.note(f"{job.service} is built and pushed, after {monotonic() - start:.0f} s.", "")
        return {job.service: pushed[job.name] for job in jobs}


def _show_line(session: Session, service: str, line: str) -> None:
    session.note(f"{service} | {line}")
