"""What only a store in a database has: several servers, tables that others can write to, and settings."""

import lzma
import re
import sys
import threading
from functools import partial
from operator import methodcaller

import psycopg
import pytest

from workloadmanager.bcdb import SignatureUse, UpgradeResult, open_store, upgrade_store
from workloadmanager.bcdb.postgres import _transaction
from workloadmanager.bcdb.postgres._store import describe
from workloadmanager.errors import Conflict, InputError, Unavailable

from .stores import LAYOUTS, count, has_everything, insert, record, register

RELEASED = lzma.decompress((LAYOUTS / "postgres-2.sql.xz").read_bytes()).decode()
"""A database as the released version made it."""


@pytest.fixture(scope="module", params=["read committed", "serializable"])
def servers(new_database, request):
    """The stores of two servers in one database, whatever the isolation is by default."""
    address = f"{new_database()}%20-cdefault_transaction_isolation%3D{request.param.replace(' ', '%5C%20')}"
    with open_store(address) as one, open_store(address) as other:
        yield one, other


@pytest.fixture
def two(servers):
    """The same, empty; they have to agree afterwards."""
    yield servers
    problems = servers[0].check()
    with servers[0].rewriting(replace=True):
        pass  # which empties them
    assert problems == []


def at_once(*works):
    """Do things in threads of their own, and wait for them."""
    threads = [threading.Thread(target=work) for work in works]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(60)


def execute(database, statement):
    """Change a database behind the back of its servers."""
    with psycopg.connect(database) as connection:
        connection.execute(statement)


@pytest.mark.process
def test_a_server_sees_what_another_changes(two):
    """Also that it did, by a number that rises."""
    one, other = two
    before = one.changes_elsewhere()
    one.write(register)
    assert one.changes_elsewhere() == before
    for body in (b"small", b"large" * 1000, b"other", None):
        change = ("delete_document", "users", 1) if body is None else ("put_document", "users", 1, body)
        other.write(methodcaller(*change))
        with one.read() as reader:
            assert reader.document("users", 1) == body
    assert one.changes_elsewhere() > before


@pytest.mark.process
def test_ids_of_all_servers_rise_and_are_seen_in_their_order(two):
    given, seen = [], []

    def give(store):
        given.extend(store.write(register) for _ in range(40))

    def look():
        while len(given) < 80:
            with two[0].read() as reader:
                ids = list(reader.find_ids())
            assert ids[: len(seen)] == seen  # no lower id appears later, so lists can go on after the last one
            seen[:] = ids

    at_once(partial(give, two[0]), partial(give, two[1]), look)
    assert sorted(given) == list(range(1, 81))
    assert seen


@pytest.mark.process
def test_no_change_is_lost_between_servers(two):
    """They count in a document, and in two reservations, which they lock in different orders."""
    two[0].write(insert(1, 2, body=b"0"))

    def add(first, transaction):
        transaction.put_document("counts", 1, str(int(transaction.document("counts", 1) or 0) + 1).encode())
        for number in (first, 3 - first):
            body = int(transaction.get(number).body) + 1
            transaction.replace(record(number, body=b"%d" % body))

    def repeat(store, first):
        for _ in range(10):
            store.write(partial(add, first))

    at_once(partial(repeat, two[0], 1), partial(repeat, two[1], 2))
    with two[0].read() as reader:
        assert reader.document("counts", 1) == b"20"
        assert [found.body for found in reader.find()] == [b"20", b"20"]


@pytest.mark.process
def test_servers_write_in_turns(two):
    """So no two wait for each other, in whatever order they read."""
    steps = []

    def change(names, transaction):
        steps.append("begins")
        for name in names:
            transaction.put_document(name, 1, transaction.document(name, 1) or b"")
        steps.append("ends")

    def repeat(store, names):
        for _ in range(10):
            store.write(partial(change, names))

    at_once(partial(repeat, two[0], ("nodes", "farms")), partial(repeat, two[1], ("farms", "nodes")))
    assert steps == ["begins", "ends"] * 20


@pytest.mark.process
def test_two_servers_cannot_use_one_signature(two):
    digest, behind = b"d" * 32, []

    def use(number, transaction):
        transaction.use_signature(7, digest, SignatureUse(number, "customer"))

    def look_and_use(transaction):
        assert transaction.signature_use(7, digest) is None
        behind.append(two[0].submit(partial(use, 1)))
        use(2, transaction)

    two[0].write(insert(1, 2))
    two[1].write(look_and_use)
    with pytest.raises(Conflict, match="this signature was used already, for customer of reservation 2"):
        behind[0].result(30)


@pytest.mark.process
def test_what_a_change_searches_for_is_not_registered_meanwhile(two):
    """So an address in a network that is free when it is looked up is still free when it is taken."""
    behind = []

    def look(transaction):
        assert list(transaction.find_ids()) == []
        behind.append(two[1].submit(register))
        assert not behind[0].done()
        assert register(transaction) == 1

    two[0].write(look)
    assert behind[0].result(30) == 2


@pytest.mark.process
def test_a_server_that_stands_still_in_a_change_lets_others_go_on(two, monkeypatch):
    monkeypatch.setattr(_transaction, "_BEGIN", _transaction._BEGIN.replace("10000", "100"))
    others = []

    def stand_still(transaction):
        if not others:
            others.append(two[1].write(count))
        return count(transaction)

    assert two[0].write(stand_still) == 2  # its first try was not stored
    assert others == [1]


@pytest.mark.process
def test_a_rebuild_waits_for_servers_and_they_wait_for_it(two):
    two[0].write(register)
    during = []

    def look(_done, _total):
        during.append(two[1].submit(register).done())

    assert two[0].rebuild(look) == 1
    assert during
    assert not any(during)
    assert two[1].write(register) == 2 + len(during)


@pytest.mark.process
def test_a_database_of_another_program_is_refused(new_database):
    database = new_database()
    execute(database, "CREATE TABLE reservation (guest text)")
    with pytest.raises(InputError, match='relation "reservation" already exists; name an empty one'):
        open_store(database)


@pytest.mark.process
def test_servers_that_start_together_make_one_store(new_database):
    opened, database = [], new_database()
    at_once(*[lambda: opened.append(open_store(database))] * 4)
    assert [store.write(count) for store in opened] == [1, 2, 3, 4]
    for store in opened:
        store.close()


HEALED = {
    "UPDATE reservation SET state = 4 WHERE id = 1": "reservation 1 has other values in its columns",
    "UPDATE reservation SET deadline = 0 WHERE id = 1": "reservation 1 has other values in its columns",
    "UPDATE reservation SET epoch = 7 WHERE id = 1": "reservation 1 has other values in its columns",
    "UPDATE reservation SET customer_tid = 8 WHERE id = 1": "reservation 1 has other values in its columns",
    "UPDATE node_reservation SET state = 4 WHERE reservation_id = 1": "reservation 1 is not listed under each",
    "DELETE FROM node_reservation WHERE reservation_id = 2": "reservation 2 is not listed under each",
    "INSERT INTO node_reservation VALUES ('other', 1, 1)": "the index has 12 rows instead of 11",
    "UPDATE counter SET value = int8send(9) WHERE key = '\\xff0001'": "in each state",
    "DELETE FROM document_value": "document 1 of 'users' is not in each",
    "DELETE FROM counter WHERE key = 'epoch'": "the counter epoch is 0",
}
LOST = {
    "UPDATE pending SET key = overlay(key PLACING 'b' FROM 2)": "reservation 1, which is not on",
    "UPDATE reservation SET id = 7 WHERE id = 2": "reservation 7 says that it is reservation 2",
    "UPDATE reservation SET record = 'garbage' WHERE id = 7": "reservation 7 cannot be read",
    "DELETE FROM reservation WHERE id = 1": "belongs to reservation 1, which does not exist",
}


@pytest.mark.process
def test_damage_is_named_and_that_to_what_is_searched_is_healed(new_database):
    database = new_database()
    with open_store(database) as store:
        store.write(insert(1, 2, deadline=5, nodes=("a",)))
        store.write(methodcaller("enqueue", "a", 1, 1))
        store.write(lambda transaction: transaction.put_document("users", 1, b"", unique={"name": "ann"}))
        assert store.check() == []
        for damage, sentence in HEALED.items():
            execute(database, damage)
            assert sentence in " | ".join(store.check())
            assert store.rebuild() == 3
            assert store.check() == []
        for damage, sentence in LOST.items():
            execute(database, damage)
            assert sentence in " | ".join(store.check())


@pytest.mark.process
def test_a_database_of_the_released_version_opens_whole(new_database):
    """After an upgrade, it has the tables that a new one gets."""
    released, made = new_database(), new_database()
    execute(released, RELEASED)
    with pytest.raises(InputError, match="has layout 2; this version reads layout 15; stop its servers") as refusal:
        open_store(released)
    assert refusal.value.next_step == "bcdb upgrade"
    assert upgrade_store(made) == UpgradeResult(0, 15)
    assert upgrade_store(released) == UpgradeResult(2, 15)
    assert described(made) == described(released)
    with open_store(released) as store:
        assert has_everything(store)
        assert store.rebuild() == 66
        assert has_everything(store)


def described(database):
    """Return the columns and the indexes of a schema."""
    columns = """
        SELECT table_name, column_name, data_type, is_nullable FROM information_schema.columns
        WHERE table_schema = current_schema() ORDER BY table_name, ordinal_position"""
    indexes = "SELECT replace(indexdef, schemaname, '') FROM pg_indexes WHERE schemaname = current_schema()"
    with psycopg.connect(database) as connection:
        found = connection.execute(columns).fetchall(), connection.execute(indexes).fetchall()
    return found[0], sorted(re.sub(r"INDEX \w+_pkey", "", each[0]) for each in found[1])


@pytest.mark.process
def test_a_role_that_does_not_own_the_tables_is_told_so_by_an_upgrade(new_database):
    database = new_database()
    execute(database, RELEASED)
    execute(database, "CREATE ROLE clerk LOGIN IN ROLE pg_read_all_data, pg_write_all_data")
    with pytest.raises(Unavailable, match="connect as the role that owns the tables"):
        upgrade_store(database.replace("user=postgres", "user=clerk"))


@pytest.mark.process
def test_a_server_that_was_forgotten_in_an_upgrade_stores_nothing(new_database, caplog):
    """A store of a newer layout is refused. One whose settings can lose changes is opened with a warning."""
    database = new_database()
    with open_store(database) as store:
        assert "fsync is off" in caplog.text  # as it is for tests
        execute(database, "ALTER TABLE writer_15 RENAME TO writer_16")  # each layout has another name for it
        with pytest.raises(Unavailable, match="the store has another layout now; restart this server"):
            store.write(count)
    execute(database, "UPDATE layout SET version = 99")
    for refused in (open_store, upgrade_store):
        with pytest.raises(InputError, match="has layout 99; this version reads layout 15; install a newer one"):
            refused(database)


def test_what_is_needed_to_reach_a_database_is_named(monkeypatch):
    """An address that can be read, and the library."""
    for path in ("postgresql://host/grid?colour=blue", "postgresql://%zz/grid"):
        with pytest.raises(InputError, match="the address of the database cannot be read"):
            open_store(path)
    monkeypatch.setitem(sys.modules, "psycopg_pool", None)
    for name in [name for name in sys.modules if name.startswith("workloadmanager.bcdb.postgres")]:
        monkeypatch.delitem(sys.modules, name)
    with pytest.raises(InputError, match=re.escape("pip install 'psycopg[binary,pool]")):
        open_store("postgresql://localhost/grid")


@pytest.mark.parametrize(
    ("settings", "sentences"),
    [
        ({"fsync": "on", "synchronous_commit": "on"}, ["durable on one machine only"]),
        ({"fsync": "off", "synchronous_commit": "off"}, ["fsync is off", "synchronous_commit is off", "one machine"]),
        ({"full_page_writes": "off", "synchronous_commit": "on"}, ["full_page_writes is off", "one machine only"]),
        ({"synchronous_commit": "on", "synchronous_standby_names": "ANY 1 (a, b)"}, ["none of the standbys"]),
    ],
)
def test_settings_that_can_lose_changes_are_described(settings, sentences):
    found = describe(settings, standbys=0)
    assert len(found) == len(sentences)
    assert all(fragment in promise.sentence for fragment, promise in zip(sentences, found, strict=True))
    assert all(promise.following for promise in found)
