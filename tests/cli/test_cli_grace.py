"""What commands say and do before and in the grace period of an app."""

import time

import pytest
from support.steps.stopping import COMPOSE
from support.waiting import until

from .apps import shop_in

DAY = 86_400


@pytest.fixture
def shop(keys, cli, monkeypatch, clock):
    clock.now = int(time.time())
    with shop_in(keys.parent, cli, monkeypatch, clock=clock) as made:
        made.write(COMPOSE)
        yield made


def expire(shop, clock):
    shop.did.clear()
    clock.now = shop.status().ends + DAY
    until(lambda: sum(workload.suspended for workload in shop.status().workloads) == 2, "the suspension")


def extend(shop):
    shop.did.clear()
    asked = shop.run("reservation extend 1 --for 30d --key alice")
    assert "counts from its old end" in asked.out + asked.err
    shop.run("reservation extend 1 --key alice")
    until(lambda: {workload.status for workload in shop.status().workloads} == {"ok"}, "the start")


@pytest.mark.parametrize(("typed", "said"), [("2d", "data for 2 days"), ("1 Week", "for 7 days"), ("0", "no grace")])
def test_the_plan_says_what_the_farm_gives(shop, typed, said):
    assert "grace period" in shop.run(f"farm edit green --grace '{typed}'").out
    assert said in shop.up("--dry-run").out


@pytest.mark.parametrize(("typed", "said"), [("7", "write it as 7 days"), ("1 year", "from 0 to 90 days")])
def test_an_unclear_or_too_long_time_is_refused(shop, typed, said):
    assert said in shop.run(f"farm edit green --grace '{typed}'", 1).err


def test_at_an_earlier_node_the_plan_says_that_the_data_goes_at_the_end(shop):
    shop.offer("options", "change")
    assert "At its end it is deleted with its data" in shop.up().out
    assert "grace" not in shop.text()


def test_an_expired_app_stops_in_order_and_every_command_leads_to_its_extension(shop, clock):
    shop.up()
    expire(shop, clock)
    assert shop.did == ["stops web", "stops db"]
    listed = shop.run("ps --key alice").out
    assert "Reservation 1 (shop) has expired" in listed
    assert "reservation extend 1 --for 30d" in listed
    assert "keeps its data until" in shop.run("reservation get 1").out
    for line in ("up --yes", "up --yes --image web=nginx:1.28", "start --yes", "stop --yes", "restart"):
        assert "reservation extend 1 --for 30d" in shop.run(f"{line} --key alice", 1).err, line
    shop.run("reservation watch 1 --until running --timeout 0.01", 1)
    extend(shop)
    assert sorted(shop.did) == ["runs db", "runs web"]
    assert "Nothing differs" in shop.up().out


def test_what_was_stopped_stays_stopped_after_the_extension(shop, clock):
    shop.up()
    shop.run("stop web --yes --key alice")
    expire(shop, clock)
    extend(shop)
    assert sorted(shop.did) == ["runs db", "stops web"]


def test_a_service_whose_change_has_failed_comes_back_in_its_good_version(shop, clock):
    shop.up()
    shop.up("--image web=broken:1", 1)
    expire(shop, clock)
    extend(shop)
    assert shop.runs["web"]["flist"].endswith("nginx:1.27")
    assert [workload.name for workload in shop.status().workloads if workload.reverted] == ["web"]


def test_a_change_that_its_node_gets_only_after_the_expiry_waits_for_the_extension(shop, clock):
    shop.up()
    shop.switch_off()
    shop.up("--image web=nginx:1.28 --timeout 0.01", 1)
    clock.now = shop.status().ends + DAY
    shop.is_on = True
    until(lambda: len(shop.did) == 2, "the suspension")
    assert shop.did == ["stops web", "stops db"]
    until(lambda: any(workload.suspended for workload in shop.status().workloads), "its report")
    extend(shop)
    assert shop.runs["web"]["flist"].endswith("nginx:1.28")


def test_down_deletes_an_expired_app(shop, clock):
    shop.up()
    expire(shop, clock)
    shop.run("down -v --yes --key alice")
    until(lambda: "deletes rows" in shop.did, "the deletion")
