"""A documented call: one actor, one public method, and the schemas that its docstring declares."""

import copy
import inspect
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from itertools import takewhile
from math import inf
from threading import Event
from time import monotonic
from typing import Any, ClassVar, Literal

import pykka
from msgspec import structs
from pykka.messages import ProxyCall

from ...bcdb import Store
from ...common.request_limits import check_arguments
from ...errors import InputError, Internal, Problem, WorkloadManagerError
from ...schema import NOT_SET, Schema
from ._access import HOST, Caller, Request, check_access
from ._actor import Actor, ActorReference
from ._admission import admit_request
from ._context import Context, id_of
from ._declaration import (
    OWN_NAMESPACE,
    Access,
    CallDeclaration,
    CallSchemas,
    add_replies,
    name_arguments,
    read_call,
    schemas_of,
)
from ._replies import Reply

_DEADLOCK_INTERVAL = 0.01  # seconds between two checks whether an actor and the store's writer wait for each other


class _CallReference(ActorReference):
    """A reference to an API actor that avoids a deadlock when the database's writer thread asks, as in a listener."""

    def __init__(self, actor: Actor, store: Store) -> None:
        super().__init__(actor)
        self._store = store
        self._inbox = actor.actor_inbox

    def ask(self, message: Any, *, block: bool = True, timeout: float | None = None) -> Any:  # noqa: ANN401 - as Pykka
        if block and self._store.blocks_writer():
            return self._ask_for_writer(message, timeout)
        return super().ask(message, block=block, timeout=timeout)

    def _ask_for_writer(self, message: object, timeout: float | None) -> object:
        """Ask, but withdraw the message if the actor waits for the writer because of an earlier one."""
        deadline = inf if timeout is None else monotonic() + timeout
        withdrawn = Event()
        answer = super().ask(ProxyCall(("_respond_to_writer",), (message, withdrawn), {}), block=False)
        while monotonic() < deadline:
            with suppress(pykka.Timeout):
                return answer.get(timeout=_DEADLOCK_INTERVAL)
            try:
                self._store.refuse_waiting_for(self._inbox.thread_id)
            except Internal:
                withdrawn.set()
                raise
        raise pykka.Timeout(f"{timeout} seconds")


class CallActor(Actor):
    """The base of the actors that each serve one documented call of the API.

    A subclass has one public method with the name of the call. The keyword-only parameters of the method are the
    arguments; one without a default is required. The docstring of the class has an ``in`` block with the same fields,
    and an ``out`` block with the reply.

    A message is a mapping of the arguments by name, or a `Request`, which also says who makes the call. The ``in``
    block converts the arguments before the method runs.

    ``self._context`` is what the host provides, and ``self._output.new(…)`` makes a reply of the ``out`` block.

    While the method runs, ``self._caller`` is the caller. Pass it to code that runs later, as in the store's thread,
    because the actor may handle another call by then.

    Arguments:
        context: what the host provides.
    """

    _call: ClassVar[CallDeclaration]
    _service: ClassVar[str] = "workloads"  # for our own calls, or else ``directory`` or ``phonebook``
    _aliases: ClassVar[tuple[str, ...]] = ()
    _positional: ClassVar[tuple[str, ...]] = ()  # the arguments that callers can give without their names, in order
    _is_lazy = False  # see `LazyActor`
    _access: ClassVar[Access] = Access.operator
    _subject: ClassVar[str] = ""  # the main argument: the paths of validation errors start inside it
    _blocks: ClassVar[Mapping[str, str]] = {}
    """The blocks that several calls have in common, by name. A docstring without one of them gets it."""
    _unknown: ClassVar[Literal["refuse", "ignore"]] = "refuse"
    """What to do with arguments and fields that the ``in`` block does not have."""

    def __init_subclass__(cls) -> None:
        """Read the declaration of the call. A subclass without a public method is a base class."""
        super().__init_subclass__()
        public = [name for name in vars(cls) if not name.startswith("_") and not hasattr(Actor, name)]
        if len(public) > 1:
            raise TypeError(f"{cls.__name__} has other public attributes than its call: {', '.join(public)}")
        if public:
            (name,) = public
            method = getattr(cls, name)
            text = inspect.cleandoc(cls.__doc__ or "")
            shared = [
                f"```{block}\n{fields}\n```" for block, fields in cls._blocks.items() if f"```{block}" not in text
            ]
            cls.__doc__ = "\n\n".join((text, *shared))
            call = read_call(name, cls.__doc__, method, access=cls._access, aliases=cls._aliases)
            positional = takewhile(lambda argument: argument in call.required + call.optional, cls._positional)
            cls._call = structs.replace(call, positional=tuple(positional), service=cls._service)

    def __init__(self, context: Context) -> None:
        super().__init__()
        self._context = context
        self._reference = _CallReference(self, context.store)
        self._meter = self.actor_inbox.meter = context.meters.of(self._call.name)
        self._caller: Caller = HOST
        self._has_limits = False  # whether the limits of requests apply to the current message
        self.__read_blocks = partial(schemas_of, self._call, namespace=context.namespace)
        if self._is_lazy:  # the blocks of all calls would take a fifth of a start
            context.registry.add_later(add_replies)
            context.registry.add_later(self.__read_blocks)
        else:
            self._input, self._output = self.__schemas
        self.__reply_filter = None
        if context.namespace != OWN_NAMESPACE:
            from ._declared import ReplyFilter  # only other packages need it

            model_urls = getattr(context, "model_urls", ())
            self.__reply_filter = ReplyFilter(self._call.name, context.registry, self._output, model_urls)

    @cached_property
    def __schemas(self) -> CallSchemas:
        return self.__read_blocks(self._context.registry)

    @cached_property
    def _input(self) -> Schema:
        return self.__schemas.input

    @cached_property
    def _output(self) -> Schema:
        return self.__schemas.output

    def on_receive(self, message: object) -> object:
        """Answer a call. The message is a mapping of the arguments by name, or a `Request`."""
        arguments = message
        self._caller = HOST
        # Other packages decide themselves how long the arguments of their calls can be.
        self._has_limits = isinstance(message, Request) and self._context.namespace == OWN_NAMESPACE
        if isinstance(message, Request):
            check_access(self._call, message.caller)
            arguments = message.arguments
            self._check_limits(arguments)
            self._caller = admit_request(self._context, self._call, message)
            if message.named:
                message.named.update({name: id_of(self._context, name, text) for name, text in message.named.items()})
                arguments = {**arguments, **message.named}
        if not isinstance(arguments, Mapping):
            raise InputError(f"a message to {self._call.name} must be a mapping of its arguments by name")
        return getattr(self, self._call.name)(**self._read(self._prepare(dict(arguments))))

    def _check_limits(self, arguments: object) -> None:
        """Refuse arguments that would cost too much to read."""
        if not self._has_limits or not isinstance(arguments, Mapping):
            return
        try:
            check_arguments(arguments, self._context.settings.maximum_request_values)
        except InputError as error:
            if not error.errors:
                raise
            raise InputError.of(map(self._inside_subject, error.errors)) from error

    def _prepare(self, message: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return the arguments as the schema expects them; calls that accept several forms override this."""
        return message

    def _read(self, message: Mapping[str, Any]) -> dict[str, Any]:
        """Return the converted arguments. Raises one `InputError` with all validation errors."""
        call = self._call
        problems = list[Problem]()
        try:
            converted = self._input.convert(
                message, unknown=self._unknown, now=self._context.clock(), parsed=self._has_limits, call=call.name
            )
            values: Mapping[str, Any] = structs.asdict(converted)
        except InputError as error:
            problems += error.errors
            values = message
        arguments = {}
        for name, sent in message.items():
            if sent is not None and (name in call.required or name in call.optional) and not _is_unset(values[name]):
                arguments[name] = values[name]
        for name in call.required:
            if name not in arguments:
                problems.append(Problem(f"is missing; {call.name} needs it", path=name))
        if problems:
            raise InputError.of(map(self._inside_subject, problems))
        return arguments

    def _inside_subject(self, problem: Problem) -> Problem:
        """Return a validation error with a path that starts inside the main argument, if the call has one."""
        return replace(problem, path=problem.path.removeprefix(f"{self._subject}.")) if self._subject else problem

    def _handle_message(self, message: object, reply: Reply | None) -> None:
        if self.__reply_filter is not None and reply is not None and isinstance(message, Mapping | Request | ProxyCall):
            from ._declared import FilteredReply

            request = message if isinstance(message, Request) else self._no_request
            reply = FilteredReply(reply, self.__reply_filter, partial(self._answer_error, reply, request=request))
        super()._handle_message(message, reply)

    def _respond_to(self, message: object) -> object:
        # The arguments of a call through a proxy are checked like all others.
        if isinstance(message, ProxyCall) and message.attr_path == (self._call.name,):
            return self.on_receive(name_arguments(self._call.name, self._call.positional, message.args, message.kwargs))
        return super()._respond_to(message)

    def _respond_to_writer(self, message: object, withdrawn: Event) -> object:
        """Answer a message for which the store's writer waits. Refuse it if the answer needs a change."""
        if withdrawn.is_set():
            return None
        if isinstance(message, Request):
            self._request = message
        return self._context.store.run_for_writer(lambda: self._respond_to(message))

    @property
    def _label(self) -> str:
        return self._call.name

    def _error_for_caller(self, error: BaseException, request: Request) -> WorkloadManagerError:
        refusal = super()._error_for_caller(error, request)
        if refusal.call and refusal.call != self._call.name:
            refusal = copy.copy(refusal)  # the store may answer several calls with one error
        refusal.call = self._call.name
        return refusal


def call_of(actor_class: type[CallActor]) -> CallDeclaration:
    """Return the declaration of an actor's call."""
    return actor_class._call  # noqa: SLF001 - private, so that a proxy has only the call


def _is_unset(value: object) -> bool:
    if isinstance(value, str):  # other values may not allow a comparison
        return not value
    return value is None or (isinstance(value, int) and value == NOT_SET)
