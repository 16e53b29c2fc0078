"""The API of the successor system (ThreeFold's explorer of 2020), for its unmodified clients."""

import asyncio
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from email.utils import formatdate
from typing import Any

import msgspec
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import JSONResponse, Response, StreamingResponse
from starlette.routing import Mount

from ...directory.calls._base import Relay
from ...engine import Caller, Role
from ...errors import Conflict, InputError, PermissionDenied
from ...rules import signature_bytes, verifies
from .._state import ServerState
from ._calls import ask_actor
from ._identity import address_of, has_own_name, is_foreign
from ._legacy_formats import (
    format_farm,
    format_node,
    format_registration,
    format_result_data,
    format_user,
    read_farm,
    read_node,
    read_resources,
    read_user,
)
from ._requests import EXPECTED, Handler, read_body, reply_with, routes, status_of

_BASES = ("/explorer", "/api/v1")
_GUEST = Caller(Role.guest)
"""The caller of these requests at all addresses, as they carry no login."""
_OPERATOR = Relay(Role.operator)
"""The caller for changes of users, as these clients do not sign them in the phonebook's format."""
_BATCH = 100  # entries of a list that are read at once
_AMOUNT = re.compile(r"[0-9]{1,15}")
_SIGNED = re.compile(r'\b(\w+)="?([^",]*)')  # a field of the header, such as keyId="7" or created=1587000000
_MAX_SIGNATURE_AGE = 60  # maximum age of a signed request


def legacy_routes(server_state: ServerState) -> list[Mount]:
    """Return the routes of the successor's API, or none unless the operator has enabled it."""
    if not server_state.http.legacy:
        return []

    def handler(call: _Call, status: int) -> Handler:
        async def answer(request: Request) -> Response:
            # There is no login, so any web page could read everything through a user's browser.
            if is_foreign(request):
                raise PermissionDenied("cross-origin requests are not allowed here")
            if not has_own_name(request, server_state):
                raise PermissionDenied("unknown host name; the operator can add it to hosts in [web]")
            reply = call(LegacyRequest(server_state, request))
            if isinstance(reply, AsyncIterator):
                return await _list(request, reply)
            return reply_with(request, await reply, status=status)

        return answer

    specs = [(method, path, handler(call, status)) for method, path, status, call in _CALLS]
    app = Starlette(routes=routes(specs), exception_handlers=dict.fromkeys(EXPECTED, _on_error))
    return [Mount(base, app) for base in _BASES]


class LegacyRequest(Request):
    """A request in the form of the TFGrid explorer's HTTP API, which the server also answers."""

    def __init__(self, server_state: ServerState, request: Request) -> None:
        super().__init__(request.scope, request.receive)
        self.server_state = server_state

    async def call(self, name: str, arguments: Mapping[str, object], caller: Caller = _GUEST) -> Any:  # noqa: ANN401 - the reply is the call's own
        """Make a call."""
        return await ask_actor(self.server_state, name, arguments, caller)

    async def each(self, call: str, filters: Mapping[str, object]) -> AsyncIterator[Any]:
        """Yield all entries of a list, which is read in batches."""
        cursor: dict[str, object] = {}
        while batch := msgspec.structs.astuple(await self.call(call, {**filters, **cursor, "limit": _BATCH}))[0]:
            for entry in batch:
                yield entry
            cursor = {"cursor": entry.node_id if call == "nodes_list" else entry.id + 1}

    def filters(self, **names: str) -> dict[str, object]:
        """Return parameters of the query, by the names of the arguments. Those that are missing are empty."""
        return {argument: self.query_params.get(name, "") for argument, name in names.items()}

    async def json(self, kind: type = dict, max_values: int = 0) -> Any:  # noqa: ANN401 - JSON data
        """Return the JSON object in the body, or the list; refuse anything else.

        Some clients send no ``Content-Type``. ``data_json`` stays as it was sent, since nodes signed it.
        """
        max_values = max_values or self.server_state.max_values
        value = await read_body(self, max_values, verbatim=("data_json",), any_type=True)
        if value is None and kind is list:  # as Go writes an empty one
            return []
        if not isinstance(value, kind):
            raise InputError(f"send a JSON {'object' if kind is dict else 'list'}")
        return value

    async def check_signed(self, who: object, text: str, signature: object, *, is_node: bool = False) -> None:
        """Verify the signature of a node, or of a user with the key in the phonebook."""
        if is_node:
            signer = "node"
            key = await asyncio.to_thread(self.server_state.context.node_key_of, str(who)) or b""
        else:
            signer = "threebot"
            key = bytes.fromhex((await self.call("users_get", {"tid": who})).pubkey)
        if not verifies(key, text.encode(), signature_bytes(str(signature)) or b""):
            raise PermissionDenied(f"the signature does not verify with the key of {signer} {who}")

    @property
    def reporter(self) -> Caller:
        """The caller for reports on workloads. Only this machine can send unsigned ones."""
        is_local = address_of(self, self.server_state).is_local and "x-forwarded-for" not in self.headers
        return _GUEST if is_local else Caller(Role.stranger)


async def _list(request: Request, entries: AsyncIterator[object]) -> Response:
    """Stream a list as a single page of any length."""
    if request.query_params.get("page", "1") not in ("", "0", "1"):
        return reply_with(request, [])
    parts = (msgspec.json.encode(entry) async for entry in entries)
    first = await anext(parts, b"")  # before the status is sent, as this can fail

    async def body() -> AsyncIterator[bytes]:
        yield b"[" + first
        async for part in parts:
            yield b"," + part
        yield b"]"

    return StreamingResponse(body(), headers={"pages": "1"}, media_type="application/json")


async def _on_error(_request: Request, error: Any) -> Response:  # noqa: ANN401 - one of `EXPECTED`
    """Return the response for an error. Clients read the reason only if the content type is exactly this."""
    if isinstance(error, HTTPException):
        return JSONResponse({"error": error.detail}, error.status_code, error.headers)
    return JSONResponse({"error": str(error)}, status_of(error, _GUEST))


type _Call = Callable[[LegacyRequest], Awaitable[object] | AsyncIterator[object]]
"""Returns JSON data, or yields the entries of a list."""


def _forward(
    call: str,
    argument: str = "",  # the one that the body is; by default, the fields of the body are the arguments
    *,
    only: tuple[str, ...] = (),  # the fields that are forwarded; by default all
    kind: type = dict,  # of the body
    read: Callable[[Any], object] = lambda body: body,  # converts the body
    show: Callable[[Any], object] = lambda _: None,  # converts the reply; by default there is none
    is_signed: bool = False,  # whether the farmer has to sign the request
) -> _Call:
    """Return a handler that forwards path and body to a call."""

    async def answer(request: LegacyRequest) -> object:
        caller = await _signer(request) if is_signed else _GUEST
        body = {} if request.method == "GET" else await request.json(kind)
        arguments = {argument: read(body)} if argument else {name: body.get(name) for name in only or body}
        return show(await request.call(call, {**arguments, **request.path_params}, caller))

    return answer


async def _users(request: LegacyRequest) -> AsyncIterator[object]:
    async for user in request.each("users_list", request.filters(name="name", email="email")):
        yield format_user(user)


async def _add_user(request: LegacyRequest) -> object:
    """Register a user without a signature."""
    if not request.server_state.context.settings.newcomers:
        raise PermissionDenied("only the operator adds users here; ask for an entry")
    entry = read_user(await request.json())
    try:
        return format_user(await request.call("users_register", {"json": entry}, _OPERATOR))
    except Conflict as error:  # clients look for these words
        raise Conflict(f"user with same name or email exists: {error.message}") from error


async def _change_user(request: LegacyRequest) -> object:
    """Replace a user's entry, which the user has to sign completely."""
    sent = await request.json()
    tid = request.path_params["tid"]
    signed = "".join(str(sent.get(name) or "") for name in ("name", "email", "host", "description", "pubkey"))
    await request.check_signed(tid, f"{tid}{signed}", sent.get("sender_signature_hex"))
    return format_user(await request.call("users_update", {"tid": tid, "json": read_user(sent)}, _OPERATOR))


async def _farms(request: LegacyRequest) -> AsyncIterator[object]:
    owner = request.query_params.get("owner")
    name = request.query_params.get("name")
    async for farm in request.each("farms_list", {}):
        if owner in (None, str(farm.threebot_id)) and name in (None, farm.name):
            yield format_farm(farm)


async def _change_farm(request: LegacyRequest) -> object:
    """Change a farm. Its farmer has to sign the request."""
    farmer = await _signer(request)
    farm = read_farm(await request.json())
    await request.call("farms_edit", {**request.path_params, "name": farm.get("name")}, farmer)
    await request.call("farms_register", {"farm": {**farm, "id": None}}, farmer)  # finds it by the name, and changes it
    return format_farm(await request.call("farms_get", request.path_params))


async def _nodes(request: LegacyRequest) -> AsyncIterator[object]:
    """List nodes by farm, location and minimum resources."""
    query = request.query_params
    filters = request.filters(farm_id="farm", city="city", country="country")
    minimums = {name: _amount(query[name], name) for name in ("cru", "mru", "sru", "hru") if query.get(name)}
    async for node in request.each("nodes_list", filters):
        if all(getattr(node.total_resources, name) >= amount for name, amount in minimums.items()):
            if _wants_proofs(request):
                node = await request.call("nodes_get", {"node_id": node.node_id})
            yield format_node(node)


def _amount(text: str, name: str) -> int:
    if not _AMOUNT.fullmatch(text):
        raise InputError("must be a whole number", path=name)
    return int(text)


async def _get_node(request: LegacyRequest) -> object:
    shown = format_node(await request.call("nodes_get", request.path_params))
    return shown if _wants_proofs(request) else {**shown, "proofs": []}


def _wants_proofs(request: LegacyRequest) -> bool:
    return request.query_params.get("proofs") == "true"


async def _set_capacity(request: LegacyRequest) -> None:
    """Store the capacity and the hardware description of a node."""
    body = await request.json()
    node = request.path_params
    await request.call("nodes_update_total_capacity", {**node, "resource": read_resources(body.get("capacity"))})
    proof = {"hardware": body.get("dmi"), "disks": body.get("disks"), "hypervisor": body.get("hypervisor")}
    await request.call("nodes_add_proof", {**node, "proof": proof})


async def _signer(request: LegacyRequest, node_id: str = "") -> Caller:
    """Return the user, or the node with this id, who signed a request.

    The signature covers the time and the signer, but not the body. Clients sign the date even if they do not send it.
    """
    kind, _, rest = request.headers.get("authorization", "").partition(" ")
    given = dict(_SIGNED.findall(rest))
    who = given.get("keyId", "")
    created = given.get("created", "")
    names = given.get("headers", "").split()
    if kind != "Signature" or not _AMOUNT.fullmatch(created) or "(created)" not in names or not given.get("signature"):
        entry = "farm" if "farm_id" in request.path_params else "node"
        signer = "the node" if node_id else f"the farmer of the {entry}"
        raise PermissionDenied(f"only {signer} can do this, and has to sign the request")
    if abs(request.server_state.context.clock() - int(created)) > _MAX_SIGNATURE_AGE:
        raise PermissionDenied(
            f"the signature was made more than {_MAX_SIGNATURE_AGE} s ago, or the client's clock is wrong"
        )
    known = {"date": formatdate(int(created), usegmt=True), "threebot-id": who, **request.headers, "(created)": created}
    text = "\n".join(f"{name}: {known.get(name, '')}" for name in names)
    await request.check_signed(who, text, given["signature"], is_node=who == node_id)
    return Caller(Role.node, node_id=who) if who == node_id else Caller(Role.user, tid=int(who))


async def _gateways(_request: LegacyRequest) -> object:
    return []  # this system has no gateways


async def _reservations(request: LegacyRequest) -> AsyncIterator[object]:
    """List reservations. Each is read separately, as clients need the metadata, which `reservation_list` leaves out."""
    filters = request.filters(customer_tid="customer_tid", state="next_action")
    async for reservation in request.each("reservation_list", filters):
        yield await _get_reservation(request, reservation.id)


async def _get_reservation(request: LegacyRequest, reservation_id: int = 0) -> object:
    """Return a reservation in the format of these clients: the one with this id, or the one in the path."""
    which = {"reservation_id": reservation_id, **request.path_params}
    found = await request.call("reservation_get", {**which, "history": True})
    shown: dict[str, Any] = msgspec.to_builtins(found.reservation, builtin_types=(bytes,))
    for result in shown["results"]:
        result |= {"signature": result["signature"].hex(), "data_json": format_result_data(result["data_json"])}
    return {**shown, "metadata": found.metadata}


async def _workloads(request: LegacyRequest) -> object:
    """Return all workloads of a polling node, as a bare list cannot say that there are more."""
    wanted = {**request.path_params, **request.filters(cursor="from")}
    return (await ask_actor(request.server_state, "workloads_list", wanted, _GUEST, page_bytes=0)).workloads


async def _report(request: LegacyRequest) -> None:
    """Store the result of a workload. The node id in the path counts, not the one in the result."""
    state = request.server_state
    max_values = state.max_values_of(state.names.routes["set_workload_result"], is_member=False)
    sent = await request.json(max_values=max_values)
    result = {name: value for name, value in sent.items() if name != "node_id"}
    reporter = Caller(Role.guest, must_sign=request.reporter.role is Role.stranger)
    await request.call("set_workload_result", {**request.path_params, "result": result}, reporter)


async def _report_deleted(request: LegacyRequest) -> None:
    """Store that a workload is gone. From other machines, the node has to sign the request."""
    node_id = request.path_params["node_id"]
    reporter = request.reporter
    if reporter.role is Role.stranger and "authorization" in request.headers:
        reporter = await _signer(request, node_id)
    which = {"workload_id": request.path_params["global_workload_id"], "node_id": node_id}
    await request.call("workload_deleted", which, reporter)


_SIGNATURE = ("tid", "signature")
_RESERVATION = "/reservations/{reservation_id}"
_NODE = "/nodes/{node_id}"
_WORKLOAD = "/reservations/workloads/{global_workload_id}/{node_id}"

_CALLS: tuple[tuple[str, str, int, _Call], ...] = (
    ("GET", "/users", 200, _users),
    ("POST", "/users", 201, _add_user),
    ("GET", "/users/{tid}", 200, _forward("users_get", show=format_user)),
    ("PUT", "/users/{tid}", 200, _change_user),
    ("GET", "/farms", 200, _farms),
    ("POST", "/farms", 201, _forward("farms_register", "farm", read=read_farm, show=lambda it: {"id": it.farm_id})),
    ("GET", "/farms/{farm_id}", 200, _forward("farms_get", show=format_farm)),
    ("PUT", "/farms/{farm_id}", 200, _change_farm),
    ("GET", "/gateways", 200, _gateways),
    ("GET", "/nodes", 200, _nodes),
    ("POST", "/nodes", 201, _forward("nodes_add", "node", read=read_node)),
    ("GET", _NODE, 200, _get_node),
    ("POST", f"{_NODE}/configure_free", 200, _forward("nodes_set_free_to_use", only=("free_to_use",), is_signed=True)),
    ("POST", f"{_NODE}/configure_public", 201, _forward("nodes_set_public_iface", "public", is_signed=True)),
    ("POST", f"{_NODE}/interfaces", 201, _forward("nodes_publish_interfaces", "ifaces", kind=list)),
    ("POST", f"{_NODE}/ports", 200, _forward("nodes_publish_wg_ports")),
    ("POST", f"{_NODE}/uptime", 200, _forward("nodes_uptime_update")),
    ("POST", f"{_NODE}/used_resources", 200, _forward("nodes_update_used_capacity", "resource", read=read_resources)),
    ("POST", f"{_NODE}/capacity", 200, _set_capacity),
    ("GET", "/reservations", 200, _reservations),
    ("POST", "/reservations", 201, _forward("reservation_register", "reservation", show=format_registration)),
    ("GET", _RESERVATION, 200, _get_reservation),
    ("POST", f"{_RESERVATION}/sign/provision", 201, _forward("sign_provision", only=_SIGNATURE)),
    ("POST", f"{_RESERVATION}/sign/delete", 201, _forward("sign_delete", only=_SIGNATURE)),
    ("GET", "/reservations/workloads/{node_id}", 200, _workloads),
    ("PUT", _WORKLOAD, 201, _report),
    ("DELETE", _WORKLOAD, 200, _report_deleted),
)
"""Method, path, status and handler."""
