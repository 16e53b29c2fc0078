"""The base class of all actors: a Pykka actor that always answers, and can answer later."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from concurrent.futures import CancelledError, Future
from contextlib import suppress
from functools import partial, reduce
from queue import Empty, SimpleQueue
from time import perf_counter
from typing import TYPE_CHECKING, Any, ClassVar, NamedTuple

import pykka
from pykka import messages

from ...errors import InputError, Internal, Overloaded, Unavailable, WorkloadManagerError
from ._access import Request
from ._metrics import SLOW_CALL, Meter, RateLimit
from ._replies import AnswerBatches, AsyncReply, BlockingReply, Reply

if TYPE_CHECKING:
    import asyncio

logger = logging.getLogger(__name__)

_STOPPED = "the actor that was asked has stopped; look it up again, or start the package, and try again"
_PROXY_MESSAGES = (messages.ProxyCall, messages.ProxyGetAttr, messages.ProxySetAttr)


class ActorStopped(Unavailable, pykka.ActorDeadError):
    """Raised when a message is sent to an actor that has stopped, or that stops before it answers."""

    def __init__(self, message: str = _STOPPED, **details: Any) -> None:  # noqa: ANN401 - as the other errors
        super().__init__(message, **details)


class Envelope(NamedTuple):
    """A message in an actor's inbox, and where to put its answer; None if nobody waits for one."""

    message: object
    reply_to: Reply | None = None


class PostponedReply(Future[Any]):
    """A future for an answer that is delayed on purpose, as in a long poll. Metrics and warnings skip its time."""


class Inbox:
    """The messages that wait for one actor. Pykka calls `put`, `get` and `empty`.

    Attributes:
        limit: the maximum number of waiting messages; the one that stops the actor is always accepted.
        meter: counts the messages that are refused.
        waiting: returns how many messages wait.
        idle: is called when no message waits any more, and when the actor stops.
        answers: passes the actor's answers to event loops.
        intercept: if set, it gets each message first, and returns whether it has handled the message.
        thread_id: the id of the actor's thread; 0 before it has one.
    """

    def __init__(self, limit: int, stopped: threading.Event | None = None) -> None:
        self.limit = limit
        self.meter = Meter()
        self._stopped = stopped or threading.Event()  # set when the actor has stopped
        self._queue: SimpleQueue[Any] = SimpleQueue()
        self.waiting = self._queue.qsize
        self.idle: Callable[[], object] = lambda: None
        self.answers = AnswerBatches(self.waiting)
        self.intercept: Callable[[Envelope], bool] | None = None
        self.thread_id = 0
        self._handed_out: dict[str, object] = {}  # the last message that `get` has returned, and its reply

    def put(self, envelope: Any, /) -> None:  # noqa: ANN401 - the type of Pykka's envelopes is not public
        """Add a message, as a call of `Actor._handle_message`; refuse it with `Overloaded` if too many wait."""
        intercept = self.intercept  # read once, because another thread can remove it
        if intercept is not None and intercept(envelope):
            return
        if not is_stop_message(envelope.message):
            if self.waiting() >= self.limit:
                self.meter.refuse(Overloaded.kind)
                raise Overloaded(f"{self.limit} messages wait for this actor already; try again after a moment")
            arguments = {"message": envelope.message, "reply": envelope.reply_to}
            envelope = Envelope(messages.ProxyCall(("_handle_message",), (), arguments))
        self._queue.put(envelope)
        self.empty()  # after the message is in: if the actor stops now, either this thread or its own finds it

    def get(self) -> Any:  # noqa: ANN401 - as `put`
        """Return the next message. Before the last one, answer all others, as `on_stop` may wait for their callers."""
        self.thread_id = threading.get_ident()
        self._handed_out.clear()  # Pykka holds the last envelope while it waits, and a message can be large
        if self._queue.empty():
            self.idle()
        envelope = self._queue.get()
        if is_stop_message(envelope.message):
            self._stopped.set()
            self.empty()
        else:
            self._handed_out = envelope.message.kwargs
        return envelope

    def empty(self) -> bool:
        """Return whether no message waits. After the actor has stopped, answer all waiting messages first."""
        if not self._stopped.is_set():
            return self._queue.empty()
        self.idle()
        with suppress(Empty):
            while True:
                envelope = self._queue.get_nowait()
                if not is_stop_message(envelope.message):
                    reply = envelope.message.kwargs["reply"]
                    if reply is not None:
                        reply.set_exception((ActorStopped, ActorStopped(), None))
                elif envelope.reply_to is not None:
                    envelope.reply_to.set(None)
        return True


def is_stop_message(message: object) -> bool:
    """Return whether a message is Pykka's own one to stop an actor. Its class has no public name."""
    return type(message).__module__ == messages.__name__ and not isinstance(message, _PROXY_MESSAGES)


class ActorReference(pykka.ActorRef[Any]):
    """A Pykka reference that raises `ActorStopped` instead of Pykka's own error."""

    def ask(self, message: Any, *, block: bool = True, timeout: float | None = None) -> Any:  # noqa: ANN401 - as Pykka
        if not block:
            future: pykka.Future[Any] = pykka.ThreadingFuture()
            try:
                ask_into(self, message, future)
            except ActorStopped as error:
                future.set_exception((ActorStopped, error, None))
            return future
        answer = BlockingReply()
        ask_into(self, message, answer)
        try:
            value, refusal = answer.get(timeout=timeout)
        except Empty:
            raise pykka.Timeout(f"{timeout} seconds") from None
        if refusal is not None:
            raise refusal
        return value

    def tell(self, message: Any) -> None:  # noqa: ANN401 - as Pykka
        ask_into(self, message, None)


class Actor(pykka.ThreadingActor):
    """A `pykka.ThreadingActor` that always answers, even when it fails or stops.

    - A handler may return a `concurrent.futures.Future`, as `Store.submit` does. The caller is answered
      when it is done; the actor handles its next message meanwhile.
    - A full inbox answers `Overloaded`. Callers that still wait when the actor stops get `ActorStopped`.
    - Errors of this package are answers. Any other error is logged, and answered as `Internal` without details.
    - Its thread is a daemon, so the process can end without stopping the actor.
    """

    use_daemon_thread = True
    _inbox_limit: ClassVar[int] = 10_000

    def __init__(self, *arguments: Any, **named: Any) -> None:  # noqa: ANN401 - as Pykka
        super().__init__(*arguments, **named)
        self.actor_inbox: Inbox = Inbox(self._inbox_limit, self.actor_stopped)
        self._meter = self.actor_inbox.meter
        self._slow_calls = RateLimit(SLOW_CALL)
        self._request = self._no_request = Request({})
        self._reference = ActorReference(self)

    @property
    def actor_ref(self) -> pykka.ActorRef[Any]:
        """The reference to this actor."""
        return self._reference

    def _handle_message(self, message: object, reply: Reply | None) -> None:
        """Handle one message, and answer it now or when its change is stored.

        The answer is the last step, because it wakes another thread.
        """
        begun = perf_counter()
        self._request = request = message if isinstance(message, Request) else Request({})
        try:
            response = self._measured(message, begun)
        except Exception as error:
            if reply is None and not isinstance(error, WorkloadManagerError):
                raise  # Pykka stops the actor, and calls `on_failure`
            self._answer_error(reply, error, request)
        except BaseException:  # such as `sys.exit`; Pykka stops all actors, also those that wait for this one
            if reply is not None:
                reply.set_exception((ActorStopped, ActorStopped(), None))
            self.actor_stopped.set()
            self.actor_inbox.empty()
            raise
        else:
            if isinstance(response, PostponedReply):
                response.add_done_callback(partial(self.__pass_on, reply, request))
            elif isinstance(response, Future):
                self._answer_later(reply, response, request, begun)
            elif reply is not None:
                reply.set(response)

    def _measured(self, message: object, begun: float) -> object:
        try:
            return self._respond_to(message)
        finally:
            took = perf_counter() - begun
            self._meter.handled.note(took)
            self._warn_if_slow(self._request, begun, handled=took)
            self._request = self._no_request

    def _respond_to(self, message: object) -> object:
        """Return the answer to a message, as Pykka would."""
        match message:
            case messages.ProxyCall(path, arguments, named):
                return reduce(getattr, path, self)(*arguments, **named)  # type: ignore[operator]
            case messages.ProxyGetAttr(path):
                return reduce(getattr, path, self)
            case messages.ProxySetAttr((*path, name), value):
                setattr(reduce(getattr, path, self), name, value)
                return None
        return self.on_receive(message)

    def _answer_later(self, reply: Reply | None, change: Future[Any], request: Request, begun: float) -> None:
        """Answer when a change is stored, in the thread that stores it."""
        handled = perf_counter() - begun
        if logger.isEnabledFor(logging.DEBUG):
            logger.debug("%s waits for the store", self._label, extra=_log_fields(request, handled=round(handled, 6)))

        def answer(done: Future[Any]) -> None:
            took = perf_counter() - begun
            self._meter.stored.note(took)
            self._warn_if_slow(request, begun, handled=handled, stored=took - handled)
            self.__pass_on(reply, request, done)

        change.add_done_callback(answer)

    def __pass_on(self, reply: Reply | None, request: Request, done: Future[Any]) -> None:
        """Answer with the outcome of a future. No subclass can have this name."""
        try:
            value = done.result()
        except BaseException as error:  # noqa: BLE001 - the caller gets it
            self._answer_error(reply, error, request)
        else:
            if reply is not None:
                reply.set(value)

    def _answer_error(self, reply: Reply | None, error: BaseException, request: Request) -> None:
        """Answer with an error, without its tracebacks."""
        refusal = self._error_for_caller(error, request)
        self._meter.refuse(refusal.kind)
        fields = _log_fields(request, kind=refusal.kind)
        if refusal.kind != InputError.kind:  # the message can quote the input, which can be secret
            fields["reason"] = refusal.message
        logger.debug("%s was refused", self._label, extra=fields)
        if reply is None:
            logger.warning("%s refused a message that nobody waits for: %s", self._label, _describe_refusal(refusal))
            return
        cause: BaseException | None = refusal
        while cause is not None and cause.__traceback__ is not None:  # its frames refer to the input of the call
            cause.__traceback__ = None
            cause = cause.__cause__ or cause.__context__
        reply.set_exception((type(refusal), refusal, None))

    def _error_for_caller(self, error: BaseException, request: Request) -> WorkloadManagerError:
        """Return the error for the caller. Unexpected errors are logged."""
        if isinstance(error, WorkloadManagerError):
            return error
        if isinstance(error, CancelledError | pykka.ActorDeadError | pykka.Timeout):
            return Unavailable("a part of the package that is needed does not answer; try again after a moment")
        logger.error("%s failed", self, exc_info=error, extra={"request": request.name})
        return Internal.logged(request.name)

    @property
    def _label(self) -> str:
        """The name of this actor in the log."""
        return type(self).__name__

    def _warn_if_slow(self, request: Request, begun: float, **stages: float) -> None:
        """Log a warning if a message took long, with the seconds of each stage."""
        if sum(stages.values()) <= SLOW_CALL or (left_out := self._slow_calls.take()) is None:
            return
        if not logger.hasHandlers():  # it would go to stderr, above the result of a command
            return
        stages = {"waited": max(begun - request.since, 0.0), **stages}
        fields = _log_fields(request) | {name: round(seconds, 3) for name, seconds in stages.items()}
        if left_out:
            fields["left_out"] = left_out
        logger.warning("%s took %.3f s", self._label, sum(stages.values()), extra=fields)


def _describe_refusal(refusal: WorkloadManagerError) -> str:
    """Return a refusal for the log. Invalid input is only named, because it can be secret."""
    if refusal.kind != InputError.kind:
        return str(refusal)
    paths = ", ".join(problem.path or "the message" for problem in refusal.errors)
    return f"invalid input in {paths}; send it with ask() to get the details"


def _log_fields(request: Request, **more: object) -> dict[str, object]:
    return {"request": request.name, "caller": str(request.caller), **more}


def ask_into(actor_ref: pykka.ActorRef[Any], message: object, reply: Reply | None) -> None:
    """Send a message to any Pykka actor, and put its answer into ``reply``.

    Raises:
        ActorStopped: the actor has stopped.
        Overloaded: too many messages wait.
    """
    if not actor_ref.is_alive():
        raise ActorStopped
    inbox: Any = actor_ref.actor_inbox
    inbox.put(Envelope(message, reply))


def ask_async(actor_ref: pykka.ActorRef[Any], message: object) -> asyncio.Future[Any]:
    """Ask an actor from a coroutine.

    Cancelling the returned future only stops waiting. The actor still handles the message.
    """
    from asyncio import get_running_loop

    future: asyncio.Future[Any] = get_running_loop().create_future()
    inbox = actor_ref.actor_inbox
    try:
        ask_into(actor_ref, message, AsyncReply(future, inbox.answers if isinstance(inbox, Inbox) else None))
    except (ActorStopped, Overloaded) as error:
        future.set_exception(error)
    return future
