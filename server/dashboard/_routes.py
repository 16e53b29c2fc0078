"""The routes of the dashboard: each URL with its template and the function that collects its data.

Pages are rendered in worker threads, as they make blocking calls.
"""

import asyncio
import hashlib
import logging
import re
from collections.abc import Awaitable, Callable, Sequence
from datetime import UTC, datetime
from functools import cache, partial
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote

from jinja2 import Environment, PackageLoader, StrictUndefined
from markupsafe import Markup
from starlette.datastructures import QueryParams
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response
from starlette.routing import BaseRoute, Match, Mount, Route
from starlette.staticfiles import StaticFiles
from starlette.types import Scope

from ...common.request_limits import read_form
from ...common.words import brief, date, span
from ...engine import Role
from ...errors import InputError, Internal, NotFound, WorkloadManagerError
from ...rules.status._states import RunState
from . import backups, change, order
from .app._actions import delete_page, retry_page, returned_page
from .app._list import apps_page
from .app._page import app_page
from .app._renew import renew_page
from .app._sign import extend_page, remind_page, sign_page
from .app._suspend import resume_page, suspend_page
from .balances._customer import transfer_page
from .balances._farmer import deposit_page, prepaid_page
from .balances._statement import balances_page, statement_page
from .farm._accept import accept_page, refuse_page, unaccept_page
from .farm._form import edit_page
from .farm._machines import approve_page, pause_page, remove_page, retire_page
from .farm._offer import offer_page
from .farm._page import earnings_file, farm_page, first_farm_page
from .grid._front import FrontPage, entrance_of
from .grid._health import health_page
from .grid._invite import invite_page
from .grid._nodes import node_page, nodes_page
from .grid._notifications import confirm_page, notify_page
from .grid._now import now_page
from .grid._people import people_page, person_page
from .grid._reservation_list import reservations_page
from .grid._search import find
from .page._menu import menu_of, plain_menu
from .page._node_state import NodeCondition
from .page._site import Dashboard, Download, PageData, PageRequest, Redirect, path_of
from .page._state import OF_NODE

_SLASH = "\0"
"""Stands for an encoded slash while a path is matched. No name can contain this character."""


class EncodedSlashRoute(Route):
    """A route whose parameters can include an encoded slash: ``/nodes/rack%2F1``. Starlette decodes it too early."""

    def matches(self, scope: Scope) -> tuple[Match, Scope]:
        """Match a request."""
        sent = scope.get("raw_path", b"").decode("latin-1")
        if "%2f" not in sent.lower():
            return super().matches(scope)
        path = unquote(sent.replace("%2F", _SLASH).replace("%2f", _SLASH))
        match, found = super().matches({**scope, "path": path})
        if parameters := found.get("path_params"):
            found["path_params"] = {name: text.replace(_SLASH, "/") for name, text in parameters.items()}
        return match, found


logger = logging.getLogger(__name__)

_HERE = Path(__file__).parent
_HEADERS = {
    "cache-control": "private, no-store",
    "content-security-policy": "default-src 'self'; frame-ancestors 'none'; form-action 'self'; base-uri 'none'",
    "referrer-policy": "same-origin",
    "x-content-type-options": "nosniff",
}
_DETOUR = re.compile(r"^/\s*/|\\|/\.\.?(/|$)")  # in a path: two slashes first, a backslash, or a segment of dots
_Page = Callable[[PageRequest], PageData]
_STATUS = {"input": 400, "permission": 403, "not_found": 404, "conflict": 409}


def dashboard_routes(site: Dashboard) -> list[BaseRoute]:
    """Return the routes of all pages and static files. Those that order or change an app are loaded at their use."""
    pages = _Pages(site)
    return [
        pages.route("/", "front", FrontPage(site).data),
        pages.route("/apps", "apps", apps_page),
        pages.route("/now", "now", now_page),
        pages.route("/reservations", "reservations", reservations_page),
        pages.route("/reservations/{id}", "app", app_page),
        pages.route("/reservations/{id}/sign", "sign", sign_page),
        pages.route("/reservations/{id}/extend", "extend", extend_page),
        pages.route("/reservations/{id}/renew", "renew", renew_page),
        pages.route("/reservations/{id}/change", "change", lambda page: change.change_page(page), post=True),
        pages.route("/reservations/{id}/compose", "change_compose", lambda page: change.compose_page(page), post=True),
        pages.route("/reservations/{id}/services", "change_review", lambda page: change.services_page(page), post=True),
        pages.route(
            "/reservations/{id}/without-logs", "change_review", lambda page: change.without_logs_page(page), post=True
        ),
        pages.route("/reservations/{id}/rollback", "rollback", lambda page: change.rollback_page(page), post=True),
        pages.route("/reservations/{id}/device", "device", lambda page: change.device_page(page), post=True),
        pages.route("/reservations/{id}/backups", "backups", lambda page: backups.backups_page(page), post=True),
        pages.route(
            "/reservations/{id}/backups/setup", "backups_setup", lambda page: backups.setup_page(page), post=True
        ),
        pages.route("/reservations/{id}/delete", "action", delete_page, post=True),
        pages.route("/reservations/{id}/suspend", "suspension", suspend_page, post=True),
        pages.route("/reservations/{id}/resume", "suspension", resume_page, post=True),
        pages.route("/reservations/{id}/retry", "action", retry_page, post=True),
        pages.route("/reservations/{id}/returned", "action", returned_page, post=True),
        pages.route("/remind", "remind", remind_page),
        pages.route("/nodes", "nodes", nodes_page),
        pages.route("/nodes/{id}", "node", node_page),
        pages.route("/balances", "balances", balances_page),
        pages.route("/balances/entries", "balance", statement_page),
        pages.route("/farms/{id}/pay", "transfer", transfer_page),
        *_farmers_routes(pages),
        pages.route("/people", "people", people_page),
        pages.route("/people/invite", "invite", invite_page, post=True),
        pages.route("/people/{id}", "person", person_page),
        pages.route("/order", "order", lambda page: order.order_page(page), post=True),
        pages.route("/health-checks", "health", health_page),
        pages.route("/account", "account", lambda _page: {}),
        pages.route("/notifications", "notify", notify_page, post=True),
        Route("/notifications/confirm", pages.confirm, methods=["GET", "POST"]),
        Route("/login", pages.log_in, methods=["GET", "POST"]),
        Route("/logout", pages.log_out, methods=["POST"]),
        pages.route("/search", "search", find),
        Mount(f"/static/{_digest()}", _ImmutableStaticFiles(directory=_HERE / "static")),
    ]


def _farmers_routes(pages: _Pages) -> list[Route]:
    """Return the routes of the pages on which farmers manage their farms and nodes."""
    return [
        pages.route("/offer", "offer", offer_page, post=True),
        pages.route("/farm", "farm", first_farm_page),
        pages.route("/farms/{id}", "farm", farm_page),
        pages.route("/farms/{id}/earnings.csv", "farm", earnings_file),
        pages.route("/farms/{id}/prepaid", "prepaid", prepaid_page, post=True),
        pages.route("/farms/{id}/deposit", "deposit", deposit_page, post=True),
        pages.route("/farms/{id}/edit", "farm_edit", edit_page, post=True),
        pages.route("/farms/{id}/accept", "farm_accept", accept_page, post=True),
        pages.route("/farms/{id}/unaccept", "farm", unaccept_page, post=True),
        pages.route("/farms/{id}/refuse", "farm_refuse", refuse_page, post=True),
        pages.route("/nodes/{id}/retire", "machine_retire", retire_page, post=True),
        pages.route("/nodes/{id}/pause", "node", partial(pause_page, paused=True), post=True),
        pages.route("/nodes/{id}/resume", "node", partial(pause_page, paused=False), post=True),
        pages.route("/nodes/{id}/approve", "machine_approve", approve_page, post=True),
        pages.route("/nodes/{id}/remove", "machine_remove", remove_page, post=True),
    ]


def missing_page(site: Dashboard) -> Callable[[Request], Awaitable[Response]]:
    """Return the handler that renders the 404 page."""

    def make(page: PageRequest) -> PageData:
        raise NotFound(f"there is no page at {brief(page.request.url.path)}")

    return _Pages(site).handler("refused", make)


class _ImmutableStaticFiles(StaticFiles):
    """Static files that browsers may cache forever, because their path contains a digest of the content."""

    def file_response(self, *arguments: Any, **options: Any) -> Response:  # noqa: ANN401 - as Starlette calls it
        """Return the response for a file."""
        response = super().file_response(*arguments, **options)
        response.headers["cache-control"] = "public, max-age=31536000, immutable"
        return response


class _Pages:
    """Renders the pages of the dashboard from their templates."""

    def __init__(self, site: Dashboard) -> None:
        self._site = site

    def _render(self, template: str, data: PageData) -> str:
        return _templates().get_template(f"{template}.html").render(data, grid=self._site.title)

    def route(self, path: str, template: str, make: _Page, *, post: bool = False) -> Route:
        """Return the route of a page. With ``post``, it also accepts a form."""
        return EncodedSlashRoute(path, self.handler(template, make), methods=["GET", "POST"] if post else ["GET"])

    def handler(self, template: str, make: _Page) -> Callable[[Request], Awaitable[Response]]:
        """Return the handler of a page. ``make`` returns the data for the template."""

        async def answer(request: Request) -> Response:
            try:
                form = await _form(request) if request.method == "POST" else None
            except InputError as error:
                return await asyncio.to_thread(self._answer, request, None, template, partial(_refuse_form, error))
            return await asyncio.to_thread(self._answer, request, form, template, make)

        return answer

    async def log_in(self, request: Request) -> Response:
        """Show the login page, or log in with the secret that was sent."""
        after = _own_path(request.query_params.get("next", "/"))
        problem = ""
        if request.method == "POST":
            try:
                secret = (await _form(request)).get("secret", "")
                return await self._site.log_in(request, secret, RedirectResponse(after, 303, _HEADERS))
            except WorkloadManagerError as error:
                problem = error.message
        return self._login_page(after, problem, by_key=request.query_params.get("by") == "key")

    async def log_out(self, request: Request) -> Response:
        """End the session, and go to the front page."""
        return await self._site.log_out(request, RedirectResponse("/", 303, _HEADERS))

    async def confirm(self, request: Request) -> Response:
        """Show the page that confirms an address for notifications, or confirm the address."""
        is_pressed = request.method == "POST"
        link = await _form(request) if is_pressed else request.query_params
        data = await asyncio.to_thread(confirm_page, self._site, link, is_pressed=is_pressed)
        text = self._render("confirm", data)
        return HTMLResponse(text, 400 if data["problem"] else 200, _HEADERS)

    def _login_page(
        self, after: str, problem: str, typed: Sequence[tuple[str, str]] = (), *, by_key: bool = False
    ) -> Response:
        """Return the login page. After a login with a key, it sends the ``typed`` fields to the page ``after``."""
        data = {"problem": problem, "after": after, "typed": typed, "by_key": by_key, **entrance_of(self._site)}
        return HTMLResponse(self._render("login", data), 403 if problem else 200, _HEADERS)

    def _answer(self, request: Request, form: QueryParams | None, template: str, make: _Page) -> Response:
        try:
            page = PageRequest(self._site, request, form)
        except WorkloadManagerError:  # a wrong secret, or too many failed logins
            return _to_login(request)
        if page.caller.role is Role.stranger and template != "front":
            if form and template == "order" and "hx-request" not in request.headers:
                typed = order.after_login(form, self._site.form_key)
                return self._login_page("/order", "You were logged out. Log in to go on with your order.", typed)
            return _to_login(request)
        if seen := request.headers.get("page-seen"):  # an open page asks whether it has to reload
            return Response(None, 205 if page.has_missed(seen) else 204, _HEADERS)
        return self._page(page, template, make)

    def _page(self, page: PageRequest, template: str, make: _Page) -> Response:
        status = 200
        try:
            data = dict(make(page))
            if "menu" not in data:
                data["menu"] = menu_of(page)
        except Download as file:
            disposition = f"attachment; filename*=UTF-8''{quote(file.name, safe='')}"
            return Response(file.text, 200, {**_HEADERS, "content-disposition": disposition}, file.media_type)
        except Redirect as redirect:
            return RedirectResponse(str(redirect), 303, _HEADERS)
        except WorkloadManagerError as error:
            template = "refused"
            data = {"error": error}
            status = _STATUS.get(error.kind, 503)
        except Exception:
            logger.exception("a page could not be rendered")
            fault = Internal("This is a bug, not your mistake. The server's log has the details.")
            template = "refused"
            data = {"error": fault}
            status = 500
        data.setdefault("menu", plain_menu(page))
        # Browsers keep what was typed into a form only if they may store its page.
        storing = {"cache-control": "private, no-cache"} if data.pop("may_store", False) else {}
        headers = {**_HEADERS, **storing}
        template = str(data.pop("template", template))
        text = self._render(template, {"page": page, "now": page.now, **data})
        return HTMLResponse(text, status, headers)


async def _form(request: Request) -> QueryParams:
    """Return the fields of a form. Raise `InputError` if it is past a limit."""
    return QueryParams(await asyncio.to_thread(read_form, await request.body()))


def _refuse_form(error: InputError, _page: PageRequest) -> PageData:
    """Stand in for a page whose form is past a limit."""
    raise InputError(str(error))


def _own_path(target: str) -> str:
    """Return a redirect target on this site, URL-encoded; ``/`` if it could be an open redirect.

    Browsers drop tabs and line breaks, and read a backslash as a slash. Proxies may decode a path and resolve its dots.
    """
    path = unquote(target.partition("?")[0].partition("#")[0])
    is_plain = target.isprintable() and path.isprintable() and not _DETOUR.search(path)
    return quote(target, safe="/?#%&=+:@,;") if target.startswith("/") and is_plain else "/"


def _to_login(request: Request) -> Response:
    """Redirect to the login page, which leads back to this page."""
    here = path_of(request) + (f"?{request.url.query}" if request.url.query else "")
    return RedirectResponse(f"/login?next={quote(here)}", 303, _HEADERS)


@cache
def _templates() -> Environment:
    """Return the Jinja environment. All servers of a process share it, so each template is compiled once."""
    loader = PackageLoader("workloadmanager.server.dashboard")
    found = Environment(loader=loader, autoescape=True, undefined=StrictUndefined, trim_blocks=True, lstrip_blocks=True)
    found.filters.update(number="{:,}".format, time=_time, moment=_moment, span=span, date=date)
    found.filters["urlencode"] = lambda text: quote(str(text), safe="")  # a node id can have a slash
    found.globals.update(static=f"/static/{_digest()}", RunState=RunState, NodeCondition=NodeCondition, OF_NODE=OF_NODE)
    return found


def compile_templates() -> None:
    """Compile all templates, so that the first visitor of a page does not wait for that."""
    for name in _templates().list_templates():
        _templates().get_template(name)


@cache
def _digest() -> str:
    """Return a digest of all static files."""
    digest = hashlib.blake2b(digest_size=8)
    for path in sorted((_HERE / "static").iterdir()):
        digest.update(path.read_bytes())
    return digest.hexdigest()


def _moment(seconds: int) -> Markup:
    """Return a ``<time>`` element as `_time` does, which always has both the date and the hour."""
    element = Markup('<time class="exact" datetime="{0:%Y-%m-%dT%H:%M:%SZ}">{1}</time>')
    return element.format(datetime.fromtimestamp(seconds, UTC), date(seconds))


def _time(seconds: int, now: int = 0) -> Markup:
    """Return a ``<time>`` element in UTC, which ``page.js`` converts to local time.

    It shows the hour for today, and otherwise the date. The year is left out for the current year.
    """
    moment = datetime.fromtimestamp(seconds, UTC)
    today = datetime.fromtimestamp(now, UTC)
    form = "%H:%M" if moment.date() == today.date() else "%-d %b" if moment.year == today.year else "%-d %b %Y"
    element = Markup('<time datetime="{0:%Y-%m-%dT%H:%M:%SZ}" title="{0:%Y-%m-%d %H:%M:%S UTC}">{1}</time>')
    return element.format(moment, moment.strftime(form))
