"""The eleven calls as an actor of a 3Bot of js-sdk (``docs/threebot.md``).

Each goes to a server over the Redis protocol without a login, so rights and limits are those of its address. This file
runs on the Python of the 3Bot, 3.9 or newer, and imports nothing of the workload manager.
"""

import json
import os
from collections.abc import Callable
from urllib.parse import urlsplit

import redis
from jumpscale.loader import j
from jumpscale.servers.gedis.baseactor import BaseActor

CALLS = {  # each with the arguments that can be given without their names
    "reservation_register": ("reservation",),
    "reservation_get": ("reservation_id",),
    "reservation_list": ("node_id", "state", "epoch"),
    "workloads_list": ("node_id", "epoch"),
    "workload_get": ("gwid",),
    "sign_customer": ("reservation_id", "signature"),
    "sign_provision": ("reservation_id", "tid", "signature"),
    "sign_farmer": ("reservation_id", "tid", "signature"),
    "sign_delete": ("reservation_id", "tid", "signature"),
    "set_workload_result": ("global_workload_id", "result"),
    "workload_deleted": ("workload_id",),
}
ERRORS = {
    "input": j.exceptions.Value,
    "conflict": j.exceptions.Value,
    "not_found": j.exceptions.NotFound,
    "permission": j.exceptions.Permission,
}
NO_LOGIN = "a 3Bot cannot log in; its owner can admit guests, as docs/threebot.md says under Rights"
NOT_SET = 2**31 - 1
TIMEOUT = 120  # seconds


def make_connection(address: str) -> redis.Connection:
    """Return a connection to a server. A login is refused, as each client of the 3Bot would get its rights."""
    parts = urlsplit(address)
    if parts.scheme not in ("tcp", "unix") or "@" in parts.netloc:
        raise j.exceptions.Runtime("WORKLOADMANAGER_THREEBOT must be tcp://HOST:PORT or unix:///PATH, without a login")
    if parts.scheme == "unix":
        return redis.UnixDomainSocketConnection(parts.path, socket_timeout=TIMEOUT)
    return redis.Connection(parts.hostname, parts.port or 8901, socket_timeout=TIMEOUT)


def forward_call(name: str, arguments: dict) -> dict:
    """Make a call once, on a connection of its own, and raise a refusal as the 3Bot's error of that kind."""
    outage = getattr(j.servers.threebot, "workload_manager_outage", "")  # package.py sets it
    if outage:  # whatever listens at the address is another server, with another store and other rights
        raise j.exceptions.Runtime(outage)
    address = os.environ.get("WORKLOADMANAGER_THREEBOT", "tcp://127.0.0.1:8901")
    connection = make_connection(address)
    try:
        connection.send_command(f"tfgrid.workloads.workload_manager.{name}", json.dumps(arguments))
        return json.loads(connection.read_response())
    except redis.RedisError as error:
        if not str(error).startswith("{"):
            raise j.exceptions.Runtime(f"no workload manager answers at {address}: {error}") from None
        refusal = json.loads(str(error))
        message = f"{name} needs a login; {NO_LOGIN}" if refusal.get("message_code") == "login" else refusal["message"]
        raise ERRORS.get(refusal["kind"], j.exceptions.Runtime)(message) from None
    finally:
        connection.disconnect()


def read_number(arguments: dict, name: str) -> int:
    """Return an argument that the server has accepted as a number; 0 if it is not set."""
    number = int(arguments.get(name) or 0)
    return 0 if number == NOT_SET else number


def list_reservations(arguments: dict) -> dict:
    """Return all pages of ``reservation_list``, up to its ``limit``."""
    reply = page = forward_call("reservation_list", arguments)
    found = reply["reservations"]
    limit = read_number(arguments, "limit")
    step = -1 if arguments.get("order") == "newest" else 1
    while page.pop("more", False) and not 0 < limit <= len(found):
        rest = {"cursor": found[-1]["id"] + step, "limit": max(0, limit - len(found))}
        page = forward_call("reservation_list", arguments | rest)
        for field in reply:  # and the statuses
            reply[field] += page[field]
    return reply


def list_workloads(arguments: dict) -> dict:
    """Return all pages of ``workloads_list``, up to its ``limit``. Each repeats what is pending below its cursor."""
    reply = page = forward_call("workloads_list", arguments)
    reply.pop("more", None)
    limit = read_number(arguments, "limit")
    cursor = read_number(arguments, "cursor")
    new = find_from(page, cursor)
    taken = len(new)
    while new and not 0 < limit <= taken:
        cursor = read_reservation_id(page["workloads"][new[-1]]) + 1
        page = forward_call("workloads_list", arguments | {"cursor": cursor, "limit": max(0, limit - taken), "wait": 0})
        new = find_from(page, cursor)
        taken += len(new)
        if 0 < limit < taken:  # a page has its first reservation, whatever its size
            break
        for field in reply:  # and the ends
            reply[field] += [page[field][position] for position in new]
    return reply


def find_from(page: dict, cursor: int) -> list[int]:
    """Return the positions of the workloads in a page whose reservations have some id or a higher one."""
    return [position for position, workload in enumerate(page["workloads"]) if read_reservation_id(workload) >= cursor]


def read_reservation_id(workload: dict) -> int:
    """Return the id of the reservation of a workload."""
    return int(workload["workload_id"].partition("-")[0])


def make_method(name: str) -> Callable[..., dict]:
    """Return the actor's method for a call."""
    positional = CALLS[name]

    def method(_: BaseActor, /, *values, **arguments) -> dict:  # noqa: ANN002, ANN003 - the 3Bot refuses `object`
        named = dict(zip(positional, values))
        if len(values) > len(positional) or named.keys() & arguments.keys():
            raise j.exceptions.Value(f"{name} takes {', '.join(positional)} in this order, and each argument once")
        if name == "reservation_list":
            return list_reservations(named | arguments)
        if name == "workloads_list":
            return list_workloads(named | arguments)
        return forward_call(name, named | arguments)

    method.__doc__ = f"{name}({', '.join(positional)}, …): see docs/reference/calls.md of the workload manager."
    return method


Actor = type("WorkloadManager", (BaseActor,), {name: make_method(name) for name in CALLS})
