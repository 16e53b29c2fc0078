"""An app that lacks the folders of its old server does not start by itself."""

import pytest

from .conftest import FEATURES
from .steps import MOVE

MEDIA = {"/media": "/srv/media"}


@pytest.fixture
def choir(grid):
    for node in (grid.north, grid.south):
        node.offer([*FEATURES, "folders"])
    grid.edit("files:/files,", "files:/files, /srv/media:/media,")
    grid.sign("up --node north --backup vault --publish web=choir --share /srv/media")
    grid.await_snapshot(2)
    return grid


def test_a_moved_app_stays_stopped_until_she_gives_it_its_folders_and_starts_it(choir):
    assert "it does not get /srv/media from its old server, so it stays stopped" in choir.sign(MOVE)
    assert (choir.south.list_running(3), choir.south.options(3, "web").folders) == ([], {})
    assert choir.has_all_rows(3)
    choir.sign("up --share /srv/media")
    choir.sign("start")
    assert (choir.south.list_running(3), choir.south.options(3, "web").folders) == (["db", "web"], MEDIA)


def test_a_restore_keeps_the_folders_only_in_place(choir):
    choir.sign("restore choir")
    assert (choir.north.list_running(2), choir.north.options(2, "web").folders) == (["db", "web"], MEDIA)
    choir.switch_off(choir.north)
    choir.sign("restore choir --node south")
    assert (choir.south.list_running(3), choir.south.options(3, "web").folders) == ([], {})
