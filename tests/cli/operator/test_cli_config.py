"""Every command that works on a store finds it in the configuration of its server."""

import json

import pytest
from support.steps.commands import VERBS


@pytest.fixture
def configured(registered, monkeypatch):
    """A configuration in a folder of its own, which names the store; nothing else does."""
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    (registered / "etc").mkdir()
    file = registered / "etc" / "serve.toml"
    file.write_text('store = "../store"\n')
    return file


def test_every_command_that_takes_a_store_takes_a_configuration():
    flags = {path: {flag for each in command.params for flag in each.opts} for path, command in VERBS.items()}
    assert [path for path, own in flags.items() if ("--store" in own) != ("--config" in own)] == []


@pytest.mark.usefixtures("configured")
def test_backup_doctor_and_lists_use_the_store_of_the_configuration(cli, monkeypatch):
    assert cli("bcdb", "backup", "backup", "--config", "etc/serve.toml", "--json").document["reservations"] == 1
    assert "the store is consistent" in cli("--config", "etc/serve.toml", "doctor").out
    refused = cli("reservation", "get", "7", "--config", "etc/serve.toml")
    assert refused.err.endswith("Next: workloadmanager reservation list --config etc/serve.toml\n")
    monkeypatch.setenv("WORKLOADMANAGER_CONFIG", "etc/serve.toml")
    assert len(cli("user", "list", "--json").document["users"]) == 4
    assert "no store at other" in cli("user", "list", "--store", "other").err


def test_the_settings_of_the_configuration_count_unless_they_are_set(cli, configured, reservation):
    configured.write_text('store = "../store"\n[settings]\nmaximum_duration = 172800\n')
    (configured.parents[1] / "disk.json").write_text(json.dumps(reservation))
    order = ("reservation", "register", "disk.json", "--dry-run", "--config", str(configured))
    assert "expiration_reservation" in cli(*order).err
    assert cli(*order, "--set", "maximum_duration=31536000").status == 0


def test_an_error_in_the_configuration_never_leads_to_another_store(cli, configured):
    configured.write_text('stor = "../store"\n')
    assert "did you mean 'store'?" in cli("user", "list", "--config", str(configured)).err
    configured.write_text('store = "nowhere"\n')
    refused = cli("bcdb", "backup", "backup", "--config", str(configured), "--json").error
    assert (refused["kind"], refused.get("next_step", "")) == ("not_found", "")
    assert str(configured) in refused["message"]


def test_a_backup_without_a_store_names_the_configuration_and_no_new_user(cli):
    refused = cli("bcdb", "backup", "backup").err
    assert ("--config" in refused, "user add" in refused) == (True, False)


def test_a_typed_configuration_wins_over_a_server_and_its_variable_does_not(cli, configured, monkeypatch, running):
    assert cli("user", "list", "--config", str(configured), "--connect", running).status == 2
    assert cli("login", running).status == 0
    assert "store" in cli("whoami", "--config", str(configured), "--json").document
    monkeypatch.setenv("WORKLOADMANAGER_CONFIG", str(configured))
    assert cli("whoami", "--json").document["connect"] == running
