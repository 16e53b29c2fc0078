"""Farms and nodes join, as real ones of five dates do: what they send is taken, and what they read they can use."""

import hashlib
import json
from collections.abc import Mapping

import msgspec
import pytest
from support.world import GUEST, OPERATOR, Machine, key_of, node

from workloadmanager.errors import Conflict

NOT_SET = {"2147483647", "::/128", "0.0.0.0"}  # noqa: S104 - what no node may read
KEY = key_of("a real node")
NOTHING = {"cru": 0, "mru": 0, "hru": 0, "sru": 0}
LOCATION = {"city": "Lochristi", "country": "Belgium", "continent": "Europe", "latitude": 51.1, "longitude": 3.83}
SENT = {
    "id": 0,
    "node_id": KEY.node_id,
    "node_id_v1": "525400aabbcc",
    "farm_id": 1,
    "os_version": "v0.2.0",
    "created": 1_584_000_000,
    "updated": 1_584_000_000,
    "uptime": 0,
    "address": "",
    "location": LOCATION,
    "total_resources": NOTHING,
    "used_resources": NOTHING,
    "reserved_resources": NOTHING,
    "proofs": None,
    "ifaces": None,
    "public_config": None,
    "approved": False,
    "public_key_hex": KEY.public_key,
    "wg_ports": None,
}
"""A node as the identity daemon of a real node sends it: lists and the public interface are null, sizes 0."""


def values(part):
    """Every value that is no list or object, as text."""
    if isinstance(part, Mapping | list):
        for item in part.values() if isinstance(part, Mapping) else part:
            yield from values(item)
    else:
        yield str(part)


def read(world, node_id):
    """A node as a client reads it."""
    return json.loads(msgspec.json.encode(world.manager.nodes_get(node_id=node_id)))


@pytest.mark.parametrize("left_out", [(), ("public_config",)])
def test_a_node_is_added_and_read_back(ask, world, left_out):
    """What nobody set is zero, empty or no list. The server says when, and who approves."""
    sent = {name: value for name, value in SENT.items() if name not in left_out}
    reply = ask("nodes_add", {"node": {**sent, "approved": True, "exit_nodes": 1}, "version": 2}, GUEST)
    node = read(world, KEY.node_id)
    assert json.loads(msgspec.json.encode(reply)) == node
    taken = ("node_id", "node_id_v1", "farm_id", "os_version", "location", "public_key_hex", "total_resources")
    assert {name: node[name] for name in taken} == {name: SENT[name] for name in taken}
    assert (node["uptime"], node["proofs"], node["ifaces"], node["wg_ports"]) == (0, [], [], [])
    assert (node["public_config"]["master"], node["public_config"]["version"]) == ("", 0)
    now = world.clock.now
    assert (node["created"], node["updated"], node["approved"], "id" in node) == (now, now, False, False)
    assert NOT_SET.isdisjoint(values(node))


def test_a_node_writes_each_part_of_its_entry(world, node_id):
    """Each as a whole and under the names of its time; fields of other times are ignored, and null is nothing."""
    wm, amount = world.manager, {"cru": 1, "mru": 2, "hru": 3, "sru": 4}
    wm.nodes_update_total_capacity(node_id=node_id, resource={**amount, "gpu": 1})
    wm.nodes_update_used_capacity(node_id=node_id, resources={"cru": 1, "mru": None}, resource=None)
    wm.nodes_update_reserved_capacity(node_id=node_id, resource={"sru": 4})
    wm.nodes_uptime_update(node_id=node_id, uptime=600)
    wm.nodes_publish_wg_ports(node_id=node_id, ports=[1000, 2000])
    interface = {"name": "eth0", "addrs": ["192.168.1.2/24", "fe80::1/64"], "gateway": ["192.168.1.1"]}
    none = {"name": "zos", "addrs": None, "gateway": [""]}
    wm.nodes_publish_interfaces(node_id=node_id, ifaces=[{**interface, "macaddress": "52:54:00"}, none])
    world.clock.now += 60
    receipt = wm.nodes_uptime_update(node_id=node_id, uptime=660)
    node = read(world, node_id)
    assert (receipt.node_id, receipt.updated) == (node_id, world.clock.now)
    assert (node["created"], node["updated"], node["uptime"]) == (world.clock.now - 60, world.clock.now, 660)
    amounts = [node[f"{kind}_resources"] for kind in ("total", "used", "reserved")]
    assert amounts == [amount, {**NOTHING, "cru": 1}, {**NOTHING, "sru": 4}]
    assert (node["wg_ports"], node["ifaces"]) == (
        [1000, 2000],
        [interface, {"name": "zos", "addrs": [], "gateway": []}],
    )
    wm.nodes_publish_wg_ports(node_id=node_id, ports=None)
    wm.nodes_publish_interfaces(node_id=node_id, ifaces=None)
    assert (read(world, node_id)["wg_ports"], read(world, node_id)["ifaces"]) == ([], [])


def test_a_node_that_starts_again_keeps_what_it_does_not_say(world, node_id):
    """And what others decide."""
    wm = world.manager
    wm.nodes_add(node={**SENT, "node_id": node_id, "approved": True})
    wm.nodes_set_public_iface(node_id=node_id, public={"master": "eth0", "ipv4": "192.168.1.2/24"})
    wm.nodes_update_total_capacity(node_id=node_id, resource={"cru": 4})
    wm.nodes_add_proof(node_id=node_id, proof={"disks": {"sda": 1}})
    before = read(world, node_id)
    world.clock.now += 60
    nowhere = {"city": "", "country": "", "continent": "", "latitude": 0, "longitude": 0}
    wm.nodes_add(node={**SENT, "node_id": node_id, "os_version": "v0.3.0", "location": nowhere})
    assert read(world, node_id) == {**before, "os_version": "v0.3.0", "updated": world.clock.now}


def test_a_node_stays_with_its_key(world, node_id):
    """It can be given later, if the id is no key."""
    add = world.manager.directory.add_node
    assert add(node_id=node_id, farm_id=1, public_key=KEY.public_key.upper()).public_key_hex == KEY.public_key
    assert add(node_id=node_id, farm_id=1).public_key_hex == KEY.public_key
    with pytest.raises(Conflict, match="another public key") as refusal:
        add(node_id=node_id, farm_id=1, public_key=world.alice.key.public_key)
    assert refusal.value.path == "public_key"
    own = world.north.key.public_key
    assert add(node_id=world.north.node_id, farm_id=1, public_key=own.upper()).public_key_hex == own


def test_a_farm_is_written_again_by_its_name(world):
    """In any case; the id stays. The host that adds it again changes nothing."""
    prices = [{"currency": "TFT", "cru": 1.5}]
    farm = {"threebot_id": 5, "name": "Green", "location": LOCATION, "resource_prices": prices, "email": "A@b.org"}
    farm_id = world.manager.farms_register(farm=farm).farm_id
    found = world.manager.farms_get(farm_id=farm_id)
    assert (found.id, found.name, found.email, found.prefix_zero) == (farm_id, "Green", "a@b.org", "")
    assert (str(found.resource_prices[0].currency), found.resource_prices[0].cru) == ("TFT", 1.5)
    assert world.manager.farms_register(farm={**farm, "name": "GREEN", "email": "", "id": 77}).farm_id == farm_id
    found = world.manager.farms_get(farm_id=farm_id)
    assert (found.id, found.name, found.email) == (farm_id, "GREEN", "")
    assert world.manager.directory.add_farm(name="green", farmer_tid=5) == found


PUBLIC = {"master": "eth0", "type": 0, "ipv4": "192.168.1.2/24", "ipv6": "", "gw4": "192.168.1.1", "gw6": ""}
DUAL = {**PUBLIC, "type": 1, "ipv6": "2a02:1802:5e::2/64", "gw6": "fe80::1"}
NO_PUBLIC = {"master": "", "type": 0, "ipv4": "", "ipv6": "", "gw4": "", "gw6": ""}


def test_each_change_of_the_public_interface_gets_the_next_version(world, node_id):
    """Whatever version is sent. The same again changes nothing, and taking it away is a change."""
    versions = []
    for public in (PUBLIC, {**PUBLIC, "version": 7}, DUAL, {}, NO_PUBLIC, PUBLIC):
        versions.append(world.manager.nodes_set_public_iface(node_id=node_id, public=public).version)
        assert read(world, node_id)["public_config"] == {**NO_PUBLIC, **public, "version": versions[-1]}
    assert versions == [1, 1, 2, 3, 3, 4]


def test_the_farmer_sets_whether_a_node_is_free_to_use(world, node_id):
    """A node that starts again does not change it."""
    for is_free in (True, False, True):
        world.manager.nodes_set_free_to_use(node_id=node_id, free_to_use=is_free)
        assert read(world, node_id)["free_to_use"] is is_free
    world.manager.nodes_add(node={"node_id": node_id, "farm_id": 1, "free_to_use": False})
    assert read(world, node_id)["free_to_use"]


PROOF = {"disks": {"/dev/sda": {"size": 500, "model": "disque à plateaux"}}, "hardware": {"b": 1, "a": [1, 2]}}
HARDWARE = hashlib.sha256(b'{"a":[1,2],"b":1}').hexdigest()
DISKS = hashlib.sha256('{"/dev/sda":{"model":"disque à plateaux","size":500}}'.encode()).hexdigest()


def test_a_proof_is_kept_once(world, node_id):
    """Hashed and dated by the server. The newest sixteen of a node are kept, in their order."""
    add, sent = world.manager.nodes_add_proof, {**PROOF, "created": 5, "hardware_hash": "aa", "disk_hash": "bb"}
    first = add(node_id=node_id, proof=sent)
    assert (first.hardware_hash, first.disk_hash, first.created) == (HARDWARE, DISKS, world.clock.now)
    world.clock.now += 60
    assert add(node_id=node_id, proof=PROOF) == add(node_id=node_id, proof=sent) == first
    assert add(node_id=node_id, proof={**PROOF, "hypervisor": ["kvm"]}).created == world.clock.now
    proofs = read(world, node_id)["proofs"]
    assert [proof["hypervisor"] for proof in proofs] == [[], ["kvm"]]
    assert (proofs[0]["hardware"], proofs[0]["disks"]) == (PROOF["hardware"], PROOF["disks"])
    for number in range(20):
        add(node_id=node_id, proof={"disks": {"number": number}})
    kept = [proof.disks["number"] for proof in world.manager.directory.list_proofs(node_id)]
    assert kept == list(range(4, 20))
    assert world.manager.directory.get_node(node_id).proofs == []


def test_a_node_is_approved_by_the_operator_alone(ask, world, node_id):
    """Nobody takes it back by adding the node again; the host does, in its process."""
    own = node(Machine(node_id, KEY))
    for caller, says, approved in (
        (GUEST, True, False),
        (own, True, False),
        (OPERATOR, True, True),
        (own, False, True),
    ):
        entry = {"node_id": node_id, "farm_id": 1, "approved": says}
        assert ask("nodes_add", {"node": entry}, caller).approved is approved
    assert not world.manager.directory.approve_node(node_id, approved=False).approved
    assert world.manager.directory.approve_node(node_id).approved
