"""An invitation gives a user her key once, within a day, and can do nothing else."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.world import World, key_of

import workloadmanager
from workloadmanager.client.invitations import accept, invite, read_link
from workloadmanager.errors import Conflict, InputError, PermissionDenied
from workloadmanager.signing import sign_user

URL = "https://grid.example"
DAY = 86_400
OWN = key_of("nadia").public_key
OTHER = key_of("somebody else").public_key


@pytest.fixture
def grid(new_world):
    return new_world.manager


def invite_nadia(grid):
    """Return Nadia's threebot id, and the key in her link."""
    invitation = invite(grid, "nadia", URL)
    return invitation.tid, read_link(invitation.link)[1]


def test_an_invitation_works_once_and_a_lost_reply_can_be_asked_for_again(grid):
    tid, key = invite_nadia(grid)
    assert accept(grid, key, OWN) == accept(grid, key, OWN.upper()) == tid
    with pytest.raises(Conflict, match="used already"):
        accept(grid, key, OTHER)
    assert grid.phonebook.get(tid).pubkey == OWN


@pytest.mark.parametrize("store", ["lmdb", pytest.param("postgres", marks=pytest.mark.process)])
def test_an_invitation_outlives_the_server_and_takes_one_of_many_keys_that_come_at_once(store, tmp_path, request):
    path = str(tmp_path / "store") if store == "lmdb" else request.getfixturevalue("new_database")()
    with World(path=path) as world:
        tid, invitation = invite_nadia(world.manager)
    with workloadmanager.start(path, clock=world.clock, packages=None) as manager:
        keys = [key_of(f"laptop {number}").public_key for number in range(8)]
        with ThreadPoolExecutor(8) as pool:
            calls = {key: pool.submit(accept, manager, invitation, key) for key in keys}
        (accepted,) = (key for key, call in calls.items() if not call.exception())
        assert (manager.phonebook.get(tid).pubkey, manager.store.check()) == (accepted, [])


def test_an_invitation_expires_after_a_day_and_a_new_one_replaces_it(new_world, grid):
    tid, first = invite_nadia(grid)
    new_world.clock.now += DAY - 1
    assert grid.users_get_invitation(invitation=first.public_key).name == "nadia"
    new_world.clock.now += 1
    with pytest.raises(PermissionDenied, match=r"expired on .* user invite nadia"):
        accept(grid, first, OWN)
    _, second = invite_nadia(grid)
    with pytest.raises(PermissionDenied, match="a newer one has replaced it"):
        accept(grid, first, OWN)
    assert accept(grid, second, OWN) == tid


def test_inviting_somebody_who_has_a_key_changes_nothing(new_world, grid):
    _, key = invite_nadia(grid)
    accept(grid, key, OWN)
    before = grid.phonebook.list()
    assert invite(grid, "NADIA", URL).link is None
    assert invite(grid, grid.phonebook.get(new_world.alice.tid).name, URL).link is None
    assert grid.phonebook.list() == before


def test_a_key_from_the_operator_or_a_removal_ends_the_invitation(grid):
    tid, key = invite_nadia(grid)
    grid.users_edit(tid=tid, json=json.dumps({"pubkey": OWN}))
    with pytest.raises(Conflict):
        accept(grid, key, OTHER)
    grid.users_remove(tid=tid)
    with pytest.raises(PermissionDenied, match="withdrawn"):
        accept(grid, key, OTHER)


def test_the_key_of_an_invitation_is_never_that_of_the_user(grid):
    tid, key = invite_nadia(grid)
    text = json.dumps({"name": "boss"})
    signature = sign_user(key, text, tid=tid, counter=1, purpose="edit")
    with pytest.raises(PermissionDenied):
        grid.users_edit(tid=tid, json=text, counter=1, signature=signature)
    with pytest.raises(InputError, match="which others know"):
        accept(grid, key, key.public_key)


def test_the_signature_names_the_new_key(grid):
    tid, key = invite_nadia(grid)
    signature = key.sign_bytes(f"tfgrid.phonebook/1 accept\n{OWN}".encode()).hex()
    with pytest.raises(PermissionDenied, match="does not verify"):
        grid.users_accept_invitation(invitation=key.public_key, public_key=OTHER, signature=signature)
    assert grid.users_accept_invitation(invitation=key.public_key, public_key=OWN, signature=signature).tid == tid


def test_one_key_cannot_invite_two_users(grid):
    _, key = invite_nadia(grid)
    with pytest.raises(Conflict):
        grid.users_invite(name="omar", invitation=key.public_key)
    assert grid.users_list(name="omar").users == []


def test_a_link_survives_mail_programs_and_shells(grid):
    link = invite(grid, "nadia", f"{URL}/").link
    assert link.startswith(f"{URL}/login#invitation=")
    wrapped = f"{link[:70]}\n  {link[70:]}"
    for pasted in (f"<{link}>.", f"“{link}”", wrapped, link.replace("#", "\\#"), link.replace("=", "%3D")):
        assert read_link(pasted) == (URL, read_link(link)[1])
