"""What needs Debian's own kernel, on a single host with 2 GiB and Docker.

Emulation is slow, so the first four steps run in a container. At each boot, the node creates its containers anew.
"""

import json
import re
import shutil
from concurrent.futures import ThreadPoolExecutor, wait
from functools import partial
from pathlib import Path

import pytest
from machine.base import ADDRESS
from machine.own_server import (
    INSTALLATION,
    MEDIA,
    POOL,
    URL,
    bring_choir,
    create_tables,
    deploy,
    deploy_films,
    drop_film,
    edit_page,
    list_processes,
    losing_no_row,
    set_up,
    start_repository,
    wait_for_backup,
    wait_for_grid,
)
from machine.surroundings import SIGNED, read_last_end_of_postgresql
from support.machines.forks import COMMAND
from support.machines.hosts import FAR, Host
from support.machines.images import busybox
from support.machines.public import DOMAIN, Gateway
from support.machines.real_node import SMALL

pytestmark = [pytest.mark.node, pytest.mark.long]

OTHER_DOMAIN = "other.example"
LIMITED = Path(__file__).with_name("limited.yaml")
HARDENED = Path(__file__).with_name("hardened.yaml")
LIBRARY = Path(__file__).with_name("library.yaml")
MOUNT_BOOKS = f"""
install --directory --owner 1000 /mnt/disk {MEDIA}/books
echo '/mnt/disk {MEDIA}/books fuse.mergerfs allow_other,minfreespace=1M' >> /etc/fstab
systemctl daemon-reload
mount {MEDIA}/books"""
HOLD_PAUSE = """
until grep -qx 1 $(find /sys/fs/cgroup -name cgroup.freeze) 2>/dev/null; do sleep 0.2; done
pkill -STOP -x restic
grep -rlx 'frozen 1' --include cgroup.events /sys/fs/cgroup"""


@pytest.fixture(scope="module")
def gateway(around):
    """A gateway on another machine, which joins the grid of the single host."""
    options = ("--gateway-domain", OTHER_DOMAIN, "--acme", around.authority.url, *SMALL)
    around.internet.folder.chmod(0o711)  # users of containers have to pass through
    node = Gateway(around.internet, 20, *options)
    node.environment["SSL_CERT_FILE"] = str(around.authority.bundle)
    around.dns[f"*.{OTHER_DOMAIN}"] = node.address
    token = json.loads(around.alice.type("farm", "token", "home", "--json"))["token"]
    node.run(*COMMAND, "node", "join", URL, token, *node.options, cwd=node.started_in)
    node.start_agent("--farm", "home", "--connect", f"tls://{DOMAIN}:8901")
    offers = partial(around.alice.type, "node", "find", "--json")
    around.machine.wait_for(lambda: node.process.poll() or OTHER_DOMAIN in offers(), "the gateway's offer")
    assert node.process.poll() is None, node.log.read_text()
    return node


def inside(alice, script, **how):
    return alice.type("exec", "limited/web", "--", "sh", "-c", script, **how)


def run_in_hardened(alice, *argv, **how):
    return alice.type("exec", "hardened/db", "--", *argv, **how)


def wait_for_hardened(machine, alice):
    ask = ("pg_isready", "--host", "localhost", "--timeout", "60")
    machine.wait_for(lambda: "accepting" in run_in_hardened(alice, *ask, status=None), "an answer of PostgreSQL")


def connects(alice, command, service, host, port):
    """Return whether ``exec`` or ``run`` in a service of that app opens a connection."""
    attempt = f"nc {host} {port} -e true" if service == "proxy" else f"bash -c ': >/dev/tcp/{host}/{port}'"
    script = f"timeout 20 {attempt} && echo connected; true"
    return "connected" in alice.type(command, f"hardened/{service}", "--", "sh", "-c", script)


def hold_backup_in_its_pause(machine, alice):
    """Return the running command. It is repeated if it ends earlier, as a login at the busy machine can time out."""
    command = (*COMMAND, "backup", "now", "choir")
    backup = alice.start(*command)
    with ThreadPoolExecutor(1) as threads:
        frozen = threads.submit(machine.run, HOLD_PAUSE)
        while not wait([frozen], timeout=1).done:
            if backup.poll() is not None:
                backup = alice.start(*command)
    assert frozen.result()
    return backup


def test_a_host_without_a_pool_gets_an_app_with_limits_and_a_disk_of_its_own(around, machine, alice):
    assert shutil.which("ssh"), "an emulated machine needs openssh-client"
    machine.install(*INSTALLATION)
    machine.follow("apt-get install --no-install-recommends crun docker.io docker-cli")
    alice.type("login", set_up(around, "--pool none --image-space 4GiB"), "--no-passphrase")
    around.publish({"page:1": busybox({"/srv/index.html": "a page"})})
    alice.type("up", LIMITED, *SIGNED, "--volume-size", "files=1GiB", "--access", "limited.conf")


def test_it_gets_a_pool_with_three_services_and_their_backups(around, machine, alice):
    machine.run(f"workloadmanager setup {DOMAIN} --pool 10GiB")
    bring_choir(around)
    edit_page(alice)
    backups = ("--backup", start_repository(around), "--max-pause", "5min")  # emulation makes the pause long
    deploy(alice, "--publish", "web", *backups)
    create_tables(around)
    assert "snapshot_id" in alice.type("backup", "now", "choir", "--json")
    deploy_films(around)


def test_two_apps_get_a_network_a_share_on_mergerfs_and_an_open_port(machine, alice):
    machine.follow("apt-get install mergerfs")
    machine.run(MOUNT_BOOKS)
    machine.run(f"workloadmanager setup {DOMAIN} --yes")
    for name, opened in (("library", "web"), ("reader", "none")):
        alice.type("up", LIBRARY, *SIGNED, "--name", name, "--share", MEDIA, "--join", "backend", "--open", opened)


def test_it_gets_a_hardened_postgresql_behind_a_proxy_whose_name_is_at_another_machine(around, alice, gateway):
    placement = ("--node", "machine", "--gateway", gateway.node_id, "--publish", "proxy:80")
    alice.type("up", HARDENED, *SIGNED, *placement, "--no-access")
    wait_for_hardened(around.machine, alice)


def test_with_its_own_kernel_they_run_under_cgroups_2_crun_and_apparmor(around, alice):
    around.emulate_machine()
    machine = around.machine
    machine.wait_for(lambda: inside(alice, "echo here", status=None) == "here", "the node's tools")
    print(machine.run("uname -r; systemctl --version; podman --version; crun --version"))
    assert machine.run("podman info --format '{{.Host.CgroupsVersion}} {{.Host.OCIRuntime.Name}}'") == "v2 crun"
    assert inside(alice, "cat /proc/1/attr/current").endswith("(enforce)")


def test_that_postgresql_answers_its_app_and_neither_the_proxy_nor_the_internet_nor_the_gateway(around, alice, gateway):
    machine = around.machine
    wait_for_hardened(machine, alice)
    machine.wait_for(lambda: around.visit(f"https://hardened.{OTHER_DOMAIN}") == "a page", "an answer of the proxy")
    outside = Host(around.internet, 12, FAR).serve("far away").address
    db = run_in_hardened(alice, "hostname", "-i").split()[0]
    proxy = alice.type("exec", "hardened/proxy", "--", "hostname", "-i").split()[0]

    def check(command):
        query = ("psql", "--host", "db", "--username", "postgres", "-qAtc", "select 6 * 7")
        assert alice.type(command, "hardened/app", "--", *query).endswith("42")
        assert connects(alice, command, "proxy", outside, 80)
        assert not connects(alice, command, "proxy", db, 5432)
        assert not connects(alice, command, "db", outside, 80)
        assert gateway.connects(proxy, 80, seconds=60)
        assert not gateway.connects(proxy, 81, seconds=20)
        assert not gateway.connects(db, 5432, seconds=20)

    check("exec")
    machine.run("systemctl restart workloadmanager-node")
    wait_for_hardened(machine, alice)
    check("run")


def test_that_postgresql_stays_confined_checkpoints_and_stops_cleanly(machine, alice, gateway):
    for process in ("1", "self"):
        facts = run_in_hardened(alice, "sh", "-c", f"cd /proc/{process}; cat attr/current; grep NoNewPrivs status")
        assert re.fullmatch(r"containers-default-[0-9.]+ \(enforce\)\sNoNewPrivs:\s1", facts)
    assert run_in_hardened(alice, "psql", "--username", "postgres", "--command", "checkpoint") == "CHECKPOINT"
    alice.type("restart", "hardened/db")
    wait_for_hardened(machine, alice)
    assert read_last_end_of_postgresql(alice, "hardened") == "shut down"
    alice.type("down", "hardened", "--volumes", "--yes")
    gateway.kill_agent()


def test_the_doctors_container_can_signal_its_program(machine):
    assert "podman starts containers" in machine.run("workloadmanager node doctor", check=False)


def test_after_that_boot_an_app_has_its_single_file_and_sees_what_the_server_drops_into_a_share(around, machine, alice):
    wait_for_grid(around)
    drop_film(around, "first")
    assert len(alice.type("exec", "films/web", "--", "cat", "/starts.db").split()) > 1
    alice.type("exec", "films/web", "--", "touch", "/media/written")
    assert machine.run(f"stat --format %u {MEDIA}/written") == "1000"
    alice.type("down", "films", "--volumes", "--delete-data", "all", "--yes")


def test_after_that_boot_a_neighbour_and_a_visitor_read_a_file_on_mergerfs_until_a_ban(around, machine, alice):
    borrow = ("exec", "reader/web", "--", "sh", "-ec", "echo a book > /books/new; wget -qO- library-web-1:8000/new")
    machine.wait_for(lambda: alice.type(*borrow, status=None) == "a book", "an answer of the neighbour")
    assert machine.run("stat --format %u /mnt/disk/new") == "1000"
    url = f"http://{ADDRESS}:8080/new"
    assert around.visit(url) == "a book"
    machine.run(f"iptables --insert INPUT --source {around.visitor.address} -p tcp --dport 8080 --jump REJECT")
    assert (around.visit(url), alice.fetch(url)) == ("", "a book")
    for name in ("library", "reader"):
        alice.type("down", name, "--volumes", "--delete-data", "all", "--yes")
    machine.wait_for(lambda: not machine.run("pgrep -x bindfs", check=False), "the end of bindfs")


def test_the_customer_reaches_her_app_through_the_wireguard_of_the_kernel(machine, alice):
    assert "wireguard" in machine.run("ip -all netns exec ip -details link")
    address = inside(alice, "hostname -i").split()[0]
    alice.run("wg-quick", "up", "./limited.conf")
    machine.wait_for(lambda: alice.fetch(f"http://{address}") == "a page", "an answer in the tunnel")
    alice.run("wg-quick", "down", "./limited.conf")


def test_a_container_has_its_limits_and_she_reads_its_usage(alice):
    limits = inside(alice, "cd /sys/fs/cgroup; cat memory.max memory.swap.max cpu.max pids.max")
    assert limits.splitlines() == [str(128 * 2**20), "0", "100000 100000", "4096"]
    assert inside(alice, "tail /dev/zero; echo $?").endswith("137")
    assert "128 MiB" in alice.type("workload", "usage", "limited/web")


def test_all_containers_together_leave_the_machine_some_processes(machine):
    together = machine.run("cat /sys/fs/cgroup/machine.slice/machine-workloadmanager.slice/pids.max")
    assert int(together) < int(machine.run("cat /proc/sys/kernel/threads-max"))


def test_a_volume_grows_while_it_is_in_use(machine, alice):
    before = machine.run("pgrep -ox httpd")
    alice.type("up", LIMITED, *SIGNED, "--volume-size", "files=2GiB", "--no-access")
    assert int(inside(alice, "df -Pm /files").splitlines()[-1].split()[1]) > 1800
    assert machine.run("pgrep -ox httpd") == before


def test_a_program_that_runs_out_of_memory_is_said_to(machine, alice):
    alice.type("up", LIMITED, *SIGNED, "--profile", "hungry", "--no-access", status=None)
    machine.wait_for(lambda: "it ran out of memory" in alice.type("ps", "limited"), "the failure of eats")
    alice.type("down", LIMITED, "--volumes", "--yes")


def test_a_power_cut_during_the_pause_of_a_backup_loses_no_row(around, machine, alice):
    with losing_no_row(around):
        backup = hold_backup_in_its_pause(machine, alice)
        machine.cut_power()
        backup.kill()
        machine.switch_on()
        wait_for_grid(around)
    wait_for_backup(around)


def test_an_app_and_a_container_of_docker_reach_a_site_after_that_boot_and_a_restart_of_docker(around, machine, alice):
    around.dns["outside.example"] = Host(around.internet, 11, FAR).serve("far away").address
    fetch = "busybox wget -qO- http://outside.example"
    machine.run(
        "tar -c -C / usr/bin/busybox $(ldd /usr/bin/busybox | grep -o '/\\S*') --dereference | docker import - own"
    )
    for command in ("start", "restart"):
        machine.run(f"systemctl {command} docker")
        assert "-P FORWARD DROP" in machine.run("iptables --list-rules")
        assert machine.run(f"docker run --rm own {fetch}") == "far away"
        assert alice.type("exec", "choir/web", "--", *fetch.split()) == "far away"


def test_setup_again_enlarges_the_pool_and_leaves_caddy_and_the_containers_running(around, machine):
    processes = "pgrep -x caddy; pgrep -ox postgres"
    before = machine.run(processes)
    gibibytes = int(machine.run(f"stat --format %s {POOL}.img")) // 2**30
    count_blocks = f"stat --file-system --format %b {POOL}"
    blocks = int(machine.run(count_blocks))
    assert "invitation" not in machine.run(f"workloadmanager setup {DOMAIN} --pool {gibibytes + 1}GiB")
    assert int(machine.run(count_blocks)) > blocks
    wait_for_grid(around)
    assert machine.run(processes) == before
    print(machine.run("workloadmanager doctor"))


def test_containers_that_eat_all_memory_take_down_neither_server_nor_agent_nor_caddy(around, machine, alice):
    machine.run("systemctl daemon-reload")
    before = list_processes(machine)
    hold = "exec >&- 2>&-; (head -c 1300M /dev/zero; sleep 1h) | tail > /dev/null"
    alice.type("exec", "choir/web", "--", "setsid", "--fork", "sh", "-c", hold)
    machine.wait_for(lambda: "memory of its node is nearly full" in alice.type("ps", "choir"), "the warning")
    alice.type("exec", "choir/cache", "--", "setsid", "--fork", "sh", "-c", hold)
    kills = machine.wait_for(lambda: machine.run("dmesg | grep oom-kill:", check=False), "the end of a process")
    print(kills)
    assert "global_oom" not in kills
    machine.run("pkill -x tail", check=False)
    wait_for_grid(around)
    assert list_processes(machine) == before
