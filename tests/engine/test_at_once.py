"""Calls that meet: what one of them has read may be old when it is written, and every change is judged anew."""

import json
import threading
from contextlib import contextmanager

import pytest

from workloadmanager.errors import Conflict, InputError


@contextmanager
def held(world):
    """Keep the store from writing until everything in the block has been read and sent."""
    entered, go_on = threading.Event(), threading.Event()

    def change(_transaction):
        entered.set()
        assert go_on.wait(20)

    waiting = world.manager.store.submit(change)
    assert entered.wait(20)
    try:
        yield
    finally:
        go_on.set()
        waiting.result(20)


def asked(world, call, **arguments):
    """Make a call without waiting for its answer; it has read what it needs."""
    future = world.manager.actors[call].ask(arguments, block=False)
    world.manager.actors[call].proxy().actor_urn.get(timeout=20)  # answered after the call was handled
    return future


def signs(world, one, purpose, person):
    """Let somebody sign without waiting for the answer."""
    tid = {} if purpose == "customer" else {"tid": person.tid}
    return asked(world, f"sign_{purpose}", reservation_id=one.id, signature=person.sign(one, purpose), **tid)


def test_two_signatures_that_meet_both_count(world):
    one = world.bring("sign")
    with held(world):
        first, second = signs(world, one, "provision", world.bob), signs(world, one, "provision", world.carol)
    assert first.get(timeout=20).next_action == "sign"
    assert second.get(timeout=20).signed == [world.bob.tid, world.carol.tid]
    assert world.state(one) == "pay"


def test_a_signature_is_judged_by_what_the_one_before_it_left(world):
    plain = world.order(signing_request_provision={}, signing_request_delete={})
    one, other = world.register(plain), world.register(plain)
    with held(world):
        customer, farmer = signs(world, one, "customer", world.alice), signs(world, one, "farmer", world.frank)
        deletion, late = signs(world, other, "delete", world.alice), signs(world, other, "customer", world.alice)
    assert (customer.get(timeout=20).next_action, farmer.get(timeout=20).next_action) == ("pay", "deploy")
    assert deletion.get(timeout=20).next_action == "deleted"
    with pytest.raises(Conflict):
        late.get(timeout=20)
    assert world.get(other).reservation.customer_signature == ""


def test_a_registration_that_is_sent_twice_at_once_is_one(world):
    text = json.dumps(world.order())
    template = world.register_signed()
    signature = world.alice.sign(template, "customer", "plain", json=text, reservation_id=0)
    sent = {"customer_tid": world.alice.tid, "json": text, "customer_signature": signature}
    with held(world):
        futures = [asked(world, "reservation_register", reservation=sent) for _ in range(2)]
    assert [future.get(timeout=20).id for future in futures] == [template.id + 1] * 2
    world.clock.now += 10_000
    again = world.call("reservation_register", reservation=sent)
    assert (again.id, again.next_action) == (template.id + 1, "invalid")


def test_a_volume_may_come_or_go_just_before_it_is_mounted(world):
    first = world.register()

    def mounting(volume_id):
        data = world.every_kind()
        data["containers"][0]["volumes"] = [{"volume_id": volume_id, "mountpoint": "/d"}]
        return {"customer_tid": world.alice.tid, "data_reservation": data}

    order = {"customer_tid": world.alice.tid, "data_reservation": world.order()}
    with held(world):
        volume = asked(world, "reservation_register", reservation=order)
        mount = asked(world, "reservation_register", reservation=mounting(f"{first.id + 1}-1"))
    assert [volume.get(timeout=20).id, mount.get(timeout=20).id] == [first.id + 1, first.id + 2]
    world.sign(first, "delete", world.bob)
    with held(world):
        deletion = signs(world, first, "delete", world.carol)
        late = asked(world, "reservation_register", reservation=mounting(f"{first.id}-1"))
    assert deletion.get(timeout=20).next_action == "deleted"
    with pytest.raises(InputError) as refused:
        late.get(timeout=20)
    assert [each.path for each in refused.value.errors] == ["data_reservation.containers[0].volumes[0].volume_id"]


def test_no_poll_waits_for_another_system(world, monkeypatch):
    """A phonebook that hangs keeps those waiting who sign, and nobody else."""
    running, one = world.bring("deploy"), world.register()
    entered, go_on = threading.Event(), threading.Event()

    def keys_of(*_):
        entered.set()
        assert go_on.wait(20)
        return {world.alice.tid: world.alice.key.public_key}

    monkeypatch.setattr(type(world.manager.phonebook), "keys_of", keys_of)
    sent = {"reservation_id": one.id, "signature": world.alice.sign(one, "customer")}
    answer = world.manager.actors["sign_customer"].ask(sent, block=False)
    try:
        assert entered.wait(20)
        assert len(world.polled(world.north, running)) == 1
        assert world.report(f"{running.id}-1", world.north).next_action == "deploy"
        assert world.call("reservation_list", cursor=running.id).reservations[0].id == running.id
    finally:
        go_on.set()
    assert answer.get(timeout=20).next_action == "sign"


def test_a_change_does_not_wait_for_the_next_call_of_its_actor(world, monkeypatch):
    """That one may take long, or be refused, as may all after it."""
    one, keys_of = world.register(), type(world.manager.phonebook).keys_of
    turns = threading.Semaphore(0)

    def slowly(*arguments):
        assert turns.acquire(timeout=20)
        return keys_of(*arguments)

    monkeypatch.setattr(type(world.manager.phonebook), "keys_of", slowly)
    sent = {"reservation_id": one.id, "signature": world.alice.sign(one, "customer")}
    first, second = (world.manager.actors["sign_customer"].ask(sent, block=False) for _ in range(2))
    try:
        turns.release()
        assert first.get(timeout=10).next_action == "sign"
    finally:
        turns.release()
        second.get(timeout=20)


def test_one_signature_is_not_used_for_two_things_at_once(world):
    one = world.register()
    signature = world.bob.sign(one, "provision", "plain")
    arguments = {"reservation_id": one.id, "tid": world.bob.tid, "signature": signature}
    with held(world):
        first = asked(world, "sign_provision", **arguments)
        second = asked(world, "sign_delete", **arguments)
    assert first.get(timeout=20).signed == [world.bob.tid]
    with pytest.raises(Conflict, match="used for provision"):
        second.get(timeout=20)


def test_a_repeat_is_seen_as_one_after_a_package_brought_newer_models(world):
    one = world.bring("deploy")
    world.report(f"{one.id}-1", world.north)
    before = world.get(one)
    for fields in ('name = "" (S)\n', 'name = "" (S)\nmore = "" (S)\n'):
        world.manager.registry.add_text(f"@url = tfgrid.at.once.1\n{fields}")
    world.report(f"{one.id}-1", world.north)
    assert len(world.get(one).history) == len(before.history)
