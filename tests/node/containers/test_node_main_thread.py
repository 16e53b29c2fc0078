"""A program whose main thread has called ``pthread_exit`` runs on in its other threads."""

import json
import subprocess
import sys
import tarfile

import pytest
from support.machines.node_grids import application
from support.machines.real_node import pool_of
from support.machines.repositories import LOGIN, RestServer
from support.waiting import until

from workloadmanager.node.system._proc import is_alive, lacks_main_thread

WAITER = """
import ctypes, sys, threading
threading.Thread(target=sys.stdin.read).start()
ctypes.CDLL(None).pthread_exit(0)
"""
SERVER = """#!/usr/bin/python3
import ctypes, http.server, threading
server = http.server.HTTPServer(("", 8000), http.server.SimpleHTTPRequestHandler)
threading.Thread(target=server.serve_forever).start()
ctypes.CDLL(None).pthread_exit(0)
"""
COMPOSE = """\
name: choir
services:
  web: {image: "example/threads:1", stop_signal: SIGKILL, volumes: ["files:/data"]}
  client: {image: "busybox:1", command: sleep 9999, init: true}
volumes: {files: }
"""


def find_process(node):
    return node.run("pgrep", "--exact", "threads")


@pytest.mark.process
def test_a_process_is_alive_until_its_last_thread_has_ended():
    with subprocess.Popen([sys.executable, "-c", WAITER], stdin=subprocess.PIPE) as process:
        until(lambda: lacks_main_thread(process.pid), "the end of its main thread")
        assert is_alive(process.pid)
        process.stdin.close()
        until(lambda: not is_alive(process.pid), "its end")


@pytest.mark.node
@pytest.mark.long
def test_such_a_service_runs_and_is_backed_up_and_exported_also_by_the_next_agent(grid):
    here = grid(0)
    node = here.add_node("--trial-time", "1", sizes=pool_of("1GiB")).start_agent()
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    alice = here.type_as_alice
    image = application("guestbook").but({"/app/threads": SERVER}, Entrypoint=["/app/threads"], Healthcheck={})
    here.registry.push("example/threads:1", image)
    here.registry.push("restic/restic:0.18.1", application("restic"))
    here.laptop.environment |= LOGIN
    compose = here.laptop.home / "compose.yaml"
    compose.write_text(COMPOSE)
    alice(f"up --yes --backup {RestServer(here.add_host(9)).url('bucket')}")
    process = find_process(node)

    node.restart_agent()
    until(lambda: "/app/threads" in here.try_as_alice("top")[1], "its process")
    assert "threads" in alice("exec client -- wget -q -O - web:8000")
    alice("backup now")
    alice("workload export choir/web /app app.tar")
    with tarfile.open(here.laptop.home / "app.tar") as archive:
        assert "./threads" in archive.getnames()
    (web,) = [each for each in json.loads(alice("ps --json"))["services"] if each["name"] == "web"]
    assert web["state"] == "running"
    assert find_process(node) == process

    assert "init: true" in alice("exec web -- true", 1)
    compose.write_text(COMPOSE.replace("stop_signal", "init: true, stop_signal"))
    alice("up --yes")
    alice("exec web -- true")
