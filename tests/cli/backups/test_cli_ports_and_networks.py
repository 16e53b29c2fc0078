"""Open ports and shared networks through the life of an app, beside the other apps of its customer."""

import json
import re

import pytest

from workloadmanager import apps
from workloadmanager.errors import Conflict

from ..conftest import ALICE, TIDS
from .conftest import FEATURES
from .steps import MOVE

FILE = """\
services:
  web: {image: "nginx:1.27", ports: ["222:22", "7000-7002:7000-7002/udp"]}
  db: {image: "postgres:15", volumes: [rows:/rows], networks: [backend]}
volumes: {rows: }
networks: {backend: {name: backend}}
"""
OFFERED = [*FEATURES, "ports", "shared_networks", "folders"]
BOTH = ({"222/tcp": 22}, ["backend"])
NEITHER = ({}, [])
OPENS = "web opens 222/tcp → 22 to everybody, over IPv4; IPv6 stays closed."
JOINS = "db is in the shared network backend, as db, choir-db-1."


@pytest.fixture
def home(grid):
    for node in (grid.north, grid.south):
        node.offer(OFFERED)
    (grid.folder / "compose.yaml").write_text(FILE)
    return grid


@pytest.fixture
def choir(home):
    home.sign("up --node north --backup vault --open web:22 --join backend")
    home.await_snapshot(2)
    return home


def read_reach(node, number=2):
    return node.options(number, "web").ports, list(node.options(number, "db").shared_networks)


def test_nothing_reaches_out_until_the_flags_say_so_and_then_it_stays_until_none(home):
    plan = home.sign("up --node north")
    assert "add --open web:22 --open web:7000" in plan
    assert "add --join backend" in plan
    assert read_reach(home.north) == NEITHER
    home.edit("rows:/rows", "rows:/rows, /srv/media:/media")
    plan = home.sign("up --open web:22 --join backend --share /srv/media")
    shared = {JOINS, "db mounts the server's /srv/media at /media."}
    for shown in (plan, home.sign("up")):
        assert {OPENS, *shared} <= set(shown.splitlines())
    ends = {
        "web closes 222/tcp → 22.",
        "db leaves the shared network backend.",
        "The server keeps /srv/media, which db mounts.",
    }
    assert ends <= set(home.ask("down -v --dry-run").splitlines())
    reached = "Everybody reaches port 22 of web at 185.69.166.2:222, over IPv4 only."
    assert {reached, *shared} <= set(home.ask("ps").splitlines())
    assert home.cli("port", "web", "22", "--key", "alice").out == "0.0.0.0:222\n"
    home.sign("up db")
    assert "are the whole list" in home.sign("up db --open none", 1)
    assert read_reach(home.north) == BOTH
    assert "222/tcp → 22, 7000-7002/udp → 7000-7002" in home.sign("up --open web")
    home.sign("up --open none --join none")
    assert read_reach(home.north) == NEITHER


def test_the_ports_of_a_failed_update_are_neither_shown_nor_kept(choir):
    choir.edit("nginx:1.27", "broken")
    choir.sign("up --open web:7000", 1)
    assert json.loads(choir.ask("ps web --json"))["services"][0]["open_ports"] == {"222/tcp": 22}
    choir.edit("broken", "nginx:1.28")
    choir.sign("up")
    assert read_reach(choir.north) == BOTH


def test_a_rollback_and_a_restore_in_place_neither_open_nor_close_anything(choir):
    snapshot = choir.await_snapshot(2).snapshot_id[:8]
    choir.edit("1.27", "1.28")
    choir.sign("up --open none --join none")
    assert "do not go back" in choir.sign(f"restore choir --at {snapshot}")
    assert read_reach(choir.north) == NEITHER
    choir.sign("up --open web:22 --join backend")
    choir.sign("rollback")
    assert read_reach(choir.north) == BOTH


def test_a_rollback_over_renamed_services_keeps_the_port_and_the_network_of_the_app(choir):
    choir.edit("web:", "site:")
    choir.edit("db:", "database:")
    choir.sign("up --name choir --open site:22 --join backend")
    assert "do not go back" not in choir.sign("rollback")
    assert read_reach(choir.north) == BOTH


def test_up_ends_with_the_open_port_and_port_says_that_localhost_does_not_answer(home):
    ending = home.sign("up --node north --open web").splitlines()[-3:]
    assert any(re.search(r"answers everybody at .*222 \(web\), .*7000-7002/udp \(web\)", line) for line in ending)
    assert "not at localhost" in home.ask("port web 22")


def test_a_port_that_another_program_has_taken_is_named_until_that_program_stops(choir):
    choir.north.taken_ports["web"] = [["222/tcp", "sshd"]]
    choir.sign("up --force-recreate")
    assert "(web) has lost its port 222/tcp, as the program sshd listens there" in choir.ask("ps")
    assert "free_port" in [task.does for task in choir.status(2).tasks]
    choir.north.taken_ports.clear()
    choir.sign("up --force-recreate")
    assert "has lost" not in choir.ask("ps")


def test_a_plan_names_the_flag_if_a_neighbour_has_joined_its_own_network_by_the_short_name(home):
    home.edit("{backend: {name: backend}}", "{backend: }")
    home.sign("up --node north --join backend")
    home.edit("{backend: }", "{backend: {name: choir_backend}}")
    wiki = "up --name wiki --join choir_backend --dry-run"
    assert "Run its up again with --join backend --join choir_backend." in home.ask(wiki)
    home.edit("{backend: {name: choir_backend}}", "{backend: }")
    home.sign("up --join backend --join choir_backend")
    home.edit("{backend: }", "{backend: {name: choir_backend}}")
    assert "it meets reservation 2 (choir)" in home.ask(wiki)
    assert "Run its up again" not in home.ask(wiki)


def test_a_port_of_another_app_is_refused_by_the_plan_until_that_app_stops(choir):
    alice = apps.Client(choir.manager, ALICE, timeout=20)
    with pytest.raises(Conflict, match=r"web cannot open 222/tcp, as web of .*choir.* has it"):
        alice.plan_up(name="wiki", node="north", open="web")
    alice.plan_up(name="wiki", node="south", open="web", join="backend")
    choir.sign("stop")
    assert "cannot start while this app has 222/tcp" in choir.sign("up --name wiki --node north --open web")
    assert "cannot open 222/tcp" in choir.sign("start", 1)


def test_the_ports_of_the_node_a_friend_and_an_older_node_are_refused_before_anything_is_signed(home):
    assert "only the owner of a node can open" in home.run("up --node north --open web --key bob --dry-run", 1)
    assert "open ports, which need an owner" in home.sign("up --node gate --open web", 1)
    assert "between apps" in home.sign("up --node gate --join backend", 1)
    home.sign("up --node gate")
    assert "opens no ports; that needs an owner" in home.sign("up --open web", 1)
    assert "has to upgrade it" in home.sign("up --join backend", 1)
    home.gate.offer([*OFFERED, "ssh"], gateway="gw.example", ssh_port=222)
    assert "another --ssh-port" in home.sign("up --open web", 1)
    home.edit("222:22", "443:443")
    assert "the gateway of its node has it" in home.sign("up --open web", 1)
    assert home.status(2).revision == 1


def test_an_app_with_ports_goes_to_a_node_that_its_customer_owns(home):
    home.gate.offer(OFFERED, gateway="gw.example")
    home.south.offer(OFFERED, owner_id=TIDS["alice"])
    assert "on node south" in apps.Client(home.manager, ALICE).plan_up(open="web").summary


def test_a_new_member_goes_to_its_neighbours_and_plans_name_clashes_and_heirs(choir):
    assert "on node north" not in choir.ask("up --name wiki --dry-run")
    assert "No other app of yours" in choir.run("up --node north --join backend --key bob --dry-run")
    plan = choir.sign("up --name wiki --join backend")
    assert "on node north" in plan
    assert "db is also a name in reservation 2 (choir)" in plan
    for command in ("down -v", "up --join none"):
        assert "the name db then leads to reservation 3 (wiki)" in choir.ask(f"{command} --dry-run")


def test_only_the_plan_of_a_new_neighbour_says_that_a_proxy_has_to_be_restarted(choir):
    assert "as nginx does" in choir.sign("up --name wiki --join backend")
    assert "as nginx does" not in choir.sign("up --name wiki --force-recreate")
    assert "as nginx does" not in choir.ask("up --name alone --dry-run")


def test_a_copy_gets_nothing_and_a_moved_app_keeps_its_networks_but_not_its_neighbours(choir):
    assert "it is not in backend" in choir.sign("restore choir --name trial --node north")
    assert read_reach(choir.north, 3) == NEITHER
    choir.sign("up --name wiki --join backend")
    plan = choir.sign(MOVE)
    assert "it leaves reservation 4 (wiki) behind" in plan
    assert "use up --open web:22" in plan
    assert read_reach(choir.south, 5) == ({}, ["backend"])


def test_an_app_that_is_restored_in_place_of_its_original_keeps_its_networks(choir):
    choir.switch_off(choir.north)
    choir.sign("restore choir --node south")
    assert read_reach(choir.south, 3) == ({}, ["backend"])


def test_ps_says_why_a_service_has_failed_before_it_lists_ports_and_networks(home):
    home.north.crashing.add("db")
    home.north.ended.add("db")
    home.sign("up --node north --open web:22 --join backend", status=1)
    shown = home.ask("ps")
    assert shown.index("\ndb: ") < shown.index("Everybody reaches") < shown.index(JOINS)
