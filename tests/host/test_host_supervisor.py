"""Supervision: an actor that dies is started again, after a pause that grows, and callers are told."""

import logging
import threading

import pykka
import pytest

from workloadmanager.errors import Unavailable
from workloadmanager.host._supervisor import Supervisor  # it has no public name: hosts call start()

from ..server.hosting import Logged

TIMEOUT = 10  # seconds that nothing here comes near


class Mortal(pykka.ThreadingActor):
    """An actor that dies of an error that it is sent, and waits for an event."""

    def on_receive(self, message):
        """Answer, wait, or die."""
        if isinstance(message, BaseException):
            raise message
        return message.wait(TIMEOUT) if isinstance(message, threading.Event) else message


@pytest.fixture
def supervisor():
    """A supervisor that starts again at once, with an actor that lives."""
    supervisor = Supervisor(interval=0.005, first_backoff=0.001)
    supervisor.start("keeper", Mortal)
    yield supervisor
    supervisor.stop()


@pytest.fixture
def logged():
    """What the supervisor logs, so that a test waits for a restart and not for a while."""
    logger, handler = logging.getLogger("workloadmanager.host._supervisor"), Logged()
    logger.addHandler(handler)
    logger.setLevel(logging.INFO)
    yield handler
    logger.setLevel(logging.NOTSET)
    logger.removeHandler(handler)


@pytest.mark.parametrize("end", [ValueError("something broke"), SystemExit(3), KeyboardInterrupt(), None], ids=repr)
def test_an_actor_that_dies_or_is_stopped_from_outside_is_started_again(supervisor, logged, end):
    """It ends alone: the name leads to the new actor, the restart is counted, and the old reference is dead."""
    first = supervisor.start("mortal", Mortal)
    if end is None:
        first.stop()
    elif isinstance(end, Exception):
        first.tell(end)
    else:
        with pytest.raises(Unavailable, match="this message stopped the actor"):
            first.ask(end, timeout=TIMEOUT)
    assert logged.wait_for("restarted the actor mortal")
    assert [supervisor.actors[name].ask("well?", timeout=TIMEOUT) for name in ("mortal", "keeper")] == ["well?"] * 2
    assert supervisor.restarts == {"keeper": 0, "mortal": 1}
    with pytest.raises(pykka.ActorDeadError):
        first.ask("well?", timeout=TIMEOUT)


def test_an_actor_that_does_not_start_again_is_retried_after_twice_the_pause(supervisor, logged):
    """Until it does."""
    starts = []

    class Invalid(pykka.ThreadingActor):
        def on_start(self):
            starts.append(1)
            if 1 < len(starts) < 4:
                raise ValueError("not yet")

    supervisor.start("invalid", Invalid).stop()
    assert logged.wait_for("restarted the actor invalid")
    pauses = [line.split()[-2] for line in logged.lines if "; restarting it in" in line]
    assert pauses == ["0.001", "0.002", "0.004"]


def test_an_actor_that_does_not_start_is_reported_with_its_cause(supervisor):
    """Whether its constructor fails or its `on_start`; it is not offered."""

    class Stillborn(pykka.ThreadingActor):
        def __init__(self):
            super().__init__()

        def on_start(self):
            raise ValueError("no disk")

    with pytest.raises(Unavailable, match='"stillborn" does not start: ValueError: no disk') as refusal:
        supervisor.start("stillborn", Stillborn)
    assert isinstance(refusal.value.__cause__, ValueError)
    with pytest.raises(Unavailable, match="TypeError"):
        supervisor.start("stillborn", Stillborn, "an argument that it does not take")
    assert list(supervisor.actors) == ["keeper"]


def test_nobody_waits_for_an_actor_that_neither_starts_nor_stops(caplog):
    """Those that are busy are left behind after one timeout for all of them; their threads are daemons."""
    go_on = threading.Event()

    class Slow(Mortal):
        def on_start(self):
            go_on.wait(TIMEOUT)

    supervisor = Supervisor(timeout=0.05)
    answers = [supervisor.start(f"busy {number}", Mortal).ask(go_on, block=False) for number in range(3)]
    with pytest.raises(Unavailable, match="does not start: Timeout"):
        supervisor.start("slow", Slow)
    supervisor.stop()
    assert caplog.text.count("is busy and did not stop") == 3
    go_on.set()
    pykka.get_all(answers, timeout=TIMEOUT)
    pykka.ActorRegistry.stop_all(timeout=TIMEOUT)


def test_stopping_all_actors_is_taken_for_a_stop():
    """A host that stops every Pykka actor at its end does not find them running again."""
    stopped = threading.Event()
    supervisor = Supervisor(stopped.set, interval=0.005, first_backoff=1000)
    supervisor.start("one", Mortal)
    pykka.ActorRegistry.stop_all()
    assert stopped.wait(TIMEOUT)
    assert pykka.ActorRegistry.get_all() == []
    supervisor.stop()
    supervisor.stop()
    with pytest.raises(Unavailable, match="is stopping"):
        supervisor.start("two", Mortal)


def test_no_actor_is_restarted_while_a_host_stops_all_of_them_one_by_one(caplog):
    supervisor = Supervisor(interval=1000, first_backoff=0)
    for actor_ref in [supervisor.start(name, Mortal) for name in ("one", "two", "three")]:
        supervisor.check()
        actor_ref.stop()
    supervisor.stop()
    assert caplog.messages == []


def test_an_actor_keeps_its_class_its_name_and_its_aliases(supervisor):
    """Pykka's registry finds it as before. What a host needs for itself begins with an underscore, and is not shown."""

    class Own(Mortal):
        pass

    own = supervisor.start("_own", Own)
    supervisor.aliases["guard"] = "keeper"
    assert pykka.ActorRegistry.get_by_class_name("Own") == pykka.ActorRegistry.get_by_class(Own) == [own]
    assert supervisor.actors["guard"] == supervisor.actors["keeper"]
    assert (list(supervisor.actors), repr(supervisor.actors)) == (["keeper"], "<actors: keeper>")
