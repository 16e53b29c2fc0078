"""Archives: everything, from either kind of store into either, whole or not at all."""

import contextlib
import io
from pathlib import Path

import msgpack
import pytest

from workloadmanager.bcdb import SignatureUse, open_store
from workloadmanager.bcdb.tables._archive import read_archive
from workloadmanager.errors import Conflict, InputError, Unavailable

from .stores import count, insert, record

IN_MEMORY = pytest.mark.parametrize("kind", ["memory"])
"""An archive is the same from every kind of store."""

HIGHEST = 2**63 - 1


@pytest.fixture
def other():
    """An empty store."""
    with open_store(":memory:") as opened:
        yield opened
        assert opened.check() == []


@pytest.fixture
def filled(store):
    """A store with something of every kind, at the limits of each."""

    def fill(transaction):
        transaction.insert(record(1, state=0, epoch=0, customer=-(2**63), nodes=(), body=b""))
        transaction.insert(record(7, state=3, deadline=99, nodes=("b", "é", "a"), body=b"\x00\xff"))
        transaction.insert(record(HIGHEST, state=255, epoch=HIGHEST, customer=HIGHEST, deadline=HIGHEST))
        transaction.enqueue("a", 7, 2)
        transaction.enqueue("b", 7, 0)
        for entry in (b"first", b"", b"third"):
            transaction.append_history(7, entry)
        transaction.use_signature(-(2**63), bytes(32), SignatureUse(7, "provision"))
        transaction.raise_number("named é", 42)
        transaction.put_document("users", 0, b"", unique={"name": "ann"})
        transaction.put_document("users", "text", b"\xff", indexed={"farm": 3, "tag": "x"})
        transaction.delete_document("users", 1)

    store.write(fill)
    return store


def archive_of(store):
    """Return the archive of a store."""
    stream = io.BytesIO()
    store.export(stream)
    return stream.getvalue()


def entries_of(archive):
    """Return what is in an archive, but for its end; the queues of two nodes may come in either order."""
    return sorted(repr(entry) for entry in msgpack.Unpacker(io.BytesIO(archive)) if entry[0] != "end")


def test_an_archive_makes_the_same_store_again(filled, other):
    """Any reader of MessagePack can look into it: the header, the entries with their kind first, the end."""
    archive = archive_of(filled)
    header, *entries, end = msgpack.Unpacker(io.BytesIO(archive))
    kinds = [each[0] for each in entries]
    assert header == ["workloadmanager.bcdb", 1, 17]
    assert list(dict.fromkeys(kinds)) == ["reservation", "history", "pending", "signature", "counter", "document"]
    assert end[:2] == ["end", {kind: kinds.count(kind) for kind in kinds}]
    assert other.load(io.BytesIO(archive)) == 14
    assert entries_of(archive_of(other)) == entries_of(archive)
    with pytest.raises(Conflict, match="taken"):
        other.write(lambda transaction: transaction.put_document("users", 5, b"", unique={"name": "ann"}))


def test_an_archive_loads_into_an_empty_store_alone(store, other):
    """One that gave out a number is none; one that was made of an empty store has a header and an end."""
    empty = archive_of(store)
    other.write(insert(1))
    archive = archive_of(other)
    assert store.load(io.BytesIO(empty)) == 0
    assert store.load(io.BytesIO(archive)) == 3
    with pytest.raises(Conflict, match="is not empty"):
        store.load(io.BytesIO(archive))
    with open_store(":memory:") as counted:
        counted.write(count)
        with pytest.raises(Conflict, match="is not empty"):
            counted.load(io.BytesIO(archive))


def test_an_archive_is_one_consistent_state(filled):
    """What is committed while it is written is not in it."""
    before = archive_of(filled)
    stream = io.BytesIO()

    def meanwhile(_done, _total):
        filled.write(lambda transaction: transaction.put_document("users", 99, b"late"))

    assert filled.export(stream, meanwhile) == 14
    assert stream.getvalue() == before
    assert len(archive_of(filled)) > len(before)


def load_nothing(archive):
    """Load an archive that is refused into a new store, which stays empty."""
    with open_store(":memory:") as store:
        try:
            store.load(io.BytesIO(archive))
        finally:
            with store.entries() as (number, _):
                assert number == 0


@IN_MEMORY
def test_an_archive_that_is_cut_anywhere_is_refused(filled):
    whole = archive_of(filled)
    for length in range(len(whole)):
        with pytest.raises(InputError, match=r"cut short|not an archive|damaged"):
            read_archive(io.BytesIO(whole[:length]), lambda _: None)
    with pytest.raises(InputError, match="cut short"):
        load_nothing(whole[:-1])


@IN_MEMORY
def test_an_archive_that_was_changed_anywhere_is_refused(filled):
    """One flipped bit in any byte."""
    whole = archive_of(filled)
    for at in range(len(whole)):
        changed = bytearray(whole)
        changed[at] ^= 1 << at % 8
        with pytest.raises(InputError):
            read_archive(io.BytesIO(changed), lambda _: None)


@pytest.mark.parametrize("junk", [b"", b"\xc1", b"\x93", b"{}", b"\x80", b"\x00" * 99, b"\xdd\xff\xff\xff\xff"])
def test_what_is_no_archive_is_refused(junk):
    with pytest.raises(InputError, match=r"not an archive|cut short"):
        load_nothing(junk)


HEADER = ["workloadmanager.bcdb", 1, 3]
RESERVATION = ["reservation", [5, 1, 100, 7, 0, ["a"], b"body"]]
NO_ENTRY = "an invalid entry"
CONTRADICTS = "contradicts itself: "


@pytest.mark.parametrize(
    ("objects", "says"),
    [
        ([["workloadmanager.bcdb", 2, 3]], "format 2 and layout 3; this version reads format 1 and layouts up to 17"),
        ([["workloadmanager.bcdb", 1, 18]], "format 1 and layout 18"),
        ([["something else", 1, 3]], "not an archive"),
        ([{"name": "workloadmanager.bcdb"}], "not an archive"),
        ([HEADER, ["unknown", 1]], NO_ENTRY),
        ([HEADER, []], NO_ENTRY),
        ([HEADER, "text"], NO_ENTRY),
        ([HEADER, ["reservation", [5, 1, 100, 7, 0, ["a"], "text"]]], NO_ENTRY),
        ([HEADER, ["reservation", [0, 1, 100, 7, 0, ["a"], b""]]], CONTRADICTS + "the reservation id 0"),
        ([HEADER, RESERVATION, RESERVATION], CONTRADICTS + "there is a reservation 5 already"),
        ([HEADER, ["document", "users", -1, b"", {}, {}]], CONTRADICTS + "-1 is not a document key"),
        ([HEADER, RESERVATION, ["signature", 7, b"short", [5, "delete"]]], CONTRADICTS + "the digest"),
        (
            [HEADER, ["signature", 7, bytes(32), [6, "delete"]]],
            "of a signature belongs to reservation 6, which does not exist",
        ),
        ([HEADER, ["history", 5, b""], RESERVATION], "a history belongs to reservation 5, which does not exist"),
        ([HEADER, ["pending", "a", 6, 1]], "of node 'a' belongs to reservation 6, which does not exist"),
        ([HEADER, RESERVATION, ["pending", "b", 5, 1]], "reservation 5, which is not on"),
        (
            [HEADER, *[["document", "u", key, b"", {"n": 1}, {}] for key in (1, 2)]],
            CONTRADICTS + "n: 1 is taken",
        ),
        ([HEADER, RESERVATION, ["end", {"reservation": 1}, bytes(32)]], "was changed after it was written"),
        ([HEADER, RESERVATION, ["end", {}, bytes(32)]], "was changed after it was written"),
        ([HEADER, RESERVATION], "cut short"),
    ],
)
def test_an_archive_with_something_wrong_is_refused_whole(objects, says):
    with pytest.raises(InputError, match=says):
        load_nothing(b"".join(map(msgpack.packb, objects)))


@IN_MEMORY
def test_an_archive_ends_with_its_end(filled):
    for rest, says in ((b"\x93", "cut short"), (msgpack.packb(RESERVATION), "continues after its end")):
        with pytest.raises(InputError, match=says):
            load_nothing(archive_of(filled) + rest)


@IN_MEMORY
def test_a_large_archive_is_streamed(store, other, tmp_path):
    """Through a file, entries longer than any buffer too; who interrupts the loading finds nothing stored."""
    store.write(insert(*range(1, 1200), body=b"x" * 300))
    store.write(insert(5000, body=bytes(300_000)))
    progress_calls = []

    def listen(done, total):
        progress_calls.append((done, total))

    def interrupt(_done, _total):
        raise KeyboardInterrupt

    with (tmp_path / "archive").open("w+b") as stream:
        assert store.export(stream, listen) == 1202
        stream.seek(0)
        with pytest.raises(KeyboardInterrupt):
            other.load(stream, interrupt)
        assert other.statistics().reservations == {}
        stream.seek(0)
        assert other.load(stream, listen) == 1202
    assert progress_calls == [(512, 1202), (1024, 1202), (1202, 1202), (512, 0), (1024, 0), (1202, 1202)]


@pytest.mark.parametrize("buffering", [0, -1], ids=["at the first write", "at the end"])
def test_a_stream_that_fails_is_named_with_the_reason_of_the_system(other, buffering):
    """A device that is always full, and a file whose first page is never there."""
    with (
        contextlib.suppress(OSError),
        Path("/dev/full").open("wb", buffering=buffering) as stream,
        pytest.raises(Unavailable, match="the archive cannot be written: No space left"),
    ):
        other.export(stream)
    with (
        Path("/proc/self/mem").open("rb") as stream,
        pytest.raises(Unavailable, match="the archive cannot be read: Input/output error"),
    ):
        other.load(stream)
