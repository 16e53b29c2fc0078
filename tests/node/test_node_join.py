"""``node join`` makes a new machine a node, at a closed server with TLS."""

import json
import re
import shlex
from pathlib import Path

import pytest
from support.closed_grid import URL, closed_grid
from support.machines.firewalls import DOCKER
from support.waiting import until

from workloadmanager.signing import Key

pytestmark = pytest.mark.node
UNIT = "workloadmanager-node.service"
EXAMPLE = Path(__file__).resolve().parents[2] / "examples" / UNIT


@pytest.fixture(scope="module")
def closed(podman):  # noqa: ARG001 - it has to be there
    """A grid with farm 1."""
    with closed_grid() as grid:
        farmer = grid.manager.phonebook.add(name="Oda", public_key=Key.generate().public_key)
        grid.manager.directory.add_farm(name="Mühle", farmer_tid=farmer.id)
        yield grid


@pytest.fixture
def token(closed):
    return closed.manager.farms_token(farm_id=1)


@pytest.fixture
def machine(closed):
    return closed.add_machine()


def used_by(grid, token):
    return grid.manager.farms_joined(farm_id=1, number=token.number).node_id


def offer_of(grid, machine):
    (found,) = grid.manager.nodes_find(node_id=machine.node_id).nodes
    return found


def settings_in(unit):
    """The lines of a unit that do not depend on the machine."""
    return set(re.findall(r"(?m)^(?!ExecStart|Environment|RequiresMountsFor)\w+=.*", unit))


def test_one_command_makes_an_approved_node_and_a_second_one_changes_its_options(closed, machine, token):
    machine.folder = machine.home / "Oda's node 100%h ${HOME}"
    (trusted := machine.home / 'Müller\\ "CA".pem').symlink_to(machine.environment["SSL_CERT_FILE"])
    machine.environment["SSL_CERT_FILE"] = str(trusted)
    status, printed = machine.join(f"{URL}/offer", token.token.upper(), "--cpu", "1", "--allow-registry", "10.0.0.5")
    assert status == 0, printed
    found = offer_of(closed, machine)
    assert (found.approved, found.farm, found.total.cpu, found.registries) == (True, "Mühle", 1, ["10.0.0.5"])
    assert (used_by(closed, token), machine.node_id in printed, "Next: " in printed) == (machine.node_id, True, True)
    until(lambda: closed.manager.directory.last_polls([machine.node_id]), "its poll")
    unit = (machine.units / UNIT).read_text()
    assert token.token not in unit.lower()
    assert f"--owner-id={closed.manager.farms_get(farm_id=1).threebot_id}" in unit
    assert settings_in(unit) == settings_in(EXAMPLE.read_text())
    assert f"RequiresMountsFor: {machine.folder} " in machine.path(f"/run/systemd/{UNIT}.loaded").read_text()
    assert (machine.units / "multi-user.target.wants" / UNIT).is_symlink()

    closed.manager.nodes_pause(node_id=machine.node_id)
    status, printed = machine.join(URL, token.token, "--allow-registry", "10.0.0.6", "--allow-registry", "10.0.0.7")
    assert (status, "until you resume it" in printed) == (0, True), printed
    assert offer_of(closed, machine).registries == ["10.0.0.6", "10.0.0.7"]


@pytest.mark.long
def test_beside_docker_it_names_the_rules_and_a_later_join_keeps_her_consent(machine, token):
    machine.run("iptables-restore", input=DOCKER)
    _, printed = machine.join(URL, token.token)
    assert "iptables -w -A FORWARD -i wmh+ -j ACCEPT" in printed
    assert "but the firewall blocks traffic from containers" in printed
    for options in (["--open-firewall"], []):
        assert "and polls for workloads" in machine.join(URL, token.token, *options)[1]
        assert "--open-firewall" in (machine.units / UNIT).read_text()


@pytest.mark.long
def test_a_machine_that_lacks_something_keeps_its_token_and_gets_no_unit(closed, machine, token):
    machine.serve("another web server")
    status, printed = machine.join(URL, token.token, "--gateway-domain", "elsewhere.example")
    assert (status, "--gateway-listen" in printed, "add an A record" in printed) == (1, True, True), printed
    assert (used_by(closed, token), list(machine.units.iterdir())) == ("", [])


@pytest.mark.long
def test_a_folder_in_which_podman_cannot_work_is_refused_before_the_token_is_used(closed, machine, token):
    status, printed = machine.join(URL, token.token, '--data-dir=../a "node"')
    assert (status, "with --data-dir" in printed, used_by(closed, token)) == (1, True, ""), printed


@pytest.mark.long
def test_a_server_that_is_not_trusted_gets_no_token(closed, machine, token):
    del machine.environment["SSL_CERT_FILE"]
    status, printed = machine.join(URL, token.token)
    assert (status, "certificate" in printed, used_by(closed, token)) == (1, True, ""), printed


@pytest.mark.long
def test_the_unit_of_another_node_stays(closed, machine, token):
    (machine.units / UNIT).write_text(EXAMPLE.read_text())
    status, printed = machine.join(URL, token.token)
    assert (status, "systemctl disable --now" in printed, used_by(closed, token)) == (1, True, ""), printed
    assert (machine.units / UNIT).read_text() == EXAMPLE.read_text()


@pytest.mark.long
def test_a_node_that_does_not_start_shows_its_log_and_can_join_again(machine, token):
    status, printed = machine.join(URL, token.token, "--address", "x" * 300)
    assert (status, "does not start" in printed, "node.address" in printed) == (1, True, True), printed
    status, printed = machine.join(URL, token.token)
    assert status == 0, printed


@pytest.mark.long
def test_without_systemd_it_prints_the_command_that_runs_the_node(closed, machine, token):
    machine.path("/run/systemd/system").rmdir()
    status, printed = machine.join(URL, token.token)
    assert (status, "no systemd" in printed, list(machine.units.iterdir())) == (0, True, []), printed
    command = shlex.split(printed.rpartition("Next: sudo ")[2])
    assert json.loads(machine.join(URL, token.token, "--json")[1])["command"] == command
    machine.run(*command, "--once")
    found = offer_of(closed, machine)
    assert (found.approved, "container" in found.kinds) == (True, True)
