"""What `up`, `start` and `rollback` sign for services whose programs end."""

from unittest.mock import patch

import pytest
from support.waiting import until

from workloadmanager.drafts.compose import Service  # private: to order as version 0.22 did
from workloadmanager.rules.hosting._build_record import BuildRecord  # private: as above

from ..apps import shop_in

COMPOSE = """\
services:
  web: {image: "nginx:1.27", depends_on: {seed: {condition: service_started, required: false}}}
  seed: {image: "seed:1"}
  worker: {image: "worker:1", restart: "on-failure:3"}
  db: {image: "postgres:15", restart: always}
"""
DONE = {"done": True}
EXITED = {"done": True, "exited": True}
LOOPS = {"runs": {"started": 3, "exits": [{"time": 1, "code": 0}, {"time": 2, "code": 0}]}}


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.write(COMPOSE)
        yield made


def order_as_before(shop):
    """Order the file without what version 0.22 did not read, on a node of that version."""
    make_options = Service.options

    def without_policies(service):
        options = make_options(service)
        for name in ("max_restarts", "optional", *(["restart"] if not service.restart_key else [])):
            options.public.pop(name, None)
        return options

    shop.offer("options", "change", "stop", "filled", restarts=False, architecture="amd64")
    with patch.object(Service, "options", without_policies), patch.object(BuildRecord, "as_labels", return_value={}):
        shop.up()


def sign(shop, line):
    shop.did.clear()
    return shop.run(f"{line} --yes --key alice")


def test_each_service_gets_the_policy_that_compose_gives_it(shop):
    shop.up()
    policies = {
        name: (shop.options(name).restart, shop.options(name).max_restarts) for name in ("seed", "worker", "db")
    }
    assert policies == {"seed": ("unless-done", 0), "worker": ("on-failure", 3), "db": ("always", 0)}
    assert shop.options("web").optional == ("seed",)


def test_a_node_of_another_maker_takes_a_file_that_names_no_policy(shop):
    shop.offer("options", "change", "stop", restarts=False)
    shop.write("services: {web: {image: nginx}}")
    shop.up()
    assert "restart" not in shop.runs["web"]["options"]
    assert "Nothing differs" in shop.up().out


def test_a_new_app_is_refused_with_the_upgrade_if_no_node_knows_the_policies(shop):
    shop.offer("options", "change", "stop", "filled", restarts=False, architecture="amd64")
    assert "its farmer has to upgrade it" in shop.up(status=1).err


def test_an_edit_of_only_the_policy_counts(shop):
    shop.up()
    shop.edit(", restart: always", "")
    assert "change container db: restart" in shop.up().out
    assert shop.options("db").restart == "unless-done"


@pytest.mark.parametrize("command", ["up", "start"])
def test_a_server_that_has_ended_runs_again_and_a_job_only_by_its_name(shop, command):
    shop.reports = {"web": EXITED, "seed": DONE, "worker": DONE}
    assert "Ended with code 0: 1/web, 1/seed, 1/worker." in shop.up().out
    del shop.reports["web"]
    assert "change container web: it runs again" in sign(shop, command).out
    assert shop.did == ["changes web"]
    for words in ("", "web", "worker"):
        assert "Nothing differs" in sign(shop, f"{command} {words}").out
    sign(shop, f"{command} seed")
    assert shop.did == ["changes seed"]
    assert (shop.options("seed").rerun, shop.options("seed").attempt) == (1, 0)
    assert "Nothing differs" in shop.up().out


def test_a_rollback_does_not_run_a_job_again_that_has_been_started_by_hand(shop):
    shop.reports = {"seed": DONE}
    shop.up()
    shop.edit("nginx:1.27", "nginx:1.28")
    shop.up()
    sign(shop, "start seed")
    sign(shop, "rollback")
    assert shop.did == ["changes web"]


def test_an_app_of_the_last_release_stays_as_it_is_also_over_down_and_up(shop):
    order_as_before(shop)
    before = shop.text()["options"]
    assert "Nothing differs" in shop.up().out
    sign(shop, "down")
    shop.up()
    assert shop.text()["options"] == before


def test_its_next_change_needs_an_upgraded_node_and_brings_the_policy(shop):
    order_as_before(shop)
    shop.edit("seed:1", "seed:2")
    refusal = shop.up(status=1).err
    assert "cannot let a service without restart end" in refusal
    assert "its farmer has to upgrade it" in refusal
    shop.offer("options", "change", "stop")
    shop.up()
    assert (shop.did, shop.options("seed").restart) == (["changes seed"], "unless-done")


def test_its_job_that_is_run_again_and_again_gets_the_policy_at_once_and_keeps_it_in_a_rollback(shop):
    shop.reports = {"seed": LOOPS}
    order_as_before(shop)
    shop.offer("options", "change", "stop")
    shop.reports = {"seed": DONE}
    assert "change container seed: restart" in shop.up().out
    assert (shop.did, shop.options("seed").restart) == (["changes seed"], "unless-done")
    assert "Nothing differs" in sign(shop, "rollback --to 1").out


def test_its_failed_service_gets_the_limit_of_its_restarts(shop):
    shop.crashing.add("worker")
    with pytest.raises(AssertionError, match="it ended with code 1"):
        order_as_before(shop)
    until(lambda: all(workload.status != "pending" for workload in shop.status().workloads), "all results")
    shop.offer("options", "change", "stop")
    shop.crashing.clear()
    shop.up()
    assert (len(shop.did), shop.options("worker").max_restarts) == (1, 3)
