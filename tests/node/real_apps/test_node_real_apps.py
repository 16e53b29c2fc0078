"""Real apps keep what they store in a mounted folder, whether that began empty or with their owner's settings."""

import itertools
import shutil

import pytest
from support.machines.home.self_hosted import EDITION, Gitea, NodeRed, Radicale, Synapse
from support.machines.home.two_servers import TwoServers

pytestmark = pytest.mark.node

LONG = pytest.mark.long
HAS_GITEA = pytest.mark.skipif(
    not (shutil.which("micromamba") and shutil.which("git")), reason="Gitea needs git, and micromamba for its image"
)
OTHER_APPS = [
    pytest.param(NodeRed, marks=LONG),
    pytest.param(Gitea, marks=[LONG, HAS_GITEA]),
    pytest.param(Synapse, marks=LONG),
]


class Owner:
    """Alice, who uses her app after each step.

    Attributes:
        stored: the words that the app has to have.
    """

    def __init__(self, app):
        self.app = app
        self.servers = app.servers
        self.stored = set()
        self._numbers = itertools.count(1)
        assert app.read_edition() == 1
        app.sign_up()
        self.check(version=1, edition=1)

    def check(self, version, edition):
        """Assert that the app runs with this image and these settings, has all words, and takes another one."""
        assert self.app.read_edition() == edition
        assert self.servers.type(f"exec {self.app.name} -- cat /version") == str(version)
        assert self.app.list_stored() == self.stored
        word = f"word{next(self._numbers)}"
        self.app.store(word)
        self.stored.add(word)

    def edit_in_her_folder(self, edition):
        path, text = next(iter(self.app.her_files.items()))
        self.servers.write({path: EDITION.sub(f"edition{edition}", text)})

    def edit_on_server(self, edition):
        self.app.edit_on_server(lambda text: EDITION.sub(f"edition{edition}", text))

    def back_up(self):
        """Take a snapshot, and return a function that restores it."""
        snapshot = self.servers.back_up(self.app.name)
        saved = set(self.stored)

        def restore():
            self.servers.sign(f"restore {self.app.name} --at {snapshot}")
            self.stored = saved

        return restore


@pytest.mark.parametrize("kind", [Radicale, *OTHER_APPS])
def test_an_app_that_begins_with_her_settings_follows_her_edits_and_keeps_all_that_it_stores(grid, kind):
    app = kind(TwoServers(grid(0)))
    app.install_with_her_files()
    alice = Owner(app)

    app.up("2")
    alice.check(version=2, edition=1)

    alice.edit_in_her_folder(2)
    app.up("2")
    alice.check(version=2, edition=2)

    app.servers.sign("rollback")
    alice.check(version=2, edition=1)

    alice.edit_in_her_folder(3)
    assert "went back" in app.up("broken", status=1)
    alice.check(version=2, edition=1)

    restore = alice.back_up()
    app.up("1")
    alice.check(version=1, edition=3)
    restore()
    alice.check(version=2, edition=1)

    app.servers.move(app.name)
    app.up("2")  # which opens its port there, and brings the edit that the restore has undone
    alice.check(version=2, edition=3)


@pytest.mark.parametrize("kind", [pytest.param(Radicale, marks=LONG), *OTHER_APPS])
def test_an_app_that_begins_with_empty_folders_keeps_its_settings_and_all_that_it_stores(grid, kind):
    app = kind(TwoServers(grid(0)))
    app.install_from_nothing()
    alice = Owner(app)

    app.up("2")
    alice.check(version=2, edition=1)

    alice.edit_on_server(2)
    alice.check(version=2, edition=2)

    app.servers.sign("rollback")
    alice.check(version=1, edition=2)

    assert "went back" in app.up("broken", status=1)
    alice.check(version=1, edition=2)

    restore = alice.back_up()
    alice.edit_on_server(3)
    alice.check(version=1, edition=3)
    restore()
    alice.check(version=1, edition=2)

    app.servers.move(app.name)
    alice.edit_in_her_folder(4)  # as a run on Alice's own computer leaves files there
    app.up("1")
    alice.check(version=1, edition=2)
