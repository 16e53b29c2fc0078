"""Logging in over the Redis protocol: with a secret, or with the signature of a challenge."""

import json

import pytest

from workloadmanager import signing
from workloadmanager.errors import InputError, PermissionDenied, WorkloadManagerError
from workloadmanager.server import Gedis, read_role
from workloadmanager.server._access import Authenticator, TooManyRequests  # with a clock of the test

from ..hosting import SECRETS, TCP, command, say, word_of

FIRST_OPERATOR, SECOND_OPERATOR, JANE, NODE, OTHER = (signing.Key(bytes([number]) * 32) for number in range(1, 6))
OPERATORS = [FIRST_OPERATOR.public_key, SECOND_OPERATOR.public_key]
NODE_OF_OTHER = f"node:{OTHER.node_id}"
TRIES = 5


@pytest.fixture(scope="module")
def manager(host_of_module):
    """A workload manager with a user, a node whose key the directory knows, and one whose key nobody knows."""
    manager = host_of_module(gedis=TCP)
    manager.phonebook.add(name="jane", public_key=JANE.public_key, tid=7)
    farm = manager.directory.add_farm(name="farm", farmer_tid=7)
    manager.directory.add_node(node_id="node-1", farm_id=farm.id, public_key=NODE.public_key)
    manager.directory.add_node(node_id="node-2", farm_id=farm.id)
    manager.nodes_edit(node_id="node-1", name="north")
    return manager


@pytest.fixture
def stranger(connect, serve):
    """Connect strangers to one closed server that has secrets."""
    address = serve(closed=True, secrets=SECRETS, operator_keys=OPERATORS)
    return lambda: connect(address)


def role_of(client):
    return client.call("auth.whoami")["role"]


def answer(client, key, role, *, signed_role=""):
    """Ask for a challenge, and return the answer to it as a command."""
    challenge = client.call("auth.challenge", role=role)["challenge"]
    signature = signing.sign_login(key, role=signed_role or role, challenge=challenge)
    return command("auth.answer", json.dumps({"signature": signature}))


def refusal(client, data):
    client.send(data)
    return client.error()


@pytest.mark.parametrize("role", SECRETS)
def test_a_secret_gives_its_role(stranger, role):
    """Alone, or behind a name: of the role, or of anything else."""
    for argv in ([], ["default"], [b"\xff"], [role]):
        client = stranger()
        assert client.say("AUTH", *argv, SECRETS[role]) == b"OK"
        assert role_of(client) == role


WRONG = [
    ["wrong"],
    [""],
    [b"\xff" * 40],
    ["user:8", SECRETS["user:7"]],
    ["operator", SECRETS["user:7"]],
    [SECRETS["operator"][:-1]],
    [SECRETS["operator"] + "\n"],
]


@pytest.mark.parametrize("argv", WRONG, ids=repr)
def test_a_wrong_secret_leaves_the_connection_what_it_was(stranger, argv):
    client = stranger()
    client.say("AUTH", SECRETS["user:7"])
    facts = client.refused("AUTH", *argv)
    assert (facts["code"], facts["kind"], facts["context"]) == ("WRONGPASS", "permission", "auth")
    assert "wrong secret" in facts["message"]
    assert role_of(client) == "user:7"


def test_where_there_are_no_secrets_guests_may_send_any(connect, serve):
    """Nodes of the time send AUTH whenever their address has a user; strangers are told how to log in."""
    guest, stranger = connect(serve()), connect(serve(closed=True))
    assert (guest.say("AUTH", "whatever"), role_of(guest)) == (b"OK", "guest")
    assert "auth.challenge" in stranger.refused("AUTH", "whatever")["message"]
    facts = stranger.refused("tfgrid.workloads.workload_manager.reservation_list")
    assert (facts["code"], facts["kind"]) == ("NOAUTH", "permission")


@pytest.mark.parametrize(
    ("key", "role"),
    [
        (FIRST_OPERATOR, "operator"),
        (SECOND_OPERATOR, "operator"),
        (JANE, "user:7"),
        (NODE, "node:node-1"),
        (OTHER, NODE_OF_OTHER),
    ],
)
def test_who_has_the_key_gets_the_role(stranger, key, role):
    """A node needs no entry where its id is its key. What is sent behind the login is made in the new role."""
    client = stranger()
    client.send(command("AUTH", SECRETS["node:node-1"]) + say("a"))
    assert (client.reply(), word_of(client.reply())) == (b"OK", "a")
    client.send(say("b") + answer(client, key, role) + command("auth.whoami") + say("c"))
    assert word_of(client.reply()) == "b"
    assert [json.loads(client.reply()) for _ in range(2)] == [{"role": role}] * 2
    assert word_of(client.reply()) == "c"


@pytest.mark.parametrize(
    ("key", "role", "signed_role", "fragment"),
    [
        (OTHER, "operator", "", "signature: the signature does not verify with the key of operator"),
        (OTHER, "user:7", "", "signature: the signature does not verify with the key of user:7"),
        (OTHER, "node:node-1", "", "signature: the signature does not verify with the key of node:node-1"),
        (NODE, NODE_OF_OTHER, "", "signature: the signature does not verify"),
        (FIRST_OPERATOR, "operator", "user:7", "signature: the signature does not verify"),
        (JANE, "user:8", "", "role: there is no user"),
        (NODE, "node:node-2", "", "role: the key of this node is not known"),
        (NODE, "node:node-3", "", "role: the key of this node is not known"),
    ],
)
def test_another_key_is_refused(stranger, key, role, signed_role, fragment):
    client = stranger()
    assert refusal(client, answer(client, key, role, signed_role=signed_role))["message"].startswith(fragment)
    assert role_of(client) == "stranger"


def test_a_challenge_is_worth_one_answer_on_its_connection_within_a_minute(stranger, seconds):
    one, two = stranger(), stranger()
    right = answer(one, JANE, "user:7")
    assert "no valid challenge" in refusal(two, right)["message"]
    answer(two, JANE, "user:7")
    assert "does not verify" in refusal(two, right)["message"]
    assert json.loads(one.ask(right)) == {"role": "user:7"}
    assert "no valid challenge" in refusal(one, right)["message"]
    first, _ = answer(two, JANE, "user:7"), answer(two, JANE, "user:7")
    assert "does not verify" in refusal(two, first)["message"]
    for waited, message in ((59, ""), (60, "no valid challenge")):
        client = stranger()
        client.say("AUTH", SECRETS["operator"])  # a stranger may not be silent for so long
        data = answer(client, JANE, "user:7")
        seconds.now += waited
        assert message in refusal(client, data)["message"] if message else client.ask(data) == b'{"role":"user:7"}'


@pytest.mark.parametrize("way", ["secret", "signature"])
def test_after_five_wrong_logins_the_connection_is_closed(stranger, log, way):
    """Also where a right one came between: it may be another role's that is guessed."""
    client = stranger()
    for number in range(TRIES):
        assert client.say("AUTH", SECRETS["user:7"]) == b"OK"
        assert client.say("RESET") == b"RESET"
        data = command("HELLO", "3", "AUTH", "x", "wrong") if number % 2 else command("AUTH", "wrong")
        assert refusal(client, data if way == "secret" else answer(client, OTHER, "user:7"))["kind"] == "permission"
    assert client.is_closed()
    assert log.wait_for("closing a connection from 127.0.0.1 after 5 failed logins")


@pytest.mark.parametrize("signature", ["00", "zz" * 64, "0" * 130, "ü" * 128])
def test_a_signature_is_hex_text(stranger, signature):
    client = stranger()
    client.call("auth.challenge", role="user:7")
    assert client.refused("auth.answer", json.dumps({"signature": signature}))["path"] == "signature"


@pytest.mark.parametrize(
    ("key", "named", "role"),
    [(JANE, "user:jane", "user:7"), (JANE, "user:Jane", "user:7"), (NODE, "node:north", "node:node-1")],
)
def test_whoever_logs_in_with_a_key_can_be_named(stranger, key, named, role):
    client = stranger()
    assert json.loads(client.ask(answer(client, key, named))) == {"role": role}
    assert role_of(client) == role


def test_strangers_do_not_learn_which_names_exist(stranger):
    client = stranger()
    known, unknown = (refusal(client, answer(client, OTHER, f"user:{name}")) for name in ("jane", "jill"))
    assert str(known).replace("jane", "jill") == str(unknown)


def test_a_role_is_written_as_it_is_shown():
    for text in ("operator", "node:node-1", "node:a:b", "user:7", "user:2147483646"):
        assert str(read_role(text)) == text
    not_roles = (
        "Operator operator:1 host guest stranger node node: user: user:0 user:07 user:1.0 user:2147483647 user:٣"
    )
    for text in ("", "node: a", "node:a\n", "node:" + "x" * 256, None, *not_roles.split()):
        with pytest.raises(InputError, match="must be operator, node:<node id> or user:<threebot id>"):
            read_role(text)


@pytest.mark.parametrize("secret", ["", "é\n\0", "0123456789abcdef", "0123456789abcdef ", "{}%s", "x" * 30])
def test_no_secret_is_ever_shown(secret):
    """Neither in a repr nor in the message of an error."""
    try:
        shown = repr(Gedis(secrets={"operator": f"hunter{secret}"}))
    except InputError as error:
        shown = repr(error) + str(error) + str(error.errors)
    assert "hunter" not in shown


def test_a_minute_after_many_wrong_logins_an_address_is_listened_to_again(seconds):
    """HTTP has no connection that could be closed; a right secret is always taken."""
    access = Authenticator(SECRETS, (), None, None, seconds)

    def log_in(secret=b"wrong"):
        try:
            return str(access.by_secret(secret, host="192.0.2.7"))
        except WorkloadManagerError as error:
            return type(error)

    assert [log_in() for _ in range(6)] == [PermissionDenied] * 5 + [TooManyRequests]
    assert log_in(SECRETS["operator"].encode()) == "operator"
    seconds.now += 60
    assert log_in() is PermissionDenied


def test_a_fault_in_a_login_is_logged_as_one(host, connect, caplog):
    """The phonebook is the host's own here."""
    client = connect(host(gedis=TCP, phonebook=object()))
    client.send(answer(client, JANE, "user:7"))
    assert client.error()["kind"] == "internal"
    assert "Login (" in caplog.text
