"""The store confirms only what it can read again, whatever a program gives to its writes."""

import io
from array import array
from contextlib import suppress
from datetime import date
from decimal import Decimal
from http import HTTPMethod, HTTPStatus
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from workloadmanager.bcdb import Reader, Record, SignatureUse, Transaction, open_store, restore_store
from workloadmanager.errors import Conflict, InputError, NotFound

from .stores import record

WRITES = {
    "next_number": ["counted"],
    "raise_number": ["counted", 5],
    "insert": [record(9)],
    "insert_forgotten": [record(2)],
    "replace": [record(1, state=3)],
    "enqueue": ["node-1", 1, 2],
    "dequeue": ["node-1", 1, 1],
    "use_signature": [7, bytes(32), SignatureUse(1, "customer")],
    "append_history": [1, b"signed"],
    "put_document": ["note", 1, b"milk", {"name": "milk"}, {"shelf": 2}],
    "delete_document": ["note", 1],
    "raise_version": ["note"],
    "note_backup": [1000],
    "name_backups": [1000],
    "note_derived": [1],
    "add_question": [7, "node-1", b"logs", 1000],
    "add_answer": ["node-1", bytes(16), b"none"],
    "remove_expired": [2000],
}
"""Each write of a transaction and of its mailbox, with arguments that it takes."""

ONE_OF_EACH_TYPE = [
    *(None, True, False, 4, -1, 2**64, 0.0, 1.0, float("nan"), 1j, Decimal(1), HTTPStatus.OK, HTTPMethod.GET),
    *("", "n", "x" * 32, "\ud800", b"n", bytearray(32), memoryview(bytes(64))[::2], array("I", range(32))),
    *([], ["n"], [1] * 32, [[]], ("n", 1), {"n"}, {"n": 1}, {1: "n"}, range(32), date(2027, 1, 1), Path("n"), object()),
]
SCALARS = st.sampled_from(ONE_OF_EACH_TYPE) | st.integers(-9, 2**40) | st.floats() | st.text() | st.binary()
VALUES = st.recursive(SCALARS, lambda inner: st.lists(inner) | st.dictionaries(st.text(), inner), max_leaves=3)


def list_variants(valid, value):
    """Yield what an argument becomes with the value in its place, and in the place of each of its parts."""
    if isinstance(value, bool) or not (isinstance(valid, int | str) and isinstance(value, type(valid))):
        yield value  # another id or name would have the right type
    if isinstance(valid, Record | SignatureUse):
        for name, part in msgspec.structs.asdict(valid).items():
            for variant in list_variants(part, value):
                yield msgspec.structs.replace(valid, **{name: variant})
    elif isinstance(valid, tuple):
        yield (value,)
    elif isinstance(valid, dict):
        yield dict.fromkeys(valid, value)
        with suppress(TypeError, ValueError):  # it cannot be a key
            yield {value: 1}


def write(transaction, name, arguments):
    if name == "put_document":
        transaction.put_document(*arguments[:3], unique=arguments[3], indexed=arguments[4])
    else:
        getattr(transaction if hasattr(transaction, name) else transaction.mailbox, name)(*arguments)


def fill(store):
    with store.rewriting(replace=True) as transaction:
        transaction.insert(record(1))
        transaction.insert(record(3))
        transaction.enqueue("node-1", 1, 1)
        transaction.put_document("note", 1, b"tea", unique={"name": "tea"})
        transaction.mailbox.add_question(7, "node-1", b"usage", 1000)


def export(store):
    archive = io.BytesIO()
    store.export(archive)
    return archive.getvalue()


def is_refused(store, name, arguments):
    """Make a write in a change that goes on after a refusal, so that half a write would be stored."""

    def change(transaction):
        try:
            write(transaction, name, arguments)
        except Conflict, InputError, NotFound:
            return True
        return False

    return store.write(change)


def try_everywhere(store, name, values):
    """Give each value to each argument of a write. It is refused, or comes back from an archive."""
    fill(store)
    before = export(store)
    for position, valid in enumerate(WRITES[name]):
        for variant in [variant for value in values for variant in list_variants(valid, value)]:
            arguments = list(WRITES[name])
            arguments[position] = variant
            if is_refused(store, name, arguments):
                continue
            archive = export(store)
            if archive == before:
                continue
            assert store.check() == [], arguments
            with open_store(":memory:") as restored:
                restored.load(io.BytesIO(archive))
                assert export(restored) == archive, arguments
            fill(store)
        assert (store.check(), export(store)) == ([], before)


def test_each_public_write_is_tried_with_arguments_that_it_takes(store):
    with store.read() as reader:
        reads = {*dir(Reader), *dir(reader.mailbox)}
    names = store.write(lambda transaction: {*vars(Transaction), *dir(transaction.mailbox)})
    deprecated = {"count", "settle_deadlines"}  # they write nothing
    assert {name for name in names - reads - deprecated if not name.startswith("_")} == set(WRITES)
    fill(store)
    assert [name for name, arguments in WRITES.items() if is_refused(store, name, arguments)] == []


@pytest.mark.parametrize("name", WRITES)
def test_a_value_of_each_type_is_refused_or_comes_back_from_an_archive(store, name):
    try_everywhere(store, name, ONE_OF_EACH_TYPE)


@settings(suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(name=st.sampled_from(list(WRITES)), value=VALUES)
def test_any_value_is_refused_or_comes_back_from_an_archive(store, name, value):
    try_everywhere(store, name, [value])


@settings(max_examples=10)
@given(value=VALUES)
def test_a_backup_is_restored_after_all_writes_got_any_value(value):
    with TemporaryDirectory() as folder, open_store(Path(folder, "store")) as store:
        fill(store)
        for name, arguments in WRITES.items():
            for position, valid in enumerate(arguments):
                for variant in list_variants(valid, value):
                    is_refused(store, name, [*arguments[:position], variant, *arguments[position + 1 :]])
        store.backup(Path(folder, "backup"))
        restore_store(Path(folder, "backup"), Path(folder, "restored"))
        with open_store(Path(folder, "restored")) as restored, restored.read() as copy, store.read() as reader:
            assert list(copy.find()) == list(reader.find())
            assert list(copy.documents("note")) == list(reader.documents("note"))


def test_a_text_as_a_document_is_refused_and_the_earlier_document_stays(store):
    fill(store)
    with pytest.raises(InputError, match="the document must be bytes, not str; encode it first"):
        store.write(lambda transaction: transaction.put_document("note", 1, "milk"))
    assert store.get_documents({"note": [1]}) == {"note": {1: b"tea"}}


def test_lists_buffers_and_enumerations_come_back_as_their_plain_values(store):
    store.write(lambda transaction: transaction.insert(record(1, state=HTTPStatus.OK, nodes=["a"], body=bytearray(1))))
    store.write(lambda transaction: transaction.put_document("note", HTTPMethod.GET, memoryview(b"tea")))
    with store.read() as reader:
        assert reader.get(1) == record(1, state=200, nodes=("a",), body=b"\0")
        assert list(reader.documents("note")) == [("GET", b"tea")]


def test_a_search_by_a_float_does_not_hide_the_document_of_the_equal_integer(store):
    with store.read() as reader:
        assert reader.document("shelf", 41.0) is None
    store.write(lambda transaction: transaction.put_document("shelf", 41, b"tea"))
    with store.read() as reader:
        assert reader.document("shelf", 41) == b"tea"
