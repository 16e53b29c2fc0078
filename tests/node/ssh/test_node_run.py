"""`run` before the first start of an app, at a real node."""

import json
import os
import shlex
import subprocess

import pytest
from support.machines.forks import COMMAND, type_command
from support.machines.images import busybox
from support.waiting import TIMEOUT, until

pytestmark = pytest.mark.node

SERVER = "test -e /data/key && test -e /files/settings && test -e /seed/name && exec httpd -f"
PODMAN_TIMEOUT = 20  # seconds for which podman 4.3 waits for the cleanup of a container
INIT = """#!/bin/sh
test $$ = 1 || { echo "can only run as pid 1" >&2; exit 100; }
exec "$@"
"""


class Customer:
    """Alice, who has ordered an app that cannot start before a command has written its files."""

    def __init__(self, here):
        self.here = here

    def type(self, line, status=0):
        verb, *argv = shlex.split(line)
        found, printed = type_command(self.here.laptop, [verb, "--key", "./alice.seed", *argv], 3 * TIMEOUT)
        assert found == status, printed
        return printed

    def start(self, *argv, **streams):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return self.here.laptop.start(*COMMAND, "run", "--key", "./alice.seed", *argv, **pipes | streams)


@pytest.fixture(scope="module")
def alice(shared_grid):
    here = shared_grid()
    here.give_laptop_to_alice()
    here.wait_for_offers()
    manager = here.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(here.farm).id, farmer_tid=here.world.alice.tid)
    home = here.laptop.home
    (home / "seed").mkdir()
    (home / "seed/name").write_text("choir\n")
    image = here.container(here.nodes[0])["flist"].removeprefix("docker://")
    server = {"image": image, "entrypoint": ["sh", "-c"], "command": [SERVER], "mem_limit": "64m", "cpus": 0.1}
    server |= {"volumes": ["data:/data", "./files:/files", "./seed:/seed"], "stop_grace_period": "1s"}
    server["environment"] = {"A": "file", "B": "file"}
    project = {"name": "chat", "services": {"server": server}, "volumes": {"data": {}}}
    (home / "compose.yaml").write_text(json.dumps(project))
    customer = Customer(here)
    customer.type(f"up --no-start --yes --no-access --timeout {2 * TIMEOUT}")
    return customer


def test_a_command_writes_the_files_that_an_app_needs_for_its_first_start(alice):
    alice.type("run --rm server 'echo secret > /data/key; cat /seed/name > /files/settings'")
    assert json.loads(alice.type("ps --json"))["services"][0]["state"] == "stopped"
    alice.type(f"start --yes --timeout {TIMEOUT}")
    assert alice.type("exec server cat /data/key /files/settings").split() == ["secret", "choir"]
    alice.type(f"stop --yes --timeout {TIMEOUT}")


def test_a_command_in_a_stopped_service_is_process_1_with_its_own_streams_and_settings(alice):
    script = "echo $$ $(id -u) $PWD $A $B >&2; cat; exit 7"
    data = os.urandom(2**22)
    with alice.start("-u", "baker", "-w", "/etc", "-e", "B=typed", "server", script) as process:
        out, err = process.communicate(data, 2 * TIMEOUT)
    assert (err, process.returncode, out == data) == (b"1 1000 /etc file typed\n", 7, True)
    assert "typed" not in alice.type("logs server")


@pytest.mark.long
def test_a_missing_program_has_the_exit_status_of_a_shell_and_fails_no_service(alice):
    assert "nothing" in alice.type("run --entrypoint nothing server", 127)
    until(lambda: json.loads(alice.type("ps --json"))["services"][0]["state"] == "stopped", "the end of the hold")


@pytest.mark.long
def test_such_a_command_does_not_wait_for_a_timeout_of_podman_after_its_end(alice):
    with alice.start("server", "echo done") as process:
        assert process.stdout.readline() == b"done\n"
        assert process.wait(PODMAN_TIMEOUT - 1) == 0


@pytest.mark.long
def test_such_a_command_gets_a_terminal(alice):
    ours, theirs = os.openpty()
    with os.fdopen(ours, "rb", buffering=0) as screen, os.fdopen(theirs, "rb", buffering=0) as terminal:
        with alice.start("server", "test -t 0 && echo terminal of $$", stdin=terminal, stdout=terminal) as process:
            assert process.wait(2 * TIMEOUT) == 0
        assert b"terminal of 1" in screen.read(1000)


@pytest.mark.long
def test_such_a_command_is_told_when_its_customer_leaves(alice):
    with alice.start("server", "trap 'echo hung up > /data/end; exit' HUP; echo begun; sleep 999 & wait") as process:
        assert process.stdout.readline() == b"begun\n"
        process.kill()
    look = ["run", "--key", "./alice.seed", "server", "cat /data/end"]
    until(lambda: type_command(alice.here.laptop, look, TIMEOUT) == (0, "hung up\n"), "the end of the command")


@pytest.mark.long
def test_she_hears_of_two_ways_that_work_if_an_init_refuses_her_command_beside_its_program(alice):
    alice.here.registry.push("example/init:1", busybox({"/init": INIT}, Entrypoint=["/init"]))
    web = {"image": "example/init:1", "mem_limit": "64m", "cpus": 0.1}
    (alice.here.laptop.home / "init.yaml").write_text(json.dumps({"name": "films", "services": {"web": web}}))
    alice.type(f"up init.yaml --yes --no-access --timeout {2 * TIMEOUT}")
    assert "Stop the service first, or go past /init with --entrypoint" in alice.type("run films/web true", 100)
    assert alice.type("run --entrypoint sh films/web -- -c 'exit 100'", 100) == ""
    alice.type(f"stop films --yes --timeout {TIMEOUT}")
    assert alice.type("run films/web -- sh -c 'echo $$; exit 100'", 100) == "1\n"
