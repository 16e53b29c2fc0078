"""The same commands on a store and at a server: what is written is the same to the letter."""

import json
import re
import shutil
from functools import partial

import pytest

import workloadmanager
from workloadmanager.server import Gedis
from workloadmanager.signing import sign

from ..client.conftest import listening
from .conftest import ALICE, NODE, SECRET, answering

MOMENT = re.compile(r'\d{4}-\d\d-\d\d[T ]\d\d:\d\d(:\d\d)?|\d+ \w+ ago|"age": \d+')


def said(err):
    """What is on stderr; for the phonebook and the directory a server alone knows the call that refused."""
    return {**json.loads(err), "call": ""} if err.startswith("{") else err


@pytest.fixture
def compare(cli, deployed, monkeypatch):
    """Run a command on a store, then as its operator at a server that has the same; return what both wrote."""
    assert deployed.is_dir()
    monkeypatch.setenv("WORKLOADMANAGER_SECRET", SECRET)

    def run(address, line, stdin=""):
        local = cli(*line.split(), stdin=stdin)
        remote = cli(*line.split(), "--connect", address, stdin=stdin)
        # the command that is named as the next one asks the server as well
        out, err = (text.replace(f" --connect {address}", "") for text in (remote.out, remote.err))
        assert MOMENT.sub("…", out) == MOMENT.sub("…", local.out)
        assert (remote.status, said(err)) == (local.status, said(local.err))
        return remote

    return run


@pytest.fixture(scope="module")
def unchanged(stores, tmp_path_factory):
    """The address of a server at which no test changes anything."""
    store = tmp_path_factory.mktemp("unchanged") / "store"
    shutil.copytree(stores / "deployed", store)
    with answering(store) as manager:
        yield manager.addresses[0]


@pytest.mark.parametrize(
    ("line", "status"),
    [
        ("user list", 0),
        ("user show bob --json", 0),
        ("farm list --json", 0),
        ("node list --farm 1", 0),
        ("node list --farm 7", 1),
        ("node find --ssd 10GiB --json", 0),
        ("reservation list --state deploy --customer alice --limit 1", 0),
        ("reservation list --epoch 2026-01-01 --cursor 2 --json", 0),
        ("reservation get 1 --history", 0),
        ("reservation watch 1 --until deploy", 0),
        ("workload list --json", 0),
        ("workload get 1-1", 0),
        ("user show nobody --json", 1),
        ("farm show 9", 1),
        ("node show nowhere --json", 1),
        ("reservation get 9 --json", 1),
        ("reservation list --node nowhere", 1),
        ("workload get nonsense", 1),
        ("reservation sign farmer 1 --key alice --json", 1),
        ("farm add green --farmer alice", 1),
    ],
)
def test_it_is_written_alike(compare, unchanged, line, status):
    assert compare(unchanged, line).status == status


@pytest.mark.parametrize("kind", ["user", "farm"])
def test_only_who_has_the_store_is_advised_to_add_what_is_missing(cli, deployed, unchanged, monkeypatch, kind):
    assert deployed.is_dir()
    monkeypatch.setenv("WORKLOADMANAGER_SECRET", SECRET)
    assert f"Next: workloadmanager {kind} add zyx" in cli(kind, "show", "zyx").err
    assert f"Next: workloadmanager {kind} list --connect" in cli(kind, "show", "zyx", "--connect", unchanged).err


def test_a_reservation_lives_at_a_server(compare, cli, reservation, stores, tmp_path):
    shutil.copytree(stores / "deployed", tmp_path / "served")
    with answering(tmp_path / "served") as manager:
        both = partial(compare, manager.addresses[0])
        assert both("reservation register -", '{"customer_tid": 77, "data_reservation": {"volumes": [{}]}}').status == 1
        reservation["data_reservation"] |= {
            "signing_request_provision": {"signers": [2], "quorum_min": 1},
            "expiration_provisioning": 2_000_000_000,
            "expiration_reservation": 2_000_100_000,
        }
        both("reservation register - --sign-with alice", json.dumps(reservation))
        both("reservation sign provision 2 --key bob")
        both("reservation sign farmer 2 --key farmer")
        both("workload result 2-1 --state ok --key node --data <b>")
        both("down -v 2 --yes --key alice --json")
        both("workload deleted 2-1 --json")
        assert "deleted" in both("reservation list --state deleted").out
        cli("key", "new", "dora", "--no-passphrase")
        for _ in range(2):
            assert both("user add dora --key dora").status == 0
            assert both("farm add blue --farmer dora").status == 0


@pytest.mark.usefixtures("keys")
def test_who_logs_in_is_said_by_secret_or_key(cli, running, monkeypatch):
    node = cli("key", "show", "node", "--json").document["node_id"]
    login = ("--role", f"node:{node}", "--login", "node")
    assert cli("workload", "list", "--node", node, "--connect", running, *login).status == 0
    finished = cli("reservation", "list", "--connect", running, "--login", "bob")
    assert finished.err == "workloadmanager: --role: name the owner of the key: operator, node:NODE_ID or user:TID\n"
    monkeypatch.setenv("WORKLOADMANAGER_SECRET", "a-wrong-secret-of-the-variable")
    for user, status in ((f"{SECRET}@", 0), (f"operator:{SECRET}@", 0), (f"user%3A1:{SECRET}@", 1), ("", 1)):
        finished = cli("user", "list", "--connect", running.replace("tcp://", f"tcp://{user}"))
        assert finished.status == status
        assert not any(secret in finished.err for secret in (SECRET, "a-wrong-secret"))


@pytest.mark.usefixtures("keys")
def test_a_user_without_a_secret_adds_the_own_entry(cli, running):
    """The key signs it; somebody else's would need an operator."""
    cli("key", "new", "emil", "--no-passphrase")
    assert cli("user", "add", "emil", "--key", "emil", "--connect", running).status == 0
    public_key = cli("key", "show", "node", "--json").document["public_key"]
    assert "operator" in cli("user", "add", "fred", "--public-key", public_key, "--connect", running).err


@pytest.mark.usefixtures("keys")
def test_a_user_corrects_the_own_entry(cli, running):
    """With the key that is in it; the role is found by the name."""
    cli("key", "new", "gina", "--no-passphrase")
    at = ("--connect", running, "--role", "user:gina", "--login", "gina")
    assert cli("user", "add", "gina", *at[:2]).status == 0
    assert "signature" in cli("user", "edit", "gina", "--name", "georgina", *at).err
    corrected = cli("user", "edit", "gina", "--name", "georgina", "--sign-with", "gina", *at, "--json")
    assert corrected.document["name"] == "georgina"
    assert cli("user", "remove", "georgina", "--sign-with", "gina", *at[:2]).status == 0
    assert "there is no user" in cli("user", "show", "georgina", *at[:2]).err


@pytest.mark.parametrize(
    ("line", "option"),
    [
        ("user edit alice --name alicia", "--sign-with KEY"),
        ("user remove alice", "--sign-with KEY"),
        ("reservation delete 1 --yes", "--key KEY"),
        ("farm edit green --name blue", "--role user:NAME --login KEY"),
        ("node remove {node}", "--role user:NAME --login KEY"),
        ("node add {node} --farm green --role user:2 --login bob", "--role user:NAME --login KEY"),
        ("workload deleted 1-1 --role user:2 --login bob", "--role node:NODE_ID --login KEY"),
        ("metrics --role user:2 --login bob", "--role operator --login KEY"),
    ],
)
@pytest.mark.usefixtures("keys")
def test_who_may_not_do_something_is_told_the_option(cli, running, line, option):
    refused = cli(*line.format(node=NODE.node_id).split(), "--connect", running)
    assert (refused.status, f" {option}" in refused.err) == (1, True), refused.err


def test_a_closed_server_is_left_with_what_to_type(cli):
    with workloadmanager.start(":memory:", gedis=Gedis(listen="tcp://127.0.0.1:0", closed=True)) as manager:
        finished = cli("reservation", "list", "--connect", manager.addresses[0], "--json")
    assert (finished.error["kind"], finished.error["call"]) == ("permission", "reservation_list")
    assert finished.error["message"].endswith("--role user:TID --login KEY, or a secret in WORKLOADMANAGER_SECRET")


def test_who_may_not_read_registers_what_the_customer_signed(cli, stores, reservation, tmp_path):
    """And learns the id of the reservation, though not what it waits for."""
    ends = {"expiration_provisioning": 2_000_000_000, "expiration_reservation": 2_000_100_000}
    text = json.dumps(reservation["data_reservation"] | ends)
    signed = {"customer_tid": 1, "json": text, "customer_signature": sign(ALICE, "customer", json=text, form="plain")}
    shutil.copytree(stores / "grid", tmp_path / "served")
    closed = Gedis(listen="tcp://127.0.0.1:0", closed=True)
    with workloadmanager.start(path=tmp_path / "served", gedis=closed, packages=None) as manager:
        finished = cli("reservation", "register", "-", "--connect", manager.addresses[0], stdin=json.dumps(signed))
    assert (finished.status, finished.out.splitlines()[0]) == (0, "Reservation 1 is in sign.")


def test_the_variables_lead_to_a_server(cli, running, monkeypatch):
    """As `--connect` does; a store on the line wins over them, and two that contradict each other are refused."""
    monkeypatch.setenv("WORKLOADMANAGER_CONNECT", running)
    finished = cli("user", "list")
    assert (finished.status, "are both set; choose with --store or --connect" in finished.err) == (2, True)
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    assert cli("user", "show", "alice").status == 0
    assert cli("shell", "-c", "wm.reservation_get(reservation_id=1).next_action").out == "deploy\n"
    assert cli("user", "list", "--store", ":memory:", "--json").document == {"users": []}


def test_a_server_that_is_not_there_is_one_line(cli, nobody):
    finished = cli("user", "list", "--connect", f"tcp://{nobody}")
    reason, following = finished.err.splitlines()
    assert (finished.status, nobody in reason) == (1, True)
    assert following == f"Next: workloadmanager doctor --connect tcp://{nobody}"


@pytest.mark.parametrize(
    ("sent", "printed"),
    [
        ({"next_step": "planet list; reboot"}, ["Next: workloadmanager planet 'list;' reboot"]),
        ({"next_step": " "}, []),
        ({}, []),
    ],
)
def test_a_server_of_another_version_can_name_any_next_command_or_none(cli, sent, printed):
    """Nothing in it is special in a shell."""
    refusal = json.dumps({"message": "there is none", "kind": "not_found", **sent})

    def answer(client):
        while commands := client.recv(65536):
            client.sendall(f"-ERR {refusal}\r\n".encode() * commands.count(b"*"))

    with listening(answer) as address:
        finished = cli("reservation", "get", "1", "--connect", address)
    assert finished.err.splitlines()[0] == "workloadmanager: there is none"
    assert [line.partition(" --connect")[0] for line in finished.err.splitlines()[1:]] == printed


@pytest.mark.usefixtures("keys")
def test_a_user_replaces_the_key_with_which_she_is_logged_in(cli, running):
    for name in ("hanna", "hanna-2"):
        cli("key", "new", name, "--no-passphrase")
    cli("user", "add", "hanna", "--connect", running)
    at = ("--connect", running, "--role", "user:hanna", "--login")
    assert cli("user", "edit", "hanna", "--key", "hanna-2", "--sign-with", "hanna", *at, "hanna").status == 0
    assert [cli("user", "list", *at, key).status for key in ("hanna", "hanna-2")] == [1, 0]
