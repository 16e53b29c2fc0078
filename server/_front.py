"""What all connections of a server share: the names of the calls, and their state."""

from __future__ import annotations

import asyncio
import re
import time
from collections import OrderedDict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

import pykka

from ..actors import CALLS, Call, CallActor, Context, call_of
from ..address import Address
from ..directory import DIRECTORY_CALLS, PHONEBOOK_CALLS
from ..errors import NotFound
from ..host import Calls, Health, ServerFigures
from ..schema import brief, closest
from ._access import Access
from ._options import Http, Limits

THREAD = "Gedis"
"""The name of the thread with the event loop."""

_MOST_HOSTS = 10_000
_MOST_NODES = 64  # nodes of one host or connection; with more, the sender of a report is unknown
_SECONDS = 3600  # how long a poll counts
_TIME_TO_DELETE = 86400  # seconds

OWN_NAMESPACE = "tfgrid.workloadmanager"
LONGEST_NAME = 255
PAGED = frozenset({"reservation_list", "workloads_list", "nodes_list", "farms_list", "users_list"})
"""The calls whose replies are pages of a list."""
_DIGITS = re.compile(r"[0-9]{1,20}")

Actors = Mapping[str, type[pykka.ThreadingActor]]

_TABLES: tuple[tuple[Actors, str, tuple[str, ...]], ...] = (
    (CALLS, "_", tuple(f"{each}.workload_manager" for each in ("tfgrid.workloads", "tfgrid.directory", "default"))),
    (DIRECTORY_CALLS, ".", ("tfgrid.directory", "default")),
    (PHONEBOOK_CALLS, ".", ("tfgrid.phonebook",)),
)
"""The calls of this package, the separator that replaces the first ``_`` of their names, and their prefixes."""
_CALLS: Actors = {**CALLS, **DIRECTORY_CALLS, **PHONEBOOK_CALLS}


@dataclass(frozen=True, slots=True, eq=False)
class Route:
    """The actor that a command goes to."""

    name: str  # its name in this process
    call: Call  # its call
    namespace: str  # author and package; the urls of its schemas begin with them
    names: tuple[str, ...]  # its names on the wire: the current one, the older ones, then the aliases


class Names:
    """The names of all calls on the wire, in any letter case (``docs/gedis.md``, "Names").

    Arguments:
        own: the calls of this package that run; a host can have its own directory and phonebook.
        packages: author and name of each further package, and its actors. Only a `CallActor` gets a name: others
            declare neither arguments nor access.
    """

    def __init__(self, own: Actors = _CALLS, packages: Iterable[tuple[str, Actors]] = ()) -> None:
        self.routes: list[Route] = []  # first those of this package, in the order of the tables
        self._by_name: dict[bytes, Route] = {}
        for calls, dot, prefixes in _TABLES:
            self._add({name: own[name] for name in calls if name in own}, OWN_NAMESPACE, prefixes, dot)
        for namespace, actors in packages:
            self._add(actors, namespace, (namespace,))

    def find(self, name: bytes) -> Route | None:
        """Return the route of a command, or None if there is no such call."""
        return self._by_name.get(name) or self._by_name.get(name[:LONGEST_NAME].lower())

    def unknown(self, name: bytes, others: Iterable[bytes]) -> NotFound:
        """Return the error for an unknown name, which suggests the closest call or one of the ``others``."""
        text = name[:LONGEST_NAME].decode(errors="replace")
        known = [(each.decode(), each.decode()) for each in others]
        known += [(each, route.names[0]) for route in self.routes for each in route.names]
        by_ending = {each.rpartition(".")[2]: first for each, first in reversed(known)}
        meant = closest(text.rpartition(".")[2], by_ending)
        guess = f'; did you mean "{by_ending[meant]}"?' if meant else ""
        return NotFound(f'there is no command "{brief(text)}"{guess}')

    def _add(self, actors: Actors, namespace: str, prefixes: Iterable[str], dot: str = "_") -> None:
        for name, actor_class in actors.items():
            if not issubclass(actor_class, CallActor):
                continue
            call = call_of(actor_class)
            endings = [each.replace("_", dot, 1) for each in (name, *call.aliases)]
            names = tuple(f"{prefix}.{each}".lower() for each in endings for prefix in prefixes)
            route = Route(name, call, namespace, names)
            self.routes.append(route)
            for each in names:
                self._by_name.setdefault(each.encode(), route)


class Polls(dict[str, int]):
    """The nodes that polled from one place, each with the time in seconds since 1970."""

    def note(self, node_id: str, now: int) -> None:
        """Record a poll. One node above the limit is kept, to show that there are too many."""
        self[node_id] = now
        if len(self) > _MOST_NODES + 1:
            del self[min(self, key=self.__getitem__)]

    def known(self, *, since: int = -1) -> tuple[str, ...]:
        """Return the nodes that polled after a time; none if there are too many, as some may have been dropped."""
        nodes = tuple(node_id for node_id, when in self.items() if when > since)
        return nodes if len(nodes) <= _MOST_NODES else ()


class RecentPolls:
    """Remembers which nodes polled from which host. The host whose last poll is oldest is dropped first."""

    def __init__(self) -> None:
        self._hosts: OrderedDict[str, Polls] = OrderedDict()

    def note(self, host: str, node_id: str, now: int) -> None:
        """Record that a node polled from a host, at a time in seconds since 1970."""
        self._hosts.setdefault(host, Polls()).note(node_id, now)
        self._hosts.move_to_end(host)
        if len(self._hosts) > _MOST_HOSTS:
            self._hosts.popitem(last=False)

    def at(self, host: str, now: int) -> tuple[str, ...]:
        """Return the nodes that polled from a host in the last hour."""
        return self._hosts.get(host, Polls()).known(since=now - _SECONDS)


class Deletions:
    """Remembers since when nodes of 2019 know what they have to delete, as they never report that they did."""

    def __init__(self) -> None:
        self._since: OrderedDict[tuple[str, str], int] = OrderedDict()

    def are_over(self, node_id: str, workload_id: str, now: int) -> bool:
        """Note that a node is told to delete a workload, and return whether it has had enough time for that."""
        since = self._since.setdefault((node_id, workload_id), now)
        if len(self._since) > _MOST_HOSTS:
            self._since.popitem(last=False)
        if now - since < _TIME_TO_DELETE:
            return False
        self._since.pop((node_id, workload_id), None)
        return True


@dataclass(slots=True, kw_only=True)
class Front:
    """The state that connections of both protocols share. It belongs to the thread of the event loop."""

    calls: Calls
    access: Access
    names: Names
    context: Context
    version: str  # of this package
    health: Callable[[], Health]  # may block on the store
    metrics: Callable[[], str]  # in the text format of Prometheus; may block too
    info: Callable[[], Mapping[str, Mapping[str, object]]] = dict  # all sections of INFO but the first; must not block
    limits: Limits = field(default_factory=Limits)
    http: Http = field(default_factory=Http)
    monotonic: Callable[[], float] = time.monotonic
    bound: tuple[Address, ...] = ()  # the addresses that the server listens on, with their actual ports
    stopping: asyncio.Event = field(default_factory=asyncio.Event)  # set when the server stops; ends streams
    figures: ServerFigures = field(default_factory=ServerFigures)
    recent_polls: RecentPolls = field(default_factory=RecentPolls)
    deletions: Deletions = field(default_factory=Deletions)
    descriptions: dict[tuple[str, object], bytes] = field(default_factory=dict)  # cached replies of system.api_meta
    started: int = field(init=False)  # in seconds since 1970

    def __post_init__(self) -> None:
        self.started = self.context.clock()

    def one_page(self, arguments: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return the arguments of a list with at most the server's limit, also if theirs is missing or 0."""
        limit, most = arguments.get("limit"), self.limits.maximum_page
        number = int(limit) if isinstance(limit, str) and _DIGITS.fullmatch(limit) else limit
        is_too_large = number in (None, "") or (type(number) is int and (number == 0 or number > most))
        return {**arguments, "limit": most} if is_too_large else arguments
