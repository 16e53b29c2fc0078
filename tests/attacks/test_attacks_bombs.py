"""Small things that want to become large: each is one clear error, in bounded time and memory, and leaves nothing."""

import io
import json
import resource
import sys
import threading
import time
from contextlib import contextmanager
from pathlib import Path

import msgpack  # type: ignore[import-untyped]  # the library carries no types
import pykka
import pytest

import workloadmanager
from workloadmanager.bcdb import open_store
from workloadmanager.errors import InputError, SchemaError
from workloadmanager.schema import Registry
from workloadmanager.signing import sign

from ..host.conftest import MANIFEST

DEEP = 100_000
WIDE = 100_000
SECONDS = 20.0
"""What nothing here may take, on however busy a machine; what has no bound takes hours."""
MAX_BYTES = 256 * 1024**2


@contextmanager
def bounded():
    """See that a block takes a bounded time of the processor; it gets no more than a bounded amount of memory."""
    used = int(Path("/proc/self/statm").read_text(encoding="ascii").split()[0]) * resource.getpagesize()
    limits, begun = resource.getrlimit(resource.RLIMIT_AS), time.process_time()
    resource.setrlimit(resource.RLIMIT_AS, (used + MAX_BYTES, limits[1]))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_AS, limits)
    assert time.process_time() - begun < SECONDS


JSON_BOMBS = {
    "depth of lists": '"x": ' + "[" * DEEP + "]" * DEEP,
    "depth of objects": '"x": ' + '{"x":' * DEEP + "1" + "}" * DEEP,
    "depth that does not end": '"x": ' + "[" * DEEP,
    "a known field, deep": '"volumes": ' + "[" * DEEP + "]" * DEEP,
    "a known field, wide": '"volumes": [' + "{}," * WIDE + "{}]",
    "a field twice": '"x": 1, "x": 2',
    "a known field twice": '"description": "a", "description": "b"',
    "a field twice by an escape": '"x": 1, "\\u0078": 2',
    "a field twice, within": '"x": [{"y": 1, "y": 2}]',
    "more digits than any number": '"x": ' + "9" * 5000,
    "a number that is none": '"x": NaN',
    "a number without end": '"x": -Infinity',
    "a size beyond all numbers": '"expiration_provisioning": 1e400',
    "half a character": '"description": "\\ud800"',
    "the other half alone": '"description": "\\udc00\\ud800"',
    "many mistakes": ", ".join(f'"containers{number}": 1, "volumes": 5' for number in range(1000)),
    "larger than a reservation": '"description": "' + "x" * 2_000_000 + '"',
}


def text_with(world, field):
    """The json text of a reservation with one more field."""
    return f"{json.dumps(world.order())[:-1]}, {field}}}"


@pytest.mark.parametrize("field", JSON_BOMBS.values(), ids=JSON_BOMBS)
def test_a_bomb_in_the_text_that_is_signed_registers_nothing(world, field):
    """Signed or not: nobody gets so far as to count on how somebody else reads it."""
    text = text_with(world, field)
    for signed in ("", sign(world.alice.key, "customer", json=text, form="plain")):
        reservation = {"customer_tid": 1, "json": text, "customer_signature": signed}
        with bounded():
            error = world.refused("reservation_register", reservation=reservation)
        assert isinstance(error, InputError)
        assert len(str(error)) < 20_000


def test_a_long_text_is_not_told_again_in_each_error(world):
    """A name of half a megabyte that twenty errors are about would come back twenty times."""
    data = world.every_kind()
    data["volumes"][0]["node_id"] = "\x1b" * 100_000
    data["containers"] = [{**data["containers"][0], "workload_id": 6 + number} for number in range(20)]
    with bounded():
        error = world.refused("reservation_register", reservation={"customer_tid": 1, "data_reservation": data})
    assert "is on node" in str(error)
    assert len(str(error)) < 100_000


def test_unknown_fields_of_any_kind_are_kept_and_cost_no_other_reader_anything(world):
    """NUL, half a character as an escape, a number beyond all doubles: they stay in the text, and nowhere else."""
    for field in ('"x": "\\u0000"', '"x": "\\ud800"', '"x": 1e400', '"x": ' + "[" * 300 + "]" * 300):
        text = text_with(world, field)
        made = world.register({"zdbs": []}, json=text)
        assert world.get(made).reservation.json == text


HEADER = msgpack.packb(["workloadmanager.bcdb", 1, 3])
ARCHIVES = {
    "a list of very many": HEADER + b"\xdd\xff\xff\xff\xff",
    "a list of many": HEADER + b"\xdd\x06\x00\x00\x00",
    "lists of many in lists of many": HEADER + b"\xdd\x00\x0f\xff\xff" * 1000,
    "depth without end": HEADER + b"\x91" * DEEP,
    "a map of very many": HEADER + b"\xdf\xff\xff\xff\xff",
    "a text of very many": HEADER + b"\xdb\xff\xff\xff\xff",
    "bytes of very many": HEADER + b"\xc6\xff\xff\xff\xff" + bytes(1000),
    "an extension": HEADER + b"\xc9\xff\xff\xff\xff\x05",
    "a header of very many": b"\xdd\xff\xff\xff\xff",
    "a key that is a list": HEADER + b"\x92\xa8document\x81\x90\x01",
    "a name that leads out": HEADER + msgpack.packb(["document", "../../etc", "../passwd", b"", {}, {}]),
    "a name without end": HEADER + msgpack.packb(["document", "x" * 100_000, 1, b"", {}, {}]),
    "a key without end": HEADER + msgpack.packb(["document", "x", "y" * 100_000, b"", {}, {}]),
    "half a character": HEADER + b"\x93\xa7counter\xa3\xed\xa0\x80\x01",
}


@pytest.mark.parametrize("archive", ARCHIVES.values(), ids=ARCHIVES)
def test_a_bomb_of_an_archive_loads_nothing(archive):
    """The store takes a good one afterwards."""
    with open_store(":memory:") as store:
        with bounded(), pytest.raises(InputError) as refusal:
            store.load(io.BytesIO(archive))
        assert len(str(refusal.value)) < 1000
        again = io.BytesIO()
        store.export(again)
        store.load(io.BytesIO(again.getvalue()))


URL = "@url = test.bomb.1\n"
TOML = '["test.bomb.1"]\n'
SCHEMAS = {
    "lists in TOML": TOML + "x = " + "[" * DEEP,
    "tables in TOML": TOML + "x = " + "{a=" * DEEP,
    "a default in lists": URL + "x = " + "[" * DEEP + "]" * DEEP + " (json)",
    "a default in objects": URL + "x = " + '{"a":' * DEEP + " (json)",
    "a type without end": URL + "x = (" + "S" * 1_000_000 + ")",
    "a number without end": URL + "x = " + "9" * 100_000 + " (I)",
    "a power without end": URL + "x = 1e" + "9" * 100_000 + " (F)",
    "an amount without end": URL + 'x = "' + "9" * 100_000 + ' USD" (N)',
    "quotes without end": URL + "x = " + '"' * 100_000 + " (S)",
    "marks without end": URL + "x" + "*" * 100_000 + " = (S)",
    "equal signs": URL + "=" * 100_000,
    "an object in itself": URL + "x = (O) !test.bomb.1",
    "objects in a ring": URL + "x = (O) !test.bomb.2\n@url = test.bomb.2\nx = (O) !test.bomb.1",
    "a ring through a list": URL + "x = (O) !test.bomb.2\n@url = test.bomb.2\ny = (O) !test.bomb.2",
    "a property twice": URL + "x = (S)\nx = (I)",
    "a url without end": "@url = " + "a" * 1_000_000 + " b\nx = (S)",
    "NUL and half a character": URL + "x\0y = (S)  # \ud800",
}


@pytest.mark.parametrize("text", SCHEMAS.values(), ids=SCHEMAS)
def test_a_bomb_of_a_schema_is_refused(text):
    """When it is read, or when its references are."""

    def read():
        registry = Registry()
        registry.add_text(text, source="model")
        registry.resolve()

    with bounded(), pytest.raises(SchemaError) as refusal:
        read()
    assert len(str(refusal.value)) < 2000


def test_references_that_lead_nowhere_are_told_at_once():
    """Not each of them with the name that is nearest among all."""
    registry = Registry()
    registry.add_text("".join(f"@url = test.bomb.{number}\nx = (O) !no.bomb.{number}\n" for number in range(300)))
    with bounded(), pytest.raises(SchemaError) as refusal:
        registry.resolve()
    assert len(str(refusal.value)) < 20_000
    assert "did you mean" in refusal.value.errors[0].message


PING = """
from workloadmanager.actors import CallActor

class Ping(CallActor):
    '''Answer.

    ```in
    value = (S)
    ```

    ```out
    answer = (S)
    ```
    '''

    {body}

    def ping(self, *, value=None):
        return self._output.new()
"""
GOOD = PING.format(body="pass")
BROKEN = {
    "manifest": {"package.toml": "[source"},
    "requirements": {"package.toml": f'{MANIFEST.format(name="needy")}[requires]\npython = ["no-such-thing >= 1"]\n'},
    "models": {"models/bad.toml": "@url = test.bad.1\na = (no such type)\n"},
    "references": {"models/bad.toml": "@url = test.bad.1\na = (O) !no.such.url.1\n"},
    "package": {"__init__.py": "raise RuntimeError"},
    "importing": {"actors/b.py": "raise RuntimeError"},
    "declaration": {"actors/b.py": PING.format(body="other = print").replace("Ping", "Pong")},
    "schema": {"actors/a.py": GOOD.replace("(S)", "(O) !no.such.1")},
    "making": {"actors/a.py": PING.format(body="def __init__(self, context): raise OSError")},
    "starting": {"actors/a.py": PING.format(body="def on_start(self): raise OSError")},
}
"""What breaks a package at each stage of loading, by a name for it."""


def test_packages_that_fail_at_any_stage_leave_nothing_behind(write_package):
    """No thread, no actor, no schema, no module, and nothing in the store."""
    packages = [
        write_package(name, {"actors/a.py": GOOD, f"models/{name}.toml": f"@url = {name}.own.1\na = (S)\n", **files})
        for name, files in BROKEN.items()
    ]
    assert traces(packages) == traces([])


def traces(packages):
    """Start with some packages, all of which fail, and return what is there then."""
    with workloadmanager.start(":memory:", packages=packages) as handle:
        failed = {name: record.stage for name, record in handle.packages.items() if record.status == "failed"}
        assert [name for name, stage in failed.items() if stage == "manifest"] == ["manifest"][: len(packages)]
        assert len(failed) == len(packages)
        stream = io.BytesIO()
        handle.store.export(stream)
        return {
            "actors": sorted(reference.actor_class.__name__ for reference in pykka.ActorRegistry.get_all()),
            "threads": sorted(thread.name.rpartition("-")[0] for thread in threading.enumerate()),
            # What fails as late as its start, others may have looked up already: its schemas stay known.
            "schemas": [url for url in handle.registry.urls() if ".making" not in url and ".starting" not in url],
            "modules": [name for name in sys.modules if name.startswith("threebot_package_")],
            "stored": stream.getvalue(),
            "calls": sorted(handle.actors),
        }
