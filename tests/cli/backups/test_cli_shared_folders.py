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


@pytest.mark.parametrize("way", [MOVE, "restore choir --node south"])
def test_start_and_up_refuse_until_the_folders_are_given_as_the_advice_says(choir, way):
    if way != MOVE:
        choir.switch_off(choir.north)
    assert "start choir --share /srv/media" in choir.sign(way).replace("start 3", "start choir")
    for command in ("start", "start db", "up", "up web"):
        refusal = choir.sign(command, 1)
        assert "lacks /srv/media of its old server" in refusal
        assert refusal.rstrip().endswith("--share /srv/media")
    assert "/mnt has none of the folders that it lacks" in choir.sign("start --share /mnt", 1)
    assert choir.south.list_running(3) == []
    choir.sign("start --share /srv/media")
    assert (choir.south.list_running(3), choir.south.options(3, "web").folders) == (["db", "web"], MEDIA)
    choir.sign("up")
    assert choir.south.options(3, "web").folders == MEDIA


@pytest.mark.parametrize("command", ["start", "up"])
def test_with_none_the_app_does_without_its_folders(choir, command):
    choir.sign(MOVE)
    assert "web does without /srv/media, which it had at /media" in choir.sign(f"{command} --share none")
    choir.sign("start")
    assert (choir.south.list_running(3), choir.south.options(3, "web").folders) == (["db", "web"], {})


def test_the_copy_of_a_copy_still_lacks_the_folders(choir):
    choir.sign(MOVE)
    choir.await_snapshot(3)
    choir.sign("restore 3 --name second --node south")
    assert "lacks /srv/media" in choir.sign("start second", 1)
