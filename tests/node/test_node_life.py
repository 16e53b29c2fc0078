"""The whole life of an order on a real node."""

import pytest
from support.machines.images import busybox
from support.waiting import until

pytestmark = pytest.mark.node

DAY = 86400


@pytest.mark.long
def test_a_reservation_is_looked_after_until_its_end(grid):
    """Ordered with its price, paid, a failed container tried again, warned, extended, over, gone."""
    here = grid()
    world, (node,) = here.world, here.nodes
    farm = world.manager.directory.find_farm(here.farm)
    world.call(
        "farms_edit", farm_id=farm.id, resource_prices=[{"currency": "EUR", "hru": 720}], wallet_addresses=["X1"]
    )
    late = here.container(node, "10.10.1.3", flist="docker://localhost/local/late:1")
    order = here.order(
        networks=[here.network(node)],
        volumes=[{"node_id": node.node_id, "size": 1}],
        containers=[here.container(node, volumes=[{"volume_id": "-2", "mountpoint": "/data"}]), late],
    )
    assert [(each.amount, each.account) for each in world.status(order).prices] == [("1.00", "X1")]  # for one hour
    until(lambda: here.status(order) == {"1": "ok", "2": "ok", "3": "ok", "4": "error"}, "the failure of one container")

    node.build("local/late:1", busybox(), here.registry)
    world.call("workload_retry", gwid=f"{order.id}-4")
    here.wait(order)
    here.inside(order, 3, "echo precious > /data/file")
    assert len(node.podman_as_farmer("ps", "--quiet").split()) == 2

    def skip_to(now):
        """Set the clock, and let the node poll, which would be offline otherwise."""
        world.clock.now = now
        here.delete(here.wait(here.order(volumes=[{"node_id": node.node_id, "size": 1}])))

    end = order.data_reservation.expiration_reservation
    skip_to(end - 300)
    assert "ends in 5 minutes" in world.status(order).summary
    assert [(each.who, each.does) for each in world.call("reservations_attention").actors] == [
        (str(world.alice.tid), "end")
    ]
    for purpose, person in (("extend", world.alice), ("extend-paid", world.frank)):
        world.answer(purpose, order, person, until=end + 30 * DAY)
    skip_to(end + 30 * DAY - 1)
    assert here.inside(order, 3, "cat /data/file") == "precious"
    assert set(here.status(order).values()) == {"ok"}

    world.clock.now += 1
    until(lambda: world.state(order) == "deleted", "the end")
    assert here.traces() == []
