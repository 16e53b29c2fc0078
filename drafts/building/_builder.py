"""Builds, pushes and saves images with the customer's docker or podman, and with the logins that these have."""

import json
import os
import posixpath
import re
import shutil
import subprocess
import tarfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import IO, NamedTuple

from ...errors import Conflict, InputError, Unavailable, printable
from ...rules import registry_of
from ..compose import Service
from ._context import BuildContext
from ._exported import ExportedLayers
from ._names import SCHEME, find_repository, name_image, read_fingerprint
from ._saved import SavedImage, explaining_damage, read_archive
from ._short_names import write_search_settings

BUILDER = "WORKLOADMANAGER_BUILDER"

_PROGRAMS = ("docker", "podman")
_TIMEOUT = 60  # seconds for a command that moves no image
_KEPT_IMAGES = 3  # of each service
_BUILDX = "docker builds for another processor only with its plugin buildx, so install docker-buildx"
_FOREIGN_BASE = re.compile(r'(?:WARNING: image platform \(|was pulled with platform ")(?:\{|linux/)(\w+)')
"""podman and BuildKit only warn of a base image for another architecture, and label the result as they were asked."""
_NEEDS_BUILDX = re.compile("platform|BuildKit")
_DIGEST = re.compile(r"digest: (sha256:[0-9a-f]{64})")
_DENIED = re.compile("denied|unauthorized|authentication required|no basic auth", re.IGNORECASE)
_VARIABLES = {
    "BUILDKIT_PROGRESS": "plain",
    "BUILDX_NO_DEFAULT_ATTESTATIONS": "1",  # they have the time of the build, and so change the digest
}

Report = Callable[[str], None]
"""Takes a line of the output of a build or a push."""


class BuildJob(NamedTuple):
    """The job to build one Compose service's container image, and to push it to a registry or upload it to a node."""

    service: Service
    context: BuildContext
    repository: str
    architecture: str  # empty for that of this computer, as a simulated node names none
    fingerprint: str
    running: str  # the address of the image that the service has; empty for a new one
    is_signed: bool = False  # whether ``running`` has this very code, and only its upload is missing

    @property
    def name(self) -> str:
        """The name of the image until it is pushed. Jobs with the same name make the same image."""
        return name_image(self.repository, self.fingerprint)

    def choose_address(self, name: str, digest: str) -> str:
        """Return the address of its image, once that is built."""
        is_same = find_repository(self.running) == self.repository and self.running.endswith(f"@{digest}")
        if is_same and read_fingerprint(self.running):  # a file has changed that the Dockerfile does not copy
            return self.running
        return f"{SCHEME}{name}@{digest}"


class BuiltImage(NamedTuple):
    """A built container image on this computer: its name, working folder, ``VOLUME`` folders and architecture."""

    name: str
    workdir: str
    volumes: list[str]  # its ``VOLUME`` folders
    architecture: str = ""


class Builder:
    """Builds, pushes and saves container images by running the customer's docker or podman.

    The first of docker and podman that works on this computer, or the one that `BUILDER` names.
    """

    def __init__(self) -> None:
        # A build gets no key and no passphrase.
        inherited = {name: text for name, text in os.environ.items() if not name.startswith("WORKLOADMANAGER_")}
        self._environment = inherited | _VARIABLES
        self.program, versions = self._choose_program()
        self._is_podman = self._ask(self.program, "--version").startswith("podman")  # also under the name docker
        self._is_local_podman = self._is_podman and "Server:" not in versions  # on a Mac, it is in a virtual machine

    def _choose_program(self) -> tuple[str, str]:
        """Return the program, and what it says of its versions."""
        named = os.environ.get(BUILDER, "").strip().lower()
        if named and named not in _PROGRAMS:
            raise InputError("must be docker or podman", path=BUILDER)
        candidates = [named] if named else _PROGRAMS
        failures = []
        for program in filter(shutil.which, candidates):
            try:
                return program, self._ask(program, "version")
            except Unavailable as error:
                failures.append(error.message)
        reason = "; ".join(failures) or f"install {' or '.join(candidates)}"
        raise Unavailable(f"this computer cannot build images: {reason}")

    def can_pull(self, image: str, architecture: str) -> bool:
        """Pull an image, and return whether that works."""
        try:
            self._ask(self.program, "pull", *_name_platform(architecture), image.removeprefix(SCHEME), timeout=None)
        except Unavailable:
            return False
        return True

    def build(self, job: BuildJob, report: Report, *, pull: bool) -> BuiltImage:
        """Build an image from a copy of its files. ``pull`` asks for the newest base images."""
        with TemporaryDirectory(dir=self._find_readable_folder()) as files, TemporaryDirectory() as settings:
            snapshot = job.context.take_snapshot(Path(files), job.architecture)
            draft = name_image(job.repository, snapshot.fingerprint)
            arguments = [f"--tag={draft}", f"--file={snapshot.dockerfile}", *self._list_options(job, pull=pull)]
            variables = write_search_settings(Path(settings)) if self._is_podman else {}
            output = self._run(job, report, "build", *arguments, str(snapshot.folder), **variables)
        (image,) = json.loads(self._ask(self.program, "image", "inspect", draft))
        foreign = {image["Architecture"], *_FOREIGN_BASE.findall(output)} - {job.architecture}
        if job.architecture and foreign:
            reason = f"{job.service.name} is built on an image for {min(foreign)}, but its node has {job.architecture}"
            advice = _BUILDX if self._lacks_buildx() else f"use a base image for linux/{job.architecture}"
            raise Conflict(f"{reason}; {advice}")
        name = name_image(job.repository, snapshot.fingerprint, image["Id"])
        self._ask(self.program, "tag", draft, name)
        self._ask(self.program, "rmi", draft)
        self._remove_old_images(job, name)
        config = image.get("Config") or {}
        volumes = [posixpath.normpath(f"/{path.lstrip('/')}") for path in config.get("Volumes") or ()]
        return BuiltImage(name, config.get("WorkingDir") or "/", volumes, image["Architecture"])

    def _find_readable_folder(self) -> Path | None:
        """Return where the builder can read a copy of the files. A snap has its own /tmp, and no hidden folders."""
        if "snap" not in Path(shutil.which(self.program) or "").parts:
            return None
        folder = Path.home() / "snap" / self.program / "common"
        with suppress(OSError):
            folder.mkdir(parents=True, exist_ok=True)
            return folder
        return None

    def _lacks_buildx(self) -> bool:
        if self._is_podman:
            return False
        try:
            self._ask(self.program, "buildx", "version")
        except Unavailable:
            return True
        return False

    def _remove_old_images(self, job: BuildJob, new_name: str) -> None:
        """Remove this computer's earlier builds of a service. A rollback uses those of the node or the registry."""
        needed = {new_name, job.running.removeprefix(SCHEME).partition("@")[0]}
        with suppress(Unavailable):  # a container uses one
            tags = self._ask(self.program, "images", "--format={{.Tag}}", job.repository).split()  # the newest first
            names = [f"{job.repository}:{tag}" for tag in dict.fromkeys(tags) if read_fingerprint(f":{tag}@")]
            if old := [name for name in names[_KEPT_IMAGES:] if name not in needed]:
                self._ask(self.program, "rmi", *old)

    def _list_options(self, job: BuildJob, *, pull: bool) -> list[str]:
        build = job.context.build
        options = [f"--build-arg={name}={value}" for name, value in build.args.items()]
        options += [*build.flags, *_name_platform(job.architecture)]
        if job.architecture and "BUILDPLATFORM" in job.context.instructions.read_stage(build.target).platform:
            # The stage that runs would get this computer's programs. One that only compiles stays native, and fast.
            options.append(f"--build-arg=BUILDPLATFORM=linux/{job.architecture}")
        if self._environment.get("BUILDX_BUILDER") and "--load" in self._ask(self.program, "build", "--help"):
            options.append("--load")  # another builder than the default one keeps the image to itself
        if build.target:
            options.append(f"--target={build.target}")
        if self._is_podman:
            options.append("--format=docker")  # the OCI format drops HEALTHCHECK and SHELL
        if pull or build.pull:
            options.append("--pull=always" if self._is_podman else "--pull")
        misses_edits = self._is_podman and job.context.instructions.has_bind_mounts  # its cache ignores their files
        if build.no_cache or misses_edits:
            options.append("--no-cache")
        return options

    @contextmanager
    def open_image(self, built: BuiltImage) -> Iterator[Callable[[str], bool]]:
        """Yield a function that tells whether an image has files in a folder. Its container is never started."""
        options = ["--network=none", "--entrypoint=none"]
        if self._is_podman:
            options.append("--image-volume=ignore")  # unlike docker, it fills these volumes only at the start
        else:
            options += _name_platform(built.architecture)  # DOCKER_DEFAULT_PLATFORM can name another one
        container = self._ask(self.program, "create", *options, built.name, timeout=None).strip()
        try:
            yield partial(self._has_files, container)
        finally:
            self._ask(self.program, "rm", "--force", "--volumes", container, timeout=None)

    def _has_files(self, container: str, folder: str) -> bool:
        with (
            subprocess.Popen(  # noqa: S603 - no shell
                [self.program, "cp", f"{container}:{folder}", "-"],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                env=self._environment,
            ) as process,
            suppress(tarfile.ReadError),  # there is no such folder
            tarfile.open(fileobj=process.stdout, mode="r|") as archive,
        ):
            return sum(member.size for member in archive) > 0
        return False

    def push(self, job: BuildJob, built: BuiltImage, report: Report) -> str:
        """Push an image, and return its address."""
        return job.choose_address(built.name, self._push(job, built.name, report))

    def save(self, name: str) -> SavedImage:
        """Copy an image to temporary files. Only a podman that shares these files can leave out layers."""
        if self._is_local_podman:
            (inspected,) = json.loads(self._ask(self.program, "image", "inspect", name))
            with explaining_damage():
                layers = ExportedLayers(inspected, partial(self._export, name))
            return SavedImage(layers)
        file = TemporaryFile()  # noqa: SIM115 - the saved image closes it
        try:
            self._save(name, output=file)
        except Unavailable:
            file.close()
            raise
        return read_archive(file)

    def _export(self, name: str, folder: Path) -> None:
        self._save("--format=oci-dir", "--uncompressed", f"--output={folder}", name, output=subprocess.DEVNULL)

    def _save(self, *arguments: str, output: IO[bytes] | int) -> None:
        done = subprocess.run(  # noqa: S603 - no shell
            [self.program, "save", *arguments],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.PIPE,
            env=self._environment,
            errors="replace",
            check=False,
        )
        if done.returncode:
            reason = done.stderr.strip().rpartition("\n")[2]
            error = Unavailable(f"{self.program} cannot save the image for its upload: {printable(reason)}")
            error.add_note("If space is short, set TMPDIR to a folder with room for the whole image.")
            raise error

    def _push(self, job: BuildJob, name: str, report: Report) -> str:
        """Push an image, and return the digest that it has at the registry."""
        if self._is_podman:
            with TemporaryDirectory() as folder:
                file = Path(folder, "digest")
                self._run(job, report, "push", f"--digestfile={file}", name)
                return file.read_text(encoding="ascii").strip()
        found = _DIGEST.search(self._run(job, report, "push", name))
        if found is None:
            raise Unavailable(f"docker does not tell the digest of {name}; give --image {job.service.name}={name}")
        return found[1]

    def _run(self, job: BuildJob, report: Report, verb: str, *arguments: str, **variables: str) -> str:
        """Run a build or a push, report its output as it comes, and return it."""
        lines = list[str]()
        with subprocess.Popen(  # noqa: S603 - no shell
            [self.program, verb, *arguments],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=self._environment | variables,
            errors="replace",
        ) as process:
            try:
                for line in filter(None, map(_strip_line, process.stdout or ())):
                    lines.append(line)
                    report(line)
            except SystemExit:  # unlike Ctrl-C, SIGTERM reaches only this process
                process.terminate()
                raise
        output = "\n".join(lines)
        if process.returncode:
            reasons = [line for line in lines if line.lower().startswith("error")] or lines
            reason = reasons[-1] if reasons else f"{self.program} ended with status {process.returncode}"
            error = Conflict(f"the {verb} of {job.service.name} has failed, so nothing is signed: {printable(reason)}")
            if verb == "push" and _DENIED.search(output):
                error.add_note(f"Log in, with a token that can push: {self.program} login {registry_of(job.name)}")
            if "short-name" in reason:
                error.add_note("Name the registry of each base image, as in FROM docker.io/library/nginx:1.27")
            if verb == "build" and _NEEDS_BUILDX.search(reason) and self._lacks_buildx():
                error.add_note(f"Note that {_BUILDX}.")
            if "exec format error" in output.lower():
                error.add_note(f"Its node has {job.architecture}. Other computers need qemu-user-static to build that.")
            raise error
        return output

    def _ask(self, program: str, *arguments: str, timeout: float | None = _TIMEOUT) -> str:
        try:
            done = subprocess.run(  # noqa: S603 - no shell
                [program, *arguments],
                stdin=subprocess.DEVNULL,
                capture_output=True,
                env=self._environment,
                errors="replace",
                timeout=timeout,
                check=False,
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise Unavailable(f"{program} does not answer") from error
        if done.returncode:
            raise Unavailable(f'{program} says "{printable(" ".join(done.stderr.split()))}"')
        return done.stdout


def _name_platform(architecture: str) -> list[str]:
    return [f"--platform=linux/{architecture}"] if architecture else []


def _strip_line(line: str) -> str:
    """Remove the colours and tabs of a line of output."""
    return re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", line).expandtabs().rstrip()
