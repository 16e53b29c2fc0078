"""``node trust``: a farmer gives a customer's data on her node to a new key."""

import io
import json
from contextlib import closing

import pytest
from support.revisions import App
from support.world import key_of

from workloadmanager.cli import main
from workloadmanager.errors import PermissionDenied
from workloadmanager.node.trust._verify import SignatureVerifier

OLD, NEW = key_of("alice").public_key, key_of("after the loss")


@pytest.fixture
def is_refused(new_world, folder):
    """A node that runs, and refuses the revision that alice signed with a key from the operator."""
    app = App(new_world)
    with closing(SignatureVerifier(new_world.manager, new_world.north.node_id, folder)) as trust:
        trust.verify(new_world.polled(new_world.north, app.reservation, cursor=0)[0])
        new_world.call("users_edit", tid=new_world.alice.tid, json=json.dumps({"pubkey": NEW.public_key}))
        new_world.alice = type(new_world.alice)(new_world.alice.tid, NEW)
        app.change(app.edited(4, environment={}))

        def check():
            try:
                trust.verify(app.queued()[4])
            except PermissionDenied:
                return True
            return False

        assert check()
        yield check


class Terminal(io.StringIO):
    """What somebody types."""

    def isatty(self):
        """It is one."""
        return True


@pytest.mark.parametrize(("answer", "status"), [("y", 0), ("n", 1), ("", 1)])
def test_it_shows_both_keys_and_asks(is_refused, monkeypatch, capsys, answer, status):
    monkeypatch.setattr("sys.stdin", Terminal(f"{answer}\n"))
    assert main(["node", "trust", "alice.3bot", "--folder", "."]) == status
    shown = capsys.readouterr().out
    assert shown.index(OLD) < shown.index(NEW.public_key) < shown.index("[y/N]")
    assert is_refused() == bool(status)


def test_without_a_terminal_the_key_has_to_be_named(is_refused, cli):
    assert "--public-key" in cli("node", "trust", "1", "--folder", ".", stdin="y\n").err
    assert cli("node", "trust", "1", "--folder", ".", "--public-key", "abc", "--json").error["path"] == "--public-key"
    other = cli("node", "trust", "1", "--folder", ".", "--public-key", key_of("another").public_key)
    assert "the server has offered another" in other.out
    assert is_refused()
    done = cli("node", "trust", "1", "--folder", ".", "--public-key", f" {NEW.public_key.upper()}\n", "--json")
    assert done.document == {"tid": 1, "public_key": NEW.public_key}
    assert not is_refused()


@pytest.mark.usefixtures("is_refused")
@pytest.mark.parametrize("argv", [("7", "--folder", "."), ("bob", "--folder", "."), ("1", "--folder", "elsewhere")])
def test_an_unknown_customer_or_folder_is_named(cli, argv):
    assert cli("node", "trust", *argv, "--json").error["kind"] == "not_found"
