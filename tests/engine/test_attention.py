"""Who has to act, so that reservations move on."""

import pytest
from support.money import disks, set_prices
from support.world import EXPIRED, GUEST, HOST, NOW, OPERATOR, World, node, user

import workloadmanager
from workloadmanager.engine import ReservationCodec
from workloadmanager.engine.transactions._reading import catch_up, current_tasks


@pytest.fixture
def world(new_world):
    """A world of one test, in which nothing else waits."""
    return new_world


def in_days(number):
    """The deadlines of an order that may wait for some days."""
    return {"expiration_provisioning": NOW + number * 86400, "expiration_reservation": NOW + 30 * 86400}


def waiting(world, caller=HOST):
    """Who has to do what for which reservations, and whether it is urgent."""
    actors = world.call("reservations_attention", caller=caller).actors
    return [(each.name or each.who, each.does, list(each.reservations), each.urgent) for each in actors]


def test_everybody_who_can_bring_a_reservation_on_is_named(world):
    """In each state, and only as long as they are waited for."""
    north, signers = world.north.node_id, {("carol.3bot", "sign_provision"), ("dave.3bot", "sign_provision")}
    one = world.register(world.order(**in_days(1)))
    assert waiting(world) == [("alice.3bot", "sign_customer", [one.id], False)]
    world.sign(one, "customer", world.alice)
    world.sign(one, "provision", world.bob)
    assert {each[:2] for each in waiting(world)} == signers
    world.sign(one, "provision", world.carol)
    assert waiting(world) == [("frank.3bot", "sign_farmer", [one.id], False)]
    world.sign(one, "farmer", world.frank)
    assert waiting(world) == [(north, "set_workload_result", [one.id], False)]
    world.report(f"{one.id}-1", world.north)
    assert waiting(world) == []
    world.sign(one, "delete", world.bob, world.carol)
    assert waiting(world) == [(north, "workload_deleted", [one.id], False)]
    world.gone(f"{one.id}-1", world.north)
    assert waiting(world) == []


def test_what_needs_a_look_comes_first_and_then_what_is_due_first(world):
    """An expiration within three hours, a node that is late, a workload that failed."""
    days = [world.register(world.order(**in_days(number))).id for number in (3, 2)]
    assert waiting(world) == [("alice.3bot", "sign_customer", days[::-1], False)]
    late = world.bring("deploy", world.order(**in_days(1)))
    world.clock.now += 600
    soon = world.bring("sign")
    assert [each[1:] for each in waiting(world)] == [
        *[("sign_provision", [soon.id], True)] * 3,
        ("set_workload_result", [late.id], True),
        ("sign_customer", days[::-1], False),
    ]
    world.report(f"{late.id}-1", world.north, "error", message="no such flist")
    assert ("alice.3bot", "look", [late.id], True) in waiting(world)
    until = {each.does: each.until for each in world.call("reservations_attention").actors}
    assert (until["look"], until["sign_provision"]) == (0, soon.data_reservation.expiration_provisioning)


def test_a_node_is_late_ten_minutes_after_it_could_begin(world):
    """Whatever others reported meanwhile."""
    volumes = [
        {"workload_id": n, "node_id": each.node_id, "size": 1} for n, each in ((1, world.north), (2, world.named))
    ]
    one = world.bring("deploy", world.order(volumes=volumes, **in_days(1)))
    world.clock.now += 300
    world.report(f"{one.id}-1", world.north)
    for seconds, urgent in ((299, False), (1, True)):
        world.clock.now += seconds
        assert waiting(world) == [(world.named.node_id, "set_workload_result", [one.id], urgent)]


def test_a_deadline_is_urgent_from_three_hours_before_it(world):
    world.register(world.order(**in_days(1)))
    for seconds, urgent in ((10_801, False), (10_800, True)):
        world.clock.now = NOW + 86400 - seconds
        assert [each[3] for each in waiting(world)] == [urgent]


def test_a_reservation_that_expired_waits_for_nobody(world):
    world.register()
    assert len(waiting(world)) == 1
    world.clock.now += EXPIRED["expiration_provisioning"]
    assert waiting(world) == []
    counts = world.call("reservations_attention").counts
    assert (counts.create, counts.invalid) == (0, 1)


def test_what_waits_for_nodes_is_told_to_the_operator_and_to_guests(world):
    world.bring("sign")
    world.bring("deploy")
    for caller, sees in ((OPERATOR, True), (GUEST, True), (user(world.alice), False), (node(world.north), False)):
        tasks = {each[1] for each in waiting(world, caller)}
        assert ("sign_provision" in tasks, "set_workload_result" in tasks) == (True, sees)


def test_it_says_for_how_long_a_node_has_not_polled(world, monkeypatch):
    world.bring("deploy")
    polls = world.manager._runtime.context.meters.polls
    monkeypatch.setattr(polls, "seconds_since_poll", lambda: [(700.4, world.north.node_id)])
    reply = world.call("reservations_attention")
    assert [each.silent for each in reply.actors] == [700]
    assert reply.silence_since == world.clock.now


def test_a_customer_is_told_in_the_last_tenth_of_the_time(world):
    """Of a month these are three days. Who extends it has nothing more to do."""
    one = world.bring("deploy", world.order(**in_days(1)))
    world.report(f"{one.id}-1", world.north)
    end = one.data_reservation.expiration_reservation
    world.clock.now = end - 3 * 86400 - 1
    assert waiting(world) == []
    world.clock.now += 1
    assert waiting(world) == [("alice.3bot", "end", [one.id], False)]
    assert world.status(one).summary == "1 of 1 ok, ends in 3 days"
    world.extend(one, end + 30 * 86400, world.frank)
    assert waiting(world) == []


def test_of_a_long_reservation_its_customer_is_told_seven_days_before_the_end(world):
    end = NOW + 365 * 86400
    one = world.bring("deploy", world.order(expiration_reservation=end))
    world.report(f"{one.id}-1", world.north)
    world.clock.now = end - 7 * 86400 - 1
    assert waiting(world) == []
    world.clock.now += 1
    assert waiting(world) == [("alice.3bot", "end", [one.id], False)]


def test_money_that_has_to_go_back_waits_until_it_is_back(world):
    """Also after the reservation is over, and after a restart."""
    one = world.bring("pay")
    world.call("sign_delete", caller=OPERATOR, reservation_id=one.id)
    world.sign(one, "farmer", world.frank)
    assert waiting(world) == [
        ("alice.3bot", "payment_returned", [one.id], True),
        ("frank.3bot", "refund", [one.id], True),
    ]
    world.call("payment_returned", reservation_id=one.id, tid=world.frank.tid)
    assert waiting(world) == []


def test_one_person_is_told_only_their_own_tasks_and_what_to_pay(world):
    """Whom the customer has to pay confirms that, so that nobody else is notified of the payment."""
    world.bring("sign", world.order(**in_days(2)))
    one = world.bring("pay", world.order(**in_days(1)))
    for person, tasks in (world.alice, ["pay"]), (world.frank, ["sign_farmer"]), (world.mallory, []):
        actors = world.call("reservations_attention", who=str(person.tid)).actors
        assert [(each.does, list(each.reservations)) for each in actors] == [(does, [one.id]) for does in tasks]
    assert "pay" not in {each[1] for each in waiting(world)}


def test_the_order_of_urgency_follows_each_change_and_the_clock(world):
    """As if everything were read anew."""
    ids = [world.register(world.order(**in_days(number))).id for number in (4, 2, 3)]
    assert waiting(world) == [("alice.3bot", "sign_customer", [ids[1], ids[2], ids[0]], False)]
    failed = world.bring("deploy", world.order(**in_days(5)))
    world.report(f"{failed.id}-1", world.north, "error", message="no such flist")
    world.call("sign_delete", caller=OPERATOR, reservation_id=ids[2])
    world.clock.now = NOW + 2 * 86400 - 3600
    reply = world.call("reservations_attention")
    assert [each.reservation_id for each in reply.waiting] == [ids[1], failed.id, ids[0]]
    assert reply.urgent == 2
    world.clock.now = NOW
    reply = world.call("reservations_attention")
    assert [each.reservation_id for each in reply.waiting] == [failed.id, ids[1], ids[0]]
    assert reply.urgent == 1


@pytest.fixture
def read(monkeypatch):
    """The ids of the reservations that are read for the table of tasks."""
    ids, all_run = [], ReservationCodec.all_run
    monkeypatch.setattr(
        ReservationCodec, "all_run", lambda self, record: ids.append(record.id) or all_run(self, record)
    )
    return ids


@pytest.mark.process
def test_a_change_by_another_server_counts_at_once_and_nothing_else_is_read(new_database, read):
    with World(path=new_database()) as world, workloadmanager.start(world.path, clock=world.clock) as other:
        ids = [world.register(world.order(**in_days(number))).id for number in (2, 3, 4)]
        assert [list(each.reservations) for each in other.reservations_attention().actors] == [ids]
        read.clear()
        world.call("sign_delete", caller=OPERATOR, reservation_id=ids[1])
        assert [list(each.reservations) for each in other.reservations_attention().actors] == [[ids[0], ids[2]]]
        assert read == [ids[1]]


def test_after_catching_up_a_page_has_nothing_left_to_read_or_write(world, read):
    context = world.context()
    for _ in range(251):  # the capacity totals wait for more than 250
        world.register()
    catch_up(context)
    read.clear()
    before = world.content()
    with current_tasks(context) as tasks:
        assert (len(tasks.by_urgency[0]), read) == (251, [])
    world.call("nodes_find")
    assert world.content() == before


def test_neither_days_that_pass_nor_a_clock_that_steps_back_a_second_make_it_read_everything(world, read):
    soon, _ = (world.register(world.order(**in_days(number))).id for number in (3, 20))
    waiting(world)
    read.clear()
    for now in (NOW + 2 * 86400, NOW + 2 * 86400 - 1, NOW + 3 * 86400 - 60):
        world.clock.now = now
        urgent = world.call("reservations_attention").urgent
    assert (urgent, read) == (1, [soon])


def about_nodes(world, **arguments):
    """Which farmer has to do what about which nodes."""
    actors = world.call("reservations_attention", **arguments).actors
    return [(each.name, each.does, list(each.nodes), list(each.reservations)) for each in actors if each.nodes]


def poll(world, machine):
    """Let a node poll, and wait until that is stored."""
    world.call("workloads_list", node_id=machine.node_id)
    world.manager.store.write(lambda _: None)


def test_a_farmer_is_named_while_her_nodes_wait_for_approval(world):
    for machine in (world.north, world.named):
        world.call("nodes_approve", node_id=machine.node_id, approved=False)
    tasks = [("frank.3bot", "nodes_approve", sorted([world.north.node_id, "node-1"]), [])]
    assert about_nodes(world, caller=user(world.frank)) == about_nodes(world, who=str(world.frank.tid)) == tasks
    assert about_nodes(world, who=str(world.grace.tid)) == about_nodes(world, who="node-1") == []
    for machine in (world.north, world.named):
        world.call("nodes_approve", node_id=machine.node_id, approved=True)
    assert about_nodes(world) == []


def test_a_farmer_is_named_when_a_node_that_runs_something_has_not_polled_for_twenty_minutes(world):
    """Neither for a node without reservations, nor for one that never polled."""
    one = world.bring("deploy", world.order(**in_days(1)))
    world.bring("deploy", world.order(volumes=[{"workload_id": 1, "node_id": "node-1", "size": 1}], **in_days(1)))
    poll(world, world.north)
    poll(world, world.south)
    world.clock.now += 20 * 60
    assert about_nodes(world) == []
    world.clock.now += 1
    assert about_nodes(world) == [("frank.3bot", "node_offline", [world.north.node_id], [one.id])]
    (actor,) = world.call("reservations_attention", who=str(world.frank.tid)).actors
    assert (actor.urgent, actor.silent, actor.number) == (True, 20 * 60 + 1, 1)
    poll(world, world.north)
    assert about_nodes(world) == []


def test_a_farmer_is_named_while_her_node_warns(world):
    node_id = world.north.node_id
    world.call("nodes_offer", node_id=node_id, kinds=["volume"], warnings=["disk", "of a later version"])
    assert about_nodes(world) == [("frank.3bot", "node_disk", [node_id], [])]
    world.call("nodes_offer", node_id=node_id, kinds=["volume"])
    assert about_nodes(world) == []


@pytest.mark.parametrize("survivor", ["b", "c"])
def test_alternating_boot_ids_pause_a_node_until_its_farmer_resumes_it(world, survivor):
    node_id = world.north.node_id
    app = world.bring("deploy", world.order(**in_days(1)))

    def is_paused_after(*boot_ids):
        for boot_id in boot_ids:
            world.call("nodes_offer", node_id=node_id, kinds=["volume"], boot_id=boot_id)
        return world.call("nodes_find", node_id=node_id).nodes[0].paused

    assert not is_paused_after("a", "a", "", "a", "b", "c")
    assert is_paused_after("b", "c", "c")
    assert about_nodes(world) == [("frank.3bot", "node_clone", [node_id], [])]
    assert "two machines" in str(world.status(app).warnings)
    world.call("nodes_pause", node_id=node_id, paused=False)
    assert not is_paused_after(survivor, survivor)
    assert about_nodes(world) == []


def test_a_customer_is_named_and_nothing_is_ok_while_her_node_is_offline(world):
    one = world.bring("deploy", world.order(**in_days(1)))
    poll(world, world.north)
    world.report(f"{one.id}-1", world.north)
    world.clock.now += 20 * 60 + 1
    assert ("alice.3bot", "outage", [one.id], True) in waiting(world, user(world.alice))
    assert "outage" not in [does for _, does, *_ in waiting(world, user(world.bob))]
    status = world.call("reservation_get", reservation_id=one.id, status=True).status
    assert (status.summary, status.workloads[0].offline) == ("0 of 1 ok, 1 node offline", True)
    assert status.workloads[0].status == "ok", "released programs know no other word for it"
    poll(world, world.north)
    assert waiting(world, user(world.alice)) == []
    assert world.call("reservation_get", reservation_id=one.id, status=True).status.summary == "1 of 1 ok"


@pytest.mark.parametrize(("used_up", "words"), [("bytes", "is nearly full"), ("files", "as many files as it can")])
def test_a_customer_is_named_while_her_volume_is_nearly_full(world, used_up, words):
    one = world.bring("deploy", world.order(**in_days(1)))
    world.report(f"{one.id}-1", world.north, data_json=f'{{"nearly_full": "{used_up}"}}')
    assert waiting(world) == [("alice.3bot", "free_space", [one.id], True)]
    status = world.call("reservation_get", reservation_id=one.id, status=True).status
    assert status.summary == "1 of 1 ok, 1 volume nearly full"
    assert words in status.warnings[0]
    world.report(f"{one.id}-1", world.north)
    assert waiting(world) == []


def test_a_large_grid_reads_all_nodes_only_every_few_seconds(world):
    """But a farmer sees at once what she has done."""
    world.manager.store.write(
        lambda store: [store.put_document("node_availability", f"idle {number}", b"\x80") for number in range(1000)]
    )
    world.call("nodes_approve", node_id="node-1", approved=False)
    assert len(about_nodes(world)) == 1
    world.call("nodes_approve", node_id="node-1", approved=True)
    assert (len(about_nodes(world)), about_nodes(world, who=str(world.frank.tid))) == (1, [])
    world.clock.now += 5
    assert about_nodes(world) == []


def test_a_farmer_only_accepts_while_all_that_waits_for_her_is_free(world):
    set_prices(world, hru=0)
    for data, free in ((world.order(), True), (disks(world, {world.named: 1}), False)):
        world.bring("pay", data)
        assert [(each.does, each.free) for each in world.call("reservations_attention").actors] == [
            ("sign_farmer", free)
        ]
