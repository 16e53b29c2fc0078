"""Orders and extensions that start without their farmer, as her rule accepts them."""

import pytest
from support.money import DAY, books, disks, owed, set_prices
from support.revisions import App
from support.world import OPERATOR, user

from workloadmanager.engine import drop_derived_documents, with_accepted


def accept(new_world, farm_id=1, **rule):
    return new_world.call("farms_accept", farm_id=farm_id, **rule)


def order(new_world, sizes=None, customer=None, **changes):
    """Register a signed order without co-signers."""
    data = disks(new_world, sizes or {new_world.north: 100}, signing_request_provision={}, **changes)
    return new_world.register_signed(data, customer)


def states(new_world, reservation):
    return [(each.state, each.amount) for each in new_world.status(reservation).payments]


def test_a_free_reservation_of_a_trusted_customer_runs_at_once_and_the_history_says_why(new_world):
    accept(new_world, add=[new_world.alice.tid], caller=user(new_world.frank))
    one = order(new_world)
    last = new_world.get(one).history[-1]
    assert (one.next_action, last.call, last.who) == ("deploy", "accepted_as_trusted", str(new_world.frank.tid))
    assert (len(new_world.polled(new_world.north, one)), states(new_world, one)) == (1, [("free", "")])
    assert order(new_world, customer=new_world.bob).next_action == "pay"


def test_the_rule_counts_once_the_co_signers_have_signed(new_world):
    accept(new_world, everybody=True)
    one = new_world.bring("sign")
    assert new_world.sign(one, "provision", new_world.bob).next_action == "sign"
    assert new_world.sign(one, "provision", new_world.carol).next_action == "deploy"
    assert new_world.get(one).history[-1].call == "accepted_as_free"


def test_a_new_rule_starts_what_waits_and_its_end_stops_nothing(new_world):
    waiting, of_bob = order(new_world), order(new_world, customer=new_world.bob)
    assert accept(new_world, add=[new_world.alice.tid]).started == [waiting.id]
    accept(new_world, remove=[new_world.alice.tid])
    assert [new_world.state(each) for each in (waiting, of_bob, order(new_world))] == ["deploy", "pay", "pay"]


def test_everybody_gets_only_what_costs_nothing(new_world):
    accept(new_world, everybody=True)
    set_prices(new_world)
    assert order(new_world).next_action == "pay"
    set_prices(new_world, hru=0)
    assert order(new_world).next_action == "deploy"


def test_each_farmer_and_each_farm_has_to_accept(new_world):
    accept(new_world, everybody=True)
    two_farms, two_farmers = (
        order(new_world, {new_world.north: 1, new_world.named: 1}),
        order(new_world, {new_world.north: 1, new_world.south: 1}),
    )
    assert [each.who for each in new_world.status(two_farms).tasks] == [str(new_world.frank.tid)]
    assert [each.who for each in new_world.status(two_farmers).tasks] == [str(new_world.grace.tid)]
    assert new_world.sign(two_farmers, "farmer", new_world.grace).next_action == "deploy"


def test_the_rule_of_a_nodes_buyer_does_not_accept_for_the_seller(new_world):
    waiting = order(new_world)
    new_world.call("nodes_edit", node_id=new_world.north.node_id, farm_id=2)
    assert accept(new_world, farm_id=2, everybody=True).started == []
    assert new_world.state(waiting) == "pay"


def test_the_limits_count_all_free_reservations_of_one_customer(new_world):
    accept(new_world, everybody=True, disk=150, seconds=30 * DAY)
    first = order(new_world)
    assert [order(new_world, {new_world.north: size}).next_action for size in (51, 50)] == ["pay", "deploy"]
    assert [order(new_world, customer=new_world.bob, days=days).next_action for days in (31, 30)] == ["pay", "deploy"]
    new_world.sign(first, "delete", new_world.bob, new_world.carol)
    assert order(new_world).next_action == "deploy"


def test_a_new_rule_starts_the_waiting_reservations_of_each_customer_up_to_its_limits(new_world):
    asked = [(new_world.alice, 60), (new_world.bob, 100), (new_world.alice, 50), (new_world.alice, 40)]
    ids = [order(new_world, {new_world.north: size}, customer).id for customer, size in asked]
    assert accept(new_world, everybody=True, disk=100).started == [ids[0], ids[1], ids[3]]
    assert accept(new_world, everybody=True, disk=149).started == []
    assert accept(new_world, everybody=True, disk=150).started == [ids[2]]


def test_a_new_rule_does_not_read_all_waiting_reservations_for_each_one(new_world, decoded):
    ids = [order(new_world).id for _ in range(12)]
    decoded.clear()
    assert accept(new_world, everybody=True, disk=10_000).started == ids
    assert 0 < max(map(decoded.count, ids)) <= 5


def test_a_rule_without_limits_on_capacity_reads_no_other_reservation(new_world, decoded):
    accept(new_world, everybody=True, seconds=30 * DAY)
    order(new_world)
    decoded.clear()
    second = order(new_world)
    assert (second.next_action, set(decoded)) == ("deploy", {second.id})


def test_the_limits_decode_only_what_was_accepted_as_free_and_only_once(new_world, decoded):
    accept(new_world, everybody=True)
    order(new_world, {new_world.south: 100})
    free = order(new_world)  # this adds both to the reserved capacity, which decodes them once
    accept(new_world, everybody=True, disk=1000)
    decoded.clear()
    first = order(new_world)
    assert (first.next_action, set(decoded)) == ("deploy", {free.id, first.id})
    decoded.clear()
    second = order(new_world)
    assert (second.next_action, set(decoded)) == ("deploy", {second.id})


@pytest.mark.parametrize("is_rebuilt", [False, True])
def test_the_limits_follow_expiries_revisions_and_what_started_without_a_limit(new_world, is_rebuilt):
    accept(new_world, everybody=True, disk=200)
    order(new_world, days=1)
    app = App(new_world)
    app.change(app.edited(2, size=50))
    accept(new_world, everybody=True, disk=0)
    order(new_world, {new_world.north: 120})
    accept(new_world, everybody=True, disk=200)
    new_world.clock.now += 2 * DAY
    assert app.status().revision == 2
    if is_rebuilt:
        new_world.manager.store.write(drop_derived_documents)
    assert [order(new_world, {new_world.north: size}).next_action for size in (31, 30)] == ["pay", "deploy"]


@pytest.mark.parametrize("limit", [{"millicores": 999}, {"memory": 1023}])
def test_cores_and_memory_are_limited_too(new_world, limit):
    for farm_id in (1, 2):
        accept(new_world, farm_id, everybody=True, **(limit if farm_id == 1 else {}))
    one = new_world.register_signed(new_world.every_kind(signing_request_provision={}))
    assert [each.who for each in new_world.status(one).tasks] == [str(new_world.frank.tid)]


def test_everybody_cannot_overbook_a_node(new_world):
    new_world.call(
        "nodes_update_total_capacity", node_id=new_world.north.node_id, resource={"cru": 1, "mru": 1, "hru": 150}
    )
    accept(new_world, everybody=True)
    assert [order(new_world, customer=each).next_action for each in (new_world.alice, new_world.bob)] == [
        "deploy",
        "pay",
    ]


def test_an_extension_is_accepted_within_the_limit_of_time(new_world):
    accept(new_world, everybody=True, seconds=40 * DAY)
    one = order(new_world)
    for days, ends in ((41, 30), (40, 40)):
        new_world.answer("extend", one, new_world.alice, until=new_world.clock.now + days * DAY)
        assert new_world.status(one).ends == new_world.clock.now + ends * DAY


def test_a_trusted_customer_gets_credit_which_the_farmer_confirms_later(new_world):
    set_prices(new_world)
    accept(new_world, add=[new_world.alice.tid])
    one = order(new_world)
    until = new_world.status(one).ends + 15 * DAY
    new_world.answer("extend", one, new_world.alice, until=until)
    assert (new_world.status(one).ends, states(new_world, one)) == (until, [("credit", "10.00"), ("credit", "5.00")])
    assert [each.credit for each in new_world.call("farms_earnings", farm_id=1).months] == ["10.00", "5.00"]
    new_world.sign(one, "farmer", new_world.frank)
    new_world.answer("extend-paid", one, new_world.frank, until=until)
    assert (states(new_world, one), owed(new_world, one)) == ([("paid", "10.00"), ("paid", "5.00")], [])


def test_a_price_on_credit_falls_by_what_would_be_owed(new_world):
    set_prices(new_world)
    accept(new_world, add=[new_world.alice.tid])
    one = order(new_world)
    new_world.clock.now += 12 * DAY
    new_world.call("sign_delete", caller=OPERATOR, reservation_id=one.id)
    assert (states(new_world, one), owed(new_world, one)) == ([("credit", "4.00")], [])
    new_world.sign(one, "farmer", new_world.frank)
    assert (states(new_world, one), books(new_world, one)) == ([("paid", "4.00")], [{"ran": "4.00"}])


def test_nothing_is_due_for_an_accepted_part_of_a_reservation_that_never_runs(new_world):
    set_prices(new_world)
    accept(new_world, add=[new_world.alice.tid])
    one = order(new_world, {new_world.north: 100, new_world.south: 1})
    new_world.answer("decline", one, new_world.grace)
    assert states(new_world, one) == []
    new_world.sign(one, "farmer", new_world.frank)
    assert owed(new_world, one) == ["10.00 EUR"]


def test_pages_can_foresee_what_a_rule_will_accept(new_world):
    accept(new_world, add=[new_world.alice.tid])
    one, context = new_world.register(), new_world.context()
    with new_world.manager.store.read() as reader:
        case = context.documents.case(reader.get(one.id))
    assert [each.tid for each in with_accepted(context, case).terms.accepted] == [new_world.frank.tid]
    assert len(new_world.get(one).history) == 1


def test_everybody_does_not_extend_a_reservation_whose_price_was_agreed_elsewhere(new_world):
    one = order(new_world)
    new_world.sign(one, "farmer", new_world.frank)
    accept(new_world, everybody=True)
    new_world.answer("extend", one, new_world.alice, until=new_world.status(one).ends + DAY)
    assert states(new_world, one) == [("paid", ""), ("due", "")]


def test_an_accepted_reservation_counts_for_the_limits_also_after_its_hold_was_released(new_world):
    accept(new_world, everybody=True, disk=100)
    order(new_world, {new_world.north: 100, new_world.south: 1}, wait=30)
    new_world.clock.now += 8 * DAY
    assert new_world.state(order(new_world)) == "pay"
