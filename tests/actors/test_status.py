"""How reservations are doing, as people ask for it."""

import pytest
from support.world import NOW

from workloadmanager.schema import to_dict


def doing(world, reservation):
    """The summary of a reservation, and each workload with its status and message."""
    reply = world.call("reservation_get", reservation_id=reservation.id, status=True).status
    return reply.summary, [(each.workload_id.partition("-")[2], each.status, each.message) for each in reply.workloads]


def test_each_workload_has_a_status_on_its_node(world):
    two = [{"workload_id": number, "node_id": world.north.node_id, "size": 1} for number in (1, 2)]
    one = world.bring("pay", world.order(volumes=two))
    assert doing(world, one)[1] == [("1", "waiting", ""), ("2", "waiting", "")]
    world.sign(one, "farmer", world.frank)
    assert doing(world, one) == ("0 of 2 ok, 2 pending", [("1", "pending", ""), ("2", "pending", "")])
    world.report(f"{one.id}-1", world.north)
    world.report(f"{one.id}-2", world.north, "error", message="no room")
    assert doing(world, one) == ("1 of 2 ok, 1 error", [("1", "ok", ""), ("2", "error", "no room")])
    world.sign(one, "delete", world.bob, world.carol)
    world.gone(f"{one.id}-1", world.north)
    assert doing(world, one) == ("1 of 2 deleted, 1 pending", [("1", "deleted", ""), ("2", "pending", "no room")])
    world.gone(f"{one.id}-2", world.north)
    assert doing(world, one)[0] == "2 of 2 deleted"


@pytest.mark.parametrize(
    ("state", "text"),
    [
        ("create", "waits for alice.3bot to sign, 10 minutes left"),
        ("sign", "waits for 2 of bob.3bot, carol.3bot, dave.3bot to sign, 10 minutes left"),
        ("pay", "waits for frank.3bot to confirm payment, 10 minutes left"),
        ("invalid", "was not deployed in time"),
    ],
)
def test_a_reservation_that_waits_says_for_whom_and_how_long(world, state, text):
    assert doing(world, world.bring(state))[0] == text


def test_a_status_says_who_has_to_do_what_until_when_and_how_many_have(new_world):
    two = [{"workload_id": number, "node_id": new_world.north.node_id, "size": 1} for number in (1, 2)]
    one = new_world.bring("sign", new_world.order(volumes=two))
    due, north = one.data_reservation.expiration_provisioning, new_world.north.node_id
    bob, carol, dave, alice, frank = (
        str(each.tid) for each in (new_world.bob, new_world.carol, new_world.dave, new_world.alice, new_world.frank)
    )

    def tasks():
        reply = new_world.call("reservation_get", reservation_id=one.id, status=True).status.tasks
        return [(each.who, each.does, each.until, each.done, each.needed) for each in reply]

    assert tasks() == [(tid, "sign_provision", due, 0, 2) for tid in (bob, carol, dave)]
    new_world.sign(one, "provision", new_world.carol)
    assert tasks() == [(tid, "sign_provision", due, 1, 2) for tid in (bob, dave)]
    new_world.sign(one, "provision", new_world.bob)
    assert tasks() == [(frank, "sign_farmer", due, 0, 1)]
    new_world.sign(one, "farmer", new_world.frank)
    new_world.report(f"{one.id}-1", new_world.north, "error")
    assert tasks() == [(north, "set_workload_result", 0, 1, 2), (alice, "look", 0, 0, 0)]
    new_world.sign(one, "delete", new_world.bob, new_world.carol)
    assert tasks() == [(north, "workload_deleted", 0, 0, 2)]


def test_the_time_that_is_left_is_told_in_the_largest_fitting_unit(new_world):
    days, hours, minutes = 2 * 86400, 2 * 3600, 120
    one = new_world.register(new_world.order(expiration_provisioning=NOW + days, expiration_reservation=NOW + days))
    left = {days: "2 days", days - 1: "47 hours", hours: "2 hours", hours - 1: "119 minutes"}
    for seconds, text in (left | {minutes: "2 minutes", minutes - 1: "119 seconds"}).items():
        new_world.clock.now = NOW + days - seconds
        assert doing(new_world, one)[0] == f"waits for alice.3bot to sign, {text} left"


def test_a_list_tells_the_status_of_each(world):
    """Only if it is asked for; otherwise replies are as they were."""
    one, other = world.bring("create"), world.bring("deploy")
    reply = world.call("reservation_list", cursor=one.id, status=True)
    assert [each.id for each in reply.reservations] == [one.id, other.id]
    assert [each.summary for each in reply.statuses] == [doing(world, each)[0] for each in (one, other)]
    assert set(to_dict(world.call("reservation_list", cursor=one.id))) == {"reservations"}
    reported = world.call("reservation_get", reservation_id=one.id, history=True, status=True)
    assert (reported.history[0].call, reported.status.workloads[0].status) == ("reservation_register", "waiting")


def test_a_status_has_the_address_of_a_workload(new_world):
    """As ordered, until the node reports a better one: a public address, or where a zdb listens."""
    new_world.call("nodes_offer", node_id=new_world.south.node_id, kinds=["zdb", "kubernetes", "network"])
    order = new_world.every_kind()
    reservation = new_world.bring("deploy", order)

    def addresses():
        reply = new_world.call("reservation_get", reservation_id=reservation.id, status=True).status.workloads
        return {each.workload_id.partition("-")[2]: each.address for each in reply}

    ordered = {"1": "", "2": "10.1.1.10", "3": "", "4": "", "5": "10.1.2.10"}
    assert addresses() == ordered
    new_world.report(f"{reservation.id}-2", new_world.north, data_json='{"public_ip6": "2001:db8::7"}')
    for reported, address in (
        ('{"Namespace": "4", "IP": "10.1.2.2", "Port": 9900}', "10.1.2.2:9900"),
        ('{"IP": "fd00::2", "Port": 9900}', "[fd00::2]:9900"),
        ('{"IP": "10.1.2.2\\u001b[2J", "Port": 9900}', ""),
        ('{"IP": "10.1.2.2", "Port": "9900"}', ""),
        ("[]", ""),
    ):
        new_world.report(f"{reservation.id}-4", new_world.south, data_json=reported)
        assert addresses() == {**ordered, "2": "2001:db8::7", "4": address}


def test_what_tells_a_status_may_be_registered_again(world):
    """The status is the server's, as the id is."""
    one = to_dict(world.register())
    again = {**one, "status": {"summary": "fine", "workloads": []}}
    assert world.call("reservation_register", reservation=again).id > one["id"]
