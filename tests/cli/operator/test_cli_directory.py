"""``workloadmanager user``, ``farm`` and ``node``: the phonebook and the directory."""

import re
import subprocess
import sys

import pytest

from workloadmanager import connect
from workloadmanager.schema import NOT_SET
from workloadmanager.signing import Key

from ..conftest import ALICE, BOB, NODE

KEY = Key(b"\x09" * 32)
KEY_OF_NODE = {"public_key_hex": KEY.public_key}


@pytest.mark.usefixtures("grid")
def test_people_farms_and_nodes_are_added(cli):
    assert "workloadmanager farm edit 1 --farmer TID" in cli("user", "remove", "farmer").err
    bert = cli("user", "add", "bert", "--public-key", KEY.public_key, "--tid", "70", "--json").document
    assert (bert["id"], bert["pubkey"]) == (70, KEY.public_key)
    assert cli("farm", "add", "blue", "--farmer", "BERT", "--json").document["threebot_id"] == 70
    carol = cli("key", "show", "carol", "--json").document
    added = cli("node", "add", "--key", "carol", "--farm", "2", "--json").document
    assert (added["node_id"], added["public_key_hex"]) == (carol["node_id"], carol["public_key"])
    added = cli("node", "add", "node-1", "--farm", "1", "--public-key", KEY.public_key, "--json").document
    assert (added["node_id"], added["public_key_hex"]) == ("node-1", KEY.public_key)
    assert [node["node_id"] for node in cli("node", "list", "--farm", "2", "--json").document["nodes"]] == [
        carol["node_id"]
    ]


@pytest.mark.usefixtures("asked")
def test_lists_are_tables(cli):
    assert [line.split()[:2] for line in cli("user", "list").out.splitlines()[:2]] == [["tid", "name"], ["1", "alice"]]
    assert [line.split() for line in cli("farm", "list").out.splitlines()] == [
        ["id", "name", "farmer"],
        ["1", "green", "farmer"],
    ]
    assert len(cli("node", "list").out.splitlines()) == 2


@pytest.mark.parametrize("who", ["2", "bob", "BOB"])
@pytest.mark.usefixtures("asked")
def test_a_user_is_shown_by_number_or_name(cli, who):
    assert cli("user", "show", who, "--json").document["name"] == "bob"


@pytest.mark.usefixtures("served")
def test_an_empty_list_says_how_to_begin(cli):
    for noun in ("user", "farm", "node", "reservation", "workload"):
        assert cli(noun, "list").out.count("workloadmanager ") == 1, noun
        assert cli(noun, "list", "--json").document == {f"{noun}s": []}
    assert "Next: workloadmanager up" in cli("reservation", "list", "--limit", "5").out
    assert "reservation new" not in cli("reservation", "list", "--state", "pay").out


@pytest.mark.usefixtures("deployed", "served")
@pytest.mark.parametrize(("fail", "status"), [([], "1 of 1 ok"), (["--fail", "volume"], "0 of 1 ok, 1 error")])
def test_a_simulated_node_reports_what_it_pretends(cli, fail, status):
    simulate = ("node", "simulate", "--farm", "green", "--key", "node", "--once")
    assert cli(*simulate, *fail).out.startswith("Node ")
    assert status in cli("reservation", "list").out
    cli("reservation", "delete", "1", "--yes")
    assert "deletes volume 1-1" in cli(*simulate).out
    assert "deleted" in cli("reservation", "list").out
    assert 'there is no farm "blue"' in cli("node", "simulate", "--farm", "blue").err


@pytest.mark.usefixtures("grid", "served")
def test_a_simulated_node_takes_everything(cli):
    """Also containers with public addresses. So there is nothing to say about its offer."""
    cli("node", "simulate", "--farm", "green", "--once")
    assert "takes" not in cli("node", "list").out
    (node,) = (each for each in cli("node", "list", "--json").document["nodes"] if each["total_resources"]["cru"])
    assert re.search("approved +yes", cli("node", "show", node["node_id"]).out), "it gets reservations"
    assert any(each["public_ip6"] for each in cli("node", "find", "--json").document["nodes"])


CORRECTIONS = {
    "a node in the wrong farm": ("node edit machine --farm blue", "node show machine", {"farm_id": 2}),
    "a node that was sold": ("node edit machine --farm bobs", "node show machine", {"farm_id": 3}),
    "the wrong key of a node": (f"node edit machine --public-key {KEY.public_key}", "node show machine", KEY_OF_NODE),
    "a node that is gone": ("node remove machine", "node show machine", None),
    "a farm of the wrong farmer": ("farm edit blue --farmer bob", "farm show blue", {"threebot_id": 2}),
    "a typing mistake in a farm": ("farm edit blue --name blau", "farm show BLAU", {"id": 2}),
    "a typing mistake in a node": ("node edit machine --name engine", "node show engine", {"node_id": "node-1"}),
    "a typing mistake in a user": ("user edit carol --name karol", "user show karol", {"id": 3}),
    "a lost key of a user": ("user edit carol --key alice", "user show carol", {"pubkey": ALICE.public_key}),
    "a user who left": ("user remove carol", "user show carol", None),
}
"""What was done wrong, or changed since; the one command that puts it right; and what is there then."""


@pytest.mark.parametrize("case", CORRECTIONS)
@pytest.mark.usefixtures("grid", "served")
def test_an_error_is_put_right_by_one_command(cli, case):
    cli("farm", "add", "blue", "--farmer", "farmer")
    cli("farm", "add", "bobs", "--farmer", "bob")
    cli("node", "add", "node-1", "--farm", "green", "--name", "machine", "--public-key", BOB.public_key)
    correction, question, answer = CORRECTIONS[case]
    corrected = cli(*correction.split())
    assert (corrected.status, corrected.err) == (0, "")
    shown = cli(*question.split(), "--json")
    if answer is None:
        assert (shown.status, shown.error["kind"]) == (1, "not_found")
    else:
        assert shown.document | answer == shown.document


@pytest.mark.usefixtures("grid")
def test_a_user_who_lost_the_key_is_led_to_a_new_one(cli):
    cli("key", "remove", "alice", "--yes")
    assert "Next: workloadmanager user edit alice --key NEW" in cli("user", "add", "alice", "--no-passphrase").err
    cli("key", "new", "alice", "--no-passphrase")
    following = "user edit alice --key alice"
    assert f"Next: workloadmanager {following}" in cli("reservation", "sign", "customer", "1", "--key", "alice").err
    assert cli(*following.split()).status == 0


@pytest.mark.parametrize(
    ("command", "said"),
    [
        ("farm remove green", "farm 1 has nodes: "),
        ("user remove farmer", "workloadmanager reservation delete 1"),
        ("node edit nobody --name somebody", 'there is no node "nobody"'),
        ("node edit node-1", "nothing to change: give at least one option"),
        ("farm edit green --farmer nobody", 'there is no user "nobody"'),
        ("workload list --node nobody", 'there is no node "nobody"'),
        ("reservation list --node nobody --json", "there is no node"),
        ("reservation list --customer 77", 'there is no user "77"'),
        ("node list --farm nowhere", 'there is no farm "nowhere"'),
        ("user show 9", '"9"'),
        ("node show gh", "or give 6 or more characters of its id"),
        ("user show nobody", '"nobody"'),
        ("user show alicia", "there is no user \"alicia\"; did you mean 'alice'?"),
        ("node list --farm gren", "there is no farm \"gren\"; did you mean 'green'?"),
        ("reservation list --epoch yesterday", "examples: 2026-11-24"),
        ("farm show 7", '"7"'),
        ("node show nowhere", '"nowhere"'),
        (f"user add dora --key alice --public-key {KEY.public_key}", "--key"),
        ("node add --farm 1", "--key"),
        ("node add node-1 --key carol --farm 1", "--key"),
        ("node find --memory 4", '--memory: "4" has no unit: write 4GiB or 4MiB'),
    ],
)
@pytest.mark.usefixtures("asked")
def test_a_refusal_says_what_is_in_the_way(cli, command, said):
    refused = cli(*command.split())
    assert (refused.status, said in refused.err) == (1, True), refused.err


@pytest.mark.process
def test_a_simulated_node_is_seen_as_long_as_it_runs(grid, served):
    """Also by other processes, which do not see its polls."""
    often = "import sys; from workloadmanager.cli import main; from workloadmanager.cli.commands.farmer import _node"
    often += "; _node.UPTIME_INTERVAL = 0.01; sys.exit(main())"
    with subprocess.Popen([sys.executable, "-c", often, "node", "simulate", "--farm", "green"], cwd=grid) as process:
        while all(node.uptime in (0, NOT_SET) for node in served.directory.list_nodes()):
            assert process.poll() is None
        process.terminate()


@pytest.mark.usefixtures("grid")
def test_any_text_is_a_node_where_nodes_may_be_declared(cli):
    for listed in ("reservation", "workload"):
        found = cli(listed, "list", "--node", "elsewhere", "--set", "unknown_nodes=declared", "--json")
        assert found.document[f"{listed}s"] == []


@pytest.mark.usefixtures("grid", "served")
def test_a_node_says_where_it_stands_when_it_is_added_to_its_old_farm(cli):
    cli("farm", "add", "blue", "--farmer", "farmer")
    cli("node", "add", "node-1", "--farm", "green")
    assert "Reservations keep the farmers" in cli("node", "edit", "node-1", "--farm", "blue").out
    assert "The node is already in farm 2" in cli("node", "add", "node-1", "--farm", "green").out


@pytest.fixture
def nodes(cli, served):  # noqa: ARG001 - commands ask it
    """Two simulated nodes: the first has the larger disk."""
    cli("user", "add", "bob", "--public-key", KEY.public_key)
    found = []
    for farm, size in (("north", "2 TB"), ("south", "512g")):
        cli("farm", "add", farm, "--farmer", "bob")
        simulated = cli("node", "simulate", "--farm", farm, "--once", "--ssd", size, "--json")
        found.append(simulated.document["node_id"])
    return found


def test_nodes_are_listed_with_what_is_free(cli, nodes):
    heading, *lines = cli("node", "list").out.splitlines()
    assert heading.split("  ")[0] == "node"
    assert {line.split()[0] for line in lines} == set(nodes)
    assert any("512 of 512 GiB" in line and "8 of 8" in line and line.endswith(" ago") for line in lines)


def test_a_node_is_found_by_the_sizes_that_people_type(cli, nodes):
    found = cli("node", "find", "--ssd", "1,5 TB", "--memory", "4g", "--json").document["nodes"]
    assert [(node["node_id"], node["free"]["ssd"]) for node in found] == [(nodes[0], 2048)]
    assert cli("node", "find", "--cpu", "9").out.startswith("No node has that much free")
    assert cli("node", "find", "--country", "BE").out.startswith("No node there has that much free")


def test_a_simulated_node_that_logs_in_says_what_it_waits_for(cli, served):
    cli("user", "add", "bob", "--public-key", KEY.public_key)
    cli("farm", "add", "green", "--farmer", "bob")
    cli("key", "new", "machine", "--no-passphrase")
    node_id = cli("key", "show", "machine", "--json").document["node_id"]
    login = ("--role", f"node:{node_id}", "--login", "machine", "--connect", served.addresses[0])
    printed = cli("node", "simulate", "--farm", "green", "--key", "machine", "--once", *login).out.splitlines()
    assert printed[1:] == [
        "It gets no reservations until its farmer or the operator approves it.",
        f"Next: workloadmanager node approve {node_id}",
    ]


@pytest.mark.usefixtures("grid", "served")
def test_a_farmer_simulates_a_node_in_their_own_farm(cli):
    farmer = ("--role", "user:farmer", "--login", "farmer")
    simulated = cli("node", "simulate", "--farm", "green", "--once", *farmer)
    assert (simulated.status, "approve" in simulated.out) == (0, False)
    stranger = cli(
        "node", "simulate", "--farm", "green", "--key", "alice", "--once", *("--role", "user:bob", "--login", "bob")
    )
    assert "approves it" in stranger.out


@pytest.mark.usefixtures("grid", "served")
def test_a_farmer_sets_the_public_address_of_a_node(cli):
    edit = ("node", "edit", NODE.node_id, "--role", "user:farmer", "--login", "farmer", "--json")
    for address, name in (("192.0.2.7/24", "ipv4"), ("2001:db8::7/64", "ipv6")):
        public = cli(*edit, "--public-address", address).document["public_config"]
        assert (public["master"], public[name]) == ("eth0", address)
    assert "192.0.2.7/24" in cli(*edit, "--public-address", "here").err
    assert "--gateway" in cli(*edit, "--name", "one", "--gateway", "192.0.2.1").err
    assert not cli(*edit, "--public-address", "none").document["public_config"]["master"]


def test_a_node_that_adds_itself_is_approved_and_shows_what_it_offers(cli, served):
    """Whoever can approve it learns what to type."""
    cli("user", "add", "bob", "--public-key", KEY.public_key)
    cli("farm", "add", "green", "--farmer", "bob")
    key = Key.generate()
    with connect(served.addresses[0], role=f"node:{key.node_id}", key=key) as client:
        client.nodes_add(node={"node_id": key.node_id, "farm_id": 1})
        client.nodes_offer(node_id=key.node_id, kinds=["container", "volume"], images=["docker"])
    assert cli("node", "list").out.splitlines()[1].endswith("nothing: waits for approval")
    shown = cli("node", "show", key.node_id).out
    assert "It runs container (docker), volume." in shown
    assert re.search("approved +no", shown)
    assert f"Next: workloadmanager node approve {key.node_id}" in shown
    cli("key", "new", "eve", "--no-passphrase")
    cli("user", "add", "eve", "--key", "eve")
    to_others = cli("node", "show", key.node_id, "--role", "user:eve", "--login", "eve").out
    assert ("approves it" in to_others, "Next:" in to_others) == (True, False)
    assert "gets reservations from now on" in cli("node", "approve", key.node_id).out
    assert cli("node", "list").out.splitlines()[1].endswith("container (docker), volume")
    assert not cli("node", "show", key.node_id, "--json").document["waits"]
    assert "gets no new reservations" in cli("node", "approve", key.node_id, "--revoke").out
    assert cli("node", "show", key.node_id, "--json").document["waits"]


@pytest.mark.usefixtures("grid")
def test_the_removal_of_a_user_says_what_stays(cli):
    assert "ended reservations stay" in cli("user", "remove", "bob").out


@pytest.mark.usefixtures("grid", "served")
def test_a_farm_without_nodes_at_a_server_leads_to_a_token(cli):
    assert cli("farm", "add", "hillside", "--farmer", "alice").status == 0
    command = cli("node", "list", "--farm", "hillside").out.partition("Next: workloadmanager ")[2]
    assert "node join" in cli(*command.split()).out
