"""A change of a model never changes the meaning of its stored objects unannounced."""

import msgspec
import pytest

from workloadmanager.bcdb import Model, open_store
from workloadmanager.errors import Conflict
from workloadmanager.schema import Registry

from .shops import ITEM, export, list_files, save, write_model

LINE = "tfgrid.shop.line.1"
FAILING = f"""\
import pykka

class Failing(pykka.ThreadingActor):
    def __init__(self, context):
        assert context.model("{ITEM}").find(name="tea")
        raise OSError("the till is locked")
"""


@pytest.fixture(params=["disk", "postgres"])
def path(request, tmp_path):
    return request.getfixturevalue("new_database")() if request.param == "postgres" else tmp_path / "store"


@pytest.fixture
def restart(start, write_package, tmp_path):
    """Start the package anew with some fields. Return its model, or the reason why it does not run."""
    running = []

    def restart_with(*fields, path=tmp_path / "store"):
        if running:
            running.pop().stop()
        manager = start(path, packages=[write_package("shop", list_files(fields))])
        running.append(manager)
        return manager.packages["shop"].reason or manager.model(ITEM)

    return restart_with


def with_lines(*fields, url=LINE):
    return f"lines = (LO) !{url}", f"@url = {url}", *fields


def store_as_release_0_20(path, field, values):
    """Store objects with one unique field, without a record of their model, and indexed as they are spelt."""
    registry = Registry()
    (schema,) = registry.add_text(write_model([field]))
    name = schema.properties[0].name
    collection = f"workloadmanager:shop/{ITEM}"

    def write(transaction):
        transaction.put_document("workloadmanager:model_version", collection, schema.md5.encode())
        for value in values:
            key = transaction.next_number(collection)
            unique = {name: msgspec.json.encode(value).decode()}
            transaction.put_document(collection, key, msgspec.msgpack.encode({name: value}), unique=unique)

    with open_store(path) as store:
        store.write(write)
    return registry


def test_a_name_in_the_middle_of_an_enumeration_is_refused_and_one_at_its_end_is_taken(restart, path):
    save(restart('state = "new,paid" (E)', path=path), state="paid")
    assert restart('state = "new,cancelled,paid" (E)', path=path) == (
        f"state: the stored object 1 of {ITEM} has 'paid' here, which would become 'cancelled'; "
        'keep the order "new,paid", and add new names at its end'
    )
    assert restart('state = "new,Paid,cancelled" (E)', path=path).get(1).state == "paid"


def test_a_name_can_go_once_no_object_has_it(restart):
    save(restart('state = "new,paid" (E)'), state="paid")
    assert "has 'paid' here, which would be lost" in restart('state = "new" (E)')
    save(restart('state = "new,paid,settled" (E)'), id=1, state="settled")
    assert restart('state = "new,sent,settled" (E)').get(1).state == "settled"


@pytest.mark.parametrize("url", [LINE, "tfgrid.shop.line.2"])
def test_an_enumeration_inside_of_a_list_is_guarded_too(restart, url):
    save(restart(*with_lines('unit = "kg,box" (E)')), lines=[{"unit": "box"}])
    assert restart(*with_lines('unit = "box,kg" (E)', url=url)).startswith("lines.unit: the stored object 1")


def test_a_removed_field_cannot_come_back_with_another_meaning(restart):
    save(restart('state = "new,paid" (E)'), state="paid")
    restart("name = (S)")
    assert "would become 'new'" in restart('state = "paid,new" (E)')


def test_the_refusal_does_not_quote_a_secret_value(restart):
    save(restart('role_ = "guest,spy" (E)'), role_="spy")
    assert "has 'spy'" not in restart('role_ = "spy,guest" (E)')


@pytest.mark.parametrize(
    ("earlier", "value", "later"),
    [("(I)", 1, '"a,b" (E)'), ('"a,b" (E)', "b", "(I)"), ("(LI)", [5], "(LT)")],
)
def test_a_type_that_reads_the_same_number_in_another_way_is_refused(restart, earlier, value, later):
    save(restart(f"size = {earlier}"), size=value)
    assert restart(f"size = {later}").startswith(f"size: the stored object 1 of {ITEM} has another type")


@pytest.mark.parametrize("kind", ["I64", "F"])
def test_a_wider_type_is_taken(restart, kind):
    save(restart("size** = (I)"), size=5)
    assert restart(f"size** = ({kind})").count(size=5) == 1


def test_a_value_that_is_not_set_stays_so_in_a_wider_type(restart):
    save(restart("size** = (I)"))
    assert restart("size** = (I64)").count(size=None) == 1


def test_a_number_that_is_not_set_does_not_become_the_first_choice(restart):
    save(restart("size = (I)"))
    assert restart('size = "a,b" (E)').startswith(f"size: the stored object 1 of {ITEM} has no value here")


def test_a_type_that_always_has_a_value_is_taken_only_once_each_object_has_one(restart):
    save(restart("price = (I)"))
    assert restart("price = (F)") == (
        f"price: the stored object 1 of {ITEM} has no value here, and a field of the type (F) always has one; "
        "undo that, and add a new field, or first give each object a value"
    )
    save(restart("price = (I)"), id=1, price=3)
    assert restart("price = (F)").get(1).price == 3


def test_an_object_from_before_a_field_keeps_its_default_in_a_wider_type(restart):
    save(restart("name = (S)"), name="tea")
    assert restart("name = (S)", "tax = 19 (I)").get(1).tax == 19
    assert restart("name = (S)", "tax = 7.5 (F)").get(1).tax == 19


def test_a_name_that_no_object_was_saved_with_can_be_corrected(restart):
    save(restart("name = (S)"), name="tea")
    save(restart("name = (S)", 'state = "nwe,paid,snet" (E)'), state="paid")
    items = restart("name = (S)", 'state = "new,paid,sent" (E)')
    assert [str(item.state) for item in items.find()] == ["new", "paid"]


def test_an_object_from_before_a_field_keeps_the_default_that_it_had(restart):
    save(restart("name = (S)"), name="tea")
    restart("name = (S)", "tax** = 7 (I)", 'state = "new,paid" (E)')
    assert "has 'new' here" in restart("name = (S)", 'state = "paid,new" (E)')
    items = restart("name = (S)", "tax** = 19 (I)")
    assert (items.find(tax=7), items.new().tax) == ([items.get(1)], 19)


def test_each_start_warns_of_a_renamed_field_until_no_object_has_it(restart, path, caplog):
    items = restart("name = (S)", *with_lines("text = (S)"), path=path)
    for name in ("tea", "milk"):
        save(items, name=name, lines=[{"text": "fresh"}])
    renamed = ("title = (S)", *with_lines("note = (S)"))
    for saved_ids in ([], [2], [1]):
        caplog.clear()
        items = restart(*renamed, path=path)
        assert f"stored objects of {ITEM} have fields that the model no longer has: lines.text, name." in caplog.text
        assert "save each object again, which ends this warning" in caplog.text
        for number in saved_ids:
            items.save(items.get(number)).result()
    caplog.clear()
    restart(*renamed, path=path)
    assert "no longer has" not in caplog.text


def test_each_nested_object_gets_its_own_value_of_a_new_guid_field(restart):
    save(restart(*with_lines("text = (S)")), lines=[{}, {}])
    fields = (f"first = (O) !{LINE}", *with_lines("text = (S)", "code = (guid)"))
    item = restart(*fields).get(1)
    assert len({line.code for line in (item.first, *item.lines)} - {""}) == 3
    assert restart(*fields).get(1).first.code == item.first.code


def test_a_version_whose_actor_fails_leaves_the_objects_and_their_indexes_as_they_were(start, write_package, path):
    with start(path, packages=[write_package("shop", list_files(["name = (S)"]))]) as manager:
        save(manager.model(ITEM), name="tea")
        before = export(manager.store)
    files = list_files(["&name = (S)", "code = (guid)"]) | {"actors/failing.py": FAILING}
    manager = start(path, packages=[write_package("shop", files)])
    assert "the till is locked" in manager.packages["shop"].reason
    assert (export(manager.store), manager.store.check()) == (before, [])


def test_objects_of_release_0_20_go_on_from_the_model_that_they_have(restart, path):
    store_as_release_0_20(path, '&state = "new,paid" (E)', [1])
    assert restart('&state = "new,paid" (E)', path=path).count(state="paid") == 1
    assert "has 'paid' here" in restart('&state = "paid,new" (E)', path=path)


def test_a_change_that_comes_with_the_upgrade_is_said_to_be_unchecked(restart, tmp_path, caplog):
    store_as_release_0_20(tmp_path / "store", '&state = "new,paid" (E)', [1])
    assert restart('&state = "new,paid,sent" (E)').get(1).state == "paid"
    assert f"{ITEM} has changed, and the store has no record of its earlier fields" in caplog.text


def test_two_spellings_of_an_address_that_release_0_20_has_stored_both_stay(restart, path, caplog):
    store_as_release_0_20(path, "&host = (ipaddr)", ["FD00::1", "fd00::1"])
    items = restart("&host = (ipaddr)", path=path)
    assert f"the objects 1, 2 of {ITEM} have the same host" in caplog.text
    assert [item.host for item in items.find(host="fd00:0::1")] == ["FD00::1", "fd00::1"]
    with pytest.raises(Conflict, match="object 2"):
        save(items, id=1, host="fd00::1")
    save(items, id=2, host="fd00::2")
    save(items, id=1, host="fd00::1")


def test_a_program_without_a_host_finds_and_guards_the_addresses_of_release_0_20(tmp_path):
    registry = store_as_release_0_20(tmp_path / "store", "&host = (ipaddr)", ["FD00::1"])
    with open_store(tmp_path / "store") as store:
        items = Model(store, registry, ITEM, package="shop")
        assert items.count(host="FD00::1") == 1
        with pytest.raises(Conflict):
            save(items, host="fd00::1")


@pytest.mark.process
def test_a_new_marker_takes_few_statements_of_a_database(restart, new_database, monkeypatch):
    psycopg = pytest.importorskip("psycopg")
    address = new_database()
    items = restart("name = (S)", path=address)
    for answer in [items.save({"name": str(number)}) for number in range(1000)]:
        answer.result()
    statements = []
    execute = psycopg.Cursor.execute

    def note_statement(cursor, statement, *arguments, **options):
        statements.append(str(statement))
        return execute(cursor, statement, *arguments, **options)

    monkeypatch.setattr(psycopg.Cursor, "execute", note_statement)
    assert restart("&name = (S)", path=address).count(name="999") == 1
    assert 0 < sum("document" in statement for statement in statements) < 50
