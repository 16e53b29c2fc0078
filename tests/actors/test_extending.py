"""Running reservations with a later end: who signs, what counts for whom, and what happens at the end."""

import pytest

import workloadmanager
from workloadmanager.bcdb import open_store
from workloadmanager.errors import Conflict, InputError, PermissionDenied

DAY = 86400
HOUR = 3600


def on_both(own):
    """The data of an order with a disk at each of two farmers."""
    volumes = [
        {"workload_id": number, "node_id": machine.node_id, "size": 10}
        for number, machine in enumerate((own.north, own.south), 1)
    ]
    return own.order(volumes=volumes)


@pytest.fixture
def running(own):
    """A reservation with a disk at each of two farmers, which ends in an hour."""
    one = own.bring("deploy", on_both(own))
    for number, machine in enumerate((own.north, own.south), 1):
        own.report(f"{one.id}-{number}", machine)
    return one


def end_of(reservation):
    return reservation.data_reservation.expiration_reservation


def deleting(own, reservation):
    """Tell for each of the two nodes whether it has to delete what it runs."""
    polled = (own.polled(machine, reservation) for machine in (own.north, own.south))
    return [[each.to_delete for each in workloads] == [True] for workloads in polled]


def test_an_extended_reservation_runs_past_its_first_end(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank, own.grace)
    assert own.status(running).ends == until
    own.clock.now = until - 1
    assert deleting(own, running) == [False, False]
    own.clock.now = until
    assert deleting(own, running) == [True, True]
    assert own.state(running) == "delete"


def test_each_farmer_who_confirms_the_payment_moves_the_end_at_their_own_nodes(own, running):
    until = end_of(running) + 10 * DAY
    own.extend(running, until, own.frank)
    own.clock.now = end_of(running) + 3 * DAY - 1
    assert deleting(own, running) == [False, False]
    own.clock.now += 1
    assert deleting(own, running) == [False, True]
    assert own.state(running) == "deploy"
    own.gone(f"{running.id}-2", own.south)
    own.clock.now = until
    assert deleting(own, running) == [True, False]
    assert own.gone(f"{running.id}-1", own.north).next_action == "deleted"


def test_a_poll_says_on_request_until_when_each_workload_is_paid(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank)
    polls = [own.call("workloads_list", node_id=each.node_id, ends=True) for each in (own.north, own.south, own.named)]
    assert [each.ends for each in polls] == [[until], [end_of(running)], []]
    assert own.call("workloads_list", ends=True).ends == [until, end_of(running)]


def test_a_payment_within_three_days_after_the_end_still_counts(own, running):
    until = end_of(running) + 10 * DAY
    own.extend(running, until, own.frank)
    own.clock.now = end_of(running) + 2 * DAY
    own.answer("extend-paid", running, own.grace, until=until)
    own.clock.now = until - 1
    assert deleting(own, running) == [False, False]


def test_without_the_co_signers_it_ends_as_ordered(own, running):
    until = end_of(running) + DAY
    own.answer("extend", running, own.alice, until=until)
    own.answer("extend", running, own.bob, until=until)
    with pytest.raises(Conflict, match=r"waits for co-signers before the payment .*1 of 2, missing"):
        own.answer("extend-paid", running, own.frank, until=until)
    own.clock.now = end_of(running)
    assert deleting(own, running) == [True, True]


def test_a_new_request_asks_everybody_again(own, running):
    first, second = end_of(running) + DAY, end_of(running) + 2 * DAY
    own.extend(running, first)
    own.answer("extend", running, own.alice, until=second)
    with pytest.raises(Conflict, match="newer request"):
        own.answer("extend", running, own.dave, until=first, number=1)
    assert [(task.does, task.who) for task in own.status(running).tasks] == [
        ("sign_extend", str(person.tid)) for person in (own.bob, own.carol, own.dave)
    ]


def test_the_present_end_withdraws_a_request(own, running):
    end = end_of(running)
    own.extend(running, end + DAY)
    own.answer("extend", running, own.alice, until=end)
    assert own.status(running).tasks == []
    own.clock.now = end
    assert deleting(own, running) == [True, True]


def test_a_repeated_request_adds_nothing(own, running):
    until = end_of(running) + DAY
    own.answer("extend", running, own.alice, until=until)
    own.answer("extend", running, own.alice, until=until, number=1)
    assert (own.status(running).requests, len(own.get(running).history)) == (1, 9)


def test_a_farmer_who_answers_twice_has_answered_once(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank)
    own.answer("decline", running, own.grace)
    before = own.content()
    own.answer("extend-paid", running, own.frank, until=until)
    own.answer("decline", running, own.grace)
    assert own.content() == before


def test_the_signature_of_a_withdrawn_request_never_counts_again(own, running):
    end = end_of(running)
    own.answer("extend", running, own.alice, until=end + DAY)
    own.answer("extend", running, own.alice, until=end)
    with pytest.raises(Conflict, match="newer request"):
        own.answer("extend", running, own.alice, until=end + DAY, number=1)


def test_an_end_before_the_present_one_or_too_far_away_is_refused(own, running):
    with pytest.raises(Conflict, match="cannot end earlier; delete it instead"):
        own.answer("extend", running, own.alice, until=end_of(running) - 1)
    with pytest.raises(InputError, match="too far away: the latest is"):
        own.answer("extend", running, own.alice, until=own.clock.now + 11 * 365 * DAY)


def test_who_signed_the_deletion_cannot_ask_for_a_later_end(own, running):
    until = end_of(running) + DAY
    own.answer("extend", running, own.alice, until=until)
    own.sign(running, "delete", own.bob)
    with pytest.raises(Conflict, match="is to be deleted, as threebot"):
        own.answer("extend", running, own.bob, until=until)


@pytest.mark.parametrize("purpose", ["extend", "extend-paid", "decline"])
def test_nobody_else_can_sign(own, running, purpose):
    until = end_of(running) + DAY
    own.extend(running, until)
    with pytest.raises(PermissionDenied, match="may not sign"):
        own.answer(purpose, running, own.mallory, until=until)


def test_only_a_signature_that_names_the_request_counts(own, running):
    until = end_of(running) + DAY
    with pytest.raises(PermissionDenied, match="the signature is refused"):
        own.answer("extend", running, own.alice, until=until, number=2)


@pytest.mark.parametrize("own", [{"unbound_signatures": "accept"}], indirect=True)
@pytest.mark.parametrize("form", ["id-bound", "plain"])
def test_signatures_of_older_programs_say_nothing_about_a_later_end(own, running, form):
    """Whatever the operator accepts for other purposes."""
    until = end_of(running) + DAY
    own.extend(running, until)
    for call, person in (("sign_extend", own.dave), ("sign_extend_paid", own.frank), ("sign_decline", own.frank)):
        signed = {"reservation_id": running.id, "tid": person.tid, "signature": person.sign(running, "delete", form)}
        refusal = own.refused(call, **signed, **({} if call == "sign_decline" else {"until": until}))
        assert (refusal.kind, refusal.path) == ("permission", "signature")


def test_the_signed_order_keeps_its_first_end_and_each_workload_has_its_own(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank)
    stored = own.get(running).reservation
    assert (stored.json, stored.data_reservation) == (running.json, running.data_reservation)
    durations = [own.call("workload_get", gwid=f"{running.id}-{number}").duration for number in (1, 2)]
    assert durations == [HOUR + DAY, HOUR]
    assert own.status(running).ends == end_of(running), "the earlier one"


def test_a_declined_order_is_invalid_and_says_why(own):
    one = own.bring("pay")
    assert own.answer("decline", one, own.frank, reason="no disks left").next_action == "invalid"
    assert own.status(one).summary == "was declined by frank.3bot (no disks left)"


def test_a_declined_extension_ends_at_once_at_the_old_end(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank)
    own.answer("decline", running, own.grace, reason="sold")
    own.clock.now = end_of(running)
    assert deleting(own, running) == [False, True]


def refunds(own, reservation):
    return [(each.farmer_tid, each.number) for each in own.status(reservation).refunds]


def test_money_for_an_order_that_never_ran_is_named_until_it_is_back(own):
    one = own.bring("pay", on_both(own))
    own.sign(one, "farmer", own.frank)
    own.clock.now += HOUR
    assert own.state(one) == "invalid"
    assert refunds(own, one) == [(own.frank.tid, 0)]
    own.sign(one, "farmer", own.grace)
    assert refunds(own, one) == [(own.frank.tid, 0), (own.grace.tid, 0)]
    own.call("payment_returned", reservation_id=one.id, tid=own.frank.tid)
    own.call("payment_returned", reservation_id=one.id, tid=own.frank.tid)
    assert refunds(own, one) == [(own.grace.tid, 0)]


def test_money_at_one_farmer_is_named_if_another_declines(own):
    one = own.bring("pay", on_both(own))
    own.sign(one, "farmer", own.frank)
    own.answer("decline", one, own.grace)
    assert refunds(own, one) == [(own.frank.tid, 0)]
    assert waiting(own) == {("alice", "payment_returned"), ("frank", "refund")}


def test_who_deletes_an_order_that_ran_gets_no_money_back(own, running):
    own.sign(running, "delete", own.bob, own.carol)
    assert refunds(own, running) == []


def test_a_payment_after_the_three_days_brings_nothing_back_and_is_named(own, running):
    until = end_of(running) + 10 * DAY
    own.extend(running, until, own.frank)
    own.clock.now = end_of(running) + 3 * DAY
    own.answer("extend-paid", running, own.grace, until=until)
    assert deleting(own, running) == [False, True]
    assert refunds(own, running) == [(own.grace.tid, 1)]


def test_a_payment_for_a_request_that_was_replaced_moves_no_end_and_is_named(own, running):
    first, second = end_of(running) + DAY, end_of(running) + 2 * DAY
    own.extend(running, first)
    own.extend(running, second, own.grace)
    own.answer("extend-paid", running, own.frank, until=first, number=1)
    assert (own.status(running).ends, refunds(own, running)) == (end_of(running), [(own.frank.tid, 1)])
    own.answer("extend-paid", running, own.frank, until=second)
    assert (own.status(running).ends, refunds(own, running)) == (second, [(own.frank.tid, 1)])


def test_a_farmer_who_was_paid_cannot_decline_and_one_who_declined_can_still_be_paid(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank)
    with pytest.raises(Conflict, match="sign_decline is not possible"):
        own.answer("decline", running, own.frank)
    own.answer("decline", running, own.grace)
    own.answer("extend-paid", running, own.grace, until=until)
    assert (own.status(running).ends, refunds(own, running)) == (until, [])


def test_money_for_time_after_a_deletion_is_named(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank)
    own.sign(running, "delete", own.bob, own.carol)
    assert refunds(own, running) == [(own.frank.tid, 1)]
    own.answer("extend-paid", running, own.grace, until=until)
    assert refunds(own, running) == [(own.frank.tid, 1), (own.grace.tid, 1)]


def test_who_was_not_paid_has_nothing_to_return(own, running):
    with pytest.raises(Conflict, match="has no payment that threebot"):
        own.call("payment_returned", reservation_id=running.id, tid=own.frank.tid)


def waiting(own):
    """Who has to do what, for any reservation."""
    return {(each.name.partition(".")[0], each.does) for each in own.call("reservations_attention").actors}


def test_who_has_to_answer_a_request_is_named(own, running):
    """Though everything runs."""
    until = end_of(running) + DAY
    own.answer("extend", running, own.alice, until=until)
    assert waiting(own) == {(name, "sign_extend") for name in ("bob", "carol", "dave")}
    own.extend(running, until, own.frank)
    assert waiting(own) == {("grace", "sign_extend_paid")}


def test_who_signed_the_deletion_is_not_asked_to_agree(own, running):
    own.sign(running, "delete", own.bob)
    own.answer("extend", running, own.alice, until=end_of(running) + DAY)
    assert [task.who for task in own.status(running).tasks] == [str(own.carol.tid), str(own.dave.tid)]


def test_money_that_arrives_after_a_declined_extension_ended_is_named(own, running):
    until = end_of(running) + DAY
    own.extend(running, until, own.frank)
    own.answer("decline", running, own.grace)
    own.clock.now = end_of(running) + 10
    assert deleting(own, running) == [False, True]
    own.answer("extend-paid", running, own.grace, until=until)
    assert refunds(own, running) == [(own.grace.tid, 1)]


def test_a_new_request_ends_nothing_that_still_waits_for_its_payment(own, running):
    """After the old end, only the co-signers' agreement keeps it running."""
    end = end_of(running)
    own.extend(running, end + DAY)
    own.clock.now = end + HOUR
    with pytest.raises(Conflict, match="would end at once"):
        own.answer("extend", running, own.alice, until=end + 9 * DAY)
    assert deleting(own, running) == [False, False]
    own.answer("extend", running, own.alice, until=end)
    assert deleting(own, running) == [True, True]


def test_an_order_of_an_earlier_version_ends_on_nodes_that_were_sold_since(own, running, tmp_path):
    """Such an order does not say whose each node was. That is found out at the first start."""
    farm = own.manager.directory.add_farm(name="buyer", farmer_tid=own.mallory.tid)
    own.call("nodes_edit", node_id=own.south.node_id, farm_id=farm.id)
    documents = own.context().documents

    def copy(transaction):
        with own.manager.store.read() as reader:
            transaction.insert(documents.record(documents.case(reader.get(running.id)).agreed_on(owners={})))

    with open_store(tmp_path / "store") as store:
        store.write(copy)
    parties = {"phonebook": own.manager.phonebook, "directory": own.manager.directory}
    with (
        own.manager,
        workloadmanager.start(tmp_path / "store", clock=own.clock, packages=None, **parties) as own.manager,
    ):
        own.extend(running, end_of(running) + DAY, own.frank)
        own.clock.now = end_of(running) + 3 * DAY
        polled = [own.polled(each, running, cursor=0) for each in (own.north, own.south)]
        assert [workload.to_delete for (workload,) in polled] == [True, True]
