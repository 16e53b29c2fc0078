"""What may happen to a reservation: every state with every event, deadlines, quorum and queues, through the calls."""

import runpy
from pathlib import Path

import pytest
from support.world import OPERATOR

from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied
from workloadmanager.rules import (
    CustomerSigned,
    DeadlinePassed,
    KnownEntries,
    Settings,
    Transition,
    apply,
    envelope,
    farmers_of,
    hand_out,
    needs,
    open_case,
    placements_of,
)

EVENTS = {
    "alice signs": lambda world, one: world.sign(one, "customer", world.alice),
    "bob provisions": lambda world, one: world.sign(one, "provision", world.bob),
    "dave provisions": lambda world, one: world.sign(one, "provision", world.dave),
    "frank is paid": lambda world, one: world.sign(one, "farmer", world.frank),
    "bob deletes": lambda world, one: world.sign(one, "delete", world.bob),
    "dave deletes": lambda world, one: world.sign(one, "delete", world.dave),
    "operator deletes": lambda world, one: world.call("sign_delete", caller=OPERATOR, reservation_id=one.id),
    "result is ok": lambda world, one: world.report(f"{one.id}-1", world.north),
    "result is error": lambda world, one: world.report(f"{one.id}-1", world.north, "error"),
    "result is deleted": lambda world, one: world.report(f"{one.id}-1", world.north, "deleted"),
    "workload is gone": lambda world, one: world.gone(f"{one.id}-1", world.north),
    "alice extends": lambda world, one: world.answer("extend", one, world.alice, until=world.clock.now + 86400),
    "frank declines": lambda world, one: world.answer("decline", one, world.frank),
}

STATES = ("create", "sign", "pay", "deploy", "delete", "invalid", "deleted")

# Each cell has the state that follows; "=" is a success that changes nothing, and "-" a conflict.
OUTCOMES = """
                    create   sign     pay      deploy   delete   invalid  deleted
alice signs         sign     =        =        =        =        -        =
bob provisions      create   sign     =        =        =        -        =
dave provisions     create   sign     -        -        -        -        -
frank is paid       -        -        deploy   =        =        invalid  =
bob deletes         create   sign     pay      deploy   =        -        =
dave deletes        create   sign     pay      deploy   -        -        -
operator deletes    deleted  deleted  deleted  delete   =        -        =
result is ok        -        -        -        deploy   -        -        -
result is error     -        -        -        deploy   -        -        -
result is deleted   -        -        -        deploy   deleted  -        =
workload is gone    -        -        -        -        deleted  -        =
alice extends       -        -        -        deploy   -        -        -
frank declines      invalid  invalid  invalid  -        -        -        -
"""
CELLS = [
    (line[:19].strip(), state, outcome)
    for line in OUTCOMES.strip().splitlines()[1:]
    for state, outcome in zip(STATES, line[19:].split(), strict=True)
]


@pytest.mark.parametrize(("event", "state", "outcome"), CELLS)
def test_every_state_with_every_event(world, event, state, outcome):
    one = world.bring(state)
    before = world.get(one)
    if outcome == "-":
        is_over = state in ("deleted", "invalid")
        said = "ended, so .* is not possible: " if is_over else f"is in {state}, where .* is not possible; it waits for"
        with pytest.raises(Conflict, match=f"{one.id} {said}"):
            EVENTS[event](world, one)
    else:
        assert EVENTS[event](world, one).next_action == (state if outcome == "=" else outcome)
    after = world.get(one)
    if outcome in ("-", "="):
        assert after == before
    else:
        (entry,) = after.history[len(before.history) :]
        assert (entry.from_state, entry.to_state, entry.epoch) == (state, outcome, world.clock.now)
        assert entry.who == {"a": str(world.alice.tid), "b": str(world.bob.tid), "d": str(world.dave.tid)}.get(
            event[0], {"f": str(world.frank.tid), "o": "operator"}.get(event[0], world.north.node_id)
        )


def test_a_result_that_comes_too_early_is_refused_by_what_it_says(world):
    one = world.register()
    for state, text in (("ok", "ok or error"), ("deleted", "deleted")):
        with pytest.raises(Conflict, match=f"set_workload_result with a result {text} is not possible"):
            world.report(f"{one.id}-1", world.north, state)


@pytest.mark.parametrize("state", ["create", "sign", "pay"])
def test_what_is_not_deployed_in_time_is_invalid(world, state):
    one = world.bring(state)
    world.clock.now = one.data_reservation.expiration_provisioning - 1
    assert world.state(one) == state
    world.clock.now += 1
    for name, event in EVENTS.items():  # the deadline counts before anybody has looked
        if name != "frank is paid":  # money that comes too late is kept in mind
            with pytest.raises(Conflict, match="registered again"):
                event(world, one)
    assert world.state(one) == "invalid"
    assert world.get(one).history[-1].call == "deadline"
    assert world.polled(world.north, one) == []


def test_what_runs_is_to_be_deleted_at_its_end(world):
    one = world.bring("deploy")
    world.report(f"{one.id}-1", world.north)
    world.clock.now = one.data_reservation.expiration_reservation - 1
    assert world.polled(world.north, one) == []
    world.clock.now += 1
    with pytest.raises(Conflict, match="is in delete"):
        world.sign(one, "delete", world.bob)
    (workload,) = world.polled(world.north, one)
    assert (workload.to_delete, workload.duration) == (True, 1)
    assert world.gone(workload.workload_id, world.north).next_action == "deleted"


def test_one_event_moves_several_steps(world):
    one = world.register(world.order(signing_request_provision={}))
    assert world.sign(one, "customer", world.alice).next_action == "pay"
    signed_before = world.register()
    world.sign(signed_before, "provision", world.dave, world.bob, world.carol)  # one more than needed
    assert world.sign(signed_before, "customer", world.alice).next_action == "pay"


def test_signers_are_counted_not_signatures(world):
    names = {"signers": [world.bob.tid, world.bob.tid, world.carol.tid], "quorum_min": 2}
    one = world.register(world.order(signing_request_provision=names))
    for form in ("bound", "plain", "id-bound"):
        reply = world.sign(one, "provision", world.bob, form=form)
        assert (reply.signed, reply.needed, reply.missing) == ([world.bob.tid], 2, [world.carol.tid])
    reply = world.sign(one, "provision", world.carol)
    assert (reply.signed, reply.missing) == ([world.bob.tid, world.carol.tid], [])


def test_without_signers_the_customer_decides(world):
    one = world.register(world.order(signing_request_provision={}, signing_request_delete={}))
    with pytest.raises(PermissionDenied, match="names no signers for provision"):
        world.sign(one, "provision", world.alice)
    with pytest.raises(PermissionDenied, match=f"those who may: {world.alice.tid}$"):
        world.sign(one, "delete", world.bob)
    reply = world.sign(one, "delete", world.alice)
    assert (reply.next_action, reply.signed, reply.needed) == ("deleted", [world.alice.tid], 1)


def test_every_farmer_signs_once(world):
    """Also one who has nodes in two farms."""
    machines = enumerate((world.north, world.south, world.named), 1)
    volumes = [{"workload_id": number, "node_id": each.node_id, "size": 1} for number, each in machines]
    one = world.bring("pay", world.order(volumes=volumes))
    reply = world.sign(one, "farmer", world.grace)
    assert (reply.next_action, reply.needed, reply.missing) == ("pay", 2, [world.frank.tid])
    assert world.polled(world.south, one) == []
    with pytest.raises(PermissionDenied, match=f"those who may: {world.frank.tid}, {world.grace.tid}"):
        world.sign(one, "farmer", world.mallory)
    assert world.sign(one, "farmer", world.frank).next_action == "deploy"


def test_a_farmer_is_whose_farm_it_was_at_registration(new_world):
    """Neither who the reservation declares, nor who got the farm since."""
    volume = {"workload_id": 1, "node_id": new_world.north.node_id, "size": 1, "farmer_tid": new_world.mallory.tid}
    one = new_world.bring("pay", new_world.order(volumes=[volume]))
    new_world.call("farms_edit", farm_id=1, farmer_tid=new_world.grace.tid)
    for other in (new_world.mallory, new_world.grace):
        with pytest.raises(PermissionDenied, match=f"those who may: {new_world.frank.tid}$"):
            new_world.sign(one, "farmer", other)
    assert new_world.sign(one, "farmer", new_world.frank).next_action == "deploy"


def test_a_network_is_deleted_when_each_of_its_nodes_has_said_so(world):
    waiting = world.manager.store.statistics().pending
    one = world.bring("delete", world.every_kind())
    world.sign(one, "delete", world.bob)
    assert world.manager.store.statistics().pending == waiting + 6
    for number, machine in ((2, world.north), (3, world.north), (4, world.south), (5, world.south), (1, world.south)):
        assert world.gone(f"{one.id}-{number}", machine).next_action == "delete"
    assert world.get(one).waits_for == "its nodes to report 1 of 6 workloads as deleted"
    assert world.report(f"{one.id}-1", world.north, "deleted").next_action == "deleted"


@pytest.mark.parametrize(
    ("state", "text"),
    [
        ("create", "the signature of its customer, {alice}"),
        ("sign", "signatures for provision (0 of 2, missing {bob}, {carol}, {dave})"),
        ("pay", "the signatures of its farmers (0 of 1, missing {frank})"),
        ("deploy", "the results of its nodes, or signatures for delete (0 of 2, missing {bob}, {carol}, {dave})"),
        ("delete", "its nodes to report 1 of 1 workloads as deleted"),
        ("invalid", "nothing: a deadline passed before it was deployed, and it has to be registered again"),
        ("deleted", "nothing: it is over"),
    ],
)
def test_every_state_says_what_it_waits_for(world, state, text):
    people = {name: getattr(world, name).tid for name in ("alice", "bob", "carol", "dave", "frank")}
    assert world.get(world.bring(state)).waits_for == text.format(**people)


def test_the_rules_say_the_same_to_a_program_that_uses_them_alone(world):
    """Which has no store that lets deadlines pass first."""
    one, schema = world.register(), world.manager.registry.get("tfgrid.workloads.reservation.workload.1")
    data = one.data_reservation
    with pytest.raises(InputError, match=f"{world.north.node_id}: not in the directory"):
        farmers_of(data, KnownEntries(needs(one)), Settings())
    case = open_case(one, farmers=(1,), placements=placements_of(data), customer_signed=False).case
    assert apply(case, DeadlinePassed(), data.expiration_provisioning - 1) == Transition(case, changed=False)
    with pytest.raises(Conflict, match=r"expired at 2027-01-15 .* UTC: this comes too late"):
        apply(case, CustomerSigned("00"), data.expiration_provisioning)
    assert hand_out(case, "", schema) == []
    with pytest.raises(NotFound, match=f"there is no workload {one.id}-2"):
        envelope(case, 2, schema)


def test_many_deadlines_pass_at_once(world):
    """What is over stays as it is."""
    several, over = [world.register() for _ in range(70)], world.bring("deleted")
    world.clock.now = several[-1].data_reservation.expiration_reservation + 1000  # nobody has looked for a while
    assert world.state(over) == "deleted"
    found = world.call("reservation_list", cursor=several[0].id, limit=70).reservations
    assert {str(one.next_action) for one in found} == {"invalid"}
    assert len(found) == 70


def test_the_page_about_states_shows_the_table():
    """Run ``python scripts/draw_states.py`` where this fails."""
    script = Path(__file__).parents[2] / "scripts" / "draw_states.py"
    assert runpy.run_path(str(script))["main"](["--check"]) == 0
