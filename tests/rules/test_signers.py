"""Which signatures count, for what, and how often."""

import pytest

from workloadmanager.errors import Conflict, PermissionDenied

SIGNERS = {"customer": "alice", "provision": "bob", "farmer": "frank", "delete": "bob"}
STATE = {"customer": "create", "provision": "create", "farmer": "pay", "delete": "create"}
FORMS = {
    "customer": ("bound", "plain"),
    "farmer": ("bound", "plain"),
    "provision": ("bound", "id-bound", "plain"),
    "delete": ("bound", "id-bound", "plain"),
}


def sent(world, one, purpose, signature, *, signer=""):
    """Send a signature for a purpose, as its usual signer or another person."""
    tid = {} if purpose == "customer" else {"tid": getattr(world, signer or SIGNERS[purpose]).tid}
    return world.call(f"sign_{purpose}", reservation_id=one.id, signature=signature, **tid)


@pytest.mark.parametrize("form", ["bound", "id-bound", "plain"])
@pytest.mark.parametrize("purpose", SIGNERS)
def test_each_purpose_takes_its_forms(world, purpose, form):
    one, person = world.bring(STATE[purpose]), getattr(world, SIGNERS[purpose])
    signature = person.sign(one, purpose, form)
    if form not in FORMS[purpose]:
        with pytest.raises(PermissionDenied, match=r"verify.* of threebot"):
            sent(world, one, purpose, signature)
        return
    reply = sent(world, one, purpose, signature.upper())
    assert reply.signed == [person.tid]
    assert sent(world, one, purpose, signature) == reply


@pytest.mark.parametrize("purpose", SIGNERS)
@pytest.mark.parametrize(
    "changed",
    [{"json": "{}"}, {"reservation_id": 99}, {"tid": 99}, {"purpose": "other"}, {"key": "mallory"}],
    ids=lambda changed: next(iter(changed)),
)
def test_a_bound_signature_is_for_one_text_reservation_signer_and_purpose(world, purpose, changed):
    one = world.bring(STATE[purpose])
    person = getattr(world, changed.get("key", SIGNERS[purpose]))
    other = {"customer": "provision", "provision": "delete", "delete": "farmer", "farmer": "customer"}
    signed_for = other[purpose] if "purpose" in changed else purpose
    text = {name: value for name, value in changed.items() if name in ("json", "reservation_id", "tid")}
    before = world.get(one)
    with pytest.raises(PermissionDenied, match="the signature is refused: it does not verify") as refused:
        sent(world, one, purpose, person.sign(one, signed_for, **text))
    assert refused.value.path == "signature"
    assert world.get(one) == before


@pytest.mark.parametrize("purpose", ["provision", "delete", "farmer"])
def test_who_is_not_named_may_not_sign(world, purpose):
    one = world.bring(STATE[purpose])
    before = world.get(one)
    with pytest.raises(PermissionDenied, match=f"threebot {world.mallory.tid} may not sign .* for {purpose}"):
        world.sign(one, purpose, world.mallory)
    assert world.get(one) == before


def test_nobody_else_brings_the_signature_of_the_customer_as_theirs(world):
    one = world.register()
    signature = world.alice.sign(one, "customer")
    with pytest.raises(PermissionDenied, match=f"the customer has to sign, who is not {world.bob.tid}"):
        world.call("sign_customer", reservation_id=one.id, tid=world.bob.tid, signature=signature)
    assert world.call("sign_customer", reservation_id=one.id, tid=world.alice.tid, signature=signature).signed


@pytest.mark.parametrize("form", ["plain", "id-bound"])
def test_a_signature_that_does_not_say_what_it_is_for_counts_once(world, form):
    data = world.order()
    one, same = world.register(data), world.register(data)
    signature = world.bob.sign(one, "provision", form)
    reply = sent(world, one, "provision", signature)
    assert sent(world, one, "provision", signature) == reply
    before = world.get(one)
    with pytest.raises(Conflict, match=f"used for provision of reservation {one.id} already, .* bound signature"):
        sent(world, one, "delete", signature.upper())
    assert world.get(one) == before
    if form == "plain":
        with pytest.raises(Conflict, match=f"used for provision of reservation {one.id}"):
            sent(world, same, "provision", signature)
    assert sent(world, one, "delete", world.bob.sign(one, "delete")).signed == [world.bob.tid]


def test_a_signature_counts_once_also_if_its_signer_was_counted_before(world):
    one = world.register()
    world.sign(one, "provision", world.bob)
    world.sign(one, "provision", world.bob, form="plain")
    with pytest.raises(Conflict, match="used for provision"):
        world.sign(one, "delete", world.bob, form="plain")


def test_a_counted_signature_is_kept_as_it_came(world):
    one = world.register()
    world.clock.now += 7
    world.sign(one, "provision", world.bob)
    (entry,) = world.get(one).reservation.signatures_provision
    signature = world.bob.sign(one, "provision")
    assert (entry.tid, entry.epoch, entry.signature) == (world.bob.tid, world.clock.now, signature)


@pytest.mark.parametrize("form", ["plain", "id-bound"])
@pytest.mark.parametrize(
    "new_world", [{"unbound_signatures": each} for each in ("refuse", "accept")], indirect=True, ids=str
)
def test_the_operator_decides_about_signatures_that_do_not_say_what_they_are_for(new_world, form):
    data = new_world.order()
    one, same = new_world.register(data), new_world.register(data)
    if new_world.settings["unbound_signatures"] == "refuse":
        with pytest.raises(PermissionDenied, match="does not verify"):
            new_world.sign(one, "provision", new_world.bob, form=form)
        return
    for purpose in ("provision", "delete", "provision"):
        assert new_world.sign(one, purpose, new_world.bob, form=form).signed == [new_world.bob.tid]
    with pytest.raises(PermissionDenied if form == "id-bound" else Conflict):
        sent(new_world, same, "provision", new_world.bob.sign(one, "provision", form))
