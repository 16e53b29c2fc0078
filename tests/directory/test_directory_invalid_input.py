"""One bad field in a good call: an error with its path, and nothing is changed."""

import json

import pytest
from support.world import key_of

from workloadmanager.errors import Conflict, InputError, NotFound
from workloadmanager.schema import to_json

KEY, NODE_KEY = key_of("someone"), key_of("some node")
FARM = {"name": "new farm", "threebot_id": 5}
NODE = {"node_id": NODE_KEY.node_id, "farm_id": 1}
PUBLIC = {"master": "eth0", "ipv4": "192.168.1.2/24", "gw4": "192.168.1.1"}
ENTRY = {"name": "someone", "pubkey": KEY.public_key}

FARMS = [
    ({"name": ""}, "name", "1 to 40 characters"),
    ({"name": "x" * 41}, "name", "1 to 40 characters"),
    ({"name": "a\tb"}, "name", "unprintable character"),
    ({"threebot_id": None}, "threebot_id", "whole number from 1"),
    ({"threebot_id": 0}, "threebot_id", "whole number from 1"),
    ({"email": "nobody"}, "email", "email address"),
    ({"iyo_organization": "x" * 256}, "iyo_organization", "at most 255 characters"),
    ({"wallet_addresses": ["x" * 256]}, "wallet_addresses[0]", "at most 255 characters"),
    ({"wallet_addresses": ["x"] * 1025}, "wallet_addresses", "at most 1024 entries"),
    ({"location": {"latitude": 90.5}}, "location.latitude", "from -90 to 90 degrees"),
    ({"location": {"longitude": -181}}, "location.longitude", "from -180 to 180 degrees"),
    ({"location": {"city": "a\nb"}}, "location.city", "unprintable character"),
    ({"resource_prices": [{"nru": -1}]}, "resource_prices[0].nru", "must be 0 or more"),
    ({"resource_prices": [{}, {}]}, "resource_prices[1]", "a second entry for EUR"),
    ({"prefix_zero": "10.0.0.0/8"}, "prefix_zero", "must be an IPv6 range"),
    ({"prefix_zero": "fd00::"}, "prefix_zero", "an address with a mask"),
]
NODES = [
    ({"node_id": ""}, "node_id", "1 to 255 bytes"),
    ({"node_id": "é" * 128}, "node_id", "1 to 255 bytes"),
    ({"node_id": "n\0"}, "node_id", "unprintable character"),
    ({"node_id": " n"}, "node_id", "with a space"),
    ({"farm_id": 0}, "farm_id", "whole number from 1"),
    ({"public_key_hex": KEY.public_key}, "public_key_hex", "differs from the node id"),
    ({"public_key_hex": "00" * 32, "node_id": "n"}, "public_key_hex", "not a valid ed25519 public key"),
    ({"public_key_hex": "zz", "node_id": "n"}, "public_key_hex", "64 digits"),
    ({"os_version": "v" * 256}, "os_version", "at most 255 characters"),
    ({"location": {"latitude": -90.5}}, "location.latitude", "degrees"),
    ({"uptime": -1}, "uptime", "0 or more"),
    ({"used_resources": {"cru": -1}}, "used_resources.cru", "0 or more"),
    ({"ifaces": [{"name": ""}]}, "ifaces[0].name", "must be the name"),
    ({"wg_ports": [0]}, "wg_ports[0]", "a port from 1"),
]
PUBLICS = [
    ({"master": ""}, "master", "leave all fields empty"),
    ({"master": "eth\n0"}, "master", "unprintable character"),
    ({"ipv4": ""}, "ipv4", "needs an address"),
    ({"ipv4": "192.168.1.2"}, "ipv4", "with a mask"),
    ({"ipv4": "192.168.1.2/255.255.255.0"}, "ipv4", "with a mask"),
    ({"ipv4": "fd00::2/64"}, "ipv4", "must be an IPv4 range"),
    ({"ipv6": "10.0.0.2/8"}, "ipv6", "must be an IPv6 range"),
    ({"gw4": "fd00::1"}, "gw4", "must be an IPv4 address"),
    ({"gw6": "fd00::1"}, "gw6", "of no use without an address"),
    ({"type": "bridge"}, "type", "must be one of 'macvlan', 'vlan'"),
]
PROOFS = [
    ({"disks": {"a": "x" * 65_536}}, "disks", "at most 65536 bytes"),
    ({"hardware": {"a": "\ud800"}}, "hardware.a", "half a character"),
    ({"hypervisor": ["k" * 256]}, "hypervisor[0]", "at most 255 characters"),
]
USERS = [
    ({"name": ""}, "name", "1 to 40 characters"),
    ({"name": " jane"}, "name", "with a space"),
    ({"name": 5}, "name", "text, not 5"),
    ({"name": None}, "name", "text, not null"),
    ({"name": "\ud800"}, "name", "unprintable character"),
    ({"pubkey": "ab"}, "pubkey", "64 digits"),
    ({"pubkey": "00" * 32}, "pubkey", "valid ed25519"),
    ({"email": "ja ne@example.org"}, "email", "email address"),
    ({"email": "é" * 120 + "@example.org" + "ﷺ" * 20}, "email", "at most 254 bytes"),
    ({"ipaddr": "10.0.0.1\n"}, "ipaddr", "unprintable character"),
    ({"ipaddr": "10.0.0.1 or so"}, "ipaddr", "without spaces"),
    ({"description": "x" * 1001}, "description", "at most 1000 characters"),
    ({"description": "\x07"}, "description", "unprintable character"),
    ({"emial": "a@b.org"}, "emial", "did you mean 'email'"),
    ({"signature": ""}, "signature", "is not a field of an entry"),
]
FIELDS = [
    *(
        ("farms_register", {"farm": FARM | wrong}, InputError, f"farm.{path}", fragment)
        for wrong, path, fragment in FARMS
    ),
    *(("nodes_add", {"node": NODE | wrong}, InputError, f"node.{path}", fragment) for wrong, path, fragment in NODES),
    *(
        ("nodes_set_public_iface", {"public": PUBLIC | wrong}, InputError, f"public.{path}", fragment)
        for wrong, path, fragment in PUBLICS
    ),
    *(("nodes_add_proof", {"proof": wrong}, InputError, f"proof.{path}", fragment) for wrong, path, fragment in PROOFS),
    *(
        (call, {**whose, "json": json.dumps(ENTRY | wrong)}, InputError, f"json.{path}", fragment)
        for wrong, path, fragment in USERS
        for call, whose in (("users_register", {}), ("users_update", {"tid": 1}))
    ),
]
TEXTS = [
    ("users_register", {"json": text}, InputError, "json", fragment)
    for text, fragment in (
        ("{", "is not valid JSON"),
        ("[]", "must be a JSON object, not a list"),
        ("[" * 8000, "is not valid JSON"),
        ('{"name": "jane", "name": "joe"}', "has the field 'name' twice"),
        ('{"name": {"a": 1, "a": 2}}', "has the field 'a' twice"),
        (" " * 8193, "at most 8192 characters"),
    )
]
ARGUMENTS = [
    (call, arguments, InputError, path, fragment)
    for call, arguments, path, fragment in (
        ("nodes_list", {"farm": 1}, "farm", "not an argument of nodes_list"),
        ("nodes_list", {"limit": -1}, "limit", "0 or more"),
        ("nodes_list", {"cursor": "é" * 128}, "cursor", "the last node id of the previous page"),
        ("farms_list", {"cursor": -1}, "cursor", "0 or more"),
        ("farms_list", {"limit": -1}, "limit", "0 or more"),
        ("users_list", {"cursor": -1}, "cursor", "0 or more"),
        ("users_list", {"limit": -1}, "limit", "0 or more"),
        ("users_get", {}, "tid", "give either tid or name"),
        ("users_get", {"tid": 1, "name": "jane"}, "tid", "give either tid or name"),
        ("users_update", {"tid": 1, "json": "{}", "signature": "ab"}, "counter", "needs it with a signature"),
        ("users_update", {"tid": 1, "json": "{}", "counter": 0}, "counter", "1 or more"),
        ("nodes_update_total_capacity", {}, "resource", "is missing"),
        ("nodes_update_used_capacity", {"resource": {"cru": -1}}, "resource.cru", "0 or more"),
        ("nodes_update_used_capacity", {"resources": {"cru": -1}}, "resources.cru", "0 or more"),
        ("nodes_update_used_capacity", {"resource": {}, "resources": {"cru": 1}}, "resources", "differs from resource"),
        ("nodes_uptime_update", {"uptime": -1}, "uptime", "0 or more"),
        ("nodes_publish_interfaces", {"ifaces": [{}]}, "ifaces[0].name", "must be the name"),
        (
            "nodes_publish_interfaces",
            {"ifaces": [{"name": "e", "addrs": ["::1"]}]},
            "ifaces[0].addrs[0]",
            "with a mask",
        ),
        ("nodes_publish_wg_ports", {"ports": [1, 65_536]}, "ports[1]", "a port from 1 to 65535"),
    )
]
UNKNOWN = [
    *(
        (call, {"node_id": "nowhere", **arguments}, NotFound, "node_id", 'no node "nowhere" in the directory; add it')
        for call, arguments in {
            "nodes_get": {},
            "nodes_update_total_capacity": {"resource": {}},
            "nodes_uptime_update": {"uptime": 1},
            "nodes_add_proof": {"proof": {}},
            "nodes_set_public_iface": {"public": {}},
            "nodes_set_free_to_use": {"free_to_use": True},
        }.items()
    ),
    ("nodes_add", {"node": {**NODE, "farm_id": 77}}, NotFound, "node.farm_id", "no farm 77"),
    ("farms_get", {"farm_id": -1}, NotFound, "farm_id", "no farm -1"),
    ("farms_register", {"farm": {**FARM, "threebot_id": 77}}, NotFound, "farm.threebot_id", "add the farmer first"),
    ("users_get", {"tid": 77}, NotFound, "tid", "no user with threebot id 77"),
    ("users_get", {"name": "nobody"}, NotFound, "name", 'no user "nobody"'),
    ("users_counter", {"tid": 0}, NotFound, "tid", "no user with threebot id 0"),
    ("users_update", {"tid": 77, "json": json.dumps(ENTRY)}, NotFound, "tid", "no user with threebot id 77"),
]
TAKEN = [
    ("farms_register", {"farm": {**FARM, "name": "SOUTH farm"}}, Conflict, "farm.name", "farm 2 already has the name"),
    ("nodes_add", {"node": {"node_id": "node-1", "farm_id": 1}}, Conflict, "node.node_id", "already in farm 3"),
    ("users_register", {"json": json.dumps({**ENTRY, "name": "Bob.3bot"})}, Conflict, "json.name", "threebot id 2"),
    ("users_update", {"tid": 1, "json": json.dumps({**ENTRY, "name": "Bob.3bot"})}, Conflict, "json.name", "id 2"),
]
CASES = [*FIELDS, *TEXTS, *ARGUMENTS, *UNKNOWN, *TAKEN]


def stored(world):
    """Everything that can be listed."""
    return [to_json(getattr(world.manager, f"{kind}_list")()) for kind in ("users", "farms", "nodes")]


@pytest.mark.parametrize(("call", "arguments", "error", "path", "fragment"), CASES)
def test_invalid_input_is_refused(*, world, call, arguments, error, path, fragment):
    """The tables above have each once."""
    needs_node = call.startswith("nodes_") and call not in ("nodes_add", "nodes_list")
    before = stored(world)
    with pytest.raises(error, match=fragment) as raised:
        getattr(world.manager, call)(**({"node_id": "node-1"} if needs_node else {}) | arguments)
    refusal = raised.value
    assert path in (refusal.path, *(problem.path for problem in refusal.errors))
    assert refusal.call == call
    assert stored(world) == before


def test_all_errors_are_reported_at_once(world):
    """Up to fifty, each with its path."""

    def paths(call, **arguments):
        with pytest.raises(InputError) as refusal:
            getattr(world.manager, call)(**arguments)
        return [problem.path for problem in refusal.value.errors]

    node = {"node_id": "n", "farm_id": 0, "uptime": -5, "wg_ports": [1, 70_000], "os_version": "\n"}
    assert paths("nodes_add", node=node) == ["node.farm_id", "node.os_version", "node.uptime", "node.wg_ports[1]"]
    assert paths("farms_register", farm={"location": {"latitude": 100}}) == [
        "farm.name",
        "farm.threebot_id",
        "farm.location.latitude",
    ]
    public = {"master": "eth0", "ipv4": "10.0.0.2", "gw4": "fd00::1", "gw6": "fd00::1"}
    assert paths("nodes_set_public_iface", node_id="node-1", public=public) == [
        "public.ipv4",
        "public.gw4",
        "public.gw6",
    ]
    assert paths("users_register", json='{"email": "x"}') == ["json.name", "json.pubkey", "json.email"]
    assert len(paths("nodes_publish_wg_ports", node_id="node-1", ports=[0] * 1000)) == 50
