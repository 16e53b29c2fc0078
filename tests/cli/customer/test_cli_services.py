"""`ps`, `logs`, `exec`, `run` and `restart` find the services that were meant, and `ps` tells how they are doing.

The node of these tests takes no SSH, so a tool ends by naming the container that it wanted to reach.
`tests/node/ssh/test_node_compose_verbs.py` has the tools at a real one.
"""

import pytest

from workloadmanager.errors import Conflict, NotFound, PermissionDenied, Unavailable

from ..up.services import Connection, find_gwid, list_states, shop

__all__ = ["shop"]


def test_ps_lists_the_services_of_this_folder_with_state_image_and_addresses(shop):
    heading, web, db, summary = (line.split() for line in shop.run("ps").out.splitlines())
    assert heading == ["service", "state", "image", "addresses", "uptime", "restarts"]
    assert web[:3] == ["web", "running", "docker.io/library/nginx:1.27"]
    assert db[3] == shop.runs["db"]["network_connection"][0]["ipaddress"]
    assert summary[:4] == ["Reservation", "1", "(shop)", "runs:"]
    assert shop.run("ps db --csv").out.splitlines()[1].startswith("db,running,")


def test_at_a_terminal_ps_shows_only_the_beginning_of_a_digest(shop, monkeypatch):
    shop.edit("nginx:1.27", f"nginx@sha256:{'a' * 64}")
    shop.up()
    monkeypatch.setenv("FORCE_COLOR", "1")
    assert f"docker.io/library/nginx@sha256:{'a' * 12}" in shop.run("ps web").out.split()


def test_ps_shows_a_stopped_service_without_addresses_and_says_why_another_failed(shop):
    shop.run("stop db --yes")
    assert shop.run("ps db --json").document["services"][0]["addresses"] == []
    shop.edit("services:", "services:\n  job: {image: broken}")
    shop.up(status=1)
    assert list_states(shop) == {"job": "error", "web": "running", "db": "stopped"}
    assert "job: it ended with code 1" in shop.run("ps").out


def test_each_verb_takes_a_service_of_this_folder_and_elsewhere_one_of_any_app(shop, monkeypatch):
    gwid = find_gwid(shop, "db")
    verbs = ("logs {}", "exec {} ls -l", "run {} -- ls", "restart {}")
    for verb in verbs:
        assert f"the node of {gwid} offers no tools" in shop.run(verb.format("DB"), 1).err
    monkeypatch.chdir(shop.folder.parent)
    for words in ("Shop/db", "1/db", gwid, "--name shop db"):
        assert list_states(shop, words) == {"db": "running"}
        for verb in verbs:
            assert f"the node of {gwid} offers no tools" in shop.run(verb.format(words), 1).err
    for words in ("shop", "1", "--name shop", "shop/db shop/web"):
        assert list_states(shop, words).keys() == {"web", "db"}
    assert "there is no compose.yaml" in shop.run("ps", 1).err


def test_a_word_that_means_no_service_is_answered_with_those_that_there_are(shop):
    assert "The services of this folder are web, db." in shop.run("logs wbe", 1).err
    assert "has web, db" in shop.run("restart web data", 1).err
    assert "lacks a name" in shop.run("restart ''", 1).err
    assert 'no workload "shop"' in shop.run("exec shop", 1).err


def test_a_restart_of_an_app_begins_with_what_others_depend_on_and_leaves_out_what_is_stopped(shop):
    shop.edit("image: nginx:1.27", "image: nginx:1.27\n    depends_on: [db]")
    shop.up()
    first = shop.run("restart", 1).err.partition("the node of ")[2]
    assert first.startswith(f"{find_gwid(shop, 'db')} ")
    shop.run("stop db --yes")
    refused = shop.run("restart", 1)
    assert "Stopped: db." in refused.out
    assert f"the node of {find_gwid(shop, 'web')} " in refused.err
    shop.run("stop --yes")
    assert "Next: workloadmanager start 1" in shop.run("restart", 1).err


def test_options_after_the_command_belong_to_it(shop):
    assert "--user: " in shop.run("exec web --user=! ls", 1).err
    assert "--user: " in shop.run("exec -T -u ! web ls", 1).err
    assert "offers no tools" in shop.run("exec web ls --user=! --help", 1).err


@pytest.fixture
def break_web(shop, monkeypatch):
    """Replace SSH: the first service fails at its `login` or in its `tool`, and the second one answers."""

    def replace_ssh(step, error):
        def connect(target, *_):
            name = target.status.name

            def run(_request, write, _write_error, **_):
                if name == "web":
                    raise error
                write(b"ready\n")
                return 0

            if name == "web" and step == "login":
                raise error
            return Connection(gwid=target.gwid, run=run)

        error.add_note("Ask its farmer.")
        monkeypatch.setattr("workloadmanager.apps.RemoteWorkload.routes", [])
        monkeypatch.setattr("workloadmanager.apps.RemoteWorkload.connect", connect)

    assert list(list_states(shop)) == ["web", "db"]
    return replace_ssh


FAILURES = [("login", Unavailable), ("login", PermissionDenied), ("tool", Conflict), ("tool", Unavailable)]


@pytest.mark.long
@pytest.mark.parametrize(("step", "kind"), [*FAILURES, ("tool", NotFound)])
def test_a_service_that_fails_keeps_no_other_from_its_restart(shop, break_web, step, kind):
    break_web(step, kind("it is broken"))
    finished = shop.run("restart", 1)
    assert finished.out == "db runs again.\n"
    assert "web: it is broken" in finished.err
    assert "Ask its farmer." in finished.err


@pytest.mark.long
@pytest.mark.parametrize("line", ["logs", "logs --follow"])
@pytest.mark.parametrize(("step", "kind"), FAILURES)
def test_a_service_that_fails_hides_no_log_of_another(shop, break_web, line, step, kind):
    break_web(step, kind("it is broken"))
    finished = shop.run(line, 1)
    assert finished.out == "db  | ready\n"
    assert "it is broken" in finished.err
    assert "Ask its farmer." in finished.err


@pytest.mark.parametrize("line", ["logs", "logs --follow"])
def test_a_service_without_a_log_yet_is_no_failure(shop, break_web, line):
    break_web("tool", NotFound("it has not started"))
    finished = shop.run(line)
    assert finished.out == "db  | ready\n"
    assert "it has not started" in finished.err
