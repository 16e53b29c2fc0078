"""The base of all actors: what Pykka promises, later answers, errors, and an end that leaves nobody waiting."""

import asyncio
import itertools
import logging
import threading
import weakref
from concurrent.futures import Future

import pykka
import pytest
from support.waiting import until

from workloadmanager.actors import Actor, ActorStopped, Request
from workloadmanager.engine import ask_async, ask_into
from workloadmanager.errors import Conflict, Internal, NotFound, Overloaded, Unavailable

LOGGER = "workloadmanager.engine.runtime._actor"


class Plain(Actor):
    """Runs the message, which is a function, or returns it; lets three messages wait."""

    _inbox_limit = 3

    def on_receive(self, message):
        """Return what the message returns, or the message."""
        if isinstance(message, Request):
            message = message.arguments["do"]
        return message() if callable(message) else message

    def double(self, number):
        """Return twice the number."""
        return number * 2


class Gate:
    """A message that holds the actor until it is opened."""

    def __init__(self):
        self.arrived = threading.Event()
        self.opened = threading.Event()

    def __call__(self):
        """Wait to be opened."""
        self.arrived.set()
        assert self.opened.wait(10)
        return "through"


def failing(error):
    """A message that raises."""

    def fail():
        raise error

    return fail


@pytest.fixture
def ref():
    """A running actor."""
    yield Plain.start()
    pykka.ActorRegistry.stop_all(timeout=10)


@pytest.fixture
def gate(ref):
    """A gate at which the actor waits."""
    gate = Gate()
    ref.tell(gate)
    assert gate.arrived.wait(10)
    yield gate
    gate.opened.set()


def test_it_is_asked_told_and_found_as_every_actor_of_pykka(ref):
    """And a proxy of it calls, reads and sets."""
    seen = []
    ref.tell(lambda: seen.append(1))
    assert ref.ask({"a": 1}) == {"a": 1}
    assert ref.ask("later", block=False).map(str.upper).get() == "LATER"
    assert seen == [1]
    assert pykka.ActorRegistry.get_by_class(Plain) == [ref] == [pykka.ActorRegistry.get_by_urn(ref.actor_urn)]
    assert ref.ask(lambda: threading.current_thread().daemon) is True
    proxy = ref.proxy()
    assert proxy.double(4).get() == 8
    proxy.use_daemon_thread = False
    assert proxy.use_daemon_thread.get() is False


def test_pykka_has_no_attribute_that_an_actor_of_ours_replaces():
    """Only the public ones that are meant; a private one of the same name would break every proxy."""
    own = {*vars(Actor), *(vars(Plain()).keys() - vars(pykka.ThreadingActor()).keys())}
    shared = {name for name in own if hasattr(pykka.ThreadingActor, name) and not name.startswith("__")}
    assert shared - {"_abc_impl"} == {"use_daemon_thread", "actor_ref"}


def test_a_full_inbox_refuses_all_but_the_stop(ref, gate):
    waiting = [ref.ask(number, block=False) for number in range(2)]
    with pytest.raises(pykka.Timeout):
        ref.ask("it waits, and nobody for it", timeout=0)
    for ask in (ref.tell, ref.ask, ref.proxy().double):
        with pytest.raises(Overloaded, match="3 messages wait"):
            ask("one too many")
    assert ref.actor_inbox.meter.refused["overloaded"] == 3
    stops = [ref.stop(block=False) for _ in range(2)]
    gate.opened.set()
    assert [reply.get(timeout=10) for reply in (*waiting, *stops)] == [0, 1, True, True]
    assert ref.stop() is False


def test_a_look_into_its_inbox_leaves_an_actor_as_it_is(ref, gate):
    waits = ref.ask("a", block=False)
    assert not ref.actor_inbox.empty()
    gate.opened.set()
    assert waits.get(timeout=10) == "a"
    assert ref.actor_inbox.empty()
    assert ref.ask("b", timeout=10) == "b"


def test_whoever_waits_when_an_actor_stops_is_answered(ref, gate):
    ref.stop(block=False)
    behind = ref.ask("behind the stop", block=False)
    gate.opened.set()
    with pytest.raises(ActorStopped):
        behind.get(timeout=10)
    for ask in (ref.ask, ref.tell):
        with pytest.raises(Unavailable, match="has stopped") as refused:
            ask("after the stop")
        assert isinstance(refused.value, pykka.ActorDeadError)


def test_an_actor_can_stop_another_that_waits_for_it(gate):
    """As one does that started it."""
    other = Plain.start()

    class Starter(Plain):
        def on_stop(self):
            other.stop(timeout=10)

    starter = Starter.start()
    starter.tell(gate)
    starter.stop(block=False)
    behind = starter.ask("behind the stop", block=False)
    waits = other.ask(behind.get, block=False)
    gate.opened.set()
    with pytest.raises(ActorStopped):
        waits.get(timeout=5)


def test_a_message_that_comes_just_after_the_stop_is_answered():
    """Its sender has seen the actor alive."""
    late, stopped = pykka.ThreadingFuture[object](), Plain.start()
    stopped.stop()
    stopped.actor_stopped = threading.Event()
    ask_into(stopped, "late", late)
    with pytest.raises(ActorStopped):
        late.get(timeout=10)


def test_an_error_of_this_package_is_an_answer(ref, caplog):
    caplog.set_level(logging.INFO)
    with pytest.raises(NotFound) as refused:
        ref.ask(failing(NotFound("there is no reservation 7", path="reservation_id")))
    assert refused.value.path == "reservation_id"
    assert "fail" not in [entry.name for entry in refused.traceback]
    assert caplog.records == []


def test_an_answer_keeps_nothing_of_what_was_sent(ref):
    """Ten thousand refused registrations would all stay in memory."""
    sent = []

    def refuse():
        large = Gate()
        sent.append(weakref.ref(large))
        try:
            raise KeyError
        except KeyError as error:
            raise Overloaded("too many") from error

    refused = ref.ask(refuse, block=False)
    assert ref.ask("next") == "next"
    assert sent[0]() is None
    with pytest.raises(Overloaded):
        refused.get()


def test_a_part_that_does_not_answer_is_unavailable(ref):
    for error in (pykka.ActorDeadError("urn not found"), pykka.Timeout("3 seconds")):
        with pytest.raises(Unavailable, match="does not answer"):
            ref.ask(failing(error))


@pytest.mark.parametrize("later", [False, True], ids=["at once", "later"])
def test_an_unexpected_error_is_logged_and_answered_without_details(ref, caplog, *, later):
    """The answer names the request, under which the log has the traceback."""
    error = OSError(2, "No such file", "/etc/secret/path")
    pending = Future()
    pending.set_exception(error)
    request = Request({"do": (lambda: pending) if later else failing(error)})
    with pytest.raises(Internal, match=request.name) as refused:
        ref.ask(request)
    assert "/etc" not in f"{refused.value} {refused.value.as_dict()} {refused.value.__cause__}"
    (record,) = caplog.records
    assert (record.exc_info[1], record.request) == (error, request.name)


def test_a_call_that_takes_long_is_warned_of_with_its_stages(ref, caplog, monkeypatch):
    """How long it waited, was handled, and was stored; others in the same second are counted."""
    monkeypatch.setattr("workloadmanager.engine.runtime._actor.perf_counter", itertools.count(10.0, 2.0).__next__)
    assert [ref.ask(Request({"do": number}, since=9.0)) for number in (1, 2)] == [1, 2]
    (record,) = caplog.records
    assert (record.levelname, record.waited, record.handled) == ("WARNING", 1.0, 2.0)


def test_an_input_error_after_tell_is_logged_and_a_fault_ends_the_actor(ref, caplog):
    """As Pykka does with a fault that nobody waits for."""
    caplog.set_level(logging.INFO, LOGGER)
    ref.tell(failing(Conflict("not now")))
    assert ref.ask("next") == "next"
    assert "nobody waits for: not now" in caplog.text
    ref.tell(failing(ZeroDivisionError()))
    with pytest.raises(ActorStopped):
        ref.ask("behind the fault")
    assert "ZeroDivisionError" in caplog.text


def test_an_exit_answers_its_caller_and_stops_all_actors(ref, gate):
    """Also one that waits for an answer of the actor that exits."""
    exits, other = ref.ask(failing(SystemExit(3)), block=False), Plain.start()
    other.tell(lambda: ref.ask("behind the exit"))
    until(lambda: ref.actor_inbox.waiting() >= 2)
    gate.opened.set()
    with pytest.raises(ActorStopped):
        exits.get(timeout=10)
    assert other.actor_stopped.wait(10)


def test_a_change_is_answered_when_it_is_stored(ref):
    """The actor handles its next message meanwhile, and may even have stopped."""
    stored, refused = Future[str](), Future[str]()
    answers = [ref.ask(lambda change=change: change, block=False) for change in (stored, refused)]
    assert ref.ask("next") == "next"
    ref.tell(lambda: stored)
    ref.stop()
    stored.set_result("written")
    refused.set_exception(Conflict("somebody was faster"))
    assert answers[0].get(timeout=10) == "written"
    with pytest.raises(Conflict, match="faster"):
        answers[1].get(timeout=10)


class Stock(pykka.ThreadingActor):
    """An actor of another package."""

    def on_receive(self, message):
        """Return the message, or raise it."""
        if isinstance(message, Exception):
            raise message
        return message


@pytest.mark.parametrize("kind", [Plain, Stock])
def test_a_coroutine_asks_without_blocking_its_loop(kind):
    asked = kind.start()
    unfit = Conflict("not now")

    async def main():
        questions = [1, unfit if kind is Stock else failing(unfit), 2]
        return await asyncio.gather(*(ask_async(asked, each) for each in questions), return_exceptions=True)

    assert asyncio.run(main()) == [1, unfit, 2]
    asked.stop()
    assert [type(each) for each in asyncio.run(main())] == [ActorStopped] * 3


def test_a_coroutine_gets_its_answers_while_a_later_message_holds_the_actor(ref, gate):
    later = Gate()

    async def main():
        answers = [ask_async(ref, message) for message in (1, 2, later)]
        gate.opened.set()
        early = await asyncio.gather(*answers[:2])
        later.opened.set()
        return [*early, await answers[2]]

    assert asyncio.run(main()) == [1, 2, "through"]


def test_two_loops_get_their_own_answers_of_a_busy_actor(ref, gate):
    async def send(message):
        return ask_async(ref, message)

    with asyncio.Runner(debug=True) as one, asyncio.Runner(debug=True) as other:
        answers = [one.run(send(1)), other.run(send(2)), one.run(send(3))]
        gate.opened.set()
        received = [answer.get_loop().run_until_complete(asyncio.wait_for(answer, 10)) for answer in answers]
    assert received == [1, 2, 3]


def test_a_coroutine_may_give_up_and_its_loop_may_close(ref, caplog):
    """The message is handled, and nobody hears of its answer."""
    gates = Gate(), Gate()

    async def main():
        answers = [ask_async(ref, gate) for gate in gates]
        answers[0].cancel()
        gates[0].opened.set()
        while not gates[1].arrived.is_set():
            await asyncio.sleep(0)

    asyncio.run(main())
    gates[1].opened.set()
    assert ref.ask("next") == "next"
    assert caplog.records == []
