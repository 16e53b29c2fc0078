"""Histories of concurrent calls: some order of the calls explains all answers."""

import sys
from contextlib import ExitStack

import pytest
from histories.crowd import CALLERS, Crowd
from histories.linearizing import is_explained
from histories.model.specification import Get, Specification, State
from support.world import Clock

import workloadmanager
from workloadmanager.client import connect

SHARE = 4
"""The sequential trials make this many times more calls on each store."""


@pytest.fixture(params=["memory", "lmdb"])
def place(request, tmp_path):
    """The path of the store."""
    return ":memory:" if request.param == "memory" else tmp_path / "store"


@pytest.fixture(autouse=True)
def _threads_take_turns_often():
    """Let the interpreter switch threads a hundred times as often as by default."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(before / 100)
    yield
    sys.setswitchinterval(before)


@pytest.fixture
def crowd(place):
    """Callers in the process of the workload manager."""
    clock = Clock()
    with workloadmanager.start(place, clock=clock) as manager:
        yield Crowd(manager, clock, [manager] * CALLERS)
        assert manager.store.check() == []


@pytest.fixture
def connected_crowd(place):
    """Callers with separate connections."""
    clock = Clock()
    with ExitStack() as stack:
        manager = stack.enter_context(workloadmanager.start(place, clock=clock, gedis="tcp://127.0.0.1:0"))
        clients = [stack.enter_context(connect(manager.addresses[0], timeout=30)) for _ in range(CALLERS)]
        yield Crowd(manager, clock, clients)
        assert manager.store.check() == []


def watch(crowd, wanted, seed):
    """Run histories until there are enough calls, and check each one."""
    calls = met = 0
    while calls < wanted:
        crowd.run(seed)
        page = crowd.diary.unexplained(crowd.proposals, crowd.cast)
        assert not page, f"the history is not linearizable; --hypothesis-seed={seed}\n{page}"
        calls += len(crowd.diary.noted)
        met += crowd.diary.met()
        seed += 1
    print(f"{calls:,} calls, {met:,} of them overlapped")
    assert met > calls // 4, "too few calls overlapped"


def test_an_order_explains_what_callers_of_one_process_see(crowd, amount, first_seed):
    """A reservation that four threads register, sign, report on, delete and read at the same time."""
    watch(crowd, amount["steps"] // SHARE, first_seed)


def test_an_order_explains_what_clients_on_connections_see(connected_crowd, amount, first_seed):
    """The same over connections."""
    watch(connected_crowd, amount["steps"] // SHARE // 4, first_seed)


def test_a_history_with_an_answer_of_another_time_is_not_explained(crowd, first_seed):
    """A recorded history is linearizable. With the last answer moved to the begin, it is not."""
    crowd.run(first_seed)
    terms = crowd.diary.terms_of(0, crowd.proposals[0], crowd.cast)
    operations, specification = crowd.diary.operations(0, terms.id), Specification(terms, crowd.cast.tids)
    assert is_explained(operations, State(), specification)
    last = [operation for operation in operations if isinstance(operation.what.call, Get)][-1]
    begin = min(operation.start for operation in operations)
    assert not is_explained([*operations, last._replace(start=begin - 2, end=begin - 1)], State(), specification)
