"""Each command that a page gives fits the role of who is logged in."""

from html import unescape

import pytest
from support.http_app import SECRET

from workloadmanager.server import Address

MALLORY = "mallory-0123456789-abcdef"
CLOSED = Address("tcp", "10.0.0.1", 8901)


@pytest.mark.parametrize("path", ["/nodes?farm=99"])
def test_only_who_may_set_up_an_empty_grid_gets_the_commands_for_it(new_server, get_new_page, path):
    new_server.state.bound += (CLOSED,)
    assert "WORKLOADMANAGER_SECRET=SECRET" in get_new_page(path, secret=SECRET)
    assert "workloadmanager " not in unescape(get_new_page(path, secret=MALLORY).response.text).partition("<main")[2]
