"""Upgrading: real stores of earlier layouts become those of today, and the old version is kept where that is wanted."""

import lzma

import lmdb
import pytest

from workloadmanager.bcdb import LAYOUT, UpgradeResult, compact_store, open_store, restore_store, upgrade_store
from workloadmanager.errors import Conflict, InputError

from .stores import LAYOUTS, has_everything, interrupt_at

EARLIER = sorted(int(file.name.split(".")[0].rpartition("-")[2]) for file in LAYOUTS.glob("layout-*.mdb.xz"))


@pytest.fixture(params=EARLIER)
def layout(request):
    """An earlier layout."""
    return request.param


@pytest.fixture
def old(tmp_path, layout):
    """A store of that layout."""
    directory = tmp_path / "store"
    directory.mkdir(mode=0o700)
    (directory / "data.mdb").write_bytes(lzma.decompress((LAYOUTS / f"layout-{layout}.mdb.xz").read_bytes()))
    return directory


def layout_of(directory, written=None):
    """Return the layout that is written in a store's file, after writing another there if one is given."""
    with lmdb.open(str(directory), max_dbs=32, readonly=written is None, lock=False) as environment:
        meta = environment.open_db(b"meta", create=False)
        with environment.begin(db=meta, write=written is not None) as transaction:
            if written is not None:
                transaction.put(b"layout", written)
            return transaction.get(b"layout").decode()


def test_there_is_a_store_of_every_earlier_layout():
    """Whoever raises the layout adds one that the version before has written."""
    assert list(range(3, LAYOUT)) == EARLIER


@pytest.mark.parametrize("work", [upgrade_store, lambda path: open_store(path).close()], ids=["upgrading", "opening"])
def test_a_store_of_an_earlier_layout_becomes_one_of_today(old, layout, work):
    """With all that it holds, in the file itself."""
    assert work(old) in (None, UpgradeResult(layout, LAYOUT))
    assert layout_of(old) == str(LAYOUT)
    assert sorted(path.name for path in old.iterdir()) == ["data.mdb", "lock.mdb"]
    with open_store(old) as store:
        assert has_everything(store)


def test_the_old_version_is_kept_where_that_is_wanted(tmp_path, old, layout):
    """As a backup, of the old layout; restoring takes it to today's."""
    upgrade_store(old, keep=tmp_path / "kept")
    assert layout_of(tmp_path / "kept") == str(layout)
    contents = restore_store(tmp_path / "kept", tmp_path / "restored")
    assert (contents.reservations, contents.last_id, contents.documents) == (61, 61, 5)
    with open_store(tmp_path / "restored") as store:
        assert has_everything(store)


def test_there_is_nothing_to_do_for_a_store_of_today(tmp_path, last_change):
    """Its file is not touched, and nothing is kept."""
    open_store(tmp_path / "store").close()
    before = last_change(tmp_path / "store" / "data.mdb")
    assert upgrade_store(tmp_path / "store", keep=tmp_path / "kept") == UpgradeResult(LAYOUT, LAYOUT)
    assert last_change(tmp_path / "store" / "data.mdb") == before
    assert not (tmp_path / "kept").exists()


def test_the_old_version_of_a_database_is_kept_with_its_own_tools(tmp_path):
    with pytest.raises(InputError, match="pg_dump"):
        upgrade_store("postgresql:///grid", keep=tmp_path / "kept")


@pytest.mark.parametrize(
    ("written", "named"), [(b"2", "2"), (b"%d" % (LAYOUT + 1), str(LAYOUT + 1)), (b"", "unknown"), (b"\xc3\xa9", "é")]
)
def test_a_store_of_another_layout_is_refused(tmp_path, written, named):
    """The message names both versions; the store can still be opened by its own."""
    open_store(tmp_path).close()
    layout_of(tmp_path, written)
    for refused in (open_store, upgrade_store):
        with pytest.raises(InputError, match=f"has layout {named}, and this version reads layout {LAYOUT}; install"):
            refused(tmp_path)
    assert layout_of(tmp_path) == written.decode()


def test_an_upgrade_that_is_refused_or_interrupted_leaves_the_old_version(tmp_path, old, layout):
    """Whole, at whatever it tells last, and where the place to keep it is taken; compacting asks for it first."""
    for turn in range(3 if layout == 3 else 2):  # tables that stay as they are need no rebuilding
        with pytest.raises(KeyboardInterrupt):
            upgrade_store(old, keep=tmp_path / "kept", progress=interrupt_at(turn))
        assert [path.name for path in tmp_path.iterdir()] == ["store"]
    (tmp_path / "kept").write_text("precious")
    with pytest.raises(Conflict, match=r"something at .*kept already"):
        upgrade_store(old, keep=tmp_path / "kept")
    with pytest.raises(Conflict, match=f"has layout {layout}; upgrade it to layout {LAYOUT} first"):
        compact_store(old)
    assert layout_of(old) == str(layout)
    assert sorted(path.name for path in old.iterdir()) == ["data.mdb", "lock.mdb"]
