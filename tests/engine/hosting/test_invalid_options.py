"""Errors in options: all at once, with their paths, at registration and in what was sealed."""

import base64
import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.option_orders import APP, DB, VOLUME, offer, order
from support.world import World, key_of

from workloadmanager import rules
from workloadmanager.errors import InputError
from workloadmanager.signing import seal, unseal

KEY = key_of("north")
FILE = {"content": "aGk="}


def file_of(content):
    return {"content": base64.b64encode(content).decode()}


@pytest.fixture(scope="module")
def world():
    with World() as shared:
        offer(shared, shared.north)
        offer(shared, shared.south)
        yield shared


def problems_of(world, data):
    """The messages by their paths in the options; the same whether they come as data or as the signed text."""
    as_data, as_text = (
        world.refused("reservation_register", reservation={"customer_tid": world.alice.tid, **sent}).problems
        for sent in ({"data_reservation": data}, {"json": json.dumps(data)})
    )
    assert as_data == as_text
    return {each.path.removeprefix("data_reservation.options"): each.message for each in as_data}


def unsealed(hidden, content=None, **clear):
    text = hidden if isinstance(hidden, str) else json.dumps(hidden)
    options = rules.WorkloadOptions(DB, sealed=seal(KEY.public_key, text), **clear)
    return rules.unseal_options(options, lambda box: unseal(KEY, box), content)


def sealed_problems_of(hidden, content=None, **clear):
    with pytest.raises(InputError) as caught:
        unsealed(hidden, content, **clear)
    assert "hunter2" not in str(caught.value)
    return [each.path for each in caught.value.problems]


SEALABLE_PROBLEMS = [
    ({"command": "run hunter2"}, "command"),
    ({"command": ["hunter2\0"]}, "command"),
    ({"command": ["hunter2" * 10_000]}, "command"),
    ({"entrypoint": [1]}, "entrypoint"),
    ({"files": ["/a"]}, "files"),
    ({"files": {"a": FILE}}, "files.a"),
    ({"files": {"/": FILE}}, "files./"),
    ({"files": {"/a/../b": FILE}}, "files./a/../b"),
    ({"files": {"/a:ro": FILE}}, "files./a:ro"),
    ({"files": {"/a,b": FILE}}, "files./a,b"),
    ({"files": {"/a\n": FILE}}, r"files./a\n"),
    ({"files": {"/proc/sys/x": FILE}}, "files./proc/sys/x"),
    ({"files": {"/etc/hosts": FILE}}, "files./etc/hosts"),
    ({"files": {"/data/": FILE}}, "files./data/"),
    ({"files": {"/a": FILE, "//a": FILE}}, "files.//a"),
    ({"files": {"/a/b": FILE, "/a": FILE}}, "files./a"),
    ({"files": {"/a": "hunter2"}}, "files./a"),
    ({"files": {"/a": {}}}, "files./a.content"),
    ({"files": {"/a": {"content": "hunter2!"}}}, "files./a.content"),
    ({"files": {"/a": {**FILE, "mode": 0o4755}}}, "files./a.mode"),
    ({"files": {"/a": file_of(bytes(65536)), "/b": file_of(bytes(65537))}}, "files"),
    ({"files": {f"/{number}": FILE for number in range(129)}}, "files"),
    ({"healthcheck": {"test": ["hunter2"]}}, "healthcheck.test"),
    ({"healthcheck": {"test": ["CMD"]}}, "healthcheck.test"),
    ({"healthcheck": {"test": ["CMD-SHELL", "a", "b"]}}, "healthcheck.test"),
    ({"healthcheck": {"interval": "5s"}}, "healthcheck.interval"),
    ({"healthcheck": {"timeout": -1}}, "healthcheck.timeout"),
    ({"healthcheck": {"retries": 2**70}}, "healthcheck.retries"),
    ({"healthcheck": {"disable": True}}, "healthcheck.disable"),
]
OTHER_PROBLEMS = [
    *[({"name": name}, "name") for name in ("2", "7-2", "10.1.1.2", "7/db", "-a", "a b", "ü", "a" * 64, "LocalHost")],
    ({"name": "db\n"}, "name"),
    ({"name": "db", "aliases": ["a", "DB"]}, "aliases[1]"),
    ({"aliases": [""]}, "aliases[0]"),
    ({"aliases": [f"a{number}" for number in range(17)]}, "aliases"),
    ({"command": ["\ud800"]}, "command"),
    *[({"user": user}, "user") for user in ("a:b:c", "-u", "a b", ":1", 1000)],
    *[({"working_dir": folder}, "working_dir") for folder in ("app", "/a\0", "/\ud800")],
    ({"init": "yes"}, "init"),
    ({"shm_size": -1}, "shm_size"),
    ({"stop_grace_period": 601}, "stop_grace_period"),
    ({"stop_signal": "SIGSOON"}, "stop_signal"),
    ({"read_only": ["data"]}, "read_only[0]"),
    ({"hostname": "not a name"}, "hostname"),
    ({"shm_size": 2**70}, "shm_size"),
    *[({"tmpfs": [text]}, "tmpfs[0]") for text in ("run", "/data", "/run:", "/run:suid", "/run:size=50%", "/a,b")],
    ({"tmpfs": ["/run"], "files": {"/run": FILE}}, "files./run"),
    ({"files": {"/key": file_of(b"-----BEGIN PRIVATE KEY-----")}}, "files./key"),
    ({"restart": "unless-stopped"}, "restart"),
    *[({"millicores": amount}, "millicores") for amount in (-1, 9, 1001, 2**70, 0.5)],
    ({"registry_login": {"username": "alice", "password": "hunter2"}}, "registry_login"),
    *[({"sealed": text}, "sealed") for text in ("hunter2", "ab" * 47, "a" * 97)],
    ({"privileged": True}, "privileged"),
    ({"depends_on": ["app"]}, "depends_on"),
    ({"depends_on": {"app": "service_ready"}}, "depends_on.app"),
    ({"depends_on": {"nobody": "service_started"}}, "depends_on.nobody"),
    ({"name": "db", "depends_on": {"db": "service_started"}}, "depends_on"),
]


@pytest.mark.parametrize(("fields", "path"), SEALABLE_PROBLEMS + OTHER_PROBLEMS, ids=lambda each: ascii(each)[:40])
def test_invalid_input_is_refused_with_its_path(world, fields, path):
    found = problems_of(world, order(world, [{"workload_id": DB, **fields}]))
    assert list(found) == [f"[0].{path}"]
    assert "hunter2" not in str(found.values()) or path == "name"


@pytest.mark.parametrize(("fields", "path"), SEALABLE_PROBLEMS, ids=lambda each: ascii(each)[:40])
def test_a_node_finds_the_same_error_in_what_was_sealed(fields, path):
    assert sealed_problems_of(fields, {"volumes": [{"mountpoint": "/data"}]}) == [f"sealed.{path}"]


def test_every_option_is_accepted_as_people_use_it(world):
    db = {
        "name": "My_db-1",
        "aliases": ["db.internal", "1db"],
        "entrypoint": [],
        "command": ["", "ü\n"],
        "user": "www-data:33",
        "working_dir": "/",
        "init": True,
        "shm_size": 2**28,
        "tmpfs": ["/run", "/data/tmp:size=16m,mode=1777,uid=0,gid=0,rw,noexec,nosuid,nodev"],
        "files": {"/data/a b": file_of(bytes(128 * 1024)), "/run/empty": {"content": "", "mode": 0o400}},
        "healthcheck": {"test": ["CMD-SHELL", "pg_isready"], "interval": 0.5, "timeout": 5, "retries": 3},
        "restart": "on-failure",
        "millicores": 1500,
        "sealed": seal(KEY.public_key, "{}"),
    }
    app = {"workload_id": APP, "depends_on": {"My_db-1": "service_completed_successfully"}}
    reservation = world.register(order(world, [{"workload_id": DB, **db}, app], capacity={"cpu": 2}))
    described = dict(rules.describe_options(rules.options_of(reservation.json)[0]))
    assert len(described) == len(db) - 1, "each option but the name is shown to those who sign"
    assert described["command"] == r"'' 'ü\n'"


def test_all_errors_come_at_once_with_those_of_the_workloads(world):
    options = [
        {"workload_id": DB, "comand": ["a"], "init": 1, "user": "a b"},
        {"workload_id": DB},
        {"workload_id": 1, "name": "net"},
        {"workload_id": 9},
        {"workload_id": VOLUME, "name": "data", "aliases": ["disk"]},
        {"name": "nothing"},
        "text",
    ]
    found = problems_of(world, order(world, options, capacity={"memory": -1}))
    assert found.keys() == {
        *("[0].comand", "[0].init", "[0].user", "[4].aliases", "[6]"),
        *(f"[{position}].workload_id" for position in (1, 2, 3, 5)),
        "data_reservation.containers[0].capacity.memory",
    }
    assert found["[0].comand"].endswith("did you mean command?")


NAMES = st.sampled_from([*rules.WorkloadOptions.__struct_fields__, "test", "interval", "content", "mode", "/a", "db"])
TEXTS = st.text(st.characters(), max_size=8) | st.sampled_from(["/a", "CMD", "aGk=", "db", "no", "/\ud800", "\ud800"])
ANYTHING = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats() | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(NAMES | TEXTS, inner, max_size=3),
    max_leaves=5,
)


@settings(max_examples=150)
@given(fields=st.dictionaries(NAMES, ANYTHING, max_size=2), key=st.booleans())
def test_any_options_are_refused_in_words_or_stored_as_they_are_signed(world, fields, key):
    data = order(world, [{"workload_id": DB, **fields}])
    try:
        reservation = world.register(data, idempotency_key=f"any {world.orders}" * key)
    except InputError as error:
        json.dumps([str(each) for each in error.problems], ensure_ascii=False).encode()
    else:
        (signed,) = rules.options_of(reservation.json)
        assert (
            rules.options_in(world.call("workload_get", gwid=f"{reservation.id}-{signed.workload_id}").content)
            == signed
        )


def test_options_in_the_data_are_a_list(world):
    reservation = {"customer_tid": world.alice.tid, "data_reservation": order(world, {"2": {}}, colour="red")}
    paths = [each.path for each in world.refused("reservation_register", reservation=reservation).problems]
    assert paths == ["data_reservation.containers[0].colour", "data_reservation.options"]


def test_a_volume_and_a_container_cannot_share_a_name(world):
    options = [{"workload_id": DB, "name": "db"}, {"workload_id": VOLUME, "name": "DB"}]
    assert list(problems_of(world, order(world, options))) == ["[1].name"]


def test_an_entrypoint_is_given_once(world):
    data = order(world, [{"workload_id": DB, "entrypoint": ["sh"]}], entrypoint="sh")
    assert list(problems_of(world, data)) == ["[0].entrypoint"]
    assert sealed_problems_of({"entrypoint": ["sh"]}, {"entrypoint": "sh"}) == ["sealed.entrypoint"]


def test_nobody_gets_many_cores_for_the_price_of_a_fraction(world):
    found = problems_of(world, order(world, [{"workload_id": DB, "millicores": 250}], capacity={"cpu": 8}))
    assert found == {"[0].millicores": "is 250; with capacity.cpu 8 it is 7001 to 8000"}


@pytest.mark.parametrize(
    ("db", "condition", "path", "fragment"),
    [
        ({}, "service_completed_successfully", "[1].depends_on.db", "never completes"),
        ({"healthcheck": {"test": ["NONE"]}}, "service_healthy", "[1].depends_on.db", "never becomes healthy"),
        ({"name": "DB"}, "service_started", "[1].depends_on.db", "no container"),
        ({"workload_id": VOLUME}, "service_started", "[1].depends_on.db", "no container"),
        ({"depends_on": {"app": "service_started"}}, "service_started", "[0].depends_on", "db waits for app waits for"),
    ],
)
def test_a_container_cannot_wait_for_what_never_happens(world, db, condition, path, fragment):
    app = {"workload_id": APP, "name": "app", "depends_on": {"db": condition}}
    assert fragment in problems_of(world, order(world, [{"workload_id": DB, "name": "db", **db}, app]))[path]


def test_a_container_waits_only_for_those_on_its_node(world):
    app = {"workload_id": APP, "depends_on": {"db": "service_started"}}
    data = order(world, [{"workload_id": DB, "name": "db"}, app])
    data["containers"][1]["node_id"] = world.south.node_id
    data["containers"][1]["network_connection"][0]["ipaddress"] = "10.1.2.3"
    assert "another node" in problems_of(world, data)["[1].depends_on.db"]


def test_what_was_sealed_joins_the_other_options():
    login = {"username": "alice", "password": "hunter2"}
    hidden = {"command": [], "files": {"/b": FILE}, "registry_login": login}
    whole = unsealed(hidden, name="db", files={"/a": rules.EmbeddedFile(b"")})
    files = {"/a": rules.EmbeddedFile(b""), "/b": rules.EmbeddedFile(b"hi")}
    assert whole == rules.WorkloadOptions(
        DB, "db", command=(), files=files, registry_login=rules.RegistryLogin(**login)
    )


@pytest.mark.parametrize(
    ("hidden", "clear", "path"),
    [
        ("hunter2", {}, "sealed"),
        ("[]", {}, "sealed"),
        ({"user": "root"}, {}, "sealed.user"),
        ({"command": ["hunter2"]}, {"command": ("harmless",)}, "sealed.command"),
        ({"files": {"/a": FILE}}, {"files": {"/a": rules.EmbeddedFile(b"harmless")}}, "sealed.files"),
        ({"files": {"/b": FILE}}, {"files": {"/a": rules.EmbeddedFile(bytes(128 * 1024))}}, "sealed.files"),
        ({"registry_login": {"username": "a:b", "password": "hunter2"}}, {}, "sealed.registry_login"),
    ],
)
def test_what_was_sealed_cannot_replace_what_the_signers_read_or_pass_a_limit(hidden, clear, path):
    assert sealed_problems_of(hidden, **clear) == [path]
