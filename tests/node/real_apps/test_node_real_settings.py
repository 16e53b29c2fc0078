"""Real programs read the settings in the customer's folder, and keep what they save there."""

import json
import re
import shlex

import pytest
from support.machines.home.two_servers import TwoServers
from support.machines.node_grids import application
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

SYNCTHING = """\
name: sync
services:
  app: {image: syncthing/syncthing:1, environment: {PUID: 1234, PGID: 1234}, volumes: [./config:/var/syncthing/config]}
"""
CONFIG = """\
<configuration version="36">
    <gui enabled="true"><apikey>made-up</apikey></gui>
    <options>
        <maxSendKbps>100</maxSendKbps><urAccepted>-1</urAccepted><natEnabled>false</natEnabled>
        <globalAnnounceEnabled>false</globalAnnounceEnabled><relaysEnabled>false</relaysEnabled>
    </options>
</configuration>
"""
MARIADB = """\
name: shop
services:
  db: {image: mariadb:10, environment: {MARIADB_ROOT_PASSWORD: correct-horse}, volumes: [./conf.d:/etc/mysql/conf.d]}
"""


def wait_for(servers, command):
    """Return what a command in a container prints, once it succeeds."""

    def attempt():
        status, printed = servers.grid.try_as_alice(f"exec {command}")
        return not status and [printed]

    return until(attempt, command)[0]


def test_syncthing_keeps_the_password_from_its_own_page_through_her_edit_of_its_settings(grid):
    def ask(path, *options):
        return wait_for(servers, f"app -- curl -sS {shlex.join(options)} http://127.0.0.1:8384{path}")

    def read_limit():
        return json.loads(ask("/rest/config/options", *key))["maxSendKbps"]

    def visit(*options):
        return ask("/", "--output", "/dev/null", "--write-out", "%{http_code}", *options)

    key = ("--fail", "--header", "X-API-Key: made-up")
    servers = TwoServers(grid(0))
    servers.grid.registry.push("syncthing/syncthing:1", application("syncthing"))
    servers.write({"compose.yaml": SYNCTHING, "config/config.xml": CONFIG})
    settings = servers.home / "config/config.xml"
    settings.chmod(0o600)
    servers.sign("up")
    assert (visit(), read_limit()) == ("200", 100)
    ask("/rest/config/gui", *key, "--request", "PATCH", "--data", '{"user": "alice", "password": "correct-horse"}')
    until(lambda: visit() == "401", "the password")

    settings.write_text(CONFIG.replace("100", "900"))
    refusal = " ".join(servers.sign("up", status=1).split())
    assert (visit(), read_limit()) == ("401", 100)

    servers.type(re.search("workloadmanager (cp .*? )FILE", refusal)[1] + "config/config.xml")
    settings.write_text(settings.read_text().replace("<maxSendKbps>100", "<maxSendKbps>900"))
    servers.sign(f"up {refusal.rpartition(', give ')[2]}")
    assert (visit(), visit("--user", "alice:correct-horse"), read_limit()) == ("401", "200", 900)


def test_mariadb_reads_her_settings_which_were_empty_at_first(grid):
    def read_limit():
        return wait_for(servers, "db -- mariadb -h 127.0.0.1 -pcorrect-horse -Nse 'select @@max_connections'").strip()

    servers = TwoServers(grid(0))
    servers.grid.registry.push("library/mariadb:10", application("mariadb"))
    servers.write({"compose.yaml": MARIADB, "conf.d/my.cnf": ""})
    servers.sign("up")
    assert read_limit() == "151"
    servers.write({"conf.d/my.cnf": "[mysqld]\nmax_connections=777\n"})
    servers.sign("up")
    assert read_limit() == "777"
