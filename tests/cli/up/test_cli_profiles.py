"""An `up` that does not choose the profile of a running service leaves it as it is."""

import pytest

from ..apps import shop_in
from ..conftest import NODE

COMPOSE = """\
services:
  web: {image: "nginx:1.27"}
  tool:
    image: adminer:4
    profiles: [tools]
    environment: {TOKEN: "${TOKEN:?}"}
    volumes: ["notes:/notes"]
    ports: ["8081:8080"]
volumes: {notes: }
"""
FEATURES = ["options", "change", "stop", "mounts", "filled", "ports", "shared_networks", "restarts"]


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        offer = {"kinds": ["container", "volume", "network"], "images": ["docker"], "features": FEATURES}
        made.manager.nodes_offer(node_id=NODE.node_id, gateway="gw.example", **offer)
        made.reports["1-4"] = {"urls": ["https://admin.gw.example", "https://other.gw.example"]}  # its network
        monkeypatch.setenv("TOKEN", "sesame")
        made.write(COMPOSE)
        yield made


def list_names(shop):
    return sorted(workload.name for workload in shop.status().workloads if workload.name)


def test_it_keeps_its_volume_its_public_name_and_its_sealed_values_while_the_others_change(shop, monkeypatch):
    shop.up("--profile tools --publish tool=admin")
    monkeypatch.delenv("TOKEN")
    shop.edit("adminer:4", "adminer:5")
    printed = shop.up()
    assert "Nothing differs" in printed.out
    assert "services.tool.profiles: the service stays as it is deployed" in printed.out
    assert "not used any more" not in printed.out + printed.err
    shop.edit("nginx:1.27", "nginx:1.28")
    for options in ("", "--force-recreate", "--pull", "web --force-recreate"):
        shop.up(options)
        assert shop.did == ["changes web"]
    assert list_names(shop) == ["notes", "tool", "web"]
    assert [site.name for site in shop.status().sites] == ["admin.gw.example"]
    assert "is still in use" in shop.up("--delete-data notes", 1).err
    shop.up("--profile tools")
    assert (shop.did, shop.variables("tool")) == (["changes tool"], {"TOKEN": "sesame"})


def test_its_name_can_be_unpublished_or_given_to_another_service(shop):
    shop.up("--profile tools --publish tool=admin --publish tool=other")
    shop.up("--unpublish admin --publish web:80=other")
    assert [(site.name, site.port) for site in shop.status().sites] == [("other.gw.example", 80)]
    assert "changes tool" not in shop.did


def test_it_is_removed_once_the_file_lacks_it(shop):
    shop.up("--profile tools")
    shop.write("services: {web: {image: 'nginx:1.27'}}")
    shop.up()
    assert shop.did == ["deletes tool"]


@pytest.mark.parametrize("line", ["COMPOSE_IGNORE_ORPHANS=1", "COMPOSE_REMOVE_ORPHANS=false"])
def test_a_variable_of_compose_keeps_a_service_that_the_file_lacks(shop, line):
    shop.up("--profile tools")
    shop.write("services: {web: {image: 'nginx:1.28'}}")
    shop.write(line, ".env")
    assert "keeps what the file lacks: tool" in shop.up().out
    assert shop.did == ["changes web"]
    shop.write(line.partition("=")[0] + "=", ".env")
    shop.up()
    assert shop.did == ["deletes tool"]


def test_it_stays_stopped_but_comes_back_after_down(shop):
    shop.up("--profile tools")
    shop.run("down --yes --key alice")
    shop.up()
    assert sorted(shop.did) == ["changes tool", "changes web"]
    shop.run("stop tool --yes --key alice")
    assert "Nothing differs" in shop.up().out


def test_another_profile_is_added_beside_it(shop):
    shop.edit('"nginx:1.27"', '"nginx:1.27", profiles: [front], volumes: [/cache]')
    shop.up("--profile tools")
    assert "Nothing differs" in shop.up().out
    shop.up("--profile front")
    assert "runs web" in shop.did
    assert list_names(shop) == ["notes", "tool", "web", "web.cache.volume"]


def test_what_the_others_have_because_of_it_restarts_nothing(shop):
    """A job that it awaits, an optional dependency on it, a volume of its name, and its folder inside of another."""
    shop.write("""\
services:
  seed: {image: seed}
  web:
    image: nginx
    depends_on: {tool: {condition: service_started, required: false}}
    volumes: ["tool:/cache", "./media:/media"]
  tool:
    image: adminer
    profiles: [tools]
    depends_on: {seed: {condition: service_completed_successfully}}
    volumes: ["./media/films:/films"]
volumes: {tool: }
""")
    shop.up("--profile tools")
    assert len(shop.runs["web"]["volumes"]) == 3
    assert "Nothing differs" in shop.up().out
    assert "Nothing differs" in shop.up("--profile tools").out


def test_a_service_that_it_depends_on_is_not_removed(shop):
    shop.edit("profiles: [tools]", "profiles: [tools]\n    depends_on: [web]")
    shop.up("--profile tools")
    shop.edit("web", "front")
    shop.edit("services:", "name: shop\nservices:")
    assert "tool stays as it runs, and depends on web, which this would remove" in shop.up(status=1).err
    shop.up("--profile tools")
    assert list_names(shop) == ["front", "notes", "tool"]


@pytest.mark.parametrize(("flag", "value"), [("--open", "tool"), ("--join", "backend")])
def test_a_whole_list_neither_leaves_it_reachable_in_silence_nor_changes_it(shop, flag, value):
    shop.up(f"--profile tools {flag} {value}")
    assert "Nothing differs" in shop.up().out
    assert "choose its profile too" in shop.up(f"{flag} none", 1).err
    shop.up(f"--profile tools {flag} none")
    assert (shop.options("tool").ports, shop.options("tool").shared_networks) == ({}, {})
