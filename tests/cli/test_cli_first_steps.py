"""The way of a new user: from an empty folder to a container that runs."""

import pytest

from workloadmanager.signing import Key

NODE = Key(bytes([5]) * 32).node_id
"""The node that the grid has already."""


def test_a_user_gets_a_key_with_the_entry(cli, folder):
    added = cli("user", "add", "alice", "--no-passphrase", "--json").document
    assert cli("key", "show", "alice", "--json").document["public_key"] == added["pubkey"]
    again = cli("user", "add", "alice", "--json").document
    assert again == added
    assert (folder / "keys" / "alice.key").stat().st_mode & 0o777 == 0o600


@pytest.mark.process
def test_a_passphrase_is_chosen_for_the_key_of_a_new_user(on_a_terminal, cli):
    answers = [("Passphrase for the new key alice: ", "horse"), ("The same passphrase again: ", "horse")]
    status, seen = on_a_terminal("user", "add", "alice", answers=answers)
    assert (status, cli("key", "list", "--json").document["keys"][0]["encrypted"]) == (0, True)
    assert "keep a copy of it" in seen


def test_a_name_that_no_key_can_have_needs_a_key_of_another_name(cli, keys):
    refused = cli("user", "add", "Smith/Alice")
    advice = "create one with another name, and name it with --key"
    assert (refused.status, refused.err.strip().rpartition("; ")[2]) == (1, advice)
    assert cli("user", "add", "Smith/Alice", "--key", "alice").status == 0
    assert len(list(keys.iterdir())) == 5


def test_the_next_command_has_the_options_of_this_one(cli):
    added = cli("user", "add", "alice", "--no-passphrase", "--store", "my grid")
    assert added.out.splitlines()[-1] == "Next: workloadmanager farm add alice-farm --farmer alice --store 'my grid'"
    added = cli("farm", "add", "green valley", "--farmer", "alice", "--store", "my grid")
    assert added.out.splitlines()[-1] == "Next: workloadmanager node run --farm 'green valley' --store 'my grid'"


@pytest.mark.usefixtures("grid", "served")
def test_a_simulated_node_goes_on_where_it_ended(cli):
    assert cli("node", "simulate", "--farm", "green", "--once").status == 0
    node = next(each["node_id"] for each in cli("node", "list", "--json").document["nodes"] if each["node_id"] != NODE)
    assert (
        cli(
            "reservation", "new", "disk.yaml", "--customer", "alice", "--volume", "1GiB", "--node", node, "--yes"
        ).status
        == 0
    )
    assert cli("reservation", "register", "disk.yaml", "--sign-with", "alice").status == 0
    assert cli("reservation", "sign", "farmer", "1", "--key", "farmer").status == 0
    assert "runs volume 1-1" in cli("node", "simulate", "--farm", "green", "--once").out
    assert cli("reservation", "list").out.splitlines()[1].endswith("1 of 1 ok")
