"""Containers that use disks and networks of other orders: both sides are warned before something is lost."""

import pytest
from support.revisions import App

from workloadmanager.engine import drop_derived_documents
from workloadmanager.engine.transactions._reading import catch_up
from workloadmanager.rules import format_gwid


@pytest.fixture
def lender(new_world):
    """An order with a disk and a network on the first node, which runs for an hour. Nothing writes to the disk."""
    data = new_world.every_kind()
    data["containers"][0] |= {"volumes": [], "interactive": False}
    return new_world.bring("deploy", data)


def using(new_world, lender, seconds=3600, **changes):
    """An order of a container that uses another order's disk and network."""
    container = {
        "workload_id": 1,
        "node_id": new_world.north.node_id,
        "flist": "https://hub.grid.tf/example/web.flist",
        "volumes": [{"volume_id": format_gwid(lender.id, 3), "mountpoint": "/data"}],
        "network_connection": [{"network_id": network_of(lender), "ipaddress": "10.1.1.11"}],
        **changes,
    }
    return new_world.register(
        new_world.order(volumes=[], containers=[container], expiration_reservation=new_world.clock.now + seconds)
    )


def network_of(lender):
    return lender.data_reservation.networks[0].name


def test_who_deletes_a_reservation_is_told_who_uses_it(new_world, lender):
    assert new_world.status(lender).warnings == []
    one = using(new_world, lender)
    machine = {"workload_id": 1, "node_id": new_world.south.node_id, "size": 1, "network_id": network_of(lender)}
    other = new_world.register(new_world.order(volumes=[], kubernetes=[{**machine, "ipaddress": "10.1.2.11"}]))
    assert new_world.status(lender).warnings == [
        f"container {one.id}-1 uses its volume {lender.id}-3",
        f"container {one.id}-1 uses its network {network_of(lender)}",
        f"machine {other.id}-1 uses its network {network_of(lender)}",
    ]
    new_world.sign(one, "delete", new_world.bob, new_world.carol)
    new_world.sign(other, "delete", new_world.bob, new_world.carol)
    assert new_world.status(lender).warnings == []


def test_a_reservation_says_what_ends_before_it(new_world, lender):
    lasting = using(new_world, lender, 7200)
    end = "2027-01-15 09:00:00 UTC"
    assert new_world.status(lasting).warnings == [
        f"container {lasting.id}-1 uses volume {lender.id}-3, which ends before it, at {end}",
        f"container {lasting.id}-1 uses network {network_of(lender)}, which ends before it, at {end}",
    ]
    new_world.extend(lender, new_world.clock.now + 7200, new_world.frank)
    assert new_world.status(lasting).warnings == []
    new_world.sign(lender, "delete", new_world.bob, new_world.carol)
    assert new_world.status(lasting).warnings == [
        f"container {lasting.id}-1 uses volume {lender.id}-3, which is deleted",
        f"container {lasting.id}-1 uses network {network_of(lender)}, which is deleted",
    ]


def test_a_lender_is_warned_of_a_mount_that_a_revision_adds(new_world, lender):
    app = App(new_world)
    assert new_world.status(lender).warnings == []
    app.change(app.edited(4, volumes=[{"volume_id": format_gwid(lender.id, 3), "mountpoint": "/shared"}]))
    assert new_world.status(lender).warnings == [f"container {app.id}-4 (web) uses its volume {lender.id}-3"]


def test_a_lender_is_warned_before_and_after_a_server_has_rebuilt_its_documents(new_world, lender):
    one = using(new_world, lender, volumes=[])
    expected = [f"container {one.id}-1 uses its network {network_of(lender)}"]
    new_world.manager.store.write(drop_derived_documents)
    assert new_world.status(lender).warnings == expected
    catch_up(new_world.manager._runtime.context)
    assert new_world.status(lender).warnings == expected


def test_no_other_reservation_is_read_if_the_customer_never_borrowed(new_world, lender, decoded):
    new_world.register(new_world.order(description=f"mentions {network_of(lender)}"))
    decoded.clear()
    assert new_world.status(lender).warnings == []
    assert decoded == [lender.id]


def test_lists_have_no_warnings(new_world, lender):
    using(new_world, lender)
    assert [each.warnings for each in new_world.call("reservation_list", status=True).statuses] == [[], []]
