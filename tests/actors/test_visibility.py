"""The table of ``docs/reference/visibility.md`` has each stored field, and others see no more than it says."""

import re
import typing
from pathlib import Path

import msgspec
import pytest
from support.http_app import Server
from support.revisions import offer_change
from support.world import GUEST, node, user

from workloadmanager.rules import Availability, ReservationState
from workloadmanager.schema import to_dict, to_json

PAGE = Path(__file__).parents[2] / "docs/reference/visibility.md"
TABLE = {
    name: (set(everybody.split()), set(parties.split()))
    for name, everybody, parties in re.findall(r"(?m)^\| ([\w.]+) \|([\w ]+)\|([\w ]+)\|$", PAGE.read_text("utf-8"))
}
STORED = ("workloads.reservation.1", "workloads.reservation.history.entry.1", "phonebook.user.1")
STORED += ("directory.farm.1", "directory.node.2")
PRIVATE = "made-up-and-private"


def find_row(url):
    return max((name for name in TABLE if re.search(rf"\.{re.escape(name)}\.[0-9]$", url)), key=len, default=url)


def iter_models(registry, url):
    """Yield the row and the fields of a model, and of those in the fields that everybody sees."""
    schema = registry.get(url)
    yield find_row(url), set(schema.type.__struct_fields__)
    for field in schema.properties:
        if field.reference and field.name in TABLE.get(find_row(url), [()])[0]:
            yield from iter_models(registry, field.reference)


def iter_structs(kind):
    """Likewise for what is stored beside the models."""
    for argument in typing.get_args(kind):
        yield from iter_structs(argument)
    is_stored = isinstance(kind, type) and (issubclass(kind, msgspec.Struct) or hasattr(kind, "_fields"))
    if is_stored and ".rules." in kind.__module__:
        fields = typing.get_type_hints(kind)
        yield kind.__name__, set(fields)
        for name in fields.keys() & TABLE.get(kind.__name__, [()])[0]:
            yield from iter_structs(fields[name])


def test_the_table_decides_on_each_stored_field_and_on_no_other(world):
    stored = dict(row for url in STORED for row in iter_models(world.manager.registry, f"tfgrid.{url}"))
    stored |= dict(row for kind in (ReservationState, Availability) for row in iter_structs(kind))
    assert stored == {name: everybody | parties for name, (everybody, parties) in TABLE.items()}
    assert not any(everybody & parties for everybody, parties in TABLE.values())


def iter_values(value):
    """Yield the row, the name and the value of each field in a document."""
    if isinstance(value, list):
        for item in value:
            yield from iter_values(item)
    elif schema := getattr(type(value), "__schema__", None):
        for name in value.__struct_fields__:
            yield find_row(schema.url), name, getattr(value, name)
            yield from iter_values(getattr(value, name))


@pytest.fixture(scope="module")
def suspended(world):
    """A reservation with private text in each place for it, whose extension is declined, and which is suspended."""
    data = world.every_kind()
    aggregators = [{"addr": "10.0.0.1", "port": 1, "secret": "12" * 60}]
    data["containers"][0] |= {
        "entrypoint": PRIVATE,
        "environment": {"PASSWORD": PRIVATE},
        "hub_url": f"zdb://{PRIVATE}:1",
    }
    data["containers"][0] |= {"stats_aggregator": aggregators, "secret_environment": {"KEY": "ab" * 60}}
    data["options"] = []
    data["zdbs"][0]["password"] = "cd" * 60
    data["kubernetes"][0]["ssh_keys"] = [f"ssh-ed25519 AAAA {PRIVATE}"]
    peer = {"public_key": "A" * 43 + "=", "endpoint": f"{PRIVATE}.example:2000", "iprange": "10.1.9.0/24"}
    data["networks"][0]["network_resources"][0] |= {"peers": [peer], "wireguard_private_key_encrypted": "ef" * 60}
    reservation = world.bring("deploy", data)
    world.report(f"{reservation.id}-2", world.north, "error", message=PRIVATE)
    offer_change(world, world.north)
    until = world.clock.now + 7200
    world.extend(reservation, until)
    world.answer("decline", reservation, world.frank, until=until, reason=PRIVATE)
    signature = world.frank.sign(reservation, "suspend", number=1)
    world.call("sign_suspend", reservation_id=reservation.id, tid=world.frank.tid, signature=signature, reason=PRIVATE)
    return reservation


def test_another_user_gets_just_those_fields_of_a_reservation_empty_that_the_table_reserves(world, suspended):
    whole, seen = (
        list(iter_values(world.call("reservation_get", reservation_id=suspended.id, caller=caller)))
        for caller in (user(world.alice), user(world.mallory))
    )
    hidden = {(row, name) for (row, name, value), (_, _, shown) in zip(whole, seen, strict=True) if value and not shown}
    reserved = {(row, name) for row, name, _ in whole if name in TABLE[row][1]}
    assert hidden - {("result", "data_json")} == reserved
    assert not [name for row, name, value in seen if (row, name) in reserved and value]


@pytest.mark.parametrize(
    ("call", "arguments"),
    [
        ("reservation_get", lambda number: {"reservation_id": number, "history": True, "status": True}),
        ("reservation_list", lambda _: {"status": True}),
        ("workloads_list", lambda _: {}),
        ("workload_get", lambda number: {"gwid": f"{number}-2"}),
    ],
)
def test_no_reply_to_another_user_has_anything_private(world, suspended, call, arguments):
    assert PRIVATE in to_json(world.call(call, caller=GUEST, **arguments(suspended.id)))
    assert PRIVATE not in to_json(world.call(call, caller=user(world.mallory), **arguments(suspended.id)))


def test_another_node_reads_no_reason_and_no_warning(world, suspended):
    asked = {"reservation_id": suspended.id, "status": True}
    assert world.call("reservation_get", caller=user(world.alice), **asked).status.warnings
    status = world.call("reservation_get", caller=node(world.named), **asked).status
    assert (status.warnings, PRIVATE in str(to_dict(status))) == ([], False)


def test_no_page_for_another_user_has_anything_private_and_only_the_operator_gets_the_checks(world, suspended):
    secrets = {role: f"{role[-1]}-0123456789-abcdefghi" for role in ("operator", f"user:{world.mallory.tid}")}
    server = Server(world, secrets=secrets)
    operator, mallory = ({"authorization": f"Bearer {secret}", "accept": "text/html"} for secret in secrets.values())
    try:
        page = f"/reservations/{suspended.id}"
        assert PRIVATE in server("GET", page, headers=operator).text
        for path in (page, "/reservations", "/now", f"/people/{world.alice.tid}", f"/nodes/{world.north.node_id}"):
            assert PRIVATE not in server("GET", path, headers=mallory).text, path
        assert [bool(server("GET", "/ready", headers=who).json()["checks"]) for who in (operator, mallory)] == [
            True,
            False,
        ]
    finally:
        server.stop()


def test_only_its_farmer_sees_the_apps_in_the_pool_of_a_node_and_only_its_owner_the_shares(world):
    pool = {"disk": 1024, "apps": [{"reservation_id": 1, "name": PRIVATE, "disk": 1}]}
    offer = {"kinds": ["volume"], "owner_id": world.grace.tid, "shares": [f"/srv/{PRIVATE}"], "pool": pool}
    world.call("nodes_offer", node_id=world.south.node_id, **offer)
    assert to_json(world.call("nodes_find", caller=user(world.grace))).count(PRIVATE) == 2
    assert PRIVATE not in to_json(world.call("nodes_find", caller=user(world.mallory)))
