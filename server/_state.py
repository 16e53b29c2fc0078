"""What all connections of a server share: the names of the calls, the options, and their state."""

import asyncio
import re
import time
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

import pykka

from ..common.address import Address
from ..common.words import brief
from ..engine import CallActor, CallDeclaration, Caller, Context, Role, call_of, check_access, sees_queues
from ..engine.runtime._declaration import OWN_NAMESPACE
from ..engine.runtime._waiting import WaitingRequest
from ..errors import Message, NotFound
from ..host import CallDispatcher, Health, ServerCounters
from ..host.own_calls import ALL_CALLS, CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS
from ..schema import closest
from ._access import Authenticator
from ._budget import StrangerBudget
from ._large_requests import LargeRequests
from ._lingering_close import LingeringClose
from ._options import Gedis, Http, Limits

THREAD = "Gedis"
"""The name of the thread with the event loop."""
STOP_TIMEOUT = 10
"""Seconds for the commands and requests in progress to finish when the server stops."""

MAX_NAME_LENGTH = 255
PAGED = frozenset({"reservation_list", "workloads_list", "nodes_list", "farms_list", "users_list", "balances_list"})
"""The calls whose replies are pages of a list."""
MORE = {"more": True}
"""What a reply has beside its fields if the server has ended its list early (``docs/reference/lists.md``)."""
_UNSIGNED = frozenset(
    {"users_register", "users_get_invitation", "users_accept_invitation", "users_confirm_notifications"}
)
"""The only calls of this package that a stranger can make without the signature of a known user or node."""
_DIGITS = re.compile(r"[0-9]{1,20}")

Actors = Mapping[str, type[pykka.ThreadingActor]]

_TABLES: tuple[tuple[Actors, str, tuple[str, ...]], ...] = (
    (CALLS, "_", tuple(f"{each}.workload_manager" for each in ("tfgrid.workloads", "tfgrid.directory", "default"))),
    (DIRECTORY_CALLS, ".", ("tfgrid.directory", "default")),
    (PHONEBOOK_CALLS, ".", ("tfgrid.phonebook",)),
)
"""The calls of this package, the separator that replaces the first ``_`` of their names, and their prefixes."""


@dataclass(frozen=True, slots=True, eq=False)
class CommandRoute:
    """The route from a call name in an HTTP request or a Redis command to the actor that handles the call."""

    name: str  # its name in this process
    call: CallDeclaration  # its call
    namespace: str  # author and package; the urls of its schemas begin with them
    names: tuple[str, ...]  # its names on the wire: the current one, the older ones, then the aliases

    @property
    def package(self) -> str:
        """The name of its package, without the author."""
        return self.namespace.rpartition(".")[2]


class CommandNames:
    """The server's table from call names, in any letter case, to their actors (``docs/http.md``, "Redis names").

    Arguments:
        own: the calls of this package that run; a host can have its own directory and phonebook.
        packages: author and name of each further package, and its actors. Only a `CallActor` gets a name: others
            declare neither arguments nor access.
        failures: names the packages that do not run, in the message for an unknown name.
    """

    def __init__(
        self, own: Actors = ALL_CALLS, packages: Iterable[tuple[str, Actors]] = (), failures: str = ""
    ) -> None:
        self.failures = failures
        self.routes: dict[str, CommandRoute] = {}  # by actor; first those of this package, in the order of the tables
        self._by_name: dict[bytes, CommandRoute] = {}
        for calls, dot, prefixes in _TABLES:
            self._add({name: own[name] for name in calls if name in own}, OWN_NAMESPACE, prefixes, dot)
        for namespace, actors in packages:
            self._add(actors, namespace, (namespace,))

    def find(self, name: bytes) -> CommandRoute | None:
        """Return the route of a command, or None if there is no such call."""
        return self._by_name.get(name) or self._by_name.get(name[:MAX_NAME_LENGTH].lower())

    def unknown(self, name: bytes, others: Iterable[bytes]) -> NotFound:
        """Return the error for an unknown name, which suggests the closest call or one of the ``others``."""
        text = name[:MAX_NAME_LENGTH].decode(errors="replace")
        known = [(each.decode(), each.decode()) for each in others]
        known += [(each, route.names[0]) for route in self.routes.values() for each in route.names]
        by_ending = {each.rpartition(".")[2]: first for each, first in reversed(known)}
        meant = closest(text.rpartition(".")[2], by_ending)
        guess = f'; did you mean "{by_ending[meant]}"?' if meant else ""
        return NotFound(Message(f'there is no command "{brief(text)}"{self.failures}{guess}', code="no_call"))

    def _add(self, actors: Actors, namespace: str, prefixes: Iterable[str], dot: str = "_") -> None:
        for name, actor_class in actors.items():
            if not issubclass(actor_class, CallActor):
                continue
            call = call_of(actor_class)
            endings = [each.replace("_", dot, 1) for each in (name, *call.aliases)]
            names = tuple(f"{prefix}.{each}".lower() for each in endings for prefix in prefixes)
            route = self.routes[name] = CommandRoute(name, call, namespace, names)
            for each in names:
                self._by_name.setdefault(each.encode(), route)


@dataclass(slots=True, kw_only=True)
class ServerState:
    """The server's state that HTTP and Redis connections share. It belongs to the thread of the event loop."""

    calls: CallDispatcher
    names: CommandNames
    context: Context
    version: str  # of this package
    health: Callable[[], Health]  # may block on the store
    metrics: Callable[[], str]  # in the text format of Prometheus; may block too
    info: Callable[[], Mapping[str, Mapping[str, object]]] = dict  # all sections of INFO but the first; must not block
    gedis: Gedis
    http: Http = field(default_factory=Http)
    monotonic: Callable[[], float] = time.monotonic
    bound: tuple[Address, ...] = ()  # the addresses that the server listens on, with their actual ports
    has_guest_secret: bool = False  # whether the programs of its user can log in where `Gedis.admits_owner`
    stopping: asyncio.Event = field(default_factory=asyncio.Event)  # set when the server stops; ends streams
    figures: ServerCounters = field(default_factory=ServerCounters)
    polls: OrderedDict[str, OrderedDict[str, int]] = field(default_factory=OrderedDict)  # times, by host and node
    deletions: OrderedDict[tuple[str, str], int] = field(default_factory=OrderedDict)  # when first sent to an old node
    waiting: dict[int, WaitingRequest] = field(default_factory=dict)  # polls over HTTP that wait, by number
    descriptions: dict[tuple[str, object], bytes] = field(default_factory=dict)  # cached replies of system.api_meta
    access: Authenticator = field(init=False)
    limits: Limits = field(init=False)
    large_requests: LargeRequests = field(init=False)
    started: int = field(init=False)  # in Unix time
    strangers: StrangerBudget = field(init=False)
    lingering: LingeringClose = field(default_factory=LingeringClose)

    def __post_init__(self) -> None:
        gedis = self.gedis
        self.access = Authenticator(
            gedis.secrets, gedis.operator_keys, self.context, self.calls.ask_async, self.monotonic
        )
        self.limits = gedis.limits
        self.large_requests = LargeRequests(self.monotonic)
        self.started = self.context.clock()
        self.strangers = StrangerBudget(self.limits, self.monotonic)

    @property
    def max_values(self) -> int:
        """The number of values that one request can have."""
        return self.context.settings.maximum_request_values

    def max_values_of(self, route: CommandRoute, *, is_member: bool) -> int:
        """Return the number of values that are decoded for a call. In JSON, each takes at least two bytes."""
        if route.namespace != OWN_NAMESPACE and is_member:
            return self.limits.maximum_request_bytes
        if route.name == "set_workload_result":  # only its size limits the data of a result
            return self.max_values + self.context.settings.maximum_document_bytes // 2
        return self.max_values

    def admit_call(self, call: CallDeclaration, caller: Caller, host: str) -> None:
        """Refuse a call that its caller may not make, or one too many of a stranger at the address ``host``."""
        check_access(call, caller)
        if caller.role is Role.stranger:
            self.strangers.count_call(host)

    def note_success(self, name: str, caller: Caller, host: str) -> None:
        """Do not count a stranger's call if it has proved a known signer by succeeding."""
        if caller.role is Role.stranger and name in ALL_CALLS and name not in _UNSIGNED:
            self.strangers.refund_call(host)

    def anonymous(self, address: Address) -> Caller:
        """Return the caller for clients that are not logged in, at an address of the server."""
        return Caller(Role.guest if self.gedis.is_open(address) else Role.stranger)

    def health_for(self, caller: Caller) -> dict[str, Any]:
        """Return the health as plain data. Only the operator and guests see its checks. May block."""
        return self.health().as_dict() | ({} if sees_queues(caller) else {"checks": []})

    def drop_large_limit(self, arguments: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return the arguments of a list without a ``limit`` above ``maximum_page``, which may not fit its type."""
        limit = arguments.get("limit")
        number = int(limit) if isinstance(limit, str) and _DIGITS.fullmatch(limit) else limit
        return {**arguments, "limit": 0} if type(number) is int and number > self.limits.maximum_page else arguments
