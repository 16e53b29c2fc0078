"""The command line where only the package itself is installed, without the libraries of its extras."""

import re
import subprocess
import sys

import pytest
from support.steps.commands import PROGRAM

from workloadmanager.client import connect
from workloadmanager.common.extras import INSTALL_ON_SERVER
from workloadmanager.errors import InputError


def run(*arguments):
    return subprocess.run([sys.executable, "-c", PROGRAM, *arguments], capture_output=True, text=True, check=False)


@pytest.mark.process
@pytest.mark.parametrize(
    ("arguments", "library"),
    [
        (("serve", "--store", "{folder}/grid"), "uvloop"),
        (("user", "list", "--store", "postgresql:///grid"), "psycopg"),
    ],
    ids=["a server", "a database"],
)
def test_what_needs_an_extra_names_its_libraries_and_not_this_package(tmp_path, arguments, library):
    done = run(*(argument.format(folder=tmp_path) for argument in arguments))
    advice = done.stderr.partition(f"which is not installed: {sys.executable} -m pip install ")[2]
    assert library in advice
    assert "workloadmanager" not in advice
    assert "fault" not in done.stderr
    assert done.returncode == 1


@pytest.mark.process
def test_a_client_needs_no_extra(start):
    manager = start(gedis="tcp://127.0.0.1:0")
    done = run("reservation", "list", "--connect", str(manager.addresses[0]))
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.parametrize("is_on_server", [False, True])
def test_a_tool_of_uv_is_told_to_install_it_again_with_one_more_extra(cli, tmp_path, monkeypatch, is_on_server):
    (tmp_path / "uv-receipt.toml").write_text('tool.requirements = [{name = "workloadmanager", extras = ["shell"]}]')
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    if is_on_server:
        monkeypatch.setattr("workloadmanager.common.extras._SERVERS_FOLDER", str(tmp_path))
    monkeypatch.setitem(sys.modules, "uvloop", None)
    advice = cli("serve").err.partition("which is not installed: ")[2]
    assert advice.startswith(INSTALL_ON_SERVER.partition("'")[0] if is_on_server else "uv tool install ")
    assert "'workloadmanager[shell,server] @ file://" in advice


def test_the_manual_has_the_same_installation_for_servers_as_the_messages(repository):
    for page in ("README.md", "docs/install.md"):
        assert f"$ {INSTALL_ON_SERVER}\n" in (repository / page).read_text(encoding="utf-8")


def test_a_client_without_redis_says_how_to_install_it(monkeypatch):
    monkeypatch.setitem(sys.modules, "redis", None)
    with pytest.raises(InputError, match=r"a client needs redis, .* pip install .*'redis"):
        connect("tcp://127.0.0.1:1")


@pytest.mark.process
def test_the_demo_that_the_help_recommends_runs_and_says_what_the_dashboard_lacks():
    recommended = re.search("Try it +workloadmanager (.*?) *│", run("--help").stdout)[1]
    done = run(*recommended.split(), "--simulate")
    assert done.returncode == 0, done.stderr
    assert "demo --web needs uvicorn, which is not installed: " in done.stdout
