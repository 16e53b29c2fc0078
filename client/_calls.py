"""What the client needs to know about calls: command names, schemas, retries and pages."""

import time
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from functools import cache
from typing import Any

import msgspec

from ..engine.runtime._declaration import CallDeclaration, CallSchemas, add_replies, larger_reply, schemas_of
from ..models import FOLDER
from ..rules import parse_gwid, turn_of
from ..schema import NOT_SET, Registry, Schema

CALLS = msgspec.json.decode((FOLDER / "_calls.json").read_bytes(), type=dict[str, CallDeclaration])
"""The declarations of the calls, which ``make stubs`` copies from their actors. Those would load the whole server."""
NAMES = {alias: name for name, call in CALLS.items() for alias in (name, *call.aliases)}
"""The names of the calls, by name and alias."""


def _add_calls(registry: Registry) -> None:
    for call in CALLS.values():
        schemas_of(call, registry)


REGISTRY = Registry(clock=lambda: int(time.time()))
"""The schemas of models and calls. All clients share them, so that their objects have the same types."""
REGISTRY.add_folder(FOLDER)
REGISTRY.add_later(add_replies)
REGISTRY.add_later(_add_calls)

_OWN_READS = {"auth.whoami", "system.ping", "system.api_meta", "system.health", "system.metrics"}
_LISTS = {
    "reservation_list": ("reservations", "id"),
    "nodes_list": ("nodes", "node_id"),
    "farms_list": ("farms", "id"),
    "users_list": ("users", "id"),
    "balances_list": ("balances", "balance_id"),
}
"""The calls that return sorted lists, with the field of the reply, and that by which its entries are sorted."""


type ReadPage = Callable[[Mapping[str, Any]], Awaitable[tuple[Any, bool]]]
"""Makes a call once with the given arguments. Returns the reply, and whether the server has ended its list early."""

_decode_fields = msgspec.msgpack.Decoder(dict[str, msgspec.Raw]).decode


def command_of(name: str) -> str:
    """Return the name of a call on the wire (``docs/http.md``)."""
    service = CALLS[name].service
    if service == "workloads":
        return f"tfgrid.workloads.workload_manager.{name}"
    return f"tfgrid.{service}.{name.replace('_', '.', 1)}"


def reply_of(name: str, arguments: Mapping[str, Any]) -> Schema:
    """Return the schema of the reply to a call with these arguments."""
    url = larger_reply(name, arguments)
    return REGISTRY.get(url) if url else _read_schemas(name).output


@cache
def _read_schemas(name: str) -> CallSchemas:
    return schemas_of(CALLS[name], REGISTRY)


def is_repeatable(name: str, arguments: Mapping[str, Any]) -> bool:
    """Return whether a call can be repeated safely (``docs/reference/client.md``, "Retries").

    The server recognises a repeated registration by its customer's signature or its idempotency key, and a repeated
    change of a user by its counter. Calls of other packages are never repeated.
    """
    if name == "reservation_register":
        reservation = arguments.get("reservation")
        is_signed = isinstance(reservation, Mapping) and reservation.get("customer_signature")
        return bool(is_signed or arguments.get("idempotency_key") or arguments.get("dry_run"))
    if name in ("users_update", "users_edit"):
        return bool(arguments.get("counter"))
    if name.endswith("_remove") or name in ("recovery_adopt", "recovery_discard"):
        return False  # the second attempt would find nothing to act on
    return name in CALLS or name in _OWN_READS


def decode_page(name: str, schema: Schema, reply: bytes) -> tuple[Any, bool]:
    """Return the reply to a call, and its flag ``more``, which no schema has."""
    if name not in _LISTS:
        return schema.decode(reply), False
    fields = _decode_fields(reply)
    if fields.pop("more", None) is None:
        return schema.decode(reply), False
    return schema.decode(msgspec.msgpack.encode(fields)), True


async def read_pages(name: str, arguments: Mapping[str, Any], read_page: ReadPage) -> Any:  # noqa: ANN401 - the call's own
    """Make a call. For a list, read all pages (``docs/reference/lists.md``)."""
    if name == "workloads_list":
        return await _all_workloads(arguments, read_page)
    reply, has_more = await read_page(arguments)
    if name not in _LISTS:
        return reply
    field, key = _LISTS[name]
    limit = _number(arguments, "limit")
    step = -1 if arguments.get("order") == "newest" else 1
    entries = getattr(reply, field)
    while has_more and not 0 < limit <= len(entries):
        last = getattr(entries[-1], key)
        cursor = last if isinstance(last, str) else last + step
        page, has_more = await read_page({**arguments, "cursor": cursor, "limit": max(0, limit - len(entries))})
        entries += getattr(page, field)
        if arguments.get("status"):
            reply.statuses.extend(page.statuses)  # an assignment would convert them all again
    return reply


async def _all_workloads(arguments: Mapping[str, Any], read_page: ReadPage) -> Any:  # noqa: ANN401 - as above
    """Read all pages of a poll.

    Each page repeats the pending workloads below the cursor. They are returned once, and do not count towards the
    limit. The limit never splits a reservation, and the first reservation is always complete. Only the first
    page waits for work.
    """
    cursor = _number(arguments, "cursor")
    limit = _number(arguments, "limit")
    workloads: dict[str, Any] = {}
    taken = 0
    ends = dict[str, int]()
    reply, _ = await read_page(arguments)
    page = reply
    while True:
        ends |= zip([workload.workload_id for workload in page.workloads], getattr(page, "ends", ()), strict=False)
        ahead = Counter(number for number in map(_reservation_of, page.workloads) if number >= cursor)
        taken += ahead.total()
        if workloads and 0 < limit < taken:  # over the limit: the server treats every page as the first one
            page.workloads = [workload for workload in page.workloads if _reservation_of(workload) < cursor]
        workloads |= {workload.workload_id: workload for workload in page.workloads}  # the last answer counts
        if not ahead or 0 < limit <= taken:
            reply.workloads = sorted(
                workloads.values(), key=lambda workload: (_reservation_of(workload), turn_of(workload))
            )
            if ends:
                reply.ends = [ends[workload.workload_id] for workload in reply.workloads]
            return reply
        cursor = max(ahead) + 1
        at_once = {name: value for name, value in arguments.items() if name != "wait"}
        page, _ = await read_page({**at_once, "cursor": cursor, "limit": max(0, limit - taken)})


def _reservation_of(workload: Any) -> int:  # noqa: ANN401 - an object of a generated type
    return parse_gwid(workload.workload_id).reservation_id


def _number(arguments: Mapping[str, Any], name: str) -> int:
    """Return an argument as a number, or 0 if it is missing or invalid. The server refuses invalid ones."""
    try:
        number = int(arguments.get(name) or 0)
    except TypeError, ValueError:
        return 0
    return 0 if number == NOT_SET else number
