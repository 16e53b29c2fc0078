"""The types: what each takes, keeps and refuses, and in which words."""

import calendar
import enum
import ipaddress
import uuid
from collections import OrderedDict
from decimal import Decimal

import pytest

from workloadmanager.errors import InputError
from workloadmanager.schema import NOT_SET, NOT_SET_64, Registry, read_numeric

NOW = 1_800_000_000  # 2027-01-15T08:00:00Z
SURROGATE = "half \ud83d"
ADDRESS = "must be an IP address such as '10.0.0.2' or 'fd00::2'"
RANGE = "must be an IP range such as '10.10.0.0/16' or 'fd00::/64'"
AMOUNT = "must be a number, or an amount such as '10 USD', '1k' or '10%'"


class Step(enum.IntEnum):
    """A number with a name that is no value of a schema."""

    one = 1


@pytest.mark.parametrize(
    ("kind", "value", "expected"),
    [
        ("S", "", ""), ("S", " as it is\n", " as it is\n"), ("S", "none", "none"), ("S", '"quoted"', '"quoted"'),
        ("S", "nul \0 and ünïcode 😀", "nul \0 and ünïcode 😀"), ("path", "/a/b", "/a/b"),
        ("multiline", "one line", "one line"), ("multiline", "two\nlines", "two\nlines"), ("I", 0, 0), ("I", -5, -5),
        ("I", "5", 5), ("I", "-5", -5), ("I", "007", 7), ("I", "", NOT_SET), ("I", NOT_SET, NOT_SET),
        ("I", -(2**31), -(2**31)), ("I", Step.one, 1), ("I64", 2**62, 2**62), ("I64", "", NOT_SET_64), ("F", 1, 1.0),
        ("F", 1.5, 1.5), ("B", True, True), ("B", False, False), ("P", 0.25, 0.25), ("P", 1, 1.0), ("P", "10%", 0.1),
        ("P", "12.5 %", 0.125), ("ipport", 80, 80), ("ipport", "80", 80), ("ipport", 0, 65535),
        ("ipport", "", 65535), ("bytes", "", b""), ("bytes", "AAEC", b"\x00\x01\x02"), ("bytes", b"raw", b"raw"),
        ("bytes", bytearray(b"raw"), b"raw"), ("bytes", memoryview(b"raw"), b"raw"),
        ("email", "Some.One@Example.ORG", "some.one@example.org"), ("email", "", ""),
        ("u", "https://example.org/a?b=c#d", "https://example.org/a?b=c#d"),
        ("u", "example.org:8080", "example.org:8080"), ("u", "", ""), ("tel", "+32 (475) 12-34,56", "+32475123456"),
        ("tel", "123456x12", "123456x12"), ("tel", "", ""),
        ("guid", "1F0EFC6C-3F0F-4C8B-9B1C-0123456789AB", "1f0efc6c-3f0f-4c8b-9b1c-0123456789ab"),
        ("guid", "1f0efc6c3f0f4c8b9b1c0123456789ab", "1f0efc6c-3f0f-4c8b-9b1c-0123456789ab"),
        ("ipaddr", "10.0.0.1", "10.0.0.1"), ("ipaddr", "FD00::1", "FD00::1"), ("ipaddr", "localhost", "127.0.0.1"),
        ("iprange", "10.10.1.7/24", "10.10.1.7/24"),
        ("iprange", "10.10.1.0/255.255.255.0", "10.10.1.0/255.255.255.0"), ("iprange", "10.10.1.7", "10.10.1.7"),
        ("iprange", "fd00::/64", "fd00::/64"), ("iprange", "", "::/128"), ("T", 0, 0), ("T", 2**32 - 1, 2**32 - 1),
        ("T", "1800000000", 1800000000), ("T", "", 0), ("D", 1800000000, 1799971200), ("N", 5, "5"),
        ("N", 0.5, "0.5"), ("N", "10 USD", "10 USD"), ("N", "10eur", "10 EUR"), ("N", "10%", "10%"),
        ("N", "1k", "1000"), ("N", "1M", "1000000"), ("N", "0.1m EUR", "100000 EUR"), ("N", "-1.50 usd", "-1.5 USD"),
        ("N", "1 mxn", "1 MXN"), ("N", "-0.0", "0"), ("N", "", "0"), ("N", 10**20, "100000000000000000000"),
        ("dict", {}, {}),
        ("dict", {"a": [None, True, 1, 1.5, "x", {"b": ()}]}, {"a": [None, True, 1, 1.5, "x", {"b": []}]}),
        ("dict", OrderedDict(a=1), {"a": 1}),
        ("dict", {"": 2**64 - 1, "low": -(2**63)}, {"": 2**64 - 1, "low": -(2**63)}), ("json", [1, "2"], [1, "2"]),
        ("json", 5, 5), ("json", False, False), ("json", '{"a": [1]}', {"a": [1]}), ("json", "[]", []),
        ("json", "5", 5), ("json", "null", {}), ("LI", [1, "2"], [1, 2]), ("LI", (1, 2), [1, 2]), ("LI", [], []),
        ("LS", ["", "a"], ["", "a"]), ("Ldict", [{}], [{}]),
    ]
)  # fmt: skip
def test_a_value_that_fits_is_kept(kept, kind, value, expected):
    found = kept(kind, value)
    assert found == expected
    assert type(found) is type(expected)


@pytest.mark.parametrize(
    ("kind", "value", "message"),
    [
        ("S", 5, "must be a text, not 5"), ("S", True, "must be a text, not true"),
        ("S", b"x", "must be a text, not bytes"), ("S", [], "must be a text, not a list"),
        ("S", {}, "must be a text, not an object"), ("S", Decimal(1), "must be a text, not a Decimal"),
        ("S", SURROGATE, "has a lone surrogate (half a character), which cannot be encoded as UTF-8"),
        ("I", 1.0, "must be a whole number, not 1.0"), ("I", True, "must be a whole number, not true"),
        ("I", "1.5", "must be a whole number, not the text '1.5'"),
        ("I", " 5", "must be a whole number, not the text ' 5'"),
        ("I", "\u0665", "must be a whole number, not the text '\u0665'"),
        ("I", "9" * 5000, "must be a whole number, not a text of 5000 characters"),
        ("I", 2**31, "must be from -2147483648 to 2147483647, not 2147483648"),
        ("I", "2147483648", "must be from -2147483648 to 2147483647, not the text '2147483648'"),
        ("I", 10**100, "must be from -2147483648 to 2147483647, not a very large number"),
        ("I64", 2**63, "must be from -9223372036854775808 to 9223372036854775807, not 9223372036854775808"),
        ("F", "1.5", "must be a number, not the text '1.5'"), ("F", "", "must be a number, not the text ''"),
        ("F", True, "must be a number, not true"), ("F", float("nan"), "must be a finite number, not nan"),
        ("F", float("inf"), "must be a finite number, not inf"),
        ("F", 10**400, "must be a finite number, not a very large number"), ("B", 1, "must be true or false, not 1"),
        ("B", "true", "must be true or false, not the text 'true'"),
        ("B", "", "must be true or false, not the text ''"),
        ("P", 1.5, "must be a fraction from 0 to 1 or a text such as '10%', not 1.5"),
        ("P", "101%", "must be a fraction from 0 to 1 or a text such as '10%', not the text '101%'"),
        ("ipport", 65536, "must be a port from 1 to 65535, not 65536"),
        ("ipport", -1, "must be a port from 1 to 65535, not -1"),
        ("ipport", True, "must be a port from 1 to 65535, not true"),
        ("bytes", 5, "must be base64 text, not 5"),
        ("bytes", "not base64!", "must be base64 text, not the text 'not base64!'"),
        ("bytes", "é===", "must be base64 text, not the text 'é==='"),
        ("email", "someone", "must be an email address such as 'someone@example.org', not the text 'someone'"),
        ("u", "localhost:80", "must be a web address such as 'https://example.org/page', not the text 'localhost:80'"),
        ("tel", "12.34.56", "must be a telephone number such as '+32 475 12 34 56', not the text '12.34.56'"),
        ("guid", "x", "must be a version 4 UUID, not the text 'x'"),
        ("guid", str(uuid.NAMESPACE_DNS), f"must be a version 4 UUID, not the text '{uuid.NAMESPACE_DNS}'"),
        ("ipaddr", "10.0.0.1/24", f"{ADDRESS}, not the text '10.0.0.1/24'"),
        ("ipaddr", "fe80::1%eth0", f"{ADDRESS}, not the text 'fe80::1%eth0'"),
        ("ipaddr", "010.0.0.1", f"{ADDRESS}, not the text '010.0.0.1'"),
        ("ipaddr", 167772161, "must be a text, not 167772161"),
        ("ipaddr", ipaddress.ip_address("10.0.0.1"), "must be a text, not an IPv4Address"),
        ("iprange", "10.0.0.0/33", f"{RANGE}, not the text '10.0.0.0/33'"),
        ("T", 1.5, "must be seconds since 1970 as a whole number, or a date text, not 1.5"),
        ("T", True, "must be seconds since 1970 as a whole number, or a date text, not true"),
        ("T", -1, "must be from 0 to 4294967295 seconds since 1970, not -1"),
        ("N", "ten", f"{AMOUNT}, not the text 'ten'"), ("N", "1k%", f"{AMOUNT}, not the text '1k%'"),
        ("N", 10**28, f"must be a number of at most 28 digits, not {10**28}"),
        ("N", "1" * 29, f"{AMOUNT}, not the text '{'1' * 29}'"), ("N", True, "must be a number, not true"),
        ("N", float("inf"), "must be a finite number, not inf"), ("dict", [], "must be an object, not a list"),
        ("dict", "{}", "must be an object, not the text '{}'"), ("json", "{", "must be JSON text, not the text '{'"),
        ("json", '"text"', "must be a JSON value other than a text, or the JSON text of one"),
        ("json", "NaN", "must be a JSON value, not nan"),
        ("json", "[" * 100_000, "must be JSON text, not a text of 100000 characters"),
        ("json", {1, 2}, "must be a JSON value, not a set"),
        ("json", 2**64, "must be a JSON value, not 18446744073709551616"),
        ("LI", "1,2", "must be a list, not the text '1,2'"), ("LI", 1, "must be a list, not 1"),
        ("LI", {"a": 1}, "must be a list, not an object"), ("LS", {"a"}, "must be a list, not a set"),
    ]
)  # fmt: skip
def test_a_value_that_does_not_fit_is_refused_in_plain_words(refused, kind, value, message):
    assert refused(kind, value) == message


@pytest.mark.parametrize(
    ("kind", "value", "path", "message"),
    [
        ("LI", [1, "x", None], "field[1]", "must be a whole number, not the text 'x'"),
        ("LI", [1, None], "field[1]", "must not be null: a list holds values only"),
        ("Lipaddr", ["10.0.0.1", "junk"], "field[1]", ADDRESS),
        ("dict", {"a": {"b": [1, 2**64]}}, "field.a.b[1]", "must be a JSON value, not 18446744073709551616"),
        ("dict", {"a": b"x"}, "field.a", "must be a JSON value, not bytes"),
        ("dict", {"a": SURROGATE}, "field.a", "has a lone surrogate"),
        ("dict", {"a": {1: 2}}, "field.a", "has a key that must be a text, not 1"),
        ("dict", {SURROGATE: 1}, "field", "has a key that has a lone surrogate"),
        ("json", '[{"a": NaN}]', "field[0].a", "must be a JSON value, not nan"),
    ]
)  # fmt: skip
def test_an_error_inside_a_value_has_its_own_path(schema_from, kind, value, path, message):
    with pytest.raises(InputError) as caught:
        schema_from(f"field = ({kind})").convert({"field": value})
    assert caught.value.errors[0].path == path
    assert caught.value.errors[0].message.startswith(message)


@pytest.mark.parametrize("kind", ["dict", "json"])
def test_free_data_may_be_64_deep_and_no_deeper(kept, schema_from, kind):
    deep = {}
    for _ in range(63):
        deep = {"a": deep}
    assert kept(kind, deep) == deep
    endless = {}
    endless["a"] = endless
    for value in ({"a": {"a": deep}}, endless):
        with pytest.raises(InputError, match="more than 64 deep"):
            schema_from(f"field = ({kind})").convert({"field": value})


def test_each_new_object_draws_a_guid_of_its_own(schema_from):
    """A stored one without it reads as one without."""
    schema = schema_from("field = (guid)")
    drawn = {schema.convert(value).field for value in ({}, {"field": None}, {"field": ""})}
    assert {uuid.UUID(each).version for each in drawn} == {4}
    assert (len(drawn), schema.decode(b"\x80").field) == (3, "")


def test_an_object_of_a_schema_is_taken_as_free_data(schema_from):
    inner = schema_from('mode = "seq,user" (E)', "raw = (bytes)").convert({"mode": "user", "raw": b"x"})
    for kind in ("dict", "json"):
        outer = schema_from(f"content = ({kind})").convert({"content": inner})
        assert outer.content == {"mode": 1, "raw": "eA=="}


def test_an_amount_can_be_taken_apart():
    assert [read_numeric(text) for text in ("0.1m EUR", "10%")] == [(100_000, "EUR", False), (10, "", True)]
    with pytest.raises(InputError, match="'ten'"):
        read_numeric("ten")


@pytest.mark.parametrize(
    ("expression", "default"),
    [
        ("5 (I)", 5), ("5 (I64)", 5), ("5 (T)", 5), ("86400 (D)", 86400), ("80 (ipport)", 80),
        ("10 EUR (N)", "10 EUR"), ("10.0.0.1 (ipaddr)", "10.0.0.1"), ('"10.10.0.0/16" (iprange)', "10.10.0.0/16"),
        ('"hdd,ssd" (E)', "hdd"),
    ]
)  # fmt: skip
def test_an_empty_text_means_the_default_of_the_property(schema_from, expression, default):
    schema = schema_from(f"field = {expression}", 'text = "something" (S)')
    made = schema.convert({"field": "", "text": ""})
    assert (made.field, made.text) == (default, "")


def test_an_empty_text_in_a_list_means_the_default_of_the_type(schema_from):
    schema = schema_from("numbers = (LI)", "ranges = (Liprange)", "guids = (Lguid)")
    made = schema.convert({"numbers": [""], "ranges": [""], "guids": [""]})
    assert (made.numbers, made.ranges) == ([NOT_SET], ["::/128"])
    assert len(made.guids[0]) == 36


def second(*parts):
    """Return the Unix time of a date in UTC."""
    return calendar.timegm((*parts, 0, 0, 0)[:6])


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("1234567890", 1234567890), ("06/28", second(2027, 6, 28)), ("6/8", second(2027, 6, 8)),
        ("2026/11/24", second(2026, 11, 24)), ("26/11/24", second(2026, 11, 24)),
        ("24/11/2026", second(2026, 11, 24)), ("4/1/2026", second(2026, 1, 4)), ("01/02/03", second(2001, 2, 3)),
        ("15/12/03 22:00", second(2015, 12, 3, 22)), ("2026/11/24 18:30:59", second(2026, 11, 24, 18, 30, 59)),
        ("01/01/2019 9pm:10", second(2019, 1, 1, 21, 10)), ("01/01/2019 12AM:10", second(2019, 1, 1, 0, 10)),
        ("01/01/2019 12pm:10", second(2019, 1, 1, 12, 10)), ("2026-11-24", second(2026, 11, 24)),
        ("2026-11-24T18:30:00Z", second(2026, 11, 24, 18, 30)), ("2026-11-24 18:30", second(2026, 11, 24, 18, 30)),
        ("2026-11-24T18:30:00+02:00", second(2026, 11, 24, 16, 30)), ("+4h", NOW + 4 * 3600),
        ("-4h", NOW - 4 * 3600), ("+ 30 s", NOW + 30), ("+5m", NOW + 300), ("+2d", NOW + 2 * 86400),
        ("+1w", NOW + 7 * 86400), ("+1M", NOW + 30 * 86400), ("+1Y", NOW + 365 * 86400),
        (" 2026/11/24 ", second(2026, 11, 24)), ("20261124", second(2026, 11, 24)),
    ]
)  # fmt: skip
def test_a_date_text_is_read_as_a_second(kept, text, expected):
    assert kept("T", text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "now", "tomorrow", "31/31/2026", "2026/02/30", "2026/11/2026", "11/2026", "1/2/3", "2026/1/1 25:00",
        "2026/1/1 1:60", "2026/1/1 13pm:00", "2026/1/1 0am:00", "2026-13-01", "2026-11-24T", "20261124T10",
        "0000-01-01", "1.5", "-5", "+4x", "+4", "1/1/1/1", "2028", "20281301",
    ]
)  # fmt: skip
def test_a_text_that_is_no_date_is_refused(kept, text):
    with pytest.raises(InputError, match=r"must be seconds since 1970, or a date such as '2026/11/24 18:30'"):
        kept("T", text)


def test_a_date_is_kept_as_far_as_it_can_be(kept):
    """A day is put back to midnight, and what counts from now needs to know the time."""
    for text in ("1969/12/31", "2200/1/1", "-99Y", "+99Y", "+9999999999Y"):
        with pytest.raises(InputError, match="must be from 0 to 4294967295 seconds since 1970"):
            kept("T", text)
    assert {kept("D", text) for text in ("2027/01/15 18:00", "+4h", "01/15")} == {second(2027, 1, 15)}
    for text in ("+4h", "06/28"):
        with pytest.raises(InputError, match=r"must be a full date; the text .* counts from the current time"):
            kept("T", text, now=None)


def test_one_conversion_has_one_now():
    ticks = iter(range(100))
    (schema,) = Registry(clock=lambda: next(ticks)).add_text("@url = test.schema.1\na = (T)\nb = (T)")
    made = schema.convert({"a": "+1s", "b": "+1s"})
    assert made.a == made.b == 1


@pytest.mark.parametrize(
    ("value", "ending"),
    [
        ("usr", "not the text 'usr'; did you mean 'user'?"), ("zzzz", "not the text 'zzzz'"),
        ("1", "not the text '1'"), (-1, "not -1"), (2, "not 2"), (True, "not true"), (1.0, "not 1.0"),
        ([], "not a list"),
    ]
)  # fmt: skip
def test_an_enumeration_refuses_what_its_list_does_not_have(schema_from, value, ending):
    with pytest.raises(InputError) as caught:
        schema_from('field = "seq,user" (E)').convert({"field": value})
    assert caught.value.message == f"must be one of 'seq', 'user' (or its number, 0 to 1), {ending}"


def test_an_enumeration_is_given_by_name_or_number(schema_from):
    """A name of digits goes before a number."""
    schema = schema_from('field = "seq,user" (E)')
    assert {schema.convert({"field": value}).field for value in ("user", "USER", " user ", 1)} == {
        schema.new(field=1).field
    }
    schema = schema_from('field = "2,1,0" (E)')
    assert [int(schema.convert({"field": value}).field) for value in ("1", "2", 2)] == [1, 0, 2]


def test_a_value_of_another_enumeration_is_taken_by_its_name(schema_from):
    other = schema_from('field = "user,seq" (E)').convert({"field": "user"}).field
    assert schema_from('field = "seq,user" (E)').convert({"field": other}).field == 1
    with pytest.raises(InputError, match="not the text 'user'"):
        schema_from('field = "hdd,ssd" (E)').convert({"field": other})


def test_a_value_equals_its_name_in_any_case_and_its_number(reservation):
    """And nothing else. It prints as its name."""
    pay = reservation.new(next_action="pay").next_action
    for other in ("pay", "PAY", " Pay ", 2, 2.0):
        assert (pay == other, other == pay, pay != other) == (True, True, False)
    for other in ("sign", "zzz", "", 1, None, [], "2"):
        assert (pay == other, pay != other) == (False, True)
    assert (str(pay), f"{pay}", f"{pay:>5}|", f"{pay:02d}", repr([pay])) == ("pay", "pay", "  pay|", "02", "[pay]")


def test_a_value_keeps_its_name_when_it_is_read(schema_from):
    schema = schema_from('field = "one,name,value,real" (E)')
    for number, name in enumerate(("one", "name", "value", "real")):
        value = schema.new(field=name).field
        assert (str(value), int(value)) == (name, number)
        assert schema.decode(schema.encode(schema.new(field=number))).field == value == name
