"""What a machine needs to be a node, how to get what it lacks, and what it can offer."""

import ctypes
import os
import re
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from shutil import disk_usage, which
from tempfile import TemporaryDirectory

from packaging.version import Version

from ..host import Check, State

OK, WARNING, WRONG = State

PACKAGES = {
    "podman": "podman",
    "catatonit": "catatonit",
    "wg": "wireguard-tools",
    "wireguard-go": "wireguard-go",
    "nft": "nftables",
    "ip": "iproute2",
    "nsenter": "util-linux",
    "mkfs.ext4": "e2fsprogs",
}
"""The programs that a node runs, each with the package of Debian that has it."""
HELPERS = "usr/libexec/podman"
"""Where podman looks for programs that are not on the PATH."""
OLDEST_PODMAN = "4.3"
GIB = 2**30
OWN_MEMORY, OWN_SHARE = 1, 0.1
"""What a machine keeps for itself: GiB of memory, and a share of the disk."""
FIRST_USER = 2**31
"""Customers' containers have user ids from here on."""
PATIENCE = 20.0
"""The seconds that a program may take."""
UNSYNCHRONISED = 5  # what adjtimex returns then

KERNEL = {
    "dev/loop-control": ("the kernel cannot mount disks that are in files", "modprobe loop"),
    "dev/net/tun": ("the kernel has no tunnels for wireguard-go", "modprobe tun"),
    "proc/sys/net/ipv4/ip_forward": (
        "the kernel does not let this machine forward traffic",
        "if this is a container, run the node outside, or make /proc/sys writable",
    ),
}
"""Files that have to be writable, each with what does not work without it, and how to get it."""
FIREWALLS = {
    "table inet firewalld ": "firewall-cmd --permanent --zone=trusted --add-interface=wmh+ && firewall-cmd --reload",
    "chain ufw-": "ufw route allow in on wmh+ && ufw route allow out on wmh+",
    "chain FORWARD ": "iptables -I FORWARD -i wmh+ -j ACCEPT && iptables -I FORWARD -o wmh+ -j ACCEPT",
    "": "let the chain with the policy drop accept iifname wmh* and oifname wmh*, as in /etc/nftables.conf",
}
"""How to let a firewall forward the traffic of containers, by what its table of rules contains."""


def problems(*, as_root: str, system: Path = Path("/")) -> list[Check]:
    """Return what keeps this machine from being a node. This takes less than 0.2 s.

    Arguments:
        as_root: the command that does the same as root.
        system: the root folder of the machine.
    """
    return [check for check in _quick_checks(as_root, system) if check.state == WRONG]


def examine(folder: Path, *, as_root: str, system: Path = Path("/")) -> Iterator[Check]:
    """Check what `problems` does and more, such as the folder for disks. This starts a container, and removes it."""
    found = list(_quick_checks(as_root, system))
    yield from found
    if all(check.state != WRONG for check in found if check.name in ("rights", "programs", "podman")):
        yield _container()
        yield _firewall()
    yield from _users(system)
    yield _space(folder)
    yield _clock()


def _quick_checks(as_root: str, system: Path) -> Iterator[Check]:
    if os.geteuid():  # the PATH and the podman of another user say nothing about those of root
        yield Check("rights", WRONG, "only root can mount disks and make networks", as_root)
        return
    yield Check("rights", OK, "this is root, who can mount disks and make networks")
    tunnels = _kernel_has_wireguard(system)
    yield from _programs([name for name in PACKAGES if name != "wireguard-go" or not tunnels], system / HELPERS)
    for name, (sentence, advice) in KERNEL.items():
        if not os.access(system / name, os.W_OK) and not (tunnels and name == "dev/net/tun"):
            yield Check("kernel", WRONG, sentence, advice)
    yield _limits(system / "sys/fs/cgroup")


def _run(*words: str) -> str:
    """Run a program, and return its output. An error has the last line that it wrote."""
    try:
        done = subprocess.run(words, capture_output=True, text=True, errors="replace", timeout=PATIENCE, check=False)  # noqa: S603
    except subprocess.TimeoutExpired:
        raise RuntimeError(f"{words[0]} does not answer") from None
    except OSError as error:
        raise RuntimeError(f"{words[0]} cannot run: {error.strerror}") from error
    if done.returncode:
        last = done.stderr.strip().rpartition("\n")[2]
        raise RuntimeError(last.removeprefix("Error: ") or f"{words[0]} ends with status {done.returncode}")
    return done.stdout


def _kernel_has_wireguard(system: Path) -> bool:
    """Return whether WireGuard is in the kernel, or in a module that it loads when it is needed."""
    modules = system / "lib/modules" / os.uname().release
    if (system / "sys/module/wireguard").exists():
        return True
    with suppress(OSError):
        return any(
            "/wireguard.ko" in (modules / name).read_text("utf-8") for name in ("modules.dep", "modules.builtin")
        )
    return False


def _programs(needed: Sequence[str], helpers: Path) -> Iterator[Check]:
    absent = [name for name in needed if not which(name) and not which(name, path=str(helpers))]
    if absent and "/sbin" not in os.environ.get("PATH", ""):  # as after su without a dash
        yield Check("programs", WRONG, "the PATH lacks the programs of root", "use sudo, or become root with su -")
    elif absent:
        advice = f"apt-get install {' '.join(PACKAGES[name] for name in absent)}"
        yield Check("programs", WRONG, f"not installed: {', '.join(absent)}", advice)
    else:
        yield Check("programs", OK, f"installed: {', '.join(needed)}")
    if "podman" not in absent:
        yield _podman()


def _podman() -> Check:
    advice = f"install {OLDEST_PODMAN} or newer, which Debian 12 has"
    try:
        version = _run("podman", "--version").split()[-1]
        state = OK if Version(version) >= Version(OLDEST_PODMAN) else WRONG
    except (RuntimeError, ValueError, IndexError) as error:
        return Check("podman", WRONG, f"podman does not tell its version: {error}", advice)
    return Check("podman", state, f"podman has version {version}", "" if state == OK else advice)


def _limits(groups: Path) -> Check:
    """Check that the kernel can limit what a container uses: with version 2 of cgroups, or with version 1."""
    listed = groups / "cgroup.controllers"
    there = listed.read_text("utf-8").split() if listed.exists() else [path.name for path in groups.glob("*")]
    if absent := [name for name in ("memory", "cpu", "pids") if name not in there]:
        advice = "start the kernel with cgroup_enable=memory, or run the node outside of a container"
        return Check("limits", WRONG, f"the kernel cannot limit {', '.join(absent)} of containers", advice)
    return Check("limits", OK, "the kernel can limit memory, cores and processes of containers")


def _users(system: Path) -> Iterator[Check]:
    """Check that no other containers get the user ids that those of customers have."""
    for name in ("etc/subuid", "etc/subgid"):
        with suppress(OSError):
            for line in (system / name).read_text("utf-8").splitlines():
                owner, first, number = line.split(":")
                if int(first) + int(number) > FIRST_USER:
                    sentence = f"containers of {owner} can have the same user ids as those of customers"
                    yield Check("users", WARNING, sentence, f"keep the range of {owner} in /{name} below {FIRST_USER}")


def _space(folder: Path) -> Check:
    place = next(each for each in (folder.absolute(), *folder.absolute().parents) if each.exists())
    total, _, free = disk_usage(place)
    sentence = f"{free / GIB:,.0f} of {total / GIB:,.0f} GiB are free for disks in {folder}"
    if free < total * OWN_SHARE:
        advice = "free some space, or name a folder on another disk with --folder"
        return Check("space", WARNING, f"{sentence}, and a tenth is reserved for the machine", advice)
    return Check("space", OK, sentence)


def _container() -> Check:
    """Start a container with limits and users of its own. It needs no image: podman's own init is its program."""
    users = f"0:{FIRST_USER}:65536"
    words = ["--rm", "--replace", "--name", "workloadmanager-doctor", "--network", "none", "--init"]
    words += ["--memory", "64m", "--cpus", "0.5", "--pids-limit", "16", "--uidmap", users, "--gidmap", users]
    with TemporaryDirectory() as root:
        for place in (Path(root), Path(root, "etc")):
            place.mkdir(exist_ok=True)
            os.chown(place, FIRST_USER, FIRST_USER)
        try:
            _run("podman", "run", *words, "--rootfs", root, "/run/podman-init", "--version")
        except RuntimeError as error:
            advice = "check /etc/containers/containers.conf; of the runtimes crun and runc, the other one may work"
            return Check("container", WRONG, f"podman cannot start a container: {error}", advice)
    return Check("container", OK, "podman starts containers with limits and users of their own")


def _firewall() -> Check:
    """Look for rules that drop what the machine forwards, unless they mention the interfaces of customers."""
    try:
        tables = re.split("^(?=table )", _run("nft", "list", "ruleset"), flags=re.MULTILINE)
    except RuntimeError as error:
        return Check("firewall", WRONG, f"the rules of the firewall cannot be read: {error}", "run nft list ruleset")
    for table in tables:
        drops = "table inet firewalld " in table or re.search("hook forward [^\n]*policy drop", table)
        if drops and '"wmh*"' not in table:
            advice = next(command for mark, command in FIREWALLS.items() if mark in table)
            return Check("firewall", WARNING, "the firewall keeps containers from the internet", advice)
    return Check("firewall", OK, "the firewall forwards the traffic of containers")


def _clock() -> Check:
    """Ask the kernel whether a program such as systemd-timesyncd or chrony sets its clock."""
    if ctypes.CDLL(None).adjtimex(ctypes.create_string_buffer(512)) != UNSYNCHRONISED:
        return Check("clock", OK, "the clock is synchronised")
    return Check("clock", WARNING, "the clock is not synchronised", "apt-get install systemd-timesyncd")


def capacity_of(folder: Path) -> dict[str, int]:
    """Return the virtual cores, and the GiB of memory and disk, that this machine can offer with a folder for disks."""
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // GIB - OWN_MEMORY
    total, _, free = disk_usage(folder)
    ours = sum(image.stat().st_size for image in folder.glob("workloads/*/disk.img"))
    disk, kind = int((free + ours - total * OWN_SHARE) // GIB), "hru" if _is_hard_disk(folder) else "sru"
    return {"cru": os.cpu_count() or 1, "mru": max(memory, 0), "hru": 0, "sru": 0, kind: max(disk, 0)}


def _is_hard_disk(folder: Path) -> bool:
    """Return whether a folder is on a hard disk. Other disks, and those that do not tell it, count as solid-state."""
    number = folder.stat().st_dev
    place = Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    for disk in (place, place.parent):  # a partition is in the folder of its disk
        kind = disk / "queue/rotational"
        if kind.exists():
            return kind.read_text(encoding="ascii").strip() == "1"
    return False
