"""Extreme requests for each call and route. They follow from the schemas, so a new call needs no line here."""

import copy
import json
import re
from functools import partial
from itertools import cycle

import msgspec
from costs.capped import Sent
from costs.extremes import DOCUMENT_BYTES, list_collections, list_nestings, list_texts

from workloadmanager.engine import schemas_of
from workloadmanager.rules import Site, WorkloadOptions
from workloadmanager.server._state import CommandNames
from workloadmanager.server.http._legacy import _CALLS as LEGACY_ROUTES
from workloadmanager.server.http._table import BASE, TABLE, WITH_BODY

ROUTES = CommandNames().routes
EXTRAS = [
    *((name,) for name in ("name", "prices", "devices", "kept", "delete_data", "options", "publish")),
    *(("options", 0, name) for name in WorkloadOptions.__struct_fields__),
    *(("publish", 0, name) for name in Site.__struct_fields__),
    *(("options", 0, name, 0) for name in ("aliases", "command", "tmpfs", "read_only")),
]
"""The paths of what a signed text has beside its model."""


def list_paths(registry, schema):
    """Yield the path of each field that can be large, at any depth. The others are refused by their type."""
    for field in schema.properties:
        if field.kind.name in ("B", "F", "I"):
            continue
        yield (field.name,)
        inside = (field.name, 0) if field.kind.name.startswith("L") else (field.name,)
        if field.reference:
            yield from ((*inside, *path) for path in list_paths(registry, registry.get(field.reference)))
        elif field.kind.name == "dict":
            yield (field.name, "KEY")
        elif len(inside) > 1:
            yield inside


def with_value(data, path, value):
    """A copy of plain data with a value at a path, and with the lists and objects that lead to it."""
    if not path:
        return value
    step, *rest = path
    changed = copy.copy(data) or ([None] if step == 0 else {})
    changed[step] = with_value(changed[0] if step == 0 else changed.get(step), rest, value)
    return changed


def list_usual_values(server):
    """What arguments usually are, so that a call gets as far as the extreme one."""
    node_id = server.world.north.node_id
    return {
        "node_id": node_id,
        **dict.fromkeys(("gwid", "global_workload_id", "workload_id"), "1-3"),
        "signature": "00" * 64,
        "kinds": ["volume"],
        "reservation": {"customer_tid": 1, "data_reservation": server.order},
        "node": {"node_id": server.world.south.node_id, "farm_id": 2},
        "farm": {"name": "attic", "threebot_id": 1},
    }


def make_usual_arguments(server, call, schema):
    usual = list_usual_values(server)
    by_kind = {"S": "a", "I": 1, "T": 1, "B": False, "O": {}}
    required = [field for field in schema.properties if field.name in call.required]
    return {field.name: usual.get(field.name, by_kind.get(field.kind.name, [])) for field in required}


def encode(name, title, way, arguments):
    if way == "HTTP":
        return Sent(title, "POST", f"{BASE}/calls/{name}", msgspec.json.encode(arguments))
    library = msgspec.json if way == "JSON" else msgspec.msgpack
    return Sent(title, "", ROUTES[name].names[0], library.encode(arguments))


def list_groups(name, usual, paths, wrap=lambda arguments: arguments):
    """Yield the requests with texts, those with lists, and those with nesting. Each is a function that makes it."""

    def make(path, label, make_value, way):
        arguments = wrap(with_value(usual, path, make_value()))
        return encode(name, f"{name} by {way}, {path}: {label}", way, arguments)

    ways = cycle(("HTTP", "JSON", "HTTP", "MessagePack"))
    for values in (list_texts(DOCUMENT_BYTES), list_collections(), list_nestings()):
        yield [partial(make, path, *value, next(ways)) for path in paths for value in values.items()]


def list_call_groups(server):
    registry = server.world.manager.registry
    for name, route in ROUTES.items():
        schema = schemas_of(route.call, registry).input
        usual = make_usual_arguments(server, route.call, schema)
        yield from list_groups(name, usual, [("unknown",), *list_paths(registry, schema)])


def list_signed_text_groups(server):
    """The same inside of the texts of an order and a revision."""

    def as_order(data):
        text = json.dumps(data, ensure_ascii=False, separators=(",", ":"))
        return {"reservation": {"customer_tid": 1, "json": text}, "dry_run": True, "status": True}

    def as_revision(data):
        return {"reservation_id": 1, "json": as_order(data)["reservation"]["json"], "dry_run": True}

    registry = server.world.manager.registry
    paths = [*list_paths(registry, registry.get("tfgrid.workloads.reservation.data.1")), *EXTRAS]
    yield from list_groups("reservation_register", server.order, paths, as_order)
    yield from list_groups(
        "reservation_change", with_value(server.revision, ("options",), [{"workload_id": 4}]), paths, as_revision
    )


def list_route_groups(server):
    """Extreme bodies for each route of HTTP, which reads them before its call does."""

    def make(method, path, label, make_value):
        return Sent(f"{method} {path}: {label}", method, path, msgspec.json.encode(make_value()))

    usual = list_usual_values(server)
    routes = [(endpoint.method, BASE + endpoint.path) for endpoint in TABLE]
    routes += [(method, f"/explorer{path}") for method, path, *_ in LEGACY_ROUTES]
    routes += [("POST", f"{BASE}/session"), ("POST", f"{BASE}/session/challenge")]
    values = list_collections() | list_nestings()
    for method, pattern in routes:
        if method in WITH_BODY:
            path = re.sub(r"\{(\w+)\}", lambda name: usual.get(name[1], "1"), pattern)
            yield [partial(make, method, path, *value) for value in values.items()]
