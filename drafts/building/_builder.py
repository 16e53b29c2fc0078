"""Builds and pushes images with the customer's docker or podman, and with the logins that these have."""

import json
import os
import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from ...errors import Conflict, InputError, Unavailable, printable
from ...rules import registry_of
from ._context import Context
from ._names import SCHEME, find_repository, name_image, read_fingerprint

BUILDER = "WORKLOADMANAGER_BUILDER"

_PROGRAMS = ("docker", "podman")
_TIMEOUT = 60  # seconds for a command that moves no image
_FOREIGN_BASE = re.compile(r'(?:WARNING: image platform \(|was pulled with platform ")(?:\{|linux/)(\w+)')
"""podman and BuildKit only warn of a base image for another architecture, and label the result as they were asked."""
_DIGEST = re.compile(r"digest: (sha256:[0-9a-f]{64})")
_DENIED = re.compile("denied|unauthorized|authentication required|no basic auth", re.IGNORECASE)
_VARIABLES = {
    "BUILDKIT_PROGRESS": "plain",
    "BUILDX_NO_DEFAULT_ATTESTATIONS": "1",  # they have the time of the build, and so change the digest
}

Report = Callable[[str], None]
"""Takes a line of the output of a build or a push."""


class Job(NamedTuple):
    """An image to build and to push."""

    service: str
    context: Context
    repository: str
    architecture: str  # empty for that of this computer, as a simulated node names none
    fingerprint: str
    running: str  # the address of the image that the service has; empty for a new one

    @property
    def name(self) -> str:
        """The name of the image until it is pushed. Jobs with the same name make the same image."""
        return name_image(self.repository, self.fingerprint)


class Builder:
    """The first of docker and podman that works on this computer, or the one that `BUILDER` names."""

    def __init__(self) -> None:
        # A build gets no key and no passphrase.
        inherited = {name: text for name, text in os.environ.items() if not name.startswith("WORKLOADMANAGER_")}
        self._environment = inherited | _VARIABLES
        self.program = self._choose_program()
        self._is_podman = self._ask(self.program, "--version").startswith("podman")  # also under the name docker

    def _choose_program(self) -> str:
        named = os.environ.get(BUILDER, "").strip().lower()
        if named and named not in _PROGRAMS:
            raise InputError("must be docker or podman", path=BUILDER)
        candidates = [named] if named else _PROGRAMS
        failures = []
        for program in filter(shutil.which, candidates):
            try:
                self._ask(program, "version")
            except Unavailable as error:
                failures.append(error.message)
            else:
                return program
        reason = "; ".join(failures) or f"install {' or '.join(candidates)}"
        raise Unavailable(f"this computer cannot build images: {reason}")

    def can_pull(self, image: str, architecture: str) -> bool:
        """Pull an image, and return whether that works."""
        try:
            self._ask(self.program, "pull", *_name_platform(architecture), image.removeprefix(SCHEME), timeout=None)
        except Unavailable:
            return False
        return True

    def provide(self, job: Job, report: Report, *, pull: bool) -> str:
        """Build and push an image, and return its address. ``pull`` asks for the newest base images."""
        output = self._build(job, report, pull=pull)
        (built,) = json.loads(self._ask(self.program, "image", "inspect", job.name))
        foreign = {built["Architecture"], *_FOREIGN_BASE.findall(output)} - {job.architecture}
        if job.architecture and foreign:
            reason = f"{job.service} is built on an image for {min(foreign)}, but its node has {job.architecture}"
            raise Conflict(f"{reason}; use a base image for linux/{job.architecture}")
        name = name_image(job.repository, job.fingerprint, built["Id"])
        self._ask(self.program, "tag", job.name, name)
        self._ask(self.program, "rmi", job.name)
        digest = self._push(job, name, report)
        is_same = find_repository(job.running) == job.repository and job.running.endswith(f"@{digest}")
        if is_same and read_fingerprint(job.running):  # a file has changed that the Dockerfile does not copy
            return job.running
        return f"{SCHEME}{name}@{digest}"

    def _build(self, job: Job, report: Report, *, pull: bool) -> str:
        build = job.context.build
        arguments = ["build", f"--tag={job.name}", f"--file={job.context.dockerfile}"]
        arguments += [f"--build-arg={name}={value}" for name, value in build.args.items()]
        arguments += _name_platform(job.architecture)
        if build.target:
            arguments.append(f"--target={build.target}")
        if self._is_podman:
            arguments.append("--format=docker")  # the OCI format drops HEALTHCHECK and SHELL
        if pull:
            arguments.append("--pull=always" if self._is_podman else "--pull")
        return self._run(job, report, *arguments, str(job.context.folder))

    def _push(self, job: Job, name: str, report: Report) -> str:
        """Push an image, and return the digest that it has at the registry."""
        if self._is_podman:
            with TemporaryDirectory() as folder:
                file = Path(folder, "digest")
                self._run(job, report, "push", f"--digestfile={file}", name)
                return file.read_text(encoding="ascii").strip()
        found = _DIGEST.search(self._run(job, report, "push", name))
        if found is None:
            raise Unavailable(f"docker does not tell the digest of {name}; give --image {job.service}={name}")
        return found[1]

    def _run(self, job: Job, report: Report, verb: str, *arguments: str) -> str:
        """Run a build or a push, report its output as it comes, and return it."""
        lines = list[str]()
        with subprocess.Popen(  # noqa: S603 - no shell
            [self.program, verb, *arguments],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=self._environment,
            errors="replace",
        ) as process:
            for line in filter(None, map(_strip_line, process.stdout or ())):
                lines.append(line)
                report(line)
        output = "\n".join(lines)
        if process.returncode:
            reasons = [line for line in lines if line.lower().startswith("error")] or lines
            reason = reasons[-1] if reasons else f"{self.program} ended with status {process.returncode}"
            error = Conflict(f"the {verb} of {job.service} has failed, so nothing is signed: {printable(reason)}")
            if verb == "push" and _DENIED.search(output):
                error.add_note(f"Log in, with a token that can push: {self.program} login {registry_of(job.name)}")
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
