"""Workload managers that share a database: each sees what the others did, and nobody waits for it who must not."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from support.world import OPERATOR, World

import workloadmanager
from workloadmanager.actors import Request
from workloadmanager.errors import Conflict, NotFound

pytestmark = pytest.mark.process


@pytest.fixture(scope="module")
def world(new_database):
    """A world in a database."""
    address = new_database().replace("postgresql:///", "postgresql://postgres:secret@/")
    with World({"gedis": "tcp://127.0.0.1:0"}, path=address) as shared:
        yield shared


@pytest.fixture(scope="module")
def other(world):
    """Another workload manager on the same database."""
    with workloadmanager.start(world.path, clock=world.clock, packages=None) as manager:
        yield manager


def registered(manager, world, **options):
    """A reservation of one volume."""
    reservation = {"customer_tid": world.alice.tid, "data_reservation": world.order()}
    return manager.reservation_register(reservation=reservation, **options)


def test_what_one_corrects_the_other_finds(world, other):
    """And neither removes what the other needs."""
    node = world.machine("wandering", world.frank)
    farm = world.manager.directory.add_farm(name="at sea", farmer_tid=world.grace.tid)
    other.nodes_edit(node_id=other.directory.find_node(node.node_id[:6]), farm_id=farm.id, name="polaris")
    assert world.manager.directory.get_node(world.manager.directory.find_node("POLARIS")).farm_id == farm.id
    with pytest.raises(Conflict, match="workloadmanager node edit"):
        world.manager.farms_remove(farm_id=farm.id)
    reservation = registered(other, world)
    assert world.get(reservation).reservation.json == reservation.json
    with pytest.raises(Conflict, match="workloadmanager reservation delete"):
        world.manager.users_remove(tid=world.alice.tid)
    assert world.manager.users_remove(tid=world.mallory.tid).name == "mallory.3bot"
    with pytest.raises(NotFound):
        other.phonebook.find("mallory.3bot")


def test_a_key_makes_one_reservation_at_whatever_server(world, other):
    """Also when both are asked at once."""
    orders = [{"customer_tid": world.alice.tid, "data_reservation": world.order()} for _ in range(5)]

    def register(number):
        manager = (world.manager, other)[number // 5 % 2]
        order, key = orders[number % 5], f"order-{number % 5}"
        return int(manager.reservation_register(reservation=order, idempotency_key=key).id)

    with ThreadPoolExecutor(8) as threads:
        ids = list(threads.map(register, range(40)))
    assert len({*ids}) == 5
    assert ids == ids[:5] * 8


def test_what_is_reserved_is_right_whoever_registers_and_deletes(world, other):
    """Both at once, on the same node; two of three reservations are deleted, by either."""
    both = (world.manager, other)

    def reserved():
        nodes = [node for manager in both for node in manager.nodes_find().nodes]
        return [node.reserved.hdd for node in nodes if node.node_id == world.north.node_id]

    def live(number):
        made = registered(both[number % 2], world)
        if number % 3:
            both[number // 3 % 2].actors["sign_delete"].ask(Request({"reservation_id": made.id}, OPERATOR))

    (before, _) = reserved()
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(live, range(48)))
    assert reserved() == [before + 160] * 2


def test_one_names_who_has_to_act_on_what_the_other_registers(world, other):
    """After half a minute at the latest, however much is written."""
    waits = {"customer_tid": world.person("patient").tid, "data_reservation": world.order()}
    assert "patient.3bot" not in [each.name for each in world.manager.reservations_attention().actors]
    other.reservation_register(reservation=waits)
    world.clock.now += 30
    assert "patient.3bot" in [each.name for each in world.manager.reservations_attention().actors]


def test_info_waits_for_no_database(world):
    """It is answered in the thread of all connections; who can wait gets the figures of the store."""
    with workloadmanager.connect(world.manager.addresses[0]) as client:
        info = client.info
        assert "used_memory_rss" in info
        assert "map_bytes" not in info
    assert "workloadmanager_reservations" in world.manager.metrics()


def test_a_password_is_shown_nowhere(world):
    """Not by the handle, which programs print."""
    assert "secret" not in repr(world.manager)
    assert "***" in repr(world.manager)
