"""Reads the containers of Docker or podman, and the files in their mounts. No command here changes anything."""

import os
import posixpath
import re
import shutil
import socket
import stat
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cached_property
from pathlib import Path
from tempfile import TemporaryFile
from typing import Any

import msgspec

from ...errors import Conflict, Unavailable, printable
from ._tar_streams import iter_members, require_end

_PROGRAMS = ("docker", "podman")
_TIMEOUT = 120  # seconds for a command that moves no data
_CHUNK = 2**20  # bytes
_ANONYMOUS = re.compile("[0-9a-f]{64}")  # the name of a volume that has none in the file
_NO_SUCH_FILE = re.compile("No such container:path|Could not find the file|could not be found on container")
_LABEL = "com.docker.compose."
_BUILT_IN_NETWORKS = frozenset({"bridge", "host", "none", "podman", "pasta", "slirp4netns"})
_NEW = ("created", "configured")
_AT_REST = (*_NEW, "exited", "stopped", "dead")


class DockerMount(msgspec.Struct, rename="pascal"):
    """A volume or bind mount of a container, parsed from the output of ``docker inspect``."""

    type: str
    destination: str
    source: str = ""  # its path on the host
    name: str = ""  # of a volume
    is_writable: bool = msgspec.field(default=True, name="RW")

    @property
    def is_anonymous(self) -> bool:
        """Whether it is a volume without a name."""
        return bool(_ANONYMOUS.fullmatch(self.name))

    @property
    def label(self) -> str:
        """What a plan calls it."""
        return printable(f"volume {self.name}" if self.name else self.source)


class _State(msgspec.Struct, rename="pascal"):
    """The state of a container in the output of ``docker inspect``."""

    status: str
    started_at: str = ""


class _Config(msgspec.Struct, rename="pascal"):
    """The settings of a container in the output of ``docker inspect``."""

    labels: dict[str, str] | None = None


class _NetworkSettings(msgspec.Struct, rename="pascal"):
    """The networks of a container in the output of ``docker inspect``."""

    networks: dict[str, Any] | None = None


class DockerContainer(msgspec.Struct, rename="pascal"):
    """A Docker or podman container, parsed from the output of ``docker inspect``."""

    id: str
    name: str
    image: str  # its id
    state: _State
    config: _Config
    mounts: list[DockerMount] = []
    host_config: dict[str, Any] = {}
    network_settings: _NetworkSettings | None = None

    def __post_init__(self) -> None:
        """Spell names and paths in one way."""
        self.name = printable(self.name.removeprefix("/"))
        self.mounts = [mount for mount in self.mounts if mount.type != "tmpfs"]
        for mount in self.mounts:
            mount.destination = posixpath.normpath(mount.destination)

    def get_label(self, name: str) -> str:
        """Return one of Compose's labels, such as ``project``; empty if it lacks that."""
        return (self.config.labels or {}).get(f"{_LABEL}{name}", "")

    @property
    def networks(self) -> set[str]:
        """The networks in which others find it by name. Unlike a network, it lists them also while it is stopped."""
        listed = self.network_settings.networks if self.network_settings else None
        return set(listed or ()) - _BUILT_IN_NETWORKS

    @property
    def runs(self) -> bool:
        """Whether it runs, is paused, or is about to restart."""
        return self.state.status not in _AT_REST

    @property
    def is_new(self) -> bool:
        """Whether it has never run."""
        return self.state.status in _NEW

    @property
    def starts_at_boot(self) -> bool:
        """Whether the next boot starts it, even if it has been stopped."""
        return bool((self.host_config.get("RestartPolicy") or {}).get("Name") == "always")


class _Image(msgspec.Struct, rename="pascal"):
    """An image in the output of ``docker inspect``."""

    repo_digests: list[str] | None = None


class _Volume(msgspec.Struct, rename="pascal"):
    """A volume in the output of ``docker inspect``."""

    driver: str = "local"
    options: dict[str, str] | None = None


class ContainerEngine:
    """A read-only wrapper of the ``docker`` or ``podman`` command, to inspect containers and read their mounts.

    Docker or podman. ``DOCKER_HOST`` can name a Docker on another computer.
    """

    def __init__(self, program: str) -> None:
        self.program = program
        self.is_podman = self._ask("--version").startswith(b"podman")  # also under the name docker

    def list_containers(self) -> list[DockerContainer]:
        """Return all its containers."""
        ids = self._ask("ps", "--all", "--quiet", "--no-trunc").decode().split()
        return self._read(list[DockerContainer], "container", "inspect", *ids) if ids else []

    def list_image_names(self, container: DockerContainer) -> list[str]:
        """Return the image of a container as ``NAME@DIGEST``, for each registry that it came from."""
        with suppress(Unavailable):  # containerd's image store can drop an image when its tag moves
            (image,) = self._read(list[_Image], "image", "inspect", container.image)
            return image.repo_digests or []
        return []

    def describe_disabling(self, names: str) -> str:
        """Return how to keep some containers from starting at the next boot."""
        if self.is_podman:
            return f"Once the app runs, remove them: {self.program} rm {names}"
        return f"To prevent that, run: {self.program} update --restart no {names}"

    def find_local_folder(self, mount: DockerMount) -> Path | None:
        """Return where this computer has the files of a mount, with the owners that would arrive. None if nowhere."""
        with suppress(Conflict):
            if self._is_local and not self._is_rootless:
                return Path(self._find_folder(mount))
        return None

    @cached_property
    def _is_local(self) -> bool:
        if self.is_podman:
            return self._tell("Host.ServiceIsRemote") != "true"
        return self._tell("Name") == socket.gethostname()

    @cached_property
    def _is_rootless(self) -> bool:
        if self.is_podman:
            return self._tell("Host.Security.Rootless") == "true"
        return "rootless" in self._tell("SecurityOptions")

    def _tell(self, field: str) -> str:
        """Return a field of ``info``."""
        return self._ask("info", "--format", f"{{{{.{field}}}}}").decode(errors="replace").strip()

    def is_file(self, container: DockerContainer, mount: DockerMount) -> bool | None:
        """Return whether a mount is a single file; None if that cannot be told."""
        if mount.name:
            return False
        if self._is_local:
            with suppress(OSError):  # Docker can enter folders that this user cannot
                return stat.S_ISREG(Path(mount.source).stat().st_mode)
        with suppress(Unavailable), open_archive(self.build_reader(container, mount, is_file=True)) as chunks:
            names = {posixpath.basename(path) for path in (mount.source, mount.destination)}
            return next((member.isfile() and member.name in names for member in iter_members(chunks)), None)
        return None

    def build_reader(self, container: DockerContainer, mount: DockerMount, *, is_file: bool) -> list[str]:
        """Return the command that prints a mounted folder or file as tar, with the owners that its container sees."""
        if not self.is_podman:
            self._require_folder(mount)
            source = f"{container.id}:{mount.destination}"
            return [self.program, "cp", *(("--follow-link", source) if is_file else (f"{source}/.",)), "-"]
        # podman cp would give all files to one user.
        if not self._is_local:
            raise Conflict("a podman on another machine does not tell the owners of files; run this command there")
        if container.host_config.get("IDMappings"):
            advice = "deploy without --from-docker, and bring its data with cp"
            raise Conflict(f"{container.name} has user ids of its own, so its files would get wrong owners; {advice}")
        folder = self._find_folder(mount)
        tar = ["tar", "--create", "--numeric-owner", "--sparse", "--file=-"]
        if is_file:
            parent, name = os.path.split(os.path.realpath(folder))
            tar += [f"--directory={parent}", "--no-recursion", "--no-unquote", "--", name]
        else:
            tar += [f"--directory={folder}", "."]
        return [self.program, "unshare", *tar] if self._is_rootless else tar

    def build_file_reader(self, container: DockerContainer, path: str) -> list[str]:
        """Return the command that prints any file of a container as tar. Only Docker tells its true owner."""
        return [self.program, "cp", f"{container.id}:{path}", "-"]

    def read_last_write(self, container: DockerContainer, path: str) -> float | None:
        """Return when a file of a container was last written to; None unless it is a plain one with content."""
        try:
            with open_archive(self.build_file_reader(container, path)) as chunks:
                member = next(iter_members(chunks), None)
        except Unavailable as error:
            if _NO_SUCH_FILE.search(error.message):
                return None
            raise
        if member and member.name == posixpath.basename(path) and member.isfile() and member.size:
            return member.mtime
        return None

    def _require_folder(self, mount: DockerMount) -> None:
        """Refuse a mounted folder of this computer that is gone. Docker would create an empty one, and copy that."""
        if not mount.name and _is_gone(Path(mount.source)) and self._is_local:
            raise Conflict(f"{mount.label} is gone, so it would arrive empty; put it back, or create it")

    def _find_folder(self, mount: DockerMount) -> str:
        """Return where the files of a mount are. A volume's device is mounted only while a container runs."""
        if not mount.name:
            return mount.source
        (volume,) = self._read(list[_Volume], "volume", "inspect", mount.name)
        options = volume.options or {}
        if volume.driver == "local" and options.get("device") in (None, "tmpfs"):
            return mount.source
        if "device" in options and {"bind", "rbind"} & {options.get("type"), *options.get("o", "").split(",")}:
            return options["device"]
        if not os.path.ismount(mount.source):
            error = Conflict(f"{mount.label} is not mounted, so it would arrive empty")
            error.add_note(f"Next: {self.program} volume mount {printable(mount.name)}")
            raise error
        return mount.source

    def _read[Answer](self, kind: type[Answer], *arguments: str) -> Answer:
        try:
            return msgspec.json.decode(self._ask(*arguments), type=kind)
        except ValueError as error:
            raise Unavailable(f"the answer of {self.program} cannot be read: {error}") from error

    def _ask(self, *arguments: str) -> bytes:
        command = [self.program, *arguments]
        try:
            done = subprocess.run(  # noqa: S603 - no shell
                command, stdin=subprocess.DEVNULL, capture_output=True, env=_variables(), timeout=_TIMEOUT, check=False
            )
        except (OSError, subprocess.TimeoutExpired) as error:
            raise Unavailable(f"{self.program} does not answer") from error
        if done.returncode:
            raise _quote_failure(self.program, done.stderr)
        return done.stdout


def list_programs() -> list[str]:
    """Return those of docker and podman that are installed."""
    return list(filter(shutil.which, _PROGRAMS))


@contextmanager
def open_archive(command: list[str]) -> Iterator[Iterator[bytes]]:
    """Run a command of `ContainerEngine.build_reader`, and yield its output.

    That raises at its end, unless it is whole.
    """
    with TemporaryFile() as errors:
        process = subprocess.Popen(  # noqa: S603 - no shell
            command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, env=_variables()
        )

        def read() -> Iterator[bytes]:
            while process.stdout and (chunk := process.stdout.read(_CHUNK)):
                yield chunk
            if process.wait():
                errors.seek(0)
                raise _quote_failure(command[0], errors.read())

        with process:
            try:
                yield require_end(read(), Unavailable(f"the archive from {command[0]} is cut off"))
            finally:
                process.kill()


def _is_gone(path: Path) -> bool:
    try:
        path.stat()
    except OSError as error:  # Docker can enter folders that this user cannot
        return isinstance(error, FileNotFoundError)
    return False


def _variables() -> dict[str, str]:
    """Return the environment without the customer's key and passphrase."""
    return {name: text for name, text in os.environ.items() if not name.startswith("WORKLOADMANAGER_")}


def _quote_failure(program: str, stderr: bytes) -> Unavailable:
    words = " ".join(stderr.decode(errors="replace").split())
    return Unavailable(f'{program} says "{printable(words)}"' if words else f"{program} has ended early")
