"""Stores and processes: two that share a store, one that forks, one that forgets to close, one that is killed."""

import shutil
import subprocess
import sys

import pytest

from workloadmanager.bcdb import open_store

from .stores import count, register

pytestmark = pytest.mark.process

BEGIN = """
import os, sys, threading, warnings
from pathlib import Path
from workloadmanager.bcdb import Record, open_store
from workloadmanager.errors import Unavailable

warnings.simplefilter("ignore", DeprecationWarning)  # of a fork beside threads

def register(transaction):
    number = transaction.next_number("reservation")
    epoch = transaction.raise_number("epoch", 1000 + number)
    transaction.insert(Record(number, 1, epoch, 7, 0, ("node-1",), b"body"))
    return number

def tell_and_wait(word):
    print(word, flush=True)
    sys.stdin.readline()

"""
HOLD = """
with open_store(sys.argv[1]) as store:
    tell_and_wait("open")
    print(store.write(register))
"""


@pytest.fixture
def start(python):
    """Starts a program in another process; what it says first can be waited for."""

    def begin(program, *arguments, says=""):
        process = python(BEGIN + program, *arguments)
        assert not says or process.stdout.readline() == f"{says}\n", process.communicate()
        return process

    return begin


@pytest.fixture
def run(start):
    """Runs a program in another process to its end, and returns its code and what it said."""

    def end(program, *arguments):
        process = start(program, *arguments)
        said, complaints = process.communicate(timeout=60)
        return process.returncode, complaints, said

    return end


def test_two_processes_share_a_store(tmp_path, start, held):
    """Ids are given out once; while one writes, the change of the other waits; and each notices the other."""
    program = """
with open_store(sys.argv[1]) as store:
    tell_and_wait("open")
    future = store.submit(register)
    print("submitted", future.done(), flush=True)
    print([future.result(), *(store.write(register) for count in range(100))])
"""
    other = start(program, tmp_path, says="open")
    with open_store(tmp_path) as store:
        assert store.write(register) == 1
        before = store.changes_elsewhere()
        store.write(count)
        assert store.changes_elsewhere() == before
        with held(store):
            other.stdin.write("go on\n")
            other.stdin.flush()
            assert other.stdout.readline() == "submitted False\n"
        mine = [1, *(store.write(register) for _ in range(100))]
        theirs = [int(number) for number in other.stdout.read().strip("[]\n").split(",")]
        assert sorted(mine + theirs) == list(range(1, 203))
        after = store.changes_elsewhere()
        assert after > before
        store.write(count)
        assert store.changes_elsewhere() == after
        assert store.check() == []


@pytest.mark.parametrize("store_path", [":memory:", "on disk"])
def test_a_forked_process_opens_the_store_again(tmp_path, run, store_path):
    """The parent's store refuses it at once; its own works, and the parent's goes on."""
    program = """
store = open_store(sys.argv[1])
store.write(register)
if not (child := os.fork()):
    reads = lambda: store.read().__enter__(), lambda: store.has_work("a", (3, 4))
    for ask in (lambda: store.write(register), store.check, store.rebuild, *reads):
        try:
            ask()
        except Unavailable as error:
            assert "open it again after a fork" in str(error), error
        else:
            raise SystemExit("the parent's store answered")
    store.close()
    if sys.argv[1] != ":memory:":
        with open_store(sys.argv[1]) as own:
            assert own.write(register) == 2
    raise SystemExit(0)
print(os.waitpid(child, 0)[1], store.write(register), store.check())
"""
    own = store_path == "on disk"
    assert run(program, tmp_path if own else store_path) == (0, "", f"0 {2 + own} []\n")


@pytest.mark.parametrize(("use", "printed"), [("write", "True\n"), ("read", "2\n")])
def test_a_fork_amid_a_change_or_a_reader_does_not_touch_them(tmp_path, run, use, printed):
    """LMDB would wait for the one for ever, and take the place in the table of readers from the other."""
    program = """
store = open_store(sys.argv[1])
store.write(register)
entered, leave, reading = threading.Event(), threading.Event(), None
if sys.argv[2] == "write":
    future = store.submit(lambda _: (entered.set(), leave.wait(30)))
    assert entered.wait(30)
else:
    reading = store.read()
    reader = reading.__enter__()
if not (child := os.fork()):
    if reading is not None:
        reading.__exit__(None, None, None)
    for _ in range(2):
        try:
            open_store(sys.argv[1])
        except Unavailable as error:
            assert "was in use when process" in str(error), error
        else:
            raise SystemExit("it opened")
    raise SystemExit(0)
assert os.waitpid(child, 0)[1] == 0
leave.set()
print(store._tables.environment.readers().count("\\n") if reading is not None else future.result(30)[1])
"""
    assert run(program, tmp_path, use) == (0, "", printed)


READS = """
store = open_store(sys.argv[1])
readers = [store.read() for _ in range(int(sys.argv[2]))]
for each in readers:
    each.__enter__()
tell_and_wait("reading")
"""


def test_killed_readers_keep_no_space(tmp_path, start):
    """Others may read in their place, and what changes free is used again, though nobody opens the store anew."""

    def change(transaction):
        transaction.put_document("large", 1, bytes(100_000))

    with open_store(tmp_path) as store:
        for number in (1024, 1):
            for _ in range(5):
                store.write(change)
            size = store.statistics().size
            other = start(READS, tmp_path, number, says="reading")
            other.kill()
            other.wait()
            with store.read() as reader:
                assert reader.number("reservation") == 0
        for _ in range(20):
            store.write(change)
        assert store.statistics().size <= size + 200_000


def test_a_lock_that_is_never_given_back_does_not_keep_a_process_alive(tmp_path, start, held):
    """Closed at the exit of the process, a store waits for a while at most; ten seconds, shortened here."""
    program = """
import atexit
from workloadmanager.bcdb.tables import _writer

_writer._EXIT_TIMEOUT = 0.1
store = open_store(sys.argv[1])
atexit.register(store.close)
tell_and_wait("open")
store.submit(register)
"""
    other = start(program, tmp_path, says="open")
    with open_store(tmp_path) as store, held(store):
        other.communicate("go on\n", timeout=30)
    assert other.returncode == 0


def test_what_the_disk_refuses_leaves_its_batch_alone(tmp_path, run):
    """A commit that fails is tried again one change at a time: only the one that is too large is refused."""
    program = """
import resource

def enlarge(transaction):
    transaction.append_history(1, b"large")
    transaction.put_document("large", 1, bytes(1_000_000))

store, heard, go = open_store(sys.argv[1]), [], threading.Event()
store.write(register)
store.listen(heard.append)
grown = (Path(sys.argv[1]) / "data.mdb").stat().st_size
unlimited = resource.getrlimit(resource.RLIMIT_FSIZE)
resource.setrlimit(resource.RLIMIT_FSIZE, (grown + 400_000, unlimited[1]))
futures = [store.submit(change) for change in (lambda _: go.wait(30), register, enlarge, register)]
go.set()
print([type(future.exception()).__name__ for future in futures], futures[2].exception())
resource.setrlimit(resource.RLIMIT_FSIZE, unlimited)
print(heard)
store.write(enlarge)
print(store.check(), store.statistics().reservations)
"""
    code, complaints, said = run(program, tmp_path)
    assert (code, complaints) == (0, "")  # without a log, the caller alone gets the error
    names, heard, rest = said.splitlines()
    assert names.startswith("['NoneType', 'NoneType', 'Unavailable', 'NoneType']")
    assert "the disk is full or fails; look at its free space" in names
    assert (heard, rest) == ("[]", "[] {1: 3}")


def test_what_is_written_to_a_closed_stderr_does_not_go_into_the_store(tmp_path, run):
    """The files of the store do not get the numbers of the standard files, where these are free."""
    program = """
os.closerange(0, 3)
with open_store(sys.argv[1]) as store:
    for number in range(3):
        os.write(number, b"a word that is meant for stderr" * 100)
    store.write(register)
    assert store.check() == []
os._exit(7)
"""
    assert run(program, tmp_path)[0] == 7
    assert b"a word that is meant for stderr" not in (tmp_path / "data.mdb").read_bytes()
    with open_store(tmp_path) as store:
        assert store.check() == []


def test_two_containers_on_one_volume_are_told_what_to_do(tmp_path):
    """The program of each is process 1, and LMDB tells processes apart by their number."""
    contained = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child", sys.executable, "-c"]
    if subprocess.run([*contained, ""], check=False, capture_output=True).returncode:
        pytest.skip("this system allows no namespaces")
    pipe = subprocess.PIPE
    with subprocess.Popen([*contained, BEGIN + HOLD, str(tmp_path)], stdin=pipe, stdout=pipe, text=True) as first:
        assert first.stdout.readline() == "open\n"
        reads = [*contained, BEGIN + "open_store(sys.argv[1]).statistics()", str(tmp_path)]
        second = subprocess.run(reads, check=False, capture_output=True, text=True)
        first.communicate("\n")
    assert "is open in another process with the same process number" in second.stderr
    assert "docker run --init" in second.stderr


def test_a_store_that_a_user_can_only_read_is_read_and_backed_up(tmp_path, run):
    """As on a disk that was mounted read-only after an error. Changes are refused."""
    with open_store(tmp_path / "store") as store:
        store.write(register)
    program = """
if os.geteuid() == 0:  # root writes wherever it wants to; what may be written is asked for the real user
    os.setresuid(65534, 0, 0)
with open_store(sys.argv[1], allow_read_only=True) as store:
    print(store.statistics().pending, store.check(), store.backup(sys.argv[2]).reservations)
    try:
        store.write(register)
    except Unavailable as error:
        print(error)
"""
    (tmp_path / "store").chmod(0o500)
    code, complaints, said = run(program, str(tmp_path / "store"), str(tmp_path / "copy"))
    (tmp_path / "store").chmod(0o700)
    assert (code, complaints, said.splitlines()[0]) == (0, "", "0 [] 1")
    assert "give it permission to read and write there" in said


def test_a_process_with_little_address_space_opens_a_store(tmp_path, run):
    """``ulimit -v`` limits it; the default size of a store is larger."""
    program = """
import resource
resource.setrlimit(resource.RLIMIT_AS, (4 * 2**30, -1))
for _ in range(2):
    with open_store(sys.argv[1]) as store:
        print(store.write(register), store.vitals().room.most >> 30)
"""
    assert run(program, str(tmp_path / "store")) == (0, "", "1 1\n2 1\n")


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have no locks of a descriptor")
def test_a_reader_keeps_its_pages_after_its_process_has_copied_the_folder(start, tmp_path):
    writer = """
with open_store(sys.argv[1]) as store:
    for _ in range(20):
        store.write(register)
    print(store.vitals().room.readers)
"""
    with open_store(tmp_path / "store") as store:
        store.write(register)
        with store.read() as reader:
            readers = int(start(writer, tmp_path / "store").stdout.readline())
            shutil.copytree(tmp_path / "store", tmp_path / "copy")
            assert int(start(writer, tmp_path / "store").stdout.readline()) == readers
            assert reader.get(1).body == b"body"
        assert store.write(register) == 42
    open_store(tmp_path / "store").close()  # its own locks are not in its way
