"""The output of containers, as their customers read it in their own network."""

import re
import subprocess

import pytest
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

LINES = 12_000
"""With a thousand bytes each, each half of them is more than podman keeps in one file."""
TALK = f"""pad=$(printf %01000d 0); i=0
for end in {LINES // 2} {LINES}; do
    until [ -e up-to-$end ]; do sleep 0.1; done
    while [ $i -lt $end ]; do i=$((i + 1)); echo line $i $pad; done
done"""


def follow(host, url, *options):
    """Read an address to the end in the background, and return the process."""
    argv = ("curl", "--noproxy", "*", "-sSN", "--max-time", "60", *options, url)
    return host.start(*argv, stdout=subprocess.PIPE, text=True)


def test_a_customer_reads_and_follows_the_logs_of_containers(grid):
    here = grid()
    (node,) = here.nodes
    script = f"echo the shop opens; echo and closes; printf bread; {TALK}; exec sleep 600"
    talker = here.container(node, entrypoint=f"sh -c '{script}'")
    order = here.wait(here.order(networks=[here.network(node)], containers=[talker, here.container(node, "10.10.1.3")]))
    here.connect_laptop()
    log = f"http://10.10.1.1/{order.id}-2/log"

    until(lambda: here.laptop.fetch(log) == "the shop opens\nand closes\nbread", "the first lines")
    assert here.laptop.fetch(f"{log}?lines=2") == "and closes\nbread"
    assert "X-Content-Type-Options: nosniff" in here.laptop.fetch(log, "--include"), (
        "a website could run it as a script"
    )
    for url in ("http://10.10.1.1", "http://10.10.1.1/1-9/log", f"{log}?lines=many", f"{log}/../../../node.key"):
        assert here.laptop.fetch(url, "--path-as-is", "-w", "%{http_code} %{content_type}").endswith(
            "404 text/plain; charset=utf-8"
        )

    slow = [follow(here.laptop, f"{log}?follow", "--limit-rate", "1000") for _ in range(20)]
    reader = follow(here.laptop, f"{log}?lines=1&follow")
    assert reader.stdout.read(5) == "bread"
    for end in (LINES // 2, LINES):  # the reader takes nothing meanwhile, and falls two files behind
        here.inside(order, 2, f"touch up-to-{end}")
        until(lambda last=f"line {end}": here.laptop.fetch(f"{log}?lines=1").startswith(last), "the lines")
    numbers = []
    for line in reader.stdout:
        numbers += map(int, re.findall("line ([0-9]+) ", line))
        if LINES in numbers[-1:]:
            break
    assert numbers == list(range(1, LINES + 1))
    kept = re.findall("line ([0-9]+) ", here.laptop.fetch(log))
    assert list(map(int, kept[-4000:])) == numbers[-4000:], "a full log keeps its newest lines"
    assert len(here.laptop.fetch(f"{log}?lines=4000").splitlines()) == 4000
    assert all(each.poll() is None for each in slow)

    node.kill_agent()
    assert reader.wait(10) != 0 or reader.stdout.read() == ""
    node.start_agent()
    until(lambda: here.laptop.fetch(f"{log}?lines=1").startswith(f"line {LINES}"), "the output after a restart")
    here.delete(order)
    assert here.traces() == []
