"""Files as people and their programs save them: the same reservation, or a message that names the cause."""

import json
import re
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml
from hypothesis import given, settings
from hypothesis import strategies as st
from support.world import World

import workloadmanager
from workloadmanager.common.amounts import size_in
from workloadmanager.common.text_files import text_of
from workloadmanager.drafts import FileOrder
from workloadmanager.errors import InputError
from workloadmanager.signing import Key, seal

from ..conftest import ALICE

NOW = 1_800_000_000
EXPECTED = {"description": "Café für Zoë", "volumes": 2000, "ends": int(datetime(2028, 1, 31, tzinfo=UTC).timestamp())}
YAML = """\
# a shop
customer_tid: alice
description: Café für Zoë
expiration_reservation: 2028-01-31
volumes:
  - node_id: node-1
    size: 2000
"""
TOML = """\
# a shop
customer_tid = "alice"
description = "Café für Zoë"
expiration_reservation = 2028-01-31
[[volumes]]
node_id = "node-1"
size = 2000
"""
JSON = json.dumps(yaml.safe_load(YAML), ensure_ascii=False, default=str, indent=2)
TEXTS = {"yaml": YAML, "toml": TOML, "json": JSON}


def order_in(manager, file, now):
    return FileOrder(manager, text_of(Path(file).read_bytes(), file), file, now)


@pytest.fixture(scope="module")
def manager():
    """A grid with one user and one node."""
    with workloadmanager.start(path=":memory:") as running:
        running.phonebook.add(name="alice", public_key=ALICE.public_key, tid=1)
        running.directory.add_farm(name="green", farmer_tid=1)
        running.directory.add_node(node_id="node-1", farm_id=1)
        yield running


@pytest.fixture
def world():
    """A grid with every kind of user and node."""
    world = World({})
    yield world
    world.manager.stop()


@pytest.fixture(scope="module")
def read(manager, tmp_path_factory):
    """Read the bytes of a file, and return what it asks for."""
    folder = tmp_path_factory.mktemp("orders")

    def run(data, name="order.yaml"):
        file = folder / name
        file.write_bytes(data.encode() if isinstance(data, str) else data)
        return order_in(manager, str(file), NOW).reservation["data_reservation"]

    return run


def summary(data):
    """What the samples say."""
    size = data["volumes"][0]["size"]
    return {"description": data["description"], "volumes": size, "ends": data["expiration_reservation"]}


@pytest.mark.parametrize("ending", TEXTS)
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be", "utf-32"])
def test_a_file_is_the_same_however_an_editor_saves_it(read, ending, line_end, encoding):
    data = TEXTS[ending].replace("\n", line_end).encode(encoding)
    assert summary(read(data, f"order.{ending}")) == EXPECTED
    assert summary(read(data, "order.txt")) == EXPECTED


@pytest.mark.parametrize("ending", TEXTS)
@pytest.mark.parametrize("encoding", ["cp1252", "cp850", "mac-roman"])
def test_an_older_encoding_is_not_guessed(read, ending, encoding):
    with pytest.raises(InputError, match=r"order\.\w+:3: is not UTF-8") as refused:
        read(TEXTS[ending].encode(encoding), f"order.{ending}")
    assert refused.value.errors[0].line == 3


@pytest.mark.parametrize(
    ("name", "written", "change"),
    [
        ("order.yaml", "customer_tid", "Customer-TID"),
        ("order.yaml", "volumes:", "VOLUMES:"),
        ("order.yaml", "2000", "2 000"),
        ("order.yaml", "2000", "2_000 GiB"),
        ("order.yaml", "2000", "2000.0"),
        ("order.yaml", "2028-01-31", "31 January 2028"),
        ("order.yaml", "2028-01-31", "Jan 31st, 2028"),
        ("order.yaml", "2028-01-31", "31.1.2028"),
        ("order.yaml", "2028-01-31", "31/01/2028"),
        ("order.yaml", "2028-01-31", "01/31/2028"),
        ("order.yaml", "2028-01-31", "2028-01-31T00:00:00Z"),
        ("order.yaml", "2028-01-31", "9135h 59m 60s"),
        ("order.yaml", YAML, f"```yaml\n{YAML}```\n"),
        ("order.yaml", YAML, f"---\n{YAML}...\n"),
        ("order.toml", "2028-01-31", "2028-01-31T01:00:00+01:00"),
        ("order.toml", "2000", '"2000 GB"'),
        ("order.json", "2000", "2000.0"),
    ],
)
def test_another_spelling_means_the_same(read, name, written, change):
    text = TEXTS[name.partition(".")[2]]
    assert written in text
    assert summary(read(text.replace(written, change), name)) == EXPECTED


@pytest.mark.parametrize(
    ("name", "written", "change", "said"),
    [
        ("order.yaml", "2028-01-31", "01/02/2028", 'write "1 February 2028" or "2 January 2028"'),
        ("order.json", "2028-01-31", "3/4/2028", 'write "3 April 2028" or "4 March 2028"'),
        ("order.yaml", "2028-01-31", "31 February 2028", "is not a valid date"),
        ("order.yaml", "2028-01-31", "6m", 'write "6 minutes" or "6 months"'),
        ("order.yaml", "2028-01-31", "100 years", '"100 years" is too far away'),
        ("order.yaml", "2028-01-31", "31 January 2222", '"31 January 2222" is too far away'),
        ("order.yaml", "2028-01-31", "30", 'order.yaml:4: 30 has no unit: write "30 days"'),
        ("order.toml", "2028-01-31", "30", '30 has no unit: write "30 days"'),
        ("order.yaml", "2028-01-31", "2028", '"2028" is not a date; examples: "31 January 2027"'),
        ("order.yaml", "2028-01-31", "soon", '"soon" is not a date; examples: "31 January 2027"'),
        ("order.yaml", "2028-01-31", "27/01/31", "is not a date"),
        ("order.yaml", "2028-01-31", "01/02/2028 10pm:50", "is not a date"),
        ("order.yaml", "# a shop", "a: b\n---", "this is not YAML: it contains several documents"),
        ("order.toml", "# a shop", "#" * 2**18, "has more than 262144 characters"),
        ("order.yaml", "2000", "2.000", "is ambiguous: write 2000 or 2"),
        ("order.yaml", "customer_tid: ", "customer_tid:\xa0", "there is a no-break space"),
        ("order.yaml", "volumes:\n  -", "volumes:\n\t-", "order.yaml:6: this is not YAML: the line begins with a tab"),
        ("order.toml", '"alice"', "\u201calice\u201d", "there is a curly quotation mark"),
        ("order.json", '"alice"', "\u201calice\u201d", "there is a curly quotation mark"),
        ("order.json", "2000", "2000,", "no comma after the last value"),
        ("order.json", "{", "// a shop\n{", "JSON has no comments"),
        ("order.json", '"volumes"', '"customer_tid": 1, "volumes', "order.json:5: this is not JSON"),
    ],
)
def test_what_is_not_clear_is_refused_with_its_cause(read, name, written, change, said):
    text = TEXTS[name.partition(".")[2]]
    assert written in text
    with pytest.raises(InputError) as refused:
        read(text.replace(written, change), name)
    assert said in str(refused.value)


@pytest.mark.parametrize("name", ["order.yaml", "order.toml", "order.json"])
@pytest.mark.parametrize(("day", "said"), [("2020-01-31", "2020-01-31 00:00:00 UTC has passed"), (None, "is not set")])
def test_an_end_is_named_once_and_as_it_is_written(manager, tmp_path, name, day, said):
    file = tmp_path / name
    text = TEXTS[name.partition(".")[2]].replace("2028-01-31", day or "2028-01-31")
    file.write_text(text if day else re.sub(".*expiration_reservation.*\n", "", text), encoding="utf-8")
    with pytest.raises(InputError, match=said) as refused:
        order_in(manager, str(file), NOW).register(once=False, dry_run=True)
    assert [problem.path for problem in refused.value.errors] == ["expiration_reservation"]


@pytest.mark.parametrize("name", ["order.yaml", "order.toml"])
def test_memory_of_a_few_mib_needs_its_unit(read, name):
    """In JSON, 4 is what the model says: MiB."""
    container = {"node_id": "node-1", "flist": "https://hub.grid.tf/a/b.flist", "capacity": {"memory": 4}}
    text = f"{YAML}containers: [{json.dumps(container)}]\n"
    if name == "order.toml":
        text = f"{TOML}[[containers]]\nnode_id = 'node-1'\nflist = 'https://a/b'\ncapacity = {{memory = 4}}\n"
    with pytest.raises(InputError, match='"4" has no unit: write 4GiB or 4MiB'):
        read(text, name)
    memory = read(text.replace('"memory": 4', '"memory": "4 GiB"').replace("memory = 4", "memory = 4096"), name)
    assert memory["containers"][0]["capacity"]["memory"] == 4096


@pytest.mark.parametrize(
    ("kind", "fields", "name"),
    [
        ("containers", "flist: https://hub.grid.tf/a/b.flist, secret_environment: {{PIN: {}}}", "secret_environment"),
        ("zdbs", "size: 1, password: {}", "password"),
        ("kubernetes", "size: 1, cluster_secret: {}", "cluster_secret"),
    ],
)
def test_a_secret_that_everybody_could_read_is_refused(read, kind, fields, name):
    order = "customer_tid: alice\nexpiration_reservation: 30 days\n{}: [{{node_id: node-1, {}}}]\n"
    opened = order.format(kind, fields.format("hunter2"))
    for text, file in ((opened, "order.yaml"), (json.dumps(yaml.safe_load(opened)), "order.json")):
        with pytest.raises(InputError, match="is not sealed: others could read it") as refused:
            read(text, file)
        assert refused.value.errors[0].path == f"{kind}[0].{name}"
        assert "hunter2" not in str(refused.value)
    sealed = seal(Key.generate().node_id, "hunter2")
    assert sealed in str(read(order.format(kind, fields.format(sealed)))[kind][0][name])


def test_an_unknown_signer_is_the_only_error_of_a_quorum(read):
    request = "signing_request_provision: {signers: [alice, bobb], quorum_min: 2}"
    with pytest.raises(InputError) as refused:
        read(f"{YAML}{request}\n")
    assert [problem.path for problem in refused.value.errors] == ["signing_request_provision.signers"]


def test_json_means_what_the_call_reads(world, tmp_path):
    """Also its dates, which the server reads in its own way, by its own clock: files from before mean what they did."""
    moments = {"expiration_provisioning": "31/01/2028", "expiration_reservation": "+400d"}
    data = world.every_kind(**moments)
    reservation = {"customer_tid": world.alice.tid, "data_reservation": data}
    (tmp_path / "order.json").write_text(json.dumps(reservation), encoding="utf-8")
    model = world.manager.registry.get("tfgrid.workloads.reservation.data.1")
    expected = {**reservation, "data_reservation": {**model.to_dict(model.convert(data, now=NOW)), **moments}}
    assert order_in(world.manager, str(tmp_path / "order.json"), NOW).reservation == expected


def test_the_same_reservation_is_known_again_on_another_day(manager, tmp_path):
    """Its durations count from then, and what is filled in may differ; another duration is another order."""
    file = tmp_path / "order.yaml"
    keys = []
    for duration in ("30 days", "720 hours", "31 days"):
        file.write_text(YAML.replace("2028-01-31", duration), encoding="utf-8")
        keys += [order_in(manager, str(file), NOW + days * 86400).key for days in (0, 3)]
    assert [keys.index(key) for key in keys] == [0, 0, 0, 0, 4, 4]


def test_null_without_quotes_is_no_value(read):
    """As YAML has it; in quotes, and in what holds texts alone, it is the word."""
    data = read(YAML.replace("Café für Zoë", "null\nsigning_request_provision: ~\nzdbs:"))
    assert (data["description"], data["signing_request_provision"]["signers"], data["zdbs"]) == ("", [], [])
    assert read(YAML.replace("Café für Zoë", '"null"'))["description"] == "null"


MERGED = """
  - &small {node_id: node-1, size: 1, type: ssd}
  - &old {node_id: node-1, size: 2, type: hdd}
  - <<: &large {<<: *small, size: 9}
    <<: *old
  - *large
  - <<: [*old, *large]
    size: 3
"""


def test_a_workload_takes_over_what_others_have(read):
    """From one or several, the first of which counts most; what it says itself counts more."""
    volumes = read(YAML + MERGED.lstrip("\n"))["volumes"]
    assert [volume["size"] for volume in volumes] == [2000, 1, 2, 9, 9, 3]
    assert [volume["type"] for volume in volumes[3:]] == [1, 1, 0]


def test_a_variable_of_json_that_is_null_is_refused(manager, tmp_path):
    """A program forgot its value; in YAML, nothing behind the colon is an empty text."""
    container = {"node_id": "node-1", "flist": "https://hub.grid.tf/a.flist", "environment": {"PASSWORD": None}}
    order = {"customer_tid": 1, "expiration_reservation": "30 days", "containers": [container]}
    (tmp_path / "order.json").write_text(json.dumps(order), encoding="utf-8")
    with pytest.raises(InputError, match="are texts") as refused:
        order_in(manager, str(tmp_path / "order.json"), NOW).register(once=False, dry_run=True)
    assert refused.value.problems[0].path.endswith("PASSWORD")


@settings(max_examples=25, deadline=None)
@given(
    variables=st.dictionaries(
        st.from_regex(r"[A-Za-z_][A-Za-z0-9_]{0,8}", fullmatch=True),
        st.text(st.characters(codec="utf-8", exclude_categories=["Cc", "Cs"])),
        max_size=5,
    )
)
def test_every_text_stays_what_it_is(read, variables):
    container = {"node_id": "node-1", "flist": "https://hub.grid.tf/a.flist", "environment": variables}
    order = {"customer_tid": 1, "expiration_reservation": "30 days", "containers": [container]}
    text = yaml.safe_dump(order, allow_unicode=True, sort_keys=False)
    assert read(text)["containers"][0]["environment"] == variables


UNITS = [("d", 86400), (" days", 86400), ("h", 3600), (" weeks", 604800)]


@settings(max_examples=25, deadline=None)
@given(
    parts=st.lists(
        st.tuples(st.integers(1, 99), st.sampled_from(UNITS)),
        min_size=1,
        max_size=3,
    )
)
def test_a_duration_counts_from_now(read, parts):
    text = " ".join(f"{count}{unit}" for count, (unit, _) in parts)
    expected = NOW + sum(count * seconds for count, (_, seconds) in parts)
    assert summary(read(YAML.replace("2028-01-31", text)))["ends"] == expected


@pytest.mark.parametrize(
    ("text", "size"),
    [
        ("10 GiB", 10),
        ("10g", 10),
        ("10", 10),
        ("1.5 TB", 1536),
        ("1,5 TB", 1536),
        ("0.125 TiB", 128),
        ("10\u00a0000 Go", 10_000),
        ("2048M", 2),
        ("1073741824 B", 1),
        (" 1 pib ", 1024 * 1024),
    ],
)
def test_a_volume_has_the_size_that_people_type(text, size):
    assert size_in(text, "GiB") == size


@pytest.mark.parametrize(("text", "size"), [("512M", 512), ("4GiB", 4096), ("1.5 g", 1536)])
def test_memory_is_counted_in_mib(text, size):
    assert size_in(text, "MiB") == size


@pytest.mark.parametrize(
    ("text", "unit", "fragment"),
    [
        ("1.500 GB", "GiB", "write 1500GB or 2GiB$"),
        ("1,024GB", "GiB", "write 1024GB or 2GiB$"),
        ("1,024", "MiB", "write 1024MiB or 2MiB$"),
        ("1,125 TiB", "GiB", "write 1125TiB or 1.1250TiB"),
        ("4", "MiB", "write 4GiB or 4MiB"),
        ("1.5 GiB", "GiB", "write 1GiB or 2GiB"),
        ("512M", "GiB", "write 1GiB"),
        ("-1", "GiB", "is not a size; examples: 10GiB"),
        ("ten", "GiB", "is not a size; examples: 10GiB"),
        ("", "GiB", "is not a size; examples: 10GiB"),
        ("9" * 5000, "GiB", "is not a size; examples: 10GiB"),
        ("1e3 GiB", "GiB", "is not a size; examples: 10GiB"),
    ],
)
def test_a_size_that_is_not_clear_is_refused_with_what_to_type(text, unit, fragment):
    with pytest.raises(InputError, match=fragment):
        size_in(text, unit)
