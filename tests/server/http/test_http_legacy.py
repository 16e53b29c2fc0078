"""The paths of the successor system: who may do what, and what is said of errors."""

import base64
import json
from email.utils import formatdate

import httpx
import pytest

import workloadmanager
from workloadmanager.server import Http
from workloadmanager.signing import Key

FAR = "http://10.0.0.1:8443"
"""An address that other machines reach."""


@pytest.fixture
def legacy(ask):
    """Send a request below ``/explorer``, and check the form of every error."""

    def send(method, path, **options):
        reply = ask(method, f"/explorer{path}", **options)
        assert reply.headers["content-type"] == "application/json"
        assert reply.is_success or list(reply.json()) == ["error"]
        return reply

    return send


def test_they_are_off_unless_the_operator_wants_them():
    with (
        workloadmanager.start(":memory:", http=Http(listen="127.0.0.1:0"), packages=None) as manager,
        httpx.Client(base_url=manager.addresses[0]) as client,
    ):
        assert [client.get(path).status_code for path in ("/explorer/users", "/api/v1/users")] == [404, 404]


def test_nobody_logs_in_to_read(legacy, world):
    """At every address, and with what is secret."""
    made = world.register(world.every_kind())
    read = legacy("GET", f"/reservations/{made.id}", at=FAR).json()
    assert read["json"] == made.json
    assert read["data_reservation"]["containers"][0]["environment"] == {"TOKEN": "secret"}


def test_pages_of_the_web_read_nothing(legacy):
    """Neither one that may read with a token, nor one whose own name leads to this server."""
    for header, fragment in (
        ({"origin": "https://shop.example"}, "cross-origin"),
        ({"host": "shop.example"}, "unknown host name"),
    ):
        refused = legacy("GET", "/reservations", headers=header, at=FAR)
        assert (refused.status_code, fragment in refused.json()["error"]) == (403, True)
    assert legacy("GET", "/reservations", headers={"host": "grid.example"}, at=FAR).is_success


def test_a_deletion_is_reported_from_this_machine_alone(legacy, world):
    """Unless the node signs it. What comes through a proxy may be from anywhere."""
    path = f"/reservations/workloads/{world.bring('delete').id}-1/{world.north.node_id}"
    assert legacy("DELETE", path, at=FAR).status_code == 403
    assert legacy("DELETE", path, headers={"x-forwarded-for": "10.0.0.7"}).status_code == 403
    assert legacy("DELETE", path).status_code == 200


def test_a_signed_result_counts_from_everywhere(legacy, world):
    """Its data are kept as they were written, and the node is that of the path."""
    made, data = world.bring("deploy"), '{"ip":  "10.1.1.10"}'
    result = {**world.north.result(data_json=data), "state": 1, "node_id": "another"}
    body = json.dumps(result).replace(json.dumps(data), data)
    path = f"/reservations/workloads/{made.id}-1/{world.north.node_id}"
    assert legacy("PUT", path, content=body, at=FAR).status_code == 201
    assert data in legacy("GET", f"/reservations/{made.id}").text
    assert legacy("PUT", path, json={**result, "message": "forged"}).status_code == 403


def test_data_that_are_no_json_stay_a_text(legacy, world):
    made = world.bring("deploy")
    result = world.north.result(data_json="up and running")
    world.call("set_workload_result", global_workload_id=f"{made.id}-1", result=result)
    (shown,) = legacy("GET", f"/reservations/{made.id}").json()["results"]
    assert (shown["data_json"], shown["signature"]) == ("up and running", result["signature"])


def test_a_list_comes_whole(legacy, world):
    """Whatever the server's own pages are; there is no second page."""
    made = [world.register().id for _ in range(101)]
    first = legacy("GET", f"/reservations?customer_tid={world.alice.tid}&next_action=0&page=1")
    assert first.headers["pages"] == "1"
    listed = [each["id"] for each in first.json()]
    assert listed == sorted(set(listed) | set(made))
    assert legacy("GET", "/reservations?page=2").json() == []


def test_farms_and_nodes_are_found(legacy, world):
    for query, names in (("", ["north", "south", "named"]), ("owner=6", ["south"]), ("name=north+farm", ["north"])):
        assert [each["name"] for each in legacy("GET", f"/farms?{query}").json()] == [f"{name} farm" for name in names]
    world.call("nodes_update_total_capacity", node_id="node-1", resource={"cru": 4, "mru": 16})
    for query, found in (("cru=4&mru=16", ["node-1"]), ("cru=5", [])):
        assert [each["node_id"] for each in legacy("GET", f"/nodes?{query}").json()] == found


def test_wallets_keep_their_asset(legacy, world):
    wallets = [{"asset": "TFT", "address": "GA"}, {"asset": "FreeTFT", "address": "GB"}]
    farm = {"name": "north farm", "threebot_id": world.frank.tid, "wallet_addresses": wallets}
    made = legacy("POST", "/farms", json=farm)
    assert legacy("GET", f"/farms/{made.json()['id']}").json()["wallet_addresses"] == wallets
    assert world.call("farms_get", farm_id=made.json()["id"]).wallet_addresses == ["GA", "FreeTFT:GB"]


def change_of(world, key):
    """A new entry of bob, signed with a key."""
    entry = {"name": "bob.3bot", "email": "", "host": "", "description": "hello", "pubkey": world.bob.key.public_key}
    text = f"{world.bob.tid}{''.join(entry.values())}"
    return {**entry, "id": world.bob.tid, "sender_signature_hex": key.sign_bytes(text.encode()).hex()}


def test_a_user_is_changed_by_the_own_key_alone(legacy, world):
    path = f"/users/{world.bob.tid}"
    unsigned = {**change_of(world, world.bob.key), "sender_signature_hex": None}
    for body in (change_of(world, world.mallory.key), unsigned):
        assert legacy("PUT", path, json=body).status_code == 403
    assert legacy("PUT", path, json=change_of(world, world.bob.key)).json()["description"] == "hello"


def authorization(who, key, created):
    """The header with which a user or a node signs a request."""
    text = f"(created): {created}\ndate: {formatdate(created, usegmt=True)}\nthreebot-id: {who}"
    signature = base64.b64encode(key.sign_bytes(text.encode())).decode()
    fields = {"keyId": who, "algorithm": "ed25519", "signature": signature, "created": created}
    fields |= {"expires": created + 60, "headers": "(created) date threebot-id"}
    return "Signature " + ",".join(f'{name}="{value}"' for name, value in fields.items())


def test_the_farmer_signs_changes_of_farms_and_nodes(legacy, world):
    """A minute long."""
    node, now = f"/nodes/{world.north.node_id}", world.clock.now
    public = {"master": "eth1", "type": 0, "ipv4": "192.0.2.7/24", "gw4": "192.0.2.1", "ipv6": "", "gw6": ""}
    farm = {"id": 1, "threebot_id": world.frank.tid, "name": "valley", "wallet_addresses": []}
    for method, path, body in (
        ("POST", f"{node}/configure_free", {"free_to_use": True}),
        ("POST", f"{node}/configure_public", public),
        ("PUT", "/farms/1", {**farm, "wallet_addresses": [{"asset": "TFT", "address": "GNEW"}]}),
    ):
        for farmer, created, is_allowed in (
            (world.frank, now - 61, False),
            (world.frank, now + 61, False),
            (world.grace, now, False),
            (world.frank, now, True),
        ):
            headers = {"authorization": authorization(farmer.tid, farmer.key, created)}
            reply = legacy(method, path, json=body, headers=headers)
            assert (reply.status_code in (200, 201)) is is_allowed, reply.text
            assert is_allowed or reply.status_code == 403
    assert legacy("GET", node).json()["public_config"]["ipv4"] == "192.0.2.7/24"
    changed = world.call("farms_get", farm_id=1)
    assert (changed.name, changed.wallet_addresses) == ("valley", ["GNEW"])
    world.call("farms_edit", farm_id=1, name="north farm")


def test_fields_of_a_signed_request_have_any_order(legacy, world):
    """What does not sign its time would be valid for ever."""
    now = world.clock.now
    fields = authorization(world.frank.tid, world.frank.key, now).removeprefix("Signature ").split(",")
    sent = f"Signature {','.join(reversed(fields))}".replace(f'"{now}"', str(now))
    path, body = f"/nodes/{world.north.node_id}/configure_free", {"free_to_use": False}
    assert legacy("POST", path, json=body, headers={"authorization": sent}).status_code == 200
    timeless = {"authorization": sent.replace("(created) ", "")}
    assert legacy("POST", path, json=body, headers=timeless).status_code == 403


def test_a_node_signs_from_another_machine_that_a_workload_is_gone(legacy, world):
    made, node_id = world.bring("delete"), world.north.node_id
    path = f"/reservations/workloads/{made.id}-1/{node_id}"
    for key, status in ((world.south.key, 403), (world.north.key, 200)):
        headers = {"authorization": authorization(node_id, key, world.clock.now)}
        assert legacy("DELETE", path, headers=headers, at=FAR).status_code == status
    assert world.state(made) == "deleted"


def test_nobody_adds_a_user_if_the_operator_keeps_newcomers_out():
    with (
        workloadmanager.start(":memory:", http=Http(listen="127.0.0.1:0", legacy=True), newcomers=False) as manager,
        httpx.Client(base_url=manager.addresses[0]) as client,
    ):
        refused = client.post("/explorer/users", json={"name": "eve", "pubkey": Key.generate().public_key})
        assert (refused.status_code, manager.phonebook.list()) == (403, [])


def test_a_node_without_interfaces_sends_null(legacy, world):
    """As Go writes an empty list."""
    path = f"/nodes/{world.south.node_id}"
    for body, names in (('[{"name": "eth0"}]', ["eth0"]), ("null", [])):
        assert legacy("POST", f"{path}/interfaces", content=body).status_code == 201
        assert [each["name"] for each in legacy("GET", path).json()["ifaces"]] == names


def test_memory_with_a_fraction_is_taken(legacy, world):
    """As nodes of April 2020 report it."""
    amount, node_id = {"cru": 8, "mru": 31.37, "hru": 1000, "sru": 500}, world.south.node_id
    capacity = {"capacity": amount, "dmi": {}, "disks": {}, "hypervisor": None}
    assert legacy("POST", f"/nodes/{node_id}/capacity", json=capacity).status_code == 200
    assert legacy("POST", f"/nodes/{node_id}/used_resources", json=amount).status_code == 200
    node = {"node_id": node_id, "farm_id": 2, "total_resources": amount, "used_resources": amount}
    assert legacy("POST", "/nodes", json=node).status_code == 201
    read = legacy("GET", f"/nodes/{node_id}").json()
    assert (read["total_resources"]["mru"], read["used_resources"]["mru"], read["public_config"]) == (31, 31, None)


@pytest.mark.parametrize(
    ("method", "path", "body", "status", "fragment"),
    [
        ("GET", "/nowhere", "", 404, "Not Found"),
        ("DELETE", "/users", "", 405, "Method Not Allowed"),
        ("GET", "/reservations/9999", "", 404, "there is no reservation 9999"),
        ("GET", "/reservations/one", "", 400, "reservation_id"),
        ("GET", "/reservations?next_action=7", "", 400, "'7' is not a state"),
        ("GET", f"/nodes?cru={'9' * 5000}", "", 400, "cru: must be a whole number"),
        ("POST", "/reservations", "", 400, "send a JSON object"),
        ("POST", "/reservations", "{", 400, "the body is not valid JSON"),
        ("POST", "/reservations", '{"customer_tid": 1}', 400, "mistakes"),
        ("POST", "/reservations/1/sign/delete", "{}", 403, "tid"),
        ("POST", "/farms", '{"name": "x", "threebot_id": 5, "wallet_addresses": 5}', 400, "wallet_addresses"),
        ("POST", "/users", '{"name": ["x"], "pubkey": 5}', 400, "json.name"),
        ("POST", "/nodes/node-1/uptime", '{"uptime": 1, "caller": "operator", "node_id": "x"}', 200, ""),
        ("POST", "/nodes/node-1/capacity", "{}", 400, "resource"),
        ("POST", "/nodes/node-1/configure_free", '{"free_to_use": true}', 403, "the farmer of the node"),
        ("PUT", "/users/1", '{"name": "\\ud800"}', 400, ""),
    ],
)
def test_an_error_has_its_reason(*, legacy, method, path, body, status, fragment):
    reply = legacy(method, path, content=body.encode())
    assert reply.status_code == status, reply.text
    assert fragment in reply.text
