"""What a hostile client sends, and what it may be answered."""

import json

import hiredis
from hypothesis import strategies as st

from workloadmanager.server import Limits

from .hosting import PING, command

LIMITS = Limits(maximum_request_bytes=128 * 1024, maximum_page=5, maximum_page_bytes=16 * 1024)
KINDS = {"input", "not_found", "permission", "conflict", "overloaded", "unavailable"}
"""The kinds of errors that a client may cause; ``internal`` would be a fault of the package."""

DEEP = 3000
VALUES = [
    *b"null true 0 -1 2 3 1.5 1e400 NaN 2147483647 2147483648 9223372036854775808 01 +1 0x10".split(),
    *b'"" "1" "-1" "1-1" "2-1" "1-99999999999999999999" "node-1" "operator" "deploy" "%s%n" "__class__"'.split(),
    *b'"\\r\\n-ERR{}\\r\\n+OK\\r\\n" "\\u0000" "\\u001b[31m" "\\ud800" "\xff" "\xc0\x80" "10.0.0.0/8"'.split(),
    *b'[] {} [null] [[]] [{}] {"":0} {"a":1,"a":1} {"id":5} {"json":{"a":1}} ] } nul'.split(),
    b"",
    b"9" * 5000,
    b'"' + b"x" * 30_000 + b'"',
    b'"' + b"00" * 64 + b'"',
    b'"' + b"A" * 86 + b'=="',
    b'"01/01/2019 9pm:10"',
    '"\u2028\u202e\ufeff\uff11"'.encode(),
    b"[" * DEEP + b"]" * DEEP,
    b"[" * DEEP,
    b'{"a":' * 300 + b"1" + b"}" * 300,
    b"[" + b",".join([b"{}"] * DEEP) + b"]",
    b"{" + b",".join(b'"%d":0' % number for number in range(DEEP)) + b"}",
]
PACKED = [
    *(b"\x80", b"\xc1", b"\x81\x01\x01", b"\x81\xa1a\xc1", b"\xdf\xff\xff\xff\xff", b"\x82\xa1a\x01\xa1a\x02"),
    *(b"\x81\xa1a\xdb\xff\xff\xff\xff", b"\x81\xa1a\xd7\xff" + b"\xff" * 8, b"\x81\xa1a" * DEEP + b"\x01"),
]
HEADERS = [b"{}", b'{"response_type":"msgpack"}', b'{"content_type":5}', b'{"other":"x"}', b"", b"[]", b"\xff"]
NUMBERS = [*b"0 1 2 3 5 16 17 100 131072 1000000000 99999999999 -1 -0 00 01 +1 0x1 1.0 a".split(), b"", b" 1", b"\xb2"]
COMMANDS = [
    *(b"PING", b"PING a b", b"ECHO", b"HELLO 3", b"HELLO 4", b"HELLO 3 AUTH a", b"CLIENT", b"CLIENT SETNAME \xff"),
    *(b"CLIENT LIST", b"CONFIG GET *", b"CONFIG SET requirepass a", b"COMMAND DOCS", b"INFO", b"INFO \xff server"),
    *(b"SELECT 99999999999999999999", b"RESET", b"config_format msgpack", b"config_format \xff", b"AUTH a b c"),
    *(b"MULTI", b"EXEC", b"DISCARD", b"QUIT", b"system.api_meta", b"auth.whoami {}", b"auth.whoami \x80", b"_login"),
    *(b'auth.challenge {"role":["operator"]}', b'auth.answer {"signature":"00"}', b"GET / HTTP/1.1", b"x" * 30_000),
    *(b"tfgrid.workloads.workload_manager._sweep", b"tfgrid.workloads.workload_manager.", b"default.nodes.list"),
]
"""Commands of the connection, a word for each part; some of them are none."""


def noise():
    """Return a strategy for bytes that are hardly commands, and for pieces of what commands are made of."""
    pieces = [*b"* $ 0 1 2 -1 : *1000000000 \r \n \r\n *1\r\n$4\r\n *-1\r\n $-1\r\n".split(b" "), PING]
    almost = [
        *(b"*%b\r\n$4\r\nPING\r\n" % number for number in NUMBERS),
        *(b"*2\r\n$4\r\nPING\r\n$%b\r\nx\r\n" % number for number in NUMBERS),
        *(b"*0\r\n", b"\n", b"*1\n$4\nPING\n", b"*1\r\n$4\r\nPING\n\r", b"*1\r\n:4\r\n", b"*1\r\n$0\r\n\r\n"),
        *(b"pInG\r\n", b"PING x\r\n", b"PING\n", b"*17\r\n" + b"$1\r\na\r\n" * 17, b"*16\r\n" + b"$1\r\na\r\n" * 16),
        *[PING] * 40,
    ]
    parts = st.one_of(st.sampled_from(almost), st.sampled_from(pieces))
    return st.one_of(st.binary(max_size=60), st.lists(parts, max_size=8).map(b"".join))


def damaged(commands):
    """Return a strategy for commands in whose bytes something was lost, doubled or turned."""

    def make(chosen, chance):
        data = bytearray(b"".join(chosen))
        index, size = chance.randint(0, len(data)), chance.choice([1, 1, 2, 10, 1000])
        change = chance.choice([b"", data[index : index + size] * 2, b"\r\n", b"0", b"\0", b"$", b"{", b"\xff"])
        data[index : index + size] = change
        return bytes(data)

    chance = st.randoms(use_true_random=False)
    return st.builds(make, st.lists(st.sampled_from(commands), min_size=1, max_size=4), chance)


def hostile_calls(calls):
    """Return a strategy for calls with the right names, where most values are what they should never be."""

    def make(name, chance):
        call = calls[name]
        fields = [*call.required, *call.optional, "id"]
        chosen = chance.sample(fields, chance.randint(0, len(fields)))
        payload = b"{" + b",".join(b'"%b":%b' % (each.encode(), chance.choice(VALUES)) for each in chosen) + b"}"
        parts = [payload if chance.random() < 0.9 else chance.choice(VALUES + PACKED)]
        return command(name, *parts, *[chance.choice(HEADERS)] * (chance.random() < 0.1))

    return st.builds(make, st.sampled_from(list(calls)), st.randoms(use_true_random=False))


def read_replies(data):
    """Return the replies in some bytes, errors as what they say; whatever is not exactly that fails the test."""
    reader, replies = hiredis.Reader(), []
    reader.feed(data)
    while (reply := reader.gets()) is not False:
        replies.append(_facts(str(reply)) if isinstance(reply, hiredis.ReplyError) else reply)
    assert not reader.has_data()
    return replies


def _facts(line):
    """Return what an error says, once it is seen that it has the form that nodes read."""
    code, _, text = line.partition(" ")
    assert code in ("ERR", "NOAUTH", "WRONGPASS", "NOPROTO", "EXECABORT"), line
    assert line.isascii(), line
    facts = json.loads(text)
    assert facts["message"], facts
    assert (facts["level"], facts["kind"]) == (40, facts["cat"])
    assert facts["cat"] in KINDS, facts
    known = {
        "message",
        "level",
        "context",
        "cat",
        "kind",
        "path",
        "call",
        "errors",
        "next_step",
        "advice",
        "message_code",
    }
    assert set(facts) <= known, facts
    return facts
