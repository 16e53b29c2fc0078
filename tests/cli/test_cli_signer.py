"""All commands find their signer in one way: by `--key`, by the login, or as the only user whose key is here."""

import json

import pytest

from .conftest import NAMES


@pytest.fixture
def log_in(cli, served, monkeypatch):
    """Store the login of a user. The keys of everybody stay in the folder."""
    monkeypatch.delenv("WORKLOADMANAGER_CONNECT")
    monkeypatch.delenv("WORKLOADMANAGER_SECRET")

    def log_in_as(name):
        assert cli("login", served.addresses[0], "--user", name, "--key", name).status == 0

    return log_in_as


def run(cli, line, status=0):
    finished = cli(*line.split())
    assert finished.status == status, finished.out + finished.err
    return finished


def test_after_a_login_nobody_names_a_key_from_the_first_signature_to_the_deletion(cli, registered, log_in):  # noqa: ARG001
    steps = [
        ("bob", "reservation sign provision 1"),
        ("carol", "reservation sign provision 1"),
        ("farmer", "reservation sign farmer 1"),
        ("alice", "reservation extend 1 --for 10d"),
        ("bob", "reservation extend 1"),
        ("carol", "reservation extend 1"),
        ("farmer", "reservation decline 1"),
        ("alice", "down -v 1 --yes"),
    ]
    for name, line in steps:
        log_in(name)
        run(cli, line)
    assert "is being deleted" in run(cli, "down -v 1 --yes").out


def test_a_key_that_is_named_wins_over_the_login(cli, registered, log_in):  # noqa: ARG001
    log_in("bob")
    assert "missing bob" in run(cli, "reservation sign provision 1 --key carol").out


def test_without_a_login_the_only_key_of_a_user_signs(cli, registered):
    assert run(cli, "reservation sign provision 1 --json", 1).error["path"] == "--key"
    for name in NAMES.keys() - {"carol", "node"}:
        (registered / "keys" / f"{name}.key").unlink()
    assert "missing bob" in run(cli, "reservation sign provision 1").out


@pytest.mark.usefixtures("registered")
def test_a_signer_that_is_named_chooses_among_the_keys(cli):
    assert "missing carol" in run(cli, "reservation sign provision 1 --tid Bob").out


def test_a_deletion_without_a_key_stays_that_of_the_operator_and_sends_a_user_to_down(cli, deployed, log_in):  # noqa: ARG001
    log_in("alice")
    for line in ("reservation delete 1", "reservation delete 1 --yes"):
        assert "workloadmanager down -v 1" in run(cli, line, 1).err
    assert "Reservation 1 is starting" in run(cli, "reservation get 1").out


@pytest.mark.usefixtures("registered")
def test_down_takes_the_id_of_a_reservation_from_its_signers_alone(cli):
    assert "only alice can sign" in run(cli, "down -v 1 --yes --key bob", 1).err
    assert "in one way" in run(cli, "down -v 1 --yes --key alice --name shop", 1).err
    assert "Delete reservation 1:" in run(cli, "down -v 1 --yes --key alice").out
    assert run(cli, "down -v 1 --yes --key alice --json").document["outcome"] == "deleted"


@pytest.mark.usefixtures("grid")
def test_co_signers_sign_a_deletion_with_down(cli, reservation):
    reservation["data_reservation"]["signing_request_delete"] = {"signers": [2, 3], "quorum_min": 2}
    assert cli("reservation", "register", "-", "--sign-with", "alice", stdin=json.dumps(reservation)).status == 0
    assert "with down -v 1" in run(cli, "down -v 1 --yes --key bob", 3).out
    run(cli, "down -v 1 --yes --key carol")
