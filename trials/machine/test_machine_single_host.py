"""One person makes an empty server of 2 GiB her grid, as ``docs/own-server.md`` says, and later loses that server."""

import json
import re
import shutil
import ssl
from pathlib import Path

import pytest
from machine.virtual import AUTHORITIES, TIMEOUT, eventually
from support.machines import applications
from support.machines.hosts import FAR, Host
from support.machines.images import busybox
from support.machines.public import DOMAIN
from support.machines.repositories import LOGIN, RestServer, install_restic

pytestmark = [pytest.mark.node, pytest.mark.long]

URL = f"https://{DOMAIN}"
APP = f"https://choir.{DOMAIN}"
SIGNED = ("--yes", "--timeout", TIMEOUT)
SERVICES = "workloadmanager workloadmanager-node workloadmanager-gateway"
PAGE = "Second edition, +PONG, singers: ada bea"


@pytest.fixture(scope="module")
def hardware():
    return {"memory": "2G", "packages": ()}


@pytest.fixture(scope="module")
def repository(around):
    """The address of her backups, at another provider."""
    around.alice.environment |= LOGIN
    return RestServer(Host(around.internet, 9, FAR)).url("alice")


def set_up(around):
    """Run the one command, and return the invitation."""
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
    assert around.visit(APP) == PAGE.replace("Second", "First")


def test_an_edit_goes_live_and_backups_fit_beside_the_three_services(around, alice, repository):
    page = alice.home / "choir/index.cgi"
    page.write_text(page.read_text().replace("First", "Second"))
    deploy(alice, "--backup", repository, "--max-pause", "5min")  # emulation makes the pause long
    wait_for_grid(around)
    assert json.loads(alice.type("backup", "now", "choir", "--json"))["snapshot_id"]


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


def test_setup_again_leaves_caddy_and_the_containers_running(around, machine):
    processes = "pgrep -x caddy; pgrep -ox postgres"
    before = machine.run(processes)
    assert "invitation" not in machine.run(f"workloadmanager setup {DOMAIN}")
    wait_for_grid(around)
    assert machine.run(processes) == before
    print(machine.run("workloadmanager doctor --config /etc/workloadmanager/serve.toml"))


def test_all_works_after_a_reboot(around, machine):
    machine.reboot()
    wait_for_grid(around)
    wait_for_database(around.alice)


def test_containers_that_eat_all_memory_take_down_neither_server_nor_agent_nor_caddy(around, machine, alice):
    machine.run("systemctl daemon-reload")
    before = list_processes(machine)
    hold = "(head -c 900M /dev/zero; sleep 600) | tail > /dev/null"
    for service in ("web", "cache"):
        alice.type("exec", f"choir/{service}", "--", "setsid", "--fork", "sh", "-c", f"exec >&- 2>&-; {hold}")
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
