"""The commands of the Redis protocol and the names, formats and errors of calls, as clients see them."""

import json

import msgspec
import pytest
from support.wire import Wire

import workloadmanager
from workloadmanager import errors
from workloadmanager.errors import InputError, NotFound, Problem, SchemaError
from workloadmanager.host.own_calls import CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS
from workloadmanager.server.gedis import error_line  # errors that no call of this package raises

from ..hosting import HOLD, SECRETS, TCP, command, say

WORKLOADS = "tfgrid.workloads.workload_manager"
GET, LIST, REGISTER = (
    f"{WORKLOADS}.{name}" for name in ("reservation_get", "reservation_list", "reservation_register")
)


@pytest.fixture
def talk(connect, serve):
    """A guest at a server with secrets."""
    return connect(serve(secrets=SECRETS))


ANSWERED = [
    (["PING"], b"+PONG"),
    (["system.PING"], b"+PONG"),
    (["PING", ""], b"$0\r\n"),
    (["ECHO", b"\0\xff\r\n"], b"$4\r\n\0\xff\r\n"),
    (["SELECT", "0"], b"+OK"),
    (["COMMAND"], b"*0"),
    (["command", "docs", "get"], b"*0"),
    (["COMMAND", "COUNT"], b":0"),
    (["COMMAND", "INFO", "get"], b"*1\r\n$-1"),
    (["CONFIG", "GET", "save"], b"*2\r\n$4\r\nsave\r\n$0\r\n"),
    (["CLIENT", "SETINFO", "LIB-NAME", "redis-py"], b"+OK"),
    (["CLIENT", "NO-EVICT", "on"], b"+OK"),
    (["CLIENT", "GETNAME"], b"$-1"),
    (["CLIENT", "SETNAME", "node-1"], b"+OK"),
    (["CLIENT", "GETNAME"], b"$6\r\nnode-1"),
    (["config_format"], b"+OK"),
    (["CONFIG_FORMAT", "capnp"], b"+OK"),
    (["config_whatever", b"\xff", "like"], b"+OK"),
    (["HELLO", "3", "SETNAME", "cli", "AUTH", "any", SECRETS["user:7"]], b"%7\r\n"),
    (["CLIENT", "GETNAME"], b"$3\r\ncli"),
    (["CONFIG", "GET", "save"], b"%1\r\n$4\r\nsave\r\n$0\r\n"),
    (["COMMAND", "INFO", "get"], b"*1\r\n_"),
    (["INFO", "nothing"], b"=4\r\ntxt:"),
    (["auth.whoami"], b'$17\r\n{"role":"user:7"}'),
    (["config_format", "msgpack"], b"+OK"),
    (["auth.whoami"], b"$13\r\n\x81\xa4role\xa6user:7"),
    (["RESET"], b"+RESET"),
    (["CLIENT", "GETNAME"], b"$-1"),
    (["auth.whoami"], b'$16\r\n{"role":"guest"}'),
    (["QUIT"], b"+OK"),
]
"""One conversation: what comes later sees what was said before."""


def test_redis_tools_are_answered_as_they_expect(connect, serve):
    """To the byte, in both versions of the protocol; a reply arrives at once."""
    client = connect(serve(secrets=SECRETS))
    client.send(b"\r\n*0\r\n*-1\r\nPING\r\nping\n")
    assert [client.socket.recv(7), client.socket.recv(7)] == [b"+PONG\r\n"] * 2  # they can come in two packets
    for argv, reply in ANSWERED:
        client.send(command(*argv))
        received = client.socket.recv(65536)
        assert received.removesuffix(b"\r\n") == reply or (argv[0] == "HELLO" and received.startswith(reply)), argv
    assert client.is_closed()


REFUSED = [
    (["ECHO"], "ECHO takes 1 argument, not 0"),
    (["PING", "a", "b"], "PING takes 0 to 1 arguments, not 2"),
    (["ECHO", "x" * 65537], "ECHO takes at most 65536 bytes"),
    (["SELECT", "1"], "there is only one database: SELECT 0"),
    (["AUTH"], "AUTH takes 1 to 2 arguments, not 0"),
    (["RESET", "all"], "RESET takes 0 arguments, not 1"),
    (["CONFIG", "SET", "save", ""], "CONFIG takes only GET"),
    (["CLIENT", "KILL", "all"], "CLIENT takes"),
    (["CLIENT", "SETNAME", "two words"], "the name of a client is one word"),
    (["CLIENT", "SETNAME", "x" * 256], "the name of a client is one word"),
    (["HELLO", "4"], "the server speaks version 2 and 3"),
    (["HELLO", "3", "AUTH", "name"], "HELLO takes a version"),
    (["HELLO", "3", "AUTH", "default", "wrong"], "wrong secret"),
    (["HELLO", "3", "AUTH", "default", SECRETS["operator"], "SETNAME", "two words"], "the name of a client"),
    (["GET", "key"], 'there is no command "GET"'),
    (["pong"], 'there is no command "pong"; did you mean "ping"?'),
    ([f"{WORKLOADS}.reservation_gt"], f'there is no command "{WORKLOADS}.reservation_gt"; did you mean "{GET}"?'),
    ([b"\x1b[2J\r\n\xff" + b"x" * 100_000], 'there is no command "'),
    (["auth.whoami", '{"who":"me"}'], "who: is not an argument of this call"),
    (
        ["auth.challenge", '{"roll":"operator"}'],
        "2 mistakes: roll: is not an argument of this call; did you mean 'role'?",
    ),
    (["auth.challenge", '{"role":7}'], "role: must be a text"),
    (["system.metrics", '{"what":"secrets"}'], "what: is not an argument of this call"),
    (["system.api_meta", "[]"], "the payload is not a JSON object"),
    (["system.api_meta", '{"package":"gate"}'], "package: "),
    ([GET], "reservation_id: is missing; reservation_get needs it"),
    ([GET, ""], "the payload is empty"),
    ([GET, '{"id":1}'], "2 mistakes: id: is not an argument of reservation_get"),
    ([GET, '{"reservation_id":' + "9" * 4000 + "}"], "reservation_id: must be from"),
    ([GET, '{"reservation_id":' + "[" * 140_000 + "]" * 140_000 + "}"], "the payload is nested too deeply"),
    ([GET, '{"reservation_id":1}', "{}", "{}"], "a call has a name, arguments and at most a header"),
    ([GET, "reservation_id", "7"], "a call takes its arguments as one JSON object, as in"),
    ([GET, "{}", "[]"], "header: the header after the arguments is invalid"),
    (
        [GET, "{}", '{"content_type":"capnp"}'],
        "header.content_type: must be auto, json or msgpack, not the text 'capnp'",
    ),
    ([REGISTER, '{"reservation":[]}'], "reservation: must be an object, not a list"),
]


@pytest.mark.parametrize(("argv", "message"), REFUSED, ids=[str(argv)[:50] for argv, _ in REFUSED])
def test_an_error_is_one_sentence_and_changes_nothing(talk, argv, message):
    facts = talk.refused(*argv)
    assert facts["message"].startswith(message)
    assert facts["message"].isprintable()
    assert len(facts["message"]) < 600
    assert facts["kind"] == facts["cat"] in ("input", "not_found", "permission")
    assert facts["level"] == 40
    if message.startswith("2 mistakes"):
        assert len(facts["errors"]) == 2
    assert talk.call("auth.whoami") == {"role": "guest"}
    assert talk.say("CLIENT", "GETNAME") is None
    assert talk.say("HELLO")[4:6] == [b"proto", 2]


def test_a_transaction_is_refused_as_a_whole(talk):
    """Between MULTI and its end nothing is carried out; after that the connection goes on."""
    for end, code in (("EXEC", "EXECABORT"), ("DISCARD", "")):
        assert "pipeline(transaction=False)" in talk.refused("MULTI")["message"]
        assert "transactions are not supported" in talk.refused(LIST, "{}")["message"]
        assert talk.refused(end)["code"] == code if code else talk.say(end) == b"OK"
        assert talk.call(LIST) == {"reservations": []}


# Names


def test_every_call_has_the_names_of_its_time(talk):
    """Nodes of five dates used three prefixes, in any case; calls of other packages are named after these."""
    prefixes = (WORKLOADS, "tfgrid.directory.workload_manager", "default.workload_manager")
    names = {f"{prefix}.{call}": call for call in CALLS for prefix in prefixes}
    names |= {f"{prefix}.reservations_list": "reservation_list" for prefix in prefixes}
    for prefix in ("tfgrid.directory", "default"):
        names |= {f"{prefix}.{call.replace('_', '.', 1)}": call for call in DIRECTORY_CALLS}
    names |= {f"tfgrid.phonebook.{call.replace('_', '.', 1)}": call for call in PHONEBOOK_CALLS}
    names |= {HOLD: "hold", "test.gates.hold_as_before": "hold"}
    for name, call in names.items():
        assert talk.refused(name.title(), '{"nonsense":1}')["call"] == call
    for name in (
        "default.users.get",
        "tfgrid.workloads.nodes.add",
        "tfgrid.directory.nodes_add",
        f"{WORKLOADS}._login",
    ):
        assert talk.refused(name, "{}")["kind"] == "not_found"


def test_calls_that_do_not_run_are_neither_described_nor_guessed(host, connect):
    """A host with a directory of its own has none of that here, and its packages may use the names."""
    client = connect(host(gedis=TCP, directory=object()))
    running = {call["name"] for call in client.call("system.api_meta")["calls"]}
    assert running > {*CALLS, *PHONEBOOK_CALLS}
    assert running.isdisjoint(DIRECTORY_CALLS)
    _, _, guess = client.refused("tfgrid.directory.nodes.lst")["message"].partition("; did you mean ")
    assert "directory" not in guess


def test_the_calls_describe_themselves(talk):
    """Each with its names, arguments and access; what a schema refers to is described once."""
    meta = talk.call("system.api_meta")
    calls = {call["name"]: call for call in meta["calls"]}
    assert {*CALLS, *DIRECTORY_CALLS, *PHONEBOOK_CALLS, "hold", "auth.challenge", "system.health"} <= set(calls)
    assert all(call["help"] and call["command"] == call["names"][0] for call in calls.values())
    assert calls["auth.answer"]["access"] == "anybody"
    fields = [field for schema in meta["schemas"].values() for field in schema["fields"]]
    fields += [field for call in calls.values() for field in call["arguments"] + call["reply"].get("fields", [])]
    used = {field["schema"] for field in fields if "schema" in field}
    assert used | {call["reply"]["schema"] for call in calls.values() if "schema" in call["reply"]} == set(
        meta["schemas"]
    )
    described = talk.call("system.api_meta", package="Gates")
    assert (described["packages"], [call["name"] for call in described["calls"]]) == (["gates"], ["hold", "pass_on"])
    tone = {
        "choices": ["warm", "cold"],
        "default": 0,
        "name": "tone",
        "python": "int",
        "required": False,
        "type": "(E)",
    }
    assert calls["hold"]["arguments"] == [
        {"name": "word", "type": "(S)", "python": "str", "help": "what comes back", "default": "", "required": True},
        {"name": "times", "type": "(I)", "python": "int", "help": "how often", "default": 1, "required": False},
        tone,
    ]
    packed = talk.say("system.api_meta", b"\x80")
    assert msgspec.msgpack.decode(packed) == meta


# Formats

JSON, PACKED = b'{"role":"guest"}', b"\x81\xa4role\xa5guest"


@pytest.mark.parametrize(
    ("session", "argv", "reply"),
    [
        ([], [b" \n{}"], JSON),
        ([], [b"\x80"], PACKED),
        ([], [b"{}", b'{"response_type":"msgpack"}'], PACKED),
        ([], [b"\x80", b'{"content_type":"msgpack","response_type":"JSON"}'], JSON),
        ([], [b"{}", b'{"content_type":"","response_type":null,"else":1}'], JSON),
        (["config_format", "msgpack"], [], PACKED),
        (["config_format", "msgpack"], [b"{}"], None),
        (["config_format", "json"], [b"\x80"], None),
        (["config_content_type", "msgpack"], [], PACKED),
        (["config_response_type", "msgpack"], [b"{}"], PACKED),
    ],
)
def test_a_reply_has_the_format_of_the_payload_unless_something_else_was_said(talk, session, argv, reply):
    if session:
        talk.say(*session)
    if reply is None:
        assert talk.refused("auth.whoami", *argv)["message"].startswith("the payload ")
    else:
        assert talk.say("auth.whoami", *argv) == reply


def test_a_page_is_no_longer_than_the_limit(connect, serve, manager):
    """Whatever was asked for; what is no number is refused by the call."""
    for number in range(5):
        manager.phonebook.add(
            name=f"user {number}", public_key=workloadmanager.signing.Key(bytes([number]) * 32).public_key
        )
    client = connect(serve(limits=workloadmanager.server.Limits(maximum_page=3)))
    users = "tfgrid.phonebook.users.list"
    for limit, length in ((None, 3), (0, 3), ("", 3), ("4", 3), (99999999999999999999, 3), (2, 2), ("2", 2)):
        assert len(client.call(users, limit=limit)["users"]) == length
    assert len(client.call(users)["users"]) == 3
    assert client.refused(users, '{"limit":"many"}')["path"] == "limit"


def test_so_many_hosts_of_old_nodes_are_remembered_and_no_more(serve):
    """The one that is silent for longest is forgotten."""
    state = serve().state
    state.polls.update(dict.fromkeys(["a", "b", *map(str, range(9_998))]))  # more than a test can connect from
    for host in "ac":
        Wire(state, is_open=True, peer=host).send(command("default.workload_manager.workloads_list", '{"node_id":"n"}'))
    assert [host in state.polls for host in "abc"] == [True, False, True]


# Who is told what


@pytest.mark.parametrize(
    ("role", "sections", "is_operator"),
    [
        ("stranger", [b"# Server"], False),
        ("node:node-1", [b"# Server", b"# Clients"], False),
        ("operator", [b"# Server", b"# Clients"], True),
    ],
)
def test_what_the_server_counts_is_not_for_everybody(connect, serve, role, sections, is_operator):
    client = connect(serve(closed=True, secrets=SECRETS))
    if role in SECRETS:
        client.say("AUTH", SECRETS[role])
    lines = client.say("INFO").splitlines()
    assert [line for line in lines if line.startswith(b"#")] == sections
    assert b"workloadmanager_version:1.2.3" in lines
    assert client.say("INFO", "clients") == (b"# Clients\r\nconnected_clients:3\r\n" if role in SECRETS else b"")
    health = client.call("system.health")
    assert (health["ready"], bool(health["checks"])) == (True, is_operator)
    if is_operator:
        assert "workloadmanager_reservations" in client.call("system.metrics")["text"]
    else:
        assert "operator" in client.refused("system.metrics")["message"]


# Errors


def test_a_fault_of_a_package_is_an_answer_without_its_words(talk, caplog):
    """They may hold a secret; the log has the place."""
    for word in ("fail", "nonsense"):
        facts = talk.refused(HOLD, json.dumps({"word": word}))
        assert (facts["kind"], facts["call"]) == ("internal", "hold")
        assert not any(each in str(facts) for each in ("hunter2", "/srv", "Traceback", "object"))
    assert "hold failed with TypeError" in caplog.text
    assert talk.ask(say("next")) == b'{"word":"next"}'


def line(error, call=""):
    """Return what the line of an error says."""
    data = error_line(error, call)
    assert data.startswith(b"-ERR {")
    assert (data.isascii(), data.count(b"\n"), data.count(b"\r"), data[-3:]) == (True, 1, 1, b"}\r\n")
    return json.loads(data[5:])


def test_each_kind_of_error_is_one_line_that_nodes_and_programs_read():
    """Nodes read message, level, context and cat; programs read the rest."""
    for kind in (getattr(errors, name) for name in errors.__all__ if name != "Problem"):
        error = kind("it does\r\nnot fit ü\ud800", path="a.b", call="nodes_get")
        assert line(error, "farms_get") == {
            "message": f"a.b: {error.message}",
            "level": 40,
            "context": "nodes_get",
            "cat": kind.kind,
            "kind": kind.kind,
            "path": "a.b",
            "call": "nodes_get",
        }
    assert line(NotFound("there is none"), "farms_get")["context"] == "farms_get"


def test_thousands_of_errors_make_a_short_reply():
    facts = line(InputError.of(Problem("is unknown", path=f"field{number}") for number in range(5000)))
    assert len(facts["errors"]) == 101
    assert facts["errors"][-1] == {"message": "these are the first 100 of 5,000 mistakes"}


@pytest.mark.parametrize("count", [1, 2])
def test_no_file_of_the_host_is_named(count):
    """A package may raise what its loader found."""
    problems = [Problem("is unknown", path="name", source="/srv/secret/models/a.toml", line=3)] * count
    assert "/srv" not in str(line(SchemaError.of(problems)))
    assert line(SchemaError.of(problems))["message"] == "; ".join(["name: is unknown"] * count)
