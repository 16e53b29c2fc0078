"""Orders and extensions that start without their farmer, as her rule accepts them."""

import pytest
from support.money import DAY, books, disks, owed, set_prices
from world import OPERATOR, user

from workloadmanager.actors import with_accepted


def accept(own, farm_id=1, **rule):
    return own.call("farms_accept", farm_id=farm_id, **rule)


def order(own, sizes=None, customer=None, **changes):
    """Register a signed order without co-signers."""
    data = disks(own, sizes or {own.north: 100}, signing_request_provision={}, **changes)
    return own.register_signed(data, customer)


def states(own, reservation):
    return [(each.state, each.amount) for each in own.status(reservation).payments]


def test_a_free_order_of_a_trusted_customer_runs_at_once_and_the_history_says_why(own):
    accept(own, add=[own.alice.tid], caller=user(own.frank))
    one = order(own)
    last = own.get(one).history[-1]
    assert (one.next_action, last.call, last.who) == ("deploy", "accepted_as_trusted", str(own.frank.tid))
    assert (len(own.polled(own.north, one)), states(own, one)) == (1, [("free", "")])
    assert order(own, customer=own.bob).next_action == "pay"


def test_the_rule_counts_once_the_co_signers_have_signed(own):
    accept(own, everybody=True)
    one = own.bring("sign")
    assert own.sign(one, "provision", own.bob).next_action == "sign"
    assert own.sign(one, "provision", own.carol).next_action == "deploy"
    assert own.get(one).history[-1].call == "accepted_as_free"


def test_a_new_rule_starts_what_waits_and_its_end_stops_nothing(own):
    waiting, of_bob = order(own), order(own, customer=own.bob)
    assert accept(own, add=[own.alice.tid]).started == [waiting.id]
    accept(own, remove=[own.alice.tid])
    assert [own.state(each) for each in (waiting, of_bob, order(own))] == ["deploy", "pay", "pay"]


def test_everybody_gets_only_what_costs_nothing(own):
    accept(own, everybody=True)
    set_prices(own)
    assert order(own).next_action == "pay"
    set_prices(own, hru=0)
    assert order(own).next_action == "deploy"


def test_each_farmer_and_each_farm_has_to_accept(own):
    accept(own, everybody=True)
    two_farms, two_farmers = order(own, {own.north: 1, own.named: 1}), order(own, {own.north: 1, own.south: 1})
    assert [each.who for each in own.status(two_farms).tasks] == [str(own.frank.tid)]
    assert [each.who for each in own.status(two_farmers).tasks] == [str(own.grace.tid)]
    assert own.sign(two_farmers, "farmer", own.grace).next_action == "deploy"


def test_the_rule_of_a_nodes_buyer_does_not_accept_for_the_seller(own):
    waiting = order(own)
    own.call("nodes_edit", node_id=own.north.node_id, farm_id=2)
    assert accept(own, farm_id=2, everybody=True).started == []
    assert own.state(waiting) == "pay"


def test_the_limits_count_all_free_orders_of_one_customer(own):
    accept(own, everybody=True, disk=150, seconds=30 * DAY)
    first = order(own)
    assert [order(own, {own.north: size}).next_action for size in (51, 50)] == ["pay", "deploy"]
    assert [order(own, customer=own.bob, days=days).next_action for days in (31, 30)] == ["pay", "deploy"]
    own.sign(first, "delete", own.bob, own.carol)
    assert order(own).next_action == "deploy"


@pytest.mark.parametrize("limit", [{"millicores": 999}, {"memory": 1023}])
def test_cores_and_memory_are_limited_too(own, limit):
    for farm_id in (1, 2):
        accept(own, farm_id, everybody=True, **(limit if farm_id == 1 else {}))
    one = own.register_signed(own.every_kind(signing_request_provision={}))
    assert [each.who for each in own.status(one).tasks] == [str(own.frank.tid)]


def test_everybody_cannot_overbook_a_node(own):
    own.call("nodes_update_total_capacity", node_id=own.north.node_id, resource={"cru": 1, "mru": 1, "hru": 150})
    accept(own, everybody=True)
    assert [order(own, customer=each).next_action for each in (own.alice, own.bob)] == ["deploy", "pay"]


def test_an_extension_is_accepted_within_the_limit_of_time(own):
    accept(own, everybody=True, seconds=40 * DAY)
    one = order(own)
    for days, ends in ((41, 30), (40, 40)):
        own.answer("extend", one, own.alice, until=own.clock.now + days * DAY)
        assert own.status(one).ends == own.clock.now + ends * DAY


def test_a_trusted_customer_gets_credit_which_the_farmer_confirms_later(own):
    set_prices(own)
    accept(own, add=[own.alice.tid])
    one = order(own)
    until = own.status(one).ends + 15 * DAY
    own.answer("extend", one, own.alice, until=until)
    assert (own.status(one).ends, states(own, one)) == (until, [("credit", "10.00"), ("credit", "5.00")])
    assert [each.credit for each in own.call("farms_earnings", farm_id=1).months] == ["10.00", "5.00"]
    own.sign(one, "farmer", own.frank)
    own.answer("extend-paid", one, own.frank, until=until)
    assert (states(own, one), owed(own, one)) == ([("paid", "10.00"), ("paid", "5.00")], [])


def test_a_price_on_credit_falls_by_what_would_be_owed(own):
    set_prices(own)
    accept(own, add=[own.alice.tid])
    one = order(own)
    own.clock.now += 12 * DAY
    own.call("sign_delete", caller=OPERATOR, reservation_id=one.id)
    assert (states(own, one), owed(own, one)) == ([("credit", "4.00")], [])
    own.sign(one, "farmer", own.frank)
    assert (states(own, one), books(own, one)) == ([("paid", "4.00")], [{"ran": "4.00"}])


def test_nothing_is_due_for_an_accepted_part_of_an_order_that_never_runs(own):
    set_prices(own)
    accept(own, add=[own.alice.tid])
    one = order(own, {own.north: 100, own.south: 1})
    own.answer("decline", one, own.grace)
    assert states(own, one) == []
    own.sign(one, "farmer", own.frank)
    assert owed(own, one) == ["10.00 EUR"]


def test_pages_can_foresee_what_a_rule_will_accept(own):
    accept(own, add=[own.alice.tid])
    one, context = own.register(), own.context()
    with own.manager.store.read() as reader:
        case = context.documents.case(reader.get(one.id))
    assert [each.tid for each in with_accepted(context, case).terms.accepted] == [own.frank.tid]
    assert len(own.get(one).history) == 1


def test_everybody_does_not_extend_an_order_whose_price_was_agreed_elsewhere(own):
    one = order(own)
    own.sign(one, "farmer", own.frank)
    accept(own, everybody=True)
    own.answer("extend", one, own.alice, until=own.status(one).ends + DAY)
    assert states(own, one) == [("paid", ""), ("due", "")]


def test_an_accepted_order_counts_for_the_limits_also_after_its_hold_was_released(own):
    accept(own, everybody=True, disk=100)
    order(own, {own.north: 100, own.south: 1}, wait=30)
    own.clock.now += 8 * DAY
    assert own.state(order(own)) == "pay"
