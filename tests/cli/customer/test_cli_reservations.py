"""``workloadmanager reservation``: register, get, list, sign and watch."""

import json
import subprocess

import pytest

import workloadmanager
from workloadmanager.cli.commands.customer._reservation import Purpose, State  # no doorway: the values of options
from workloadmanager.rules import NextAction
from workloadmanager.rules import Purpose as RulesPurpose
from workloadmanager.schema import to_json

from ..conftest import COMMAND

REGISTER = ("reservation", "register", "-")


def test_the_words_of_the_options_are_those_of_the_rules():
    """They are written twice, so that a help text does not load the rules."""
    assert [str(state) for state in State] == [state.name for state in NextAction]
    with_own_commands = {"suspend", "resume", "renew", "extend-paid", "delete", "decline"}
    assert {str(purpose) for purpose in Purpose} | with_own_commands == {str(purpose) for purpose in RulesPurpose}


def test_a_reservation_is_registered(cli, grid, reservation):
    (grid / "r.json").write_text(json.dumps(reservation), encoding="utf-8-sig")
    assert (
        "Next: workloadmanager reservation sign customer 1 --key alice" in cli("reservation", "register", "r.json").out
    )
    made = cli(*REGISTER, "--json", stdin=json.dumps(reservation)).document
    assert (made["id"], made["next_action"]) == (2, int(NextAction.create))
    strict = ("--sign-with", "alice", "--set", "unbound_signatures=refuse")
    assert (
        "Reservation 3 is in sign: waits for bob and carol to sign, "
        in cli(*REGISTER, *strict, stdin=json.dumps(reservation)).out
    )


@pytest.mark.usefixtures("asked")
def test_every_error_of_a_reservation_is_a_line(cli, reservation):
    reservation["data_reservation"]["volumes"][0].update(size=0, node_id="nowhere")
    finished = cli(*REGISTER, stdin=json.dumps(reservation))
    lines = finished.err.splitlines()
    assert (finished.status, len(lines)) == (1, 2)
    assert all(line.startswith("workloadmanager: data_reservation.volumes[0].") for line in lines)


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("", "stdin is empty"),
        ("{", "stdin:1: this is not JSON: Expecting property name enclosed in double quotes"),
        ("nonsense", "stdin is not a reservation, which has fields such as customer_tid"),
        ("[" * 10_000, "stdin:1: this is not TOML: "),
        ('{"a":' * 140_000, "stdin: this is not JSON: it is nested too deeply"),
        ("a: " + "[" * 500, "stdin is nested too deeply"),
    ],
)
def test_a_file_that_is_no_reservation_is_refused(cli, grid, text, said):
    finished = cli(*REGISTER, stdin=text)
    assert (finished.status, finished.err.count("\n")) == (1, 1)
    assert finished.err.startswith(f"workloadmanager: {said}")
    (grid / "r.json").write_bytes(b"\xff\xfe\x00")
    assert "r.json:1: is not UTF-8" in cli("reservation", "register", "r.json").err
    assert cli("reservation", "register", "no.json").err.startswith("workloadmanager: there is no file no.json\n")


@pytest.mark.parametrize(
    ("key", "customer", "said"),
    [
        ("alicia", 1, "there is no key 'alicia'"),
        ("bob", 1, "--sign-with: this is not the key of the customer, threebot 1"),
        ("alice", 99, "customer_tid: "),
        ("alice", "alicia", "customer_tid: "),
    ],
)
@pytest.mark.usefixtures("grid", "served")
def test_a_wrong_key_stores_nothing(cli, reservation, key, customer, said):
    finished = cli(*REGISTER, "--sign-with", key, stdin=json.dumps({**reservation, "customer_tid": customer}))
    assert (finished.status, said in finished.err) == (1, True)
    assert cli("reservation", "list", "--json").document == {"reservations": []}


@pytest.mark.usefixtures("registered", "served")
def test_what_is_printed_can_be_registered_again(cli):
    """The new signature replaces the old one, and what the server decided is decided anew."""
    printed = cli("reservation", "get", "1", "--json").out
    again = cli(*REGISTER, "--sign-with", "alice", "--json", stdin=printed).document
    assert (again["id"], again["next_action"]) == (2, int(NextAction.sign))


def test_json_is_the_wire_form(cli, registered):
    """A program reads what a client would, with the status: numbers for enums, seconds for dates, nothing masked."""
    document = cli("reservation", "get", "1", "--json").document
    assert document.pop("status")["workloads"][0]["status"] == "waiting"
    assert cli("reservation", "list", "--json").document["reservations"][0].pop("status")["summary"]
    with workloadmanager.start(path=registered / "store") as manager:
        assert document == json.loads(to_json(manager.reservation_get(reservation_id=1)))


@pytest.mark.usefixtures("asked")
def test_a_person_reads_names_and_what_is_missing(cli):
    lines = cli("reservation", "get", "1", "--history").out.splitlines()
    assert lines[0] == "Reservation 1 is starting: 0 of 1 ok, 1 pending."
    assert "reservation 1" in lines
    assert "  next_action         deploy" in lines
    assert [line.split()[2:] for line in lines if "sign_provision" in line] == [
        ["sign_provision", "bob", "sign", "sign"],
        ["sign_provision", "carol", "sign", "pay"],
    ]
    assert next(line.split() for line in lines[1:] if "pending" in line)[::2] == ["1-1", "pending"]
    assert cli("reservation", "list").out.splitlines()[1].endswith("0 of 1 ok, 1 pending")
    document = cli("reservation", "get", "1", "--history", "--json").document
    assert (document["reservation"]["id"], document["history"][-1]["call"]) == (1, "sign_farmer")


@pytest.mark.usefixtures("registered", "served")
def test_a_signature_tells_who_is_missing(cli):
    sign = ("reservation", "sign", "provision", "1", "--key")
    assert cli(*sign, "bob").out.splitlines() == [
        "1 of 2 signed, missing carol; reservation 1 is in sign.",
        "Next: workloadmanager reservation sign provision 1 --key carol",
    ]
    assert cli(*sign, "bob", "--tid", "carol", "--json").error["kind"] == "permission"
    assert "name the signer with --tid" in cli(*sign, "node").err
    assert cli(*sign, "carol", "--tid", "3", "--json").document == {
        "next_action": int(NextAction.pay),
        "signed": [2, 3],
        "needed": 2,
        "missing": [],
    }
    finished = cli("reservation", "sign", "customer", "1", "--key", "bob")
    assert "the customer of reservation 1 is alice, not bob" in finished.err
    cli("user", "add", "bob again", "--key", "bob")
    assert "share this key" in cli(*sign, "bob").err


@pytest.mark.usefixtures("registered", "served")
def test_reservations_are_listed_by_filter(cli, reservation):
    cli(*REGISTER, stdin=json.dumps(reservation))
    expected = {
        "--state create --state sign": [1, 2],
        "--state create": [2],
        "--customer alice": [1, 2],
        "--customer 2": [],
        "--limit 1": [1],
        "--cursor 2": [2],
        "--epoch 2000-01-01": [1, 2],
        "--epoch 2000000000": [],
        "--epoch 20370101": [],
        "--epoch 01/01/2037": [],
        "--epoch +1d": [],
    }
    listed = {line: cli("reservation", "list", *line.split(), "--json").document["reservations"] for line in expected}
    assert {line: [each["id"] for each in found] for line, found in listed.items()} == expected


@pytest.mark.parametrize("moment", ["yesterday", "2028", "20281301"])
@pytest.mark.usefixtures("asked")
def test_a_moment_that_is_none_is_refused(cli, moment):
    """A year alone is no second of 1970."""
    finished = cli("reservation", "list", "--epoch", moment)
    assert finished.err.startswith(f'workloadmanager: --epoch: "{moment}" is not a date')


@pytest.mark.usefixtures("asked")
def test_a_full_page_tells_how_to_go_on(cli):
    assert cli("reservation", "list", "--limit", "1").out.splitlines()[-1].endswith(" --cursor 2")
    assert len(cli("reservation", "list", "--limit", "1", "--json").out.splitlines()) == 1


@pytest.mark.process
def test_a_watch_sees_what_another_process_does(cli, registered):
    """Two processes share the store; the watch ends in the state that it waits for."""
    watch = [*COMMAND, "reservation", "watch", "1", "--until", "pay", "--every", "0.05", "--timeout", "60"]
    with subprocess.Popen(watch, stdout=subprocess.PIPE, text=True, cwd=registered) as process:
        process.stdout.readline()
        for name in ("bob", "carol"):
            cli("reservation", "sign", "provision", "1", "--key", name)
        assert process.stdout.read().splitlines()[-1].endswith("sign → pay  sign_provision by carol")
    assert process.returncode == 0


@pytest.mark.usefixtures("deployed", "served")
def test_a_watch_ends_with_the_state_or_with_the_time(cli):
    assert cli("reservation", "watch", "1", "--until", "deploy", "--json").document["next_action"] == 3
    finished = cli("reservation", "watch", "1", "--timeout", "0.1", "--every", "0.05", "--json")
    assert (finished.error["kind"], "is in deploy after 0.1 s" in finished.error["message"]) == ("unavailable", True)
    cli("down", "-v", "1", "--yes", "--key", "alice")
    cli("workload", "deleted", "1-1")
    assert "ended as deleted and cannot reach pay" in cli("reservation", "watch", "1", "--until", "pay").err


@pytest.mark.usefixtures("grid", "served")
def test_who_has_to_act_is_named(cli, reservation):
    assert cli("attention").out == "Nobody has to act.\n"
    cli(*REGISTER, stdin=json.dumps(reservation))
    cli(*REGISTER, "--sign-with", "alice", stdin=json.dumps(reservation))
    heading, *lines = cli("attention").out.splitlines()
    assert heading.split() == ["who", "has", "to", "reservations", "until", "(UTC)"]
    (customer,) = (line for line in lines if "sign as the customer" in line)
    assert "alice (1)" in customer
    found = cli("attention", "--json").document
    assert {each["does"] for each in found["actors"]} == {"sign_customer", "sign_provision"}
    assert found["counts"]["create"] == 1


@pytest.mark.usefixtures("deployed", "served")
def test_who_deletes_a_reservation_reads_first_what_uses_it(cli, reservation):
    data = reservation["data_reservation"]
    (volume,) = data["volumes"]
    mount = {"volume_id": "1-1", "mountpoint": "/data"}
    container = {"workload_id": 1, "node_id": volume["node_id"], "flist": "https://hub.grid.tf/web.flist"}
    connection = {"network_id": "net", "ipaddress": "10.1.1.10"}
    resource = {"node_id": volume["node_id"], "iprange": "10.1.1.0/24", "wireguard_listen_port": 2000}
    network = {"workload_id": 2, "name": "net", "iprange": "10.1.0.0/16", "network_resources": [resource]}
    data |= {"volumes": [], "networks": [network]}
    data["containers"] = [{**container, "volumes": [mount], "network_connection": [connection]}]
    data["expiration_reservation"] = "+365d"
    registered = cli(*REGISTER, "--sign-with", "alice", stdin=json.dumps(reservation))
    assert "Container 2-1 uses volume 1-1, which ends before it" in registered.out
    assert "Container 2-1 uses its volume 1-1." in cli("reservation", "get", "1").out
    assert "container 2-1 uses its volume 1-1): confirm with --yes" in cli("reservation", "delete", "1").err
    assert "Container 2-1 uses its volume 1-1." in cli("down", "-v", "1", "--yes", "--key", "alice").out
    assert "Container 2-1 uses volume 1-1, which is deleted." in cli("reservation", "get", "2").out


@pytest.mark.usefixtures("deployed", "served")
def test_a_reservation_is_deleted_by_the_operator(cli):
    refused = cli("reservation", "delete", "1")
    assert refused.status == 1
    assert "for everybody who uses it (0 of 1 ok, 1 pending): confirm with --yes" in refused.err
    assert "eservation 1 is being deleted." in cli("reservation", "delete", "1", "--yes").out
