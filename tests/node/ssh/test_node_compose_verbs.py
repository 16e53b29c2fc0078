"""The verbs of Compose for a whole app at a real node, as its customer types them."""

import json
import re
import shlex
import signal
import subprocess
from uuid import uuid4

import pytest
from support.machines.forks import COMMAND
from support.waiting import TIMEOUT

pytestmark = [pytest.mark.node, pytest.mark.long]


def describe_service(here, name, address, **options):
    """A container that writes a line, and the beginning of another."""
    script = f"echo {name} is up; printf waiting; exec httpd -f -p 80"
    options = {"name": name, "millicores": 100, **options}
    return here.container(here.nodes[0], address, entrypoint=f"sh -c '{script}'", options=options)


@pytest.fixture(scope="module")
def here(shared_grid):
    grid = shared_grid()
    grid.give_laptop_to_alice()
    return grid


@pytest.mark.usefixtures("ctrl_c")
def test_a_customer_lists_reads_enters_and_restarts_a_whole_app(here):
    containers = [describe_service(here, "web", "10.10.1.2"), describe_service(here, "db", "10.10.1.3")]
    here.wait(here.order(networks=[here.network(here.nodes[0])], containers=containers))

    def start(verb, *argv):
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return here.laptop.start(*COMMAND, verb, "--key", "./alice.seed", *argv, text=True, **pipes)

    def run(*argv):
        with start(*argv) as process:
            out, err = process.communicate(timeout=2 * TIMEOUT)
        assert (process.returncode, err) == (0, "")
        return out

    listed = json.loads(run("ps", "1", "--json"))["services"]
    assert [(service["name"], service["state"]) for service in listed] == [("web", "running"), ("db", "running")]
    assert run("logs", "1").splitlines() == ["web | web is up", "web | waiting", "db  | db is up", "db  | waiting"]
    assert run("exec", "1/db", "sh", "-c", "echo $0", "--user") == "--user\n"

    with start("logs", "1", "-f") as follower:
        try:
            assert {follower.stdout.readline() for _ in containers} == {"web | web is up\n", "db  | db is up\n"}
            assert run("restart", "1") == "web runs again.\ndb runs again.\n"
            assert "web is up" in follower.stdout.readline()
            assert "db is up" in follower.stdout.readline()
        finally:
            follower.send_signal(signal.SIGINT)
        assert (follower.communicate(timeout=TIMEOUT)[1], follower.returncode) == ("", 130)


class Customer:
    """Alice, with an app that she has deployed from a Compose file."""

    def __init__(self, here):
        self.here = here

    def start(self, line):
        verb, *argv = shlex.split(line)
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        return self.here.laptop.start(*COMMAND, "-p", "blog", verb, "--key", "./alice.seed", *argv, text=True, **pipes)

    def run(self, line, stdin=""):
        with self.start(line) as process:
            out, err = process.communicate(stdin, timeout=2 * TIMEOUT)
        assert process.returncode == 0, out + err
        return out

    def up(self, options):
        image = self.here.container(self.here.nodes[0])["flist"].removeprefix("docker://")
        web = {"image": image, "entrypoint": "sh -c 'echo one; exec httpd -f'", "volumes": ["data:/data"]}
        web |= {"mem_limit": "64m", "cpus": 0.1, "stop_grace_period": "1s"}
        text = json.dumps({"services": {"web": web}, "volumes": {"data": {}}})
        self.run(f"up - --yes --no-access --volume-size data=1GiB --timeout {TIMEOUT} {options}", text)


@pytest.fixture(scope="module")
def alice(here):
    here.wait_for_offers()
    manager = here.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(here.farm).id, farmer_tid=here.world.alice.tid)
    customer = Customer(here)
    customer.up("-d")
    return customer


def test_exec_and_run_take_a_folder_and_variables_which_no_process_list_shows(alice):
    secret = f' "{uuid4()}" = #ü '
    with alice.start(f"""exec -it -w /data -e 'A={secret}' web sh -c 'echo "$PWD:$A"; cat'""") as process:
        assert process.stdout.readline() == f"/data:{secret}\n"
        listed = subprocess.check_output(["ps", "-eww", "-o", "args"], text=True, errors="replace").splitlines()
        assert any("--workdir=/data" in line for line in listed)
        assert [line for line in listed if secret[:30] in line and "alice.seed" not in line] == []
        assert process.communicate("typed", TIMEOUT)[0] == "typed"
    assert alice.run("run --rm -e A=b -w /data --entrypoint env web sh -c 'echo $A $PWD'") == "b /data\n"


def test_top_and_stats_show_the_processes_of_a_service_and_what_they_use(alice):
    processes = json.loads(alice.run("top --json"))["services"]["web"]
    assert [(each["pid"], each["uid"], each["command"]) for each in processes] == [(1, 0, "httpd -f")]
    assert re.search("web .* of 1 .* of 64 MiB .*/data", alice.run("stats --no-stream"))
    with alice.start("stats") as process:
        try:
            assert [process.stdout.readline()[:3] for _ in range(5)].count("web") == 2
        finally:
            process.terminate()


def test_logs_have_times_and_begin_at_one(alice):
    alice.run("exec web sh -c 'echo two > /proc/1/fd/1'")
    (_, first), (time, second) = map(str.split, alice.run("logs web -t --tail=all").splitlines())
    assert (first, second) == ("one", "two")
    assert alice.run(f"logs web --since {time}") == "two\n"


def test_force_recreate_gives_a_fresh_container_with_the_same_volume(alice):
    alice.run("exec web touch /mark /data/mark")
    alice.up("--force-recreate")
    assert alice.run("exec web sh -c 'ls /mark /data/mark; true'") == "/data/mark\n"
