"""What of a reservation only its parties may see, and where two documents differ."""

import base64
import re

import msgspec
import pytest

from workloadmanager.rules import SECRET_FIELDS, same_data, without_secrets
from workloadmanager.schema import schema_of, to_json

MARKER = "leaked"
MARKED = {str: MARKER, bytes: MARKER.encode(), dict: {MARKER: MARKER}, list: [MARKER]}
SPELLINGS = (MARKER, base64.b64encode(MARKER.encode()).decode())
"""How a marker looks in a JSON text: as itself, and where bytes hold it."""

RESERVATION, ENVELOPE = "tfgrid.workloads.reservation.1", "tfgrid.workloads.reservation.workload.1"
TELLING = re.compile("secret|password|private|environment|signature")
PUBLIC = {"private", "signatures_provision", "signatures_farmer", "signatures_delete"}
"""Fields that sound secret and are not: everybody may see who signed, and the texts inside are fields of their own.

``private`` is true or false, and says what kind of farm it is.
"""


def plant(registry, part):
    """Mark every secret field of a document and of its parts; yield the model and the name of each.

    An empty list gets one part first, so that every model that belongs to the document is there.
    """
    for each in schema_of(part).properties:
        value = getattr(part, each.name)
        if each.name in SECRET_FIELDS:
            setattr(part, each.name, MARKED[type(value)])
            yield schema_of(part).url, each.name
        elif each.reference and isinstance(value, list):
            if not value:
                value.append(registry.get(each.reference).new())
            for one in value:
                yield from plant(registry, one)
        elif each.reference:
            yield from plant(registry, value)


def models_of(registry, url):
    """Yield the schema of a document, and of everything that it refers to, each once."""
    waiting, seen = [url], set[str]()
    while waiting:
        schema = registry.get(waiting.pop())
        if schema.url not in seen:
            seen.add(schema.url)
            yield schema
            waiting += [each.reference for each in schema.properties if each.reference]


def leaks(document):
    """The spellings of the marker that a document still shows."""
    return [spelling for spelling in SPELLINGS if spelling in to_json(document)]


def test_no_secret_is_left_and_nothing_else_is_taken(world):
    registry = world.manager.registry
    document = world.bring("deploy", world.every_kind())
    marked = set(plant(registry, document))
    models = list(models_of(registry, RESERVATION))
    assert marked == {(one.url, each.name) for one in models for each in one.properties if each.name in SECRET_FIELDS}
    before = msgspec.msgpack.encode(document)
    shown = without_secrets(document)
    assert (leaks(document), leaks(shown)) == (list(SPELLINGS), [])
    assert list(plant(registry, shown))
    assert same_data(shown, document) is None, "with the secrets put in again it is the same document"
    shown.data_reservation.containers[0].environment["HOME"] = "/"
    shown.results.clear()
    assert msgspec.msgpack.encode(document) == before, "the copy shares nothing with it"


def test_no_secret_is_left_in_an_envelope(world):
    one = world.bring("deploy", world.every_kind())
    envelope = world.call("workload_get", gwid=f"{one.id}-2")
    envelope.content = {**envelope.content, "environment": {"A": MARKER}, "inner": [{"password": MARKER}]}
    assert (leaks(envelope), leaks(without_secrets(envelope))) == ([MARKER], [])


def test_a_field_that_sounds_secret_is_hidden_or_known_to_be_public(world):
    """A new one in any model has to be thought about: add it to SECRET_FIELDS, or to PUBLIC above."""
    registry = world.manager.registry
    names = {each.name for url in registry.urls() for each in registry.get(url).properties}
    assert {name for name in names if TELLING.search(name)} - SECRET_FIELDS == PUBLIC
    own = {each.name for url in (RESERVATION, ENVELOPE) for one in models_of(registry, url) for each in one.properties}
    assert own >= SECRET_FIELDS, "a name that no reservation and no envelope has would hide nothing"


@pytest.mark.parametrize(
    ("left", "right", "path"),
    [
        ({"a": 1, "b": 2}, {"b": 2, "a": 1}, None),
        ({"a": 1}, {"a": 1, "b": 2}, "b"),
        ({"a": 1, "b": 2}, {"a": 1}, "b"),
        ([1, 2], [1, 2, 3], "[2]"),
        ([1, 2, 3], [1, 2], "[2]"),
        ([1, 2], (1, 2), None),
        ({"a": {"b": [0, {"c": "x"}]}}, {"a": {"b": [0, {"c": "y"}]}}, "a.b[1].c"),
        (1, True, ""),
        (1, 1.0, ""),
        ("ab", "ac", ""),
        ([], {}, ""),
        ({"RED\x1b[31m": 1}, {}, r"RED\x1b[31m"),
    ],
)
def test_plain_data_is_compared_part_by_part(left, right, path):
    """Keys in any order, lists in theirs, types strictly; a path prints, whatever names are in it."""
    assert same_data(left, right) == path
