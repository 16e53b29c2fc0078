"""``workloadmanager doctor`` and ``metrics``: each trouble is made for real, and found with what to do about it."""

import os
import resource
import signal
import subprocess
import sys
import time
from contextlib import contextmanager
from typing import NamedTuple

import lmdb
import pytest
from prometheus_client.parser import text_string_to_metric_families

import workloadmanager
from workloadmanager.bcdb import LAYOUT, Record, open_store
from workloadmanager.cli.commands.operator._doctor_checks import (
    filesystem_of,  # no doorway: the doctor is the command line's own
)
from workloadmanager.client import Client
from workloadmanager.common.mounts import list_mounts
from workloadmanager.engine import HistoryCodec
from workloadmanager.schema import Registry
from workloadmanager.server import Gedis, Limits

from ..conftest import COMMAND

DAY = 24 * 3600
NOBODY = 65534


class Finding(NamedTuple):
    """What the doctor said about one thing."""

    severity: str
    about: str
    sentence: str
    next: str


@pytest.fixture
def examine(cli):
    """Let the doctor look, at the store of the test if nothing else is said; returns what is not as it should be."""

    def run(*arguments):
        finished = cli("doctor", "--json", *arguments)
        found = [Finding(**each) for each in finished.document["findings"]]
        assert finished.document["healthy"] == (finished.status == 0)
        assert finished.document["healthy"] == all(each.severity != "wrong" for each in found)
        assert all(each.next for each in found if each.severity != "ok")
        return [each for each in found if each.severity != "ok"]

    return run


def register(transaction, *, epoch=0, deadline=0, node="node-1"):
    number = transaction.next_number("reservation")
    transaction.insert(Record(number, 1, epoch or int(time.time()), 7, deadline, (node,), b"document"))
    return number


@pytest.fixture
def store(folder):
    """A store with one reservation, registered just now."""
    with open_store(folder / "store") as opened:
        opened.write(lambda transaction: register(transaction))
    return folder / "store"


def behind_its_back(store, table, key=b"", value=b""):
    """Write a value into a table of a store, or empty the table."""
    with lmdb.open(str(store), max_dbs=32) as environment:
        handle = environment.open_db(table, create=False)
        with environment.begin(write=True, db=handle) as transaction:
            transaction.put(key, value) if key else transaction.drop(handle, delete=False)


def fill(store, share):
    """Use a share of the size that a store may grow to."""
    (store / "data.mdb").unlink()
    with open_store(store, map_size=4 * 2**20) as opened:
        opened.write(lambda transaction: transaction.put_document("large", 1, bytes(int(share * 2**22) - 90_000)))


def set_clock_back(store, seconds):
    """Register something in the future."""
    with open_store(store) as opened:
        opened.write(lambda transaction: register(transaction, epoch=int(time.time()) + seconds))


def let_work_wait(store):
    """Deploy on a node that never fetches its work."""
    history, now = HistoryCodec(Registry()), int(time.time())

    def deploy(transaction):
        entry = history.encode(epoch=now - 3 * DAY, call="sign_farmer", who="7", from_state="pay", to_state="deploy")
        transaction.append_history(register(transaction), entry)
        transaction.enqueue("node-1", 2, 1)

    with open_store(store) as opened:
        opened.write(deploy)


def wait_for_a_backup(store):
    """Make a store whose first reservation is three days old."""
    (store / "data.mdb").unlink()
    with open_store(store) as opened:
        opened.write(lambda transaction: register(transaction, epoch=int(time.time()) - 3 * DAY))


TROUBLES = {
    "nothing there": (
        lambda store: store.rename(store.parent / "moved"),
        Finding("wrong", "folder", "there is no folder ", "name the folder of the store with --store"),
    ),
    "rights of others": (
        lambda store: (store / "data.mdb").chmod(0o755),
        Finding("wrong", "rights", "other users can access ", "chmod 600 "),
    ),
    "damaged": (
        lambda store: os.truncate(store / "data.mdb", (store / "data.mdb").stat().st_size // 2),
        Finding("wrong", "opening", "the store ", "load the last archive"),
    ),
    "another file": (
        lambda store: (store / "data.mdb").write_bytes(b"noise" * 10_000),
        Finding("wrong", "opening", "the store ", "load the last archive"),
    ),
    "a newer layout": (
        lambda store: behind_its_back(store, b"meta", b"layout", str(LAYOUT + 1).encode()),
        Finding(
            "wrong", "layout", f"the store has layout {LAYOUT + 1}, and this version supports", "install the version"
        ),
    ),
    "a lost index": (
        lambda store: behind_its_back(store, b"index"),
        Finding("wrong", "agreement", "reservation 1 ", "workloadmanager bcdb rebuild"),
    ),
    "a damaged document": (
        lambda store: behind_its_back(store, b"reservations", (1).to_bytes(8), b"noise"),
        Finding("wrong", "agreement", "", "restore the last backup or archive into a new folder"),
    ),
    "nearly full": (
        lambda store: fill(store, 0.85),
        Finding("warning", "room", "", "restart it with a larger map_size"),
    ),
    "full": (lambda store: fill(store, 0.97), Finding("wrong", "room", "", "restart it with a larger map_size")),
    "a clock that was set back": (
        lambda store: set_clock_back(store, 2 * DAY),
        Finding("wrong", "clock", "the clock is ", "correct the clock"),
    ),
    "a clock that was set back by a minute": (
        lambda store: set_clock_back(store, 60),
        Finding("wrong", "clock", "the clock is ", "correct the clock"),
    ),
    "no backup": (
        wait_for_a_backup,
        Finding("warning", "backup", "no backup", "make one: workloadmanager bcdb backup"),
    ),
    "work that waits": (
        let_work_wait,
        Finding("warning", "nodes", "workload 2-1 has waited for node node-1 for 3 d", "check that the node runs"),
    ),
}


@pytest.mark.parametrize("trouble", TROUBLES)
def test_a_trouble_is_found_with_what_to_do(examine, store, trouble):
    cause, expected = TROUBLES[trouble]
    cause(store)
    found = examine()
    assert {each.about for each in found} == {expected.about}
    assert any(
        each.severity == expected.severity
        and each.sentence.startswith(expected.sentence)
        and each.next.startswith(expected.next)
        for each in found
    ), found


def test_all_is_well_with_a_sound_store(cli, deployed):
    out = cli("doctor").out
    assert all(line.startswith("ok      ") for line in out.splitlines())
    assert "the store is consistent" in out
    assert "every page of the file is sound" in out
    assert "iB are free on the disk, and the store has " in out
    (deployed / "store").rename(deployed / "moved")
    finished = cli("doctor")
    assert (finished.status, finished.out.splitlines()[1][:10]) == (1, "        → ")


def test_a_single_thing_is_not_in_the_plural(cli, store):
    with open_store(store) as opened:
        opened.write(lambda transaction: transaction.enqueue("node-1", 1, 1))
    out = cli("doctor").out
    assert "the store is consistent, 1 document;" in out
    assert "work waits for 1 node, and " in out
    assert cli("bcdb", "rebuild").out == "Rebuilt all indexes from 1 document.\n"


def test_a_store_that_cannot_be_reached_is_not_said_to_be_missing(examine, store):
    (store / "data.mdb").unlink()
    (store / "data.mdb").symlink_to("data.mdb")
    (found,) = examine()
    assert "cannot be read: Too many levels of symbolic links" in found.sentence


def test_the_doctor_changes_nothing(cli, store, last_change):
    before = [last_change(path) for path in (store, store / "data.mdb")]
    cli("doctor", "--full")
    assert [last_change(path) for path in (store, store / "data.mdb")] == before


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can give a file away")
def test_a_file_of_another_user_is_found(examine, store):
    os.chown(store / "data.mdb", NOBODY, -1)
    assert [each.next for each in examine()] == [f"chown 0 {store / 'data.mdb'}"]


@pytest.mark.process
@pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount")
def test_a_volume_that_is_mounted_to_be_read_only_is_no_fault_of_the_user(examine, store):
    if subprocess.run(["mount", "--bind", store, store], capture_output=True, check=False).returncode:
        pytest.skip("this container may not mount")
    try:
        subprocess.run(["mount", "-o", "remount,ro,bind", store], check=True)
        assert [each.sentence for each in examine()] == ["its disk is mounted read-only"]
    finally:
        subprocess.run(["umount", store], check=True)


def test_the_file_system_of_a_folder_is_found(tmp_path):
    """By the number of its device; LMDB's locks do not work on those of a network."""
    device = tmp_path.stat().st_dev
    line = "22 21 {}:{} / /mnt/grid rw,relatime shared:2 - nfs4 server:/export rw,vers=4.2\n"
    other = line.format(0, 0).replace("22 21", "20 21")
    own = line.format(os.major(device), os.minor(device))
    for text, kind in ((other, ""), (other.replace("nfs4", "ext4") + own, "nfs4")):
        (tmp_path / "mountinfo").write_text(text)
        assert filesystem_of(tmp_path, list_mounts(tmp_path).values()) == kind


@contextmanager
def running(store, work, *, files=1024):
    """Run a process that has a store open and does some work, until the ``with`` block ends."""
    program = f"import sys; from workloadmanager.bcdb import open_store; store = open_store(sys.argv[1])\n{work}"
    with subprocess.Popen(
        [sys.executable, "-c", f"{program}\nprint('ready', flush=True); sys.stdin.read()", str(store)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (files, files)),
    ) as process:
        assert process.stdout.readline() == "ready\n"
        yield process
        process.kill()


@pytest.mark.process
def test_a_process_in_trouble_is_named(examine, store):
    with open_store(store) as opened:
        opened.write(lambda transaction: register(transaction, deadline=int(time.time()) - 600))
    assert examine() == []  # the next start applies it
    with running(store, "files = [open('/dev/null') for _ in range(50)]", files=64) as process:
        with running(store, "reading = store.read(); reading.__enter__().get(1)") as reader:
            reader.send_signal(signal.SIGKILL)
            reader.wait()
        found = {each.about: each for each in examine()}
    assert found.keys() == {"open files", "readers", "deadlines"}
    assert f"process {process.pid} has " in found["open files"].sentence
    assert "are not applied" in found["deadlines"].sentence


@pytest.mark.process
@pytest.mark.usefixtures("store")
def test_a_low_limit_of_open_files_is_found():
    command = f"ulimit -n 256 && exec {sys.executable} -c '{COMMAND[2]}' doctor"
    finished = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=True, timeout=60)
    assert "warning a server that is started here can open 256 files, but needs " in finished.stdout


def test_a_server_is_looked_at(examine, nobody):
    assert [(each.severity, each.about) for each in examine("--connect", f"tcp://{nobody}")] == [("wrong", "server")]
    for ahead, limit, trouble in ((0, 100, []), (60, 1, [("warning", "clock"), ("warning", "connections")])):
        gedis = Gedis(listen=("tcp://127.0.0.1:0",), limits=Limits(maximum_connections=limit))
        later = time.time() + ahead
        with workloadmanager.start(":memory:", clock=lambda later=later: later, gedis=gedis) as manager:
            (address,) = manager.addresses
            assert [(each.severity, each.about) for each in examine("--connect", address)] == trouble
            if not trouble:
                manager.actors["reservation_get"].stop()
                assert {each.about for each in examine("--connect", address)} == {"actors"}


@pytest.mark.parametrize(("reported", "advice"), [("0.1.0", "ask its operator"), ("99.0.0", "upgrade this command")])
def test_the_side_that_is_behind_is_named(examine, monkeypatch, reported, advice):
    info = Client.info
    monkeypatch.setattr(Client, "info", property(lambda own: info.fget(own) | {"workloadmanager_version": reported}))
    with workloadmanager.start(":memory:", gedis=Gedis(listen="tcp://127.0.0.1:0")) as manager:
        (found,) = examine("--connect", manager.addresses[0])
    assert (found.about, f"the server has version {reported}," in found.sentence) == ("version", True)
    assert found.next.startswith(advice)


@pytest.mark.usefixtures("grid")
def test_metrics_are_those_of_the_store_or_of_the_server(cli):
    def names(text):
        return {family.name for family in text_string_to_metric_families(text)}

    assert "workloadmanager_store_size_bytes" in names(cli("metrics").out)
    for closed in (False, True):
        gedis = Gedis(listen="tcp://127.0.0.1:0", closed=closed)
        with workloadmanager.start(":memory:", gedis=gedis) as manager:
            finished = cli("metrics", "--connect", manager.addresses[0])
        assert (finished.status, "operator" in finished.err) == (int(closed), closed)
        assert ("workloadmanager_gedis_connections" in names(finished.out)) != closed
