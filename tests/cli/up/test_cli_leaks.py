"""`up` lets no secret out that a service does not need, and publishes nothing with an empty password."""

import io
import json
import time
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from support.http_app import Server

from workloadmanager import drafts
from workloadmanager.errors import InputError
from workloadmanager.schema import to_json
from workloadmanager.signing import unseal

from ..apps import shop_in
from ..conftest import NODE

FEATURES = ("options", "change", "stop", "mounts", "hostname", "filled", "hardening")
SITE = "name: shop\nservices:\n  web: {image: nginx, volumes: ['.:/srv:ro']}\n"
CACHE = "name: shop\nservices:\n  cache: {image: redis, command: 'redis-server --requirepass hunter2'}\n"


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.offer(*FEATURES)
        Path(".git").mkdir()
        made.write("url = https://alice:made-up-git@git.example", ".git/config")
        made.write("USED=made-up-used\nUNUSED=made-up-unused\n", ".env")
        yield made


def test_made_up_secrets_are_in_no_store_reply_page_or_log_and_the_node_gets_only_those_that_it_uses(shop, caplog):
    caplog.set_level("DEBUG", "workloadmanager")
    shop.write(
        """name: shop
services:
  web: {image: registry.example/private:1, environment: [USED], volumes: ['.:/srv:ro']}
  cache: {image: redis, command: [redis-server], healthcheck: {test: redis-cli ping}}
"""
    )
    overlay = """services:
  cache: {command: redis-server --requirepass made-up-command, healthcheck: {test: redis-cli -a made-up-check ping}}"""
    (shop.folder.parent / "cache.yaml").write_text(overlay)
    login = {"registry.example": ("alice", "made-up-login")}
    with patch("workloadmanager.cli.commands.customer._up.given_logins", return_value=login):
        printed = shop.up("-f compose.yaml -f ../cache.yaml")
    archive = io.BytesIO()
    shop.manager.store.export(archive)
    server = Server(SimpleNamespace(manager=shop.manager, clock=time.monotonic), insecure=True)
    try:
        page = server("GET", "/reservations/1", headers={"accept": "text/html"}).text
    finally:
        server.stop()
    reply = to_json(shop.manager.reservation_get(reservation_id=1, status=True, history=True))
    assert "redis" in page
    for text in (archive.getvalue().decode("latin-1"), reply, page, caplog.text, printed.out, printed.err):
        assert "made-up" not in text
    on_node = str(
        [(shop.variables(name), unseal(NODE, shop.runs[name]["options"]["sealed"])) for name in ("web", "cache")]
    )
    assert all(f"made-up-{name}" in on_node for name in ("used", "command", "check", "login"))
    assert list(shop.options("web").files) == ["/srv/compose.yaml"]


def test_a_private_file_that_is_mounted_by_its_name_is_sent_and_gets_no_note(shop):
    shop.write(SITE.replace("]", ", './.env:/srv/.env:ro']"))
    printed = shop.up().out
    assert (".git stays on this computer" in printed, ".env stays" in printed) == (True, False)
    assert sorted(shop.options("web").files) == ["/srv/.env", "/srv/compose.yaml"]


def test_a_running_service_that_has_got_them_is_refused_until_she_decides_on_each_and_ps_still_works(shop):
    shop.write(SITE)
    with patch.object(drafts.Folder, "_is_private", return_value=False):  # as 0.22 has ordered it
        shop.up()
    refusal = " ".join(shop.up(status=1).err.split())
    assert "its node has got .git" in refusal
    assert "./.env:/srv/.env:ro" in refusal
    shop.run("ps --key alice")
    shop.write(SITE.replace("]", ", './.env:/srv/.env:ro']") + "x-workloadmanager: {skip_mounts: [./.git]}")
    assert "is ignored" not in shop.up().out
    assert sorted(shop.options("web").files) == ["/srv/.env", "/srv/compose.yaml"]


@pytest.mark.parametrize(
    ("fields", "sealed"),
    [
        ("command: 'app --url postgres://me:hunter2@db/x', entrypoint: [run]", {"command", "entrypoint"}),
        ("healthcheck: {test: 'mysqladmin ping -phunter2'}", {"healthcheck"}),
        ("command: [app, hunter2], environment: {DB_PASSWORD: hunter2}", {"command"}),
        ("command: [app, --port, '80'], healthcheck: {test: 'curl -f http://localhost:80/'}", set()),
    ],
)
def test_the_commands_of_a_service_are_sealed_together_if_one_seems_to_hold_a_password(shop, fields, sealed):
    shop.write(f"services:\n  web: {{image: nginx, {fields}}}")
    shop.up()
    options = shop.runs["web"]["options"]
    assert set(json.loads(unseal(NODE, options["sealed"])) if sealed else options.get("sealed", ())) == sealed
    assert "Nothing differs" in shop.up().out


def test_a_command_that_runs_unsealed_restarts_nothing_and_is_sealed_with_its_next_password(shop):
    shop.write(CACHE)
    with patch("workloadmanager.drafts._plan.seal_passwords", lambda spec, _: spec):  # as 0.22 has ordered it
        shop.up()
    assert "Nothing differs" in shop.up().out
    shop.edit("hunter2", "hunter3")
    shop.up()
    assert "hunter" not in json.dumps(shop.text())


def test_a_form_cannot_put_a_password_into_a_command(shop):
    shop.write(SITE)
    shop.up()
    present = drafts.read_present(shop.manager, 1, None)
    edits = drafts.Edits({1: drafts.Edit(command=["app", "--token=hunter2"])})
    with pytest.raises(InputError, match="put that into a secret variable"):
        drafts.edit(shop.manager, present, edits, present.reply.reservation.epoch + 60)


def test_a_script_is_refused_for_a_password_that_is_not_set_unless_she_has_written_it_empty(shop):
    shop.write("name: shop\nservices:\n  web: {image: nginx, environment: {ADMIN_PASSWORD: '${ADMIN}'}}")
    assert "write ADMIN=" in shop.up(status=1).err
    assert shop.manager.reservation_list().reservations == []
    shop.write("ADMIN=", ".env")
    shop.up()
    shop.write("", ".env")
    assert "Nothing differs" in shop.up().out
    shop.edit("environment: {", "environment: {API_TOKEN: '${TOKEN}', ")
    assert "not set: TOKEN;" in shop.up(status=1).err


def test_a_service_is_restarted_with_a_dependency_only_if_its_file_asks_for_that(shop):
    shop.write(
        """services:
  db: {image: 'db:1'}
  app: {image: app, depends_on: {db: {condition: service_started, restart: true}}}
  web: {image: web, depends_on: {app: {condition: service_started, restart: true}}}
  cron: {image: cron, depends_on: [db]}
"""
    )
    shop.up()
    shop.up("--image db=db:2")
    assert sorted(shop.did) == ["changes app", "changes db", "changes web"]
    assert "Nothing differs" in shop.up("--image db=db:2").out
