"""Runs containers with podman, each with users of its customer and a root file system of a fixed size."""

import json
import os
import shlex
import shutil
import signal
import stat
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from ipaddress import ip_address
from pathlib import Path
from secrets import token_hex
from typing import Any, cast

from ..rules import container_room
from ._images import Images
from ._logs import Logs
from ._networks import Networks, Space
from ._programs import QUICK, Podman, run, short
from ._unit import USERS, Unit, make_disk, remove_disk, unmount

_PROCESSES = 4096  # the most that a container can have
_PATIENCE = 10  # seconds that a program has to end
_KILLED = 137  # the exit status of a program that was killed
_ZDB_MODES = {0: "seq", 1: "user"}  # the numbers of the model
_ZDB_FILE = 2**25  # bytes: 0-db takes the room of a whole file at once
_ZDB_ATTEMPTS = 100  # to reach one that has just started
_WHOLE = ("", "running", "exited", "stopped")
"""The states of a container, or of none, that no killed agent left in the middle of its start."""


@dataclass(slots=True)
class Containers:
    _names: Path  # the file that says where containers ask for names
    _podman: Podman
    _images: Images
    _networks: Networks
    _logs: Logs
    _unseal: Callable[[str], str]  # decrypts what was sealed for the node
    _root_size: str  # the size of their root file systems, such as ``2G``
    _processes: dict[str, int] = field(default_factory=dict)  # their first processes, as descriptors

    def run(self, unit: Unit, mounts: Mapping[str, Path]) -> Mapping[str, object]:
        """Make what is missing of a container, start it, and return its addresses. Disks are by their folders in it."""
        space = self._space_of(unit)
        image = self._images.use(unit)
        state = self._state_of(unit.name)
        if state["Status"] not in _WHOLE:
            self.stop(unit)
            state = self._state_of(unit.name)
        if state["Status"] != "running":
            root = self._mount_root(unit, image)
            if not state["Status"]:
                about = self._images.about(image)
                _make_folder(root, about.get("WorkingDir", ""), unit.first_user)
                options = [*self._limits(unit), *self._settings(unit, about), *_volumes(mounts)]
                options += ["--volume", f"{self._names}:/etc/resolv.conf:ro", *self._log_options(unit, space)]
                command = _command_of(unit.content["entrypoint"], about)
                self._create(unit, [*options, "--rootfs", "--", root, *command], unit.content["secret_environment"])
            self._podman("init", unit.name)
            state = self._state_of(unit.name)
        addresses = self._connect(unit, space, state["Pid"]) if space else {}
        if state["Status"] != "running":
            self._podman("start", unit.name)
        return {"id": unit.gwid, "ipv4": "", "ipv6": "", **addresses}

    def run_zdb(self, unit: Unit, space: Space, image: str) -> Mapping[str, object]:
        """Make what is missing of a 0-db, start it, and return where it answers: at the address of the node."""
        import redis
        from redis.backoff import ConstantBackoff
        from redis.retry import Retry

        user = unit.first_user // 2  # in a network that exists, a container has no users of its own
        disk = make_disk(unit.folder, f"{unit.content['size']}G", user)
        reservation, number = map(int, unit.gwid.split("-"))
        port, ready = 10_000 + (31 * reservation + number) % 20_000, disk / "ready"
        if not ready.exists() or self.problem_of(unit):
            self.stop(unit)  # it could be in a network that is gone
            disk.chmod(0o700)
            admin = token_hex(16)  # all users of the machine can read it, but reach neither socket nor port
            options = ["--network", f"ns:/run/netns/{space.name}", "--user", f"{user}:{user}"]
            options += ["--cap-drop", "all", "--read-only", "--oom-score-adj", "1000", "--volume", f"{disk}:/data"]
            command = ["--data", "/data/data", "--index", "/data/index", "--listen", space.address, "--port", port]
            command += ["--socket", "/data/admin", "--dualnet", "--admin", admin, "--protect", "--datasize", _ZDB_FILE]
            if not ready.exists():  # a namespace can be there without its password
                for part in ("data", "index"):
                    shutil.rmtree(disk / part, ignore_errors=True)
            self._create(unit, [*options, *self._log_options(unit, space), "--", image, *command], {})
            self._podman("start", unit.name)
        if not ready.exists():
            patience = Retry(ConstantBackoff(0.05), _ZDB_ATTEMPTS, (OSError, redis.ConnectionError))  # until it listens
            mode, password = unit.content["mode"], unit.content["password"]
            settings = {"mode": _ZDB_MODES.get(mode, mode), "maxsize": unit.content["size"] * 2**30}
            settings |= {"public": int(unit.content["public"])}
            settings |= {"password": self._unseal(password)} if password else {}
            with redis.Redis(unix_socket_path=f"{disk}/admin", protocol=2, retry=patience) as db:
                db.execute_command("AUTH", admin)
                db.execute_command("NSNEW", unit.gwid)
                for setting in settings.items():
                    db.execute_command("NSSET", unit.gwid, *setting)
            ready.touch()
        return {"Namespace": unit.gwid, "IP": space.address, "Port": port}

    def stop(self, unit: Unit) -> None:
        """Stop a container, and remove it without its data. Idempotent."""
        self._forget(unit.name)
        self._podman("rm", "--force", "--ignore", "--time", _PATIENCE, unit.name)
        self._remove_secrets(unit)

    def stop_users_of(self, disk: Path) -> None:
        """Stop and remove the containers that mount a disk."""
        for name in self._podman("ps", "--all", "--filter", f"volume={disk}", "--format", "{{.Names}}").split():
            self._podman("rm", "--force", "--ignore", "--time", _PATIENCE, name)

    def remove(self, unit: Unit) -> None:
        """Stop and remove a container with its root file system. Idempotent."""
        self.stop(unit)
        self._networks.unpublish(unit.name)
        self._logs.remove(unit.gwid)
        remove_disk(unit.folder)

    def has_process(self, unit: Unit) -> bool:
        """Return whether the program of a container is known to run. This takes no time."""
        if "flist" in unit.content:
            self._images.use(unit)
        with suppress(KeyError, ProcessLookupError):
            signal.pidfd_send_signal(self._processes[unit.name], 0)  # no signal: this asks whether the process lives
            return True
        return False

    def is_connected(self, unit: Unit) -> bool:
        """Return whether a container has its network, if it needs one."""
        space = self._space_of(unit)
        return space is None or space.has(unit.cable)

    def problem_of(self, unit: Unit) -> str:
        """Return why the program of a container does not run, or an empty text. It asks podman."""
        self._forget(unit.name)
        state = self._state_of(unit.name)
        if state["Status"] == "running":
            with suppress(ProcessLookupError):
                self._processes[unit.name] = os.pidfd_open(state["Pid"])
                return ""
        if state["Status"] not in ("exited", "stopped", "running"):
            return "its container is not there"
        why = f"it ended with code {state['ExitCode']}"
        if state["OOMKilled"]:
            why = "it ran out of memory"
        elif state["ExitCode"] == _KILLED:  # not every podman knows the reason
            why += ": it was killed, probably because it ran out of memory"
        last = self._logs.last(unit.gwid)
        return f"{why}; its last output: {last}" if last else why

    def _create(self, unit: Unit, words: Sequence[object], secrets: Mapping[str, str]) -> None:
        """Create a container. Secrets are no arguments, because every user of this machine can read those."""
        self._remove_secrets(unit)
        options: list[object] = []
        for variable, sealed in secrets.items():
            name = f"{unit.name}.{short(variable)}"  # podman takes no long names
            self._podman("secret", "create", name, "-", text=self._unseal(sealed))
            options += ["--secret", f"{name},type=env,target={variable}"]
        self._podman("create", "--name", unit.name, *options, *words)

    def _log_options(self, unit: Unit, space: Space | None) -> list[object]:
        """Return the options that keep the last 10 MB of the output of a container."""
        path = self._logs.path(space.name if space else "", unit.gwid)
        return ["--log-driver", "k8s-file", "--log-opt", f"path={path}", "--log-opt", "max-size=10mb"]

    def _space_of(self, unit: Unit) -> Space | None:
        connections = unit.content.get("network_connection", ())
        return self._networks.find(unit.user, connections[0]["network_id"]) if connections else None

    def _connect(self, unit: Unit, space: Space, pid: int) -> dict[str, str]:
        (connection, *_) = unit.content["network_connection"]
        address = connection["ipaddress"]
        self._networks.connect(space, pid, unit.cable, address)
        addresses = {f"ipv{ip_address(address).version}": address}
        if connection["public_ip6"]:
            addresses["public_ip6"] = self._networks.publish(space, pid, unit.name)
        return addresses

    def _state_of(self, name: str) -> dict[str, Any]:
        """Return the state of a container, as podman tells it. If there is none, its status is empty."""
        try:
            told = self._podman("container", "inspect", "--format", "{{json .State}}", name, seconds=QUICK)
        except RuntimeError:
            return {"Status": ""}
        return cast("dict[str, Any]", json.loads(told))

    @staticmethod
    def _limits(unit: Unit) -> Iterator[object]:
        """Yield the options that limit what a container can use, and what it can do."""
        capacity, users = container_room(unit.content["capacity"]), f"0:{unit.first_user}:{USERS}"
        memory = f"{capacity.memory}m"
        yield from ("--cpus", capacity.cpu, "--memory", memory, "--memory-swap", memory)
        yield from ("--pids-limit", _PROCESSES, "--uidmap", users, "--gidmap", users)
        yield from ("--security-opt", "no-new-privileges", "--network", "none")

    @staticmethod
    def _settings(unit: Unit, image: Mapping[str, Any]) -> Iterator[object]:
        """Yield the options that the image and the order ask for."""
        yield from ("--init", "--hostname", f"workload-{unit.gwid}")
        for option, name in (("--workdir", "WorkingDir"), ("--user", "User"), ("--stop-signal", "StopSignal")):
            yield from (option, image[name]) if image.get(name) else ()
        for variable in (*(image.get("Env") or ()), *map("=".join, unit.content["environment"].items())):
            yield from ("--env", variable)

    def _mount_root(self, unit: Unit, image: str) -> Path:
        """Mount the root file system: the files of the image, and all changes on a disk of a fixed size."""
        disk, root = make_disk(unit.folder, self._root_size, unit.first_user), unit.folder / "root"
        for place in (root, disk / "changes", disk / "work"):
            place.mkdir(exist_ok=True)
        unmount(root)  # the image can be another copy by now
        layers = f"lowerdir={self._images.files(image)},upperdir={disk}/changes,workdir={disk}/work"
        run("mount", "-t", "overlay", "-o", f"{layers},metacopy=on,nodev,nosuid", "overlay", root)
        if not (disk / "given").exists():
            _give_away(root, unit.first_user)
            (disk / "given").touch()
        return root

    def _remove_secrets(self, unit: Unit) -> None:
        if unit.content.get("secret_environment"):
            names = self._podman("secret", "ls", "--format", "{{.Name}}").split()
            for name in (name for name in names if name.startswith(f"{unit.name}.")):
                self._podman("secret", "rm", name)

    def _forget(self, name: str) -> None:
        if name in self._processes:
            os.close(self._processes.pop(name))


def _volumes(mounts: Mapping[str, Path]) -> Iterator[object]:
    for place, disk in mounts.items():
        if ":" in place or "," in place:  # podman would read options behind them
            raise RuntimeError(f"{place} cannot be the folder of a disk on this node: it contains a colon or a comma")
        yield from ("--volume", f"{disk}:{place}")


def _command_of(entrypoint: str, image: Mapping[str, Any]) -> list[str]:
    """Return the words of the ordered entry point, or else what the image runs."""
    try:
        return shlex.split(entrypoint) or [*(image.get("Entrypoint") or ()), *(image.get("Cmd") or ())]
    except ValueError as error:
        raise RuntimeError(f"its entry point is not a command: {error}") from error


def _make_folder(root: Path, name: str, owner: int) -> None:
    """Make the working folder of an image if it is missing, unless a link leads out of the root file system."""
    place = (root / name.lstrip("/")).resolve()
    if place.is_relative_to(root.resolve()) and not place.exists():
        place.mkdir(parents=True)
        os.chown(place, owner, owner)


def _give_away(root: Path, first: int) -> None:
    """Give all files to the users of a customer. Idempotent. This changes only their entries, not their content."""
    pending = [root]
    while pending:
        place = pending.pop()
        facts = place.lstat()
        if facts.st_uid < USERS:
            os.lchown(place, first + facts.st_uid, first + facts.st_gid % USERS)
        if stat.S_ISDIR(facts.st_mode):
            pending += place.iterdir()
