"""Containers that use disks and networks of other orders: both sides are told before something is lost."""

import pytest

from workloadmanager.rules import format_gwid


@pytest.fixture
def lender(own):
    """An order with a disk and a network on the first node, which runs for an hour. Nothing writes to the disk."""
    data = own.every_kind()
    data["containers"][0]["volumes"] = []
    return own.bring("deploy", data)


def using(own, lender, seconds=3600, **changes):
    """An order of a container that uses another order's disk and network."""
    container = {
        "workload_id": 1,
        "node_id": own.north.node_id,
        "flist": "https://hub.grid.tf/example/web.flist",
        "volumes": [{"volume_id": format_gwid(lender.id, 3), "mountpoint": "/data"}],
        "network_connection": [{"network_id": network_of(lender), "ipaddress": "10.1.1.11"}],
        **changes,
    }
    return own.register(own.order(volumes=[], containers=[container], expiration_reservation=own.clock.now + seconds))


def network_of(lender):
    return lender.data_reservation.networks[0].name


def test_who_deletes_an_order_is_told_who_uses_it(own, lender):
    assert own.status(lender).warnings == []
    one = using(own, lender)
    machine = {"workload_id": 1, "node_id": own.south.node_id, "size": 1, "network_id": network_of(lender)}
    other = own.register(own.order(volumes=[], kubernetes=[{**machine, "ipaddress": "10.1.2.11"}]))
    assert own.status(lender).warnings == [
        f"container {one.id}-1 uses its disk {lender.id}-3",
        f"container {one.id}-1 uses its network {network_of(lender)}",
        f"machine {other.id}-1 uses its network {network_of(lender)}",
    ]
    own.sign(one, "delete", own.bob, own.carol)
    own.sign(other, "delete", own.bob, own.carol)
    assert own.status(lender).warnings == []


def test_an_order_says_what_ends_before_it(own, lender):
    lasting = using(own, lender, 7200)
    end = "2027-01-15 09:00:00 UTC"
    assert own.status(lasting).warnings == [
        f"container {lasting.id}-1 uses disk {lender.id}-3, which ends before it, at {end}",
        f"container {lasting.id}-1 uses network {network_of(lender)}, which ends before it, at {end}",
    ]
    own.extend(lender, own.clock.now + 7200, own.frank)
    assert own.status(lasting).warnings == []
    own.sign(lender, "delete", own.bob, own.carol)
    assert own.status(lasting).warnings == [
        f"container {lasting.id}-1 uses disk {lender.id}-3, which is deleted",
        f"container {lasting.id}-1 uses network {network_of(lender)}, which is deleted",
    ]


def test_lists_have_no_warnings(own, lender):
    using(own, lender)
    assert [each.warnings for each in own.call("reservation_list", status=True).statuses] == [[], []]
