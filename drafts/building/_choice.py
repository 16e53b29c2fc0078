"""Decides for each service with ``build``: its image is built, is pulled as the file names it, or stays."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from ...errors import InputError, Problem, Unavailable
from ...models.manager import Manager
from ...models.replies import FoundNode
from ...rules import may_pull_from, registry_of
from ..compose import Build, Project, Service
from ..finishing._images import ask_about
from ..finishing._sources import Sources
from ..placement._nodes import find_node
from ..revisions._base import Present
from ._builder import Builder, Job
from ._context import Context
from ._names import SCHEME, find_repository, read_fingerprint


class Host(NamedTuple):
    """The node of an app, and the images that it runs."""

    node: FoundNode
    images: Mapping[str, str]  # by service, in lower case
    is_signed: bool = True  # whether the customer has signed these; a server must not choose where her code goes


def find_host(manager: Manager, present: Present) -> Host:
    """Return where a reservation runs, and the images of its latest revision."""
    containers = present.latest("containers").values()
    images = {container.options.get("name", "").lower(): container.fields["flist"] for container in containers}
    node_ids = [container.fields["node_id"] for container in containers]
    node_ids += [workload.node_id for workload in present.reply.status.workloads]
    return Host(find_node(manager, node_ids[0]), images, present.is_own)


class BuildPlan:
    """What becomes of the services with ``build`` of a project in a folder. It builds nothing itself.

    With ``build``, all are built. With ``pull``, unchanged code is built again, for newer base images.

    Attributes:
        jobs: the images to build.
        images: the address of each image, by service. That of a job stands in for it until it is pushed.
        remarks: notes and warnings for the customer.
    """

    def __init__(
        self, project: Project, folder: Path, host: Host, sources: Sources, *, build: bool, pull: bool
    ) -> None:
        self._project = project
        self._folder = folder
        self._host = host
        self._sources = sources
        self._builds_all = build
        self._builds_unchanged = build or pull
        self.jobs = list[Job]()
        self.images = dict[str, str]()
        self.remarks = list[str]()
        problems = list[Problem]()
        for service in project.services.values():
            try:
                if service.build:
                    self.images[service.name] = self._choose(service, service.build)
            except InputError as error:
                problems += error.problems
        InputError.raise_if_any(dict.fromkeys(problems))

    def _choose(self, service: Service, build: Build) -> str:
        running = self._host.images.get(service.name.lower(), "")
        repository = self._choose_repository(service, build, running)
        if not (self._builds_all or read_fingerprint(running)) and self._can_pull(service.image, running):
            published = service.image.removeprefix(SCHEME)
            self.remarks.append(f"{service.name} runs {published}, and not the code here; to build it, give --build.")
            return service.image
        if repository:
            return self._plan_job(service.name, build, repository, running)
        if not running or self._builds_all or read_fingerprint(running):
            raise InputError.of([self._explain_lack(service.name, build)])
        self.remarks.append(f"{service.name} keeps its image; to build the code here, give --registry.")
        return running

    def _explain_lack(self, service: str, build: Build) -> Problem:
        """Return why an image has no repository: ``image`` is invalid, or nothing names one."""
        for reading in self._project.readings:
            if (reading.service, reading.field) == (service, "image") and reading.refusal:
                return reading.refusal
        return build.describe_missing_registry(service)

    def _choose_repository(self, service: Service, build: Build, running: str) -> str:
        """Return where an image goes; empty if nothing says so. A registry that was given once stays."""
        if self._project.registry:
            return f"{self._project.registry}/{build.name}"
        earlier = find_repository(running) if read_fingerprint(running) and self._host.is_signed else ""
        if earlier.endswith(f"/{build.name}"):
            return earlier
        return find_repository(service.image) or earlier

    def _can_pull(self, image: str, running: str) -> bool:
        """Return whether a registry has an image. If nobody can tell, only a name such as ``web`` counts as local."""
        if not image or image == running:
            return bool(image)
        node = self._host.node
        if not may_pull_from(registry_of(image), node.registries):
            return False
        if self._sources.asks_registries:
            if answer := ask_about(image, self._sources.logins):
                return answer.outcome == "found"
            with suppress(Unavailable):  # docker and podman also know mirrors and private certificates
                return Builder().can_pull(image, node.architecture)
        return bool(find_repository(image))

    def _plan_job(self, service: str, build: Build, repository: str, running: str) -> str:
        node = self._host.node
        registry = registry_of(repository)
        if not may_pull_from(registry, node.registries):
            reason = f"node {node.name or node.node_id} does not pull from {registry}, which is a local address"
            raise build.part.error(f"{reason}; name a registry on the internet with --registry")
        context = Context(build, self._folder)
        fingerprint = context.compute_fingerprint(node.architecture)
        is_unchanged = (find_repository(running), read_fingerprint(running)) == (repository, fingerprint)
        if is_unchanged and self._host.is_signed and not self._builds_unchanged:
            return running
        job = Job(service, context, repository, node.architecture, fingerprint, running)
        self.jobs.append(job)
        self.remarks += map(str, _list_notes(context))
        return f"{SCHEME}{job.name}"


def check_builds(project: Project, folder: Path, *, build: bool) -> list[Problem]:
    """Check the builds that no published image can replace, or with ``build`` all. Return their notes."""
    notes = list[Problem]()
    problems = list[Problem]()
    for service in project.services.values():
        if service.build and (build or not find_repository(service.image)):
            try:
                notes += _list_notes(Context(service.build, folder))
            except InputError as error:
                problems += error.problems
    InputError.raise_if_any(dict.fromkeys(problems))
    return list(dict.fromkeys(notes))


def _list_notes(context: Context) -> list[Problem]:
    """Return what a customer has to know before an image is built and pushed."""
    build = context.build
    notes = list(build.notes)
    if build.shell_variables:
        names = ", ".join(build.shell_variables)
        notes.append(build.part.problem(f"whoever can pull the image may read these variables of your shell: {names}"))
    if context.has(".env"):
        notes.append(build.part.problem("its Dockerfile can copy .env into the image; add that to .dockerignore"))
    return notes
