"""Each command that a page gives fits the role of who is logged in."""

from html import unescape

import pytest
from http_app import SECRET

from workloadmanager.server import Address

MALLORY = "mallory-0123456789-abcdef"
CLOSED = Address("tcp", "10.0.0.1", 8901)


@pytest.mark.parametrize("path", ["/nodes?farm=99"])
def test_only_who_may_set_up_an_empty_grid_gets_the_commands_for_it(ask_alone, look_alone, path):
    ask_alone.front.bound += (CLOSED,)
    assert "WORKLOADMANAGER_SECRET=SECRET" in look_alone(path, secret=SECRET)
    assert "workloadmanager " not in unescape(look_alone(path, secret=MALLORY).response.text).partition("<main")[2]
