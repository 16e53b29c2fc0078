"""Creates, starts and removes containers with podman.

A container is created anew for each start, so podman's state counts for nothing. What lasts is on the container's disk:
podman's overlay keeps its upper layer there, which also gives the root file system its size.
"""

import os
import select
import shutil
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from ..rules import WorkloadOptions
from . import _kept as kept
from ._arguments import (
    environment_of,
    isolation_arguments,
    limit_arguments,
    mount_arguments,
    program_arguments,
    tmpfs_owners,
    write_files,
)
from ._podman import SINCE_LABEL, ContainerState, Podman
from ._process import short_hash
from ._volumes import COPY_TIMEOUT, fill_volume, is_empty, make_folder, open_folder
from ._workload import Image, LocalWorkload, Record

_STOP_TIMEOUT = 10  # seconds that a program has to end after its stop signal
_CLEANUP_TIMEOUT = 10.0  # seconds that conmon has to tidy up after it
_IDLE = "-idle"  # ends the name of a container that is created only for its root file system
_MAX_LINE = 60_000  # bytes in a line of an env file
_NOTHING_OF_THE_MACHINE = (
    *("--pull", "never", "--http-proxy=false", "--no-hosts", "--unsetenv-all", "--sdnotify", "ignore"),
    *("--systemd", "false", "--image-volume", "ignore", "--no-healthcheck"),
)
"""Nothing of the machine reaches a container, and podman adds nothing of its own."""


@dataclass(frozen=True, slots=True)
class Containers:
    """The containers in the node's storage."""

    podman: Podman
    _unseal: Callable[[str], str]  # decrypts a secret that was sealed to the node's key

    def prepare(
        self,
        workload: LocalWorkload,
        options: WorkloadOptions,
        record: Record,
        image: Image,
        *,
        disk: Path,
        volumes: Mapping[str, Path],
        log_file: Path,
    ) -> ContainerState:
        """Create a container with its namespaces. Its program waits for `start`. ``volumes`` are by mount point."""
        disk.chmod(0o711)
        secrets = self._secrets(workload)
        places = kept.make_places(disk, kept.unmounted_volumes(workload, image) if record.keeps_folders else [])
        arguments = [*limit_arguments(workload), *program_arguments(workload, options, image)]
        arguments += mount_arguments({**write_files(workload, options, disk), **places, **volumes})
        self.create(workload, [*arguments, "--", image.id], environment_of(workload, image, secrets), log_file)
        self._move_upper_layer(workload, workload.name)
        if not record.is_prepared:
            self._prepare_folders(workload, options, image, volumes, places)
        self.podman("--default-mounts-file", os.devnull, "init", workload.name)
        state = self.podman.state(workload.name)
        root = Path(f"/proc/{state.pid}/root")
        if os.statvfs(root).f_blocks != os.statvfs(disk).f_blocks:
            raise RuntimeError("the podman of this node cannot limit the size of its root file system")
        for stream in (1, 2):  # the pipes belong to root of the machine, so /dev/stdout could not be opened
            Path(f"/proc/{state.pid}/fd/{stream}").chmod(0o666)
        for path, user, group in tmpfs_owners(options):
            with open_folder(root, path) as folder:
                os.chown(folder, workload.uid_base + user, workload.uid_base + group)
        return state

    def create(
        self, workload: LocalWorkload, arguments: Sequence[object], environment: Mapping[str, str], log_file: Path
    ) -> None:
        """Run ``podman create``. Variables are no arguments, because every user of this machine can read those."""
        lines, secrets = [], list[object]()
        for name, value in environment.items():
            line = f"{name}={value}"
            if "\n" not in line and "\r" not in line and line[0] not in "# \t" and len(line.encode()) < _MAX_LINE:
                lines.append(f"{line}\n")
            elif value:  # an env file cannot have it
                which = (name, workload.since) if workload.since else (name,)
                secret = f"{workload.name}.{short_hash(*which)}"  # podman takes no long names
                with suppress(RuntimeError):  # an earlier start has made it
                    self.podman("secret", "create", secret, "-", stdin=value)
                secrets += ["--secret", f"{secret},type=env,target={name}"]
        logs = ("--log-driver", "k8s-file", "--log-opt", f"path={log_file}", "--log-opt", "max-size=10mb")
        variables = ("--env-file", "/dev/stdin", *secrets)
        names = ("--name", workload.name, "--label", f"{SINCE_LABEL}={workload.since}")
        argv = ("create", *names, *_NOTHING_OF_THE_MACHINE, *logs, *variables, *arguments)
        self.podman(*argv, stdin="".join(lines))

    def start(self, workload: LocalWorkload) -> None:
        self.podman("start", workload.name)

    def rehearse(self, workload: LocalWorkload, options: WorkloadOptions, image: Image, *, is_new: bool) -> None:
        """Find mistakes of a version early, and let podman do its slow work on an image that is new to a customer."""
        self._secrets(workload)
        list(program_arguments(workload, options, image))
        if is_new:
            self._create_idle(f"{workload.name}{_IDLE}", workload, image)
            self.end_rehearsal(workload)

    def end_rehearsal(self, workload: LocalWorkload) -> None:
        self.podman.slowly("rm", "--force", "--ignore", f"{workload.name}{_IDLE}")

    def keep_folders(self, workload: LocalWorkload, image: Image, disk: Path) -> None:
        """Copy the ``VOLUME`` folders out of the root of a container that has stopped."""
        name = f"{workload.name}{_IDLE}"
        kept.remove_places(disk)  # of an attempt after which it has run again
        self._create_idle(name, workload, image)
        try:
            self._move_upper_layer(workload, name)
            with self._mounted(name) as root:
                for mountpoint, place in kept.make_places(disk, list(image.volumes)).items():
                    kept.fill(place, root, mountpoint, workload.uid_base)
        except RuntimeError:
            kept.remove_places(disk)
            raise
        finally:
            self.end_rehearsal(workload)

    def _secret(self, name: str, sealed: str) -> str:
        try:
            value = self._unseal(sealed) if sealed else ""
        except Exception as error:
            raise RuntimeError(f"its secret {name} is not sealed to this node") from error
        if "\0" in value:
            raise RuntimeError(f"its secret {name} has a zero byte, which no variable can have")
        return value

    def _secrets(self, workload: LocalWorkload) -> dict[str, str]:
        return {name: self._secret(name, sealed) for name, sealed in workload.spec["secret_environment"].items()}

    def _create_idle(self, name: str, workload: LocalWorkload, image: Image) -> None:
        """Create a container that is never started."""
        arguments = (*_NOTHING_OF_THE_MACHINE, *isolation_arguments(workload), "--entrypoint", "none")
        self.podman.slowly("create", "--replace", "--name", name, *arguments, "--", image.id, timeout=COPY_TIMEOUT)

    @contextmanager
    def _mounted(self, name: str) -> Iterator[Path]:
        root = Path(self.podman("mount", name).strip())
        try:
            yield root
        finally:
            self.podman("unmount", name)

    def _move_upper_layer(self, workload: LocalWorkload, name: str) -> None:
        """Replace the folders of a container's overlay with links to its disk, which ``podman rm`` does not follow."""
        layer = self.podman.state(name).layer
        for kind, folder in workload.root_folders.items():
            if not folder.exists():
                folder.mkdir()
                folder.chmod(0o755)
            os.chown(folder, workload.uid_base, workload.uid_base)
            shutil.rmtree(layer[kind])
            Path(layer[kind]).symlink_to(folder)

    def _prepare_folders(
        self,
        workload: LocalWorkload,
        options: WorkloadOptions,
        image: Image,
        volumes: Mapping[str, Path],
        places: Mapping[str, Path],
    ) -> None:
        """Do what Docker does for a new container: fill its empty volumes, and create its working folder."""
        empty = {mountpoint: volume for mountpoint, volume in volumes.items() if is_empty(volume)}
        new = {mountpoint: place for mountpoint, place in places.items() if not kept.is_filled(place)}
        if not empty and not new and not options.working_dir:
            return
        is_root = (options.user or image.user).partition(":")[0] in ("", "0", "root")
        with self._mounted(workload.name) as root:
            for mountpoint, volume in empty.items():
                before = kept.place_of(workload.folder / "disk", mountpoint)  # an earlier version had no volume here
                source = (before, "/") if kept.is_filled(before) else (root, mountpoint)
                fill_volume(volume, *source, keeps_open_for=None if is_root else workload.uid_base)
            for mountpoint, place in new.items():
                kept.fill(place, root, mountpoint, workload.uid_base)
            if options.working_dir:
                make_folder(root, options.working_dir, workload.uid_base)


def remove_container(podman: Podman, name: str, state: ContainerState, *, is_replaced: bool = False) -> None:
    """Stop a container with its stop signal, and remove it from podman. Its disk stays."""
    if not state.status:
        return
    try:
        conmon = os.pidfd_open(state.conmon_pid) if state.is_running and not is_replaced else None
    except OSError:  # it has ended
        conmon = None
    try:
        podman.slowly("rm", "--force", "--ignore", "--time", _STOP_TIMEOUT if state.is_running else 0, name)
        if conmon is not None:  # it runs podman once more, which would create a storage that was just removed
            poll = select.poll()
            poll.register(conmon, select.POLLIN)
            poll.poll(_CLEANUP_TIMEOUT * 1000)
    finally:
        if conmon is not None:
            os.close(conmon)


def remove_secrets(podman: Podman, name: str) -> None:
    secrets = [each for each in podman("secret", "ls", "--format", "{{.Name}}").split() if each.startswith(f"{name}.")]
    if secrets:
        podman("secret", "rm", *secrets)
