"""Users register and change their entries by what they sign: once, in order, with the key that they hold."""

import itertools
import json
import threading

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from support.world import GUEST, HOST, OPERATOR, STRANGER, World, key_of, node
from support.world import user as user_of

from workloadmanager.errors import Conflict, InputError, PermissionDenied
from workloadmanager.signing import sign_user

JANE, JOE, NEXT = map(key_of, ("jane", "joe", "next"))
_numbers = itertools.count(1)


class User:
    """A new user, who sends what she signs without logging in."""

    def __init__(self, ask, key=JANE):
        self._ask = ask
        self.name = f"user {next(_numbers)}"
        self.tid = self.register(self.entry(key), key).id

    def entry(self, key, **fields):
        """The text of an entry."""
        return json.dumps({"name": self.name, "pubkey": key.public_key, **fields})

    def register(self, text, key):
        """Register an entry that a key signs."""
        return self._ask("users_register", {"json": text, "signature": sign_user(key, text)}, STRANGER)

    def update(self, text, key, counter):
        """Change the entry."""
        signature = sign_user(key, text, tid=self.tid, counter=counter)
        arguments = {"tid": self.tid, "json": text, "counter": counter, "signature": signature}
        return self._ask("users_update", arguments, STRANGER)

    def now(self):
        """The entry and its counter."""
        return self._ask("users_get", {"tid": self.tid}), self._ask("users_counter", {"tid": self.tid}).counter


@pytest.fixture
def user(ask):
    """A user whose key is Jane's."""
    return User(ask)


def test_the_same_name_and_key_is_the_same_user(user):
    """In another case, and with other words too."""
    first, _ = user.now()
    assert (first.pubkey, first.signature) == (JANE.public_key, sign_user(JANE, user.entry(JANE)))
    other = user.entry(JANE, name=user.name.upper(), pubkey=JANE.public_key.upper(), email="jane@example.org")
    assert user.register(other, JANE) == first
    with pytest.raises(Conflict, match=f"threebot id {user.tid} already has the name"):
        user.register(user.entry(JOE), JOE)


def test_a_registration_proves_that_the_key_is_held(ask, user):
    """What is signed is the text alone, for this purpose; a client in any language can make the bytes."""
    text = user.entry(JANE, name="june")
    for signature in (
        sign_user(JOE, text),
        sign_user(JANE, text + " "),
        sign_user(JANE, text, tid=1, counter=1),
        JANE.sign_bytes(text.encode()).hex(),
        "ab",
        sign_user(JANE, text)[:-1] + "g",
    ):
        with pytest.raises(PermissionDenied, match="signature") as refusal:
            ask("users_register", {"json": text, "signature": signature}, STRANGER)
        assert refusal.value.path == "signature"
    signature = JANE.sign_bytes(b"tfgrid.phonebook/1 register\n" + text.encode()).hex()
    june = ask("users_register", {"json": text, "signature": signature.upper()}, STRANGER)
    assert june.signature == signature
    changed = user.entry(JANE, name="june", description="two\nlines", ipaddr="10.0.0.2", email="June@example.org")
    message = f"tfgrid.phonebook/1 update {june.id} 5\n{changed}".encode()
    arguments = {"tid": june.id, "json": changed, "counter": 5, "signature": JANE.sign_bytes(message).hex()}
    june = ask("users_update", arguments, STRANGER)
    assert (june.email, june.ipaddr, june.description) == ("June@example.org", "10.0.0.2", "two\nlines")
    with pytest.raises(PermissionDenied):  # Jane's other user has the same key, and the change is not for that one
        ask("users_update", {**arguments, "tid": user.tid}, STRANGER)


def test_the_operator_can_keep_newcomers_out():
    """Then only the operator adds users."""
    with World({"newcomers": False}) as closed:
        text = json.dumps({"name": "jane", "pubkey": JANE.public_key})
        message = {"json": text, "signature": sign_user(JANE, text)}
        for caller in (STRANGER, GUEST):
            assert "only the operator adds users" in closed.refused("users_register", caller=caller, **message).message
        assert closed.call("users_register", caller=OPERATOR, **message).name == "jane"


def test_a_name_moves_with_its_user(ask, user):
    """What one gives up is free for another."""
    other, old = User(ask, JOE), user.name
    assert user.update(user.entry(JANE, name=old.upper()), JANE, 1).name == old.upper()
    user.update(user.entry(JANE, name=f"not {old}"), JANE, 2)
    assert other.update(other.entry(JOE, name=old), JOE, 1).name == old


@pytest.mark.parametrize("caller", [HOST, OPERATOR], ids=str)
def test_the_operator_vouches_for_users(ask, user, caller):
    """Without a signature, and the entry has none; one that is given must verify all the same."""
    changed = ask("users_update", {"tid": user.tid, "json": user.entry(NEXT)}, caller)
    assert (changed.pubkey, changed.signature, user.now()[1]) == (NEXT.public_key, "", 1)
    ask("users_update", {"tid": user.tid, "json": user.entry(NEXT), "counter": 7}, caller)
    arguments = {"tid": user.tid, "json": user.entry(NEXT, email="a@b.org"), "counter": 7}
    with pytest.raises(Conflict, match="counter 8") as refusal:
        ask("users_update", arguments, caller)
    assert refusal.value.path == "counter"
    with pytest.raises(PermissionDenied, match="does not verify"):
        ask("users_update", {**arguments, "counter": 8, "signature": "00" * 64}, caller)
    with pytest.raises(InputError, match="is missing") as refusal:
        ask("users_update", {"tid": user.tid, "json": user.entry(NEXT), "signature": "00" * 64}, caller)
    assert refusal.value.path == "counter"


def test_an_old_change_is_worth_nothing(user):
    """Not even after a change of keys. The refusal names the next counter; the very same change succeeds again."""
    old, new = user.entry(JANE, email="old@example.org"), user.entry(NEXT)
    user.update(old, JANE, 1)
    with pytest.raises(PermissionDenied, match="does not verify with the key in the phonebook"):
        user.update(new, NEXT, 3)
    done = user.update(new, JANE, 3)
    assert user.update(new, JANE, 3) == done
    for counter in (1, 2, 3):
        with pytest.raises(Conflict, match=r"replay.*sign the next one with counter 4") as refusal:
            user.update(old, JANE, counter)
        assert refusal.value.path == "counter"
    assert user.now() == (done, 3)


def test_of_two_changes_at_once_the_second_needs_the_new_key(world, user):
    """Its signature was verified before the first one changed the key."""
    actor, go_on, answers = world.manager.actors["users_update"], threading.Event(), []
    busy = world.manager.store.submit(lambda _: go_on.wait(20))
    for counter, text in ((1, user.entry(NEXT)), (2, user.entry(JOE))):
        signature = sign_user(JANE, text, tid=user.tid, counter=counter)
        sent = {"tid": user.tid, "json": text, "counter": counter, "signature": signature}
        answers.append(actor.ask(sent, block=False))
    actor.proxy().actor_urn.get(timeout=20)  # answered after both were verified
    go_on.set()
    assert busy.result(20)
    assert answers[0].get(timeout=20).pubkey == NEXT.public_key
    with pytest.raises(PermissionDenied, match="has just been changed"):
        answers[1].get(timeout=20)
    assert user.now()[0].pubkey == NEXT.public_key


@settings(max_examples=30, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(steps=st.lists(st.tuples(*[st.sampled_from([JANE, NEXT])] * 2, st.integers(1, 6)), max_size=12))
def test_changes_follow_one_another(ask, steps):
    """Taken is what the key of the moment signs with a higher counter, and the last change once more; nothing else."""
    user, holder, last = User(ask), JANE, (0, "")
    for signer, new, counter in steps:
        text = user.entry(new)
        if (counter, text) == last or (counter > last[0] and signer == holder):
            holder, last = new, (counter, text)
            user.update(text, signer, counter)
        else:
            with pytest.raises((Conflict, PermissionDenied)):
                user.update(text, signer, counter)
        entry, reached = user.now()
        assert (entry.pubkey, reached) == (holder.public_key, last[0])


def test_addresses_of_others_are_for_the_operator(ask, world):
    """Anybody can make a key and log in. Nor may others search by an address, not even by their own."""
    entry = {"name": "alice.3bot", "pubkey": world.alice.key.public_key, "email": "a@b.org"}
    ask("users_update", {"tid": 1, "json": json.dumps(entry)})
    for caller, email in ((HOST, "a@b.org"), (user_of(world.alice), "a@b.org"), (user_of(world.bob), "")):
        assert ask("users_get", {"tid": 1}, caller).email == ask("users_list", {}, caller).users[0].email == email
    assert ask("users_get", {"tid": 1}, node(world.north)).email == ""
    for caller in (node(world.north), user_of(world.grace)):
        with pytest.raises(PermissionDenied, match="only the operator can search"):
            ask("users_list", {"email": "a@b.org"}, caller)
