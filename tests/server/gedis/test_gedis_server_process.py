"""Whole processes: what is imported when, what a fork leaves, and how a process with a server ends."""

import subprocess
import sys
import textwrap

import pytest
from support.programs import STRICT_PYTHON

pytestmark = pytest.mark.process


def run(code, *arguments):
    """Run a program in an interpreter of its own, in which a warning is an error."""
    command = [*STRICT_PYTHON, "-c", textwrap.dedent(code), *map(str, arguments)]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)


def test_what_serves_is_needed_by_those_who_serve_alone():
    """A start without a server imports nothing of it; one with a server says what to install."""
    done = run(
        """
        import sys, workloadmanager
        from workloadmanager.errors import InputError
        with workloadmanager.start(":memory:") as manager:
            assert manager.addresses == ()
        serving = [f"workloadmanager.server.{name}" for name in ("_server", "_listen", "gedis", "http")]
        print([name for name in ("uvloop", "redis", *serving) if name in sys.modules])
        sys.modules["uvloop"] = None
        try:
            workloadmanager.start("/no/such/place", gedis="tcp://127.0.0.1:0")
        except InputError as error:
            print(error)
        """
    )
    libraries = "'dnspython>=2.9.2' 'h11>=0.16' 'jinja2>=3.1.6' 'starlette>=1.11.2' 'uvicorn>=0.59.1' 'uvloop>=0.24'"
    advice = f"a server needs uvloop, which is not installed: {sys.executable} -m pip install {libraries}"
    assert (done.stdout.splitlines(), done.stderr) == (["[]", advice], "")


START = """
import http.client, os, socket, sys, workloadmanager
PING = b"*1\\r\\n$4\\r\\nPING\\r\\n"

def pong(client):
    client.sendall(PING)
    return client.recv(100) == b"+PONG\\r\\n"

def ready():
    web.request("GET", "/ready")
    with web.getresponse() as reply:
        return reply.read() != b"" and reply.status == 200

places = ["tcp://127.0.0.1:0", "unix://" + sys.argv[1]]
manager = workloadmanager.start(":memory:", gedis=places, http="127.0.0.1:0")
place, _, page = manager.addresses
host, _, port = place.removeprefix("tcp://").rpartition(":")
client = socket.create_connection((host, int(port)))
web = http.client.HTTPConnection(page.removeprefix("http://"))
assert pong(client) and ready()
"""


@pytest.mark.long
@pytest.mark.parametrize("ending", ["manager.stop()", "", "sys.exit(0)"], ids=["stopped", "forgotten", "left by exit"])
def test_a_process_with_a_server_ends_by_itself_and_without_noise(ending, tmp_path):
    """Also with connections that are open; the file of its socket is removed."""
    done = run(f"{START}\nwith client:\n    web.close()\n    {ending or 'pass'}", tmp_path / "s")
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert not (tmp_path / "s").exists()


FORK = """
import warnings
warnings.filterwarnings("ignore", "This process .* is multi-threaded")  # which is the case to test
go_read, go_write = os.pipe()
child = os.fork()
if child == 0:
    os.close(go_write)
    os.read(go_read, 1)     # until the parent is through
    assert manager.addresses == ()
    manager.stop()
    assert os.path.exists(sys.argv[1])
    client.close(), web.close()
    with workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0") as own:
        host, _, port = own.addresses[0].removeprefix("tcp://").rpartition(":")
        with socket.create_connection((host, int(port))) as own_client:
            assert pong(own_client)
    sys.exit(7)
assert pong(client) and ready()
for _ in range(3):
    with socket.create_connection((host, int(port))) as after:
        assert pong(after)
manager.stop()
assert client.recv(100) == web.sock.recv(100) == b""
client.close(), web.close()
with workloadmanager.start(":memory:", gedis=[place, places[1]], http=page) as again:
    assert again.addresses == (place, places[1], page)
    os.write(go_write, b"1")
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 7
    assert os.path.exists(sys.argv[1])
"""


def test_a_forked_child_neither_serves_nor_keeps_its_parents_connections(tmp_path):
    """Clients of the parent see its end, and its ports are free; the child may serve by itself, and ends in order."""
    done = run(START + FORK, tmp_path / "s")
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
