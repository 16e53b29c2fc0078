"""What farmers type and servers send is checked before it becomes configuration, a path or a rule."""

import pytest

# No command or call lets such names through, and none shows the ports, so these tests look behind the doorways.
from workloadmanager.cli.commands.farmer._node_gateway import gateway_options
from workloadmanager.errors import InputError
from workloadmanager.node import GatewayOptions
from workloadmanager.node.gateway._claims import Claims
from workloadmanager.node.gateway._gateway import Gateway
from workloadmanager.node.system._workload import LocalWorkload
from workloadmanager.rules import PublishedRoute

CHOIR = PublishedRoute("choir.gw.example", "10.1.1.2", 80)


def network(folder, name="wm-1-1", customer="7", publish=()):
    spec = {"name": "shop", "iprange": "10.1.0.0/16", "publish": publish}
    return LocalWorkload("1-1", "network", customer, spec, name, folder)


@pytest.mark.parametrize("typed", ["GW.Example.", " *.gw.example", "https://gw.example/"])
def test_options_as_people_type_them_mean_the_same_as_clean_ones(typed):
    options = gateway_options(typed, " 192.0.2.7", "HTTPS://ca.example/dir ", "0,50 €")
    assert options == GatewayOptions("gw.example", "192.0.2.7", "https://ca.example/dir", "0.50")


@pytest.mark.parametrize(
    ("typed", "path"),
    [
        (("gateway", ""), "--gateway-domain"),
        (("192.0.2.7", ""), "--gateway-domain"),
        (("gw.example\n}", ""), "--gateway-domain"),
        (("gw.example", "192.0.2.7:443"), "--gateway-listen"),
        (("gw.example", "", "http://ca.example/dir"), "--acme"),
        (("gw.example", "", "https://ca.example/{env.HOME}"), "--acme"),
        (("gw.example", "", "", "-1"), "--name-price"),
        (("", "192.0.2.7"), "--gateway-listen"),
        (("", "", "", "1"), "--name-price"),
    ],
)
def test_an_option_that_cannot_work_is_refused_by_its_name(typed, path):
    with pytest.raises(InputError) as refusal:
        gateway_options(*typed)
    assert refusal.value.path == path


@pytest.mark.parametrize(
    "wrong",
    [
        {"name": "../../etc"},
        {"name": "*.gw.example"},
        {"name": "gw.example"},
        {"name": "a.b.gw.example"},
        {"name": "customer-8.gw.example"},
        {"address": "198.18.0.5"},
        {"address": "10.1.1.2; flush ruleset"},
        {"port": 65536},
    ],
)
def test_a_name_that_no_honest_server_sends_is_refused_and_the_others_go_on(tmp_path, wrong):
    gateway = Gateway("node", tmp_path, GatewayOptions("gw.example"), None, lambda: None)
    good = {"name": CHOIR.name, "address": CHOIR.address, "port": CHOIR.port}
    routes, problems = gateway.read(network(tmp_path, publish=[good | {"name": "band.gw.example"} | wrong, good]))
    assert (routes, len(problems)) == ([CHOIR], 1)


def test_no_port_is_given_again_soon_after_a_deletion_a_change_or_a_restart(tmp_path):
    ports, alices, bobs = [], network(tmp_path), network(tmp_path, "wm-2-1", "8")
    for workload, routes in (
        (alices, [CHOIR]),
        (alices, [PublishedRoute(CHOIR.name, CHOIR.address, 81)]),
        (alices, []),
        (bobs, [CHOIR]),
    ):
        claims = Claims(tmp_path / "claims.json", "gw.example")
        claims.set_routes(workload, routes)
        ports += [each.port for each in claims]
    assert len(set(ports)) == len(ports) == 3
