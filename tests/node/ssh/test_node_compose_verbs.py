"""The verbs of Compose for a whole app at a real node, as its customer types them."""

import json
import signal
import subprocess

import pytest
from support.machines.nodes import COMMAND
from support.waiting import TIMEOUT

pytestmark = pytest.mark.node


def describe_service(here, name, address, **options):
    """A container that writes a line, and the beginning of another."""
    script = f"echo {name} is up; printf waiting; exec httpd -f -p 80"
    options = {"name": name, "millicores": 100, **options}
    return here.container(here.nodes[0], address, entrypoint=f"sh -c '{script}'", options=options)


@pytest.mark.usefixtures("ctrl_c")
def test_a_customer_lists_reads_enters_and_restarts_a_whole_app(shared_grid):
    here = shared_grid()
    here.give_laptop_to_alice()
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
