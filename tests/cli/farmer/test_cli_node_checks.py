"""What a machine lacks to be a node, reported with the command that repairs it."""

import json
import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from types import SimpleNamespace

import pytest
from support.machines.real_node import configure_podman, missing

from workloadmanager.node import check_containers_once, examine, problems
from workloadmanager.node.gateway._caddy_log import advise_on_refusal

PROGRAMS = ("catatonit", "ip", "mkfs.ext4", "nft", "podman", "setpriv", "wg", "wireguard-go")
FILES = {
    "dev/loop-control": "",
    "dev/net/tun": "",
    "etc/subuid": "alice:100000:65536\n",
    "etc/subgid": "alice:100000:65536\n",
    "proc/sys/net/ipv4/ip_forward": "0\n",
    "sys/fs/cgroup/cgroup.controllers": "cpuset cpu io memory hugetlb pids rdma misc\n",
}
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can start a container with other users")


@dataclass(frozen=True)
class Machine:
    """A machine with files and programs of its own; root asks."""

    root: Path

    def write(self, name, text):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")

    def install(self, program, script="exit 0"):
        """Put a program on the PATH, in place of what is there."""
        self.write(f"sbin/{program}", f"#!/bin/sh\n{script}\n")
        (self.root / "sbin" / program).chmod(0o755)

    def remove(self, *names):
        for name in names:
            (self.root / name).unlink()

    def problems(self):
        """Return what keeps it from being a node, each with its advice."""
        return [(check.sentence, check.next) for check in problems(as_root="sudo node", system=self.root)]

    def find(self, name):
        """Return one check of a full examination."""
        (found,) = (check for check in examine(self.root / "disks", as_root="", system=self.root) if check.name == name)
        return str(found.state), found.sentence, found.next


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """A machine that has all that a node needs."""
    made = Machine(tmp_path)
    for name, text in FILES.items():
        made.write(name, text)
    for program in PROGRAMS:
        made.install(program)
    made.install("podman", "echo podman version 4.3.1")
    monkeypatch.setenv("PATH", str(tmp_path / "sbin"))
    monkeypatch.setattr("os.geteuid", lambda: 0)
    return made


@pytest.mark.process
def test_a_machine_that_has_all_has_no_problems(machine):
    assert machine.problems() == []


def test_another_user_than_root_gets_the_command_with_sudo_and_nothing_else(machine, monkeypatch):
    monkeypatch.setattr("os.geteuid", lambda: 1000)
    machine.remove("sbin/nft")  # which may well not be on the PATH of others
    assert machine.problems() == [("only root can mount disks and make networks", "sudo node")]


def test_an_lxc_container_is_not_told_to_load_a_module(machine):
    machine.remove("dev/loop-control", "dev/net/tun")
    machine.write("run/systemd/container", "lxc\n")
    ((sentence, advice),) = machine.problems()
    assert (sentence.startswith("it is a container (lxc)"), advice.startswith("use a virtual machine")) == (True, True)


@pytest.mark.process
@needs_root
def test_zfs_gets_a_warning(machine):
    machine.install("stat", "echo zfs")
    assert machine.find("disk")[0] == "warning"


def test_one_command_installs_all_programs_that_are_missing(machine):
    machine.remove("sbin/podman", "sbin/wg", "sbin/nft", "sbin/wireguard-go")
    sentence = "not installed: podman, wg, wireguard-go, nft"
    assert machine.problems() == [(sentence, "apt-get install podman wireguard-tools wireguard-go nftables")]


@pytest.mark.process
def test_a_kernel_with_wireguard_needs_no_program_for_it(machine):
    machine.remove("sbin/wireguard-go", "dev/net/tun")
    modules = f"lib/modules/{os.uname().release}"
    machine.write(
        f"{modules}/modules.dep", "kernel/drivers/net/wireguard/wireguard.ko.xz: kernel/net/ipv4/udp_tunnel.ko"
    )
    assert machine.problems() == []


def test_a_path_without_the_programs_of_root_is_told_from_missing_programs(machine, monkeypatch):
    monkeypatch.setenv("PATH", str(machine.root / "bin"))
    assert machine.problems() == [("the PATH lacks the programs of root", "use sudo, or become root with su -")]


@pytest.mark.process
@pytest.mark.parametrize(
    ("script", "sentence"),
    [
        ("echo podman version 4.2.0", "podman has version 4.2.0"),
        ("echo podman version 3.4.4-dev", "podman has version 3.4.4-dev"),
        ("echo 'Error: no such file' >&2; exit 125", "podman does not tell its version: no such file"),
        ("exit 0", "podman does not tell its version: "),
    ],
    ids=["old", "older", "broken", "silent"],
)
def test_a_podman_that_is_too_old_or_does_not_work_is_a_problem(machine, script, sentence):
    machine.install("podman", script)
    ((found, advice),) = machine.problems()
    assert found.startswith(sentence)
    assert advice == "install 4.3 or newer, which Debian 12 has"


@pytest.mark.process
def test_the_kernel_has_to_limit_containers(machine):
    machine.write("sys/fs/cgroup/cgroup.controllers", "cpuset cpu io pids\n")  # as on a Raspberry Pi
    ((sentence, advice),) = machine.problems()
    assert sentence == "the kernel cannot limit memory of containers"
    assert "cgroup_enable=memory" in advice


@pytest.mark.process
def test_version_1_of_cgroups_will_do(machine):
    machine.remove("sys/fs/cgroup/cgroup.controllers")
    for name in ("cpu", "memory", "pids"):
        (machine.root / "sys/fs/cgroup" / name).mkdir()
    assert machine.problems() == []


@pytest.mark.process
@pytest.mark.parametrize("name", ["dev/loop-control", "dev/net/tun", "proc/sys/net/ipv4/ip_forward"])
def test_what_the_kernel_lacks_is_told(machine, name):
    machine.remove(name)
    ((sentence, advice),) = machine.problems()
    assert sentence.startswith("the kernel ")
    assert advice


@pytest.mark.process
def test_ranges_of_users_that_overlap_those_of_customers_are_told(machine):
    machine.write("etc/subuid", "alice:100000:65536\ncontainers:2147483647:2147483648\n")  # as podman's manual has it
    state, sentence, advice = machine.find("users")
    assert (state, sentence[:24]) == ("warning", "containers of containers")
    assert advice == "keep the range of containers in /etc/subuid below 1073709057"


@pytest.mark.process
@pytest.mark.parametrize(
    ("name", "line"), [("subgid", "bob:1073000000:1000000"), ("passwd", "bob:x:1073807360:100::/:/bin/sh")]
)
def test_ids_of_the_machine_that_a_new_node_would_give_out_are_told(machine, name, line):
    machine.write(f"etc/{name}", f"nobody:x:4294967294:4294967294::/:/bin/false\n{line}\n")
    state, _, advice = machine.find("users")
    assert state == "warning"
    assert "bob" in advice


@pytest.mark.process
def test_blank_lines_and_comments_among_the_ranges_of_users_do_no_harm(machine):
    machine.write("etc/subuid", "# ranges\n\nalice:100000:65536\r\n\nbob:2147483648:65536\n")
    assert machine.find("users")[1].startswith("containers of bob ")


@pytest.mark.process
def test_a_folder_that_the_users_of_containers_cannot_reach_is_told(machine):
    machine.root.chmod(0o700)
    found = [
        check for check in examine(machine.root / "disks", as_root="", system=machine.root) if check.name == "folder"
    ]
    assert found[0].sentence == f"the users of containers cannot pass through {machine.root}"


@pytest.fixture
def real_podman(monkeypatch):
    """The machine's podman, and a folder that the users of containers can pass through."""
    if reason := missing():
        pytest.skip(reason)
    with TemporaryDirectory(prefix="wm-") as folder:
        Path(folder).chmod(0o711)
        for name, value in configure_podman(Path(folder)).items():
            monkeypatch.setenv(name, value)
        yield Path(folder)


def put_before_podman(folder, monkeypatch, script):
    (folder / "podman").write_text(f'#!/bin/sh\n{script}\nexec {shutil.which("podman")} "$@"\n')
    (folder / "podman").chmod(0o755)
    monkeypatch.setenv("PATH", f"{folder}:{os.environ['PATH']}")


@pytest.mark.process
def test_a_real_container_starts_once_for_each_podman_and_leaves_nothing(real_podman, monkeypatch):
    folder = real_podman / "node"
    folder.mkdir()
    assert check_containers_once(folder) == []
    assert [each.name for each in folder.iterdir()] == ["tested"]
    assert str(folder) not in Path("/proc/self/mounts").read_text()
    put_before_podman(real_podman, monkeypatch, '[ "$1" = --version ] || exit 1')
    assert check_containers_once(folder) == []


@pytest.mark.process
def test_setup_and_a_starting_node_can_test_containers_at_the_same_time(real_podman):
    with ThreadPoolExecutor() as threads:
        assert list(threads.map(check_containers_once, [real_podman / "node"] * 2)) == [[], []]


@pytest.mark.process
def test_the_words_of_podman_tell_why_no_container_starts(real_podman, monkeypatch):
    put_before_podman(real_podman, monkeypatch, '[ "$1" = create ] && echo "Error: no cgroups" >&2 && exit 126')
    (found,) = (check for check in examine(real_podman, as_root="") if check.name == "container")
    assert (str(found.state), found.sentence) == ("wrong", "podman cannot start a container: no cgroups")
    assert found.next


@pytest.mark.process
def test_a_container_whose_init_cannot_pass_a_signal_on_is_refused(real_podman, monkeypatch):
    """Here a seccomp profile forbids that. `make kernel` has AppArmor."""
    is_sigterm = {"index": 1, "op": "SCMP_CMP_EQ", "value": signal.SIGTERM}
    rule = {"names": ["kill"], "args": [is_sigterm], "action": "SCMP_ACT_ERRNO"}
    profile = {"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [rule]}
    (real_podman / "seccomp.json").write_text(json.dumps(profile))
    with (real_podman / "containers.conf").open("a") as settings:
        settings.write(f'seccomp_profile = "{real_podman}/seccomp.json"\n')
    monkeypatch.setattr("workloadmanager.node.doctor._container._SIGNAL_ATTEMPTS", 10)
    (found,) = check_containers_once(real_podman / "node")
    assert "cannot signal its own processes" in found.sentence
    assert "runc" in found.next


@pytest.mark.process
def test_a_podman_that_does_not_keep_a_root_on_its_disk_is_refused(real_podman, monkeypatch):
    """This one keeps the upper layer somewhere else than it says."""
    elsewhere = f"{real_podman}/elsewhere"
    script = f"""[ "$1 $2" = "container inspect" ] && {{
        mkdir -p {elsewhere}/Upper {elsewhere}/Work; found=$({shutil.which("podman")} "$@") || exit
        printf '%s' "$found" | sed -E 's#"(Upper|Work)Dir": "[^"]*"#"\\1Dir": "{elsewhere}/\\1"#'; exit; }}"""
    put_before_podman(real_podman, monkeypatch, script)
    (found,) = check_containers_once(real_podman)
    assert found.sentence.endswith("cannot limit the size of its root file system")


@pytest.mark.process
def test_a_time_service_that_reaches_no_server_is_not_installed_again(machine, monkeypatch):
    monkeypatch.setattr("ctypes.CDLL", lambda _: SimpleNamespace(adjtimex=lambda _: 5))  # TIME_ERROR
    machine.remove("sbin/podman")  # so that no container is tried
    assert machine.find("clock")[2] == "apt-get install systemd-timesyncd"
    machine.write("lib/systemd/systemd-timesyncd", "")
    assert machine.find("clock")[2].endswith("timedatectl timesync-status")


def test_a_podman_that_hangs_does_not_keep_the_node_from_starting(machine, monkeypatch):
    monkeypatch.setattr("workloadmanager.node.doctor._machine.CHECK_TIMEOUT", 0.2)
    machine.install("podman", "exec /bin/sleep 60")
    assert (machine.problems(), check_containers_once(machine.root)) == ([], [])


def test_a_python_that_was_built_without_pidfds_can_run_a_node(machine, monkeypatch):
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    assert machine.problems() == []


@pytest.mark.parametrize(
    ("reason", "advice"),
    [
        ("rateLimited - too many certificates, retry after 2027-01-09", "wait"),
        ("caa - CAA record for grid.example prevents issuance", "CAA record"),
        ("connection - Timeout during connect", "open TCP 80 and 443"),
        ("", "open TCP 80 and 443"),
    ],
)
def test_the_advice_for_a_missing_certificate_follows_the_reason_of_the_authority(reason, advice):
    assert advice in advise_on_refusal(reason)
