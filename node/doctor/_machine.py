"""The checks of ``node doctor``: whether this machine can be a node, and how to fix what it lacks."""

import ctypes
import fcntl
import os
import re
import stat
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from shlex import quote
from shutil import which
from tempfile import mkdtemp

from packaging.version import Version

from ...host import Check, CheckState
from ..firewalls._listeners import find_rivals
from ..firewalls._openings import RequiredTraffic, UnknownRule, describe_blockages, find_possible_blockages
from ..gateway._caddy import PORTS, read_setup
from ..network._open_ports import read_open_ports
from ..network._segments import RULES as SEGMENT_RULES
from ..ssh import check_port
from ..system._loop_disks import make_traversable
from ..system._podman_storage import machine_settings
from ..system._process import CommandTimeout, run
from ..traffic._mail import is_mail_open_by_default
from ._container import SignalsBlocked, run_test_container
from ._space import check_space, nearest_existing
from ._users import check_user_ids

OK, WARNING, WRONG = CheckState

PACKAGES = {
    "podman": "podman",
    "catatonit": "catatonit",
    "wg": "wireguard-tools",
    "wireguard-go": "wireguard-go",
    "nft": "nftables",
    "ip": "iproute2",
    "setpriv": "util-linux",
    "mkfs.ext4": "e2fsprogs",
}
"""The programs that a node runs, each with its Debian package."""
HELPERS = "usr/libexec/podman"
"""Where podman looks for programs that are not on the PATH."""
MIN_PODMAN_VERSION = "4.3"
CHECK_TIMEOUT = 20.0  # seconds for each program that a check runs
_IF_SLOW = "see whether the disk or the processor is overloaded; the node waits for podman"
UNSYNCHRONISED = 5  # TIME_ERROR, from adjtimex

TIME_SERVICES = {
    "lib/systemd/systemd-timesyncd": "timedatectl timesync-status",
    "usr/sbin/chronyd": "chronyc sources",
    "usr/sbin/ntpd": "ntpq -p",
}
"""The programs that set the clock, each with the command that shows its time servers."""

KERNEL = {
    "dev/loop-control": ("the kernel cannot mount disks that are in files", "modprobe loop"),
    "dev/net/tun": ("the kernel has no tunnels for wireguard-go", "modprobe tun"),
    "proc/sys/net/ipv4/ip_forward": (
        "the kernel does not let this machine forward traffic",
        "if this is a container, run the node outside, or make /proc/sys writable",
    ),
}
"""Files that have to be writable, each with the problem and the advice if it is not."""


def problems(*, as_root: str, system: Path = Path("/")) -> list[Check]:
    """Return the failed checks that keep this machine from being a node. This takes less than 0.2 s.

    Arguments:
        as_root: the current command with sudo, as advice for other users.
        system: the root folder of the machine.
    """
    return [check for check in _quick_checks(as_root, system) if check.state == WRONG]


def examine(
    folder: Path, *, as_root: str, system: Path = Path("/"), ssh_port: int = 0, server_port: int = 0
) -> Iterator[Check]:
    """Run all checks, including the slow ones that `problems` skips. This starts and removes a test container."""
    found = list(_quick_checks(as_root, system))
    yield from found
    if all(check.state != WRONG for check in found if check.name in ("rights", "programs", "podman")):
        yield _container(Path(mkdtemp(prefix="workloadmanager-", dir="/var/tmp")).resolve())
        yield from _check_bridge_filter()
        needs = RequiredTraffic((ssh_port, server_port))
        if gateway := read_setup(folder / "gateway"):
            needs = RequiredTraffic((*PORTS, *needs.tcp_ports), web_address=gateway.options.listen)
        yield check_firewall(needs._replace(open_ports=read_open_ports(folder)).omit_taken_ports())
        yield from _check_open_ports(folder)
        yield from [check_port(ssh_port)] if ssh_port else ()
    yield from check_user_ids(folder, system)
    yield from _folder(folder)
    yield from check_space(folder)
    yield from _file_system(folder)
    yield _clock(system)


def _check_bridge_filter() -> Iterator[Check]:
    """Try the rules of separate networks, in a network namespace of their own."""
    try:
        run("unshare", "--net", "nft", "-f", "-", stdin=SEGMENT_RULES, timeout=CHECK_TIMEOUT)
    except RuntimeError as error:
        sentence = f"nftables cannot filter bridges, so apps with separate or shared networks fail: {error}"
        yield Check("kernel", WARNING, sentence, "use a kernel with CONFIG_NF_TABLES_BRIDGE, such as Debian's")


def _check_open_ports(folder: Path) -> Iterator[Check]:
    for port, program in find_rivals(read_open_ports(folder)).items():
        problem = f"{program or 'another program'} listens at {port}, and gets the visitors of the app that opens it"
        yield Check("open ports", WARNING, problem, "stop that program, or open another port")


def check_mail(folder: Path) -> Iterator[Check]:
    """Warn if port 25 is open although the farmer has not chosen that."""
    with suppress(PermissionError):  # another check says that this needs root
        if is_mail_open_by_default(folder):
            advice = "run node join, node run or setup again with --no-allow-mail, or keep it open with --allow-mail"
            yield Check("mail", WARNING, "port 25 is open, so containers can send spam from your address", advice)


def _quick_checks(as_root: str, system: Path) -> Iterator[Check]:
    if os.geteuid():  # the PATH and the podman of another user say nothing about those of root
        yield Check("rights", WRONG, "only root can mount disks and make networks", as_root)
        return
    yield Check("rights", OK, "this is root, who can mount disks and make networks")
    yield from _programs(system)
    yield from _kernel(system)
    yield _limits(system / "sys/fs/cgroup")


def _kernel(system: Path) -> list[Check]:
    needed = [name for name in KERNEL if name != "dev/net/tun" or not _kernel_has_wireguard(system)]
    failures = [Check("kernel", WRONG, *KERNEL[name]) for name in needed if not os.access(system / name, os.W_OK)]
    marker = system / "run/systemd/container"
    if failures and marker.exists():
        sentence = f"it is a container ({marker.read_text('utf-8').strip()}), in which {failures[0].sentence}"
        return [Check("kernel", WRONG, sentence, "use a virtual machine (KVM) or a whole server")]
    return failures


def _run(*argv: str) -> str:
    """Run a program, and return its stdout. If it fails, raise `RuntimeError` with the last line of its stderr."""
    try:
        done = subprocess.run(argv, capture_output=True, text=True, errors="replace", timeout=CHECK_TIMEOUT)  # noqa: S603
    except subprocess.TimeoutExpired:
        raise CommandTimeout(f"{argv[0]} does not answer") from None
    except OSError as error:
        raise RuntimeError(f"{argv[0]} cannot run: {error.strerror}") from error
    if done.returncode:
        last = done.stderr.strip().rpartition("\n")[2]
        raise RuntimeError(last.removeprefix("Error: ") or f"{argv[0]} ends with status {done.returncode}")
    return done.stdout


def _kernel_has_wireguard(system: Path) -> bool:
    """Return whether the kernel has WireGuard, built in or as a module."""
    modules = system / "lib/modules" / os.uname().release
    if (system / "sys/module/wireguard").exists():
        return True
    with suppress(OSError):
        return any(
            "/wireguard.ko" in (modules / name).read_text("utf-8") for name in ("modules.dep", "modules.builtin")
        )
    return False


def find_missing_packages(system: Path = Path("/")) -> list[str]:
    """Return the Debian packages that this machine lacks to be a node."""
    return [PACKAGES[name] for name in _absent_programs(system)]


def _needed_programs(system: Path) -> list[str]:
    return [name for name in PACKAGES if name != "wireguard-go" or not _kernel_has_wireguard(system)]


def _absent_programs(system: Path) -> list[str]:
    return [name for name in _needed_programs(system) if not which(name) and not which(name, path=system / HELPERS)]


def _programs(system: Path) -> Iterator[Check]:
    absent = _absent_programs(system)
    if absent and "/sbin" not in os.environ.get("PATH", ""):  # as after su without a dash
        yield Check("programs", WRONG, "the PATH lacks the programs of root", "use sudo, or become root with su -")
    elif absent:
        advice = f"apt-get install {' '.join(find_missing_packages(system))}"
        yield Check("programs", WRONG, f"not installed: {', '.join(absent)}", advice)
    else:
        yield Check("programs", OK, f"installed: {', '.join(_needed_programs(system))}")
    if "podman" not in absent:
        yield _podman()


def _podman() -> Check:
    advice = f"install {MIN_PODMAN_VERSION} or newer, which Debian 12 has"
    try:
        version = _run("podman", "--version").split()[-1]
        state = OK if Version(version) >= Version(MIN_PODMAN_VERSION) else WRONG
    except CommandTimeout as error:
        return Check("podman", WARNING, str(error), _IF_SLOW)
    except (RuntimeError, ValueError, IndexError) as error:
        return Check("podman", WRONG, f"podman does not tell its version: {error}", advice)
    return Check("podman", state, f"podman has version {version}", "" if state == OK else advice)


def _limits(cgroups: Path) -> Check:
    """Check that the cgroup controllers for memory, CPU and PIDs exist, in cgroup v2 or v1."""
    listed = cgroups / "cgroup.controllers"
    controllers = listed.read_text("utf-8").split() if listed.exists() else [path.name for path in cgroups.glob("*")]
    if absent := [name for name in ("memory", "cpu", "pids") if name not in controllers]:
        advice = "start the kernel with cgroup_enable=memory, or run the node outside of a container"
        return Check("limits", WRONG, f"the kernel cannot limit {', '.join(absent)} of containers", advice)
    return Check("limits", OK, "the kernel can limit memory, cores and processes of containers")


def _file_system(folder: Path) -> Iterator[Check]:
    """Warn of a file system on which the disks of apps do not keep their space."""
    with suppress(RuntimeError):
        if _run("stat", "--file-system", "--format=%T", str(nearest_existing(folder))).strip() == "zfs":
            sentence = "ZFS reserves no space for the disks of apps, so a full ZFS pool can damage their data"
            yield Check("disk", WARNING, sentence, "make a zvol with ext4, and name a folder on it with --data-dir")


def _folder(folder: Path) -> Iterator[Check]:
    for parent in filter(Path.exists, folder.resolve().parents):
        if not parent.stat().st_mode & stat.S_IXOTH:
            advice = f"name another folder with --data-dir, or: chmod o+x {quote(str(parent))}"
            yield Check("folder", WRONG, f"the users of containers cannot pass through {parent}", advice)


def _container(folder: Path) -> Check:
    try:
        run_test_container(folder)
    except CommandTimeout as error:
        return Check("container", WARNING, f"no container was tested: {error}", _IF_SLOW)
    except SignalsBlocked:
        sentence = "a container with no-new-privileges cannot signal its own processes, so it cannot stop cleanly"
        advice = 'apt-get install runc, and set runtime = "runc" under [engine] in /etc/containers/containers.conf'
        return Check("container", WRONG, sentence, advice)
    except (RuntimeError, OSError) as error:
        advice = "check /etc/containers/containers.conf; of the runtimes crun and runc, the other one may work"
        if re.search(r'[",]|[^ -~]', str(folder)):
            advice = 'name a folder with --data-dir whose path is plain ASCII, without " and commas'
        return Check("container", WRONG, f"podman cannot start a container: {error}", advice)
    return Check("container", OK, "podman starts containers with limits, users and a root of their own")


def check_containers_once(folder: Path) -> list[Check]:
    """Return why the node in a folder cannot start containers.

    A success is cached in the file ``tested`` until podman, the kernel or ``containers.conf`` changes.
    """
    stamp = folder / "tested"
    podman = _podman()
    if podman.state == WARNING:  # the node has to start all the same, to report on its containers
        return []
    setup = f"{podman.sentence}\n{os.uname().release}\n"
    with suppress(RuntimeError):  # the test container reports invalid settings
        setup += f"{machine_settings()}\n"
    if stamp.exists() and stamp.read_text(encoding="utf-8") == setup:
        return []
    if closed := list(_folder(folder)):
        return closed
    with _take_turn(stamp):
        check = _container(folder.resolve() / "test")
    if check.state == OK:
        stamp.write_text(setup, encoding="utf-8")
    return [check] if check.state == WRONG else []


@contextmanager
def _take_turn(stamp: Path) -> Iterator[None]:
    """Wait for another test in the same folder. After a new podman, ``setup`` and a starting node both run one."""
    with ExitStack() as stack:
        with suppress(OSError):  # the test container reports a folder that cannot be written
            make_traversable(stamp.parent)
            fcntl.flock(stack.enter_context(stamp.open("ab")), fcntl.LOCK_EX)
        yield


def check_firewall(needs: RequiredTraffic) -> Check:
    """Check that the machine's other firewalls let some traffic pass."""
    try:
        found = find_possible_blockages(needs)
    except RuntimeError as error:
        state = WARNING if isinstance(error, UnknownRule) else WRONG
        return Check("firewall", state, f"the rules of the firewall cannot be read: {error}", "run nft list ruleset")
    if not found:
        return Check("firewall", OK, "no firewall of this machine blocks containers or their visitors")
    problems = [blockage for blockage in found if blockage.extent != "strangers"]
    if not problems:
        return Check("firewall", OK, describe_blockages(found))
    certain = [blockage for blockage in problems if blockage.extent == "all"]
    if labels := dict.fromkeys(blockage.label for blockage in certain if not blockage.command):
        advice = f"change your own rules for {', '.join(labels)}, which the node does not override"
    elif certain:
        advice = "run setup, node join or node run with --open-firewall"
    else:
        advice = "try it from another computer; if that fails, accept it early in your own rules"
    return Check("firewall", WARNING, describe_blockages(problems), advice)


def _clock(system: Path) -> Check:
    """Check that the kernel's clock is synchronised, as by systemd-timesyncd or chrony."""
    if ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(512)) != UNSYNCHRONISED:
        return Check("clock", OK, "the clock is synchronised")
    for program, status in TIME_SERVICES.items():
        if (system / program).exists():
            sentence = f"the clock is not synchronised, although {Path(program).name} is installed"
            return Check("clock", WARNING, sentence, f"check that it runs, and reaches UDP port 123: {status}")
    return Check("clock", WARNING, "the clock is not synchronised", "apt-get install systemd-timesyncd")
