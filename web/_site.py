"""What all pages share: the interface to the server, and words for numbers, times and reservations."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from functools import cached_property
from typing import Any, NamedTuple, TypeAlias
from unicodedata import bidirectional
from urllib.parse import urlencode

from starlette.requests import Request as HttpRequest
from starlette.responses import Response

from ..actors import Caller, Context, Request, Role, sees_queues
from ..address import parse_address
from ..errors import InputError, NotFound
from ..host import Health
from ..rules import Case, Purpose, total_of, workloads_of
from ..schema import brief

HOUR, DAY = 3600, 86400
_LONG_ID = 14
_MOST_TITLE = 80

ACTS = {
    "create": "customer signs",
    "sign": "co-signers agree",
    "pay": "farmers confirm",
    "deploy": "nodes run it",
    "delete": "nodes remove it",
}
"""What happens in each state before a reservation ends, in order."""
STATES = tuple(ACTS)
PAYMENTS = (Purpose.farmer, Purpose.extend_paid)
"""The purposes for which farmers confirm payments."""
LATER = (Purpose.extend, Purpose.extend_paid)
"""The purposes that are about a later end."""
_NOUNS = {"volume": "disk", "zdb": "database", "kubernetes": "Kubernetes machine"}


def noun_of(kind: str) -> str:
    """Return what people call a kind of workload."""
    return _NOUNS.get(kind, kind)


def count(number: int, noun: str) -> str:
    """Return ``1 node`` or ``2 nodes``."""
    return f"{number:,} {noun}{'' if number == 1 else 's'}"


def date(seconds: int) -> str:
    """Return a time for messages, which are read later and elsewhere."""
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%d %H:%M UTC")


def short(node_id: str) -> str:
    """Return the first and last letters of a long node id."""
    return f"{node_id[:5]}…{node_id[-4:]}" if len(node_id) > _LONG_ID else node_id


def span(seconds: float) -> str:
    """Return a duration such as ``42 min``, ``2 h 12 min`` or ``3 d``."""
    minutes = int(max(seconds, 0) // 60)
    hours = (minutes + 30) // 60 if minutes >= 1440 else minutes // 60  # 30 days are not 29 a moment later
    days = hours // 24
    if not minutes:
        return "less than a minute"
    if not hours:
        return f"{minutes} min"
    if not days:
        return f"{hours} h {minutes % 60} min" if minutes % 60 and hours < 10 else f"{hours} h"
    return f"{days} d {hours % 24} h" if hours % 24 and days < 3 else f"{days} d"


def in_a_line(text: str, most: int) -> str:
    """Return a text in one line, shortened to ``most`` characters."""
    line = " ".join(text.split())
    return line if len(line) <= most else f"{line[: most - 1]}…"


def kinds_of(case: Case) -> str:
    """Return the workloads, such as ``1 disk, 2 containers``. Networks are named only if there is nothing else."""
    counted = Counter(each.kind.name for each in workloads_of(case.reservation.data_reservation))
    others = [count(number, noun_of(kind)) for kind, number in counted.items() if kind != "network"]
    return ", ".join(others) or count(counted["network"], "network")


def isolated(name: str) -> str:
    """Return a name for a sentence. Right-to-left letters are isolated, as they would reorder the text beside them."""
    return f"\u2068{name}\u2069" if any(bidirectional(letter) in ("R", "AL") for letter in name) else name


def title_of(case: Case) -> str:
    """Return the description of a reservation, or its workloads if it has none."""
    description = case.reservation.data_reservation.description.strip()
    return description or f"{kinds_of(case)} without a description"


def line_of(case: Case) -> str:
    """Return the title of a reservation in one short line, for a sentence."""
    return isolated(in_a_line(title_of(case), _MOST_TITLE))


def sign_path(reservation_id: int, purpose: str, tid: int | str) -> str:
    """Return the path of the page on which one person signs for one purpose."""
    return f"/reservations/{reservation_id}/sign?purpose={purpose}&as={tid}"


Facts: TypeAlias = dict[str, object]
"""The variables of a template."""

EVERYBODY = 100_000
"""The limit for lists of all people and nodes that have to act."""

_SILENT = 600  # seconds without a poll after which a node is silent
_OLD = 1200  # the same for updates of its entry, which count if no poll is known: after a day, or a server start


@dataclass(frozen=True, slots=True, kw_only=True)
class Site:
    """What the pages need from the server.

    Attributes:
        title: the name of the grid.
        context: the shared context of the actors.
        ask: makes a call, and waits for its reply.
        who: returns the caller of a request.
        log_in: logs in with a secret, and sets the cookie in the response; raises `PermissionDenied` if it is wrong.
        log_out: ends the session, and removes the cookie.
        health: returns the health of the server.
        command_address: returns the address for the command line, and whether it has to log in there.
    """

    title: str
    context: Context
    ask: Callable[[str, Request], Any]
    who: Callable[[HttpRequest], Caller]
    log_in: Callable[[HttpRequest, str, Response], Response]
    log_out: Callable[[HttpRequest, Response], Response]
    health: Callable[[], Health]
    command_address: Callable[[HttpRequest], tuple[str, bool]]


class Redirect(Exception):
    """Redirects the browser to the path in it."""


class Place(NamedTuple):
    """The farm, town and farmer's threebot id of a node, and where the farmer is paid. Unknown is empty or 0."""

    farm: str = ""
    town: str = ""
    farmer_tid: int = 0
    account: str = ""


class Visit:
    """A request for a page. It caches names and other data while the page is rendered."""

    def __init__(self, site: Site, request: HttpRequest, caller: Caller) -> None:
        self.site = site
        self.request = request
        self.caller = caller
        self.now = site.context.clock()
        self._people: dict[int, str] = {}
        self._places: dict[str, Place] = {}
        self._names: dict[str, str] = {}
        self._ages: dict[str, int] = {}

    @cached_property
    def attention(self) -> Any:  # noqa: ANN401 - the reply is the call's own
        """Who has to act next."""
        return self.call("reservations_attention")

    @cached_property
    def urgent(self) -> frozenset[int]:
        """The reservations that need a look."""
        return frozenset(each.reservation_id for each in self.attention.waiting if each.urgent)

    @cached_property
    def silences(self) -> Mapping[str, int]:
        """The seconds since each node's last poll; empty if the user may not see them."""
        if not sees_queues(self.caller):
            return {}
        return {node_id: int(silence) for silence, node_id in self.site.context.meters.polls.silences()}

    @property
    def number(self) -> int:
        """The id of a reservation or a person in the path; 0 if there is none."""
        text = self.request.path_params["id"]
        return int(text) if _is_number(text) else 0

    @cached_property
    def case(self) -> Case:
        """The reservation whose id is in the path."""
        for case in self.cases([self.number]):
            return case
        raise NotFound(f"there is no reservation {brief(self.request.path_params['id'])}")

    @cached_property
    def deadline_time(self) -> int:
        """The time that deadlines follow; it differs from ``now`` if the clock jumped."""
        return self.site.context.deadline_time()

    @property
    def connect(self) -> str:
        """The shell lines that connect commands to this server; empty if it has no address for them."""
        address, is_closed = self.site.command_address(self.request)
        secret = "export WORKLOADMANAGER_SECRET=SECRET\n" if is_closed else ""  # to be replaced, as KEY elsewhere
        return f"export WORKLOADMANAGER_CONNECT={address}\n{secret}" if address else ""

    @property
    def sees_health(self) -> bool:
        """Whether the user may see the page "Health"."""
        return sees_queues(self.caller)

    @property
    def may_delete(self) -> bool:
        """Whether the user may delete reservations of others."""
        return self.caller.role is Role.operator

    def left(self, until: int) -> str:
        """Return how much time is left until a deadline."""
        return span(until - self.deadline_time)

    def command(self, words: str, tid: int, *, needs_login: bool = False) -> Facts:
        """Return a command that does the same as a page, for a user, and whether it works only beside the server."""
        address, is_closed = self.site.command_address(self.request)
        text = f"workloadmanager {words}{f' --connect {address}' if address else ''}"
        text += f" --role user:{tid} --login KEY" if is_closed or (address and needs_login) else ""
        return {"command": text, "is_near": not address or parse_address(address).is_local}

    def call(self, name: str, /, **arguments: object) -> Any:  # noqa: ANN401 - as above
        """Make a call as the user."""
        return self.site.ask(name, Request(arguments, self.caller))

    def cases(self, ids: Iterable[int]) -> list[Case]:
        """Return reservations in the order of their ids here. Missing ones are left out."""
        context = self.site.context
        with context.store.read() as reader:
            return [case for each in reader.get_each(ids) if (case := context.documents.readable(each)) is not None]

    def person(self, tid: int) -> str:
        """Return the name of a user."""
        if tid not in self._people:
            try:
                self._people[tid] = isolated(self.site.context.phonebook.get(tid).name)
            except NotFound:
                self._people[tid] = f"threebot {tid}"
        return self._people[tid]

    def key(self, tid: int) -> str:
        """Return the public key of a user; empty for unknown users."""
        try:
            return self.site.context.phonebook.get(tid).pubkey
        except NotFound:
            return ""

    def place(self, node_id: str) -> Place:
        """Return the place of a node."""
        if node_id not in self._places:
            directory = self.site.context.directory
            try:
                farm: Any = directory.get_farm(directory.get_node(node_id).farm_id)
            except NotFound:
                self._places[node_id] = Place()
            else:
                location = getattr(farm, "location", None)  # the host's own directory may have no locations
                town = ", ".join(filter(None, (location.city, location.country))) if location else ""
                name, account = getattr(farm, "name", ""), next(iter(getattr(farm, "wallet_addresses", ())), "")
                self._places[node_id] = Place(isolated(name), isolated(town), farm.threebot_id, account)
        return self._places[node_id]

    def nodes(self, node_ids: Sequence[str]) -> Mapping[str, str]:
        """Return the names of nodes by id. Nodes without a name have a short id instead."""
        if unknown := [node_id for node_id in node_ids if node_id not in self._names]:
            names_of = getattr(self.site.context.directory, "names_of", None)  # the host's own may have none
            names = names_of(unknown) if names_of else {}
            self._names |= {node_id: isolated(names.get(node_id) or short(node_id)) for node_id in unknown}
        return self._names

    def node(self, node_id: str) -> str:
        """Return the name of a node, or its short id."""
        return self.nodes([node_id])[node_id]

    def silence(self, node_id: str) -> int:
        """Return for how many seconds a node has been silent; 0 if it is not, or the user may not see this."""
        if node_id in self.silences or not sees_queues(self.caller):
            seconds = self.silences.get(node_id, 0)
            return seconds if seconds > _SILENT else 0
        if node_id not in self._ages:
            self._ages[node_id] = self._age(node_id)
        return self._ages[node_id] if self._ages[node_id] > _OLD else 0

    def _age(self, node_id: str) -> int:
        """Return the seconds since a node updated its entry; 0 if it never did."""
        try:
            node: Any = self.site.context.directory.get_node(node_id)
        except NotFound:
            return 0
        total = getattr(node, "total_resources", None)  # the host's own directory may have none
        return self.now - node.updated if total and any(total_of(total)) else 0

    def link(self, **changes: object) -> str:
        """Return the path of this page with changed parameters. None removes a parameter."""
        query = {**self.request.query_params, **changes}
        text = urlencode({name: value for name, value in query.items() if value not in (None, "")})
        return f"{self.request.url.path}?{text}" if text else self.request.url.path

    def numbers(self, name: str) -> Iterator[int]:
        """Yield the value of a parameter if it is given; raise `InputError` if it is not a whole number."""
        if text := self.request.query_params.get(name, ""):
            if not _is_number(text):
                raise InputError("must be a whole number", path=name)
            yield int(text)


def _is_number(text: str) -> bool:
    """Return whether a text is a whole number that the store can hold."""
    return text.isascii() and text.isdecimal() and len(text) < 19
