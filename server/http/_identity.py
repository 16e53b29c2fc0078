"""Identifies callers by secret, session token or address, and has the routes to log in and out."""

import re
from collections.abc import Iterable
from dataclasses import replace
from datetime import UTC, datetime

from starlette.requests import Request
from starlette.responses import Response
from starlette.types import ASGIApp, Receive, Scope, Send

from ...common.address import Address, is_loopback
from ...common.request_limits import check_arguments
from ...common.words import brief
from ...engine import Caller, Role
from ...errors import InputError, PermissionDenied
from .._access import SESSION_LIFETIME
from .._grants import Grant
from .._state import ServerState
from ..gedis import string_arguments
from ._requests import RouteSpec, problem, read_body, reply_with
from ._table import BASE

_PORT = re.compile(r":[0-9]*$")
_READING = frozenset({"GET", "HEAD", "OPTIONS"})
_MAX_LOGIN_VALUES = 100

# What a connection adds to the scope of each request.
CLIENT = "workloadmanager.client"  # the address under which a stranger is counted
IS_MEMBER = "workloadmanager.is_member"  # whether the client is a guest, or has a login that is admitted


class OriginGuard:
    """Middleware that rejects cross-origin requests from browsers.

    It also prevents DNS rebinding: a page could point its own domain at this machine, and would then have the same
    origin as the server. So at loopback addresses, ``Host`` has to be a name of the server. Programs send neither
    ``Origin`` nor ``Sec-Fetch-Site``, and pass.
    """

    def __init__(self, app: ASGIApp, state: ServerState) -> None:
        self._app = app
        self._state = state

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Reject a request, or pass it on."""
        refused = self._refusal(Request(scope)) if scope["type"] == "http" else None
        await (refused or self._app)(scope, receive, send)

    def _refusal(self, request: Request) -> Response | None:
        address = address_of(request, self._state)
        if address.scheme != "unix" and address.is_local and not has_own_name(request, self._state):
            return problem(421, "unknown host name; the operator can add it to hosts in [web]")
        if request.method not in _READING and is_foreign(request):
            here = _origin_of(request)
            origin = request.headers.get("origin", "another site")
            why = f"the page is from {brief(origin)}, this server is {brief(here)}"
            proxy = "it has to send Host and X-Forwarded-Proto, and be in proxies in [web]"  # another possible cause
            detail = f"cross-origin requests cannot change anything: {why}. If a proxy is between them, {proxy}"
            return problem(403, detail)
        return None


def caller_of(request: Request, state: ServerState) -> Caller:
    """Return the caller of a request. Raise `PermissionDenied` for an unknown secret or token."""
    access = state.access
    if secret := _bearer_of(request):
        return access.by_token(secret) or access.by_secret(secret.encode(), host=host_of(request))
    if is_foreign(request) and request.headers.get("sec-fetch-mode") != "navigate":  # links from other sites work
        return Caller(Role.stranger)  # another site must not use the rights of this browser or machine
    if "cookie" in request.headers and (caller := access.by_token(request.cookies.get(_cookie_name(request), ""))):
        return caller
    if "x-forwarded-for" in request.headers:
        return Caller(Role.stranger)  # a proxy on this machine forwards it from anywhere
    return state.anonymous(address_of(request, state))


def find_grant(request: Request, state: ServerState) -> Grant | None:
    """Return any login that a request carries. That shows who has sent it; `caller_of` decides what it may do."""
    credentials = [request.headers.get("authorization", "").partition(" ")[2].strip()]
    credentials += [token for name, token in request.cookies.items() if name.startswith(("wm", "__Host-wm"))]
    grants = (state.access.find_grant(each) for each in credentials if each)
    return next(filter(None, grants), None)


def _bearer_of(request: Request) -> str:
    """Return the secret or token in the ``Authorization`` header, or an empty string."""
    kind, _, secret = request.headers.get("authorization", "").partition(" ")
    if kind and kind.lower() != "bearer":
        raise PermissionDenied("the Authorization header must be Bearer with a secret or a token")
    return secret.strip()


def _cookie_name(request: Request) -> str:
    """Return the name of the session cookie. With HTTPS, browsers let only this host set it (``__Host-``).

    It has the port and the path of the server, if there are any, as browsers send a cookie to all of a host.
    """
    port = _PORT.search(request.headers.get("host", ""))
    suffix = f"{port[0] if port else ''}{request.scope.get('app_root_path', '')}"
    prefix = "__Host-" if request.scope["scheme"] == "https" else ""
    return f"{prefix}wm{re.sub('[:/]', '-', suffix)}"


def host_of(request: Request) -> str:
    """Return the address of a client, for counting failed logins and streams."""
    return request.client.host if request.client else "unix"


def client_of(request: Request) -> str:
    """Return the address under which a stranger is counted. For that, any proxy on this machine is believed."""
    return str(request.scope.get(CLIENT) or host_of(request))


def command_address(request: Request, state: ServerState) -> tuple[str, bool]:
    """Return the address for ``--connect``, or an empty string, and whether commands have to name a login there."""
    for served in sorted(state.bound, key=lambda each: each.is_local):  # prefer addresses that other machines can reach
        if served.scheme in ("tcp", "tls"):
            address = served if served.is_local else replace(served, host=request.url.hostname or served.host)
            admits_owner = state.has_guest_secret and state.gedis.admits_owner(served)
            return str(address), not (admits_owner or state.gedis.is_open(served))
    return "", False


def has_own_name(request: Request, state: ServerState) -> bool:
    """Return whether the ``Host`` header is a known name or address of the server."""
    name = _PORT.sub("", request.headers.get("host", "")).strip("[]").lower()
    here, _ = request.scope.get("server") or ("", 0)
    return name in ("", "localhost", here, *state.http.hosts) or is_loopback(name)


def address_of(request: Request, state: ServerState) -> Address:
    """Return the server address that received a request."""
    host, port = request.scope.get("server") or ("", 0)
    if port is None:
        return Address("unix", path=host)
    served = [each for each in state.bound if each.port == port]
    exact = (each for each in served if each.host == host)
    return next(exact, served[0] if served else Address("tcp"))  # a wildcard address matches no host


def _origin_of(request: Request) -> str:
    """Return the server's origin as the client sees it, such as ``https://grid.example``."""
    return f"{request.url.scheme}://{request.headers.get('host', '').lower()}"


def is_foreign(request: Request) -> bool:
    """Return whether a browser sent a request from a page of another origin."""
    site = request.headers.get("sec-fetch-site")
    origin = request.headers.get("origin")
    return site not in (None, "same-origin", "none") or (origin is not None and origin != _origin_of(request))


def session_routes(state: ServerState) -> list[RouteSpec]:
    """Return the routes to log in and out."""

    async def challenge(request: Request) -> Response:
        """Create the challenge for a login with a key."""
        (role,) = await _required_strings(request, "role")
        if not has_own_name(request, state):
            message = "unknown host name, which logins with a key contain; the operator can add it to hosts in [web]"
            raise PermissionDenied(message)
        issued = state.access.challenge(role, origin=_origin_of(request))
        return reply_with(request, {"challenge": issued.text, "role": issued.role, "origin": _origin_of(request)})

    async def log_in(request: Request) -> Response:
        """Log in with a signed challenge."""
        role, text, signature = await _required_strings(request, "role", "challenge", "signature")
        grant = await state.access.by_signature(role, text, signature, host=host_of(request))
        token = await state.access.open_session(grant)
        until = state.context.clock() + SESSION_LIFETIME
        expires = datetime.fromtimestamp(until, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
        reply = reply_with(request, {"token": token, "role": str(grant.caller), "expires": expires})
        return _with_cookie(request, state, reply, token)

    async def whoami(request: Request) -> Response:
        """Return the role of the caller."""
        return reply_with(request, {"role": str(caller_of(request, state))})

    async def log_out(request: Request) -> Response:
        """End the session."""
        return await end_session(request, state, Response(status_code=204))

    handlers = (("GET", "", whoami), ("POST", "", log_in), ("DELETE", "", log_out), ("POST", "/challenge", challenge))
    return [(method, f"{BASE}/session{path}", handler) for method, path, handler in handlers]


def _with_cookie(request: Request, state: ServerState, reply: Response, token: str) -> Response:
    """Add the session cookie to a response if the connection is private."""
    if _is_private(request, state):
        name = _cookie_name(request)
        is_encrypted = request.url.scheme == "https"
        # Lax, so that a link in a mail opens the page as the user. `OriginGuard` refuses changes from other sites.
        reply.set_cookie(name, token, SESSION_LIFETIME, secure=is_encrypted, httponly=True, samesite="lax")
    return reply


def _is_private(request: Request, state: ServerState) -> bool:
    """Return whether a request came over HTTPS or from this machine."""
    return request.url.scheme == "https" or address_of(request, state).is_local


async def log_in_browser(request: Request, state: ServerState, secret: str, reply: Response) -> Response:
    """Log in a browser with a secret, and add the session cookie to the reply."""
    if not _is_private(request, state):
        raise PermissionDenied("this connection is not encrypted; log in over https:// or on the server's own machine")
    token = await state.access.open_session(Grant(state.access.by_secret(secret.encode(), host=host_of(request))))
    return _with_cookie(request, state, reply, token)


async def end_session(request: Request, state: ServerState, reply: Response) -> Response:
    """End the session, and remove its cookie."""
    for token in (_bearer_of(request), request.cookies.get(_cookie_name(request), "")):
        await state.access.close_session(token)
    reply.delete_cookie(_cookie_name(request), secure=request.url.scheme == "https", httponly=True)
    return reply


async def _required_strings(request: Request, *names: str) -> Iterable[str]:
    """Return the required strings in the body."""
    body = await read_body(request, _MAX_LOGIN_VALUES)
    if not isinstance(body, dict):
        raise InputError(f"send a JSON object with {', '.join(names)}")
    check_arguments(body, _MAX_LOGIN_VALUES)
    return string_arguments(body, names).values()
