"""Failing or overloaded parts: the phonebook, the directory, an actor, its inbox, a server."""

import threading
import time
from contextlib import ExitStack, closing

import pytest
from crash.people import DIRECTORY, PHONEBOOK
from faults.calling import REGISTER, Caller
from faults.grid import RunningManager, order_of
from faults.messages import refused, says

from workloadmanager.errors import InputError, Overloaded, Unavailable
from workloadmanager.server import Gedis

INBOX = 10_000
BATCH = 50
CALLERS, EACH = 20, 50


def fail(error):
    """Raise an error."""
    raise error


FAULTS = {
    "raises": lambda: fail(RuntimeError("a secret of the host")),
    "raises an error of the system": lambda: fail(FileNotFoundError("/nowhere/at/all")),
    "returns nothing": lambda: None,
    "returns nonsense": lambda: "nonsense",
}
"""What a failing part does instead of answering."""


class Failing:
    """A phonebook and a directory that can fail.

    Attributes:
        fault: a function to call instead of answering; None for no fault.
        gate: callers wait until it is set.
        asked: it is set by the first call.
    """

    def __init__(self):
        self.fault = None
        self.gate, self.asked = threading.Event(), threading.Event()
        self.gate.set()

    def __getattr__(self, name):
        usual = getattr(PHONEBOOK if name == "get" else DIRECTORY, name)

        def answer(wanted):
            self.asked.set()
            assert self.gate.wait(60)
            return self.fault() if self.fault else usual(wanted)

        return answer


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("part", ["phonebook", "directory"])
def test_a_part_of_the_host_fails(folder, part, fault):
    """Calls that need it fail, without details of the error. Others work, and all do after the part has recovered."""
    failing = Failing()
    with RunningManager(f"{folder}/store", **{part: failing}) as grid:
        grid.register()
        failing.fault = FAULTS[fault]
        said = refused(grid.register, "part failed")
        assert "secret" not in said
        assert "/nowhere" not in said
        grid.poll()
        failing.fault = None
        grid.register()
        grid.verify()
        assert not any(grid.manager.restarts.values())


def test_an_actor_killed_in_the_middle_of_a_batch(folder):
    """Waiting callers get an error at once. Acknowledged changes are stored, others completely or not at all."""
    failing = Failing()
    with RunningManager(f"{folder}/store", phonebook=failing) as grid:
        actor, told = grid.manager.actors["reservation_register"], []
        failing.gate.clear()
        asked = {f"batch {number}.": actor.ask(order_of(f"batch {number}."), block=False) for number in range(BATCH)}
        assert failing.asked.wait(30)
        failing.fault = lambda: setattr(failing, "fault", None) or fail(SystemExit("of old age"))
        failing.gate.set()
        for token, future in asked.items():
            try:
                grid.acknowledged[future.get(timeout=30).id] = token
            except Unavailable as error:
                told.append(str(error))
        assert told
        assert all(says(each, "actor died", "message ended it", "actor stopped") for each in told)
        end = time.monotonic() + 60
        while not grid.manager.restarts["reservation_register"]:
            assert time.monotonic() < end
            time.sleep(0.01)  # a sample
        grid.register()
        grid.verify()


def test_a_full_inbox_refuses_at_once(folder):
    """Further messages are refused at once, and polls work. Then all waiting messages are answered."""
    failing = Failing()
    with RunningManager(f"{folder}/store", phonebook=failing) as grid:
        actor, waiting = grid.manager.actors["reservation_register"], []
        failing.gate.clear()
        first = actor.ask(order_of("first."), block=False)
        assert failing.asked.wait(30)
        with pytest.raises(Overloaded) as error:
            waiting.extend(actor.ask({}, block=False) for _ in range(2 * INBOX))
        assert says(str(error.value), "inbox full")
        assert len(waiting) == INBOX
        grid.poll()
        failing.gate.set()
        grid.acknowledged[first.get(timeout=60).id] = "first."
        for future in waiting:
            with pytest.raises(InputError):
                future.get(timeout=60)
        grid.register()
        grid.verify()


def test_polls_go_on_while_more_is_asked_than_can_be_done(folder):
    """Every command of a flood over many connections is answered, and polls are answered meanwhile."""
    orders = [order_of(f"flood {number}.") for number in range(EACH)]
    with (
        RunningManager(f"{folder}/store", gedis=Gedis(listen="tcp://127.0.0.1:0", insecure=True)) as grid,
        ExitStack() as links,
    ):
        callers = [links.enter_context(closing(Caller(grid.port))) for _ in range(CALLERS)]
        for caller in callers:
            for order in orders:
                caller.send(REGISTER, order)
        grid.poll()
        assert len(grid.manager.reservation_list().reservations) < CALLERS * EACH
        assert all(isinstance(caller.reply(), bytes) for caller in callers for _ in range(EACH))
        grid.register()
        grid.verify()
        assert len(grid.manager.reservation_list().reservations) == CALLERS * EACH + 1
