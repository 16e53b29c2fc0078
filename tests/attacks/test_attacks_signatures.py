"""Forged, bent and borrowed signatures: one that is not exactly what it has to be counts for nothing."""

import io
import json

import pytest
from support.world import STRANGER

import workloadmanager
from workloadmanager.errors import Conflict, PermissionDenied
from workloadmanager.signing import sign

ORDER = 2**252 + 27742317777372353535851937790883648493
"""The order of the group's base point."""
_PRIME = 2**255 - 19
_EIGHTH = (
    "26e8958fc2b227b045c3f489f2ef98f0d5dfac05d3c63339b13802886d53fc05",
    "c7176a703d4dd84fba3c0b760d10670f2a2053fa2c39ccc64ec7fd7792ac037a",
)
"""Two points of order eight; the other two are the same with another sign."""


def _encoded(number, *, sign=False):
    return (number | (sign << 255)).to_bytes(32, "little")


SMALL_ORDER = (
    *(_encoded(number, sign=sign) for number in (0, 1, _PRIME - 1, _PRIME, _PRIME + 1) for sign in (False, True)),
    *(bytes.fromhex(point) for point in _EIGHTH),
    *(_encoded(int.from_bytes(bytes.fromhex(point), "little"), sign=True) for point in _EIGHTH),
)
"""Every spelling of a point of small order, canonical or not: a key that is one verifies nearly anything."""

IDENTITY = _encoded(1)


def with_scalar(signature, change):
    """Return a signature whose second half, a number, was changed."""
    raw = bytes.fromhex(signature)
    scalar = change(int.from_bytes(raw[32:], "little")) % 2**256
    return (raw[:32] + scalar.to_bytes(32, "little")).hex()


def flipped(signature, bit):
    """Return a signature with one bit turned."""
    raw = bytearray.fromhex(signature)
    raw[bit // 8] ^= 1 << bit % 8
    return raw.hex()


FORGERIES = {
    "half": lambda good: good[:64],
    "one digit short": lambda good: good[:-1],
    "one byte short": lambda good: good[:-2],
    "one byte long": lambda good: good + "00",
    "a million digits": lambda good: good + "0" * 1_000_000,
    "space before": lambda good: " " + good,
    "line end": lambda good: good + "\n",
    "space inside": lambda good: good[:64] + " " + good[64:],
    "space for a digit": lambda good: good[:64] + " " + good[65:],
    "0x before": lambda good: "0x" + good,
    "wide digits": lambda good: good.translate({ord("0") + digit: 0xFF10 + digit for digit in range(10)}),
    "no hex": lambda good: "g" + good[1:],
    "no text of one": lambda _: "\ud800" * 128,
    "all zeros": lambda _: "00" * 64,
    "all ones": lambda _: "ff" * 64,
    "halves swapped": lambda good: good[64:] + good[:64],
    "a bit of R": lambda good: flipped(good, 0),
    "the sign of R": lambda good: flipped(good, 255),
    "a bit of S": lambda good: flipped(good, 256),
    "the top bit of S": lambda good: flipped(good, 511),
    "S + L": lambda good: with_scalar(good, lambda scalar: scalar + ORDER),
    "S + 2L": lambda good: with_scalar(good, lambda scalar: scalar + 2 * ORDER),
    "L - S": lambda good: with_scalar(good, lambda scalar: ORDER - scalar),
    "S = L": lambda good: with_scalar(good, lambda _: ORDER),
    "R = identity": lambda good: IDENTITY.hex() + good[64:],
    "R = identity, S = 0": lambda _: IDENTITY.hex() + "00" * 32,
    "R is no canonical point": lambda good: _encoded(_PRIME + 1).hex() + good[64:],
    "R is no point": lambda good: _encoded(2).hex() + good[64:],
}
"""What is made of a good signature, by name; none of it is one."""

SIGNERS = {"customer": ("create", "alice"), "provision": ("create", "bob"), "farmer": ("pay", "frank")}


@pytest.mark.parametrize("purpose", [*SIGNERS, "delete"])
def test_what_was_made_of_a_good_signature_is_none(world, purpose):
    """It is refused for every purpose, changes nothing, and the good one counts afterwards."""
    state, who = SIGNERS.get(purpose, SIGNERS["provision"])
    one, person = world.bring(state), getattr(world, who)
    good = person.sign(one, purpose)
    asked = {"reservation_id": one.id, **({} if purpose == "customer" else {"tid": person.tid})}
    for name, forge in FORGERIES.items():
        error = world.refused(f"sign_{purpose}", signature=forge(good), **asked)
        assert error.kind == ("input" if name == "no text of one" else "permission"), name
        assert len(str(error)) < 500
    assert world.call(f"sign_{purpose}", signature=good, **asked).signed == [person.tid]


def test_what_was_made_of_a_good_signature_registers_nothing(world):
    text = json.dumps(world.order())
    good = sign(world.alice.key, "customer", json=text, form="plain")
    for name, forge in FORGERIES.items():
        sent = {"customer_tid": world.alice.tid, "json": text, "customer_signature": forge(good)}
        error = world.refused("reservation_register", reservation=sent)
        assert (error.kind in ("permission", "input"), error.path) == (True, "customer_signature"), name


@pytest.mark.parametrize(
    "point",
    [*SMALL_ORDER[:2], *[pytest.param(each, marks=pytest.mark.sweep) for each in SMALL_ORDER[2:]]],
    ids=lambda point: point.hex()[:8] + point.hex()[-2:],
)
def test_a_key_of_small_order_signs_nothing(world, monkeypatch, point):
    """It is a key for which R = A, S = 0 and the like verify nearly any text where nobody looks at its order."""
    one, entry = world.register(), json.dumps({"name": "everybody", "pubkey": point.hex()})
    monkeypatch.setattr(type(world.manager.phonebook), "keys_of", lambda *_: {world.bob.tid: point.hex()})
    for r_point in SMALL_ORDER:
        signature = (r_point + bytes(32)).hex()
        with pytest.raises(PermissionDenied):
            world.call("sign_provision", reservation_id=one.id, tid=world.bob.tid, signature=signature)
        error = world.refused("users_register", caller=STRANGER, json=entry, signature=signature)
        assert error.kind in ("permission", "input")


def test_what_was_used_stays_used_in_a_store_that_was_made_of_this_one(world):
    """An archive has the uses as well: a signature that was seen before is a replay there too."""
    one = world.register()
    used = {"reservation_id": one.id, "tid": world.bob.tid, "signature": world.bob.sign(one, "provision", "plain")}
    world.call("sign_provision", **used)
    with workloadmanager.start(":memory:", clock=world.clock) as other:
        other.store.load(io.BytesIO(world.content()))
        with pytest.raises(Conflict, match="used for provision"):
            other.sign_delete(**used)
        assert other.sign_provision(**used).signed == [world.bob.tid]


def test_a_registration_is_not_changed_on_its_way(world):
    """Neither the text that is signed, nor the data beside it, nor whose it is."""
    data = world.order()
    text, other = json.dumps(data), {**data, "expiration_reservation": world.clock.now + 7200}
    signature = sign(world.alice.key, "customer", json=text, form="plain")
    signed = {"customer_tid": world.alice.tid, "json": text, "customer_signature": signature}
    for change in (
        {"json": json.dumps(other)},
        {"json": text + " "},
        {"data_reservation": other},
        {"customer_tid": world.bob.tid},
        {"json": "", "data_reservation": data},
    ):
        error = world.refused("reservation_register", reservation={**signed, **change})
        assert error.kind in ("permission", "input"), change
    assert world.call("reservation_register", reservation=signed).next_action == "sign"
