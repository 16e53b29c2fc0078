"""What all pages share: the interface to the server, and the request that a page answers."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field
from functools import cache, cached_property
from typing import NamedTuple, Self
from urllib.parse import quote, urlencode

from starlette.datastructures import QueryParams
from starlette.requests import Request as HttpRequest
from starlette.responses import Response

from .... import engine
from ....bcdb import origin_name
from ....common.address import parse_address
from ....common.words import brief, span
from ....directory import Directory
from ....errors import InputError, NotFound, WorkloadManagerError
from ....host import Health
from ....models import documents
from ....models.manager import CallProxy
from ....models.replies import Attention, AttentionActor
from ....rules import NextAction, Purpose, ReservationState
from ....rules.money._due import is_open_ended, is_private
from ....rules.status._states import AppStates, decide_states
from ._labels import isolated, short

type PageData = dict[str, object]
"""The variables of a template."""

PAYMENTS = (Purpose.farmer, Purpose.extend_paid)
"""The purposes for which farmers confirm the payment of time."""
EXTENDING = (Purpose.extend, Purpose.extend_paid)
"""The purposes that are about an extension."""
REVISING = (Purpose.change, Purpose.change_paid)
"""The purposes that are about a revision."""
NO_LIMIT = 100_000
"""The ``limit`` that makes `reservations_attention` return everybody."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Dashboard:
    """The settings and callbacks that the server provides to the pages of the dashboard.

    Attributes:
        title: the name of the grid.
        context: the shared context of the actors.
        ask: makes a call, and waits for its reply.
        who: returns the caller of a request.
        log_in: logs in with a secret, and sets the cookie in the response; raises `PermissionDenied` if it is wrong.
        log_out: ends the session, and removes the cookie.
        health: returns the health of the server.
        form_key: encrypts the secrets of a form between two pages.
        command_address: returns the address for the command line, and whether it has to log in there.
        operator: who runs the grid, as plain text; may be empty.
        contact: how to reach the operator, as plain text; may be empty.
    """

    title: str
    context: engine.Context
    ask: Callable[[str, engine.Request], object]
    who: Callable[[HttpRequest], engine.Caller]
    log_in: Callable[[HttpRequest, str, Response], Awaitable[Response]]
    log_out: Callable[[HttpRequest, Response], Awaitable[Response]]
    health: Callable[[], Health]
    form_key: bytes = field(repr=False)
    command_address: Callable[[HttpRequest], tuple[str, bool]]
    operator: str = ""
    contact: str = ""


def sign_path(reservation_id: int, purpose: str, tid: int | str, revision: int = 0) -> str:
    """Return the path of the page on which one person signs for one purpose, which can be about a revision."""
    path = f"/reservations/{reservation_id}/sign?purpose={purpose}&as={tid}"
    return f"{path}&revision={revision}" if revision else path


def task_path(case: ReservationState, purpose: Purpose, tid: int) -> str:
    """Return the path of the page for a signature that a reservation waits for now."""
    revision = case.proposal.number if case.proposal and purpose in REVISING else 0
    return sign_path(case.reservation.id, purpose, tid, revision)


def node_path(node_id: str) -> str:
    """Return the path of the page of a node."""
    return f"/nodes/{quote(node_id, safe='')}"


def path_of(request: HttpRequest) -> str:
    """Return the raw path of a request. A node id can contain an encoded slash or question mark."""
    return quote(request.scope.get("raw_path") or request.scope["path"], safe="/%")


class Redirect(Exception):
    """Raised by the code of a dashboard page to redirect the browser to the path in the exception's argument."""


@dataclass
class Download(Exception):
    """Raised by the code of a dashboard page to send the browser a file, such as a CSV export, instead of HTML."""

    name: str
    text: str
    media_type: str = "text/csv"


class NodeLocation(NamedTuple):
    """The farm, town and farmer of a node, as the dashboard shows them. Unknown values are empty or 0."""

    farm: str = ""
    town: str = ""
    farmer_tid: int = 0


class PageRequest:
    """An HTTP request for a dashboard page: its user, its submitted form, and caches that last while it is rendered.

    Code and templates call it ``page``.
    """

    def __init__(self, site: Dashboard, request: HttpRequest, form: QueryParams | None) -> None:
        self.site = site
        self.request = request
        self.form = form
        self.caller = site.who(request)
        self.calls = CallProxy(self.make_call)  # with the rights of the caller
        self.now = site.context.clock()
        self.seen = origin_name(site.context.feed.number)  # the page shows at least the changes up to this one
        self.person = cache(self._person)
        self.location = cache(self._location)
        self._offline_since: dict[str, int] = {}
        self._names: dict[str, str] = {}

    @cached_property
    def attention(self) -> Attention:
        """Who has to act next."""
        return self.calls.reservations_attention()

    @property
    def state_counts(self) -> dict[str, int]:
        """The number of reservations in each state, by the name of the state."""
        counts = self.attention.counts
        return {
            "create": counts.create,
            "sign": counts.sign,
            "pay": counts.pay,
            "deploy": counts.deploy,
            "delete": counts.delete,
            "invalid": counts.invalid,
            "deleted": counts.deleted,
        }

    @cached_property
    def tasks(self) -> Sequence[AttentionActor]:
        """The user's own tasks, one entry for each kind."""
        return self.calls.reservations_attention(who=str(self.caller.tid)).actors if self.caller.tid else ()

    @cached_property
    def is_farmer(self) -> bool:
        """Whether the user has a farm."""
        tid = self.caller.tid
        return bool(tid) and any(farm.threebot_id == tid for farm in self.calls.farms_list().farms)

    @cached_property
    def has_private_farm(self) -> bool:
        """Whether a private farm accepts the user."""
        directory = self.site.context.directory
        return isinstance(directory, Directory) and directory.has_private_farm(self.caller.tid)

    @cached_property
    def has_only_pools(self) -> bool:
        """Whether each node that the user can order on has a pool, so that her apps need no sizes."""
        if not self.has_private_farm:
            return False
        nodes = [node for node in self.calls.nodes_find().nodes if node.approved and not node.refuses]
        return bool(nodes) and all(node.pool.disk for node in nodes)

    @cached_property
    def prepaid_farms(self) -> Sequence[documents.FarmEntry]:
        """The farms that offer balances."""
        directory = self.site.context.directory
        return directory.list_prepaid_farms() if isinstance(directory, Directory) else []

    @property
    def shows_money(self) -> bool:
        """Whether the pages of the reservation in the path speak of prices and payments."""
        return not is_private(self.case)

    def shows_end(self, case: ReservationState) -> bool:
        """Return whether pages speak of the end of an app."""
        return not is_open_ended(case, self.deadline_time)

    @cached_property
    def urgent(self) -> frozenset[int]:
        """The ids of the reservations that need attention."""
        return frozenset(each.reservation_id for each in self.attention.waiting if each.urgent)

    @property
    def path_id(self) -> int:
        """The id of a reservation or a person in the path; 0 if there is none."""
        text = self.request.path_params["id"]
        return int(text) if is_number(text) else 0

    @cached_property
    def case(self) -> ReservationState:
        """The reservation whose id is in the path."""
        for case in self.cases([self.path_id]):
            return case
        raise NotFound(f"there is no reservation {brief(self.request.path_params['id'])}")

    def with_case(self, reservation_id: int) -> Self:
        """Return the same request, with another reservation as its `case`."""
        other = copy(self)
        (other.case,) = self.cases([reservation_id])
        return other

    @cached_property
    def deadline_time(self) -> int:
        """The time that deadlines follow; it differs from ``now`` if the clock jumped."""
        return self.site.context.deadline_time()

    def has_missed(self, seen: str) -> bool:
        """Return whether a reservation may have changed since a page with this ``seen`` was rendered."""
        try:
            return seen != origin_name(self.site.context.feed.catch_up())
        except WorkloadManagerError:  # the store is unavailable
            return True

    def connect(self, *, needs_login: bool = False) -> str:
        """Return the shell lines that connect the operator's commands to this server; empty if it has no address."""
        address, is_closed = self.site.command_address(self.request)
        # The reader replaces SECRET, like KEY.
        secret = "export WORKLOADMANAGER_SECRET=SECRET\n" if is_closed or needs_login else ""
        return f"export WORKLOADMANAGER_CONNECT={address}\n{secret}" if address else ""

    @property
    def sets_up(self) -> bool:
        """Whether the user may add people, farms and nodes for others."""
        return self.caller.role in (engine.Role.operator, engine.Role.guest)

    @property
    def sees_nodes(self) -> bool:
        """Whether the user may see how nodes and the server are doing."""
        return engine.sees_queues(self.caller)

    @property
    def may_delete(self) -> bool:
        """Whether the user may delete reservations of others."""
        return self.caller.role is engine.Role.operator

    def left(self, until: int) -> str:
        """Return how much time is left until a deadline."""
        return span(until - self.deadline_time)

    def command(self, arguments: str, tid: int, *, needs_login: bool = False) -> PageData:
        """Return the command line that does what a page does, and whether it works only on the server's machine."""
        address, is_closed = self.site.command_address(self.request)
        text = f"workloadmanager {arguments}{f' --connect {address}' if address else ''}"
        text += f" --role user:{tid} --login KEY" if is_closed or (address and needs_login) else ""
        return {"command": text, "is_near": not address or parse_address(address).is_local}

    def make_call(self, name: str, arguments: Mapping[str, object]) -> object:
        """Make a call as the user. Pages use ``calls``, whose arguments and replies have types."""
        return self.site.ask(name, engine.Request(arguments, self.caller))

    def cases(self, ids: Iterable[int]) -> list[ReservationState]:
        """Return reservations in the order of ``ids``, with the results that the user may read. Skips missing ones."""
        context = self.site.context
        with context.store.read() as reader:
            found = map(context.documents.readable, reader.get_each(ids))
            return [engine.with_visible_results(self.caller, case) for case in found if case is not None]

    def _person(self, tid: int) -> str:
        """Return the name of a user."""
        return isolated(self.site.context.name_of(tid))

    def key(self, tid: int) -> str:
        """Return the public key of a user; empty for unknown users."""
        try:
            return self.site.context.phonebook.get(tid).pubkey
        except NotFound:
            return ""

    def _location(self, node_id: str) -> NodeLocation:
        directory = self.site.context.directory
        try:
            farm = directory.get_farm(directory.get_node(node_id).farm_id)
        except NotFound:
            return NodeLocation()
        location: documents.Location | None = getattr(farm, "location", None)  # the host's own directory may have none
        town = ", ".join(filter(None, (location.city, location.country))) if location else ""
        return NodeLocation(isolated(getattr(farm, "name", "")), isolated(town), farm.threebot_id)

    def has_node(self, node_id: str) -> bool:
        """Return whether a node is still in the directory, and so has a page."""
        return bool(self.location(node_id).farmer_tid)

    def nodes(self, node_ids: Sequence[str]) -> Mapping[str, str]:
        """Return the names of nodes by id. Nodes without a name have a short id instead."""
        if unknown := [node_id for node_id in node_ids if node_id not in self._names]:
            names = self.site.context.nodes.names_of(unknown)
            self._names |= {node_id: isolated(names.get(node_id) or short(node_id)) for node_id in unknown}
        return self._names

    def node(self, node_id: str) -> str:
        """Return the name of a node, or its short id."""
        return self.nodes([node_id])[node_id]

    def offline_for(self, node_id: str) -> int:
        """Return for how many seconds a node has been offline, or 0."""
        if node_id not in self._offline_since:
            self._offline_since[node_id] = engine.offline_nodes(self.site.context, (node_id,)).get(node_id, self.now)
        return self.now - self._offline_since[node_id]

    def states(self, case: ReservationState) -> AppStates:
        """Return how an app is doing. Each node is looked up once for a page."""
        node_ids = {placement.node_id for placement in case.placements} if case.state is NextAction.deploy else ()
        return decide_states(case, set(filter(self.offline_for, node_ids)))

    def link(self, **changes: object) -> str:
        """Return the path of this page with changed parameters. None removes a parameter."""
        query = {**self.request.query_params, **changes}
        text = urlencode({name: value for name, value in query.items() if value not in (None, "")})
        return f"{path_of(self.request)}?{text}" if text else path_of(self.request)

    def number(self, name: str, fields: QueryParams | None = None) -> int:
        """Return a query parameter or one of ``fields`` as a whole number; 0 if absent. Else raise `InputError`."""
        text = (self.request.query_params if fields is None else fields).get(name) or "0"
        if not is_number(text):
            raise InputError("must be a whole number", path=name)
        return int(text)


def is_number(text: str) -> bool:
    """Return whether a string is a whole number that fits into 64 bits."""
    return text.isascii() and text.isdecimal() and len(text) < 19
