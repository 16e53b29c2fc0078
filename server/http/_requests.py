"""Reads requests, and writes JSON replies, and errors as problem details (RFC 9457, ``docs/reference/errors.md``)."""

import asyncio
import hashlib
import re
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

import msgspec
from starlette.datastructures import QueryParams
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from ...common.request_limits import check_json
from ...common.words import brief
from ...engine import Caller, Role
from ...errors import InputError, Problem, WorkloadManagerError
from ...schema import Schema, near_miss
from .._access import TooManyRequests
from .._logs import log_unexpected
from .._state import ServerState
from ..dashboard._routes import EncodedSlashRoute
from ._table import Endpoint

type Handler = Callable[[Request], Awaitable[Response]]
type RouteSpec = tuple[str, str, Handler]
"""A method, a path, and their handler."""

EXPECTED = (HTTPException, WorkloadManagerError)
"""The errors that have a response of their own."""

_KINDS = {
    "input": (400, "Invalid request"),
    "not_found": (404, "Not found"),
    "permission": (403, "Not allowed"),
    "conflict": (409, "Conflict with what is stored"),
    "overloaded": (503, "Too many requests"),
    "unavailable": (503, "Not available now"),
    "internal": (500, "Fault in the server"),
}
"""The usual status of each kind of error, and its title. RFC 9457 wants the same one for each type of problem."""
_KIND_OF = {status: kind for kind, (status, _) in _KINDS.items()}
_HEADERS = {401: {"www-authenticate": "Bearer"}, 429: {"retry-after": "60"}, 503: {"retry-after": "2"}}
_MAX_IN_DETAIL = 5
_LOGIN = {"AUTH": "Authorization: Bearer", "auth.challenge": "/api/v2/session/challenge"}
"""What HTTP has for the login commands of the Redis protocol."""


def problem(status: int, detail: str, kind: str = "", **extra: object) -> Response:
    """Return the response for an error. ``extra`` are additional fields; empty ones are left out."""
    kind = kind or _KIND_OF.get(status, "input")
    _, title = _KINDS[kind]
    body = {"type": f"urn:workloadmanager:problem:{kind}", "status": status, "title": title, "detail": detail}
    body |= {"kind": kind} | {name: value for name, value in extra.items() if value}
    headers = {"cache-control": "no-store", **_HEADERS.get(status, {})}
    return Response(msgspec.json.encode(body), status, headers, "application/problem+json")


def status_of(error: WorkloadManagerError, caller: Caller | None) -> int:
    """Return the status for an error. ``caller`` is None if the client is not known."""
    if error.kind == "permission" and (caller is None or caller.role is Role.stranger):
        return 401
    if error.kind == "conflict" and error.path == "idempotency_key":
        return 422  # as the draft standard for this header wants it
    return 429 if isinstance(error, TooManyRequests) else _KINDS[error.kind][0]


def refusal(error: WorkloadManagerError, caller: Caller | None, errors: Sequence[Mapping[str, str]] = ()) -> Response:
    """Return the response for an error of a call. ``errors`` has the location of each problem in the request."""
    errors = errors or [{"detail": each.message, "path": each.path} for each in error.errors]
    advice = error.advice
    for command, http in _LOGIN.items():
        advice = advice.replace(command, http)
    detail = error.message.replace(error.advice, advice)
    if errors:
        named = [": ".join(filter(None, (each["path"], each["detail"]))) for each in errors[:_MAX_IN_DETAIL]]
        detail = "; ".join([*named, *(["and more"] if len(errors) > _MAX_IN_DETAIL else [])])
    elif error.path:
        errors = [{"detail": detail, "path": error.path}]
    extra = {"next_step": "" if advice else error.next_step, "request": getattr(error, "request", "")}
    return problem(status_of(error, caller), detail, error.kind, call=error.call, errors=errors, **extra)


async def on_error(request: Request, error: Any) -> Response:  # noqa: ANN401 - one of `EXPECTED`
    """Return the response for an error outside of calls, such as an unknown path."""
    if isinstance(error, WorkloadManagerError):
        errors = [{"detail": each.message, "path": each.path} for each in error.errors]
        located = [one | {"parameter": one["path"]} if one["path"] in request.query_params else one for one in errors]
        return refusal(error, None, located)
    detail = error.detail
    headers = error.headers or {}
    if error.status_code == 404:
        root = request.scope.get("app_root_path", "")
        detail = f"there is nothing at {brief(root + request.url.path)}; {root}/docs lists all routes"
    elif error.status_code == 405:
        detail = f"{brief(request.method)} is not allowed here; use {headers.get('Allow')}"
    response = problem(error.status_code, detail)
    response.headers.update(headers)
    return response


def routes(specs: Iterable[RouteSpec]) -> list[Route]:
    """Return the routes for some specs. Unexpected errors are logged."""
    paths: dict[str, dict[str, Handler]] = {}
    for method, path, handler in specs:
        paths.setdefault(path, {})[method] = handler
    return [_route(path, handlers) for path, handlers in paths.items()]


def _route(path: str, handlers: Mapping[str, Handler]) -> Route:
    async def answer(request: Request) -> Response:
        try:
            return await handlers["GET" if request.method == "HEAD" else request.method](request)
        except EXPECTED:
            raise  # `on_error` handles these
        except Exception as error:
            raise log_unexpected(error, path) from error

    return EncodedSlashRoute(path, answer, methods=[*handlers])


def human(reply: object) -> Any:  # noqa: ANN401 - JSON data
    """Return a reply in readable form; replies without a schema are returned as plain data."""
    schema = getattr(type(reply), "__schema__", None)
    if not isinstance(schema, Schema):
        return msgspec.to_builtins(reply)
    shown = schema.to_human(reply)
    return {"id": shown.pop("id"), **shown} if "id" in shown else shown


def reply_with(request: Request, data: object, *, status: int = 200, location: str = "") -> Response:
    """Return a JSON response, or status 304 if the client already has this version."""
    body = msgspec.json.encode(data)
    headers = {"cache-control": "private, no-cache"}
    if location:
        headers["location"] = location
    if request.method in ("GET", "HEAD"):
        headers["etag"] = f'"{hashlib.blake2b(body, digest_size=12).hexdigest()}"'
        known = request.headers.get("if-none-match", "")
        if headers["etag"] in known or known.strip() == "*":
            return Response(status_code=304, headers=headers)
    return Response(body, status, headers, "application/json")


_SMALL = 64 * 1024  # bytes; larger bodies are decoded in a thread
DEFAULT_PAGE_SIZE = 50  # entries
MAX_PAGE_SIZE = 1000  # entries
_QUOTED = re.compile(r'"(.+)"')  # the draft standard for idempotency keys quotes them, and many clients do not
_ID = re.compile(r"[0-9]{1,9}")
_SECONDS = re.compile(r"[0-9]{1,9}(\.[0-9]{1,17})?")
_BOOLEANS = {"true": True, "false": False}
_NO_QUERY = QueryParams()


def read_query(
    request: Request, endpoint: Endpoint, state: ServerState, booleans: Collection[str] = ()
) -> tuple[dict[str, Any], list[Problem]]:
    """Return the valid arguments in path, headers and query, and the validation errors.

    ``booleans`` are the arguments of the call that are true or false.
    """
    problems = list[Problem]()
    arguments = {endpoint.renamed.get(name, name): value for name, value in request.path_params.items()}
    if _ID.fullmatch(arguments.get("reservation_id", "")):  # calls accept digits too, but read numbers faster
        arguments["reservation_id"] = int(arguments["reservation_id"])
    for key, name in endpoint.headers.items():
        if key in request.headers:
            arguments[name] = _QUOTED.sub(r"\1", request.headers[key])
            if not arguments[name]:  # calls treat it as missing
                problems.append(Problem("is empty", name))
    if endpoint.entries:
        arguments["limit"] = min(DEFAULT_PAGE_SIZE, state.limits.maximum_page)
    query = request.query_params if request.scope["query_string"] else _NO_QUERY
    for name, text in query.items():
        try:
            if name not in endpoint.query:
                raise InputError(f"is not a parameter of this path{near_miss(name, endpoint.query)}")
            if len(query.getlist(name)) > 1:
                raise InputError(f"is given more than once{'; use state=sign,pay' if name == 'state' else ''}")
            argument = endpoint.query[name]
            arguments[argument] = _read_boolean(text) if argument in booleans else _value(name, text, state)
        except InputError as error:
            problems.append(Problem(error.message, name))
    return arguments, problems


def _value(name: str, text: str, state: ServerState) -> object:
    """Return the value of a parameter. Most stay strings, as calls accept numbers as digits."""
    if name == "registered_after":
        return state.context.registry.get("tfgrid.workloads.reservation.1").convert({"epoch": text}).epoch
    if name == "limit":
        maximum = min(state.limits.maximum_page, MAX_PAGE_SIZE)
        if not (text.isascii() and text.isdecimal() and len(text) < 10 and 1 <= int(text) <= maximum):
            raise InputError(f"must be a number from 1 to {maximum}")
        return int(text)
    if name == "wait":
        if not _SECONDS.fullmatch(text):
            raise InputError("must be a number of seconds, such as 5 or 0.5")
        return float(text)
    return text


def _read_boolean(text: str) -> bool:
    if text not in _BOOLEANS:
        raise InputError("must be true or false")
    return _BOOLEANS[text]


async def read_body(
    request: Request, max_values: int, *, verbatim: Collection[str] = (), any_type: bool = False
) -> Any:  # noqa: ANN401 - JSON data
    """Return the body as JSON data, or None if it is empty.

    Arguments:
        request: the request.
        max_values: the number of values that the body can have.
        verbatim: fields that are returned as the exact text that was sent, even if it is an object or a list.
        any_type: accept any ``Content-Type``.
    """
    data = await request.body()
    if not data:
        return None
    kind = request.headers.get("content-type", "").partition(";")[0].strip().lower()
    if not any_type and kind != "application/json" and not (kind.startswith("application/") and kind.endswith("+json")):
        raise HTTPException(415, "send JSON, with the header Content-Type: application/json")
    decode = partial(_decoded, data, verbatim, max_values)
    try:
        return decode() if len(data) <= _SMALL else await asyncio.to_thread(decode)
    except InputError as error:
        if coding := request.headers.get("content-encoding"):  # only now, as some clients name the charset there
            message = f"send the body as it is, without Content-Encoding: {brief(coding)}"
            raise HTTPException(415, message) from error
        raise


def _decoded(data: bytes, verbatim: Collection[str], max_values: int) -> Any:  # noqa: ANN401 - JSON data
    check_json(data, max_values)
    try:
        body = msgspec.json.decode(data)
        if isinstance(body, dict):
            values = [name for name in verbatim if isinstance(body.get(name), dict | list)]
            parts = msgspec.json.decode(data, type=dict[str, msgspec.Raw]) if values else {}
            body |= {name: bytes(parts[name]).decode() for name in values}
    except RecursionError as error:
        raise InputError("the body is nested too deeply") from error
    except ValueError as error:
        raise InputError(f"the body is not valid JSON in UTF-8: {brief(str(error))}") from error
    return body
