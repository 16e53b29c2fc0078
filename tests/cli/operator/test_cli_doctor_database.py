"""``workloadmanager doctor`` and ``bcdb upgrade`` on a store in a database."""

import time
from uuid import uuid4

import psycopg
import pytest

from workloadmanager.bcdb import Record, _examine, open_store
from workloadmanager.bcdb.postgres._layout import LAYOUT

pytestmark = pytest.mark.process

DAY = 24 * 3600


@pytest.fixture
def database(new_database):
    """The address of a store with two reservations, of which one waits for its node.

    It has a database for itself, as the doctor counts who is connected to that.
    """
    name = f"doctor_{uuid4().hex}"
    beside = new_database().partition("&options")[0]
    with psycopg.connect(beside, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name}")
    address = beside.replace("/postgres?", f"/{name}?")
    with open_store(address) as store:
        store.write(lambda transaction: register(transaction))
        store.write(lambda transaction: register(transaction))
        store.write(lambda transaction: transaction.enqueue("node-1", 2, 1))
    return address


@pytest.fixture
def run_doctor(cli, database):
    """Let the doctor look, and return what it found by what it is about."""

    def run(*arguments, address=database):
        document = cli("doctor", "--json", "--store", address, *arguments).document
        found = {}
        for each in document["findings"]:
            found.setdefault(each["about"], []).append((each["severity"], each["sentence"], each["next"]))
        return found

    return run


def register(transaction, *, deadline=0):
    number = transaction.next_number("reservation")
    epoch = transaction.raise_number("epoch", int(time.time()))
    transaction.insert(Record(number, 3, epoch, 7, deadline, ("node-1",), b"document"))
    return number


def test_a_sound_store_is_said_to_be(run_doctor):
    found = run_doctor()
    assert found["opening"][0][0] == "ok"
    assert f"the store has layout {LAYOUT}" in found["opening"][0][1]
    assert found["agreement"] == [("ok", "the store is consistent, 2 documents", "")]
    assert found["servers"] == [("ok", "no server has the store open", "")]
    assert [severity for severity, _, _ in found["durability"]] == ["wrong", "warning"]  # as it is for these tests
    assert {found[about][0][0] for about in ("clock", "deadlines", "nodes")} == {"ok"}


def test_what_does_not_agree_is_found(run_doctor, database):
    with psycopg.connect(database) as connection:
        connection.execute("DELETE FROM node_reservation WHERE reservation_id = 1")
        connection.execute("UPDATE reservation SET record = 'garbage' WHERE id = 2")
    found = run_doctor("--full")["agreement"]
    steps = [(severity, then) for severity, sentence, then in found if sentence.startswith("reservation 1 ")]
    assert ("wrong", "workloadmanager bcdb rebuild") in steps
    assert any("reservation 2 cannot be read" in sentence and "PostgreSQL" in then for _, sentence, then in found)


def test_of_a_large_store_a_part_is_looked_at(run_doctor, database, monkeypatch):
    """Which says how much that was, and finds what is wrong with it."""
    monkeypatch.setattr(_examine, "_MAX_FULL_CHECK", 1)
    monkeypatch.setattr(_examine, "_SAMPLE_SIZE", 1)
    ((severity, sentence, following),) = run_doctor()["agreement"]
    assert (severity, following) == ("ok", "--full checks all of them")
    assert sentence == "1 of 2 documents checked, without a problem"
    with psycopg.connect(database) as connection:
        connection.execute("UPDATE reservation SET state = 5")
    severity, sentence, _ = run_doctor()["agreement"][0]
    assert (severity, "columns" in sentence) == ("wrong", True)


def test_a_deadline_that_no_server_applies_is_found(run_doctor, database):
    """Where one has the store open; else it is applied at the next start."""
    with open_store(database) as store:
        store.write(lambda transaction: register(transaction, deadline=int(time.time()) - DAY))
        ((severity, sentence, _),) = run_doctor()["deadlines"]
        assert severity == "wrong"
        assert sentence.startswith("deadlines are not applied: 1 passed")
        assert "connections" in run_doctor()["servers"][0][1]
    assert run_doctor()["deadlines"][0][1] == "1 deadline passed, to be applied at the next start"


def test_a_database_that_does_not_answer_is_said_to_be_away(run_doctor, nobody):
    ((severity, sentence, following),) = run_doctor(address=f"postgresql://ann:secret@{nobody}/grid")["opening"]
    assert severity == "wrong"
    assert "does not answer" in sentence
    assert "secret" not in sentence + following


def test_a_database_without_a_store_is_upgraded_to_one(cli, run_doctor, new_database):
    address = new_database()
    for _ in range(2):
        assert run_doctor(address=address)["layout"][0][1] == "the database answers, but there is no store in it"
    assert cli("bcdb", "upgrade", "--store", address).out == f"Created a store with layout {LAYOUT}.\n"
    assert run_doctor(address=address)["opening"][0][0] == "ok"


def test_a_store_of_a_newer_layout_is_for_a_newer_version(run_doctor, database):
    with psycopg.connect(database) as connection:
        connection.execute("UPDATE layout SET version = 99")
    assert run_doctor()["layout"][0][2] == "install the version of this package that made it"
