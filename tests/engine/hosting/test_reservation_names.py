"""A customer has each name of a reservation once."""

import pytest

from workloadmanager.engine import drop_derived_documents


def list_refused_paths(world, name, *, dry_run=False, **fields):
    reservation = {"customer_tid": world.alice.tid, "data_reservation": world.order(name=name, **fields)}
    error = world.refused("reservation_register", reservation=reservation, dry_run=dry_run)
    return [problem.path for problem in error.problems]


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_old_and_new_names_are_taken_for_their_customer_alone(new_world, dry_run, is_rebuilt):
    names = ("choir", "band", "jazz")
    for name in names:
        new_world.register(new_world.order(name=name))
    if is_rebuilt:
        new_world.manager.store.write(drop_derived_documents)
    for name in names:
        assert list_refused_paths(new_world, name, dry_run=dry_run) == ["data_reservation.name"]
    assert new_world.register_signed(new_world.order(name="choir"), new_world.bob).next_action == "sign"


@pytest.mark.parametrize("state", ["delete", "deleted", "invalid"])
def test_the_name_of_a_reservation_that_ends_goes_to_the_next_one(new_world, state):
    new_world.bring(state, new_world.order(name="choir"))
    new_world.register(new_world.order(name="choir"))
    assert list_refused_paths(new_world, "choir") == ["data_reservation.name"]


def test_a_name_is_free_once_its_reservation_is_deleted_after_later_ones_were_registered(new_world):
    first = new_world.register(new_world.order(name="choir"))
    new_world.register(new_world.order(name="band"))
    new_world.sign(first, "delete", new_world.bob, new_world.carol)
    assert new_world.register(new_world.order(name="choir")).next_action == "create"
    assert list_refused_paths(new_world, "choir") == ["data_reservation.name"]


def replace(world, other):
    return world.register(world.order(name="choir", replaces=other.id))


def test_a_chain_of_replacements_shares_a_name_that_stays_taken_while_any_lives(new_world):
    first = new_world.register(new_world.order(name="choir"))
    second = replace(new_world, first)
    new_world.sign(second, "delete", new_world.bob, new_world.carol)
    third = replace(new_world, second)
    assert [new_world.status(made).replaces for made in (first, second, third)] == [0, first.id, second.id]
    for made in (third, first):
        assert list_refused_paths(new_world, "choir") == ["data_reservation.name"]
        new_world.sign(made, "delete", new_world.bob, new_world.carol)
    assert new_world.register(new_world.order(name="choir")).next_action == "create"


@pytest.mark.parametrize("dry_run", [False, True])
def test_only_one_live_reservation_replaces_the_same_one(new_world, dry_run):
    first = new_world.register(new_world.order(name="choir"))
    second = replace(new_world, first)
    assert list_refused_paths(new_world, "choir", dry_run=dry_run, replaces=first.id) == ["data_reservation.replaces"]
    new_world.sign(second, "delete", new_world.bob, new_world.carol)
    assert new_world.status(replace(new_world, first)).replaces == first.id


@pytest.mark.parametrize("value", ["the old one", True, 1.0, [1], -1, 2**70, 99, 1, 2])
def test_a_signed_field_that_names_no_such_app_of_hers_is_the_clients_own(new_world, value):
    new_world.register_signed(new_world.order(name="choir"), new_world.bob)
    new_world.register(new_world.order(name="band"))
    made = new_world.register_signed(new_world.order(name="choir", replaces=value, kept={"3": "sealed"}))
    assert new_world.status(made).replaces == 0


def test_unsigned_data_replaces_only_by_id(new_world):
    assert list_refused_paths(new_world, "choir", replaces="band") == ["data_reservation.replaces"]
