"""A name that waits for hours to move to a later reservation. No test can wait that long for a real gateway."""

import threading
from types import SimpleNamespace

import pytest
from support.waiting import TIMEOUT

from workloadmanager.client import InProgress
from workloadmanager.node.gateway import _publisher
from workloadmanager.rules import PublishedRoute


class Gateway:
    """Has one name, which stays with an earlier reservation until the new port answers."""

    generation = 0
    answers = False
    lookups = 0

    def read(self, _workload):
        return [PublishedRoute("choir.example", "10.1.1.2", 80)], []

    def blocker_of(self, _key):
        return "", False

    def is_unanswered(self, _key):
        return not self.answers

    def find_certificate_end(self, _name):
        return 0

    def serve(self, _key):
        self.lookups += 1
        if not self.answers:
            raise InProgress


@pytest.mark.parametrize(("is_stopped", "state"), [(True, "pending"), (False, "failed")])
def test_a_name_moves_at_once_after_a_long_wait_which_is_no_error_for_a_stopped_app(monkeypatch, is_stopped, state):
    clock = SimpleNamespace(now=0)
    monkeypatch.setattr(_publisher, "time", SimpleNamespace(monotonic=lambda: clock.now))
    gateway = Gateway()
    attempts = threading.Semaphore(0)
    publisher = _publisher.Publisher(gateway, SimpleNamespace(name="wm-2-1"), attempts.release, lambda: is_stopped)

    def find_state_after(seconds):
        clock.now += seconds
        publisher.advance()
        assert attempts.acquire(timeout=TIMEOUT)
        statuses, _ = publisher.report()
        return statuses[0][0]

    assert [find_state_after(seconds) for seconds in (7200, 0.5, 0.5)] == [state, state, state]
    assert gateway.lookups == 1
    gateway.answers = True
    assert find_state_after(0.5) == "ok"
