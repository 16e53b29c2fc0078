"""A model of a package stores its objects, in memory, on disk and in a database."""

import io
from concurrent.futures import Future

import pytest
from support.waiting import TIMEOUT
from support.world import World

from workloadmanager.errors import Conflict, InputError, Internal, NotFound, PermissionDenied, Unavailable

from .shops import FIELDS, ITEM, list_files


@pytest.fixture
def open_shop(start, write_package):
    """Start the package with some fields of its model, and return the workload manager."""

    def open_one(path=":memory:", fields=FIELDS, **options):
        return start(path, packages=[write_package("shop", list_files(fields))], **options)

    return open_one


@pytest.fixture
def shop(open_shop):
    return open_shop().shop_context()


@pytest.fixture
def items(shop):
    return shop.model(ITEM)


def save(items, **fields):
    return items.save(items.new(**fields)).result(TIMEOUT)


def export(store):
    stream = io.BytesIO()
    store.export(stream)
    return stream.getvalue()


def test_a_saved_object_gets_its_id_and_is_replaced_by_a_later_save(items):
    tea = items.new(name="tea")
    first = items.save(tea)
    tea.note = "green"
    second = items.save(tea)
    assert (first.result().note, second.result().note) == ("", "green")
    assert (tea.id, items.get(1), items.find()) == (1, tea, [tea])
    assert items.save({"name": "milk"}).result().id == 2


def test_a_deleted_object_stays_away_and_its_id_is_not_used_again(items):
    tea = save(items, name="tea")
    assert items.delete(tea.id).result() == tea
    for attempt in (lambda: items.get(tea.id), lambda: items.save(tea).result(), lambda: items.delete(1).result()):
        with pytest.raises(NotFound, match=f"there is no object 1 of {ITEM}"):
            attempt()
    assert save(items, name="tea").id == 2


def test_a_duplicate_a_wrong_type_and_an_unknown_field_are_named_and_store_nothing(open_shop):
    shop = open_shop(fields=(*FIELDS, "sizes = (LI)")).shop_context()
    items = shop.model(ITEM)
    save(items, name="tea")
    before = export(shop.store)
    twin = items.new(name="tea")
    with pytest.raises(Conflict, match=f"^name: must be unique, and object 1 of {ITEM} has the same value$"):
        items.save(twin).result()
    assert not twin.id
    twin.sizes.append("large")
    for wrong, path in ((twin, "sizes[0]"), ({"shelf": "top"}, "shelf"), ({"nmae": "milk"}, "nmae"), ("tea", "")):
        with pytest.raises(InputError) as refusal:
            items.save(wrong)
        assert refusal.value.path == path
    with pytest.raises(InputError, match="must be the id of a stored object, not str"):
        items.get("1")
    assert export(shop.store) == before


def test_find_names_the_marked_fields_and_the_context_names_its_models(shop, items):
    with pytest.raises(InputError, match=f"note: is not a marked field of {ITEM}, which has: name, shelf"):
        items.find(note="green")
    with pytest.raises(NotFound, match=f"it has: {ITEM}"):
        shop.model("tfgrid.phonebook.user.1")


@pytest.mark.parametrize(
    ("kind", "stored", "typed", "other"),
    [
        ("(S)", "ü" * 500, "ü" * 500, "ü" * 501),
        ("(I)", -5, "-5", 5),
        ("(F)", -0.0, 0, 0.5),
        ("(B)", True, True, False),
        ("(email)", "Ann@example.org", "ann@EXAMPLE.org", ""),
        ('"green,black" (E)', 1, "Black", "green"),
        ("(D)", "2026/11/24", "2026-11-24", 0),
        ("(bytes)", b"\0", "AA==", b""),
        ("(LS)", ["a", "b"], ("a", "b"), ["a"]),
        ("(dict)", {"a": 1, "b": 2}, {"b": 2, "a": 1}, {}),
    ],
    ids=lambda value: str(value)[:8],
)
def test_a_value_of_any_type_is_found_and_unique_however_it_is_spelt(open_shop, kind, stored, typed, other):
    items = open_shop(fields=[f"&limit = {kind}"]).shop_context().model(ITEM)
    wanted = save(items, limit=stored)
    save(items, limit=other)
    assert items.find({"limit": typed}) == [wanted]
    with pytest.raises(Conflict):
        save(items, limit=typed)


def test_saves_in_one_transaction_see_each_other_and_fail_together(shop, items):
    tea = items.new(name="tea")
    milk = items.new(name="tea")

    def save_both(transaction):
        stock = items.within(transaction)
        stock.save(tea)
        milk.shelf = tea.id
        stock.save(milk)
        assert stock.new(name="salt") == items.new(name="salt")
        return stock.find(shelf=tea.id)

    with pytest.raises(Conflict):
        shop.store.write(save_both)
    assert (items.find(), bool(tea.id)) == ([], False)
    milk.name = "milk"
    assert shop.store.write(save_both) == [milk]
    assert items.find() == [tea, milk]


def test_an_id_that_was_never_committed_does_not_replace_the_object_that_gets_it(shop, items):
    tea = items.new(name="tea")
    saved = Future()
    gate = Future()

    def save_and_fail(transaction):
        saved.set_result(items.within(transaction).save(tea))
        gate.result(TIMEOUT)

    shop.store.submit(save_and_fail)
    saved.result(TIMEOUT)
    milk = items.save({"name": "milk"})
    again = items.save(tea)
    gate.set_exception(Conflict("it fails"))
    assert isinstance(again.exception(TIMEOUT), Conflict)
    items.save(tea).result(TIMEOUT)
    assert items.find() == [milk.result(), tea]


def test_a_change_that_forgets_its_transaction_does_not_wait_for_itself(shop, items):
    with pytest.raises(Internal, match=r"within\(transaction\)"):
        shop.store.write(lambda _: save(items, name="tea"))
    assert items.find() == []


def test_an_object_that_a_full_store_refuses_has_no_id_and_the_others_of_its_commit_are_stored(open_shop, tmp_path):
    shop = open_shop(tmp_path / "store", map_size=2**20).shop_context()
    items = shop.model(ITEM)
    gate = Future()
    shop.store.submit(lambda _: gate.result(TIMEOUT))
    tea, huge, milk = items.new(name="tea"), items.new(note="x" * 2**21), items.new(name="milk")
    answers = [items.save(item) for item in (tea, huge, milk)]
    gate.set_result(None)
    assert [type(answer.exception()) for answer in answers] == [type(None), Unavailable, type(None)]
    assert (items.find(), bool(huge.id)) == ([tea, milk], False)


def test_two_packages_with_the_same_model_have_their_own_objects(start, write_package):
    names = [f"{'long' * 15}{letter}" for letter in "ab"]
    manager = start(packages=[write_package(name, list_files(name=name.title())) for name in names])
    first, second = (getattr(manager, f"{name}_context")().model(ITEM) for name in names)
    save(first, name="tea")
    assert (len(first.find()), second.find()) == (1, [])


@pytest.mark.parametrize(
    ("note", "field"), [("green", "note = (I)"), ("green", "note = (email)"), ("Bob@Example.com", "&note = (email)")]
)
def test_a_changed_type_keeps_the_package_from_starting_and_changes_nothing(open_shop, tmp_path, note, field):
    with open_shop(tmp_path / "store") as manager:
        save(manager.shop_context().model(ITEM), note=note)
        before = export(manager.store)
    manager = open_shop(tmp_path / "store", [field])
    assert manager.packages["shop"].reason.startswith(f"note: the stored object 1 of {ITEM} has another type")
    assert export(manager.store) == before


def test_each_stored_object_gets_its_own_value_of_a_new_guid_field(open_shop, tmp_path):
    with open_shop(tmp_path / "store") as manager:
        for name in ("tea", "milk"):
            save(manager.shop_context().model(ITEM), name=name, note="green")
    with open_shop(tmp_path / "store", ["&code = (guid)"]) as manager:
        items = manager.shop_context().model(ITEM)
        assert [items.find(code=item.code) for item in items.find()] == [[items.get(1)], [items.get(2)]]
    assert open_shop(tmp_path / "store").shop_context().model(ITEM).get(1).note == "green"


@pytest.mark.parametrize("kind", ["S", "I", "ipaddr", "iprange", "ipport"])
def test_several_objects_can_leave_a_unique_field_empty(open_shop, kind):
    items = open_shop(fields=[f"&code = ({kind})"]).shop_context().model(ITEM)
    assert [save(items).id, save(items).id] == [1, 2]


@pytest.mark.process
def test_two_servers_never_store_a_duplicate(open_shop, new_database):
    address = new_database()
    shops = [open_shop(address).shop_context() for _ in range(2)]
    names = [f"item {number}" for number in range(60)]
    for name in names:
        answers = [shop.model(ITEM).save({"name": name}) for shop in shops]
        assert {type(answer.exception(TIMEOUT)) for answer in answers} == {type(None), Conflict}
    assert [item.name for item in shops[0].model(ITEM).find()] == names
    assert shops[1].store.check() == []


@pytest.mark.process
def test_a_server_with_the_earlier_model_cannot_pass_by_a_new_index(open_shop, new_database):
    address = new_database()
    earlier = open_shop(address, ["name = (S)"]).shop_context().model(ITEM)
    tea = save(earlier, name="tea")
    open_shop(address)
    with pytest.raises(Conflict, match=f"another version of {ITEM}; restart this one"):
        save(earlier, name="tea")
    assert earlier.find() == [tea]


@pytest.mark.parametrize("collection", ["user", "user_keys", f"workloadmanager:shop/{ITEM}"])
def test_a_package_cannot_write_to_a_collection_of_the_host(shop, items, key, collection):
    shop.phonebook.add(name="alice", public_key=key(1).public_key)
    save(items, name="tea")
    before = export(shop.store)
    with pytest.raises(PermissionDenied, match=f'the collection "{collection}" belongs to the host'):
        shop.store.write(lambda transaction: transaction.put_document(collection, 1, b"mine"))
    with pytest.raises(PermissionDenied):
        shop.store.write(lambda transaction: transaction.delete_document(collection, 1))
    assert export(shop.store) == before
    shop.store.write(lambda transaction: transaction.put_document("users", 1, b"mine"))


def test_our_own_actor_writes_to_them_even_if_a_package_runs_it(write_package):
    files = {
        "order.py": "from workloadmanager.actors import ReservationRegister\nclass Order(ReservationRegister): ..."
    }
    with World({"packages": [write_package("shop", files, more='[actors]\ncalls.order = "order:Order"')]}) as world:
        reservation = {"customer_tid": world.alice.tid, "data_reservation": world.order()}
        assert [world.manager.order(reservation, idempotency_key="once").id for _ in range(2)] == [1, 1]
