"""Planted damage: `check` names each kind, and `rebuild` heals what is an index.

The damage is written straight into the tables, behind the store's doorway.
"""

import io
import logging
from concurrent.futures import ThreadPoolExecutor, wait
from random import Random

import msgspec
import pytest

from workloadmanager.bcdb import Filter, SignatureUse, is_index_problem, open_store
from workloadmanager.bcdb.tables import _keys as keys
from workloadmanager.bcdb.tables._check import check_sample
from workloadmanager.bcdb.tables._records import Document, encode
from workloadmanager.errors import Conflict, Internal

from .stores import interrupt_at, record

DIGEST = bytes(32)
SECOND = record(2, state=3, epoch=200, deadline=9, nodes=("a", "b"))
EVE = keys.value("users", "name", "eve") + keys.document_key(2)
ID = keys.ID.pack


@pytest.fixture
def sound():
    """A store with a row of every kind."""

    def fill(transaction):
        for number in range(1, 5):
            transaction.insert(msgspec.structs.replace(SECOND, id=number, epoch=100 * number))
            transaction.enqueue("a", number, 1)
            for entry in (b"first", b"second", b"third"):
                transaction.append_history(number, entry)
        transaction.use_signature(7, DIGEST, SignatureUse(1, "customer"))
        transaction.put_document("users", 1, b"ann", unique={"name": "ann"}, indexed={"farm": 1})
        transaction.put_document("users", 2, b"eve", unique={"name": "eve"}, indexed={"farm": 1})

    with open_store(":memory:") as store:
        store.write(fill)
        assert store.check() == []
        yield store


def plant(store, *damages):
    """Do things to the tables of a store: each is the name of a method, and its arguments."""
    with store._writing() as tables:
        for method, *arguments in damages:
            getattr(tables, method)(*arguments)


def answers(store):
    """Return what every index answers."""
    narrowed = [{"states": (3,)}, {"node_id": "a"}, {"node_id": "b", "customer_tid": 7}, {"after_epoch": 200}]
    with store.read() as reader:
        return [
            *[list(reader.find(Filter(**each))) for each in narrowed],
            list(reader.due(9)),
            list(reader.lookup("users", "name", "eve")),
            list(reader.lookup("users", "farm", 1)),
            [reader.number(name) for name in ("reservation", "epoch")],
            store.statistics().reservations,
        ]


@pytest.mark.parametrize(
    ("damage", "sentence"),
    [
        *[(("delete", "index", row), "reservation 2 is not in each") for row in keys.reservation_rows(SECOND)],
        (("delete", "index", EVE), "document 2 of 'users' is not in each of its indexes"),
        (("put", "index", EVE), "document 2 of 'users' is not in each of its indexes"),  # it is unique no more
        (("put", "index", keys.BY_STATE + b"\5" + ID(2)), "the index has 29 rows instead of 28"),
        (("clear", "index"), "reservation 4 is not in each of its indexes"),
        (("put", "counters", keys.total(3), ID(5)), "the numbers of reservations in each state are wrong"),
        (("put", "counters", b"reservation", ID(3)), "the counter reservation is 3, below the stored 4"),
        (("delete", "counters", b"epoch"), "the counter epoch is 0, below the stored 400"),
    ],
    ids=str,
)
def test_damage_to_an_index_is_named_and_healed(sound, damage, sentence):
    """After `rebuild` every index answers as before; one that is interrupted leaves everything as it was."""
    before = answers(sound)
    plant(sound, damage)
    found = sound.check()
    assert any(sentence in each and "rebuild the indexes" in each for each in found), found
    with pytest.raises(KeyboardInterrupt):
        sound.rebuild(interrupt_at(0))
    assert sound.check() == found
    assert sound.rebuild() == 6
    assert sound.check() == []
    assert answers(sound) == before


def stored(changed):
    """Return damage: other bytes for a reservation, with none of its rows changed."""
    return "put", "reservations", ID(changed.id), encode(changed)


TWIN = encode(Document(b"eve", {"name": "eve"}, {"farm": 1}))


@pytest.mark.parametrize(
    ("damage", "sentence"),
    [
        (("put", "reservations", ID(2), b"\xc1garbage"), "reservation 2 cannot be read"),
        (("put", "reservations", ID(2), encode(SECOND)[:-1]), "reservation 2 cannot be read"),
        (("put", "reservations", ID(2), encode(record(9))), "reservation 2 says that it is reservation 9"),
        (
            stored(msgspec.structs.replace(SECOND, id=3, epoch=150)),
            "reservation 3 has an epoch below that of reservation 2",
        ),
        (("delete", "reservations", ID(2)), "in the queue of node 'a' belongs to reservation 2, which does not exist"),
        (("delete", "reservations", ID(2)), "a history belongs to reservation 2, which does not exist"),
        (("delete", "reservations", ID(1)), "by 7 belongs to reservation 1, which does not exist"),
        (("put", "signatures", keys.signature(7, DIGEST), b"\xc1"), "by 7 cannot be read"),
        (("put", "pending", keys.pending("c", 1, 1)), "node 'c' belongs to reservation 1, which is not on that node"),
        (("delete", "history", keys.PAIR.pack(3, 1)), "the history of reservation 3 lacks entry 1"),
        (("delete", "history", keys.PAIR.pack(3, 2)), "the history of reservation 3 lacks entry 2"),
        (("put", "documents", keys.document("users", 2), b"\xc1"), "document 2 of 'users' cannot be read"),
        (("put", "documents", keys.document("users", 3), TWIN), "document 2 of 'users' has a unique value that"),
    ],
    ids=str,
)
def test_other_damage_is_named_before_and_after_a_rebuild(sound, damage, sentence):
    """What is not made of the documents stays as it is, and is named until it is mended."""
    plant(sound, damage)
    if sentence not in " | ".join(sound.check()):
        assert "unique" in sentence, sound.check()  # the row that shows it is made by the rebuild
    sound.rebuild()
    assert sentence in " | ".join(sound.check())


def test_a_counter_that_is_too_low_never_replaces_a_reservation(sound):
    plant(sound, ("put", "counters", b"reservation", ID(2)))
    with pytest.raises(Conflict, match="there is a reservation 3 already"):
        sound.write(lambda transaction: transaction.insert(record(transaction.number("reservation") + 1, epoch=500)))


def test_one_damaged_document_does_not_break_a_list(sound, caplog):
    """It is left out with a warning; asking for it alone says what is wrong, and so does an archive."""
    garbage = (("reservations", ID(2)), ("documents", keys.document("users", 1)))
    plant(sound, ("delete", "reservations", ID(4)), *[("put", *entry, b"\xc1") for entry in garbage])
    with caplog.at_level(logging.WARNING), sound.read() as reader:
        assert [found.id for found in reader.find(Filter(states=(3,)))] == [1, 3]
        assert [found.id for found in reader.get_each([1, 2, 3])] == [1, 3]
        assert [key for key, _ in reader.documents("users")] == [2]
        assert len(caplog.messages) == 3
        for ask in (lambda: reader.get(2), lambda: sound.export(io.BytesIO())):
            with pytest.raises(Internal, match="reservation 2 cannot be read"):
                ask()
        with pytest.raises(Internal, match="document 1 of 'users' cannot be read"):
            reader.document("users", 1)


@pytest.mark.parametrize("table", ["pending", "signatures", "history", "documents"])
def test_a_damaged_key_is_named(sound, table):
    """It is one more sentence of the check, and the rest is checked all the same; an archive says it too."""
    plant(sound, ("put", table, b"\xff"), ("delete", "index", EVE))
    found = " | ".join(sound.check())
    assert "the key ff is damaged" in found
    assert "document 2 of 'users' is not in each" in found
    with pytest.raises(Internal, match="the key ff is damaged"):
        sound.export(io.BytesIO())


def test_a_sample_finds_what_is_damaged(sound):
    """What cannot be read, and a reservation that is not in an index."""

    def draw():
        with sound._view() as view:
            looked_at, found = check_sample(view, sound._reader(view), 100, Random(1))  # noqa: S311 - it guards nothing
        return looked_at, sorted(found)

    assert draw() == (4, [])
    plant(
        sound, ("put", "reservations", ID(1), b"noise"), ("delete", "index", next(iter(keys.reservation_rows(SECOND))))
    )
    looked_at, (damaged, unindexed) = draw()
    assert (looked_at, damaged) == (4, "reservation 1 cannot be read: its stored bytes are damaged")
    assert (unindexed.startswith("reservation 2 "), is_index_problem(unindexed)) == (True, True)


def test_progress_is_told_to_the_end_and_waits_for_no_change(sound):
    """Of each document and row. It may read, and a change that it waits for is refused."""
    progress_calls = []

    def listen(done, total):
        with sound.read() as reader:
            progress_calls.append((done, total, reader.get(1).id))

    sound.check(listen)
    sound.rebuild(listen)
    assert progress_calls == [(23, 23, 1), (6, 6, 1)]
    with pytest.raises(Internal, match="cannot wait"):
        sound.rebuild(lambda _done, _total: sound.write(lambda _: None))
    assert sound.write(lambda _: "on") == "on"


def test_a_rebuild_waits_for_no_change_while_another_rebuild_waits_for_it(sound):
    with ThreadPoolExecutor(1) as other:
        second = []

        def listen(_done, _total):
            second.append(other.submit(sound.rebuild))
            assert not wait(second, timeout=0.05).done
            sound.write(lambda _: None)

        with pytest.raises(Internal, match="cannot wait"):
            sound.rebuild(listen)
    assert second[0].result() == 6


def test_a_rebuild_converts_the_wrong_types_that_earlier_versions_have_stored(store):
    store.write(lambda transaction: [transaction.insert(record(number)) for number in (1, 2)])
    with store._writing() as tables:
        store._transaction(tables).overwrite(record(1, state=True, deadline=0.0, nodes="node-1", body="é"))
        tables.put("documents", keys.document("note", 1), encode(Document("milk", {"name": "milk"}, {"cold": True})))
        tables.put("documents", keys.document("note", 2), encode(Document({"text": b"tea"})))
        tables.put("signatures", keys.signature(7, DIGEST), encode(SignatureUse(2.0, b"customer")))
    problems = store.check()
    assert sum("a wrong type" in each for each in problems) == 4
    assert all(map(is_index_problem, problems))
    store.rebuild()
    with store.read() as reader:
        assert list(reader.find(Filter(node_id="node-1"))) == [record(1, body="é".encode()), record(2)]
        assert dict(reader.documents("note")) == {1: b"milk", 2: encode({"text": b"tea"})}
        assert list(reader.lookup("note", "cold", 1)) == [1]
        assert reader.signature_use(7, DIGEST) == SignatureUse(2, "customer")
    assert store.export(io.BytesIO()) == 7


@pytest.mark.parametrize("damaged", [b"\xc1", encode(Document("text", {"name": "user 1"}))])
def test_a_damaged_document_can_be_replaced_or_deleted_with_its_index_rows(store, damaged):
    with store.rewriting() as transaction:
        for key in (1, 2, 3):
            transaction.put_document("users", key, b"old", unique={"name": f"user {key}"}, indexed={"farm": 1})
    plant(store, *[("put", "documents", keys.document("users", key), damaged) for key in (1, 2)])
    store.write(lambda transaction: transaction.put_document("users", 1, b"new"))
    assert store.write(lambda transaction: transaction.delete_document("users", 2))
    with store.read() as reader:
        assert dict(reader.documents("users")) == {1: b"new", 3: b"old"}
        assert list(reader.lookup("users", "farm", 1)) == [3]
