"""One person makes a server with 2 GiB and Docker her grid, as ``docs/own-server.md`` says, and later loses it."""

import json
import re
import shutil
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from pathlib import Path

import pytest
from machine.disk import REPOSITORY
from machine.virtual import AUTHORITIES, TIMEOUT, eventually
from support.machines import applications
from support.machines.hosts import FAR, Host
from support.machines.images import busybox
from support.machines.nodes import COMMAND
from support.machines.public import DOMAIN
from support.machines.repositories import LOGIN, RestServer, install_restic

pytestmark = [pytest.mark.node, pytest.mark.long]

URL = f"https://{DOMAIN}"
APP = f"https://choir.{DOMAIN}"
SIGNED = ("--yes", "--timeout", TIMEOUT)
SERVICES = "workloadmanager workloadmanager-node workloadmanager-gateway"
PAGE = "Second edition, +PONG, singers: ada bea"
SMALL_APPS = ("album", "blog", "feeds", "links", "notes", "tasks", "wiki")
POOL = "/var/lib/workloadmanager-node/pool"
FILL = "for size in 9999999 99999 999 4; do while fallocate -l ${size}k /files/big$((i+=1)); do :; done; done 2>&1"
HOLD_PAUSE = """
until grep -qx 1 $(find /sys/fs/cgroup -name cgroup.freeze) 2>/dev/null; do sleep 0.2; done
pkill -STOP -x restic
grep -rlx 'frozen 1' --include cgroup.events /sys/fs/cgroup"""


@pytest.fixture(scope="module")
def hardware():
    return {"memory": "2G", "packages": ("docker.io",)}


@pytest.fixture(scope="module")
def repository(around):
    """The address of her backups, at another provider."""
    around.alice.environment |= LOGIN
    return RestServer(Host(around.internet, 9, FAR)).url("alice")


def set_up(around):
    """Run the one command, and return the invitation."""
    around.machine.run("systemctl start docker")
    around.dns[DOMAIN] = around.machine.address
    command = f"workloadmanager setup {DOMAIN} --single-host --owner alice --yes --acme {around.authority.url}"
    printed = around.machine.run(f"SSL_CERT_FILE={AUTHORITIES} {command}")
    print(printed)
    assert "does not answer" not in printed
    return re.search(f"{URL}/login#invitation=[^']+", printed)[0]


def deploy(alice, *options):
    printed = alice.type("up", *SIGNED, *options, cwd=alice.home / "choir")
    print(printed)
    return printed


def query(alice, statement, **how):
    return alice.type("exec", "choir/web", "--", "psql", "-qAt", "-c", statement, **how)


def wait_for_database(alice):
    """Wait until ``exec`` reaches PostgreSQL. The first call starts the SSH listener, which is slow here."""
    eventually(lambda: query(alice, "select 6 * 7", status=None) == "42", "an answer of PostgreSQL")


def wait_for_grid(around):
    """Wait until the dashboard, the app and port 8901 answer."""
    eventually(lambda: around.visit(f"{URL}/ready"), "an answer of the dashboard")
    eventually(lambda: around.visit(APP) == PAGE, "the page of the app")
    assert "cache" in around.alice.type("ps", "choir")


def wait_for_small_apps(around):
    for name in SMALL_APPS:
        eventually(lambda name=name: around.visit(f"https://{name}.{DOMAIN}") == name, f"the page of {name}")


@contextmanager
def losing_no_row(around):
    """Let a visitor write rows before, during and after a block. Each acknowledged one has to be there in the end."""
    acknowledged = []
    stop = threading.Event()

    def write():
        while not stop.wait(2):
            if number := around.visit(f"{APP}/cgi-bin/visit.cgi"):
                acknowledged.append(number)

    def await_rows():
        before = len(acknowledged)
        eventually(lambda: len(acknowledged) > before + 3, "more rows")

    visitor = threading.Thread(target=write)
    visitor.start()
    try:
        await_rows()
        yield
        await_rows()
    finally:
        stop.set()
        visitor.join()
    wait_for_database(around.alice)
    print(f"{len(acknowledged)} rows were acknowledged")
    assert len(set(acknowledged)) == len(acknowledged)
    assert set(acknowledged) <= set(query(around.alice, "select number from visits").split())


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


def list_processes(machine, services=SERVICES):
    return machine.run(f"systemctl show --property MainPID {services}")


def certificate_at_port_8901(around):
    with around.alice.network():
        return ssl.get_server_certificate((around.machine.address, 8901))


def test_one_command_installs_all_and_prints_an_invitation_that_works_once(around, machine, alice):
    assert machine.run("command -v podman caddy", check=False) == ""
    link = set_up(around)
    print(alice.type("login", link, "--no-passphrase"))
    assert "invitation" in around.operator.type("login", link, "--no-passphrase", status=1)


def test_up_serves_her_code_with_postgresql_and_redis_without_a_registry(around, alice):
    images = {"postgres:15": applications.postgres(), "redis:7": applications.redis(), "busybox:1": busybox()}
    around.start_registry(images | {"restic/restic:0.18.0": applications.restic()})
    shutil.copytree(Path(__file__).with_name("choir"), alice.home / "choir")
    printed = deploy(alice, "--publish", "web")
    assert f"choir runs at {APP}" in printed
    assert not re.search(r"(?i)\b(pay|paid|price|cost)", printed)
    wait_for_database(alice)
    query(alice, "create table singers (name text); insert into singers values ('ada'), ('bea')")
    query(alice, "create table visits (number serial, filler text default repeat('x', 1900))")
    assert around.visit(APP) == PAGE.replace("Second", "First")


def test_an_edit_goes_live_and_backups_fit_beside_the_three_services(around, alice, repository):
    page = alice.home / "choir/index.cgi"
    page.write_text(page.read_text().replace("First", "Second"))
    deploy(alice, "--backup", repository, "--max-pause", "5min")  # emulation makes the pause long
    wait_for_grid(around)
    assert json.loads(alice.type("backup", "now", "choir", "--json"))["snapshot_id"]


def test_seven_more_apps_with_two_volumes_each_need_no_size(around, machine, alice):
    for name in SMALL_APPS:
        folder = alice.home / name
        folder.mkdir()
        shutil.copy(Path(__file__).with_name("small.yaml"), folder / "compose.yaml")
        (folder / ".env").write_text(f"NAME={name}")
        alice.type("up", "--publish", "web:80", *SIGNED, cwd=folder)
    wait_for_small_apps(around)
    print(alice.type("node", "list"), machine.run(f"free -m; df -h / {POOL}"))


def test_a_full_pool_loses_no_row_and_she_is_told_and_can_clean_up(around, machine, alice):
    before = list_processes(machine)
    with losing_no_row(around):
        assert "No space left" in alice.type("exec", "album/web", "--", "sh", "-c", FILL)
        eventually(lambda: not around.visit(f"{APP}/cgi-bin/visit.cgi"), "a refused row")
        eventually(lambda: "pool of its node is nearly full" in alice.type("ps", "choir"), "the warning")
        wait_for_small_apps(around)
        alice.type("exec", "album/web", "--", "sh", "-c", "rm /files/big*")
    assert list_processes(machine) == before


def test_a_power_cut_during_the_pause_of_a_backup_loses_no_row(around, machine, alice):
    with losing_no_row(around):
        backup = hold_backup_in_its_pause(machine, alice)
        machine.cut_power()
        backup.kill()
        machine.switch_on()
        wait_for_grid(around)
    wait_for_small_apps(around)
    eventually(lambda: "snapshot_id" in alice.type("backup", "now", "choir", "--json", status=None), "a backup")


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


def test_down_frees_a_full_pool(machine, alice):
    assert "No space left" in alice.type("exec", "album/web", "--", "sh", "-c", FILL)
    for name in SMALL_APPS:
        alice.type("down", name, "--yes")
    eventually(lambda: int(machine.run(f"df --output=pcent {POOL} | tr -dc 0-9")) < 5, "free space in the pool")


def test_a_stranger_can_neither_join_nor_list_anything(around):
    stranger = around.operator
    assert "only the operator adds users" in stranger.type(
        "user", "add", "mallory", "--no-passphrase", "--connect", URL, status=1
    )
    for noun in ("user", "farm", "node", "reservation"):
        assert "log" in stranger.type(noun, "list", "--connect", URL, status=1)
        assert around.visitor.status(f"{URL}/api/v2/{noun}s", "--max-time", "60") == 401
    assert not re.search("alice|choir", around.visitor.fetch(URL, "--location", "--max-time", "60"))


def test_an_invited_friend_gets_in(around, machine):
    link = re.search(f"{URL}/login#invitation=[^'\\s]+", machine.run("workloadmanager user invite bob"))[0]
    around.operator.type("login", link, "--no-passphrase")
    assert "home" in around.operator.type("farm", "list")


def test_a_new_certificate_reaches_both_ports_and_restarts_no_server(around, machine):
    before = around.visitor.certificate(DOMAIN), certificate_at_port_8901(around)
    server = list_processes(machine, "workloadmanager")
    # Caddy renews a certificate that is near its end. This gives it one, with the key that it has.
    machine.run(f"""
        cd /var/lib/workloadmanager-node/gateway/caddy/certificates/*/{DOMAIN}
        openssl req -x509 -key {DOMAIN}.key -subj /CN={DOMAIN} -addext subjectAltName=DNS:{DOMAIN} -out {DOMAIN}.crt \
            -not_before $(date -d '-89 days' +%Y%m%d000000Z) -not_after $(date -d '+2 days' +%Y%m%d000000Z)
        systemctl restart workloadmanager-gateway""")
    wait_for_grid(around)
    assert around.visitor.certificate(DOMAIN) != before[0]
    assert "workloadmanager-certificate.timer" in machine.run("systemctl list-timers")
    machine.run("systemctl start workloadmanager-certificate")
    eventually(lambda: certificate_at_port_8901(around) != before[1], "the reload of the certificate")
    wait_for_grid(around)
    assert list_processes(machine, "workloadmanager") == server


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


def test_all_works_after_a_reboot(around, machine):
    machine.reboot()
    wait_for_grid(around)
    wait_for_database(around.alice)


def test_containers_that_eat_all_memory_take_down_neither_server_nor_agent_nor_caddy(around, machine, alice):
    machine.run("systemctl daemon-reload")
    before = list_processes(machine)
    hold = "exec >&- 2>&-; (head -c 1300M /dev/zero; sleep 1h) | tail > /dev/null"
    alice.type("exec", "choir/web", "--", "setsid", "--fork", "sh", "-c", hold)
    eventually(lambda: "memory of its node is nearly full" in alice.type("ps", "choir"), "the warning")
    alice.type("exec", "choir/cache", "--", "setsid", "--fork", "sh", "-c", hold)
    kills = eventually(lambda: machine.run("dmesg | grep oom-kill:", check=False), "the end of a process")
    print(kills)
    assert "global_oom" not in kills
    machine.run("pkill -x tail", check=False)
    wait_for_grid(around)
    assert list_processes(machine) == before


def test_after_a_power_cut_the_dashboard_comes_back_without_the_agent(around, machine):
    machine.run("systemctl disable workloadmanager-node; sync")
    machine.cut_power()
    machine.switch_on()
    eventually(lambda: around.visit(f"{URL}/ready"), "an answer of the dashboard")


def test_on_a_new_machine_her_key_and_her_backup_bring_back_the_rows_and_the_code(around, alice):
    repository = json.loads(alice.type("backup", "password", "choir", "--json"))["RESTIC_REPOSITORY"]
    around.replace_machine()
    shutil.rmtree(alice.home / "choir")
    alice.run("podman", "rmi", "--all", "--force")
    install_restic(alice)
    alice.type("login", set_up(around), "--key", "alice")
    print(alice.type("restore", "choir", "--from", repository, *SIGNED))
    wait_for_grid(around)


def test_the_commands_of_the_manual_uninstall_everything(around):
    section = (REPOSITORY / "docs/own-server.md").read_text().partition("## Uninstall")[2].partition("\n## ")[0]
    for command in re.findall(r"(?m)^\$ sudo (.*)", section):
        if command == "reboot":
            around.machine.reboot()
        else:
            around.machine.run(command)
    left = "find /etc /opt /usr/local /var/lib -name 'workloadmanager*'; losetup --list; ip netns; pgrep 'caddy|conmon'"
    assert around.machine.run(left, check=False) == ""
    assert "wmh" not in around.machine.run("nft list ruleset")
