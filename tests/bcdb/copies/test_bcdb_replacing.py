"""Copies, imports and restores erase nothing that only their target has, unless they are asked to replace it."""

import io
import shutil
from contextlib import suppress
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from workloadmanager.bcdb import SignatureUse, copy_store, open_store, restore_store
from workloadmanager.errors import Conflict, InputError

from ..stores import interrupt_at, record

KINDS = ("reservation", "state", "history", "enqueue", "dequeue", "signature", "counter", "put", "index", "delete")
CHANGE = st.tuples(st.sampled_from(KINDS), st.integers(1, 3))
CHANGES = st.lists(CHANGE, max_size=5)
STEPS = st.lists(st.tuples(st.sampled_from(["source", "source", "target"]), CHANGES), max_size=4)
QUICK = settings(max_examples=25, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])


def apply(changes, author, transaction):  # noqa: C901 - one case for each kind
    """Change entries of any kind. The first reservation is the same in all stores, and all else names its author."""
    if transaction.get(1) is None:
        transaction.insert(record(1, nodes=("source", "target")))
    for kind, number in changes:
        match kind:
            case "reservation":
                transaction.insert(record(transaction.next_number("reservation"), body=author.encode()))
            case "state":
                transaction.replace(record(1, state=number, nodes=("source", "target"), body=author.encode()))
            case "history":
                transaction.append_history(1, author.encode())
            case "enqueue":
                transaction.enqueue(author, 1, number)
            case "dequeue":
                transaction.dequeue("source", 1, number)
            case "signature" if transaction.signature_use(number, bytes(32)) is None:
                transaction.use_signature(number, bytes(32), SignatureUse(1, author))
            case "counter":
                transaction.next_number(f"{author} {number}")
            case "put":
                transaction.put_document("things", number, author.encode())
            case "index":
                transaction.put_document("things", number, b"source", indexed={"author": author})
            case "delete":
                transaction.delete_document("things", number)


def change(store, author, *changes):
    store.write(partial(apply, changes, author))


def contents(store):
    with store.entries() as (_, entries):
        return list(entries)


def own_entries(target):
    """Return the entries that name the target as their author. A reservation does so in its body."""
    parts = [entry.record.body if hasattr(entry, "record") else entry for _, entry in contents(target)]
    return [part for part in parts if "target" in repr(part)]


def archive_of(store):
    stream = io.BytesIO()
    store.export(stream)
    return stream.getvalue()


def empty(store):
    with store.rewriting(replace=True):
        pass


@pytest.fixture
def source():
    with open_store(":memory:") as opened:
        yield opened


@QUICK
@given(steps=STEPS)
@example(steps=[("source", [(kind, 1) for kind in KINDS[:-1]]), ("source", [("dequeue", 1), ("delete", 1)])])
def test_a_copy_is_refused_exactly_if_the_target_has_entries_of_its_own(source, store, steps):
    empty(source)
    empty(store)
    change(source, "source")
    is_touched = False
    for author, changes in steps:
        change(store if author == "target" else source, author, *changes)
        is_touched = is_touched or author == "target"
        before = contents(store)
        own = own_entries(store)
        try:
            copy_store(source, store)
        except Conflict:
            assert is_touched
            assert contents(store) == before
            copy_store(source, store, replace=True)
        else:
            assert own == []
        assert contents(store) == contents(source)
        is_touched = False


@pytest.mark.parametrize("written", [kind for kind in KINDS if kind not in ("dequeue", "delete")])
def test_each_kind_of_entry_that_was_written_to_a_copy_is_kept(source, store, written):
    change(source, "source", ("put", 1))
    copy_store(source, store)
    change(store, "target", (written, 1))
    before = contents(store)
    lost = "2 entries" if written == "reservation" else "1 entry"  # with the counter of ids
    with pytest.raises(Conflict, match=f"--replace, which erases or overwrites {lost}$"):
        copy_store(source, store)
    assert contents(store) == before


@QUICK
@given(ours=CHANGES, theirs=CHANGES)
def test_an_import_replaces_a_store_only_if_it_is_asked_to(source, store, ours, theirs):
    empty(source)
    empty(store)
    change(source, "source", *ours)
    change(store, "target", *theirs)
    before = contents(store)
    archive = archive_of(source)
    with pytest.raises(Conflict, match=f"erase its {len(before)} entries with --replace"):
        store.load(io.BytesIO(archive))
    with pytest.raises(InputError, match="cut short"):
        store.load(io.BytesIO(archive[:-1]), replace=True)
    assert contents(store) == before
    store.load(io.BytesIO(archive), replace=True)
    assert contents(store) == contents(source)


@settings(QUICK, max_examples=8)
@given(ours=CHANGES, theirs=CHANGES, saved=st.sampled_from(["archive", "backup"]))
def test_a_restore_replaces_a_store_only_if_it_is_asked_to(ours, theirs, saved):
    with TemporaryDirectory() as name:
        folder = Path(name)
        with open_store(folder / "source") as source, open_store(folder / "target") as target:
            change(source, "source", *ours)
            change(target, "target", *theirs)
            (folder / "archive").write_bytes(archive_of(source))
            source.backup(folder / "backup")
            wanted = [entry for entry in contents(source) if "Counter" not in repr(entry)]
            before = contents(target)
        with pytest.raises(Conflict, match=f"--replace erases its {len(before)} entries"):
            restore_store(folder / saved, folder / "target")
        with pytest.raises(KeyboardInterrupt):
            restore_store(folder / saved, folder / "target", interrupt_at(0), replace=True)
        with open_store(folder / "target") as target:
            assert contents(target) == before
        restore_store(folder / saved, folder / "target", replace=True)
        with open_store(folder / "target") as target:
            assert [entry for entry in contents(target) if "Counter" not in repr(entry)] == wanted


def test_a_restore_replaces_a_damaged_store_but_no_open_one_no_backup_and_no_other_folder(tmp_path):
    with open_store(tmp_path / "store") as store:
        change(store, "source")
        store.backup(tmp_path / "backup")
        with pytest.raises(Conflict, match="is open"):
            restore_store(tmp_path / "backup", tmp_path / "store", replace=True)
    for other in (tmp_path / "backup", tmp_path):
        with pytest.raises(Conflict, match="there is something at"):
            restore_store(tmp_path / "backup", other, replace=True)
    (tmp_path / "store" / "data.mdb").write_bytes(b"damaged" * 2000)
    with pytest.raises(Conflict, match="--replace erases all that it holds"):
        restore_store(tmp_path / "backup", tmp_path / "store")
    assert restore_store(tmp_path / "backup", tmp_path / "store", replace=True).reservations == 1


def test_the_way_back_is_open_until_the_old_store_changes(source, store):
    change(source, "source", ("put", 1), ("put", 2))
    copy_store(source, store)
    change(store, "target", ("put", 1), ("delete", 2))
    copy_store(store, source)
    assert contents(source) == contents(store)
    change(source, "source", ("put", 3))
    with pytest.raises(Conflict, match="1 entry"):
        copy_store(store, source)


@pytest.mark.parametrize("other", ["a new store", "an earlier snapshot"])
def test_another_store_in_the_place_of_the_source_erases_nothing(tmp_path, other):
    with open_store(tmp_path / "source") as source:
        change(source, "source", ("put", 1))
    shutil.copytree(tmp_path / "source", tmp_path / "snapshot")
    with open_store(":memory:") as target:
        with open_store(tmp_path / "source") as source:
            change(source, "source", ("put", 2))
            copy_store(source, target)
        shutil.rmtree(tmp_path / "source")
        if other == "an earlier snapshot":
            (tmp_path / "snapshot").rename(tmp_path / "source")
        with open_store(tmp_path / "source") as source:
            for _ in range(3 if other == "a new store" else 0):
                change(source, "source", ("put", 1))
            with pytest.raises(Conflict, match="1 entry"):
                copy_store(source, target)


def put_many(body, transaction):
    for number in range(10, 1100):
        transaction.put_document("things", number, body)


def test_an_interrupted_copy_continues_after_the_source_has_changed(source, store):
    source.write(partial(put_many, b"first"))
    with suppress(KeyboardInterrupt):
        copy_store(source, store, interrupt_at(1))
    assert 0 < len(contents(store)) < len(contents(source))
    source.write(partial(put_many, b"second"))
    copy_store(source, store)
    assert contents(store) == contents(source)


@pytest.mark.parametrize("written", ["put", "state", "reservation"])
def test_what_is_written_to_the_target_during_a_copy_is_kept(source, store, written):
    change(source, "source")
    copy_store(source, store)
    change(source, "source", (written, 1))
    waiting = [(written, 1)]

    def write_once(*_):
        if waiting:
            change(store, "target", waiting.pop())

    with pytest.raises(Conflict, match="--replace"):
        copy_store(source, store, write_once)
    assert len(own_entries(store)) == 1


@pytest.mark.process
def test_an_import_does_not_replace_the_store_of_a_running_server(source, tmp_path, python):
    program = "import sys, workloadmanager.bcdb as b; s = b.open_store(sys.argv[1]); print(flush=True); input()"
    python(program, tmp_path / "store").stdout.readline()
    with open_store(tmp_path / "store") as store, pytest.raises(Conflict, match="open in another process"):
        store.load(io.BytesIO(archive_of(source)), replace=True)
