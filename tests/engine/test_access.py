"""Who may make which call, and what each sees (``docs/reference/access.md``)."""

import pytest
from support.world import GUEST, HOST, OPERATOR, STRANGER, node, user

from workloadmanager.actors import CallActor, Caller, Request, Role
from workloadmanager.errors import InputError, PermissionDenied
from workloadmanager.schema import to_json

CALLERS = {
    "host": lambda _: HOST,
    "operator": lambda _: OPERATOR,
    "guest": lambda _: GUEST,
    "its node": lambda world: node(world.north),
    "another node": lambda world: node(world.named),
    "customer": lambda world: user(world.alice),
    "co-signer": lambda world: user(world.dave),
    "farmer": lambda world: user(world.frank),
    "another user": lambda world: user(world.mallory),
    "stranger": lambda _: STRANGER,
}

# What each sees of a reservation: all of it, part of it (without secrets), nothing; "-" is refused.
SEES = """
              reservation_get  reservation_list  workloads_list  workload_get
host          all              all               all             all
operator      all              all               all             all
guest         all              all               all             all
its node      part             part              all             all
another node  part             part              nothing         -
customer      all              all               all             all
co-signer     all              all               all             all
farmer        all              all               all             all
another user  part             part              part            part
stranger      -                -                 -               -
"""


def cells(table):
    """The cells of a table, each with its row and its column."""
    head, *lines = table.strip("\n").splitlines()
    return [
        (line[:13].strip(), call, cell)
        for line in lines
        for call, cell in zip(head.split(), line[13:].split(), strict=True)
    ]


@pytest.fixture(scope="module")
def running(world):
    """A reservation with secrets that runs, and is to be deleted."""
    return world.bring("delete", world.every_kind())


@pytest.mark.parametrize(("who", "call", "sees"), cells(SEES))
def test_everybody_sees_what_is_theirs(world, running, who, call, sees):
    arguments = {
        "reservation_get": {"reservation_id": running.id, "history": True},
        "reservation_list": {"cursor": running.id, "limit": 1},
        "workloads_list": {"cursor": running.id},
        "workload_get": {"gwid": f"{running.id}-2"},
    }
    if sees == "-":
        with pytest.raises(PermissionDenied, match=r"log in first: AUTH|does not run on node"):
            world.call(call, caller=CALLERS[who](world), **arguments[call])
        return
    text = to_json(world.call(call, caller=CALLERS[who](world), **arguments[call]))
    assert (f'"{running.id}-2"' in text or f'"id": {running.id}' in text) is (sees != "nothing")
    assert ("TOKEN" in text) is (sees == "all")
    assert (world.alice.sign(running, "customer") in text) is (sees == "all")
    if call == "reservation_get":
        assert "its nodes to report 6 of 6" in text  # counted before anything is left out


@pytest.mark.parametrize("who", CALLERS)
def test_only_the_customer_registers_without_a_signature(world, who):
    """And who is trusted: the host, the operator and guests of an open server."""
    order = {"customer_tid": world.alice.tid, "data_reservation": world.order()}
    if who in ("host", "operator", "guest", "customer"):
        assert world.call("reservation_register", caller=CALLERS[who](world), reservation=order).id
    else:
        refused = world.refused("reservation_register", caller=CALLERS[who](world), reservation=order)
        assert (refused.kind, refused.path) == ("permission", "customer_signature")


@pytest.mark.parametrize("caller", [HOST, GUEST])
def test_nobody_deletes_without_a_signature_but_the_operator(world, caller):
    one = world.bring("deploy")
    assert world.refused("sign_delete", caller=caller, reservation_id=one.id).kind == "permission"
    assert world.call("sign_delete", caller=OPERATOR, reservation_id=one.id).next_action == "delete"


@pytest.mark.parametrize("who", CALLERS)
def test_a_signature_counts_whoever_brings_it(world, who):
    one, caller = world.register(), CALLERS[who](world)
    for purpose, person in (("customer", world.alice), ("provision", world.bob), ("delete", world.carol)):
        tid = {} if purpose == "customer" else {"tid": person.tid}
        signature = person.sign(one, purpose)
        world.call(f"sign_{purpose}", caller=caller, reservation_id=one.id, signature=signature, **tid)
    assert [entry.who for entry in world.get(one).history[1:]] == [
        str(each.tid) for each in (world.alice, world.bob, world.carol)
    ]


def test_a_logged_in_node_speaks_for_itself_alone(world):
    south, running = node(world.south), world.bring("delete", world.every_kind())
    workload_ids = [each.workload_id for each in world.call("workloads_list", caller=south).workloads]
    assert [gwid for gwid in workload_ids if gwid.startswith(f"{running.id}-")] == [
        f"{running.id}-{n}" for n in (5, 4, 1)
    ]
    for call, arguments in (
        ("workloads_list", {}),
        ("workload_deleted", {"workload_id": f"{running.id}-1"}),
        ("set_workload_result", {"global_workload_id": f"{running.id}-1", "result": world.north.result("deleted")}),
    ):
        with pytest.raises(PermissionDenied, match="can only act for itself") as refused:
            world.call(call, caller=south, node_id=world.north.node_id, **arguments)
        assert refused.value.path == "node_id"
    assert world.call("workload_deleted", caller=south, workload_id=f"{running.id}-1").next_action == "delete"


def test_a_guests_report_is_from_the_node_that_polls_from_there(world):
    one = world.bring("delete", world.every_kind())
    north, south = world.north.node_id, world.south.node_id
    for nodes in ((), (north, south), ("elsewhere",)):
        with pytest.raises(InputError, match="runs on 2 nodes; name the one that reports"):
            world.call("workload_deleted", caller=Caller(Role.guest, nodes=nodes), workload_id=f"{one.id}-1")
    world.call("workload_deleted", caller=Caller(Role.guest, nodes=(south, "elsewhere")), workload_id=f"{one.id}-1")
    assert f"{one.id}-1" not in [each.workload_id for each in world.polled(world.south, one)]
    assert f"{one.id}-1" in [each.workload_id for each in world.polled(world.north, one)]


def test_a_call_that_declares_nothing_is_for_the_operator(world):
    class Private(CallActor):
        """Answer.

        ```in
        ```

        ```out
        ```
        """

        def private(self):
            """Answer."""
            return "done"

    reference = Private.start(world.context())
    for role in Role:
        if role in (Role.host, Role.operator):
            assert reference.ask(Request({}, Caller(role))) == "done"
        else:
            with pytest.raises(PermissionDenied, match=f"for the operator alone, and this session is {role}"):
                reference.ask(Request({}, Caller(role)))
    reference.stop()
