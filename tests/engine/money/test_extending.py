"""Running reservations with an extension: who signs, what counts for whom, and what happens at the end."""

import pytest

import workloadmanager
from workloadmanager.bcdb import open_store
from workloadmanager.errors import Conflict, InputError, PermissionDenied

DAY = 86400
HOUR = 3600


def on_both(new_world):
    """The data of an order with a disk at each of two farmers."""
    volumes = [
        {"workload_id": number, "node_id": machine.node_id, "size": 10}
        for number, machine in enumerate((new_world.north, new_world.south), 1)
    ]
    return new_world.order(volumes=volumes)


@pytest.fixture
def running(new_world):
    """A reservation with a disk at each of two farmers, which ends in an hour."""
    one = new_world.bring("deploy", on_both(new_world))
    for number, machine in enumerate((new_world.north, new_world.south), 1):
        new_world.report(f"{one.id}-{number}", machine)
    return one


def end_of(reservation):
    return reservation.data_reservation.expiration_reservation


def deleting(new_world, reservation):
    """Tell for each of the two nodes whether it has to delete what it runs."""
    polled = (new_world.polled(machine, reservation) for machine in (new_world.north, new_world.south))
    return [[each.to_delete for each in workloads] == [True] for workloads in polled]


def test_an_extended_reservation_runs_past_its_first_end(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank, new_world.grace)
    assert new_world.status(running).ends == until
    new_world.clock.now = until - 1
    assert deleting(new_world, running) == [False, False]
    new_world.clock.now = until
    assert deleting(new_world, running) == [True, True]
    assert new_world.state(running) == "delete"


def test_each_farmer_who_confirms_the_payment_moves_the_end_at_their_own_nodes(new_world, running):
    until = end_of(running) + 10 * DAY
    new_world.extend(running, until, new_world.frank)
    new_world.clock.now = end_of(running) + 3 * DAY - 1
    assert deleting(new_world, running) == [False, False]
    new_world.clock.now += 1
    assert deleting(new_world, running) == [False, True]
    assert new_world.state(running) == "deploy"
    new_world.gone(f"{running.id}-2", new_world.south)
    new_world.clock.now = until
    assert deleting(new_world, running) == [True, False]
    assert new_world.gone(f"{running.id}-1", new_world.north).next_action == "deleted"


def test_a_poll_says_on_request_until_when_each_workload_is_paid(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank)
    polls = [
        new_world.call("workloads_list", node_id=each.node_id, ends=True)
        for each in (new_world.north, new_world.south, new_world.named)
    ]
    assert [each.ends for each in polls] == [[until], [end_of(running)], []]
    assert new_world.call("workloads_list", ends=True).ends == [until, end_of(running)]


def test_a_payment_within_three_days_after_the_end_still_counts(new_world, running):
    until = end_of(running) + 10 * DAY
    new_world.extend(running, until, new_world.frank)
    new_world.clock.now = end_of(running) + 2 * DAY
    new_world.answer("extend-paid", running, new_world.grace, until=until)
    new_world.clock.now = until - 1
    assert deleting(new_world, running) == [False, False]


def test_without_the_co_signers_it_ends_as_ordered(new_world, running):
    until = end_of(running) + DAY
    new_world.answer("extend", running, new_world.alice, until=until)
    new_world.answer("extend", running, new_world.bob, until=until)
    with pytest.raises(Conflict, match=r"waits for co-signers before the payment .*1 of 2, missing"):
        new_world.answer("extend-paid", running, new_world.frank, until=until)
    new_world.clock.now = end_of(running)
    assert deleting(new_world, running) == [True, True]


def test_a_new_request_asks_everybody_again(new_world, running):
    first, second = end_of(running) + DAY, end_of(running) + 2 * DAY
    new_world.extend(running, first)
    new_world.answer("extend", running, new_world.alice, until=second)
    with pytest.raises(Conflict, match="newer request"):
        new_world.answer("extend", running, new_world.dave, until=first, number=1)
    assert [(task.does, task.who) for task in new_world.status(running).tasks] == [
        ("sign_extend", str(person.tid)) for person in (new_world.bob, new_world.carol, new_world.dave)
    ]


def test_the_present_end_withdraws_a_request(new_world, running):
    end = end_of(running)
    new_world.extend(running, end + DAY)
    new_world.answer("extend", running, new_world.alice, until=end)
    assert new_world.status(running).tasks == []
    new_world.clock.now = end
    assert deleting(new_world, running) == [True, True]


def test_a_repeated_request_adds_nothing(new_world, running):
    until = end_of(running) + DAY
    new_world.answer("extend", running, new_world.alice, until=until)
    new_world.answer("extend", running, new_world.alice, until=until, number=1)
    assert (new_world.status(running).requests, len(new_world.get(running).history)) == (1, 9)


def test_a_farmer_who_answers_twice_has_answered_once(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank)
    new_world.answer("decline", running, new_world.grace)
    before = new_world.content()
    new_world.answer("extend-paid", running, new_world.frank, until=until)
    new_world.answer("decline", running, new_world.grace)
    assert new_world.content() == before


def test_the_signature_of_a_withdrawn_request_never_counts_again(new_world, running):
    end = end_of(running)
    new_world.answer("extend", running, new_world.alice, until=end + DAY)
    new_world.answer("extend", running, new_world.alice, until=end)
    with pytest.raises(Conflict, match="newer request"):
        new_world.answer("extend", running, new_world.alice, until=end + DAY, number=1)


def test_an_end_before_the_present_one_or_too_far_away_is_refused(new_world, running):
    with pytest.raises(Conflict, match="cannot end earlier; delete it instead"):
        new_world.answer("extend", running, new_world.alice, until=end_of(running) - 1)
    with pytest.raises(InputError, match="too far away"):
        new_world.answer("extend", running, new_world.alice, until=new_world.clock.now + 11 * 365 * DAY)


def test_who_signed_the_deletion_cannot_ask_for_an_extension(new_world, running):
    until = end_of(running) + DAY
    new_world.answer("extend", running, new_world.alice, until=until)
    new_world.sign(running, "delete", new_world.bob)
    with pytest.raises(Conflict, match="is to be deleted, as threebot"):
        new_world.answer("extend", running, new_world.bob, until=until)


@pytest.mark.parametrize("purpose", ["extend", "extend-paid", "decline"])
def test_nobody_else_can_sign(new_world, running, purpose):
    until = end_of(running) + DAY
    new_world.extend(running, until)
    with pytest.raises(PermissionDenied, match="may not sign"):
        new_world.answer(purpose, running, new_world.mallory, until=until)


def test_only_a_signature_that_names_the_request_counts(new_world, running):
    until = end_of(running) + DAY
    with pytest.raises(PermissionDenied, match="the signature is refused"):
        new_world.answer("extend", running, new_world.alice, until=until, number=2)


@pytest.mark.parametrize("new_world", [{"unbound_signatures": "accept"}], indirect=True)
@pytest.mark.parametrize("form", ["id-bound", "plain"])
def test_signatures_of_older_programs_say_nothing_about_an_extension(new_world, running, form):
    """Whatever the operator accepts for other purposes."""
    until = end_of(running) + DAY
    new_world.extend(running, until)
    for call, person in (
        ("sign_extend", new_world.dave),
        ("sign_extend_paid", new_world.frank),
        ("sign_decline", new_world.frank),
    ):
        signed = {"reservation_id": running.id, "tid": person.tid, "signature": person.sign(running, "delete", form)}
        refusal = new_world.refused(call, **signed, **({} if call == "sign_decline" else {"until": until}))
        assert (refusal.kind, refusal.path) == ("permission", "signature")


def test_the_signed_reservation_keeps_its_first_end_and_each_workload_has_its_own(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank)
    stored = new_world.get(running).reservation
    assert (stored.json, stored.data_reservation) == (running.json, running.data_reservation)
    durations = [new_world.call("workload_get", gwid=f"{running.id}-{number}").duration for number in (1, 2)]
    assert durations == [HOUR + DAY, HOUR]
    assert new_world.status(running).ends == end_of(running), "the earlier one"


def test_a_declined_reservation_is_invalid_and_says_why(new_world):
    one = new_world.bring("pay")
    assert new_world.answer("decline", one, new_world.frank, reason="no disks left").next_action == "invalid"
    assert new_world.status(one).summary == "was declined by frank.3bot (no disks left)"


def test_a_declined_extension_ends_at_once_at_the_old_end(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank)
    new_world.answer("decline", running, new_world.grace, reason="sold")
    new_world.clock.now = end_of(running)
    assert deleting(new_world, running) == [False, True]


def refunds(new_world, reservation):
    return [(each.farmer_tid, each.number) for each in new_world.status(reservation).refunds]


def test_money_for_a_reservation_that_never_ran_is_named_until_it_is_back(new_world):
    one = new_world.bring("pay", on_both(new_world))
    new_world.sign(one, "farmer", new_world.frank)
    new_world.clock.now += HOUR
    assert new_world.state(one) == "invalid"
    assert refunds(new_world, one) == [(new_world.frank.tid, 0)]
    new_world.sign(one, "farmer", new_world.grace)
    assert refunds(new_world, one) == [(new_world.frank.tid, 0), (new_world.grace.tid, 0)]
    new_world.call("payment_returned", reservation_id=one.id, tid=new_world.frank.tid)
    new_world.call("payment_returned", reservation_id=one.id, tid=new_world.frank.tid)
    assert refunds(new_world, one) == [(new_world.grace.tid, 0)]


def test_money_at_one_farmer_is_named_if_another_declines(new_world):
    one = new_world.bring("pay", on_both(new_world))
    new_world.sign(one, "farmer", new_world.frank)
    new_world.answer("decline", one, new_world.grace)
    assert refunds(new_world, one) == [(new_world.frank.tid, 0)]
    assert waiting(new_world) == {("alice", "payment_returned"), ("frank", "refund")}


def test_who_deletes_a_reservation_that_ran_gets_no_money_back(new_world, running):
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    assert refunds(new_world, running) == []


def test_a_payment_after_the_three_days_brings_nothing_back_and_is_named(new_world, running):
    until = end_of(running) + 10 * DAY
    new_world.extend(running, until, new_world.frank)
    new_world.clock.now = end_of(running) + 3 * DAY
    new_world.answer("extend-paid", running, new_world.grace, until=until)
    assert deleting(new_world, running) == [False, True]
    assert refunds(new_world, running) == [(new_world.grace.tid, 1)]


def test_a_payment_for_a_request_that_was_replaced_moves_no_end_and_is_named(new_world, running):
    first, second = end_of(running) + DAY, end_of(running) + 2 * DAY
    new_world.extend(running, first)
    new_world.extend(running, second, new_world.grace)
    new_world.answer("extend-paid", running, new_world.frank, until=first, number=1)
    assert (new_world.status(running).ends, refunds(new_world, running)) == (
        end_of(running),
        [(new_world.frank.tid, 1)],
    )
    new_world.answer("extend-paid", running, new_world.frank, until=second)
    assert (new_world.status(running).ends, refunds(new_world, running)) == (second, [(new_world.frank.tid, 1)])


def test_a_farmer_who_was_paid_cannot_decline_and_one_who_declined_can_still_be_paid(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank)
    with pytest.raises(Conflict, match="sign_decline is not possible"):
        new_world.answer("decline", running, new_world.frank)
    new_world.answer("decline", running, new_world.grace)
    new_world.answer("extend-paid", running, new_world.grace, until=until)
    assert (new_world.status(running).ends, refunds(new_world, running)) == (until, [])


def test_money_for_time_after_a_deletion_is_named(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank)
    new_world.sign(running, "delete", new_world.bob, new_world.carol)
    assert refunds(new_world, running) == [(new_world.frank.tid, 1)]
    new_world.answer("extend-paid", running, new_world.grace, until=until)
    assert refunds(new_world, running) == [(new_world.frank.tid, 1), (new_world.grace.tid, 1)]


def test_who_was_not_paid_has_nothing_to_return(new_world, running):
    with pytest.raises(Conflict, match=f"has no payment that threebot {new_world.frank.tid} has to return"):
        new_world.call("payment_returned", reservation_id=running.id, tid=new_world.frank.tid)


def waiting(new_world):
    """Who has to do what, for any reservation."""
    return {(each.name.partition(".")[0], each.does) for each in new_world.call("reservations_attention").actors}


def test_who_has_to_answer_a_request_is_named(new_world, running):
    """Though everything runs."""
    until = end_of(running) + DAY
    new_world.answer("extend", running, new_world.alice, until=until)
    assert waiting(new_world) == {(name, "sign_extend") for name in ("bob", "carol", "dave")}
    new_world.extend(running, until, new_world.frank)
    assert waiting(new_world) == {("grace", "sign_extend_paid")}


def test_who_signed_the_deletion_is_not_asked_to_agree(new_world, running):
    new_world.sign(running, "delete", new_world.bob)
    new_world.answer("extend", running, new_world.alice, until=end_of(running) + DAY)
    assert [task.who for task in new_world.status(running).tasks] == [str(new_world.carol.tid), str(new_world.dave.tid)]


def test_money_that_arrives_after_a_declined_extension_ended_is_named(new_world, running):
    until = end_of(running) + DAY
    new_world.extend(running, until, new_world.frank)
    new_world.answer("decline", running, new_world.grace)
    new_world.clock.now = end_of(running) + 10
    assert deleting(new_world, running) == [False, True]
    new_world.answer("extend-paid", running, new_world.grace, until=until)
    assert refunds(new_world, running) == [(new_world.grace.tid, 1)]


def test_a_new_request_ends_nothing_that_still_waits_for_its_payment(new_world, running):
    """After the old end, only the co-signers' agreement keeps it running."""
    end = end_of(running)
    new_world.extend(running, end + DAY)
    new_world.clock.now = end + HOUR
    with pytest.raises(Conflict, match="would end at once"):
        new_world.answer("extend", running, new_world.alice, until=end + 9 * DAY)
    assert deleting(new_world, running) == [False, False]
    new_world.answer("extend", running, new_world.alice, until=end)
    assert deleting(new_world, running) == [True, True]


def test_a_reservation_of_an_earlier_version_ends_on_nodes_that_were_sold_since(new_world, running, tmp_path):
    """Such an order does not say whose each node was. That is found out at the first start."""
    farm = new_world.manager.directory.add_farm(name="buyer", farmer_tid=new_world.mallory.tid)
    new_world.call("nodes_edit", node_id=new_world.south.node_id, farm_id=farm.id)
    documents = new_world.context().documents

    def copy(transaction):
        with new_world.manager.store.read() as reader:
            transaction.insert(documents.record(documents.case(reader.get(running.id)).with_terms(owners={})))

    with open_store(tmp_path / "store") as store:
        store.write(copy)
    parties = {"phonebook": new_world.manager.phonebook, "directory": new_world.manager.directory}
    with (
        new_world.manager,
        workloadmanager.start(tmp_path / "store", clock=new_world.clock, packages=None, **parties) as new_world.manager,
    ):
        new_world.extend(running, end_of(running) + DAY, new_world.frank)
        new_world.clock.now = end_of(running) + 3 * DAY
        polled = [new_world.polled(each, running, cursor=0) for each in (new_world.north, new_world.south)]
        assert [workload.to_delete for (workload,) in polled] == [True, True]
