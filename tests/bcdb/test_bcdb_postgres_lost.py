"""A database that is lost: connections that break, servers that hang, and commits that reach one machine only."""

import os
import signal
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import psycopg
import pytest

from workloadmanager.bcdb import open_store
from workloadmanager.bcdb.postgres import _connections
from workloadmanager.errors import Unavailable

from .cutting import Way
from .stores import count, register


@pytest.fixture
def database(new_database):
    """The address of an empty database."""
    return new_database()


@pytest.fixture
def way(database):
    """A way to the database that can be cut."""
    with Way(database) as opened:
        yield opened


@pytest.fixture
def store(way):
    """A store that reaches its database by this way."""
    with open_store(way.address) as opened:
        yield opened


def counted(store):
    """Read the number that is counted up."""
    with store.read() as reader:
        return reader.number("counted")


@pytest.mark.process
def test_a_change_is_stored_once_when_the_connection_breaks(store, way):
    """Whether the answer to the commit was lost, or the commit was never sent. Reading goes on, too."""
    store.write(register)
    for number, statement in enumerate((b"COMMIT", b"READ WRITE", b"FOR UPDATE") * 2, 2):
        way.cut_behind = statement
        assert store.write(register) == number
    with store.read() as reader:
        assert list(reader.find_ids()) == list(range(1, 8))
        assert [list(reader.history(number)) for number in range(1, 8)] == [[b"registered"]] * 7
    assert store.check() == []
    way.cut_behind = b"REPEATABLE READ"
    assert counted(store) == 0
    way.cut_behind = b"nobody"
    assert not store.has_work("nobody", (3,))
    assert way.cuts == 8


@pytest.mark.process
def test_changes_are_refused_together_when_the_database_stays_away(store, way, monkeypatch):
    """None waits as long again as the one before it; and the figures, which are asked for now, wait for nothing."""
    assert store.vitals().writes
    way.close()
    with monkeypatch.context() as patched:
        patched.setattr(_connections.FailoverBackoff, "wait", lambda *_: pytest.fail("it was waited for"))
        with pytest.raises(Unavailable, match="does not answer"):
            store.vitals()
    monkeypatch.setattr(_connections, "OUTAGE_TIMEOUT", 0.2)
    waiting = [store.submit(count) for _ in range(3)]
    for future in waiting:
        with pytest.raises(Unavailable, match=r"does not answer: .*; nothing was stored"):
            future.result(30)
    with pytest.raises(Unavailable, match="the database does not answer"):
        counted(store)


@pytest.mark.process
def test_an_outage_is_two_lines_of_the_log(store, database, way, caplog):
    assert store.write(count) == 1
    caplog.clear()
    way.close()
    change = store.submit(count)
    with pytest.raises(TimeoutError):
        change.result(1)
    with Way(database, way.port):
        assert change.result(30) == 2
        store.close()
    gone, back = [record.message for record in caplog.records if "a commit took" not in record.message]
    assert gone.startswith("the database does not answer; trying again: ")
    assert back.startswith("the database answers again after ")


def test_a_database_that_is_not_there_is_refused_without_its_password(nobody):
    with pytest.raises(Unavailable, match="database failed, or does not answer") as refused:
        open_store(f"postgresql://ann:secret@{nobody}/grid")
    assert "secret" not in str(refused.value)


WARNS = """
CREATE FUNCTION warn() RETURNS trigger LANGUAGE plpgsql AS
    $$ BEGIN RAISE WARNING 'canceling wait for synchronous replication'; RETURN NULL; END $$;
CREATE CONSTRAINT TRIGGER warns AFTER INSERT OR UPDATE ON counter DEFERRABLE INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION warn()
"""


@pytest.mark.process
def test_a_commit_with_a_warning_is_looked_up(database, caplog):
    """That is how a database says that it gave up waiting for its standbys. No setting of a role can silence it."""
    address = f"{database}%20-cclient_min_messages%3Derror"
    with open_store(address) as store:
        with psycopg.connect(address) as connection:
            connection.execute(WARNS)
        assert store.write(count) == 1
    assert "it is not known whether a commit was stored; looking it up" in caplog.text


@pytest.mark.process
def test_an_error_that_a_change_overlooks_stores_nothing(database):

    def overlook(transaction):
        count(transaction)
        with suppress(psycopg.Error):
            transaction._view.search("SELECT 1 / 0")

    with open_store(database) as store:
        with pytest.raises(Unavailable):
            store.write(overlook)
        assert store.write(count) == 1


@contextmanager
def frozen(folder):
    """Freeze a server for a block: its kernel still accepts connections, but nothing is answered."""
    postmaster = (folder / "data" / "postmaster.pid").read_text(encoding="utf-8").split()[0]
    children = Path(f"/proc/{postmaster}/task/{postmaster}/children").read_text(encoding="ascii").split()
    for process in (postmaster, *children):
        os.kill(int(process), signal.SIGSTOP)
    try:
        yield
    finally:
        for process in (postmaster, *children):
            os.kill(int(process), signal.SIGCONT)


@pytest.mark.process
def test_a_server_that_hangs_is_given_up(start_postgres, monkeypatch):
    monkeypatch.setattr(_connections, "QUERY_TIMEOUT", 0.5)
    monkeypatch.setattr(_connections, "FIRST_QUERY_TIMEOUT", 0.5)
    monkeypatch.setattr(_connections, "OUTAGE_TIMEOUT", 1.0)
    with (
        TemporaryDirectory(prefix="workloadmanager-") as folder,
        start_postgres(Path(folder), ""),
        open_store(f"postgresql:///postgres?host={folder}&user=postgres&connect_timeout=2") as store,
    ):
        assert store.write(count) == counted(store) == 1
        with frozen(Path(folder)):
            change = store.submit(count)
            for ask in (partial(counted, store), partial(store.has_work, "node", (3,)), store.vitals):
                with pytest.raises(Unavailable, match="does not answer"):
                    ask()
            with pytest.raises(Unavailable, match="does not answer"):
                change.result(30)
        assert store.write(count) in (2, 3)  # what was sent before may be stored
