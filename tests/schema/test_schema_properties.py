"""What holds for any schema and any value, tried with examples that nobody would think of."""

import functools
import json
from types import MappingProxyType

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from workloadmanager.errors import InputError
from workloadmanager.schema import Registry

tried = settings(max_examples=10)  # each has dozens of fields

texts = st.text(st.characters(exclude_categories=["Cs"]), max_size=9)
leaves = st.none() | st.booleans() | st.integers(-(2**63), 2**64 - 1) | st.floats(allow_nan=False, allow_infinity=False)
plain = st.recursive(
    leaves | texts, lambda inner: st.lists(inner, max_size=3) | st.dictionaries(texts, inner, max_size=3), max_leaves=6
)
VALUES = {
    "S": texts,
    "I": st.integers(-(2**31), 2**31 - 1),
    "I64": st.integers(-(2**63), 2**63 - 1),
    "F": st.floats(allow_nan=False, allow_infinity=False),
    "B": st.booleans(),
    "P": st.floats(0, 1),
    "T": st.integers(0, 2**32 - 1),
    "D": st.integers(0, 2**32 - 1),
    "N": st.integers(-(10**12), 10**12) | st.sampled_from(["10 usd", "1.25k EUR", "3%", "0.000001"]),
    "bytes": st.binary(max_size=20),
    "dict": st.dictionaries(texts, plain, max_size=3),
    "json": plain.filter(lambda value: not isinstance(value, str)),
    "email": st.sampled_from(["", "A@b.org", "x.y@z.example"]),
    "tel": st.sampled_from(["", "+32 475 123456"]),
    "ipaddr": st.ip_addresses().map(str).filter(lambda text: "%" not in text) | st.just("localhost"),
    "iprange": st.ip_addresses(v=4).map(lambda address: f"{address}/24"),
    "ipport": st.integers(0, 65535),
}
LINES = [f"one_{letters} = ({letters})\nmany_{letters} = (L{letters})" for letters in VALUES]
CHOICE = 'choice = "a,b,c" (E)'
PART = f"@url = test.part.1\n{CHOICE}\nleaves = (LO) !test.leaf.1\n@url = test.leaf.1\n{CHOICE}"
choice = st.sampled_from(["a", "B", 2])
leaf = st.fixed_dictionaries({}, optional={"choice": choice})
parts = st.fixed_dictionaries({}, optional={"choice": choice, "leaves": st.lists(leaf, max_size=2)})
FIELDS = {f"one_{letters}": values for letters, values in VALUES.items()}
FIELDS |= {
    f"many_{letters}": st.lists(values.filter(lambda one: one is not None), max_size=3)
    for letters, values in VALUES.items()
}
FIELDS |= {"part": parts, "parts": st.lists(parts, max_size=2), "id": st.integers(0, 2**63 - 1)}
right = st.fixed_dictionaries({}, optional=FIELDS)
spoilt = st.tuples(right, st.sampled_from([*FIELDS, "other"]), plain | st.text(max_size=9)).map(
    lambda drawn: {**drawn[0], drawn[1]: drawn[2]}
)


def _every_type():
    registry = Registry(clock=lambda: 1_800_000_000)
    lines = ["@url = test.every.1", *LINES, "part = (O) !test.part.1", "parts = (LO) !test.part.1", PART]
    schema = registry.add_text("\n".join(lines))[0]
    registry.resolve()
    return schema


EVERY = _every_type()


def outcome(call):
    """Return what a call returns, or the problems that it finds; any other error is the test's."""
    try:
        return call()
    except InputError as error:
        str(error).encode()
        return [(problem.path, problem.message) for problem in error.errors]


@tried
@given(right)
def test_an_object_comes_back_the_same_from_every_form(value):
    made = EVERY.convert(value)
    stored = EVERY.encode(made)
    assert EVERY.decode(stored) == made
    assert EVERY.encode(EVERY.decode(stored)) == stored
    for form in (made, EVERY.to_dict(made), json.loads(EVERY.to_json(made))):
        assert EVERY.convert(form) == made
    human = EVERY.to_human(made)
    assert json.loads(json.dumps(human)) == human


@pytest.mark.sweep
@tried
@given(right | spoilt)
def test_msgspec_and_the_reader_make_the_same_of_a_value(value):
    """A mapping that is no dict is left to the reader, and so is a schema that leads back to itself."""
    assert outcome(lambda: EVERY.convert(value)) == outcome(lambda: EVERY.convert(MappingProxyType(value)))


@tried
@example(b"\x81\x80\x00")  # a map as a key
@example(b"\x81\xa2\x00\x80\x01")  # a key that is no text
@given(st.binary(max_size=60))
def test_any_bytes_are_decoded_or_refused(data):
    outcome(functools.partial(EVERY.decode, data))
