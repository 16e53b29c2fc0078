"""Computers with podman, and computers that run ``workloadmanager node run``.

``TEST_PODMAN=FOLDER`` takes podman, conmon and runc from ``FOLDER/bin``, such as conda-forge's.
"""

import fcntl
import json
import os
import re
import resource
import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from workloadmanager.signing import Key

from ..waiting import TIMEOUT, until
from .forks import COMMAND, start_command
from .hosts import HOME, NEAR, Host, run
from .registries import REGISTRIES_CONF

PROGRAMS = ("podman", "wg", "nft", "ip", "nsenter", "unshare", "busybox", "curl", "docker-registry")
OTHER_PODMAN = os.environ.get("TEST_PODMAN", "")

_OWN_PROCESS = re.compile(r"sh -ec |cat$|ps |busybox httpd |.*( node run |/fork_server\.py$|\.node\.ssh\._listener )")
_FITHAW = 0xC0045878
_DPKG_LISTS = Path("/var/lib/dpkg")
"""``podman info`` lets dpkg search these again and again, only to name the packages of its programs."""
_SET_UP_PODMAN = """
mkdir -p /etc/containers /var/lib/containers
mount --bind etc-containers /etc/containers
mount --bind var-containers /var/lib/containers
"""


def missing():
    """Why this machine cannot run real nodes, or an empty text."""
    if os.geteuid():
        return "real nodes need root"
    lacking = [name for name in PROGRAMS if not shutil.which(name)]
    if not (Path("/sys/module/wireguard").exists() or shutil.which("wireguard-go")):
        lacking.append("wireguard-go")
    if "busybox" not in lacking and "libc" in run("ldd", shutil.which("busybox"), check=False):
        lacking.append("busybox-static")  # the image has no libraries
    return f"real nodes need {', '.join(lacking)}" if lacking else ""


def containers_conf(**engine):
    """The settings with which podman works on this machine without systemd, and more of its table ``engine``."""
    engine |= {"events_logger": "file", "cgroup_manager": "cgroupfs"}
    if not Path("/sys/fs/cgroup/cgroup.controllers").exists() and shutil.which("runc"):
        engine["runtime"] = "runc"  # crun does not know all forms of the first version of cgroups
    if OTHER_PODMAN:
        helpers = [f"{OTHER_PODMAN}/{folder}" for folder in ("lib/podman", "libexec/podman", "bin")]
        engine |= {"runtime": f"{OTHER_PODMAN}/bin/runc", "conmon_path": [f"{OTHER_PODMAN}/bin/conmon"]}
        engine["helper_binaries_dir"] = [*helpers, "/usr/libexec/podman"]
    lines = ["[engine]", *(f"{name} = {json.dumps(value)}" for name, value in engine.items()), "[containers]"]
    if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 2**20:  # in a sandbox, root cannot raise it
        lines.append('default_ulimits = ["nofile=4096:4096", "nproc=4096:4096"]')
    return "".join(f"{line}\n" for line in lines)


def new_keys():
    """A new private key of WireGuard, and its public half."""
    private = run("wg", "genkey")
    return private, run("wg", "pubkey", input=private)


class PodmanHost(Host):
    """A computer whose podman has settings and a storage of its own, at the usual paths."""

    def boot(self):
        """Switch it on."""
        super().boot()
        if not (self.home / "etc-containers").exists():
            self._install_podman()
        self.run("sh", "-ec", _SET_UP_PODMAN)
        if os.environ.get("TEST_SHORTCUTS") and _DPKG_LISTS.exists():
            self.run("mount", "-t", "tmpfs", "-o", "ro", "empty", _DPKG_LISTS)

    def _install_podman(self):
        for name in ("etc-containers", "var-containers", "bin"):
            (self.home / name).mkdir()
        files = {
            "containers.conf": containers_conf(),
            "registries.conf": REGISTRIES_CONF,
            "policy.json": json.dumps({"default": [{"type": "insecureAcceptAnything"}]}),
        }
        for name, text in files.items():
            (self.home / "etc-containers" / name).write_text(text)
        self.environment["PATH"] = f"{self.home}/bin:{Path(sys.executable).parent}:{self.environment['PATH']}"
        if OTHER_PODMAN:
            (self.home / "bin/podman").symlink_to(f"{OTHER_PODMAN}/bin/podman")

    def build(self, name, image, registry):
        """Give its own podman an image as ``localhost/NAME``, as a build does. Return its address for an order."""
        pulled = registry.push("built/image:1", image).removeprefix("docker://")
        for argv in (("pull", "--quiet", pulled), ("tag", pulled, f"localhost/{name}"), ("rmi", pulled)):
            self.run("podman", *argv)
        return f"docker://localhost/{name}"

    def mounts(self, folder):
        """What is mounted in a folder, but for the storage that podman mounts over itself."""
        mountpoints = [line.split()[1] for line in Path(f"/proc/{self.pid}/mounts").read_text().splitlines()]
        return [
            mountpoint
            for mountpoint in mountpoints
            if mountpoint.startswith(f"{folder}/") and not mountpoint.endswith("/overlay")
        ]


class RealNode(PodmanHost):
    """A computer that runs ``workloadmanager node run`` with some options.

    Attributes:
        program: the command ``workloadmanager``.
        folder: the node's folder.
        started_in: the working folder of the agent.
        process: the agent.
        agent_environment: variables that only the agent gets.
        wireguard, port: the keys and the port of its part of the customers' networks.
    """

    def __init__(self, internet, number, *options, network=NEAR):
        super().__init__(internet, number, network)
        self.folder, self.started_in, self.log = self.home / "node", self.home / "shell", self.home / "node.log"
        self.started_in.mkdir()
        self.log.touch()
        address = () if network == HOME else ("--address", self.address)
        self.program, self.options = COMMAND, ["--folder", "../node", *address, *options]
        self.process, self.agent_environment = None, {}
        self.wireguard, self.port = new_keys(), 2000 + number

    def start_agent(self, *options, **how):
        """Start the agent, with more options; ``how`` is for `subprocess.Popen`."""
        words = ("node", "run", *self.options, *options)
        how |= {"cwd": self.started_in, "env": self.environment | self.agent_environment}
        with self.log.open("ab") as log:
            self.process = start_command(self, self.program, words, stdout=log, stderr=subprocess.STDOUT, **how)
        return self

    def kill_agent(self, number=signal.SIGKILL):
        """End the agent."""
        if self.process is not None:
            self.process.send_signal(number)
            self.process.wait(TIMEOUT)
            self.process = None

    def restart_agent(self, *options, **how):
        """Kill the agent, and start it again."""
        self.kill_agent()
        return self.start_agent(*options, **how)

    @contextmanager
    def agent_paused(self):
        """Let the agent do nothing during a ``with`` block."""
        self.process.send_signal(signal.SIGSTOP)
        try:
            yield
        finally:
            self.process.send_signal(signal.SIGCONT)
            os.kill(self.process.pid, signal.SIGCONT)  # nsenter stops when its child does

    @contextmanager
    def shutting_down(self):
        """Let systemd seem to say, during a ``with`` block, that the machine is shutting down."""
        systemctl = self.home / "bin/systemctl"
        systemctl.write_text("#!/bin/sh\necho stopping\n")
        systemctl.chmod(0o755)
        self.run("mkdir", "-p", "/run/systemd/system")
        try:
            yield
        finally:
            self.run("rmdir", "/run/systemd/system")
            systemctl.unlink()

    def reboot(self):
        """Cut the power, and switch it on again, but not its agent. All that was written stays, also without fsync."""
        self._cut_power()
        self.process = None
        until(lambda: not self.disks(), "the release of its disks")
        self.boot()
        return self

    def destroy(self):
        """Cut the power, and lose all that its disk has."""
        self.reboot()
        shutil.rmtree(self.folder)

    def close(self):
        """Switch it off. If the test has failed, pytest shows the log."""
        self.kill_agent()
        if self.path(self.folder / "podman").exists():
            self.podman("rm", "--all", "--force", "--time", "0", check=False)  # their cgroups are this machine's
        sys.stdout.write(self.log.read_text())
        self._cut_power()

    def _cut_power(self):
        """End all processes, and thaw what a backup has frozen. This machine's kernel would keep it frozen."""
        with ExitStack() as stack:
            disks = []
            for folder in filter(Path.is_mount, self.path(self.folder).glob("workloads/*/disk")):
                with suppress(FileNotFoundError):
                    disks.append(os.open(folder, os.O_RDONLY))
                    stack.callback(os.close, disks[-1])

            def thaw_disks():
                has_ended = self._init.poll() is not None
                for disk in disks:
                    with suppress(OSError):  # it is not frozen
                        fcntl.ioctl(disk, _FITHAW)
                for note in self.folder.glob("workloads/*/paused"):
                    with suppress(OSError):  # in version 2 of cgroups, paused processes can be killed
                        for freezer in filter(Path.exists, map(Path, note.read_text().split())):
                            freezer.write_text("THAWED")
                return has_ended

            self._init.stdin.close()
            until(thaw_disks, "the end of its processes")
        super().close()

    @property
    def key(self):
        """Its key, which it made at the first start."""
        path = self.path(self.folder / "node.key")
        until(lambda: (path.exists() and path.read_text()) or self.process.poll(), "the start of the node")
        assert path.exists(), self.log.read_text()
        return Key.from_hex(json.loads(path.read_text())["seed"])

    @property
    def node_id(self):
        """Its id."""
        return self.key.node_id

    def podman(self, *argv, **options):
        """Run the podman of the node. While its storage is mounted, this saves the second that a Python takes."""
        home = self.folder / "podman"
        if str(home / "images") not in self.mounts(self.folder):
            return self.podman_as_farmer(*argv, **options)
        variables = {
            "CONTAINERS_CONF": f"{home}/containers.conf",
            "CONTAINERS_STORAGE_CONF": f"{home}/storage.conf",
            "HOME": str(home),
            "PATH": self.environment["PATH"],
        }
        return self.run("podman", *argv, env=variables, **options)

    def podman_as_farmer(self, *argv, **options):
        """Run the podman of the node with the command that its farmer uses."""
        return self.run(*COMMAND, "node", "podman", "--folder", self.folder, "--", *argv, **options)

    def namespaces(self):
        """The names of the network namespaces of customers."""
        return sorted(path.name for path in self.path("/run/netns").glob("wn-*"))

    def disks(self):
        """The files of the node that the kernel uses as disks, also deleted ones."""
        files = run("losetup", "--list", "--noheadings", "--output", "BACK-FILE").splitlines()
        return [file for file in files if f"{self.internet.folder.name}/{self.address}/node/" in file]

    def traces(self):
        """What workloads have left: containers, secrets, networks, rules, mounts, disks, files and processes."""
        processes = self._list_foreign_processes()
        found = self.podman("ps", "--all", "--format", "{{.Names}}").split()
        found += self.podman("secret", "ls", "--quiet").split()
        found += self.run("ip", "netns").splitlines() + self.run("nft", "list", "ruleset").splitlines()
        found += [line for line in self.run("ip", "-br", "link").splitlines() if not re.match("lo|eth0", line)]
        found += self.mounts(self.folder) + self.disks()
        found += [str(path) for path in self.folder.glob("*/*")]
        # An idle agent runs short commands, such as `ip route show`. What was left behind is there both times.
        return found + [command for _, command in sorted(processes & self._list_foreign_processes())]

    def _list_foreign_processes(self):
        """Return the id and the command of each process that does not belong to an empty node."""
        lines = self.run("ps", "-e", "-ww", "-o", "pid=,args=").splitlines()
        processes = [line.split(maxsplit=1) for line in lines]
        return {(number, command) for number, command in processes if not _OWN_PROCESS.match(command)}
