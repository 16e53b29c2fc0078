"""Files of reservations as people write them, registered from the command line."""

import json
import time
from datetime import UTC, datetime
from itertools import pairwise

import pytest

from workloadmanager.signing import sign

from ..conftest import ALICE, NODE

YAML = f"""
# What alice needs for the exhibition.
customer_tid: alice
description: no
expiration_reservation: 30 days
signing_request_delete:
  signers: [bob, carol]

volumes:
  - node_id: {NODE.node_id}
    size: 10 GiB
    type: ssd

containers:
  - node_id: {NODE.node_id}
    flist: https://hub.grid.tf/web.flist
    environment: {{PORT: 012, DEBUG: yes, TIME: 1:30, RATE: 1e3, DAY: 2027-01-31}}
    interactive: no
    capacity: {{cpu: 2, memory: 4 GiB}}
    volumes:
      - mountpoint: /data

networks:
  - name: inside
    network_resources:
      - node_id: {NODE.node_id}
        wireguard_listen_port: 6001
"""

SOON = time.gmtime().tm_year + 2

TOML = f"""
customer_tid = "alice"  # it is for her
expiration_reservation = {SOON}-01-31
expiration_provisioning = "{SOON}-01-30"

[[volumes]]
node_id = "{NODE.node_id}"
size = "1 TB"
"""


MANY = "{1}: &{1} [*{0}, *{0}, *{0}, *{0}, *{0}, *{0}, *{0}, *{0}]\n"


@pytest.fixture
def register(cli, asked):
    def run(text, name="order.yaml"):
        (asked / name).write_text(text, encoding="utf-8")
        finished = cli("reservation", "register", name, "--json")
        return finished.document["data_reservation"] if finished.status == 0 else finished.error

    return run


def test_a_short_file_is_a_whole_reservation(register):
    data = register(YAML)
    (container,), (volume,), (network,) = data["containers"], data["volumes"], data["networks"]
    assert (volume["workload_id"], container["workload_id"], network["workload_id"]) == (1, 2, 3)
    assert container["volumes"] == [{"volume_id": "-1", "mountpoint": "/data"}]
    assert container["network_connection"] == [{"network_id": "inside", "ipaddress": "10.10.10.2", "public_ip6": False}]
    assert (volume["size"], volume["type"], container["capacity"]) == (10, 1, {"cpu": 2, "memory": 4096})
    assert data["signing_request_delete"] == {"signers": [2, 3], "quorum_min": 2}
    assert data["expiration_reservation"] - data["expiration_provisioning"] == 29 * 86400


def test_yaml_reads_what_was_typed(register):
    """No word, number or time becomes something else, as YAML is known for."""
    data = register(YAML)
    expected = {"PORT": "012", "DEBUG": "yes", "TIME": "1:30", "RATE": "1e3", "DAY": "2027-01-31"}
    assert (data["description"], data["containers"][0]["environment"]) == ("no", expected)
    assert data["containers"][0]["interactive"] is False


@pytest.mark.parametrize(("line", "is_offered"), [("", False), ("    interactive: yes\n", True)])
def test_a_terminal_in_the_browser_is_offered_only_if_the_file_says_so(register, line, is_offered):
    data = register(YAML.replace("    interactive: no\n", line))
    assert data["containers"][0]["interactive"] is is_offered


def test_toml_is_read_by_its_name_and_by_its_look(register):
    data = register(TOML, "order.toml")
    expiration = datetime(SOON, 1, 31, tzinfo=UTC).timestamp()
    assert (data["volumes"][0]["size"], data["expiration_reservation"]) == (1024, expiration)
    assert register(TOML, "order") == data


def test_what_a_file_numbers_itself_stays(register):
    text = YAML.replace("mountpoint: /data", 'mountpoint: /data\n        volume_id: "-3"')
    data = register(text.replace("size: 10 GiB", "size: 10\n    workload_id: 3"))
    assert [data[kind][0]["workload_id"] for kind in ("volumes", "containers", "networks")] == [3, 1, 2]


def test_a_json_file_is_registered_as_it_was_sent(cli, register, reservation):
    later = int(time.time()) + 86400
    data = reservation["data_reservation"] | {"expiration_provisioning": later, "expiration_reservation": later}
    text = json.dumps(data, indent=3)
    assert register(json.dumps({"customer_tid": 1, "json": text}), "order.json")["volumes"][0]["size"] == 10
    last = cli("reservation", "list", "--json").document["reservations"][-1]
    assert cli("reservation", "get", str(last["id"]), "--json").document["json"] == text


def test_a_signed_text_has_its_errors_at_its_own_fields(register, reservation):
    """In other files, the end of provisioning follows from the end of the reservation."""
    now = int(time.time())
    data = reservation["data_reservation"] | {"expiration_provisioning": now - 9, "expiration_reservation": now + 9999}
    refused = register(json.dumps({"customer_tid": 1, "json": json.dumps(data)}), "order.json")
    assert refused["errors"][0]["path"] == "expiration_provisioning"


def test_every_error_has_its_line(register):
    text = YAML.replace("alice\n", "alicia\n").replace("size: 10 GiB", "size: ten").replace("cpu: 2", "cpu: 1.500")
    found = register(text.replace("flist:", "flits:"))["errors"]
    assert [(each["line"], each["path"]) for each in found] == [
        (3, "customer_tid"),
        (11, "volumes[0].size"),
        (16, "containers[0].flits"),
        (19, "containers[0].capacity.cpu"),
    ]
    text = text.replace("6001", "0").replace("30 days", "soon").replace("interactive: no", "interactive: perhaps")
    assert [each["line"] for each in register(text)["errors"]] == [3, 5, 11, 18, 19, 27]
    later = register(YAML.replace("6001", "0").replace("size: 10 GiB", "size: 0"))["errors"]
    assert [each["line"] for each in later] == [11, 27]


@pytest.mark.parametrize(
    ("written", "meant"),
    [
        ("image", "flist"),
        ("secret", "secret_environment"),
        ("env", "environment"),
        ("ram", "capacity.memory"),
        ("memory", "capacity.memory"),
        ("cmd", "command"),
        ("health_check", "healthcheck"),
        ("networks", "network_connection"),
        ("entry-pont", "entrypoint"),
    ],
)
def test_an_unknown_field_is_answered_with_the_right_one(register, written, meant):
    """By how it is spelled, how it begins, or what the models say that it is."""
    (problem,) = register(YAML.replace("interactive", written))["errors"]
    assert (problem["line"], problem["message"].partition("; ")[2]) == (18, f"did you mean '{meant}'?")


def test_one_alone_needs_no_list(register):
    """As TOML's tables in single brackets, which look like those in double ones."""
    data = register(TOML.replace("[[volumes]]", '[signing_request_delete]\nsigners = "bob"\n[volumes]'), "order.toml")
    assert (data["volumes"][0]["size"], data["signing_request_delete"]["signers"]) == (1024, [2])
    wrong = register(TOML.replace("[[volumes]]", "[volumes]").replace("1 TB", "0"), "order.toml")["errors"]
    assert [(each["line"], each["path"]) for each in wrong] == [(8, "volumes[0].size")]


def test_no_error_hides_another(register):
    """Be it of the customer, or in a list."""
    text = YAML.replace("alice", "[alice]").replace("[bob, carol]", "[bob, {}]").replace("6001", "0")
    assert [each["line"] for each in register(text)["errors"]] == [3, 7, 27]


@pytest.mark.parametrize(("part", "written"), [("networks", "inside"), ("volumes", "10 GiB")])
def test_what_refers_to_a_wrong_part_is_not_blamed(register, part, written):
    before, _, rest = YAML.partition(f"{part}:\n")
    after = rest.partition("\n\n")[2]
    assert [each["path"] for each in register(f"{before}{part}: {written}\n{after}")["errors"]] == [f"{part}[0]"]


def test_what_is_missing_is_told_beside_what_is_wrong(register):
    """But not where it is perhaps what has the wrong name."""
    found = register(YAML.replace("customer_tid: alice", "").replace("ssd", "nvme").replace("flist", "flits"))["errors"]
    assert [each["path"] for each in found] == ["customer_tid", "volumes[0].type", "containers[0].flits"]


@pytest.mark.parametrize("name", ["labels", "ports", "privileged"])
def test_no_field_is_guessed_where_none_fits(register, name):
    (problem,) = register(YAML.replace("interactive", name))["errors"]
    assert problem["message"] == "is not a field here; see workloadmanager explain containers"


@pytest.mark.parametrize(
    ("written", "part"),
    [
        ("volumes: 2", "volumes"),
        ("containers: [{capacity: 2}]", "containers.capacity"),
        ("containers: [{environment: 2}]", "containers.environment"),
        ("containers: [{stats_aggregator: 2}]", "containers.stats_aggregator"),
    ],
)
def test_a_value_for_several_names_a_command_with_an_example(cli, register, written, part):
    found = [each["message"] for each in register(f"customer_tid: alice\n{written}\n")["errors"]]
    assert f"must contain names with values, as in the example of: workloadmanager explain {part}" in found
    assert f"{part.rpartition('.')[2]}:" in cli("explain", part).out.partition("Example")[2]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("a: [", "this is not YAML"),
        ("a:\n\tb: 1", "a tab; indent with spaces"),
        ("a: b: c", "put a string with a colon into quotes"),
        ("a: 1\na: 2", "a is given twice"),
        ("a: !secret b", "the tag !secret is not supported"),
        ("? [a]\n: b", "a name is expected here"),
        ("a: &a [*a]", "nested too deeply"),
        ("a: &a [1,1,1,1,1,1,1,1]\n" + "".join(MANY.format(*pair) for pair in pairwise("abcdefg")), "more than"),
        ("a: \x07", "special characters are not allowed"),
    ],
)
def test_yaml_that_cannot_be_read_says_why(register, text, said):
    assert said in register(text)["message"]


@pytest.mark.usefixtures("grid", "served")
def test_a_dry_run_says_what_would_happen(cli, grid):
    (grid / "order.yaml").write_text(YAML)
    said = cli("reservation", "register", "order.yaml", "--dry-run").out
    rows = [line.split(maxsplit=3) for line in said.splitlines()]
    assert [NODE.node_id, "volume", "1", "10 GiB SSD"] in rows
    assert [NODE.node_id, "container", "2", "2 cores, 4096 MiB of memory"] in rows
    assert "It has to be signed by its customer, alice (1); by the farmers of its nodes, farmer (4)." in said
    (grid / "wrong.yaml").write_text(YAML.replace("10 GiB", "0"))
    assert "wrong.yaml:11: volumes[0].size" in cli("reservation", "register", "wrong.yaml", "--dry-run").err
    assert cli("reservation", "list", "--json").document == {"reservations": []}


@pytest.mark.usefixtures("grid", "served")
def test_a_file_is_ordered_once(cli, grid):
    (grid / "order.yaml").write_text(YAML)
    (grid / "same.yaml").write_text(YAML.replace("alice", "1").replace("10 GiB", "10").replace("30 days", "720 hours"))
    other = YAML.replace("30 days", "31 days").replace("6001", "6002").replace("inside", "other")
    (grid / "other.yaml").write_text(other)
    once = ("reservation", "register", "--once", "--json", "--sign-with", "alice")
    assert [cli(*once, name).document["id"] for name in ("order.yaml", "same.yaml", "order.yaml")] == [1, 1, 1]
    assert cli(*once, "other.yaml").document["id"] == 2
    assert "nothing new is registered" in cli("reservation", "register", "order.yaml", "--once").out
    again = cli("reservation", "register", "order.yaml")  # a node has a network of this name once
    assert "order.yaml:24: networks[0].name: reservation 1 " in again.err
    (grid / "disk.toml").write_text(TOML)
    assert [cli("reservation", "register", "disk.toml", "--json").document["id"] for _ in range(2)] == [3, 4]
    again = cli("reservation", "register", "disk.toml").out
    assert "The same was ordered before, as reservation 3: --once avoids a second reservation" in again


@pytest.mark.usefixtures("grid", "served")
def test_a_deleted_reservation_is_ordered_again(cli, grid):
    (grid / "order.toml").write_text(TOML)
    once = ("reservation", "register", "order.toml", "--once", "--json", "--sign-with", "alice")
    for number in (1, 2, 3):
        assert [cli(*once).document["id"] for _ in range(2)] == [number, number]
        assert cli("reservation", "delete", str(number), "--yes").status == 0


@pytest.mark.usefixtures("grid", "served")
def test_a_signed_reservation_that_was_deleted_is_no_success(cli, grid):
    (grid / "order.toml").write_text(TOML)
    text = cli("reservation", "register", "order.toml", "--json", "--dry-run").document["json"]
    signed = {"customer_tid": 1, "json": text, "customer_signature": sign(ALICE, "customer", json=text, form="plain")}
    (grid / "signed.json").write_text(json.dumps(signed))
    assert cli("reservation", "register", "signed.json").status == 0
    cli("reservation", "delete", "1", "--yes")
    again = cli("reservation", "register", "signed.json")
    assert (again.status, "order again with --sign-with KEY" in again.err) == (1, True)


def test_a_new_file_says_when_a_reservation_with_a_date_ends(cli, asked, register):
    assert cli("reservation", "new", "disk.yaml", "--customer", "alice", "--volume", "1GiB", "--yes").status == 0
    text = (asked / "disk.yaml").read_text()
    end = datetime.fromtimestamp(register(text.replace("30 days", f"{SOON}-01-31"))["expiration_reservation"], UTC)
    assert (f"{end:%Y-%m-%d %H:%M}", "a date means 00:00 UTC that day" in text) == (f"{SOON}-01-31 00:00", True)


@pytest.mark.parametrize("network", ["elsewhere", "inside"])
def test_an_address_that_cannot_be_chosen_is_asked_for(register, network):
    """The network is in another reservation, or not on the node of the container."""
    order = f"""
customer_tid: alice
expiration_reservation: 30 days
containers: [{{node_id: {NODE.node_id}, flist: nginx, network_connection: [{{network_id: {network}}}]}}]
networks: [{{name: inside, network_resources: []}}]
"""
    said = [each["message"] for each in register(order)["errors"] if each["path"].endswith("ipaddress")]
    assert said == ["is missing: it is only chosen for you if the network is in the same file, on the same node"]
