"""``workloadmanager bcdb``: the store is checked, made sound again, moved and counted."""

import lzma
import re
import subprocess
import time

import lmdb
import pytest
from support.world import Clock, World

import workloadmanager
from workloadmanager.bcdb import LAYOUT, open_store

from ..conftest import COMMAND


def test_a_store_that_is_not_sound_is_found_and_made_so(cli, deployed):
    assert cli("bcdb", "check").out == "The store is consistent.\n"
    with lmdb.open(str(deployed / "store"), max_dbs=32) as environment:
        table = environment.open_db(b"index", create=False)
        with environment.begin(write=True) as transaction:
            transaction.drop(table, delete=False)
    finished = cli("bcdb", "check")
    assert (finished.status, len(finished.out.splitlines()) >= 4) == (1, True)
    assert cli("bcdb", "check", "--json").document["sound"] is False
    assert cli("bcdb", "rebuild", "--json").document == {"documents": 9}
    assert cli("bcdb", "check", "--json").document == {"sound": True, "problems": []}


def test_an_archive_makes_the_same_store_again(cli, deployed):
    before = cli("reservation", "get", "1", "--history", "--json").out
    count = cli("bcdb", "export", "all.bcdb", "--json").document["entries"]
    assert (deployed / "all.bcdb").stat().st_mode & 0o777 == 0o600
    assert cli("bcdb", "import", "all.bcdb", "--store", "new", "--json").document == {"entries": count}
    finished = cli("bcdb", "restore", "all.bcdb", "--store", "restored")
    assert finished.out == "Restored restored, verified: reservations 1, last id 1, documents 8.\n"
    assert cli("bcdb", "copy", "new", "copied", "--json").document["problems"] == []
    for store in ("new", "restored", "copied"):
        assert cli("--store", store, "reservation", "get", "1", "--history", "--json").out == before


@pytest.mark.parametrize("words", ["copy store new", "import all.bcdb --store new", "restore all.bcdb --store new"])
@pytest.mark.usefixtures("deployed")
def test_a_store_with_users_of_its_own_is_replaced_only_with_replace(cli, words):
    cli("bcdb", "export", "all.bcdb")
    cli("bcdb", "copy", "store", "new")
    cli("user", "add", "newcomer", "--no-passphrase", "--store", "new")
    refused = cli("bcdb", *words.split())
    assert (refused.status, "--replace" in refused.err, " entries" in refused.err) == (1, True, True)
    assert "newcomer" in cli("user", "list", "--store", "new").out
    assert cli("bcdb", *words.split(), "--replace").status == 0
    assert "newcomer" not in cli("user", "list", "--store", "new").out


@pytest.mark.process
def test_an_archive_goes_through_a_pipe(cli, deployed):
    exported = subprocess.run([*COMMAND, "bcdb", "export", "-"], capture_output=True, check=True, cwd=deployed)
    assert exported.stderr.decode() == ""
    subprocess.run([*COMMAND, "bcdb", "import", "-", "--store", "new"], input=exported.stdout, check=True)
    assert cli("bcdb", "stats", "--store", "new", "--json").document["reservations"] == {"deploy": 1}


def test_a_backup_is_made_and_restored(cli, deployed):
    said = cli("bcdb", "backup", "saved").out
    assert said.startswith("Backed up ")
    assert said.endswith(" bytes to saved, verified: reservations 1, last id 1, documents 8.\n")
    document = cli("bcdb", "backup", "small", "--compact", "--no-verify", "--json").document
    assert (document["folder"], document["verified"], document["last_id"]) == ("small", False, 1)
    assert "use bcdb restore for a backup" in cli("bcdb", "import", "small", "--store", "new").err
    restored = cli("bcdb", "restore", "small", "--store", "new", "--json").document
    assert restored == {"store": "new", "backup": "small", "reservations": 1, "last_id": 1, "documents": 8}
    assert (deployed / "new" / "data.mdb").stat().st_mode & 0o777 == 0o600


def backup_of(cli, name, *more):
    """Make a backup with the name of a time."""
    assert cli("bcdb", "backup", f"backups/{name}", *more).status == 0
    return name


def keeping(cli, deployed, number):
    """Make a backup with --keep, and return the names of the others that are left."""
    made = cli("bcdb", "backup", "backups", "--keep", str(number), "--json").document["folder"]
    return {path.name for path in (deployed / "backups").iterdir() if path != deployed / made}


def test_only_the_last_backups_are_kept(cli, deployed):
    """Those with other names stay."""
    (deployed / "backups").mkdir()
    _, *kept = (backup_of(cli, name) for name in ("2026-01-01T030405Z", "2026-01-02T030405Z", "by hand"))
    assert keeping(cli, deployed, 2) == set(kept)
    assert "--keep" in cli("bcdb", "backup", "other", "--keep", "0").err
    assert not (deployed / "other").exists()


def test_the_new_backup_is_kept_after_a_clock_was_ahead(cli, deployed):
    (deployed / "backups").mkdir()
    backup_of(cli, "2999-01-01T030405Z")
    assert keeping(cli, deployed, 1) == set()


def test_keeping_backups_deletes_nothing_but_backups_of_this_store(cli, deployed):
    """Not those of a restored copy or of an earlier version, no other folder or link, and no file that was added."""
    backups = deployed / "backups"
    (backups / "2026-01-01T030405Z").mkdir(parents=True)
    (backups / "2026-01-02T030405Z").symlink_to(backup_of(cli, "by hand"))
    (backups / backup_of(cli, "2026-01-03T030405Z") / "notes.txt").touch()
    earlier = backups / backup_of(cli, "2026-01-04T030405Z") / "backup.json"
    earlier.write_text(re.sub(r'"store_id": "\w+",', "", earlier.read_text()))
    cli("bcdb", "restore", "backups/by hand", "--store", "trial")
    backup_of(cli, "2026-01-05T030405Z", "--store", "trial")
    before = set(backups.rglob("*"))
    assert "1 backup of an earlier version" in cli("bcdb", "backup", "backups", "--keep", "1").out
    assert before < set(backups.rglob("*"))


def test_of_several_backups_the_newest_is_restored(cli, deployed):
    """Unless they are of different stores."""
    (deployed / "backups").mkdir()
    old, new = (f"backups/{backup_of(cli, name)}" for name in ("2026-01-01T030405Z", "2026-01-02T030405Z"))
    assert cli("bcdb", "restore", new, old, "--store", "again", "--json").document["backup"] == new
    other = f"backups/{backup_of(cli, '2026-01-03T030405Z', '--store', 'again')}"
    for wrong in (other, "typo"):
        assert cli("bcdb", "restore", old, wrong, "--store", "third", "--json").error["kind"] == "input"
    assert not (deployed / "third").exists()


@pytest.mark.parametrize(
    "line",
    [
        "bcdb copy other saved --replace",
        "bcdb import all.bcdb --replace --store saved",
        "bcdb rebuild --store saved",
        "bcdb compact --store saved",
        "bcdb upgrade --store saved",
        "user add newcomer --no-passphrase --store saved",
        "serve --store saved",
    ],
)
@pytest.mark.usefixtures("deployed")
def test_no_command_writes_into_a_backup(cli, line):
    cli("bcdb", "backup", "saved")
    cli("bcdb", "export", "all.bcdb")
    cli("bcdb", "restore", "saved", "--store", "other")
    refused = cli(*line.split())
    assert (refused.status > 0, "is a backup" in refused.err, "bcdb restore" in refused.err) == (True, True, True)
    assert cli("bcdb", "restore", "saved", "--store", "new").status == 0


@pytest.mark.usefixtures("deployed")
def test_commands_that_only_look_read_a_backup_and_leave_it_whole(cli):
    cli("bcdb", "backup", "saved")
    for line in ("bcdb check", "bcdb stats", "bcdb export all.bcdb", "bcdb backup second", "reservation list"):
        assert cli(*line.split(), "--store", "saved").status == 0, line
    assert cli("bcdb", "copy", "saved", "other").status == 0
    assert cli("bcdb", "restore", "saved", "--store", "new").status == 0


LOOKS = (
    "reservation get 1",
    "reservation history 1",
    "reservation watch 1 --timeout 1s",
    "reservation delete 1 --dry-run",
    "workload list",
    "node list",
    "node find",
    "farm list",
    "farm earnings 1",
    "balance list",
    "user list",
    "attention",
    "metrics",
    "doctor",
    "recovery show",
    "bcdb check",
    "ls --key alice",
    "backup list 1 --key alice",
    "backup password 1 --key alice",
)


@pytest.mark.usefixtures("keys")
@pytest.mark.parametrize("kind", ["folder", pytest.param("database", marks=pytest.mark.process)])
def test_a_look_at_a_spare_copy_shows_a_deadline_as_passed_and_the_next_copy_works(cli, request, kind):
    spare = "spare" if kind == "folder" else request.getfixturevalue("new_database")()
    with World(path="store", clock=Clock(int(time.time()) - 7 * 86400)) as world:
        world.bring("create")
    assert cli("bcdb", "copy", "store", spare).status == 0
    assert cli("reservation", "list", "--state", "invalid", "--store", spare, "--json").document["reservations"]
    for line in LOOKS:
        assert "only looks" not in cli(*line.split(), "--store", spare).err, line
    assert cli("bcdb", "copy", "store", spare, "--json").document["changed"] == 0


def test_what_is_there_is_never_written_over(cli, deployed):
    cli("bcdb", "backup", "saved")
    cli("bcdb", "export", "all.bcdb")
    before = (deployed / "all.bcdb").read_bytes()
    for line in ("backup saved", "restore saved", "restore saved --store saved", "export all.bcdb", "import all.bcdb"):
        finished = cli("bcdb", *line.split(), "--json")
        assert (finished.status, finished.error["kind"]) == (1, "conflict")
    assert (deployed / "all.bcdb").read_bytes() == before
    assert cli("bcdb", "check").status == 0


def test_a_wrong_path_of_a_store_to_copy_is_named_alone(cli):
    finished = cli("bcdb", "copy", "typo", "new")
    assert finished.err == "workloadmanager: there is no folder typo; check the path of the store\n"


@pytest.mark.parametrize("line", ["check", "rebuild", "stats", "export all", "backup all", "compact", "upgrade"])
def test_a_store_that_is_not_there_is_not_made(cli, folder, line):
    finished = cli("bcdb", *line.split(), "--store", "typo")
    assert (finished.status, "no store at typo" in finished.err) == (1, True)
    assert list(folder.iterdir()) == []


def test_what_fails_leaves_nothing(cli, deployed):
    with workloadmanager.start(path=deployed / "store"):
        assert cli("bcdb", "export", "all.bcdb").status == 1
    assert not (deployed / "all.bcdb").exists()
    (deployed / "noise.bcdb").write_bytes(b"noise" * 100)
    assert cli("bcdb", "import", "noise.bcdb", "--store", "new", "--json").error["kind"] == "input"
    assert cli("bcdb", "stats", "--store", "new", "--json").document["collections"] == {}


@pytest.mark.usefixtures("deployed")
def test_the_figures_of_a_store(cli):
    document = cli("bcdb", "stats", "--json").document
    assert document.pop("size") > 0
    assert document == {
        "layout": LAYOUT,
        "reservations": {"deploy": 1},
        "pending": 1,
        "collections": {"farm": 1, "name_skeleton": 2, "node": 1, "user": 4},
    }
    assert "total   1" in cli("bcdb", "stats").out


def test_a_store_is_compacted(cli, deployed):
    with open_store(deployed / "store") as store:
        store.write(lambda transaction: transaction.put_document("large", 1, bytes(500_000)))
        store.write(lambda transaction: transaction.delete_document("large", 1))
    document = cli("bcdb", "compact", "--json").document
    assert document["before"] - document["after"] > 400_000
    assert cli("bcdb", "compact").out == "The store has no unused space.\n"


@pytest.mark.process
@pytest.mark.usefixtures("deployed")
def test_a_store_that_is_served_is_backed_up_and_not_compacted(cli, serve):
    served = serve()
    assert cli("bcdb", "backup", "saved", "--json").document["reservations"] == 1
    for verb in ("compact", "upgrade"):
        assert f"is open in process {served.process.pid}; stop it and try again" in cli("bcdb", verb).err


def test_a_store_of_an_earlier_layout_is_upgraded(cli, folder, repository):
    (folder / "store").mkdir()
    old = repository / "tests" / "bcdb" / "layouts" / "layout-3.mdb.xz"
    (folder / "store" / "data.mdb").write_bytes(lzma.decompress(old.read_bytes()))
    finished = cli("bcdb", "upgrade", "--keep", "kept")
    assert finished.out == f"Upgraded the store from layout 3 to {LAYOUT}. The old version is in kept.\n"
    assert cli("bcdb", "upgrade", "--json").document == {"before": LAYOUT, "after": LAYOUT, "kept": None}
    assert cli("bcdb", "restore", "kept", "--store", "again").status == 0


@pytest.mark.parametrize(("version", "layout"), [("d7722aa", 3), ("711fa72", 5)])
def test_commands_that_only_look_leave_an_earlier_layout_as_it_is(cli, folder, repository, version, layout):
    old = lzma.decompress((repository / "tests" / "actors" / "released" / f"{version}.mdb.xz").read_bytes())
    (folder / "store").mkdir(mode=0o700)
    (folder / "store" / "data.mdb").write_bytes(old)
    (folder / "store" / "data.mdb").chmod(0o600)
    for command in ("bcdb check", "bcdb export all.bcdb", "bcdb copy store other", "farm list", "metrics"):
        finished = cli(*command.split())
        assert (finished.status, f"earlier layout {layout}" in finished.err) == (0, True), finished.err
    assert cli("bcdb", "stats", "--json").document["layout"] == layout
    assert "bcdb upgrade" in cli("reservation", "watch", "1").err
    assert cli("key", "new", "looker", "--no-passphrase").status == 0
    for command in ("ls", "top 1", "stats 1", "events 1", "port 1-1 80"):
        assert f"earlier layout {layout}" in cli(*command.split(), "--key", "looker").err
    assert (folder / "store" / "data.mdb").read_bytes() == old


@pytest.mark.process
def test_commands_that_only_look_create_no_tables_in_a_database(cli, new_database):
    database = new_database()
    for command in ("bcdb check", "bcdb stats", "reservation list"):
        assert "has no store yet" in cli(*command.split(), "--store", database).err
    assert cli("bcdb", "upgrade", "--json", "--store", database).document["before"] == 0


@pytest.mark.parametrize("layout", [3, LAYOUT - 1])
def test_a_backup_leaves_a_store_of_an_earlier_layout_as_it_is(cli, folder, repository, layout):
    """An operator who installs the new version first still gets a backup that the old one opens."""
    (folder / "store").mkdir()
    old = lzma.decompress((repository / "tests" / "bcdb" / "layouts" / f"layout-{layout}.mdb.xz").read_bytes())
    (folder / "store" / "data.mdb").write_bytes(old)
    made = cli("bcdb", "backup", ".", "--keep", "1", "--json").document
    assert (made["layout"], made["verified"]) == (layout, True)
    assert (folder / "store" / "data.mdb").read_bytes() == old
    assert cli("bcdb", "restore", made["folder"], "--store", "again").status == 0


@pytest.mark.parametrize("line", ["compact", "upgrade", "restore saved"])
def test_what_works_on_a_folder_refuses_a_store_that_has_none(cli, line):
    finished = cli("bcdb", *line.split(), "--store", ":memory:")
    assert "--store: this command needs the folder of a store on disk" in finished.err


@pytest.mark.process
@pytest.mark.usefixtures("deployed")
def test_what_may_take_long_shows_how_far_it_is(on_a_terminal):
    status, seen = on_a_terminal("bcdb", "check", answers=[])
    assert (status, "Checking " in seen, "━" in seen) == (0, True, True)
