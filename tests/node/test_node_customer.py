"""A customer at her own computer: she orders, connects, looks at the page and reads the output, with commands alone."""

import re
import subprocess
import sys

import pytest
from support.machines.forks import COMMAND
from support.machines.real_node import IMAGE

pytestmark = pytest.mark.node
ON_A_TERMINAL = (sys.executable, "-c", "import pty, sys; pty.spawn(sys.argv[1:])")
PROGRAM = r"""sh -c 'printf "\033[2Jopen\n"; echo fresh bread > index.html; exec httpd -f -p 80'"""


@pytest.fixture
def here(grid, ctrl_c):  # noqa: ARG001
    """Two real nodes, and the key of alice, in a folder where she types commands."""
    found = grid(2)
    found.wait_for_offers()
    found.give_laptop_to_alice()
    found.laptop.environment["http_proxy"] = "http://127.0.0.1:9"  # no page may go through it
    return found


@pytest.mark.long
def test_a_reservation_from_the_command_line_answers_to_its_customer(here):
    def typed(argv):
        return here.laptop.run(*COMMAND, *argv.split())

    containers = " ".join(f"--container {IMAGE} --node {node.node_id}" for node in here.nodes)
    assert "wg-quick up" in typed(f"reservation new shop.yaml --customer alice.3bot --yes {containers}")
    order = here.laptop.home / "shop.yaml"
    order.write_text(order.read_text().replace("entrypoint: ''", f"entrypoint: {PROGRAM!r}".replace("\\'", "''")))
    register = (*COMMAND, "reservation", "register", order, "--sign-with", "./alice.seed", "--wait")
    with here.laptop.start(*register, stdout=subprocess.PIPE, text=True) as waiting:
        assert "keeps them for 14 days. Port 25 is closed" in waiting.stdout.readline()
        assert "waits for frank.3bot to confirm payment" in waiting.stdout.readline()
        here.world.sign(here.world.call("reservation_get", reservation_id=1), "farmer", here.world.frank)
        out = waiting.stdout.read()
    connect = re.search("sudo (wg-quick up .*)", out)[1].split()
    pages = re.findall(r"http://[0-9.]+", out)
    with pytest.raises(AssertionError, match=re.escape(f"sudo {' '.join(connect)}")):
        typed("logs 1-1")
    here.laptop.run(*connect)
    try:
        assert [here.laptop.fetch(page) for page in pages] == ["fresh bread"] * 2
        assert typed("logs 1-2 --tail 1") == "\x1b[2Jopen"
        assert r"\x1b[2Jopen" in here.laptop.run(*ON_A_TERMINAL, *COMMAND, "logs", "1-1")
        with here.laptop.start(*COMMAND, "logs", "1-1", "--follow", stdout=subprocess.PIPE) as follower:
            assert follower.stdout.readline() == b"\x1b[2Jopen\n"
            follower.interrupt()
        assert follower.returncode == 130
        assert "wg-quick" not in typed("reservation get 1")
    finally:
        here.laptop.run("wg-quick", "down", connect[-1])
