"""Whole processes: they end by themselves, without noise, and two of them share a folder."""

import subprocess
import sys
from importlib.metadata import version

import pytest
from support.programs import STRICT_PYTHON

import workloadmanager

pytestmark = pytest.mark.process

KEY = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"


def run(code, *arguments):
    """Run a program in an interpreter of its own, in which a warning is an error."""
    command = [*STRICT_PYTHON, "-c", code, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


@pytest.mark.parametrize(
    "code",
    [
        "import workloadmanager as w; wm = w.start(path=':memory:'); print(wm.reservation_list()); wm.stop()",
        "import workloadmanager as w; print(w.start(path=':memory:').reservation_list())",
        "import workloadmanager as w; w.start(path=sys.argv[1]); print(w.start(path=':memory:').reservation_list())",
        "import workloadmanager as w; wm = w.start(path=sys.argv[1]); print(wm.reservation_list()); sys.exit(0)",
        "import pykka; from workloadmanager import start; print(start(sys.argv[1]).reservation_list()); "
        "pykka.ActorRegistry.stop_all()",
    ],
    ids=["stopped", "forgotten", "two forgotten", "left by exit", "all actors stopped"],
)
def test_a_process_ends_by_itself_and_without_noise(code, tmp_path):
    """Whether or not somebody stopped what was started."""
    done = run(f"import sys; {code}", str(tmp_path / "store"))
    assert (done.returncode, done.stderr) == (0, "")
    assert "reservation" in done.stdout.lower()


def test_a_process_that_fails_shows_its_own_error_only(tmp_path):
    """The traceback of the program, and nothing behind it."""
    done = run("import sys, workloadmanager as w; w.start(sys.argv[1]); raise ValueError('mine')", str(tmp_path / "s"))
    assert done.returncode == 1
    assert done.stderr.splitlines()[-1] == "ValueError: mine"


def test_what_a_forgotten_process_wrote_is_there(tmp_path):
    """An answer that came was durable."""
    code = f"import sys, workloadmanager as w; w.start(sys.argv[1]).phonebook.add(name='jane', public_key='{KEY}')"
    assert run(code, str(tmp_path / "store")).returncode == 0
    with workloadmanager.start(tmp_path / "store", packages=None) as manager:
        assert manager.phonebook.find("jane").id == 1


def test_two_processes_on_one_folder_lose_nothing(tmp_path):
    """Both write at once; every user is there, each under an id of its own."""
    code = f"""
import sys, workloadmanager as w
with w.start(sys.argv[1]) as manager:
    print("ready", flush=True)
    sys.stdin.readline()
    for number in range(20):
        manager.phonebook.add(name=f"{{sys.argv[2]}} {{number}}", public_key="{KEY}")
"""
    processes = [
        subprocess.Popen(
            [*STRICT_PYTHON, "-c", code, str(tmp_path / "store"), name],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        for name in ("one", "two")
    ]
    for process in processes:
        assert process.stdout is not None
        assert process.stdout.readline() == "ready\n"
    assert [process.communicate("go\n", timeout=60)[1] for process in processes] == ["", ""]
    with workloadmanager.start(tmp_path / "store", packages=None) as manager:
        assert [user.id for user in manager.phonebook.list()] == list(range(1, 41))
        assert manager.store.check() == []


def test_the_module_has_a_version_and_runs_as_the_command():
    command = [sys.executable, "-m", "workloadmanager", "--version"]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    assert workloadmanager.__version__ == version("workloadmanager")
    assert done.stdout == f"workloadmanager {workloadmanager.__version__}\n"


def test_two_gib_of_address_space_are_enough(tmp_path):
    code = """
import resource, sys, workloadmanager
resource.setrlimit(resource.RLIMIT_AS, (2 * 1024**3, 2 * 1024**3))
with workloadmanager.start(sys.argv[1]) as manager:
    for actor_ref in list(manager.actors.values())[:11]:
        actor_ref.proxy().actor_urn.get()
    print(manager.reservation_list().reservations, manager.health().ready)
"""
    done = run(code, str(tmp_path / "store"))
    assert (done.stdout, done.stderr) == ("[] True\n", "")


FORKING = """
import os, sys, threading, warnings
import pykka
from workloadmanager import package
from workloadmanager.errors import Conflict

warnings.filterwarnings("ignore", ".*fork", DeprecationWarning)

def in_child(function):
    if not os.fork():
        function()
        sys.exit(0)
    assert os.wait()[1] == 0
"""


@pytest.mark.parametrize("backend", ["lmdb", "postgres"])
def test_a_start_after_a_fork_uses_the_store_and_the_settings_of_the_parent(backend, request, tmp_path, monkeypatch):
    """As a worker of ``gunicorn --preload`` does. The child's end leaves the parent running."""
    code = f"""
parent = package.workloadmanager.start(sys.argv[1], clock=lambda: 1234)
parent.phonebook.add(name="jane", public_key="{KEY}")

def work():
    assert not parent.running
    os.mkdir("elsewhere")
    os.chdir("elsewhere")
    child = package.workloadmanager.start()
    assert package.workloadmanager.start() is child
    assert pykka.ActorRegistry.get_by_class_name("ReservationList") == [child.actors["reservation_list"]]
    child.farms_register(farm=dict(name="valley", threebot_id=1))
    child.directory.add_node(node_id="north", farm_id=1)
    pykka.ActorRegistry.stop_all()

in_child(work)
parent.phonebook.add(name="john", public_key="{KEY}")
print(parent.running, parent.nodes_get(node_id="north").created)
"""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    path = "store"
    if backend == "postgres":
        path = request.getfixturevalue("new_database")()
    done = run(FORKING + code, path)
    assert done.stdout == "True 1234\n", done.stderr


def test_a_forked_process_leaves_the_server_to_its_parent(tmp_path):
    code = """
parent = package.workloadmanager.start(sys.argv[1], gedis="tcp://127.0.0.1:0")
in_child(lambda: print(package.workloadmanager.start().addresses))
print(parent.health().ready)
"""
    done = run(FORKING + code, str(tmp_path / "store"))
    assert done.stdout == "()\nTrue\n", done.stderr


def test_a_forked_process_learns_that_it_cannot_share_a_store_in_memory():
    code = """
def work():
    try:
        package.workloadmanager.start()
    except Conflict as error:
        print(error, package.workloadmanager.start(":memory:").running)

package.workloadmanager.start(":memory:")
in_child(work)
"""
    done = run(FORKING + code)
    assert done.stdout.endswith('or call start(":memory:") for an empty store True\n'), done.stderr


def test_a_fork_waits_for_a_read_in_the_background(tmp_path):
    """Otherwise the child could not open the store."""
    code = """
parent = package.workloadmanager.start(sys.argv[1])
reading = threading.Event()
forking = threading.Event()

def read():
    with parent.store.read():
        reading.set()
        forking.wait()

threading.Thread(target=read).start()
reading.wait()
os.register_at_fork(before=forking.set)
in_child(lambda: print(package.workloadmanager.start().reservation_list().reservations))
"""
    done = run(FORKING + code, str(tmp_path / "store"))
    assert (done.stdout, done.stderr) == ("[]\n", "")


def test_the_eleven_calls_load_at_most_34_000_lines(repository):
    done = run((repository / "tests/host/eleven_calls.py").read_text("utf-8"), str(repository / "tests"))
    assert done.stderr == ""
    assert int(done.stdout) <= 34_000
