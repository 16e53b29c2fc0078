"""Registering: one good order, a table of single errors in it, and what a repeat comes to."""

import gc
import json
import re
from typing import Any

import msgspec
import pytest
from support.world import GUEST, HOST, NOW, World, user

import workloadmanager
from workloadmanager.errors import Conflict, InputError, PermissionDenied, Problem
from workloadmanager.schema import to_dict
from workloadmanager.signing import sign

KEY = "G14Nz0BYAd8aCJ5rHioPp+PuNawOpqlhuCf4R0SThB4="
WRONG_KEYS = ("AA==", KEY[:-1], f"{KEY[1:]}=", KEY.replace("4=", "5="))  # the last one has more than 32 bytes
UNSET = 2147483647
YEARS = 10 * 365 * 86_400

DATA = "data_reservation"
PROVISION, DELETE = f"{DATA}.signing_request_provision", f"{DATA}.signing_request_delete"
CONTAINER, MOUNT = f"{DATA}.containers[0]", f"{DATA}.containers[0].volumes[0]"
CONNECTION = f"{DATA}.containers[0].network_connection[0]"
NETWORK, RESOURCE = f"{DATA}.networks[0]", f"{DATA}.networks[0].network_resources[1]"
PEER = f"{RESOURCE}.peers[0]"
MACHINE, VOLUME, ZDB = f"{DATA}.kubernetes[0]", f"{DATA}.volumes[0]", f"{DATA}.zdbs[0]"

Row = tuple[str, Any, str | None]


def order(world):
    """A reservation of every kind of workload with every kind of detail, in which nothing is wrong."""
    data = world.every_kind(signing_request_delete={"signers": [world.bob.tid, world.carol.tid], "quorum_min": 2})
    data["containers"][0] |= {
        "secret_environment": {"TOKEN": "00ff"},
        "stats_aggregator": [{"addr": "192.0.2.1", "port": 6379, "secret": "00"}],
    }
    data["networks"][0]["network_resources"][1] |= {
        "wireguard_public_key": KEY,
        "peers": [{"public_key": KEY, "allowed_iprange": ["10.1.1.0/24"], "endpoint": "192.0.2.1:6001"}],
    }
    return {"customer_tid": world.alice.tid, "data_reservation": data}


def at(document, path):
    """What is at a path of a document."""
    for step in re.findall(r"\w+", path):
        document = document[int(step) if step.isdecimal() else step]
    return document


def put(document, path, value):
    """Put a value at a path of a document."""
    before, last = re.fullmatch(r"(.*?)\W?(\w+)\]?", path).groups()  # type: ignore[union-attr]
    at(document, before)[int(last) if last.isdecimal() else last] = value


def refused(world, reservation):
    """The problems with which a registration is refused, after which nothing is stored."""
    error = world.refused("reservation_register", reservation=reservation)
    assert isinstance(error, InputError)
    return list(error.errors) or [Problem(error.message, error.path)]


def pass_time(world, seconds):
    """Put the clock forward, and let all deadlines pass that are due then."""
    world.clock.now += seconds
    world.call("reservation_list")


def paths(problems):
    """Where errors are."""
    return [problem.path for problem in problems]


NO_ENDPOINTS = (
    *(
        "x",
        ":1",
        "a:",
        "a:0",
        "a:65536",
        "a:000001",
        "a b:1",
        "300.1.1.1:1",
        "::1:6001",
        "[10.0.0.1]:1",
        "[]:1",
        "[::1:1",
    ),
    "h" * 254 + ":1",
)
IMAGES = (
    "docker://nginx",
    "docker://localhost:5000/org/app:1",
    f"docker://nginx:1.27@sha256:{'0f' * 32}",
    f"docker://[::1]:5000/app@sha512:{'0F' * 64}",
    "docker://Hub.example/app",
    "http://10.0.0.1/a.flist",
)
UNKNOWN_TO_ANY_HUB = ("docker://Nginx", "docker://nginx:", "docker://a//b", "https://hub.docker.com/_/nginx")
NO_IMAGES = ("not an address", "ftp://hub.example/x.flist", "https://", "/x.flist")
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIYJtwHlfhOGM5v5Sl7NYpJ5pSKvcTxh4Yz3mXUcXzrM"
PRIVATE_KEY = (
    "-----BEGIN OPENSSH PRIVATE KEY-----\nb3BlbnNzaC1rZXktdjEAAAAABG5vbmU\n-----END OPENSSH PRIVATE KEY-----\n"
)
OPEN_TEXTS = (
    f"{DATA}.description",
    f"{MACHINE}.ssh_keys[0]",
    f"{CONTAINER}.entrypoint",
    f"{CONTAINER}.environment.TOKEN",
    f"{CONTAINER}.secret_environment.TOKEN",
    "metadata",
)
"""Texts that more people can read than the customer."""
ROWS = [
    ("customer_tid", UNSET, "the threebot id is not set"),
    ("customer_tid", 77, "threebot 77 is not in the phonebook"),
    # who signs
    (f"{PROVISION}.quorum_min", 0, None),
    (f"{PROVISION}.quorum_min", 3, None),
    (f"{PROVISION}.quorum_min", 4, "the quorum of 3 signers is 0 to 3, but it is 4"),
    (f"{PROVISION}.quorum_min", UNSET, "the quorum of 3 signers is 0 to 3, but it is not set"),
    (PROVISION, {"signers": [2, 2], "quorum_min": 2}, "the quorum of 1 signers is 0 to 1, but it is 2"),
    (f"{DELETE}.quorum_min", 0, "the quorum of 2 signers is 1 to 2, but it is 0"),
    (f"{DELETE}.quorum_min", 1, None),
    (f"{DELETE}.signers[1]", 77, "threebot 77 is not in the phonebook"),
    (DELETE, {"quorum_min": 2}, "a quorum of 2 without signers cannot be reached; leave it out"),
    (DELETE, {"quorum_min": 0}, None),
    (DELETE, None, None),
    # workload ids and nodes
    (f"{VOLUME}.workload_id", UNSET, "is not set; the ids of 5 workloads are 1 to 5"),
    (f"{CONTAINER}.workload_id", 0, "is 0; the ids of 5 workloads are 1 to 5"),
    (f"{CONTAINER}.workload_id", 6, "is 6; the ids of 5 workloads are 1 to 5"),
    (f"{ZDB}.workload_id", 2, "is 2, which data_reservation.containers[0] has already"),
    (f"{ZDB}.node_id", "", "names no node"),
    (f"{ZDB}.node_id", "é" * 128, "a node id has at most 255 bytes"),
    (f"{ZDB}.node_id", "n" * 255, "is not in the directory"),
    (f"{RESOURCE}.node_id", "nowhere", "node 'nowhere' is not in the directory"),
    # sizes
    (f"{VOLUME}.size", UNSET, "is not set"),
    (f"{VOLUME}.size", 0, "is 0; a size is more than 0"),
    (f"{VOLUME}.size", 1, None),
    (f"{VOLUME}.size", 2**20, None),
    (f"{VOLUME}.size", 2**20 + 1, "is 1048577; the largest is 1048576"),
    (f"{VOLUME}.size", 99_999_999, "is 99999999; the largest is 1048576"),
    (f"{ZDB}.size", 2**20 + 1, "is 1048577; the largest is 1048576"),
    (f"{MACHINE}.size", 255, None),
    (f"{MACHINE}.size", 256, "is 256; the largest is 255"),
    (f"{CONTAINER}.capacity", {"cpu": 0, "memory": 0}, None),
    (f"{CONTAINER}.capacity", {}, None),
    (f"{CONTAINER}.capacity.cpu", -1, "is -1; it cannot be negative"),
    (f"{CONTAINER}.capacity.cpu", 1025, "is 1025; the largest is 1024"),
    (f"{CONTAINER}.capacity.memory", 2**24 + 1, "is 16777217; the largest is 16777216"),
    # containers
    (f"{CONTAINER}.flist", "", "is empty; a node cannot start the container without it"),
    (f"{CONTAINER}.hub_url", "", None),
    (f"{CONTAINER}.entrypoint", "", None),
    (f"{CONTAINER}.network_connection", [], "is empty; a container is in at least one network"),
    (f"{CONTAINER}.stats_aggregator[0].port", UNSET, "is not set; a port is 1 to 65535"),
    (f"{CONTAINER}.stats_aggregator[0].port", 0, "is 0; a port is 1 to 65535"),
    (f"{CONTAINER}.stats_aggregator[0].port", 65_535, None),
    (f"{CONTAINER}.stats_aggregator[0].port", 65_536, "is 65536; a port is 1 to 65535"),
    (f"{CONTAINER}.environment", {"A.B-c d": "=\n"}, None),
    # mounts
    *((f"{MOUNT}.mountpoint", path, "is not an absolute path") for path in ("", "data", "/", "//", "/..", "/a\0b")),
    (f"{MOUNT}.mountpoint", "/srv/my data", None),
    (f"{MOUNT}.volume_id", "", "is neither -<workload id>"),
    (f"{MOUNT}.volume_id", "-0", "is neither -<workload id>"),
    (f"{MOUNT}.volume_id", "-6", "there is no workload 6 in this reservation"),
    (f"{MOUNT}.volume_id", "-4", "workload 4 is of kind zdb, not a volume"),
    (f"{MOUNT}.volume_id", "-1", "workload 1 is of kind network, not a volume"),
    (f"{MOUNT}.volume_id", "99-1", "this customer has no volume 99-1"),
    # images
    *((f"{CONTAINER}.flist", address, None) for address in IMAGES),
    *((f"{CONTAINER}.flist", address, "is neither an image, such as docker://") for address in NO_IMAGES),
    *((f"{CONTAINER}.flist", address, "is neither an image, such as") for address in UNKNOWN_TO_ANY_HUB),
    *((f"{CONTAINER}.hub_url", address, None) for address in ("http://hub.example", "redis://hub.example:9900/a")),
    *((f"{CONTAINER}.hub_url", address, "is not an address such as zdb:") for address in NO_IMAGES),
    *((f"{CONTAINER}.{field}", "https://alice:hush@hub.example/a", "a password") for field in ("flist", "hub_url")),
    (f"{CONTAINER}.flist", "docker://alice:hush@hub.example/a", "a password"),
    (f"{CONTAINER}.hub_url", "zdb://alice:hush@hub.example", "a password"),
    # keys
    *(
        (f"{MACHINE}.ssh_keys[0]", key, None)
        for key in (f"{SSH_KEY}\n", f'from="10.0.0.1" {SSH_KEY} a b', "github:al-1")
    ),
    *((f"{MACHINE}.ssh_keys[0]", key, "is not a public SSH key") for key in ("", "hello", "ssh-rsa", "github:")),
    *((path, PRIVATE_KEY, "has a private key, which others could read") for path in OPEN_TEXTS),
    # networks
    (f"{NETWORK}.name", "", "is empty; containers find the network by it"),
    (f"{NETWORK}.network_resources", [], "is empty; a network is on at least one node"),
    (f"{NETWORK}.iprange", "10.1.0.0", "'10.1.0.0' is not a range, such as 10.10.0.0/16"),
    (f"{NETWORK}.iprange", "0.0.0.0/0", "0.0.0.0/0 is neither a private nor a unique-local range"),
    (f"{NETWORK}.iprange", "10.0.0.0/7", "10.0.0.0/7 is neither a private nor a unique-local range"),
    (f"{NETWORK}.iprange", "10.0.0.0/8", None),
    (f"{RESOURCE}.iprange", "10.1.2.9/24", None),
    (f"{RESOURCE}.iprange", "10.1.2.0", "'10.1.2.0' is not a range, such as 10.10.1.0/24"),
    (f"{RESOURCE}.iprange", "10.21.2.0/24", "10.21.2.0/24 is not inside the range of its network, 10.1.0.0/16"),
    (f"{RESOURCE}.iprange", "fd00::/64", "fd00::/64 is not inside the range of its network, 10.1.0.0/16"),
    (f"{RESOURCE}.wireguard_listen_port", UNSET, "is not set; a port is 1 to 65535"),
    (f"{RESOURCE}.wireguard_listen_port", 65_536, "is 65536; a port is 1 to 65535"),
    (f"{RESOURCE}.wireguard_public_key", "", None),
    *((f"{RESOURCE}.wireguard_public_key", key, "is not a WireGuard key") for key in WRONG_KEYS),
    *((f"{PEER}.public_key", key, "is not a WireGuard key") for key in ("", "é", KEY + KEY)),
    (f"{PEER}.allowed_iprange[0]", "10.1.1.0", "'10.1.1.0' is not a range, such as 10.10.1.0/24"),
    (f"{PEER}.allowed_iprange[0]", "0.0.0.0/0", None),
    (f"{PEER}.iprange", "10.1.1.0", "'10.1.1.0' is not a range, such as 10.10.1.0/24"),
    *((f"{PEER}.endpoint", wrong, "is neither empty nor host:port") for wrong in NO_ENDPOINTS),
    *((f"{PEER}.endpoint", endpoint, None) for endpoint in ("", "h" * 253 + ":1", "[1:2:3:4:5:6:7:8]:65535")),
    # addresses
    (f"{CONNECTION}.network_id", "", "is empty; it is the name of a network"),
    (f"{CONNECTION}.network_id", "Net", "this customer has no network 'Net' on node"),
    (f"{CONNECTION}.ipaddress", "0.0.0.0", "is not an address for a workload"),  # noqa: S104  (nothing listens)
    (f"{CONNECTION}.ipaddress", "10.1.2.12", "10.1.2.12 is not in 10.1.1.0/24, the subnet of its node"),
    (f"{CONNECTION}.ipaddress", "fd00::2", "fd00::2 is not in 10.1.1.0/24, the subnet of its node"),
    (f"{CONNECTION}.ipaddress", "10.1.1.1", "is the first address of 10.1.1.0/24, which belongs to the node itself"),
    (f"{CONNECTION}.ipaddress", "10.1.1.2", None),
    (f"{CONNECTION}.ipaddress", "10.1.1.254", None),
    (f"{CONNECTION}.ipaddress", "10.1.1.255", "is the broadcast address of 10.1.1.0/24"),
    # times
    (f"{DATA}.expiration_provisioning", 0, "is not set"),
    (f"{DATA}.expiration_provisioning", NOW, "2027-01-15 08:00:00 UTC has passed: it is 2027-01-15 08:00:00 UTC"),
    (f"{DATA}.expiration_provisioning", NOW + 1, None),
    (f"{DATA}.expiration_provisioning", NOW + 3600, None),
    (f"{DATA}.expiration_provisioning", "+1h", None),
    (f"{DATA}.expiration_reservation", UNSET, "is not set"),
    (f"{DATA}.expiration_reservation", NOW + 599, "is before expiration_provisioning, 2027-01-15 08:10:00"),
    (f"{DATA}.expiration_reservation", NOW + YEARS, None),
    (f"{DATA}.expiration_reservation", NOW + YEARS + 1, "is too far away: the latest is 2037-01-12 08:00:00 UTC"),
]
"""A path, a value that is put there, and what is said about it; None for a value that is right."""

FOLLOWING = {
    # Their network is looked for in other reservations then.
    f"{NETWORK}.name": {f"{each}.{field}" for each in (CONNECTION, MACHINE) for field in ("network_id", "ipaddress")},
    f"{NETWORK}.network_resources": {f"{CONNECTION}.network_id", f"{MACHINE}.network_id"},
    f"{VOLUME}.workload_id": {f"{MOUNT}.volume_id"},
    f"{RESOURCE}.node_id": {f"{MACHINE}.network_id"},
    f"{RESOURCE}.iprange": {f"{MACHINE}.ipaddress"},
}
"""What some errors make wrong as well: the mount of that volume, and what is in the network there."""


@pytest.mark.parametrize(("path", "value", "fragment"), ROWS)
def test_a_single_error_is_reported_with_its_path(world, path, value, fragment):
    reservation = order(world)
    put(reservation, path, value)
    if fragment is None:
        assert world.call("reservation_register", reservation=reservation).id
        return
    where = f"{path}.quorum_min" if path in (PROVISION, DELETE) else path
    problems = refused(world, reservation)
    assert [problem.path for problem in problems if fragment in problem.message] == [where]
    assert set(paths(problems)) - FOLLOWING.get(path, set()) == {where}


def test_all_errors_are_reported_at_once(world):
    reservation = order(world)
    for path, value in ((f"{CONTAINER}.flist", ""), (f"{MOUNT}.volume_id", "99-1"), ("customer_tid", 77)):
        put(reservation, path, value)
    assert paths(refused(world, reservation)) == ["customer_tid", f"{CONTAINER}.flist", f"{MOUNT}.volume_id"]
    put(reservation, f"{DATA}.volumes", [{"workload_id": each, "node_id": "nowhere", "size": 0} for each in range(99)])
    problems = refused(world, reservation)
    assert (len(problems), problems[-1].message.startswith("these are the first 100 of")) == (101, True)


def test_a_reservation_of_nothing_by_nobody_is_refused(world):
    """And the ids of one and of two workloads are named."""
    assert "the reservation has no workloads" in [problem.message for problem in refused(world, {"customer_tid": 1})]
    assert paths(refused(world, {"data_reservation": world.order()})) == ["customer_tid"]
    volumes = [{"workload_id": each, "node_id": world.north.node_id, "size": 1} for each in (1, 3)]
    for some, fragment in (
        (volumes, "the ids of 2 workloads are 1 to 2"),
        (volumes[1:], "the id of a single workload is 1"),
    ):
        (problem,) = refused(world, {"customer_tid": 1, DATA: world.order(volumes=some)})
        assert problem.message == f"is 3; {fragment}"


@pytest.mark.parametrize(
    ("subnets", "fragments"),
    [
        (["10.1.1.0/24", "10.1.1.128/25"], {1: "10.1.1.128/25 overlaps 10.1.1.0/24 of"}),
        (["10.1.1.128/25", "10.1.1.0/24"], {1: "10.1.1.0/24 overlaps 10.1.1.128/25 of"}),
        (["10.1.1.5/32", "10.1.1.5/32"], {1: "10.1.1.5/32 overlaps 10.1.1.5/32 of"}),
        (["10.1.0.0/17", "10.1.200.0/24", "10.1.1.0/24"], {2: "10.1.1.0/24 overlaps 10.1.0.0/17 of"}),
        (["10.1.0.0/17", "10.1.5.0/24", "10.1.6.0/24"], {1: "10.1.5.0/24 overlaps", 2: "10.1.6.0/24 overlaps"}),
        (["10.1.0.0/24", "10.1.0.0/17", "10.1.5.0/24"], {1: "10.1.0.0/17 overlaps", 2: "10.1.5.0/24 overlaps"}),
        (["10.1.1.0/32", "10.1.1.1/32", "10.1.1.2/31"], {}),
    ],
)
def test_subnets_that_overlap_are_reported_at_the_later_one(world, subnets, fragments):
    machines = (world.north, world.south, world.named)
    resources = [
        {"node_id": machine.node_id, "iprange": subnet, "wireguard_listen_port": 2000}
        for machine, subnet in zip(machines, subnets, strict=False)
    ]
    network = {"workload_id": 1, "name": "net", "iprange": "10.1.0.0/16", "network_resources": resources}
    data = world.order(volumes=[], networks=[network])
    if not fragments:
        assert world.register(data).id
        return
    problems = {problem.path: problem.message for problem in refused(world, {"customer_tid": 1, DATA: data})}
    assert set(problems) == {f"{NETWORK}.network_resources[{index}].iprange" for index in fragments}
    assert all(
        problems[f"{NETWORK}.network_resources[{index}].iprange"].startswith(fragments[index]) for index in fragments
    )


def test_what_has_to_be_unique_is_reported_the_second_time(world):
    reservation = order(world)
    data = reservation["data_reservation"]
    data["networks"].append({**data["networks"][0], "workload_id": 6})
    data["networks"][0]["network_resources"].append({**data["networks"][0]["network_resources"][0]})
    data["containers"][0]["volumes"].append({"volume_id": "-3", "mountpoint": "/x/../data/"})
    data["kubernetes"].append({**data["kubernetes"][0], "workload_id": 7})
    first, second = f"{NETWORK}.network_resources", f"{DATA}.networks[1].network_resources"
    assert set(paths(refused(world, reservation))) >= {
        f"{DATA}.networks[1].name",
        f"{first}[2].node_id",
        f"{first}[2].iprange",
        f"{first}[2].wireguard_listen_port",
        f"{second}[0].wireguard_listen_port",
        f"{CONTAINER}.volumes[1].mountpoint",
        f"{DATA}.kubernetes[1].ipaddress",
    }


@pytest.mark.parametrize("field", ["environment", "secret_environment"])
def test_an_environment_is_one_that_a_program_can_have(world, field):
    reservation, path = order(world), f"{CONTAINER}.{field}"
    good = {"A": "x" * 16_384, "B": "é" * 8_192} if field == "environment" else {"A": "0a1b" * 4_096}
    bad = {"C": "é" * 8_192 + "x", "D": 1, "E": None, "F": {"x": "y"}, "": "x", "G=": "x", "H": "a\0b", "I\0": "x"}
    put(reservation, path, {**good, **bad})
    names = ("C", "D", "E", "F", "", "G=", "H", "I\\x00")
    assert paths(refused(world, reservation)) == [f"{path}.{name}" for name in names]
    assert refused(world, reservation)[1].message == "is of type int; the values of an environment are texts"
    put(reservation, path, {str(number): "" for number in range(257)})
    assert paths(refused(world, reservation)) == [path]
    at(reservation, path).popitem()
    assert world.call("reservation_register", reservation=reservation).id
    put(reservation, path, {"RED\x1b[31m": 1, "LONG" * 10_000: 1})
    first, second = paths(refused(world, reservation))
    assert first == f"{path}.RED\\x1b[31m"
    assert len(second) < 400


def test_a_workload_is_no_larger_than_what_its_node_has(new_world):
    for has, found in (
        ({}, []),
        ({"cru": 1, "mru": 1, "hru": 10}, []),
        ({"cru": 1, "mru": 1, "hru": 9, "sru": 99}, [f"{VOLUME}.size"]),
        ({"mru": 1, "hru": 10}, [f"{CONTAINER}.capacity.cpu"]),
        ({"cru": 1, "hru": 10}, [f"{CONTAINER}.capacity.memory"]),
    ):
        amounts = {"cru": 0, "mru": 0, "hru": 0, "sru": 0} | has  # as nodes send it before they know
        new_world.call("nodes_update_total_capacity", node_id=new_world.north.node_id, resource=amounts)
        if found:
            assert paths(refused(new_world, order(new_world))) == found
        else:
            assert new_world.register(order(new_world)[DATA]).id


@pytest.mark.parametrize("new_world", [{"unknown_nodes": "declared"}], indirect=True, ids=["declared"])
def test_a_declared_farmer_counts_if_the_operator_says_so(new_world):
    volume = {"workload_id": 1, "node_id": "unknown-node", "size": 1}
    for farmer, fragment in ((UNSET, "nobody could sign as its farmer"), (77, "threebot 77 is not in the phonebook")):
        data = new_world.order(volumes=[{**volume, "farmer_tid": farmer}])
        (problem,) = refused(new_world, {"customer_tid": 1, DATA: data})
        assert (problem.path, fragment in problem.message) == (f"{VOLUME}.farmer_tid", True)
    assert new_world.register(new_world.every_kind()).id, "the directory knows these nodes"
    one = new_world.bring("pay", new_world.order(volumes=[{**volume, "farmer_tid": new_world.grace.tid}]))
    assert new_world.sign(one, "farmer", new_world.grace).next_action == "deploy"


@pytest.mark.parametrize(
    ("new_world", "path"),
    [
        ({"maximum_workloads": 4}, DATA),
        ({"maximum_signers": 2}, f"{PROVISION}.signers"),
        ({"maximum_duration": 3599}, f"{DATA}.expiration_reservation"),
        ({"maximum_document_bytes": 1000}, ""),
        ({"maximum_workloads": 5, "maximum_signers": 3, "maximum_duration": 3600}, None),
    ],
    indirect=["new_world"],
    ids=["workloads", "signers", "duration", "bytes", "enough"],
)
def test_the_limits_are_the_operators(new_world, path):
    if path is None:
        assert new_world.register(order(new_world)["data_reservation"]).id
    else:
        assert path in paths(refused(new_world, order(new_world)))


# What other reservations have


def in_network(world, machine, address, name):
    """Data of one container in a network of another reservation."""
    container = {**world.every_kind()["containers"][0], "workload_id": 1, "node_id": machine.node_id, "volumes": []}
    container["network_connection"] = [{"network_id": name, "ipaddress": address}]
    return world.order(volumes=[], containers=[container])


def test_a_container_can_be_in_a_network_of_another_reservation(new_world):
    name = new_world.register(new_world.every_kind()).data_reservation.networks[0].name
    assert new_world.register(in_network(new_world, new_world.north, "10.1.1.11", name)).id
    for machine, address, field in (
        (new_world.north, "10.1.1.10", "ipaddress"),
        (new_world.north, "10.1.1.11", "ipaddress"),
        (new_world.north, "10.1.2.11", "ipaddress"),
        (new_world.north, "10.1.1.1", "ipaddress"),
        (new_world.named, "10.1.1.12", "network_id"),
    ):
        reservation = {"customer_tid": 1, DATA: in_network(new_world, machine, address, name)}
        assert paths(refused(new_world, reservation)) == [f"{CONNECTION}.{field}"]
    assert new_world.register(in_network(new_world, new_world.south, "10.1.2.11", name)).id
    assert new_world.register(new_world.every_kind()).id, "addresses in a reservation's own network are its own"


def test_a_network_that_the_customer_does_not_have_is_refused(new_world):
    order = new_world.every_kind()
    name = order["networks"][0]["name"]

    def found(customer, name=name, address="10.1.1.11"):
        data = in_network(new_world, new_world.north, address, name)
        return paths(refused(new_world, {"customer_tid": customer.tid, DATA: data}))

    missing = [f"{CONNECTION}.network_id"]
    assert found(new_world.alice) == missing
    one = new_world.register(order)
    assert found(new_world.alice, name.upper()) == found(new_world.bob) == missing
    assert found(new_world.alice, address="10.1.2.11") == [f"{CONNECTION}.ipaddress"]
    new_world.sign(one, "delete", new_world.bob, new_world.carol)
    assert found(new_world.alice) == missing
    new_world.register(order)
    pass_time(new_world, 1000)
    assert found(new_world.alice) == missing


def test_a_volume_of_another_reservation_can_be_mounted(new_world):
    """While it is there, by its customer, on its node."""

    def mounting(volume_id, customer=new_world.alice):
        data = new_world.every_kind()
        data["containers"][0]["volumes"] = [{"volume_id": volume_id, "mountpoint": "/old"}]
        return {"customer_tid": customer.tid, DATA: data}

    one, damaged, over = new_world.bring("deploy"), new_world.bring("deploy"), new_world.bring("delete")
    new_world.spoil(damaged)
    mounted = new_world.call("reservation_register", reservation=mounting(f"{one.id}-1"))
    content = new_world.call("workload_get", gwid=f"{mounted.id}-2").content
    assert [each["volume_id"] for each in content["volumes"]] == [f"{one.id}-1"]
    elsewhere = mounting(f"{one.id}-1")
    put(elsewhere, f"{CONTAINER}.node_id", new_world.south.node_id)
    put(elsewhere, f"{CONNECTION}.ipaddress", "10.1.2.12")
    wrong = [elsewhere, mounting(f"{one.id}-1", new_world.bob)]
    wrong += [mounting(volume_id) for volume_id in ("99-1", f"{one.id}-9", f"{damaged.id}-1", f"{over.id}-1")]
    for reservation in wrong:
        assert paths(refused(new_world, reservation)) == [f"{MOUNT}.volume_id"]
    pass_time(new_world, 3600)
    assert paths(refused(new_world, mounting(f"{one.id}-1"))) == [f"{MOUNT}.volume_id"]


def test_a_volume_and_its_container_are_on_one_node(world):
    reservation = order(world)
    put(reservation, f"{VOLUME}.node_id", world.south.node_id)
    assert paths(refused(world, reservation)) == [f"{MOUNT}.volume_id"]


# The json text


def spelled(data):
    """Data as a client of another language writes it: no spaces, its own order, null for empty lists."""
    return json.dumps({**data, "kubernetes": None}, separators=(",", ":"), sort_keys=True)


def signed(world, text):
    """The customer's plain signature over a text."""
    return str(sign(world.alice.key, "customer", json=text, form="plain"))


def test_json_and_data_are_made_of_each_other(world):
    data = world.order()
    written, text = world.register(data), spelled(data)
    assert written.json == json.dumps(to_dict(written.data_reservation), ensure_ascii=False)
    first, second = world.register({"containers": []}, json=text), world.register(data, json=text)
    assert first.json == second.json == text
    assert first.data_reservation == second.data_reservation == written.data_reservation


@pytest.mark.parametrize(
    "text",
    ["no json", "[]", "{", " {}", '{"a":' * 50_000, '{"a":NaN}', '{"a":-Infinity}', '{"a":{"b":1,"b":1}}'],
    ids=range(8),
)
def test_a_json_text_that_can_be_read_in_no_way_or_in_two_is_refused(world, text):
    gc.disable()  # or the finalizers of earlier tests can run where the parser has reached the recursion limit
    try:
        assert paths(refused(world, {"customer_tid": 1, "json": text})) == ["json"]
        reservation = {"customer_tid": 1, "json": text, DATA: {"extra": 1}}
        assert paths(refused(world, reservation)) == ["json", f"{DATA}.extra"]
    finally:
        gc.enable()


def test_a_json_text_that_says_something_else_is_refused(world):
    data = world.order(expiration_provisioning=NOW - 1)
    reservation = {"customer_tid": 77, DATA: data, "json": json.dumps({**data, "description": "x"})}
    found = ["customer_tid", f"{DATA}.description", f"{DATA}.expiration_provisioning"]
    assert sorted(paths(refused(world, reservation))) == found
    reservation = {"customer_tid": 1, "json": '{"volumes":[{"size":"big"}]}'}
    assert paths(refused(world, reservation)) == ["json.volumes[0].size"]


def test_a_json_text_has_dates_in_any_form_that_is_absolute(world):
    """A signature over one that counts from now would be valid for ever."""
    for when in ("+4h", "+ 30 d", "-1m", "12/24", "12/24 10:30"):
        data = world.order(expiration_reservation=when)
        text = json.dumps(data)
        for beside in ({}, {"customer_signature": signed(world, text)}, {DATA: data}):
            assert paths(refused(world, {"customer_tid": 1, "json": text, **beside})) == ["json.expiration_reservation"]
    for when in (str(NOW + 3600), "2027-01-15T09:00:00Z", "2027/1/15 9:00"):
        text = json.dumps(world.order(expiration_reservation=when))
        assert world.register({"zdbs": []}, json=text).data_reservation.expiration_reservation == NOW + 3600


@pytest.mark.parametrize(
    ("path", "name"),
    [
        (DATA, "currencies"),
        (CONTAINER, "logs"),
        (f"{CONTAINER}.capacity", "disk_type"),
        (RESOURCE, "peer.list[0]"),
        (MACHINE, "read only"),
    ],
)
def test_an_unknown_field_is_ignored_only_if_it_is_signed(world, path, name):
    """Real clients send some; in the data alone it is a typo."""
    reservation = order(world)
    plain = json.dumps(reservation[DATA])
    at(reservation, path)[name] = [{"type": "redis"}, None]
    text = json.dumps(reservation[DATA])
    stored = world.call("reservation_register", reservation={**reservation, "json": text})
    assert stored.json == text
    assert stored.data_reservation == world.register({"zdbs": []}, json=plain).data_reservation
    for unsigned in ("", plain):
        assert paths(refused(world, {**reservation, "json": unsigned})) == [f"{path}.{name}"]


def test_a_private_key_is_refused_in_a_field_that_only_the_signed_text_has(world):
    data = world.order(note=PRIVATE_KEY)
    problems = refused(world, {"customer_tid": world.alice.tid, "json": json.dumps(data)})
    assert [(each.path, each.message[:17]) for each in problems] == [("json", "has a private key")]


def test_signed_extras_hide_no_other_error(world):
    """However many there are."""
    volume = {"node_id": world.north.node_id, "size": 1, "extra": 1}
    data = world.order(volumes=[{**volume, "workload_id": path} for path in range(1, 61)], extra=1)
    text = json.dumps(data)
    assert world.register(data, json=text).json == text
    data["volumes"][7]["type"] = "tape"
    reservation = {"customer_tid": 1, DATA: data, "json": text, "typo": 1}
    assert sorted(paths(refused(world, reservation))) == [f"{DATA}.volumes[7].type", "typo"]


# Signatures and repeats


def test_what_is_the_servers_is_ignored_where_it_is_sent(new_world):
    entry = {"tid": 2, "signature": "ab" * 64, "epoch": 1}
    sent = {"id": 7, "epoch": 1, "next_action": "deploy", "signatures_farmer": [entry], "results": [{"state": "ok"}]}
    reservation = new_world.register(**sent)
    assert (reservation.id, reservation.epoch, reservation.next_action) == (1, NOW, "create")
    assert (reservation.signatures_farmer, reservation.results) == ([], [])
    assert new_world.get(reservation).reservation == reservation
    assert new_world.call("reservation_register", reservation=reservation).id == 2, "an object is taken as what it says"


def test_ids_rise_and_epochs_never_fall(new_world):
    first = new_world.register()
    new_world.clock.now -= 100
    second = new_world.register()
    assert (first.id, first.epoch, second.id, second.epoch) == (1, NOW, 2, NOW)


def test_a_signed_registration_goes_on_at_once_and_is_made_once(new_world):
    """The same signature returns the same reservation, also when it could not be registered any more."""
    data = new_world.order()
    text = spelled(data)
    fields = {"json": text, "customer_signature": signed(new_world, text)}
    first = new_world.register(data, **fields)
    assert first.next_action == "sign"
    assert new_world.register(data, **fields) == first
    assert new_world.register(data, json=text, customer_signature=signed(new_world, text).upper()) == first
    pass_time(new_world, 1000)
    again = new_world.register(data, **fields)
    assert (again.id, again.next_action) == (first.id, "invalid")
    changed = {"customer_tid": 1, DATA: {**data, "description": "another"}, **fields}
    assert f"{DATA}.description" in paths(refused(new_world, changed))


def test_workloads_of_an_unknown_kind_are_refused_even_if_they_are_signed(new_world):
    """Other unknown fields of signed orders are ignored, and so are empty lists, which existing clients send."""
    order = new_world.order(
        subdomains=[], currencies=["TFT"], reverse_proxies=[{"workload_id": 9, "domain": "shop.example"}]
    )
    assert paths(refused(new_world, {"customer_tid": new_world.alice.tid, "json": json.dumps(order)})) == [
        "json.reverse_proxies"
    ]
    assert new_world.register_signed({**order, "reverse_proxies": []}).next_action == "sign"


def test_a_key_makes_one_reservation_however_often_it_is_sent(new_world):
    """Also where the client counts the expirations from now, and when they have passed for the first."""
    order = new_world.order()
    first = new_world.register(order, idempotency_key="order-7")
    new_world.clock.now += 3 * 86_400
    later = dict.fromkeys(("expiration_provisioning", "expiration_reservation"), new_world.clock.now + 600)
    assert new_world.register({**order, **later}, idempotency_key="order-7").id == first.id
    assert new_world.register(order | later, idempotency_key="order-8").id == first.id + 1


def test_each_customer_has_keys_of_their_own(new_world):
    """And what a guest registers for somebody does not use up a key of theirs."""
    key = {"idempotency_key": "order-1"}

    def register(person, caller):
        reservation = {"customer_tid": person.tid, DATA: new_world.order()}
        return new_world.call("reservation_register", caller=caller, reservation=reservation, **key).id

    first = register(new_world.alice, GUEST)
    assert [register(person, user(person)) for person in (new_world.alice, new_world.bob)] == [first + 1, first + 2]
    again = new_world.refused(
        "reservation_register",
        caller=user(new_world.bob),
        **key,
        reservation={"customer_tid": new_world.bob.tid, DATA: new_world.order()},
    )
    assert (again.kind, again.path) == ("conflict", "idempotency_key")


def test_keys_that_customers_shared_before_an_upgrade_still_count_for_the_first_of_them(new_world):
    """They were stored without a customer."""
    order = new_world.order()
    first = new_world.register(order, idempotency_key="order-1")

    def share(store):
        ((key, use),) = store.documents("registration_keys")
        store.delete_document("registration_keys", key)
        store.put_document("registration_keys", "order-1", use)

    new_world.manager.store.write(share)
    assert new_world.register(order, idempotency_key="order-1").id == first.id
    others = new_world.register(order, idempotency_key="order-1", customer_tid=new_world.bob.tid)
    assert (others.id, others.customer_tid) == (first.id + 1, new_world.bob.tid)


def test_a_dry_run_checks_everything_and_stores_nothing(new_world):
    """It returns the reservation as it would be, or the one that the same key made before."""
    order, before = new_world.order(), new_world.content()
    request = {"reservation": {"customer_tid": new_world.alice.tid, DATA: order}, "dry_run": True}
    preview = new_world.call("reservation_register", **request, idempotency_key="order-7")
    assert (preview.next_action, preview.data_reservation.volumes[0].size) == ("create", order["volumes"][0]["size"])
    assert ("id" in to_dict(preview), new_world.content()) == (False, before)
    with pytest.raises(InputError) as refused:
        new_world.call(
            "reservation_register", reservation={"customer_tid": new_world.alice.tid, DATA: {}}, dry_run=True
        )
    assert f"{DATA}.expiration_reservation" in [each.path for each in refused.value.errors]
    first = new_world.register(order, idempotency_key="order-7")
    assert new_world.call("reservation_register", **request, idempotency_key="order-7") == first
    assert new_world.call("reservation_register", **request).id is msgspec.UNSET


def test_a_key_is_known_after_a_restart(tmp_path):
    own = World(path=str(tmp_path))
    order = own.order()
    first = own.register(order, idempotency_key="order-7")
    own.manager.stop()
    with workloadmanager.start(tmp_path, clock=own.clock) as again:
        reservation = {"customer_tid": own.alice.tid, "data_reservation": order}
        assert again.reservation_register(reservation=reservation, idempotency_key="order-7").id == first.id


def test_a_key_is_forgotten_after_thirty_days(new_world):
    for number in range(150):
        new_world.register(new_world.order(), idempotency_key=f"order-{number}")
    new_world.clock.now += 32 * 86_400
    made = [new_world.register(new_world.order(), idempotency_key=f"order-{number}").id for number in (149, 120, 3)]
    assert made == [151, 152, 153]


def test_a_key_is_short_and_counts_for_one_reservation_of_who_can_sign(new_world):
    order = new_world.order()
    new_world.register(order, idempotency_key="order-7")
    sent = {"reservation": {"customer_tid": new_world.alice.tid, DATA: new_world.order()}, "idempotency_key": "order-7"}
    other = new_world.refused("reservation_register", **sent)
    assert (other.kind, other.path) == ("conflict", "idempotency_key")
    for key in ("k" * 65, "zwölf", "two\nlines"):
        wrong = new_world.refused("reservation_register", **{**sent, "idempotency_key": key})
        assert (wrong.kind, wrong.path) == ("input", "idempotency_key")
    forged = {"customer_tid": new_world.alice.tid, "json": json.dumps(order), "customer_signature": "00" * 64}
    sent["reservation"] = forged
    assert new_world.refused("reservation_register", caller=user(new_world.mallory), **sent).kind == "permission"


@pytest.mark.parametrize(
    "new_world", [{}, {"unbound_signatures": "refuse"}], indirect=True, ids=["single-use", "refuse"]
)
def test_a_signature_that_does_not_verify_is_refused_after_all_errors(new_world):
    """Where plain ones are refused, the error says what to do."""
    data, before = new_world.order(), new_world.content()
    text = spelled(data)
    is_strict = bool(new_world.settings)
    signatures = [signed(new_world, text)] if is_strict else ["x", "ab" * 64, signed(new_world, text + " ")]
    for signature in signatures:
        with pytest.raises(PermissionDenied) as caught:
            new_world.register(data, json=text, customer_signature=signature)
        assert caught.value.path == "customer_signature"
        assert ("sign_customer" in caught.value.message) is is_strict
        assert new_world.content() == before
        wrong = {"customer_tid": 1, "customer_signature": signature, DATA: new_world.order(volumes=[])}
        assert paths(refused(new_world, wrong)) == [DATA]
        assert paths(refused(new_world, {**wrong, "customer_tid": 77})) == ["customer_tid", DATA]


def test_a_signature_that_was_used_for_something_else_cannot_register(world):
    """The customer signed for provision with the same bytes."""
    one = world.register(world.order(signing_request_provision={"signers": [world.alice.tid], "quorum_min": 1}))
    signature = world.alice.sign(one, "provision", "plain")
    world.call("sign_provision", reservation_id=one.id, tid=world.alice.tid, signature=signature)
    with pytest.raises(Conflict, match="bound") as caught:
        world.register({"zdbs": []}, json=one.json, customer_signature=signature)
    assert caught.value.path == "customer_signature"


def test_metadata_is_kept_beside_the_reservation(world):
    """The customer's own notes, as real clients send them: for the parties alone, and returned with the history."""
    noted, plain = world.register(metadata="my shop: äöü"), world.register(metadata=None)
    assert world.register(metadata="x" * 2**20).id

    def kept(reservation, caller=HOST):
        reply = world.call("reservation_get", caller=caller, reservation_id=reservation.id, history=True)
        return str(reply.metadata)

    assert (kept(noted), kept(noted, user(world.alice))) == ("my shop: äöü",) * 2
    assert (kept(noted, user(world.mallory)), kept(plain)) == ("", "")
    for wrong in (5, {"a": "b"}, "\ud800", "x" * 2**20 + "x"):
        assert paths(refused(world, {**order(world), "metadata": wrong})) == ["metadata"]
