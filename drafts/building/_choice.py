"""Decides for each service with ``build``: its image is built, is pulled as the file names it, or stays."""

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from ...common.words import brief
from ...errors import InputError, Problem, Unavailable
from ...models.manager import Manager
from ...models.replies import FoundNode
from ...rules import may_pull_from, registry_of
from ...rules.hosting._build_record import BuildRecord
from ...rules.hosting._uploads import (
    UPLOAD_FEATURE,
    UPLOADED,
    UploadReport,
    find_code_report,
    is_uploaded,
    read_image_digest,
)
from ..compose import Build, Project, Service
from ..compose._folder import ENV_FILES, GIT
from ..images._checks import ask_about
from ..inputs._sources import Sources
from ..placement._nodes import find_node
from ..revisions._base import RevisionBase
from ._builder import Builder, BuildJob
from ._context import BuildContext
from ._key_files import KeyDetector
from ._names import SCHEME, find_repository, read_fingerprint

UPLOAD_FEATURES = frozenset({UPLOAD_FEATURE, "ssh"})
"""What a node needs to receive images."""


class BuildTarget(NamedTuple):
    """The node for which an app's container images are built, with the images that the app runs there now."""

    node: FoundNode
    images: Mapping[str, str]  # by service, in lower case
    is_signed: bool = True  # whether the customer has signed these; a server must not choose where her code goes
    records: Mapping[str, BuildRecord] = {}  # of these images
    next_revision: int = 0  # 0 for a new app
    uploaded: Mapping[str, int] = {}  # the bytes of each image in its code volume, by digest

    def lacks(self, image: str) -> bool:
        """Return whether an image still has to be uploaded."""
        return is_uploaded(image) and read_image_digest(image) not in self.uploaded


def find_host(manager: Manager, present: RevisionBase) -> BuildTarget:
    """Return where a reservation runs, and the images of its latest revision."""
    containers = present.latest("containers").values()
    services = {container.options.get("name", "").lower(): container for container in containers}
    images = {name: container.fields["flist"] for name, container in services.items()}
    records = {name: BuildRecord.read(container.digests) for name, container in services.items()}
    node_ids = [container.fields["node_id"] for container in containers]
    node_ids += [workload.node_id for workload in present.reply.status.workloads]
    report = find_code_report(present.reply.reservation.results) or UploadReport()
    node = find_node(manager, node_ids[0])
    return BuildTarget(node, images, present.is_own, records, present.next, report.images)


def expects_uploads(project: Project) -> bool:
    """Return whether a new app has a build for which nothing names a registry."""
    if project.registry:
        return project.registry == UPLOADED
    return any(service.build and not find_repository(service.image) for service in project.services.values())


class BuildPlan:
    """Decides for each Compose service with ``build`` whether its image is built, pulled or kept.

    What becomes of the services with ``build`` of a project in a folder. It builds nothing itself.

    With ``build``, all are built. With ``pull``, unchanged code is built again, for newer base images.

    Attributes:
        jobs: the images to build.
        images: the address of each image, by service. That of a job stands in for it until it is built.
        remarks: notes and warnings for the customer.
    """

    def __init__(
        self, project: Project, folder: Path, host: BuildTarget, sources: Sources, *, build: bool, pull: bool
    ) -> None:
        self._project = project
        self._folder = folder
        self._host = host
        self._sources = sources
        self._builds_all = build
        self._builds_unchanged = build or pull
        self.jobs = list[BuildJob]()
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
        if running and self._host.is_signed and not self._project.is_selected(service.name):
            return running
        repository = self._choose_repository(service, build, running)
        needs_build = self._builds_all or build.is_required or read_fingerprint(running) or is_uploaded(running)
        if not needs_build and self._can_pull(service.image, running):
            published = service.image.removeprefix(SCHEME)
            self.remarks.append(f"{service.name} runs {published}, and not the code here; to build it, give --build.")
            return service.image
        if repository:
            return self._plan_job(service, build, repository, running)
        if read_fingerprint(running):  # it has a registry, but only the server says which
            raise InputError.of([build.describe_missing_registry(service.name)])
        if needs_build or not running:
            self._refuse_invalid_image(service)
            return self._plan_job(service, build, f"{UPLOADED}/{build.name}", running)
        self.remarks.append(f"{service.name} keeps its image; to build the code here, give --registry or --build.")
        return running

    def _refuse_invalid_image(self, service: Service) -> None:
        """Refuse an ``image`` that cannot be read, as it may be meant to name a registry."""
        if service.part.get("image").content is None:
            return
        for reading in self._project.readings:
            if (reading.service, reading.field) == (service.name, "image") and reading.refusal:
                raise InputError.of([reading.refusal])

    def _choose_repository(self, service: Service, build: Build, running: str) -> str:
        """Return where an image goes; empty if nothing says so. A registry that was given once stays."""
        if self._project.registry:
            return f"{self._project.registry}/{build.name}"
        if is_uploaded(running):  # a copy of an app has another name, and the same image
            return find_repository(running)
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

    def _plan_job(self, service: Service, build: Build, repository: str, running: str) -> str:
        node = self._host.node
        registry = registry_of(repository)
        if not may_pull_from(registry, node.registries):
            reason = f"node {node.name or node.node_id} does not pull from {registry}, which is a local address"
            raise build.part.error(f"{reason}; name a registry on the internet with --registry")
        record = self._host.records.get(service.name.lower(), BuildRecord())
        _require_variables(build, record)
        context = BuildContext(build, self._folder, self._project.secret_files, self._sources.key_detector)
        fingerprint = context.compute_fingerprint(node.architecture)
        is_unchanged = (find_repository(running), read_fingerprint(running)) == (repository, fingerprint)
        is_signed = is_unchanged and self._host.is_signed and not self._builds_unchanged
        if is_signed and not self._host.lacks(running):
            return running
        if is_uploaded(repository) and not UPLOAD_FEATURES.issubset(node.features):
            raise InputError.of([_explain_refused_upload(service.name, build, node)])
        if read_fingerprint(running) and not record.omits_git:
            _require_choice_of_secrets(context, record)
        job = BuildJob(service, context, repository, node.architecture, fingerprint, running, is_signed)
        self.jobs.append(job)
        self.remarks += map(str, _list_notes(context, self._project))
        return running if is_signed else f"{SCHEME}{job.name}"


def _explain_refused_upload(service: str, build: Build, node: FoundNode) -> Problem:
    problem = build.describe_missing_registry(service)
    remedy = "turns SSH on" if UPLOAD_FEATURE in node.features else "upgrades it"
    reason = f"node {node.name or node.node_id} takes no uploads until its farmer {remedy}"
    return replace(problem, message=f"{problem.message}; {reason}")


def check_builds(project: Project, folder: Path, *, build: bool) -> list[Problem]:
    """Check the builds that no published image can replace, or with ``build`` all. Return their notes."""
    notes = list[Problem]()
    problems = list[Problem]()
    for service in project.services.values():
        if service.build and (build or service.build.is_required or not find_repository(service.image)):
            try:
                notes += _list_notes(BuildContext(service.build, folder, project.secret_files, KeyDetector()), project)
            except InputError as error:
                problems += error.problems
    InputError.raise_if_any(dict.fromkeys(problems))
    return list(dict.fromkeys(notes))


def _require_variables(build: Build, record: BuildRecord) -> None:
    """Refuse a build on a computer that lacks a variable with which the running image was built."""
    if missing := [name for name in build.unset_variables if name in record.variables]:
        reason = f"the running image was built with {', '.join(missing)}, which this computer lacks"
        raise build.part.error(f"{reason}; set each in .env or in the shell, if only to nothing: {missing[0]}=")


def _require_choice_of_secrets(context: BuildContext, record: BuildRecord) -> None:
    """Refuse to take files out of an image that was built with them, as its program may read them."""
    if names := [name for name in _list_withheld(context) if name in (GIT, *ENV_FILES) or not record.omits_secrets]:
        reason = f"the running image may contain the secrets in {', '.join(names)}"
        ways = f"add each to .dockerignore, or if the build or the program reads it, add a line such as !{names[0]}"
        raise context.build.part.error(f"{reason}; {ways}")


def _list_withheld(context: BuildContext) -> list[str]:
    """Return the files with secrets that the Dockerfile would have copied."""
    return sorted(filter(context.instructions.may_read, context.omitted))


def _list_notes(context: BuildContext, project: Project) -> list[Problem]:
    """Return what a customer has to know before an image is built and pushed."""
    build = context.build
    notes = list(build.notes)
    if build.shell_variables:
        names = ", ".join(build.shell_variables)
        notes.append(build.part.problem(f"whoever can pull the image may read these variables of your shell: {names}"))
    if withheld := _list_withheld(context):
        advice = f"if the build or the program reads one, add a line such as !{withheld[0]} to .dockerignore"
        notes.append(build.part.problem(f"these secrets stay out of the image: {', '.join(withheld)}; {advice}"))
    if exposed := context.list_exposed(project.files):
        names = brief(", ".join(exposed), 200)
        notes.append(
            build.part.problem(f"its Dockerfile can copy {names} into the image; add secrets to .dockerignore")
        )
    return notes
