"""Whole programs under gevent. ``make gevent`` also runs the ordinary tests of calls and protocols under it."""

import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from importlib.metadata import version
from pathlib import Path

import httpx
import pytest
from support.waiting import TIMEOUT

import workloadmanager

pytestmark = pytest.mark.process

PATCH = "from gevent import monkey; monkey.patch_all()"
OLD_QUEUES = (  # what gevent puts in their place before 25.4
    "import queue, gevent.queue; "
    "monkey.patch_queue = lambda: monkey.patch_module(queue, gevent.queue, ['SimpleQueue']); "
    "gevent.queue.SimpleQueue = queue._PySimpleQueue"
)
APP = """
from workloadmanager import package, signing
from workloadmanager.errors import Unavailable

package.workloadmanager.start({path!r})

def app(request, start_response):
    try:
        manager = package.workloadmanager.start()
        manager.phonebook.add(name=request["QUERY_STRING"], public_key=signing.Key.generate().public_key)
        answer = manager.users_get(name=request["QUERY_STRING"]).name
    except Unavailable as error:
        answer = str(error)
    start_response("200 OK", [])
    return [answer.encode()]
"""


@pytest.fixture(params=["disk", "postgres"])
def path(request, tmp_path):
    return request.getfixturevalue("new_database")() if request.param == "postgres" else str(tmp_path / "store")


def run(code, *arguments):
    """Run a program that has to end without a complaint, and return what it prints."""
    command = [sys.executable, "-W", "ignore", "-c", code, *arguments]
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT, check=False)
    complaints = [line for line in done.stderr.splitlines() if not line.startswith("fsync is off")]  # in these tests
    assert (done.returncode, complaints) == (0, [])
    return done.stdout


@contextmanager
def run_gunicorn(folder, code, *options):
    """Serve an app with gevent workers, and yield a function that sends it a query."""
    (folder / "site_app.py").write_text(code)
    with socket.create_server(("127.0.0.1", 0)) as listener, httpx.Client(timeout=TIMEOUT, trust_env=False) as client:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}/"
        command = [sys.executable, "-m", "gunicorn", "-k", "gevent", "-b", f"fd://{listener.fileno()}", *options]
        surroundings = {"cwd": folder, "env": {"HOME": str(folder)}, "pass_fds": [listener.fileno()]}
        with subprocess.Popen([*command, "site_app:app"], stderr=subprocess.PIPE, text=True, **surroundings) as server:
            try:
                yield lambda query: client.get(f"{url}?{query}", headers={"connection": "close"}).text
            finally:
                server.terminate()
                log = server.communicate(timeout=TIMEOUT)[1]
    assert (server.returncode, "Traceback" in log, "SIGKILL" in log) == (0, False, False), log


@pytest.mark.parametrize(("first_line", "options"), [("", []), (PATCH, ["--preload"])], ids=["plain", "preloaded"])
def test_the_gevent_workers_of_gunicorn_share_a_store(tmp_path, path, first_line, options):
    names = [f"visitor{number}" for number in range(20)]
    code = first_line + APP.format(path=path)
    with run_gunicorn(tmp_path, code, "--workers", "2", *options) as ask, ThreadPoolExecutor(10) as visitors:
        assert list(visitors.map(ask, names)) == names
    with workloadmanager.start(path, packages=None) as manager:
        assert {user.name for user in manager.phonebook.list()} == set(names)


def test_a_worker_that_patches_after_the_preload_is_told_the_line_that_works(tmp_path):
    with run_gunicorn(tmp_path, APP.format(path=str(tmp_path / "store")), "--preload") as ask:
        assert ask("visitor").endswith(f"with: {PATCH}")


@pytest.mark.parametrize(
    ("before", "step", "words"),
    [
        (
            "wm = workloadmanager.start(':memory:'); monkey.patch_all()",
            "wm.reservation_list()",
            "after workloadmanager",
        ),
        ("monkey.patch_all(queue=False)", "workloadmanager.start(':memory:')", "both threads and queues"),
        pytest.param(
            "monkey.patch_all(thread=False)",
            "workloadmanager.start(':memory:')",
            "both threads and queues",
            marks=pytest.mark.skipif(version("gevent").startswith("24."), reason="with this gevent, the patch works"),
        ),
    ],
)
def test_a_patch_with_which_calls_would_hang_is_refused(before, step, words):
    code = f"""
import os, workloadmanager.errors
from gevent import monkey
{before}
try:
    {step}
except workloadmanager.errors.Unavailable as error:
    print(error, flush=True)
os._exit(0)  # if threads ran before the patch, gevent itself can deadlock at the exit
"""
    assert words in subprocess.check_output([sys.executable, "-c", code], text=True, timeout=TIMEOUT)


def test_the_host_sees_none_of_our_event_loops_and_can_run_its_own():
    code = f"""{PATCH}
import asyncio, workloadmanager

async def serve_and_ask():
    task = asyncio.current_task()
    manager = workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0", packages=None)
    async with workloadmanager.connect(manager.addresses[0]) as client:
        print((await client.acall("reservation_list")).reservations, asyncio.current_task() is task)

asyncio.run(serve_and_ask())
asyncio.run(serve_and_ask())
"""
    assert run(code) == "[] True\n[] True\n"


def test_the_greenlets_that_a_forked_child_inherits_do_nothing(path, tmp_path):
    """They would repeat the waiting change, take the parent's clients, and close its socket and its database."""
    code = f"""{PATCH}
import os, sys, workloadmanager

manager = workloadmanager.package.workloadmanager.start(sys.argv[1], gedis="unix://" + sys.argv[2])
manager.subscribe(print)
client = workloadmanager.connect(manager.addresses[0])
client.workloads_list(node_id="north", wait=0.01)
waiting = manager.store.submit(lambda transaction: transaction.next_number("forks"))
if os.fork() == 0:
    workloadmanager.package.workloadmanager.start().reservation_list()
    client.workloads_list(node_id="north", wait=0.6)
    sys.exit()
print(os.waitpid(-1, 0)[1], waiting.result(), manager.store.write(lambda transaction: transaction.number("forks")))
print(workloadmanager.connect(manager.addresses[0]).health().ready)
"""
    assert run(code, path, str(tmp_path / "socket")) == "0 1 1\nTrue\n"


def test_greenlets_that_are_killed_in_a_read_cost_the_database_no_connections(new_database):
    code = f"""{PATCH}
import gevent, sys, workloadmanager

with workloadmanager.start(sys.argv[1], packages=None) as manager:
    for _ in range(40):
        reader = gevent.spawn(manager.phonebook.list)
        gevent.sleep(0)
        reader.kill()
        assert manager.phonebook.list() == []
"""
    run(code, new_database())


def test_a_client_works_if_gevent_has_patched_all_but_threads_and_queues():
    code = """
from gevent import monkey; monkey.patch_all(thread=False, queue=False)
import workloadmanager
with workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0") as wm:
    print(workloadmanager.connect(wm.addresses[0]).reservation_list().reservations)
"""
    assert subprocess.check_output([sys.executable, "-c", code], text=True, timeout=TIMEOUT) == "[]\n"


@pytest.mark.parametrize(
    "patch",
    [
        "monkey.patch_all(select=False)",
        pytest.param("monkey.patch_all(aggressive=False)", marks=pytest.mark.long),
        f"{OLD_QUEUES}; monkey.patch_all(thread=False, select=False)",
    ],
    ids=["without select", "not aggressive", "without threads"],
)
def test_a_host_with_a_partial_patch_serves_its_clients(patch):
    code = f"""
from gevent import monkey; {patch}
import workloadmanager
with workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0", packages=None) as wm:
    print(workloadmanager.connect(wm.addresses[0]).reservation_list().reservations)
"""
    assert run(code) == "[]\n"


def test_a_thousand_timeouts_and_kills_of_readers_and_writers_leave_the_pool_whole(new_database):
    program = (Path(__file__).parent / "programs" / "interrupted_greenlets.py").read_text()
    assert run(f"{PATCH}\n{program}", new_database()) == "1000 interruptions, 16 readers at once\n"
