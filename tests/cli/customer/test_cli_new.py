"""``workloadmanager reservation new``: a file that can be registered as it is."""

import base64
import json
import re
import shutil
import time
from ipaddress import ip_address, ip_network

import pytest
from nacl.public import PrivateKey

import workloadmanager
from workloadmanager.signing import Key, unseal

PUBLIC, SIX, HOME, OFFICE = (Key(bytes([number]) * 32) for number in range(21, 25))
"""Nodes: with both kinds of public addresses, with IPv6 alone, and two behind routers."""
FLIST = "https://hub.example/redis.flist"
SSH_KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIIYJtwHlfhOGM5v5Sl7NYpJ5pSKvcTxh4Yz3mXUcXzrM alice@laptop"


@pytest.fixture(scope="module")
def stores(stores, tmp_path_factory):
    """The stores, where four nodes more are on farm 1, which have names."""
    interfaces = {
        PUBLIC: {"master": "eth0", "ipv4": "192.0.2.11/24", "ipv6": "2001:db8::11/64"},
        SIX: {"master": "eth0", "ipv6": "2001:db8::22/64"},
    }
    folder = tmp_path_factory.mktemp("nodes")
    shutil.copytree(stores / "grid", folder / "grid")
    with workloadmanager.start(path=folder / "grid") as manager:
        for name, key in {"public": PUBLIC, "six": SIX, "home": HOME, "office": OFFICE}.items():
            manager.directory.add_node(node_id=key.node_id, farm_id=1, name=name)
            if key in interfaces:
                manager.nodes_set_public_iface(node_id=key.node_id, public=interfaces[key])
    shutil.copytree(folder / "grid", folder / "deployed")
    return folder


@pytest.fixture
def nodes(asked):
    """A folder with a key for machines, from which commands ask a server that knows these nodes."""
    (asked / "id.pub").write_text(f"{SSH_KEY}\n")
    return asked


@pytest.fixture
def new(cli):
    """Return what a new reservation of alice asks for, as plain data."""

    def make(*options):
        finished = cli("reservation", "new", "-", "--customer", "alice", "--yes", "--json", *options)
        assert finished.status == 0, finished.err
        return finished.document

    return make


def way(resources, sender, address):
    """Yield the nodes that a packet passes, as WireGuard sends it: to the peer that is allowed the address."""
    here = resources[sender]
    while ip_address(address) not in ip_network(here["iprange"]):
        (peer,) = (
            peer
            for peer in here["peers"]
            if any(ip_address(address) in ip_network(each) for each in peer["allowed_iprange"])
        )
        there = next(each for each in resources.values() if each["wireguard_public_key"] == peer["public_key"])
        back = next(each for each in there["peers"] if each["public_key"] == here["wireguard_public_key"])
        assert peer["endpoint"] or back["endpoint"], "neither can call the other"
        yield there["node_id"]
        here = there


@pytest.mark.usefixtures("nodes")
def test_every_node_of_a_network_reaches_every_other(new):
    """Also two behind routers, which can only call, and one that IPv4 does not reach."""
    options = [text for name in ("home", "six", "office", "public") for text in ("--node", name)]
    (network,) = new("--kubernetes", "4", "--ssh-key", "id.pub", *options)["networks"]
    resources = {each["node_id"]: each for each in network["network_resources"]}
    hops = {
        (sender, receiver): len(list(way(resources, sender, resources[receiver]["iprange"].replace(".0/24", ".2"))))
        for sender in resources
        for receiver in resources
    }
    assert hops["home", "office"] == hops["home", "six"] == 2
    assert hops["home", "public"] == hops["six", "public"] == 1
    assert len(hops) == 16


@pytest.mark.usefixtures("nodes")
def test_only_the_node_gets_its_private_key(new):
    """It is sealed as the text that WireGuard reads, and belongs to the public half that the peers have."""
    (network,) = new("--container", FLIST, "--node", "home")["networks"]
    (resource,) = network["network_resources"]
    private = base64.b64decode(unseal(HOME, resource["wireguard_private_key_encrypted"]))
    assert base64.b64encode(bytes(PrivateKey(private).public_key)).decode() == resource["wireguard_public_key"]


@pytest.mark.usefixtures("grid")
def test_a_port_is_taken_that_the_node_does_not_use(new, served, monkeypatch):
    """The node said which ones it uses; of the others any will do, here the lowest."""
    monkeypatch.setattr("secrets.choice", min)
    served.nodes_publish_wg_ports(node_id=HOME.node_id, ports=[*range(2000, 2999)])
    (network,) = new("--container", FLIST, "--node", "home")["networks"]
    assert network["network_resources"][0]["wireguard_listen_port"] == 2999


@pytest.mark.usefixtures("grid")
def test_a_network_stays_apart_from_the_others_of_its_customer(new, served):
    """Its range overlaps none, and its name is a new one: on a node, a name means one network of a customer."""
    asked = new("--container", FLIST, "--node", "home")
    (network,) = asked["networks"]
    network["iprange"] = "10.0.0.0/8"
    data = {
        "networks": [{**network, "workload_id": 1}],
        "expiration_provisioning": "+1h",
        "expiration_reservation": "+1d",
    }
    network["network_resources"][0]["node_id"] = HOME.node_id
    served.reservation_register(reservation={"customer_tid": 1, "data_reservation": data})
    (second,) = new("--container", FLIST, "--node", "home")["networks"]
    assert (second["name"], second["iprange"].partition(".")[0]) == ("network-2", "172")


@pytest.mark.usefixtures("nodes")
def test_a_cluster_has_a_master_that_the_others_join(new):
    machines = new("--kubernetes", "3", "--ssh-key", "id.pub", "--node", "home", "--node", "public")["kubernetes"]
    master, *workers = machines
    assert [master["master_ips"], *(each["master_ips"] for each in workers)] == [[], *[[master["ipaddress"]]] * 2]
    assert len({each["ipaddress"] for each in machines}) == 3
    opened = {unseal(key, each["cluster_secret"]) for key, each in zip((HOME, PUBLIC, HOME), machines, strict=True)}
    assert len(opened) == 1
    assert {tuple(each["ssh_keys"]) for each in machines} == {(SSH_KEY,)}


@pytest.mark.usefixtures("nodes")
def test_each_container_gets_its_own_volumes_and_secrets(new, monkeypatch):
    monkeypatch.setenv("ADMIN", "hunter2")
    options = ("--container", FLIST, "--container", FLIST, "--volume", "10GiB:/data", "--env", "A=b=c")
    asked = new(*options, "--secret", "ADMIN", "--node", "home", "--node", "public", "--memory", "512MiB")
    first, second = asked["containers"]
    assert [each["volumes"] for each in (first, second)] == [
        [{"volume_id": f"-{number}", "mountpoint": "/data"}] for number in (1, 2)
    ]
    assert [(each["workload_id"], each["node_id"], each["size"]) for each in asked["volumes"]] == [
        (1, "home", "10 GiB"),
        (2, "public", "10 GiB"),
    ]
    assert (first["environment"], first["capacity"]) == ({"A": "b=c"}, {"cpu": 1, "memory": "512 MiB"})
    assert [
        unseal(HOME, first["secret_environment"]["ADMIN"]),
        unseal(PUBLIC, second["secret_environment"]["ADMIN"]),
    ] == ["hunter2"] * 2


def configuration(file):
    """The blocks of a configuration for wg-quick, each with its settings by name."""
    blocks = [block.splitlines()[1:] for block in file.read_text().split("\n\n")]
    return [dict(line.split(" = ") for line in lines if line) for lines in blocks]


def public_half(private_key):
    return base64.b64encode(bytes(PrivateKey(base64.b64decode(private_key)).public_key)).decode()


def order_on(cli, folder, *nodes, options=()):
    """Write an order for a container on each of these nodes; return its network by node, and what was printed."""
    node_options = [text for name in nodes for text in ("--container", FLIST, "--node", name)]
    finished = cli("reservation", "new", "shop.json", "--customer", "alice", "--yes", *node_options, *options)
    assert finished.status == 0, finished.err
    (network,) = json.loads((folder / "shop.json").read_text())["networks"]
    return {each["node_id"]: each for each in network["network_resources"]}, finished.out


def test_the_customers_own_computer_is_in_the_network(cli, nodes):
    """Nobody has to ask for it. Its key is kept with the others, and nodes that it cannot reach are behind the hub."""
    resources, out = order_on(cli, nodes, "home", "public")
    file = nodes / "keys" / "shop.conf"
    assert f"sudo wg-quick up {file}" in out
    assert file.stat().st_mode & 0o777 == 0o600
    assert "shop" not in cli("key", "list").out
    own, peer = configuration(file)
    assert (peer["PublicKey"], peer["Endpoint"]) == (
        resources["public"]["wireguard_public_key"],
        f"192.0.2.11:{resources['public']['wireguard_listen_port']}",
    )
    assert {resources["public"]["iprange"], resources["home"]["iprange"]} < set(peer["AllowedIPs"].split(", "))
    (known,) = (each for each in resources["public"]["peers"] if each["public_key"] == public_half(own["PrivateKey"]))
    assert (known["endpoint"], set(known["allowed_iprange"])) == ("", set(own["Address"].split(", ")))
    (hub,) = resources["home"]["peers"]
    assert set(known["allowed_iprange"]) < set(hub["allowed_iprange"])


@pytest.mark.usefixtures("grid")
def test_the_customers_computer_connects_to_each_node_that_it_can_reach(cli, folder, served):
    """In a local network, or on one machine, these are all nodes; where some are known everywhere, only those."""
    for key, address in {HOME: "192.168.1.5", OFFICE: "127.0.0.1"}.items():
        served.nodes_add(node={"node_id": key.node_id, "farm_id": 1, "address": address})
    resources, _ = order_on(cli, folder, "home", "office")
    _, *peers = configuration(folder / "keys" / "shop.conf")
    assert {peer["Endpoint"].partition(":")[0] for peer in peers} == {"192.168.1.5", "127.0.0.1"}
    allowed = [text for peer in peers for text in peer["AllowedIPs"].split(", ")]
    assert len(allowed) == len(set(allowed)) == 4
    assert all(len(each["peers"]) == 2 for each in resources.values())
    (folder / "shop.json").unlink()
    served.nodes_add(node={"node_id": OFFICE.node_id, "farm_id": 1, "address": "office.example.org"})
    resources, out = order_on(cli, folder, "home", "office")
    _, peer = configuration(folder / "keys" / "shop-2.conf")
    assert peer["Endpoint"].startswith("office.example.org:")
    assert "shop-2.conf" in out, "the first file is not overwritten"


def test_the_customers_computer_reaches_every_node_and_back(cli, nodes):
    """Also nodes behind routers, and one that IPv4 does not reach: through the hub, as the other nodes do."""
    resources, _ = order_on(cli, nodes, "home", "six", "office", "public")
    own, *peers = configuration(nodes / "keys" / "shop.conf")
    laptop = {
        "node_id": "laptop",
        "iprange": own["Address"].split(", ")[1],
        "wireguard_public_key": public_half(own["PrivateKey"]),
        "peers": [
            {"public_key": peer["PublicKey"], "allowed_iprange": peer["AllowedIPs"].split(", "), "endpoint": "x"}
            for peer in peers
        ],
    }
    everybody = {"laptop": laptop, **resources}
    for name, resource in resources.items():
        there = list(way(everybody, "laptop", resource["iprange"].replace(".0/24", ".2")))
        back = list(way(everybody, name, laptop["iprange"].partition("/")[0]))
        assert (there[-1], back[-1]) == (name, "laptop")
        assert len(there) == len(back) == (1 if name == "public" else 2)


def test_the_computer_stays_out_if_the_customer_or_the_nodes_say_so(cli, nodes):
    resources, out = order_on(cli, nodes, "public", options=["--no-access"])
    assert (resources["public"]["peers"], "wg-quick" in out) == ([], False)
    (nodes / "shop.json").unlink()
    resources, out = order_on(cli, nodes, "home")
    assert (resources["home"]["peers"], "Your own computer is not in the network" in out) == ([], True)
    assert list((nodes / "keys").glob("*.conf")) == []


def test_ordering_needs_no_folder_for_keys(cli, nodes, monkeypatch):
    """As in a script that only writes orders. The computer then stays out of the network."""
    (nodes / "file").touch()
    monkeypatch.setenv("WORKLOADMANAGER_KEYS", str(nodes / "file" / "keys"))
    resources, out = order_on(cli, nodes, "public")
    assert (resources["public"]["peers"], "as its key cannot be kept: " in out) == ([], True)


def test_the_file_for_the_computer_can_be_put_anywhere(cli, nodes):
    _, out = order_on(cli, nodes, "public", options=["--access", "laptop.conf"])
    assert f"sudo wg-quick up {nodes / 'laptop.conf'}" in out
    assert list((nodes / "keys").glob("*.conf")) == []


@pytest.mark.parametrize(
    ("file", "named"),
    [("über den Wolken", "ber-den-Wolken"), ("a-very-long-name-of-a-shop", "a-very-long-nam"), ("lo", "lo-2")],
)
def test_wg_quick_takes_the_name_of_the_file(cli, nodes, file, named):
    """It is the name of a network interface, too."""
    assert cli("reservation", "new", f"{file}.yaml", "--customer", "alice", "--yes", "--node", "public").status == 0
    assert [path.name for path in (nodes / "keys").glob("*.conf")] == [f"{named}.conf"]


def test_a_computer_that_can_call_no_node_is_refused(cli, nodes):
    options = ("--customer", "alice", "--yes", "--node", "home", "--access", "laptop.conf")
    finished = cli("reservation", "new", "shop.yaml", *options)
    assert (finished.status, "none of its nodes has a public address" in finished.err) == (1, True)
    assert not list(nodes.glob("shop*")) + list(nodes.glob("laptop*"))


@pytest.mark.parametrize("ending", ["yaml", "toml", "json"])
def test_a_new_file_is_registered_as_it_is(cli, nodes, ending):
    """With everything that can be in it, whatever its format; a person finds names in it, and no ids."""
    options = ["--container", FLIST, "--env", "LANG=C: # ja, nein\nüber", "--volume", "10GiB:/data", "--volume", "1TiB"]
    options += ["--zdb", "5GiB", "--kubernetes", "2", "--ssh-key", "id.pub", "--for", "2 weeks"]
    node_options = [text for name in ("home", "six", "public") for text in ("--node", name)]
    made = cli("reservation", "new", f"shop.{ending}", "--customer", "alice", *options, *node_options)
    assert made.out.splitlines()[-1] == f"Next: workloadmanager reservation register shop.{ending} --sign-with alice"
    text = (nodes / f"shop.{ending}").read_text()
    assert ("alice" in text, HOME.node_id in text) == (True, False)
    registered = cli("reservation", "register", f"shop.{ending}", "--sign-with", "alice", "--json")
    assert registered.status == 0, registered.err
    data = registered.document["data_reservation"]
    assert {name: len(found) for name, found in data.items() if isinstance(found, list)} == {
        "containers": 1,
        "volumes": 2,
        "zdbs": 1,
        "networks": 1,
        "kubernetes": 2,
    }
    assert data["containers"][0]["environment"] == {"LANG": "C: # ja, nein\nüber"}
    assert data["expiration_reservation"] - registered.document["epoch"] in range(14 * 86400 - 60, 14 * 86400 + 1)


@pytest.mark.process
def test_a_person_is_asked_for_what_is_missing(on_a_terminal, grid):
    answers = [
        ("Customer [alice]", ""),
        ("Image to run", "my redis"),
        ("examples: nginx:1.27", FLIST),
        ("Duration [30 days]", "for ever"),
        ("Duration [30 days]", "2 weeks"),
    ]
    status, seen = on_a_terminal("reservation", "new", "shop.yaml", answers=answers)
    text = (grid / "shop.yaml").read_text()
    assert (status, "--sign-with alice" in seen) == (0, True)
    assert all(each in text for each in ("customer_tid: alice", "expiration_reservation: 2 weeks", f"flist: {FLIST}"))


@pytest.mark.process
@pytest.mark.usefixtures("grid")
def test_who_is_logged_in_at_a_server_orders(cli, serve):
    login = ("--connect", serve("--closed").address, "--role", "user:2", "--login", "bob")
    asked = cli("reservation", "new", "-", "--yes", "--json", "--node", "home", *login).document
    assert (asked["customer_tid"], asked["containers"][0]["node_id"]) == ("bob", "home")


@pytest.mark.process
def test_who_breaks_off_leaves_no_file(on_a_terminal, nodes):
    status, _ = on_a_terminal("reservation", "new", "shop.yaml", answers=[("Customer", "\x03")])
    assert (status, list(nodes.glob("shop*"))) == (130, [])


@pytest.mark.usefixtures("nodes")
def test_without_a_terminal_all_missing_options_are_named(cli):
    finished = cli("reservation", "new", "shop.yaml")
    assert "give --customer, --container, --for, or use --yes" in finished.err


@pytest.mark.usefixtures("grid")
def test_nodes_are_found_by_what_is_free(new, served):
    for key, size in {HOME: 100, OFFICE: 200}.items():
        served.nodes_update_total_capacity(node_id=key.node_id, resource={"cru": 4, "mru": 8, "sru": size})
    assert {each["node_id"] for each in new("--volume", "90GiB", "--volume", "80GiB")["volumes"]} == {"office"}
    assert new("--container", FLIST, "--volume", "150GiB:/data")["containers"][0]["node_id"] == "office"
    spread = new("--volume", "150GiB", "--volume", "90GiB")["volumes"]
    assert [each["node_id"] for each in spread] == ["office", "home"]


IMAGES = {"kinds": ["container", "volume", "network"], "images": ["docker"]}
"""What a node offers that runs images."""


@pytest.mark.usefixtures("grid")
def test_the_node_is_one_that_offers_what_is_wanted(new, served):
    """The suggested image is one that the best node takes, and others are written out."""
    served.nodes_offer(node_id=OFFICE.node_id, **IMAGES)
    (container,) = new("--container", "nginx:1.27")["containers"]
    assert (container["node_id"], container["flist"]) == ("office", "docker://docker.io/library/nginx:1.27")
    assert new("--node", "office")["containers"][0]["flist"] == "docker://docker.io/library/nginx:stable"
    assert new("--node", "home")["containers"][0]["flist"].endswith(".flist")
    assert new("--container", FLIST)["containers"][0]["node_id"] != "office"


@pytest.mark.usefixtures("grid")
@pytest.mark.parametrize(
    ("options", "said"),
    [
        ("--node office --kubernetes 1 --ssh-key id.pub", "office does not offer kubernetes machines"),
        (f"--node office --container {FLIST}", "office does not offer flists"),
        ("--node new", "new is not approved by its farmer yet; name another one"),
        ("--country XX", "no node in XX is approved"),
    ],
)
def test_what_a_node_lacks_is_said_before_it_is_ordered(cli, folder, served, options, said):
    (folder / "id.pub").write_text(f"{SSH_KEY}\n")
    served.nodes_offer(node_id=OFFICE.node_id, **IMAGES)
    newcomer = Key(bytes([25]) * 32)
    with workloadmanager.connect(served.addresses[0], role=f"node:{newcomer.node_id}", key=newcomer) as node:
        node.nodes_add(node={"node_id": newcomer.node_id, "farm_id": 1, "location": {"country": "XX"}})
    served.nodes_edit(node_id=newcomer.node_id, name="new")
    finished = cli("reservation", "new", "shop.yaml", "--customer", "alice", "--yes", *options.split())
    assert (finished.status, said in finished.err) == (1, True), finished.err


@pytest.mark.usefixtures("grid")
@pytest.mark.parametrize("named", [(), ("--node", "home")])
def test_a_node_that_was_only_added_takes_an_image_with_a_warning(cli, named):
    made = cli("reservation", "new", "shop.yaml", "--customer", "alice", "--yes", "--container", "nginx", *named)
    assert (made.status, "has not said that it runs images" in made.out) == (0, True)
    assert cli("reservation", "register", "shop.yaml").status == 0


@pytest.mark.usefixtures("grid")
def test_a_node_that_reports_no_offer_gets_an_image_only_by_name(cli, new, served):
    """It is probably one of 2019, which would fail after the payment."""
    for node in served.directory.list_nodes():
        served.nodes_update_total_capacity(node_id=node.node_id, resource={"cru": 4, "mru": 8, "sru": 100})
    refused = cli("reservation", "new", "shop.yaml", "--customer", "alice", "--yes", "--container", "nginx")
    assert (refused.status, "without saying so, name it" in refused.err) == (1, True)
    assert new("--container", "nginx", "--node", "home")["containers"][0]["node_id"] == "home"


@pytest.mark.usefixtures("grid")
def test_what_fits_nowhere_is_said_with_the_numbers(cli, served):
    for node in served.directory.list_nodes():
        served.nodes_update_total_capacity(node_id=node.node_id, resource={"cru": 4, "mru": 8, "sru": 100})
    finished = cli("reservation", "new", "shop.yaml", "--customer", "alice", "--yes", "--memory", "9GiB")
    assert (finished.status, "9216 MiB" in finished.err, "8192 MiB" in finished.err) == (1, True, True)


def test_a_node_that_is_offline_for_half_an_hour_is_named_before_anybody_pays(cli, grid):
    """And only chosen if there is no other, however much capacity it has."""
    with workloadmanager.start(grid / "store", clock=lambda: time.time() - 30 * 60) as manager:
        manager.directory.add_node(node_id=HOME.node_id, farm_id=1, name="home")
        manager.nodes_update_total_capacity(node_id=HOME.node_id, resource={"cru": 8, "mru": 32, "sru": 500})
    options = ("--customer", "alice", "--yes", "--zdb", "1GiB")
    assert cli("workload", "list", "--node", "home").status == 0  # who looks at its work is not the node
    made = cli("reservation", "new", "shop.yaml", *options, "--node", "home")
    for finished in (made, *(cli("reservation", "register", "shop.yaml", *dry) for dry in (["--dry-run"], []))):
        assert re.search(r"home was last seen 3\d min", finished.out)
    assert "last seen" not in cli("reservation", "new", "other.yaml", *options).out
    with workloadmanager.start(grid / "store") as manager:
        manager.workloads_list(node_id=HOME.node_id)
    assert "last seen" not in cli("reservation", "register", "shop.yaml").out, "its last poll is stored"


def test_a_paused_node_is_not_chosen(cli, grid, served):
    nodes = {node.node_id: node.name or node.node_id for node in served.nodes_find().nodes}
    for node_id, name in nodes.items():
        assert f"Next: workloadmanager node resume {name}" in cli("node", "pause", name).out
        assert f"Next: workloadmanager node resume {name}" in cli("node", "show", node_id).out
    options = ("reservation", "new", "shop.yaml", "--customer", "alice", "--yes", "--zdb", "1GiB")
    assert "no node takes new reservations: farmers paused them" in cli(*options).err
    assert f"{name} takes no new reservations, as its farmer paused it" in cli(*options, "--node", name).err
    assert "nothing: paused" in cli("node", "list").out
    cli("node", "resume", name)
    assert cli(*options).status == 0
    assert name in (grid / "shop.yaml").read_text()


@pytest.mark.usefixtures("grid")
def test_what_a_node_without_a_key_cannot_read_is_left_out(cli, served):
    served.directory.add_node(node_id="node-1", farm_id=1)
    made = cli("reservation", "new", "shop.yaml", "--customer", "alice", "--yes", "--node", "node-1")
    assert "No key of node-1 is known" in made.out
    assert cli("reservation", "register", "shop.yaml").status == 0


@pytest.mark.parametrize(
    ("options", "said"),
    [
        ("shop.yaml --volume 10:/data", "--container"),
        ("shop.txt --yes", "name it shop.yaml"),
        ("keys --yes", "keys already exists"),
        ("shop.yaml --access old.conf", "old.conf already exists"),
        ("shop.yaml --access laptop.conf --no-access", "contradicts --no-access"),
        ("shop.yaml --access my-very-long-laptop.conf", "as in laptop.conf"),
        ("shop.yaml --container https://hub.docker.com/_/redis --secret NOT_ASKED", "--container: "),
        ("shop.yaml --memory 1", "--memory: "),
        ("shop.yaml --volume 10GiB:data", "10GiB:/data"),
        ("shop.yaml --volume 0GiB", "--volume: "),
        ("shop.yaml --zdb 2PiB", "1GiB to 1PiB"),
        ("shop.yaml --env NAME", "NAME=VALUE"),
        ("shop.yaml --env A=1 --env A=2", "--env: A is given twice"),
        ("shop.yaml --env A=1 --secret A", "--secret: A is given twice"),
        ("shop.yaml --env A\N{NO-BREAK SPACE}B=1", "it contains a space"),
        ("shop.yaml --zdb 1GiB --node home --node public --yes", "--node: names 2 nodes, but there is work for 1"),
        ("shop.yaml --secret NAME=hunter2", "and the secret in an environment variable"),
        ("shop.yaml --for ever --yes", '"30 days"'),
        ("shop.yaml --ssh-key id.pub --secret NOT_ASKED", "--ssh-key: "),
        ("shop.yaml --kubernetes 1 --ssh-key private", "use private.pub"),
        ("shop.yaml --kubernetes 1 --ssh-key keys/alice.key", "has no public key"),
        ("shop.yaml --volume 1GiB --access laptop.conf --yes", "--access: "),
        ("shop.yaml --yes --country XX", "there is no node"),
        ("shop.yaml --yes --node nowhere", "nowhere"),
        ("shop.yaml --yes --customer nobody", "nobody"),
    ],
)
def test_an_option_that_cannot_be_right_is_refused(cli, nodes, options, said):
    (nodes / "private").write_text("-----BEGIN OPENSSH PRIVATE KEY-----\n")
    (nodes / "old.conf").touch()
    finished = cli("reservation", "new", *options.split(" "))
    assert (finished.status, said in finished.err, "hunter2" in finished.err) == (1, True, False), finished.err
    assert list(nodes.glob("shop*")) == []


@pytest.mark.usefixtures("nodes")
def test_more_containers_than_a_node_has_addresses_are_refused(cli, new):
    options = ["--node", "home", "--no-access", *["--container", FLIST] * 253]
    assert new(*options)["containers"][-1]["network_connection"][0]["ipaddress"].endswith(".254")
    for more in (["--container", FLIST], ["--kubernetes", "1", "--ssh-key", "id.pub"]):
        refused = cli("reservation", "new", "-", "--customer", "alice", "--yes", *options, *more)
        assert refused.status == 1, refused.out[-1000:]
        assert f"no address left on node {HOME.node_id}; put some workloads on another node" in refused.err
        assert "253" in refused.err
