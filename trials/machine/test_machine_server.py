"""An operator makes a whole machine the server of a grid, as ``docs/setup.md`` says."""

import pytest
from machine.base import AUTHORITIES
from support.machines.public import DOMAIN

pytestmark = [pytest.mark.node, pytest.mark.long]

HOST = f"grid.{DOMAIN}"
URL = f"https://{HOST}"
CONFIG = "--config /etc/workloadmanager/serve.toml"


def wait_for_server(around):
    around.machine.wait_for(lambda: around.visit(f"{URL}/ready"), "an answer of the server")


def test_certbot_and_setup_make_a_grid_that_a_customer_joins(around, machine, alice):
    machine.install("docs/install.md", "On a server")
    machine.install("docs/setup.md", "Start the server")
    machine.run(f"cat {AUTHORITIES} >> /etc/ssl/certs/ca-certificates.crt")
    account = f"--server {around.authority.url} --non-interactive --agree-tos --register-unsafely-without-email"
    machine.run(f"certbot certonly --standalone -d {HOST} {account}")
    printed = machine.run(f"workloadmanager setup {HOST} --operator Example --contact help@grid.example")
    assert "The grid runs" in printed
    alice.type("user", "add", "alice", "--no-passphrase", "--connect", URL)


def test_backups_have_a_timer_and_the_doctor_finds_no_fault(machine):
    assert "workloadmanager-backup.timer" in machine.run("systemctl list-timers")
    machine.run(f"workloadmanager doctor {CONFIG}")


def test_a_restored_backup_has_the_users_of_its_time(around, machine, alice):
    machine.run("systemctl start workloadmanager-backup")
    alice.type("user", "add", "bob", "--no-passphrase", "--connect", URL)
    alice.type("login", URL, "--user", "alice", "--key", "alice")
    assert "bob" in alice.type("user", "list")
    machine.run(f"""
        systemctl stop workloadmanager
        cd /var/lib/workloadmanager
        mv bcdb bcdb.before
        workloadmanager bcdb restore backups/20* {CONFIG}
        chown -R --reference=. bcdb
        systemctl start workloadmanager""")
    wait_for_server(around)
    users = alice.type("user", "list")
    assert "alice" in users
    assert "bob" not in users


def test_behind_a_firewall_setup_reports_no_success_until_it_may_keep_its_rules(around, machine):
    machine.follow("apt-get install ufw")
    machine.run("ufw allow 22/tcp; ufw --force enable")
    assert "the firewall blocks TCP 443, TCP 8901" in machine.run(f"workloadmanager setup {HOST}")
    assert "The grid runs" in machine.run(f"workloadmanager setup {HOST} --open-firewall")
    machine.run("iptables-save | grep -v workloadmanager: | iptables-restore")
    machine.wait_for(
        lambda: machine.run("iptables --list-rules").count("workloadmanager:") == 3, "the return of the rules"
    )
    wait_for_server(around)


def test_a_renewed_certificate_is_served(around, machine):
    before = around.visitor.certificate(HOST)["serialNumber"]
    machine.run("certbot renew --force-renewal --no-random-sleep-on-renew")
    wait_for_server(around)
    assert around.visitor.certificate(HOST)["serialNumber"] != before


def test_server_and_backups_work_after_a_reboot(around, machine, alice):
    machine.reboot()
    wait_for_server(around)
    machine.run("systemctl start workloadmanager-backup")
    assert "alice" in alice.type("user", "list")


def test_the_rules_go_with_their_service(machine):
    assert "the firewall blocks" in machine.run(f"workloadmanager setup {HOST} --no-open-firewall")
    assert "workloadmanager" not in machine.run("iptables --list-rules")
    assert "firewall" not in machine.run("find /etc/systemd -name 'workloadmanager*'")
