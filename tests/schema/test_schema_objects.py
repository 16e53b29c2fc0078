"""Objects: made of what somebody sent, changed, shown, stored and read again."""

import copy
import pickle
from concurrent.futures import ThreadPoolExecutor

import msgspec
import pytest
from rich.pretty import pretty_repr

from workloadmanager.errors import InputError
from workloadmanager.schema import MASK, Registry, schema_of, to_dict, to_human, to_json

SAFE = """
@url = example.safe.1
name = (S)
password = (S)
pin_ = (I)
environment = (dict)
json = (S)
content = (dict)
inner = (LO) !example.safe.1
"""


def problems_of(schema, value, **options):
    """Return path and message of each error."""
    with pytest.raises(InputError) as caught:
        schema.convert(value, **options)
    return {problem.path: problem.message for problem in caught.value.errors}


def test_every_error_is_reported_at_once_with_its_path(reservation):
    value = {
        "next_acton": 1,
        "customer_tid": "me",
        "next_action": "depoy",
        "data_reservation": {
            "containers": [{}, {"node_id": 3, "capacity": {"cpu": 1.5}, "network_connection": [{"ipaddress": "x"}]}],
            "signing_request_delete": {"signers": [1, "two"]},
            "networks": "none",
        },
    }
    assert list(problems_of(reservation, value)) == [
        "next_acton",
        "customer_tid",
        "next_action",
        "data_reservation.containers[1].node_id",
        "data_reservation.containers[1].capacity.cpu",
        "data_reservation.containers[1].network_connection[0].ipaddress",
        "data_reservation.signing_request_delete.signers[1]",
        "data_reservation.networks",
    ]


def test_a_field_that_the_schema_does_not_have_is_refused_with_a_guess(reservation):
    assert problems_of(reservation, {"customer_id": 1, "zzz": 1, 5: 1}) == {
        "customer_id": "is not a field of tfgrid.workloads.reservation.1; did you mean 'customer_tid'?",
        "zzz": "is not a field of tfgrid.workloads.reservation.1",
        "<int>": "is not a field of tfgrid.workloads.reservation.1",
    }


def test_only_the_outermost_unknown_fields_are_called_arguments_of_a_call(reservation):
    found = problems_of(reservation, {"zzz": 1, "data_reservation": {"zzz": 1}}, call="shop_order")
    named = {path: message.split()[-1] for path, message in found.items()}
    assert named == {"zzz": "shop_order", "data_reservation.zzz": "tfgrid.workloads.reservation.data.1"}


def test_unknown_fields_can_be_ignored_at_every_depth(reservation):
    value = {"new": 1, "data_reservation": {"newer": 2, "volumes": [{"newest": 3, "size": 5}]}}
    made = reservation.convert(value, unknown="ignore")
    assert made.data_reservation.volumes[0].size == 5


@pytest.mark.parametrize("value", [{}, {"data_reservation": None, "customer_tid": None, "results": None, "id": None}])
def test_null_and_absent_mean_the_default(reservation, value):
    assert reservation.convert(value) == reservation.new() == reservation.type()


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (None, "must be an object, not null"), ([], "must be an object, not a list"),
        ("{}", "must be an object, not the text '{}'"), (b"", "must be an object, not bytes"),
        (5, "must be an object, not 5"), (object(), "must be an object, not an object"),
    ]
)  # fmt: skip
def test_what_is_no_object_is_refused(reservation, value, message):
    assert problems_of(reservation, value) == {"": message}
    assert problems_of(reservation, value, path="reservation") == {"reservation": message}


def test_nothing_is_shared(reservation):
    """Neither with what was given, nor with a copy, nor with a dump, nor with the next new object."""
    value = {"data_reservation": {"containers": [{"environment": {"A": "b"}, "volumes": [{}]}]}}
    first, before = reservation.new(**value), reservation.new(**value)
    for second in (
        first,
        reservation.convert(first),
        reservation.decode(reservation.encode(first)),
        copy.deepcopy(first),
        reservation.new(data_reservation=value["data_reservation"]),
        reservation.convert(reservation.to_dict(first)),
    ):
        assert second == before
        container = second.data_reservation.containers[0]
        for dump in (reservation.to_dict, reservation.to_human):
            dump(second)["data_reservation"]["containers"][0]["environment"]["A"] = "changed"
        assert container.environment == {"A": "b"}
        if second is not first:
            container.environment["A"] = "changed"
            container.volumes.clear()
            assert first == before
    reservation.new().data_reservation.containers.append(first)
    assert reservation.new().data_reservation.containers == []
    assert value == {"data_reservation": {"containers": [{"environment": {"A": "b"}, "volumes": [{}]}]}}
    assert msgspec.structs.replace(first, customer_tid=9) != first


def test_an_object_of_another_schema_is_refused(registry, reservation):
    volume = registry.get("tfgrid.workloads.reservation.volume.1").new()
    message = "must be an object of {}, not of tfgrid.workloads.reservation.volume.1"
    assert problems_of(reservation, volume) == {"": message.format("tfgrid.workloads.reservation.1")}
    assert reservation.new(data_reservation={"volumes": [volume]}).data_reservation.volumes == [volume]
    assert problems_of(reservation, {"data_reservation": {"zdbs": [volume]}}) == {
        "data_reservation.zdbs[0]": message.format("tfgrid.workloads.reservation.zdb.1")
    }


def test_a_document_may_carry_its_number(reservation):
    """One that is not there is left out of every dump."""
    for given, kept in ((7, 7), ("7", 7), (0, 0), ("", msgspec.UNSET), (None, msgspec.UNSET)):
        assert reservation.convert({"id": given}).id == kept
    for wrong in (-1, "x", True, 2**63, 1.0):
        assert list(problems_of(reservation, {"id": wrong})) == ["id"]
    made = reservation.new()
    assert "id" not in msgspec.msgpack.decode(reservation.encode(made)).keys() | reservation.to_dict(made).keys()
    assert "id" not in reservation.to_human(made)
    assert '"id"' not in reservation.to_json(made)


def test_so_many_errors_are_cut_short(reservation):
    found = problems_of(reservation, {f"junk{number}": number for number in range(50_000)})
    assert len(found) == 51
    assert found[""] == "there are more mistakes; these are the first 50"


def test_what_cannot_be_printed_is_shown_as_its_escape(reservation):
    for path, message in problems_of(
        reservation, {"\x1b[31m\ud800": 1, "n" * 500: 1, "next_action": "\x07\ud800"}
    ).items():
        assert (path + message).isprintable()
        assert len(path) < 100
        (path + message).encode()


def test_a_deep_value_is_refused_before_it_exhausts_anything():
    (tree,) = Registry().add_text("@url = test.tree.1\nchildren = (LO) !test.tree.1")
    deep = {}
    for _ in range(63):
        deep = {"children": [deep]}
    assert tree.decode(tree.encode(tree.convert(deep))) == tree.convert(deep)
    for _ in range(10_000):
        deep = {"children": [deep]}
    (message,) = problems_of(tree, deep).values()
    assert message == "must not be nested more than 64 deep"


def test_a_property_may_be_called_as_an_argument_is(schema_from):
    schema = schema_from("self = (S)", "value = (S)", "path = (S)", "now = (I)", "type = (S)", "url = (S)")
    made = schema.new(self="a", value="b", path="c", now=5, type="d", url="e")
    assert schema.to_dict(made) == {"self": "a", "value": "b", "path": "c", "now": 5, "type": "d", "url": "e"}


def test_an_attribute_takes_what_a_conversion_takes(reservation):
    made = reservation.new()
    made.next_action = "Deploy"
    made.epoch = "2026/11/24"
    made.results = [{"state": "ok"}]
    made.customer_tid = "5"
    made.id = 3
    assert (made.next_action, made.epoch, made.results[0].state) == ("deploy", 1795478400, "ok")
    assert (made.customer_tid, made.id) == (5, 3)
    made.next_action = made.id = None
    assert (made.next_action, made.id) == ("create", msgspec.UNSET)


def test_an_object_inside_others_says_why_it_has_no_id(registry):
    volume = registry.get("tfgrid.workloads.reservation.volume.1").new()
    with pytest.raises(AttributeError, match="has no id, as another schema refers to it"):
        volume.id = 3


def test_a_schema_may_hold_itself_through_a_list():
    registry = Registry()
    registry.add_text(
        "@url = test.one.1\nsame = (LO) !test.one.1\nother = (LO) !test.two.1\n"
        "@url = test.two.1\nback = (O) !test.three.1\n"
        "@url = test.three.1\nones = (LO) !test.one.1\ntwos = (LO) !test.two.1"
    )
    registry.resolve()
    for url in registry.urls():
        schema = registry.get(url)
        assert schema.decode(schema.encode(schema.new())) == schema.new()
    one = registry.get("test.one.1")
    value = {"same": [{"same": []}], "other": [{"back": {"ones": [{}], "twos": [{}]}}]}
    made = one.convert(value)
    assert one.decode(one.encode(made)) == made
    assert one.encode(one.decode(one.encode(made))) == one.encode(made)
    with pytest.raises(InputError):
        one.decode(msgspec.msgpack.encode({"other": [{"back": {"twos": [5]}}]}))


def test_types_are_made_once_however_many_threads_ask():
    schemas = [Registry().add_text("@url = test.one.1\na = (LO) !test.one.1")[0] for _ in range(2)]
    stored = schemas[0].encode(schemas[0].new())
    with ThreadPoolExecutor(8) as pool:
        assert {type(each) for each in pool.map(schemas[1].decode, [stored] * 64)} == {schemas[1].type}


def test_people_read_names_dates_and_nothing_where_nothing_was_set(reservation):
    human = reservation.to_human(
        reservation.new(
            id=5,
            next_action="pay",
            epoch=1_800_000_000,
            results=[{"state": "ok", "category": 1}],
            data_reservation={"volumes": [{"type": 1}], "expiration_reservation": 0},
        )
    )
    assert human["next_action"] == "pay"
    assert human["epoch"] == "2027-01-15T08:00:00Z"
    assert human["customer_tid"] is None
    assert human["results"][0]["category"] == "container"
    assert human["data_reservation"]["volumes"][0] == {
        "workload_id": None, "node_id": "", "size": None, "type": "SSD", "stats_aggregator": [], "farmer_tid": None
    }  # fmt: skip
    assert human["data_reservation"]["expiration_reservation"] is None
    assert list(human)[-1] == "id"


def test_an_object_dumps_without_its_schema_at_hand(reservation):
    made = reservation.new(id=5)
    for name, dump in (("to_dict", to_dict), ("to_json", to_json), ("to_human", to_human)):
        assert dump(made) == getattr(reservation, name)(made)
        with pytest.raises(InputError, match="must be an object of a schema, not an object"):
            dump({})
    assert reservation.to_json({"id": 5}) == to_json(reservation.convert({"id": 5}))


def test_the_stored_form_is_a_map_in_the_order_of_the_schema(schema_from):
    schema = schema_from("b = (S)", 'a = "x,y" (E)', "c = (bytes)")
    made = schema.new(a="y", c=b"raw", id=4)
    assert list(msgspec.msgpack.decode(schema.encode(made)).items()) == [("b", ""), ("a", 1), ("c", b"raw"), ("id", 4)]


def test_a_property_may_be_appended_or_left_out(schema_from):
    """It reads as its default, or is gone."""
    old = schema_from("a = (S)")
    new = schema_from("a = (S)", "count = 5 (I)", "tags = [x] (LS)", "flag = true (B)", 'data = {"k": 1} (dict)')
    read = new.decode(old.encode(old.new(a="kept")))
    assert new.to_dict(read) == {"a": "kept", "count": 5, "tags": ["x"], "flag": True, "data": {"k": 1}}
    assert new.decode(new.encode(read)) == read
    assert old.decode(new.encode(read)) == old.new(a="kept")
    drawing = schema_from("drawn = (guid)")
    assert drawing.decode(new.encode(read)) == drawing.decode(new.encode(read))


def test_a_property_of_a_part_may_be_left_out():
    old, new = Registry(), Registry()
    for registry, more in ((old, "gone = (S)\n"), (new, "")):
        registry.add_text(
            f"@url = some.whole.1\na = (O) !some.part.1\nb = (LO) !some.part.1\n@url = some.part.1\n{more}c = (I)"
        )
    parts = {"a": {"gone": "x", "c": 1}, "b": [{"gone": "y", "c": 2}]}
    stored = old.get("some.whole.1").encode(old.get("some.whole.1").new(**parts))
    assert to_dict(new.get("some.whole.1").decode(stored)) == {"a": {"c": 1}, "b": [{"c": 2}]}


@pytest.mark.parametrize(
    ("stored", "message", "path"),
    [
        (b"", "Input data was truncated", ""),
        (b"\xc1", "MessagePack data is malformed", ""),
        (msgspec.msgpack.encode([]), "Expected `object`, got `array`", ""),
        (msgspec.msgpack.encode({"count": "x"}), "Expected `int`, got `str`", "count"),
        (msgspec.msgpack.encode({"mode": "seq"}), "Expected `int`, got `str`", "mode"),
        (msgspec.msgpack.encode({"gone": 1, "count": None}), "Expected `int`", "count"),
        (msgspec.msgpack.encode({"mode": 9}), "Invalid enum value 9", "mode"),
        (b"\x81\xa4data" + b"\x81\xa1a" * 100_000 + b"\xc0", "", ""),
    ]
)  # fmt: skip
def test_bytes_that_are_no_document_are_refused(schema_from, stored, message, path):
    schema = schema_from("count = (I)", 'mode = "seq,user" (E)', "data = (dict)")
    with pytest.raises(InputError) as caught:
        schema.decode(stored)
    assert caught.value.message.startswith(f"the bytes are not a test.schema.1: {message}")
    assert caught.value.path == path


@pytest.mark.parametrize("junk", [object(), {1: object()}, [object()]])
def test_an_object_that_was_spoilt_cannot_be_stored_or_dumped(reservation, junk):
    spoilt = reservation.new()
    spoilt.results.append(junk)
    for dump in (reservation.encode, reservation.to_dict, reservation.to_json, reservation.to_human):
        with pytest.raises(InputError) as caught:
            dump(spoilt)
        assert caught.value.path.startswith("results[0]")


def test_a_newer_version_of_a_schema_is_taken_up_by_those_that_refer_to_it():
    """Objects of the older one are converted to it."""
    registry = Registry()
    outer, inner = registry.add_text('@url = test.outer.1\na = (O) !test.inner.1\n@url = test.inner.1\nb = "x,y" (E)')
    stored, held = outer.encode(outer.new(a={"b": "y"})), inner.new(b="y")
    (newer,) = registry.add_text('@url = test.inner.1\nb = "x,y,z" (E)\nc = 4')
    assert outer.to_dict(outer.decode(stored)) == {"a": {"b": 1, "c": 4}}
    assert (registry.get("test.inner.1"), registry.by_md5(inner.md5)) == (newer, inner)
    (newest,) = registry.add_text('@url = test.inner.1\nb = "z,x,y" (E)\nc = 4')
    assert newest.to_dict(newest.convert(held)) == {"b": 2, "c": 4}


@pytest.fixture(scope="module")
def safe():
    """A schema with secret fields of several types, and one that refers to itself."""
    (schema,) = Registry().add_text(SAFE)
    return schema


@pytest.mark.parametrize(
    ("fields", "shown"),
    [
        ({"name": "one"}, "name='one'"), ({"password": "1234"}, f"password={MASK}"), ({"password": ""}, ""),
        ({"pin_": 1234}, f"pin_={MASK}"),
        ({"environment": {"A": "1234", "B": ""}}, f"environment={{'A': {MASK}, 'B': {MASK}}}"),
        ({"json": '{"password": "1234"}'}, "json=<20 characters>"),
        ({"content": {"password": "1234", "size": 5}}, f"content={{'password': {MASK}, 'size': 5}}"),
        ({"content": {"a": [{"secret": "1234"}], "b": [1]}}, f"content={{'a': [{{'secret': {MASK}}}], 'b': [1]}}"),
        ({"content": {"a": [[{"secret": "1234"}]]}}, f"content={{'a': [[{{'secret': {MASK}}}]]}}"),
        ({"inner": [{"password": "1234"}]}, f"inner=[Safe(password={MASK})]"),
    ]
)  # fmt: skip
def test_a_representation_shows_no_secret(safe, fields, shown):
    made = safe.new(**fields)
    assert repr(made) == f"Safe({shown})"
    assert "1234" not in pretty_repr(made)
    assert [getattr(made, name) for name in fields] == [getattr(safe.convert(fields), name) for name in fields]


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({"password": 1234}, {"password": "must be a text"}),
        ({"pin_": "x1234"}, {"pin_": "must be a whole number"}),
        ({"environment": "1234"}, {"environment": "must be an object"}),
        ({"environment": {"A": {"B": 1234 * 10**30}}}, {"environment.A.B": "must be a JSON value"}),
        ({"inner": [{"password": [1234]}, {"name": 1234}]}, {"inner[0].password": "must be a text"}),
    ],
)
def test_an_error_in_a_secret_does_not_quote_it(safe, fields, expected):
    with pytest.raises(InputError) as caught:
        safe.convert(fields)
    found = {problem.path: problem.message for problem in caught.value.errors}
    assert found.items() >= expected.items()
    assert all("1234" in found[path] for path in found.keys() - expected.keys())  # those of fields that are not secret
    assert caught.value.__cause__ is None


def test_an_object_of_each_model_is_pickled_with_its_schemas(models):
    for schema in models:
        made = schema.new()
        unpickled = pickle.loads(pickle.dumps(made))  # noqa: S301 - it was made here
        assert (schema_of(unpickled).md5, schema_of(unpickled).has_id) == (schema.md5, schema.has_id)
        assert schema.convert(unpickled) == made
