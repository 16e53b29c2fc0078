"""An invitation gives a user her key once, within a day, and can do nothing else."""

import json

import pytest
from support.world import key_of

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
    """Return her threebot id, and the key in her link."""
    invitation = invite(grid, "nadia", URL)
    return invitation.tid, read_link(invitation.link)[1]


def test_an_invitation_works_once_and_a_lost_reply_can_be_asked_for_again(grid):
    tid, key = invite_nadia(grid)
    assert accept(grid, key, OWN) == accept(grid, key, OWN.upper()) == tid
    with pytest.raises(Conflict, match="used already"):
        accept(grid, key, OTHER)
    assert grid.phonebook.get(tid).pubkey == OWN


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
