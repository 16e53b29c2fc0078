"""A customer has each name of a reservation once."""

import pytest

from workloadmanager.actors import forget_reserved_resources


def list_refused_paths(world, name, *, dry_run=False):
    reservation = {"customer_tid": world.alice.tid, "data_reservation": world.order(name=name)}
    error = world.refused("reservation_register", reservation=reservation, dry_run=dry_run)
    return [problem.path for problem in error.problems]


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_old_and_new_names_are_taken_for_their_customer_alone(new_world, dry_run, is_rebuilt):
    names = ("choir", "band", "jazz")
    for name in names:
        new_world.register(new_world.order(name=name))
    if is_rebuilt:
        new_world.manager.store.write(forget_reserved_resources)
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
