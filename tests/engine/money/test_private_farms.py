"""A private farm keeps its capacity for its farmer and her friends."""

import pytest
from support.money import DAY
from support.world import World

from workloadmanager.errors import Conflict


@pytest.fixture
def home():
    """A world in which north has 10 GiB, and its farm is Frank's private one."""
    with World({"overbooking": "refuse"}) as world:
        world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource={"cru": 2, "sru": 10})
        world.call("farms_accept", farm_id=1, add=[world.frank.tid])
        yield world


def order_all(world, customer, days=30):
    data = {
        "volumes": [{"workload_id": 1, "node_id": world.north.node_id, "size": 10, "type": "SSD"}],
        "expiration_provisioning": world.clock.now + DAY,
        "expiration_reservation": world.clock.now + days * DAY,
    }
    return world.register_signed(data, customer)


def free_disk(world):
    return world.call("nodes_find", node_id=world.north.node_id).nodes[0].free.ssd


def test_the_waiting_order_of_a_stranger_holds_nothing_that_the_farmer_needs(home):
    waiting = order_all(home, home.mallory)
    assert free_disk(home) == 10
    assert "it is at a private farm" in home.status(waiting).warnings[0]
    assert home.state(order_all(home, home.frank)) == "deploy"
    with pytest.raises(Conflict, match="registered again"):
        home.sign(waiting, "farmer", home.frank)


def test_the_order_of_a_stranger_takes_its_capacity_once_the_farmer_accepts_her(home):
    waiting = order_all(home, home.mallory)
    assert home.call("farms_accept", farm_id=1, add=[home.mallory.tid]).started == [waiting.id]
    assert (free_disk(home), home.status(waiting).warnings) == (0, [])


def test_a_farm_that_does_not_accept_its_farmer_holds_capacity_for_an_agreed_price(home):
    home.call("farms_accept", farm_id=1, add=[home.alice.tid], remove=[home.frank.tid])
    order_all(home, home.mallory)
    assert free_disk(home) == 0


def test_the_longest_duration_can_end_after_2038_and_asks_nobody_for_years(home):
    home.clock.now = 1_900_000_000
    running = order_all(home, home.frank, days=3649)
    home.report(f"{running.id}-1", home.north)
    home.clock.now += 9 * 365 * DAY
    status = home.status(running)
    assert (home.state(running), status.private, status.tasks) == ("deploy", True, [])
    assert status.ends == 1_900_000_000 + 3649 * DAY
