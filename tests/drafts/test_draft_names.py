"""Drafts give names their gateway and their port, and nodes behind NAT a hub."""

import json
import time

import pytest
from support.steps.managers import Between

from workloadmanager.drafts import (
    DATA,
    AppDefinition,
    Choices,
    ContainerRequirements,
    Customer,
    Publication,
    Requirements,
    Sources,
    access_of,
    complete,
    draft_of,
    read_compose,
)
from workloadmanager.errors import Conflict, InputError
from workloadmanager.signing import Key

from .conftest import ALICE, HEAD, NODE, OTHER, container_with

FAR, HOME = (Key(bytes([number]) * 32) for number in (4, 5))


def add_gateway(grid, key=OTHER, name="harbour", domain="gw.example", **more):
    """Add a gateway that runs no containers."""
    grid.add_node(key, name, **{"address": "198.51.100.2", "kinds": ["network"], "gateway": domain} | more)


def behind_nat(grid):
    """Put the node north behind NAT, and add the gateway harbour."""
    grid.add_node(NODE, "north", address="192.168.1.7")
    add_gateway(grid)
    return grid


@pytest.fixture(scope="module")
def home(shared):
    """A grid behind NAT, for the tests that store nothing."""
    return behind_nat(shared)


def sites(made):
    return [(each["name"], each["port"], each["node_id"]) for each in json.loads(made.json).get("publish", ())]


def nodes_of(made):
    return [each.node_id for each in made.data.networks[0].network_resources]


def project_of(service="", extension="", publish=()):
    text = f"services:\n  web:\n    image: nginx\n    {service}\nx-workloadmanager:\n  {extension}\n"
    return read_compose(text, "compose.yaml", choices=Choices(publish=publish))


def first(manager, project, name="my_shop"):
    app = AppDefinition(manager, project, "compose.yaml", int(time.time()), Sources(), name, "")
    return app.plan_order(Customer(1, ALICE))


@pytest.mark.parametrize(
    ("typed", "name"),
    [
        (" Choir ", "choir"),
        ("HTTPS://Www.Choir.Example./", "www.choir.example"),
        ("chöre", "xn--chre-6qa"),
        ("cho\u0308re", "xn--chre-6qa"),
        ("straße.example", "xn--strae-oqa.example"),
    ],
)
def test_a_name_is_taken_as_people_type_it(typed, name):
    assert Publication(typed).name == name


@pytest.mark.parametrize(
    "typed",
    ["*.choir.example", "choir.example/a", "a b", "a_b", "-a", "a..b", "x" * 64, "8080", "192.0.2.1", ".", "a\x1b"],
)
def test_what_is_no_name_is_refused(typed):
    with pytest.raises(InputError) as refused:
        Publication(typed)
    assert refused.value.path == "publish"


@pytest.mark.parametrize(
    "written",
    ["choir:80", "['https://Choir.gw.example:80']", "{name: choir, port: 80}", "[{Name: choir, port: 80/tcp}]"],
)
def test_an_order_file_has_short_and_long_forms(home, written):
    assert sites(home.container(f"publish: {written}")) == [("choir.gw.example", 80, OTHER.node_id)]


@pytest.mark.parametrize(
    ("entry", "path", "message"),
    [
        ("{name: a b, port: 80}", "[1].name", "is not a name"),
        ("{name: b, port: 70000}", "[1].port", "is not a port"),
        ("{name: b, prot: 80}", "[1].prot", "port"),
        ("{name: b}", "[1]", "as in port: 80"),
        ("{name: b, port: 80, gateway: north}", "[1]", "north is not a gateway"),
        ("{name: b, port: 80, gateway: harbor}", "[1]", "harbour"),
        ("a:81", "[1]", "published twice"),
        ("customer-2:80", "[1]", "must not begin with customer-"),
        ("a.b.gw.example:80", "[1]", "must have one label"),
    ],
)
def test_an_error_in_a_name_has_its_line_also_if_the_server_finds_it(home, entry, path, message):
    (problem,) = home.problems_of(container_with(f"publish:\n- a:80\n- {entry}"))
    assert (problem.line, problem.path, message in problem.message) == (7, f"containers[0].publish{path}", True)


def test_too_many_names_and_names_outside_a_container_are_refused(home):
    (problem,) = home.problems_of(container_with(f"publish: {[f'n{each}:80' for each in range(21)]}"))
    assert (problem.line, "at most 20" in problem.message) == (5, True)
    (problem,) = home.problems_of(container_with("") + "publish: [choir]\n")
    assert "belongs to a container" in problem.message


def test_other_names_are_another_reservation(grid):
    home = behind_nat(grid)
    numbers = [home.register(container_with(f"publish: {each}:80"), once=True).id for each in ("a", "b", "a")]
    assert numbers == [1, 2, 1]


def test_a_written_network_has_to_have_the_gateway(home):
    network = "networks: [{name: n, network_resources: [{node_id: north, wireguard_listen_port: 6001}]}]\n"
    (problem,) = home.problems_of(container_with("publish: a:80") + network)
    assert (problem.line, "leave out networks" in problem.message) == (5, True)


def test_a_node_behind_nat_and_the_computer_connect_to_the_gateway_also_without_names(home):
    made = home.container("", requirements=Requirements(seed=b"seed"))
    hub, hidden = made.data.networks[0].network_resources
    assert (hub.node_id, hidden.node_id) == (OTHER.node_id, NODE.node_id)
    (peer,) = hidden.peers
    assert (peer.public_key, peer.endpoint) == (hub.wireguard_public_key, f"198.51.100.2:{hub.wireguard_listen_port}")
    node, computer = hub.peers
    assert (node.public_key, node.endpoint, computer.endpoint) == (hidden.wireguard_public_key, "", "")
    assert {*computer.allowed_iprange} < {*peer.allowed_iprange}
    assert hidden.iprange in made.order.access
    assert access_of(made.data, b"seed", home.manager.directory.get_node) == made.order.access


def test_a_public_node_gets_a_gateway_only_for_names_or_on_request(grid):
    add_gateway(grid)
    assert nodes_of(grid.container("")) == [NODE.node_id]
    assert nodes_of(grid.container("", requirements=Requirements(gateway="harbour"))) == [OTHER.node_id, NODE.node_id]


def test_a_customer_can_keep_gateways_out(home):
    made = home.container("", requirements=Requirements(gateway="none"))
    assert (nodes_of(made), "nobody can reach it" in made.remarks[0]) == ([NODE.node_id], True)


def test_a_node_that_is_a_gateway_is_chosen_before_one_with_more_capacity(grid):
    add_gateway(grid, kinds=["container", "network"], cores=1)
    assert nodes_of(grid.container("")) == [OTHER.node_id]
    assert grid.register(HEAD + "volumes: [{size: 1}]", dry_run=True).data.volumes[0].node_id == NODE.node_id


class Offline(Between):
    """A server that has not seen harbour for an hour."""

    def nodes_find(self, **arguments):
        reply = self._manager.nodes_find(**arguments)
        for node in reply.nodes:
            node.online = node.name != "harbour"
        return reply


def test_the_gateway_is_that_of_the_domain_or_else_online_or_else_of_the_same_farmer(grid):
    home = behind_nat(grid)
    home.manager.phonebook.add(name="bob", public_key=HOME.public_key, tid=2)
    home.manager.directory.add_farm(name="far", farmer_tid=2)
    add_gateway(home, FAR, "far", "far.example", cores=64)
    home.manager.nodes_edit(node_id=FAR.node_id, farm_id=2)
    assert sites(home.container("publish: a:80")) == [("a.gw.example", 80, OTHER.node_id)]
    assert sites(home.container("publish: a.far.example:80")) == [("a.far.example", 80, FAR.node_id)]
    real, home.manager = home.manager, Offline(home.manager)
    made = home.container("")
    assert (nodes_of(made)[0], any("far has another farmer" in each for each in made.remarks)) == (FAR.node_id, True)
    real.nodes_pause(node_id=FAR.node_id)
    assert any("harbour is offline" in each for each in home.container("").remarks)
    assert "paused" in home.problems_of(container_with("publish: a.far.example:80"))[0].message


def test_requirements_have_names(home):
    requirements = Requirements(
        containers=[
            ContainerRequirements(image="docker://docker.io/library/nginx:1", publish=[Publication("Choir", 80)])
        ]
    )
    data = draft_of(home.manager, 1, requirements).data | {"expiration_reservation": "+1d"}
    order = complete(home.manager.registry, {"customer_tid": 1, DATA: data}, int(time.time()))
    reply = home.manager.reservation_register(reservation=order, dry_run=True, status=True)
    assert [each.url for each in reply.status.sites] == ["https://choir.gw.example"]


@pytest.mark.parametrize(
    ("service", "extension", "given", "wanted"),
    [
        ("ports: ['8080:3000', '53/udp']", "", ["web"], [("my-shop", 3000)]),
        ("ports: ['8080:80', '9090:8080']", "", ["web:8080"], [("my-shop", 8080)]),
        ("ports: ['8080:80']\n    expose: [8080]", "", ["web:8080"], [("my-shop", 8080)]),
        ("ports: ['8080:80/udp']", "", ["web:8080"], [("my-shop", 8080)]),
        ("ports: [80, 443]", "publish: web", [], [("my-shop", 80)]),
        ("expose: ['9000']", "publish: {web: [a, b]}", [], [("a", 9000), ("b", 9000)]),
        ("", "publish: {'web:81': yes}", [], [("my-shop", 81)]),
        ("", "publish: [web:81=a, web:81=b]", ["web:82=A"], [("b", 81), ("a", 82)]),
    ],
)
def test_a_service_has_the_name_of_the_reservation_and_its_own_port(home, service, extension, given, wanted):
    found = first(home.manager, project_of(service, extension, given)).dry_run.status.sites
    assert [(each.name.removesuffix(".gw.example"), each.port) for each in found] == wanted


@pytest.mark.parametrize(
    ("service", "given", "message"),
    [
        ("ports: [3000, 9000]", "web=a", "has the ports 3000, 9000; give the one that answers HTTP, as in web:3000=a"),
        ("", "web", "as in web:80"),
        ("ports: ['8080:80']", "web:8080=a", "the host's side of 8080:80; give the container's side, as in web:80=a"),
        ("ports: ['127.0.0.1:81-82:7001-7002']", "web:82", "as in web:7002"),
        ("ports: [{published: 8080, target: 80}]", "web:8080", "as in web:80"),
        ("", "wep", "web"),
        ("", "8080:80", "SERVICE[:PORT][=NAME]"),
        ("", "web=a:80", "SERVICE[:PORT][=NAME]"),
    ],
)
def test_a_service_whose_name_is_not_clear_is_refused_with_what_to_type(home, service, given, message):
    for own, publish, location in (
        ("", [given], (0, "--publish")),
        (f"publish: '{given}'", [], (6, "x-workloadmanager")),
    ):
        with pytest.raises(InputError) as refused:
            first(home.manager, project_of(service, own, publish))
        (problem,) = refused.value.problems
        assert (problem.line, problem.path.partition(".")[0], message in problem.message) == (*location, True)


class Redirecting(Between):
    """A server that answers with another name."""

    def reservation_register(self, **arguments):
        reply = self._manager.reservation_register(**arguments)
        reply.reservation.json = reply.reservation.json.replace("choir.", "other.")
        return reply


def test_nothing_is_signed_if_the_server_answers_with_other_names(home):
    with pytest.raises(Conflict):
        first(Redirecting(home.manager), project_of(publish=["web:80=choir"]))
