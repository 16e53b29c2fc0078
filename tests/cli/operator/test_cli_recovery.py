"""The commands that follow a restore of the store."""

import os
import time

import pytest

import workloadmanager

from ..conftest import NODE


@pytest.mark.usefixtures("deployed")
def test_an_outdated_archive_keeps_its_ids_until_the_operator_marks_it(cli, folder):
    cli("bcdb", "export", "all.bcdb")
    store = ("--store", "imported")
    cli("bcdb", "import", "all.bcdb", *store)
    assert cli("farm", "add", "blue", "--farmer", "bob", *store, "--json").document["id"] == 2
    assert "no restore" in cli("recovery", "confirm", *store).out

    assert cli("recovery", "begin", *store).status == 0
    assert cli("farm", "add", "red", "--farmer", "bob", *store, "--json").document["id"] > 10_000
    assert NODE.node_id in cli("recovery", "show", *store).out
    assert "recovery show" in cli("attention", *store).out

    with workloadmanager.start(folder / "imported", packages=None) as manager:
        entry = {"reservation_id": 2, "customer_tid": 1, "created": 1, "revision": 1}
        manager.recovery_report(node_id=NODE.node_id, reservations=[entry])
    assert "all of it" in cli("recovery", "show", *store).out
    refused = cli("recovery", "adopt", *store)
    assert (refused.status, "recovery discard" in refused.out) == (1, True)
    assert "recovery discard 2 --delete-data" in cli("recovery", "discard", "2", *store).err
    node = ("--node", NODE.node_id[:8])
    assert "have not sent the text" in cli("recovery", "adopt", "2", *node, *store).out
    assert f"discard 2 --node {NODE.node_id} --delete-data" in cli("recovery", "discard", "2", *node, *store).err
    assert cli("recovery", "discard", "2", "--delete-data", *store).status == 0
    assert "The recovery is over" in cli("recovery", "confirm", *store).out


@pytest.mark.usefixtures("deployed", "set_up_here")
def test_on_the_server_the_operator_recovers_and_confirms_without_an_option_or_a_login(cli):
    assert cli("recovery", "begin").status == 0
    assert NODE.node_id in cli("recovery", "show").out
    assert "Adopted 0 reservations" in cli("recovery", "adopt").out
    assert "reservation 9" in cli("recovery", "discard", "9").err
    assert "The recovery is over" in cli("recovery", "confirm").out
    assert "The clock is right" in cli("clock", "confirm").out


@pytest.mark.usefixtures("deployed", "set_up_here")
@pytest.mark.parametrize("command", ["attention", "node list", "reservation list"])
def test_on_the_server_no_command_answers_from_an_empty_store_in_place_of_the_grids(cli, command, folder, monkeypatch):
    """Root gets the grid's answer, and another user a refusal."""
    now = time.time()
    monkeypatch.setattr("time.time", lambda: now)  # answers say how long ago something was
    assert cli(*command.split()) == cli(*command.split(), "--config", str(folder / "etc/serve.toml"))
    monkeypatch.setattr(os, "access", lambda _path, mode: mode != os.W_OK)
    refused = cli(*command.split())
    assert (refused.status, "a server's with --config" in refused.err) == (1, True)


def test_on_another_computer_a_recovery_is_not_said_to_have_forgotten_nothing(cli, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    refused = cli("recovery", "show")
    assert (refused.status, "not logged in" in refused.err) == (1, True)
