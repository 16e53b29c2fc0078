"""Makes the asyncio loops of background threads, so that they also run under gevent.

There, all threads are greenlets of one system thread, for which asyncio knows only one running loop. A second loop
would not start, and the host's own code would seem to run inside ours, where Django refuses its queries. So a loop
counts as running only while its own greenlet runs.

In a real thread, a loop could not use the actors' queues. The price is a tracer: one function call at each switch of
greenlets, once a server or a client exists.
"""

import asyncio
import os
import selectors
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Future
from importlib import import_module
from typing import Any, NamedTuple

from .greenlets import halt_if_forked, is_patched


def make_loop(factory: Callable[[], asyncio.AbstractEventLoop] = asyncio.new_event_loop) -> asyncio.AbstractEventLoop:
    """Return a new loop. Under gevent, ``factory`` is not used: uvloop would never let another greenlet run."""
    if not is_patched():
        return factory()
    process_id = os.getpid()
    base: Any = import_module("gevent.selectors").GeventSelector  # the host may have left `selectors` unpatched

    class Selector(base):  # type: ignore[misc]  # gevent has no annotations
        """The selector of an event loop under gevent."""

        def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
            ready: list[tuple[selectors.SelectorKey, int]] = super().select(timeout)
            if os.getpid() != process_id:
                self.close()  # else the parent's sockets would wake this process again and again
            halt_if_forked(process_id)
            return ready

    return asyncio.SelectorEventLoop(Selector())


def start_loop(name: str) -> tuple[threading.Thread, asyncio.AbstractEventLoop]:
    """Start a background thread, and return it with its loop, which runs until it is stopped.

    The thread makes the loop itself, as a selector of gevent works only in the system thread that has made it.
    """
    made = Future[asyncio.AbstractEventLoop]()

    def run() -> None:
        isolate_thread()
        try:
            loop = make_loop()
        except OSError as error:  # the process has too many open files
            made.set_exception(error)
            return
        made.set_result(loop)
        loop.run_forever()

    thread = threading.Thread(target=run, name=name, daemon=True)
    thread.start()
    return thread, made.result()


def isolate_thread() -> None:
    """Give a background thread its own running loop, even if it is a greenlet. Call this before it uses asyncio."""
    if not is_patched():
        return
    greenlet = import_module("greenlet")
    tracer = greenlet.gettrace()
    if not isinstance(tracer, _Tracer):
        tracer = _Tracer(tracer)
        greenlet.settrace(tracer)
    tracer.isolate(greenlet.getcurrent())


class _LoopState(NamedTuple):
    """The state that asyncio keeps for each system thread: running loop, current task and generator hooks."""

    loop: asyncio.AbstractEventLoop | None = None
    task: asyncio.Task[Any] | None = None
    generator_hooks: tuple[Any, Any] = (None, None)


def _swap_state(state: _LoopState) -> _LoopState:
    """Set the state of this system thread, and return the earlier one."""
    loop = asyncio._get_running_loop()
    task = None if loop is None else asyncio.current_task(loop)
    earlier = _LoopState(loop, task, sys.get_asyncgen_hooks())
    if task is not None:
        asyncio._leave_task(task.get_loop(), task)
    asyncio._set_running_loop(state.loop)
    if state.task is not None:
        asyncio._enter_task(state.task.get_loop(), state.task)
    sys.set_asyncgen_hooks(*state.generator_hooks)
    return earlier


class _Tracer:
    """A greenlet trace function that swaps asyncio's per-thread state, so that event loops run under gevent.

    Is called at each switch of greenlets. Each isolated one has a state of its own, and all others share one.
    """

    def __init__(self, earlier: Callable[[str, Any], object] | None) -> None:
        self._earlier = earlier  # the host's own tracer
        self._shared = _LoopState()
        self._isolated: dict[object, _LoopState] = {}

    def isolate(self, current: object) -> None:
        self._isolated[current] = _LoopState()
        self._shared = _swap_state(_LoopState())

    def __call__(self, event: str, greenlets: tuple[Any, Any]) -> None:
        origin, target = greenlets
        if origin in self._isolated:
            self._isolated[origin] = _swap_state(self._shared)
            if origin.dead:
                del self._isolated[origin]
        if target in self._isolated:
            self._shared = _swap_state(self._isolated[target])
        if self._earlier is not None:
            self._earlier(event, greenlets)
