"""Orders that nobody pays cannot block a grid: their hold ends, and one customer has only so many."""

from contextlib import suppress

import pytest
from support.money import DAY, disks, owed, set_prices
from support.world import GUEST, HOST, OPERATOR, World, user

from workloadmanager.actors import Request
from workloadmanager.errors import Conflict, InputError

YEARS = 3000


def free_disk(new_world):
    return next(each.free.hdd for each in new_world.call("nodes_find").nodes if each.node_id == new_world.north.node_id)


def network(new_world, *ports):
    """The data of an order with a network for each port, which can wait for years."""
    networks = [
        {
            "workload_id": number,
            "name": f"net{port}",
            "iprange": "10.1.0.0/16",
            "network_resources": [
                {"node_id": new_world.north.node_id, "iprange": "10.1.1.0/24", "wireguard_listen_port": port}
            ],
        }
        for number, port in enumerate(ports, 1)
    ]
    return disks(new_world, {}, days=YEARS, wait=YEARS, networks=networks, signing_request_provision={})


@pytest.fixture(params=["memory", pytest.param("postgres", marks=pytest.mark.process)])
def strict(request):
    """A world that refuses overbooking, in which north has 500 GiB."""
    path = ":memory:" if request.param == "memory" else request.getfixturevalue("new_database")()
    with World({"overbooking": "refuse"}, path) as own:
        own.call("nodes_update_total_capacity", node_id=own.north.node_id, resource={"cru": 1, "mru": 1, "hru": 500})
        yield own


@pytest.mark.parametrize("state", ["create", "sign", "pay"])
def test_an_unpaid_reservation_holds_its_capacity_for_seven_days(strict, state):
    one = strict.bring(state, disks(strict, {strict.north: 500}, days=YEARS, wait=YEARS))
    strict.clock.now += 7 * DAY - 1
    assert free_disk(strict) == 0
    strict.clock.now += 1
    assert (free_disk(strict), strict.state(one), strict.get(one).history[-1].call) == (500, state, "hold_released")
    status = strict.status(one)
    assert (len(status.warnings), status.tasks[0].until) == (1, one.data_reservation.expiration_provisioning)


def test_it_takes_its_capacity_again_when_it_is_deployed(strict):
    one = strict.bring("pay", disks(strict, {strict.north: 500}, days=YEARS, wait=YEARS))
    strict.clock.now += 8 * DAY
    assert free_disk(strict) == 500
    assert (strict.sign(one, "farmer", strict.frank).next_action, free_disk(strict)) == ("deploy", 0)


def test_money_for_a_reservation_whose_capacity_is_taken_goes_back(strict):
    set_prices(strict)
    late = strict.bring("pay", disks(strict, {strict.north: 500}, wait=30))
    strict.clock.now += 8 * DAY
    strict.bring("deploy", disks(strict, {strict.north: 1}))
    with pytest.raises(Conflict) as refusal:
        strict.sign(late, "farmer", strict.frank)
    assert refusal.value.next_step.startswith(f"reservation decline {late.id}")
    strict.answer("decline", late, strict.frank)
    strict.sign(late, "farmer", strict.frank)
    assert (owed(strict, late), free_disk(strict)) == (["50.00 EUR"], 499)


def test_its_port_is_free_after_seven_days_and_it_can_be_signed_only_while_that_is_so(new_world):
    first = new_world.register_signed(network(new_world, 6001))
    with pytest.raises(InputError):
        new_world.register_signed(network(new_world, 6001), new_world.bob)
    new_world.clock.now += 7 * DAY
    second = new_world.register_signed(network(new_world, 6001), new_world.bob)
    with pytest.raises(Conflict, match="port 6001"):
        new_world.sign(first, "farmer", new_world.frank)
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    assert new_world.state(first) == "pay"
    new_world.sign(second, "delete", new_world.bob, new_world.carol)
    assert new_world.sign(first, "farmer", new_world.frank).next_action == "deploy"
    with pytest.raises(InputError):
        new_world.register_signed(network(new_world, 6001), new_world.bob)


def test_a_reservation_whose_port_is_taken_can_still_be_deleted(new_world):
    first = new_world.register_signed(network(new_world, 6001))
    new_world.clock.now += 7 * DAY
    new_world.register_signed(network(new_world, 6001), new_world.bob)
    assert new_world.sign(first, "delete", new_world.bob, new_world.carol).next_action == "deleted"


def test_a_running_reservation_keeps_its_capacity(strict):
    strict.bring("deploy", disks(strict, {strict.north: 500}, days=YEARS, wait=YEARS))
    strict.clock.now += 100 * DAY
    assert free_disk(strict) == 0


@pytest.fixture
def limited():
    with World({"maximum_unpaid_reservations": 2, "maximum_unpaid_ports": 3}) as own:
        yield own


def register(new_world, caller, data=None, customer=None, **more):
    reservation = {"customer_tid": (customer or new_world.alice).tid, "data_reservation": data or new_world.order()}
    return new_world.call("reservation_register", caller=caller, reservation=reservation, **more)


def test_a_customer_has_only_so_many_unpaid_reservations(limited):
    alice, data = user(limited.alice), limited.order()
    first, second = register(limited, alice), register(limited, GUEST, data, idempotency_key="again")
    with pytest.raises(Conflict, match="has 2 unpaid reservations, and the limit is 2"):
        register(limited, alice)
    assert register(limited, GUEST, data, idempotency_key="again").id == second.id
    assert register(limited, user(limited.bob), customer=limited.bob).next_action == "create"
    limited.sign(first, "delete", limited.bob, limited.carol)
    assert register(limited, alice).next_action == "create"


def test_reservations_that_are_sent_together_do_not_get_past_the_limit(limited):
    actor, reservation = limited.manager.actors["reservation_register"], {"customer_tid": limited.alice.tid}
    orders = [{"reservation": reservation | {"data_reservation": limited.order()}} for _ in range(20)]
    for future in [actor.ask(Request(each, GUEST), block=False) for each in orders]:
        with suppress(Conflict):
            future.get()
    assert len(limited.call("reservation_list").reservations) == 2


def test_they_hold_only_so_many_ports(limited):
    register(limited, GUEST, network(limited, 6001, 6002))
    with pytest.raises(Conflict, match="would have 4 ports, and the limit is 3"):
        register(limited, GUEST, network(limited, 6003, 6004))
    limited.clock.now += 7 * DAY
    assert register(limited, GUEST, network(limited, 6003, 6004)).next_action == "create"


@pytest.mark.parametrize("caller", [HOST, OPERATOR], ids=str)
def test_the_operator_and_programs_in_the_same_process_have_no_limits(limited, caller):
    assert len({register(limited, caller, network(limited, port, port + 1)).id for port in (6001, 6003, 6005)}) == 3
