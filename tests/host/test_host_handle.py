"""The handle: calls as methods, references to the actors, an answer in time or an error that says what is known."""

import asyncio
import gc
import inspect
import threading
from weakref import ref

import pykka
import pytest

import workloadmanager
from workloadmanager.actors import Actor, ActorStopped
from workloadmanager.engine import call_of
from workloadmanager.errors import InputError, NotFound, Overloaded, Unavailable
from workloadmanager.host._runtime import CallDispatcher  # what the methods of the handle are made of
from workloadmanager.host.own_calls import CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS
from workloadmanager.threebot import WorkloadManager

GATED = """\
import pykka

class GatedCall(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()

    def on_receive(self, message):
        entered, opened = message["gate"]
        entered.set()
        opened.wait(30)
        return "through"
"""

COUNT = """\
import pykka

class CountReservations(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()
        self._context = context

    def on_receive(self, message):
        return len(self._context.ask("reservation_list", **message).reservations)
"""


@pytest.fixture
def gated(write_package):
    """A package with a call that waits until its gate is opened."""
    return write_package("gated", {"actors/gated_call.py": GATED})


@pytest.fixture
def gate():
    """Set by the actor when it waits; set by the test to let it go on."""
    return threading.Event(), threading.Event()


@pytest.fixture(params=["thread", "coroutine"])
def ask(request):
    """Make a call by its name, from a thread or from a coroutine: both are answered and refused alike."""
    if request.param == "thread":
        return lambda manager, name, **arguments: getattr(manager, name)(**arguments)
    return lambda manager, name, **arguments: asyncio.run(manager.acall(name, **arguments))


def test_every_documented_call_is_a_method_with_its_signature_and_its_text(world):
    """Help, completion and type checkers see what the actor declares."""
    manager = world.manager
    for name in (*CALLS, *DIRECTORY_CALLS, *PHONEBOOK_CALLS, "reservations_list"):
        method = getattr(manager, name)
        positional = [one.name for one in inspect.signature(method).parameters.values() if one.kind < one.KEYWORD_ONLY]
        assert tuple(positional) == call_of(manager.actors[name].actor_class).positional
        assert "```in" in (inspect.getdoc(method) or "")
        assert (method.__name__, name in dir(manager)) == (name, True)


def test_a_signature_shows_types_and_what_may_be_left_out():
    """A prompt shows ``node_id: str = ''``, and not ``node_id: 'str' = ''``."""
    signature = inspect.signature(WorkloadManager.sign_provision)  # type: ignore[attr-defined]  # set from CALLS
    assert list(signature.parameters)[:4] == ["self", "reservation_id", "tid", "signature"]
    assert signature.parameters["tid"].default is inspect.Parameter.empty
    signature = inspect.signature(WorkloadManager.reservation_list)  # type: ignore[attr-defined]  # as above
    assert str(signature.parameters["node_id"]) == "node_id: str = ''"
    assert str(signature.parameters["customer_tid"]) == "customer_tid: int | None = None"


@pytest.mark.parametrize(("name", "example"), [("sign_extend", "reservation_id"), ("nodes_get", "node_id")])
def test_a_wrong_use_of_a_call_is_refused_with_an_example(world, name, example):
    manager = world.manager
    with pytest.raises(InputError, match=rf"by name: {name}\({example}=…\)"):
        getattr(manager, name)(1)
    with pytest.raises(AttributeError, match=f"did you mean '{name}'"):
        getattr(manager, f"{name}t")
    with pytest.raises(NotFound, match=f"no call \"{name}t\"; did you mean '{name}'"):
        asyncio.run(manager.acall(f"{name}t"))
    assert not hasattr(manager, "_repr_html_")


def test_replies_and_errors_of_a_call_come_as_they_are(world, ask):
    """With kind, path and call."""
    manager = world.manager
    assert ask(manager, "reservation_list", epoch=0).reservations == []
    with pytest.raises(NotFound) as refusal:
        ask(manager, "reservation_get", reservation_id=5)
    error = refusal.value
    assert (error.kind, error.path, error.call) == ("not_found", "reservation_id", "reservation_get")


def test_the_actors_are_those_of_pykka(world):
    """Ask the reference, a proxy, or the registry by the class name: it is one actor."""
    manager = world.manager
    actor_ref = manager.actors["reservation_list"]
    assert pykka.ActorRegistry.get_by_class_name("ReservationList") == [actor_ref]
    assert actor_ref.ask({"epoch": 0}, block=True).reservations == []
    assert actor_ref.proxy().reservation_list(epoch=0).get().reservations == []
    assert manager.actors["reservations_list"] == actor_ref
    assert set(manager.actors) == {*CALLS, *DIRECTORY_CALLS, *PHONEBOOK_CALLS}


def test_calls_are_attributes_of_the_actors_as_in_a_3bot(world):
    actors = world.manager.actors
    assert actors.reservation_list().reservations == actors.workload_manager.reservations_list().reservations == []
    assert "reservation_list" in dir(actors)
    with pytest.raises(AttributeError, match=r"did you mean .reservation_list."):
        _ = actors.reservation_lst
    with pytest.raises(KeyError, match=r"did you mean .+reservation_list"):
        _ = actors["reservation_lst"]
    assert ("reservation_lst" in actors, actors.get("reservation_lst")) == (False, None)


def test_a_call_to_an_actor_that_is_away_is_unavailable(start, ask):
    """It says that it comes back by itself; whoever asks the old reference is told too. So it is after a stop."""
    manager = start()
    actor_ref = manager.actors["reservation_list"]
    actor_ref.stop()
    with pytest.raises(ActorStopped):
        actor_ref.ask({})
    with pytest.raises(Unavailable, match="restarting after a crash") as refusal:
        ask(manager, "reservation_list")
    assert refusal.value.call == "reservation_list"
    manager.stop()
    with pytest.raises(Unavailable, match="is stopped; start it again"):
        ask(manager, "reservation_list")
    assert repr(manager) == "<WorkloadManager, stopped>"


def test_an_answer_that_does_not_come_in_time_is_unavailable_with_an_unknown_outcome(start, gated, gate, ask):
    """The caller learns that the call may have been carried out."""
    manager = start(packages=[gated], timeout=0.01)
    with pytest.raises(Unavailable, match="not known whether the call was carried out") as refusal:
        ask(manager, "gated_call", gate=gate)
    assert refusal.value.call == "gated_call"
    gate[1].set()


def test_packages_ask_each_other_through_their_context(start, write_package):
    """Arguments and refusals are those of the call that is asked."""
    manager = start(packages=[write_package("counts", {"actors/count.py": COUNT})])
    assert manager.count_reservations(node_id="node-1") == 0
    with pytest.raises(InputError, match="did you mean 'node_id'"):
        manager.count_reservations(node="node-1")


def test_the_loop_goes_on_while_a_call_is_under_way(start, gated, gate):
    """The loop itself opens the gate that the call waits for; a loop that stood still never would."""
    manager = start(packages=[gated])
    assert repr(manager) == f"<WorkloadManager on :memory:, {len(manager.actors)} calls of workloadmanager, gated>"

    async def host():
        call = asyncio.ensure_future(manager.acall("gated_call", gate=gate))
        while not gate[0].is_set():
            await asyncio.sleep(0)
        others = await asyncio.gather(*(manager.acall("reservation_list", cursor=number) for number in range(200)))
        assert [reply.reservations for reply in others] == [[]] * 200
        assert not call.done()
        gate[1].set()
        return await call

    assert asyncio.run(host()) == "through"


class Full(Actor):
    """Lets no message wait."""

    _inbox_limit = 0


def test_everything_of_a_stopped_manager_is_freed():
    """Programs start and stop it many times, for example in their own tests."""
    manager = workloadmanager.start(":memory:")
    node_type = manager.registry.get("tfgrid.directory.node.2").type
    parts = [ref(part) for part in (manager, manager.store, manager.registry, manager.directory, node_type)]
    del node_type
    manager.stop()
    del manager
    gc.collect()
    assert [part() for part in parts] == [None] * len(parts)


def test_a_full_inbox_names_the_call():
    """As every other error of a call does, also from a coroutine."""
    full = Full.start()
    calls = CallDispatcher({"full": full}, timeout=10)
    for call in (lambda: calls.ask("full", {}), lambda: asyncio.run(calls.ask_async("full", {}))):
        with pytest.raises(Overloaded) as refusal:
            call()
        assert refusal.value.call == "full"
    full.stop(timeout=10)


def test_a_coroutine_can_give_arguments_by_their_positions(start):
    with pytest.raises(NotFound, match="there is no reservation 7"):
        asyncio.run(start().acall("reservation_get", 7))
