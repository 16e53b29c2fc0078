"""Each command that a page gives fits the role of who is logged in."""

from html import unescape

import pytest
from http_app import SECRET

from workloadmanager.server import Address

MALLORY = "mallory-0123456789-abcdef"
OPEN, CLOSED = Address("tcp", "127.0.0.1", 8901), Address("tcp", "10.0.0.1", 8901)


def commands(page):
    """The commands that the buttons of a page copy."""
    return [mark["data-copy"] for _, mark in page.elements if "workloadmanager " in mark.get("data-copy", "")]


@pytest.mark.parametrize("address", [OPEN, CLOSED], ids=["open", "closed"])
def test_the_commands_for_a_node_log_in_as_its_farmer_or_as_the_operator(own, ask_alone, look_alone, address):
    """Also at an open address, where a guest may not pause a node. Other users get none."""
    ask_alone.front.bound += (address,)
    hers = own.machine("east", own.mallory)
    for machine in (hers, own.north):
        own.call("nodes_pause", node_id=machine.node_id)
    (command,) = commands(look_alone(f"/nodes/{hers.node_id}", secret=MALLORY))
    assert command.startswith(f"workloadmanager node resume {hers.node_id} --connect tcp://")
    assert command.endswith(f" --role user:{own.mallory.tid} --login KEY")
    assert commands(look_alone(f"/nodes/{hers.node_id}")) == [command], "a guest may be the farmer"
    assert commands(look_alone(f"/nodes/{own.north.node_id}", secret=MALLORY)) == []
    (command,) = commands(look_alone(f"/nodes/{hers.node_id}", secret=SECRET))
    assert "export WORKLOADMANAGER_SECRET=SECRET\n" in command


@pytest.mark.parametrize("path", ["/nodes?farm=99"])
def test_only_who_may_set_up_an_empty_grid_gets_the_commands_for_it(ask_alone, look_alone, path):
    ask_alone.front.bound += (CLOSED,)
    assert "WORKLOADMANAGER_SECRET=SECRET" in look_alone(path, secret=SECRET)
    assert "workloadmanager " not in unescape(look_alone(path, secret=MALLORY).response.text).partition("<main")[2]
