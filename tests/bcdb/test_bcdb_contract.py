"""The contract of each kind of store: what is stored comes back and is found, what is refused leaves nothing."""

import io
import itertools
from operator import methodcaller

import pytest

from workloadmanager.bcdb import EVERYTHING, Filter, SignatureUse
from workloadmanager.errors import Conflict, InputError, NotFound

from .stores import insert, keeps, record

IN_MEMORY = pytest.mark.parametrize("kind", ["memory"])
"""For what is refused before it reaches a store."""

HIGHEST = 2**63 - 1
DIGEST = bytes(range(32))


def test_reservations_come_back_as_they_were_inserted(store):
    """With facts at their limits, any bytes, and a megabyte of them."""
    first = record(1, state=0, epoch=0, customer=-(2**63), nodes=("é" * 127, "a" * 255, "x"), body=bytes(range(256)))
    large = record(2, body=b"\x00\xff" * 500_000)
    last = record(HIGHEST, state=255, epoch=HIGHEST, customer=HIGHEST, deadline=HIGHEST, nodes=())
    store.write(lambda transaction: [transaction.insert(each) for each in (first, large, last)])
    with store.read() as reader:
        assert list(reader.find()) == list(reader.find(EVERYTHING)) == [first, large, last]
        assert [reader.get(number) for number in (1, HIGHEST, 3, 0, 2**63)] == [first, last, None, None, None]
        assert list(reader.find(Filter(node_id="é" * 127, customer_tid=-(2**63), states=(0,)))) == [first]
        assert list(reader.find(Filter(customer_tid=HIGHEST, after_epoch=1, from_id=HIGHEST))) == [last]
        assert list(reader.due(HIGHEST)) == [HIGHEST]


def test_what_lists_rely_on_is_kept(store):
    """Ids rise and epochs never fall; what is stored again has the epoch, the customer and the nodes that it had."""
    store.write(insert(5, nodes=("a", "b")))
    for name, given, error, says in (
        ("insert", record(5, body=b"second"), Conflict, "there is a reservation 5 already"),
        ("insert", record(4), Conflict, "ids must rise"),
        ("insert", record(6, epoch=999), Conflict, "epochs must not fall"),
        ("replace", record(3), NotFound, "no reservation 3"),
        ("replace", record(5, nodes=("a", "b"), epoch=1001), Conflict, "the epoch of reservation 5 cannot change"),
        ("replace", record(5, nodes=("a", "b"), customer=8), Conflict, "the customer of reservation 5 cannot change"),
        ("replace", record(5, nodes=("a",)), Conflict, "the nodes of reservation 5 cannot change"),
    ):
        with pytest.raises(error, match=says):
            store.write(methodcaller(name, given))
    moved = record(5, nodes=("b", "a"), state=2)
    store.write(methodcaller("replace", moved))
    store.write(insert(6))
    with store.read() as reader:
        assert list(reader.find()) == [moved, record(6)]
        assert list(reader.find_ids(Filter(node_id="a", states=(2,)))) == [5]


OUT_OF_LIMITS = [
    *[
        ("insert", record(**{"number": 1, **wrong}))
        for wrong in (
            {"number": 0},
            {"number": 2**63},
            {"state": -1},
            {"state": 256},
            {"epoch": -1},
            {"epoch": 2**63},
            {"deadline": -1},
            {"customer": 2**63},
            {"customer": -(2**63) - 1},
            {"nodes": ("",)},
            {"nodes": ("é" * 128,)},
            {"nodes": ("\ud800",)},
            {"nodes": ("a", "b", "a")},
        )
    ],
    *[
        ("enqueue", *row)
        for row in (("", 1, 1), ("a", 0, 1), ("a", 1, -1), ("a", 2**63, 1), ("a", 1, 2**63), ("a" * 256, 1, 1))
    ],
    ("append_history", 0, b""),
    ("use_signature", 2**63, DIGEST, SignatureUse(1, "delete")),
    ("use_signature", 1, DIGEST[:31], SignatureUse(1, "delete")),
    ("use_signature", 1, DIGEST + b"x", SignatureUse(1, "delete")),
    ("use_signature", 1, DIGEST, SignatureUse(0, "delete")),
    *[("next_number", name) for name in ("", "x" * 65, "\udcff")],
    *[("put_document", name, 1, b"") for name in ("", "x" * 65, "\ud800")],
    *[("put_document", "users", key, b"") for key in (-1, 2**63, "", "x" * 256, "\ud800")],
]


@IN_MEMORY
@pytest.mark.parametrize("wrong", OUT_OF_LIMITS, ids=lambda wrong: wrong[0])
def test_what_is_out_of_its_limits_is_refused(store, wrong):
    with pytest.raises(InputError):
        store.write(methodcaller(*wrong))
    with store.entries() as (number, _):
        assert number == 0


@IN_MEMORY
def test_what_is_too_long_is_refused(store):
    long = bytes(64 * 1024 * 1024 + 1)
    for wrong in (("insert", record(1, body=long)), ("append_history", 1, long), ("put_document", "users", 1, long)):
        with pytest.raises(InputError, match="67108865 bytes; the maximum is 67108864"):
            store.write(methodcaller(*wrong))


def test_the_first_records_of_a_long_list_are_read_without_the_rest(store):
    store.write(insert(1, 2, 3))
    wanted = iter(range(1, 100_000))
    with store.read() as reader:
        assert next(reader.get_each(wanted)).id == 1
    assert next(wanted, 100_000) < 1000


def test_a_reader_sees_what_was_committed_when_it_began(store):
    """A change that commits meanwhile does not show, whatever was read before it."""
    store.write(insert(1))
    with store.read() as before:
        store.write(insert(2))
        store.write(methodcaller("replace", record(1, state=2)))
        store.write(methodcaller("put_document", "users", 1, b""))
        assert [found.state for found in before.find()] == [1]
        assert before.version("users") == 0
        with store.read() as after:
            assert [found.state for found in after.find()] == [2, 1]


def test_a_change_sees_what_it_wrote_while_it_goes_through_a_query(store):
    """As a sweep does: it takes what is due and moves its deadline."""
    store.write(lambda transaction: [transaction.insert(record(each, deadline=each)) for each in range(1, 301)])

    def sweep(transaction):
        swept = []
        for number in transaction.due(200):
            transaction.replace(record(number, state=5))
            swept.append(transaction.get(number).state)
        return swept

    assert store.write(sweep) == [5] * 200
    with store.read() as reader:
        assert reader.next_deadline() == 201
        assert sum(1 for _ in reader.find_ids(Filter(states=(5,)))) == 200


@pytest.fixture
def sixty(store):
    """Stores sixty reservations over three nodes, seven states, four customers and twenty epochs."""
    made = [
        record(
            number,
            state=number * 5 % 7,
            epoch=100 + number // 3,
            customer=number % 4,
            nodes=tuple(f"n{at}" for at in (1, 2, 3) if number >> at & 1),
        )
        for number in range(1, 61)
    ]
    store.write(lambda transaction: [transaction.insert(each) for each in made])
    return made


def test_every_combination_of_filters_keeps_what_it_says_in_its_order(store, sixty):
    choices = ("", "n1"), ((), (4, 0, 4)), (0, 104), (0, 17), (None, 2), (0, 40), (False, True)
    with store.read() as reader:
        for choice in itertools.product(*choices):
            wanted = Filter(*choice)
            expected = [each for each in (reversed(sixty) if wanted.newest else sixty) if keeps(wanted, each)]
            assert list(reader.find(wanted)) == expected, wanted
            assert list(reader.find_ids(wanted)) == [each.id for each in expected], wanted


def test_what_cannot_be_stored_is_not_found(store, sixty):
    """It is no error to ask for it; a bound below everything keeps everything."""
    impossible = (
        {"states": (256,)},
        {"states": (-1,)},
        {"from_id": 2**63},
        {"after_epoch": HIGHEST},
        {"after_epoch": 2**80},
        {"customer_tid": 2**63},
        {"customer_tid": -(2**63) - 1},
        *({"node_id": node_id} for node_id in ("x" * 256, "\ud800", "n", "n1\0")),
    )
    with store.read() as reader:
        for each in impossible:
            assert list(reader.find(Filter(**each))) == [], each
        for each in ({"from_id": -5}, {"after_epoch": -1}):
            assert list(reader.find(Filter(**each))) == sixty
        for key in (-1, 2**63, "", "x" * 256, "\ud800"):
            assert reader.document("users", key) is None
            assert list(reader.lookup("users", "name", key)) == []
            with pytest.raises(InputError):
                list(reader.documents("users", after=key))
            with pytest.raises(InputError):
                list(reader.lookup("users", "farm", 1, after=key))


def test_a_signature_is_used_once(store):
    """The same use again changes nothing; any other use is refused, and the message says what it was used for."""
    use = SignatureUse(1, "provision")
    store.write(insert(1, 2))
    for _ in range(2):
        store.write(methodcaller("use_signature", 9, DIGEST, use))
    for other in (SignatureUse(2, "provision"), SignatureUse(1, "delete")):
        with pytest.raises(Conflict, match="provision of reservation 1"):
            store.write(methodcaller("use_signature", 9, DIGEST, other))
    with store.read() as reader:
        assert reader.signature_use(9, DIGEST) == use


def test_a_counter_counts_from_one_and_never_goes_back(store):
    """Each name on its own. Those of ids and epochs are never below what was inserted."""
    store.write(insert(8, epoch=70))

    def change(transaction):
        counted = [transaction.next_number(name) for name in ("a", "a", "b", "reservation")]
        return counted, [transaction.raise_number("epoch", value) for value in (60, 73, 71)]

    assert store.write(change) == ([1, 2, 1, 9], [70, 73, 73])
    store.write(methodcaller("raise_number", "a", HIGHEST))
    with pytest.raises(InputError, match="more than the counter"):
        store.write(methodcaller("next_number", "a"))
    with store.read() as reader:
        assert [reader.number(name) for name in ("a", "b", "c")] == [HIGHEST, 1, 0]


def test_the_first_row_of_each_queue_is_found(store):
    store.write(insert(*range(1, 51), nodes=("busy", "calm")))
    store.write(lambda transaction: [transaction.enqueue("busy", number, 1) for number in range(1, 51)])
    store.write(methodcaller("enqueue", "calm", 7, 2))
    with store.read() as reader:
        assert list(reader.queues()) == list(reader.queues("bus")) == [("busy", 1, 1), ("calm", 7, 2)]
        assert list(reader.queues("busy")) == [("calm", 7, 2)]
        assert list(reader.queues("calm")) == []
        assert [reader.has_work(node_id, ()) for node_id in ("busy", "bus")] == [True, False]


def put(store, key, body=b"body", **rows):
    """Store a document of the collection `users`."""
    store.write(lambda transaction: transaction.put_document("users", key, body, **rows))


def found(store, index, value):
    """Look a value up in the collection `users`."""
    with store.read() as reader:
        return list(reader.lookup("users", index, value))


def test_documents_come_back_in_the_order_of_their_keys(store):
    """Numbers before texts; the number 7 and the text 7 are two. Names, keys and values may have their full length."""
    keys = [0, 1, 7, HIGHEST, "\0", "7", "a", "x" * 255, "é" * 127]
    for key in reversed(keys):
        put(store, key, f"{key!r}".encode())
    name, text = "n" * 64, "é" * 127
    store.write(lambda transaction: transaction.put_document(name, text, b"b", unique={name: text}))
    with store.read() as reader:
        assert list(reader.documents("users")) == [(key, f"{key!r}".encode()) for key in keys]
        assert [reader.document("users", key) for key in (7, "7", 8)] == [b"7", b"'7'", None]
        assert reader.document("others", 7) is None
        assert list(reader.lookup(name, name, text)) == [text]


def test_several_documents_are_found_at_once(store):
    """Those that are there, also while a change writes; what no key can be is not there."""
    put(store, "a", b"stored")

    def change(transaction):
        transaction.put_document("users", 1, b"written")
        return transaction.get_documents("users", ["a", 1, "absent", ""])

    assert store.write(change) == {"a": b"stored", 1: b"written"}
    assert store.get_documents({"users": ["a", 2], "others": ["a"]}) == {"users": {"a": b"stored"}, "others": {}}


def test_documents_and_look_ups_go_on_after_a_key(store):
    """Whether there is a document under it or not; what comes before it is not read."""
    keys = [2, 300, "a", "a\0", "aa", "é"]
    for key in keys:
        put(store, key, indexed={"farm": 1})
    put(store, 5, indexed={"farm": 2})
    store.write(lambda transaction: transaction.put_document("usert", 1, b"", indexed={"farm": 1}))
    rests = {0: 0, 2: 1, 3: 1, HIGHEST: 2, "A": 2, "a": 3, "a\0": 4, "ab": 5, "é": 6, "x" * 255: 5}
    with store.read() as reader:
        for after, left_out in rests.items():
            assert list(reader.lookup("users", "farm", 1, after=after)) == keys[left_out:], after
            listed = [key for key, _ in reader.documents("users", after=after)]
            assert [key for key in listed if key != 5] == keys[left_out:], after


def test_a_unique_value_is_for_one_document(store):
    """No other may carry it, not even as a value that is not unique there, until it is released."""
    put(store, 1, unique={"name": "ann"})
    put(store, 3, indexed={"name": "bob"})
    for rows, owner in (({"indexed": {"name": "ann"}}, 1), ({"unique": {"name": "bob"}}, 3)):
        with pytest.raises(Conflict, match=f"taken by document {owner}") as refused:
            put(store, 2, **rows)
        assert refused.value.path == "name"
    with pytest.raises(InputError, match="both unique and shared"):
        put(store, 1, unique={"name": "a"}, indexed={"name": "b"})
    with pytest.raises(InputError, match="the index's name"):
        put(store, 1, indexed={"": 1})
    put(store, 1, indexed={"name": "ann"})
    put(store, 2, indexed={"name": "ann"})
    assert found(store, "name", "ann") == [1, 2]


def test_unique_values_of_collections_and_indexes_are_apart(store):
    """The same value elsewhere is no conflict; nor is the number where a text is."""
    put(store, 1, unique={"name": "7"})
    put(store, 2, unique={"name": 7})
    put(store, 3, unique={"key": "7"})
    store.write(lambda transaction: transaction.put_document("farms", 4, b"", unique={"name": "7"}))
    assert [found(store, "name", "7"), found(store, "name", 7), found(store, "key", "7")] == [[1], [2], [3]]


def test_the_version_of_a_collection_rises_with_each_change(store):
    """Of its own documents only; what changes nothing does not count, and a change sees its own."""
    versions = []

    def change(work):
        def run(transaction):
            work(transaction)
            versions.append((transaction.version("users"), transaction.version("farms")))

        store.write(run)

    change(methodcaller("put_document", "users", 1, b""))
    change(methodcaller("put_document", "users", 1, b"other"))
    change(methodcaller("delete_document", "users", 2))
    change(methodcaller("delete_document", "users", 1))
    assert versions == [(1, 0), (2, 0), (2, 0), (3, 0)]
    store.rebuild()
    put(store, 1)
    with store.read() as reader:
        assert reader.version("users") >= 4
    assert store.export(io.BytesIO()) == 1  # as versions belong to one store


def test_figures_tell_what_is_stored(store):
    """Those that are quick say the same as those that go through everything."""
    empty = store.vitals(2000)
    assert (empty.reservations, empty.pending, empty.overdue, empty.last_epoch) == ({}, 0, 0, 0)
    assert (empty.waiting, empty.writes) == (0, True)
    deadlines = {1: 1500, 2: 1400, 3: 9000, 4: 0}

    def change(transaction):
        for number, deadline in deadlines.items():
            transaction.insert(record(number, state=3 + number // 4, deadline=deadline))
        transaction.enqueue("node-1", 1, 1)
        for collection, key in (("users", 1), ("nodes", "n"), ("nodes", "m")):
            transaction.put_document(collection, key, b"")

    store.write(change)
    all_of_it, quick = store.statistics(), store.vitals(2000)
    assert quick.reservations == all_of_it.reservations == {3: 3, 4: 1}
    assert quick.pending == all_of_it.pending == 1
    assert all_of_it.collections == {"nodes": 2, "users": 1}
    assert min(all_of_it.layout, all_of_it.size) > 0
    assert quick.last_epoch == 1000
    assert (quick.overdue, quick.oldest_deadline) == (2, 1400)
    assert (store.vitals(1399).overdue, store.vitals(1399).oldest_deadline) == (0, 0)


@IN_MEMORY
def test_a_draft_shows_its_changes_and_drops_them(store):
    """It reads like a store in which the same changes were made, while that keeps what it had."""

    def change(transaction):
        transaction.replace(record(2, state=5))
        transaction.insert(record(7, nodes=("node-2",)))
        transaction.dequeue("node-1", 1, 1)
        transaction.enqueue("node-1", 3, 4)
        transaction.append_history(1, b"second")
        transaction.delete_document("users", "alice")
        transaction.put_document("users", "bob", b"bob", indexed={"age": 7})

    def seen(reader):
        filters = EVERYTHING, Filter(states=(1, 5), newest=True), Filter(node_id="node-2"), Filter(from_id=2, to_id=6)
        lists = reader.pending("node-1"), reader.history(1), reader.documents("users"), reader.lookup("users", "age", 7)
        return [list(map(list, map(reader.find, filters))), list(map(list, lists)), reader.totals()]

    store.write(insert(1, 2, 3))
    store.write(lambda transaction: transaction.enqueue("node-1", 1, 1))
    store.write(lambda transaction: transaction.append_history(1, b"first"))
    store.write(lambda transaction: transaction.put_document("users", "alice", b"alice", indexed={"age": 7}))
    with store.read() as reader:
        before = seen(reader)
    with store.draft() as draft:
        change(draft)
        drafted = seen(draft)
    with store.read() as reader:
        assert seen(reader) == before
    store.write(change)
    with store.read() as reader:
        assert seen(reader) == drafted != before
