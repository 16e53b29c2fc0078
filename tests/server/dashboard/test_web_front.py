"""The front page, which strangers may load, and the first page of a new grid."""

import pytest
from support.http_app import SECRET
from support.sites import offer_gateway
from support.world import World

import workloadmanager
from workloadmanager.drafts import route_of
from workloadmanager.signing import Key

from .conftest import looking, serving

STRANGER = {"at": "https://10.0.0.1:8443"}
MALLORY = "mallory-0123456789-abcdef"
GHENT = {"city": "Ghent", "country": "Belgium"}


@pytest.fixture
def grid(new_world):
    """North has an SSD and a gateway, south only a hard disk, and the third farm no prices."""
    north, south = {"cru": 1.5, "mru": 1, "sru": 0.1}, {"cru": 2, "mru": 1.5, "hru": 0.045}
    for farm_id, machine, price, disk in ((1, new_world.north, north, "sru"), (2, new_world.south, south, "hru")):
        terms = {"resource_prices": [{"currency": "EUR", **price}], "wallet_addresses": ["BE68 5390"]}
        new_world.call("farms_edit", farm_id=farm_id, contact="phone 555", **terms)
        new_world.call("nodes_update_total_capacity", node_id=machine.node_id, resource={"cru": 4, "mru": 8, disk: 500})
    new_world.call("farms_edit", farm_id=1, location=GHENT)
    offer_gateway(new_world, new_world.north, name_price="0.5")
    return new_world


@pytest.mark.usefixtures("grid")
def test_a_stranger_sees_places_and_prices_the_cheapest_first(get_new_page):
    page = get_new_page("/", **STRANGER)
    north = "Ghent, Belgium north farm , run by frank.3bot · SSD 1.50 1.00 0.10 0.50 3.50 EUR"
    south = "south farm run by grace.3bot · hard disk 2.00 1.50 0.045 through north farm 0.50 4.23 EUR"
    assert f"{north} {south} named farm run by frank.3bot through north farm 0.50 EUR ask the farmer" in page
    assert "from 3.50 EUR for 30 days" in page
    assert {"/login", "/offer"} < set(page.links)


@pytest.mark.parametrize(
    ("farmer", "price", "address", "farm"),
    [
        ("bob", "0.1", "hill.example", "hill farm"),
        ("bob", "0.9", "hill.example", "north farm"),
        ("grace", "0.9", "hill.example", "hill farm"),
        ("grace", "0.1", "192.168.1.9", "north farm"),
    ],
    ids=["cheaper", "dearer", "of the same farmer", "behind NAT"],
)
def test_the_front_page_names_the_gateway_that_an_order_gets(grid, get_new_page, farmer, price, address, farm):
    directory = grid.manager.directory
    hill = directory.add_farm(name="hill farm", farmer_tid=getattr(grid, farmer).tid)
    grid.call("farms_edit", farm_id=hill.id, resource_prices=[{"currency": "EUR", "cru": 9}])
    node = grid.call("nodes_add", node={"node_id": Key.generate().node_id, "farm_id": hill.id, "address": address})
    grid.call("nodes_add", node={"node_id": grid.north.node_id, "farm_id": 1, "address": "mill.example"})
    offer_gateway(grid, node, "hill.example", name_price=price)
    (gateway,) = route_of(grid.manager, [grid.south.node_id], "", ()).gateways
    assert directory.get_farm(directory.get_node(gateway).farm_id).name == farm
    assert f"0.045 through {farm}" in get_new_page("/", **STRANGER)


def test_a_stranger_learns_nothing_of_accounts_contacts_machines_or_customers(grid, get_new_page):
    disk = {"workload_id": 1, "node_id": grid.south.node_id, "size": 10}
    grid.register(grid.order(description="Choir", volumes=[disk]))
    text = get_new_page("/", **STRANGER).response.text
    assert [each for each in ("BE68", "555", grid.north.node_id[:6], "alice", "Choir", "/now") if each in text] == []


def test_a_grid_without_newcomers_shows_strangers_no_places():
    with World({"newcomers": False}) as world, serving(world) as server:
        page = looking(server)("/", **STRANGER)
        assert ("This grid is for its members" in page, "north farm" in page, "Join" in page) == (True, False, False)
        assert "north farm" in looking(server)("/"), "a guest sees the whole grid anyway"


@pytest.mark.parametrize(
    ("call", "arguments"),
    [
        ("nodes_pause", {}),
        ("nodes_approve", {"approved": False}),
        ("nodes_offer", {"kinds": ["volume"]}),
        ("nodes_update_total_capacity", {"resource": {"cru": 4, "hru": 500}}),
    ],
)
def test_a_place_that_takes_no_small_app_is_left_out(grid, get_new_page, call, arguments):
    grid.call(call, node_id=grid.south.node_id, **arguments)
    page = get_new_page("/", **STRANGER)
    assert ("north farm" in page, "south farm" in page) == (True, False)


def test_without_a_machine_that_answers_the_page_says_so(grid, get_new_page):
    grid.clock.now += 3600
    assert "No node takes orders now." in get_new_page("/", **STRANGER)


def test_free_places_come_first_and_no_web_address_is_promised_without_a_gateway(new_world, get_new_page):
    new_world.call("nodes_set_free_to_use", node_id=new_world.south.node_id, free_to_use=True)
    page = get_new_page("/", **STRANGER)
    assert "A small app south farm run by grace.3bot none free" in page
    assert ("Some farms are free." in page, "with HTTPS" in page) == (True, False)


def test_the_places_are_looked_up_once_in_ten_seconds(grid, get_new_page):
    get_new_page("/", **STRANGER)
    grid.call("nodes_pause", node_id=grid.south.node_id)
    assert "south farm" in get_new_page("/", **STRANGER)
    grid.clock.now += 10
    assert "south farm" not in get_new_page("/", **STRANGER)


def test_what_a_farmer_calls_her_town_stays_text(grid, get_new_page):
    grid.call("farms_edit", farm_id=2, location={"city": "<img src=x>", "country": "مصر"})
    page = get_new_page("/", **STRANGER)
    assert "<img src=x>, مصر" in page
    assert "x" not in page.links


def test_guests_get_the_front_page_and_the_operator_gets_now(new_world, get_new_page):
    new_world.register()
    guest = get_new_page("/")
    assert ("Farms and prices" in guest, "/now" in guest.links) == (True, True)
    assert "Who has to act next" in get_new_page("/", secret=SECRET)
    assert "Who has to act next" in get_new_page("/?all=1"), "a released address"


@pytest.mark.parametrize("newcomers", [True, False])
def test_a_new_grid_tells_its_operator_how_to_invite_a_farmer(new_world, newcomers):
    new_world.manager.stop()
    new_world.manager = workloadmanager.start(":memory:", packages=None, newcomers=newcomers)
    with new_world.manager, serving(new_world) as server:
        page = looking(server)("/", secret=SECRET, **STRANGER)
    assert "Invite a farmer with this address." in page
    assert "https://10.0.0.1:8443/offer" in page
    assert ("alice" in page, "demo" in page, "user add NAME" in page) == (False, False, not newcomers)


def test_a_grid_with_machines_tells_its_operator_how_to_invite_customers(get_new_page):
    assert "Invite customers with this address." in get_new_page("/", secret=SECRET)
    assert "Invite" not in get_new_page("/now", secret=MALLORY)
