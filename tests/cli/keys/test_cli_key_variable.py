"""A job in CI has no files and no terminal: the server and the key are in variables."""

import pytest

from ..conftest import ALICE, BOB


@pytest.fixture
def job(cli, registered, served, monkeypatch):  # noqa: ARG001
    """Run a command with a key in the variable, on a computer without key files."""
    monkeypatch.delenv("WORKLOADMANAGER_SECRET")

    def run(key, line, status=0):
        with monkeypatch.context() as patch:
            patch.setenv("WORKLOADMANAGER_KEYS", str(registered / "none"))
            patch.setenv("WORKLOADMANAGER_KEY", key)
            finished = cli(*line.split())
        assert finished.status == status, finished.out + finished.err
        assert not (registered / "none").exists()
        return finished.out + finished.err

    return run


def export(cli, name, key, *options):
    cli("key", "remove", name, "--yes")
    assert cli("key", "import", name, "-", *options, stdin=key.seed_hex()).status == 0
    return cli("key", "export", name, "-").out


def test_an_exported_key_logs_in_as_its_owner_and_signs(cli, job):
    key = export(cli, "alice", ALICE, "--no-passphrase")
    for pasted in (key, key.replace("\n", "\r\n"), key.replace("\n", " "), f"\ufeff{key}"):
        assert "your role is user:1" in job(pasted, "whoami")
    job(key, "down -v 1 --yes")
    assert "delete" in job(key, "reservation get 1")


def test_a_locked_key_opens_with_the_passphrase_of_a_variable(cli, job, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "open sesame")
    assert "missing carol" in job(export(cli, "bob", BOB), "reservation sign provision 1")


def test_a_seed_and_a_key_with_another_name_need_the_role(cli, job, monkeypatch):
    keys = (ALICE.seed_hex(), export(cli, "laptop", ALICE, "--no-passphrase"))
    for key in keys:
        assert "set WORKLOADMANAGER_ROLE" in job(key, "reservation list", 1)
    monkeypatch.setenv("WORKLOADMANAGER_ROLE", "user:alice")
    for key in keys:
        assert "your role is user:1" in job(key, "whoami")


def test_a_secret_that_is_missing_or_cut_off_is_named_but_not_shown(job):
    assert "WORKLOADMANAGER_KEY is empty" in job("", "down -v --name shop --yes", 1)
    refusal = job(ALICE.seed_hex()[:-1], "down -v 1 --yes", 1)
    assert "WORKLOADMANAGER_KEY is neither a key file nor a seed" in refusal
    assert ALICE.seed_hex()[:16] not in refusal


@pytest.mark.usefixtures("registered")
def test_it_signs_at_a_local_store_although_there_are_other_keys(cli, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_KEY", BOB.seed_hex())
    assert "missing carol" in cli("reservation", "sign", "provision", "1").out
