"""The money of orders that version 0.3.0 stored, which knew a price only for each farm.

A GiB costs 0.10 EUR on a hard disk and 1 EUR on an SSD, and each order is for 30 days. After three days:

1. runs, with 100 GiB on north and 20 GiB of SSD on west,
2. had 100 GiB in farm 2, and the operator has deleted it and removed the node,
3. and 4. have 100 GiB on north, and 200 GiB on a node that was just given up; all of the price of 3 is back,
5. has 1000 GiB on north, is not signed, and can wait for years.
"""

import lzma
from pathlib import Path

import pytest
from support.money import DAY
from support.world import NOW, Clock, key_of

import workloadmanager


@pytest.fixture
def clock():
    return Clock(NOW + 3 * DAY)


@pytest.fixture
def store(tmp_path):
    packed = Path(__file__).with_name("released") / "priced-0.3.0.mdb.xz"
    (tmp_path / "data.mdb").write_bytes(lzma.decompress(packed.read_bytes()))
    return tmp_path


@pytest.fixture
def manager(store, clock):
    with workloadmanager.start(store, clock=clock, packages=None) as started:
        yield started
        assert started.store.check() == []


def owed(manager, number):
    return [each.amount for each in manager.reservation_get(reservation_id=number, status=True).status.refunds]


def test_the_share_of_a_node_is_found_out_before_the_prices_change(manager):
    manager.farms_edit(farm_id=1, resource_prices=[{"currency": "EUR", "hru": 7}])
    manager.nodes_remove(node_id=key_of("west").node_id, lost=True)
    assert owed(manager, 1) == ["18.00 EUR"]


def test_the_share_of_a_node_that_was_gone_before_is_estimated_and_nothing_goes_back_twice(manager):
    assert (owed(manager, 3), owed(manager, 4)) == ([], ["18.00 EUR"])
    manager.nodes_remove(node_id=key_of("north").node_id, lost=True)
    assert (owed(manager, 3), owed(manager, 4)) == ([], ["27.00 EUR"])


def test_what_the_operator_deleted_is_owed_and_counts_in_the_earnings(manager):
    (grace,) = [each for each in manager.reservations_attention().actors if each.name == "grace.3bot"]
    assert (grace.does, grace.reservations, owed(manager, 2)) == ("refund", [2], ["9.00 EUR"])
    assert [(each.received, each.owed) for each in manager.farms_earnings(farm_id=2).months] == [("10.00", "9.00")]
    assert [(each.received, each.returned) for each in manager.farms_earnings(farm_id=1).months] == [("90.00", "30.00")]


def test_an_unpaid_reservation_holds_its_capacity_for_seven_days_from_the_first_start(store, clock):
    def reserved_after(days):
        clock.now += days * DAY
        with workloadmanager.start(store, clock=clock, packages=None) as manager:
            return {each.node_id: each.reserved.hdd for each in manager.nodes_find().nodes}[key_of("north").node_id]

    assert [reserved_after(days) for days in (0, 6, 1)] == [1300, 1300, 300]
