"""Nobody takes, learns or blocks what belongs to somebody else by naming it, or by repeating her words."""

import json

import pytest
from support.world import OPERATOR, STRANGER, World, key_of, node, user

from workloadmanager.signing import sign_user


@pytest.fixture
def grid():
    with World() as world:
        yield world


def test_a_lost_node_with_reservations_returns_only_to_its_farmer_unless_the_operator_decides(grid):
    north = grid.north.node_id
    grid.bring("deploy")
    grid.call("nodes_remove", node_id=north, lost=True)
    at_grace = {"node_id": north, "farm_id": 2}
    for caller in (user(grid.grace), node(grid.north)):
        assert grid.refused("nodes_add", caller=caller, node=at_grace).kind == "conflict"
    token = grid.call("farms_token", caller=user(grid.grace), farm_id=2).token
    assert grid.refused("nodes_join", caller=node(grid.north), node_id=north, token=token).kind == "conflict"

    assert grid.call("nodes_add", caller=node(grid.north), node={"node_id": north, "farm_id": 3}).farm_id == 3
    grid.call("nodes_remove", node_id=north, lost=True)
    assert grid.call("nodes_add", caller=OPERATOR, node=at_grace).farm_id == 2


def test_whoever_repeats_a_signed_text_learns_no_address_from_the_reply(grid):
    key = key_of("erin")
    entry = json.dumps({"name": "erin", "pubkey": key.public_key})
    joining = {"json": entry, "signature": sign_user(key, entry)}
    tid = grid.call("users_register", caller=STRANGER, **joining).id

    def edit(counter, caller, **fields):
        text = json.dumps(fields)
        signature = sign_user(key, text, tid=tid, counter=counter, purpose="edit")
        return grid.call("users_edit", caller=caller, tid=tid, json=text, counter=counter, signature=signature)

    assert edit(1, STRANGER, email="erin@example.org").email == "erin@example.org"
    assert grid.call("users_register", caller=STRANGER, **joining).email == ""
    assert edit(2, OPERATOR, pubkey=key_of("new").public_key).email == "erin@example.org"
    assert edit(2, node(grid.north), pubkey=key_of("new").public_key).email == ""


def test_somebody_who_is_named_as_a_signer_can_leave_until_she_has_signed(grid):
    reservation = grid.bring("sign")
    grid.sign(reservation, "provision", grid.bob)
    assert f"open reservations: {reservation.id}; delete" in grid.refused("users_remove", tid=grid.bob.tid).message
    grid.call("users_remove", tid=grid.dave.tid)
    assert grid.call("reservations_attention").waiting
    grid.sign(reservation, "provision", grid.carol)
    assert grid.state(reservation) == "pay"
