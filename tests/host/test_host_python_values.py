"""The handle and a client take what Python gives a programmer: positional arguments, dates, and keys of PyNaCl."""

import inspect
import json
from datetime import UTC, date, datetime, timedelta, timezone

import pytest
import tomlkit
from nacl.signing import SigningKey
from support.world import NOW, World

import workloadmanager
from workloadmanager import signing
from workloadmanager.errors import InputError

MIDNIGHT = int(datetime(2027, 2, 1, tzinfo=UTC).timestamp())


@pytest.fixture(scope="module")
def world():
    with World({"gedis": "tcp://127.0.0.1:0"}) as served:
        yield served


@pytest.fixture(scope="module", params=["handle", "client"])
def manager(request, world):
    with workloadmanager.connect(world.manager.addresses[0]) as client:
        yield client if request.param == "client" else world.manager


def register(manager, world, **changes):
    return manager.reservation_register({"customer_tid": world.alice.tid, "data_reservation": world.order(**changes)})


def test_the_eleven_calls_take_their_first_arguments_in_order(manager, world):
    order = register(manager, world)
    gwid = f"{order.id}-1"
    manager.sign_customer(order.id, world.alice.sign(order, "customer"))
    for person in (world.bob, world.carol):
        manager.sign_provision(order.id, person.tid, person.sign(order, "provision"))
    manager.sign_farmer(order.id, world.frank.tid, signature=world.frank.sign(order, "farmer"))
    assert manager.reservation_list(world.north.node_id, "deploy", NOW - 1).reservations[-1].id == order.id
    assert manager.workloads_list(world.north.node_id, NOW - 1).workloads[-1].workload_id == gwid
    assert manager.workload_get(gwid).workload_id == gwid
    manager.set_workload_result(gwid, world.north.result())
    for person in (world.bob, world.carol):
        manager.sign_delete(order.id, person.tid, person.sign(order, "delete"))
    manager.workload_deleted(gwid)
    assert manager.reservation_get(order.id).next_action == "deleted"
    assert world.manager.actors["reservation_get"].proxy().reservation_get(order.id).get().id == order.id
    assert inspect.signature(manager.reservation_list).bind("n", "pay").arguments == {"node_id": "n", "state": "pay"}


def test_an_argument_too_many_or_twice_is_refused(manager):
    with pytest.raises(InputError, match="takes reservation_id, signature in this order, and any further"):
        manager.sign_customer(1, 7, "00")
    with pytest.raises(InputError, match="reservation_id: is given twice"):
        manager.reservation_get(1, reservation_id=2)


@pytest.mark.parametrize(
    "moment",
    [
        MIDNIGHT + 0.75,
        date(2027, 2, 1),
        "2027-02-01",
        datetime(2027, 2, 1, 2, 0, 0, 5, tzinfo=timezone(timedelta(hours=2))),
        datetime.fromisoformat("2027-02-01T00:00"),
        *tomlkit.parse("day = 2027-02-01\ntime = 2027-02-01T00:00:00Z").values(),
    ],
)
def test_a_time_can_be_a_float_a_datetime_or_a_date(manager, world, moment):
    order = register(manager, world, expiration_reservation=moment)
    assert f'"expiration_reservation": {MIDNIGHT}' in order.json
    assert manager.reservation_list(epoch=moment).reservations == []
    assert manager.workloads_list(epoch=moment).workloads == []
    assert manager.reservation_list(epoch=NOW - 0.25).reservations[-1].id == order.id


def test_a_signed_text_has_whole_seconds_as_released_nodes_read_no_others(manager, world):
    text = json.dumps(world.order(expiration_reservation=MIDNIGHT + 0.5))
    with pytest.raises(InputError, match=r"json\.expiration_reservation: must be seconds"):
        manager.reservation_register({"customer_tid": world.alice.tid, "json": text})


@pytest.mark.parametrize("form", ["2020", "2019"])
def test_the_object_of_a_result_takes_the_text_of_its_signature(manager, world, form):
    order = world.bring("deploy")
    result = manager.registry.get("tfgrid.workloads.reservation.result.1").new(**world.north.result(form=form))
    manager.set_workload_result(f"{order.id}-1", result)
    assert [len(stored.signature) for stored in manager.reservation_get(order.id).results] == [64]


def test_a_key_of_pynacl_signs_verifies_and_unseals_as_ours_does():
    theirs = SigningKey.generate()
    ours = signing.Key(bytes(theirs))
    signed = {"json": "{}", "reservation_id": 1, "tid": 1}
    assert signing.verify(theirs.verify_key, signing.sign(theirs, "farmer", **signed), purpose="farmer", **signed)
    assert signing.sign_result(theirs, state=1) == signing.sign_result(ours, state=1)
    assert signing.unseal(theirs, signing.seal(theirs, "secret")) == "secret"
    with pytest.raises(InputError, match=r"from_hex.*, not str$"):
        signing.sign(ours.seed_hex(), "farmer", **signed)


def test_a_state_is_found_by_its_name_wherever_python_looks_for_it(manager, world):
    state = register(manager, world).next_action
    assert state
    assert state in {"create", "pay"}
    assert {"create": "waits for its customer"}[state]
    assert state != world.bring("deploy").data_reservation.volumes[0].type == 0


def test_states_can_be_a_set(manager, world):
    wanted = {register(manager, world).id, world.bring("deploy").id}
    assert wanted <= {found.id for found in manager.reservation_list(state={"create", 3}).reservations}


@pytest.mark.parametrize(("name", "number"), [("error", 0), ("ok", 1), ("Deleted", 2)])
def test_a_result_is_signed_with_the_state_that_it_is_sent_with(name, number):
    key = signing.Key.generate()
    assert signing.sign_result(key, state=name) == signing.sign_result(key, state=number)
    assert signing.verify_result(key.public_key, signing.sign_result(key, state=number), state=name)
