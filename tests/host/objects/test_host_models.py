"""A model of a package stores its objects, in memory, on disk and in a database."""

import copy
from concurrent.futures import Future
from decimal import Decimal

import httpx
import pytest
from support.waiting import TIMEOUT
from support.world import World

import workloadmanager
from workloadmanager.bcdb import restore_store
from workloadmanager.errors import Conflict, InputError, Internal, NotFound, PermissionDenied, Unavailable
from workloadmanager.schema import NOT_SET

from .shops import FIELDS, ITEM, export, list_files, save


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
        ("(N)", Decimal("19.90"), "19.9", Decimal("2E+1")),
        ("(ipaddr)", "FD00:0::1", "fd00::0:1", "fd00::2"),
        ("(ipaddr)", "::ffff:a00:1", "::FFFF:10.0.0.1", "10.0.0.1"),
        ("(Liprange)", ["10.0.0.0/255.0.0.0"], ["10.0.0.0/8"], ["10.0.0.0/9"]),
        ("(O) !shop.peer.1\n@url = shop.peer.1\nhost = (ipaddr)", {"host": "FD00::1"}, {"host": "fd00::1"}, {}),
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


def test_a_package_that_has_claimed_public_names_writes_all_keys_but_those_of_the_host(start, write_package):
    folder = write_package("shop", list_files(), more='[[bcdbs]]\nname = "public_names"')
    store = start(packages=[folder]).shop_context().store
    for key in ("Corner Shop", 1):
        store.write(lambda transaction, key=key: transaction.put_document("public_names", key, b"mine"))
    with pytest.raises(PermissionDenied):
        store.write(lambda transaction: transaction.put_document("public_names", "0f" * 16, b"mine"))


def test_foreign_ids_of_nested_objects_can_be_ignored_and_those_of_stored_ones_are_kept(open_shop):
    manager = open_shop(fields=["lines = (LO) !shop.line.1", "@url = shop.line.1", "text = (S)"])
    schema = manager.registry.get(ITEM)
    for foreign_id in ("li_9f", 3):
        item = schema.convert({"lines": [{"id": foreign_id, "text": "tea"}]}, unknown="ignore")
        assert schema.to_dict(item) == {"lines": [{"text": "tea"}]}
    assert not manager.registry.get("shop.line.1").convert({"id": "li_9f"}, unknown="ignore").id
    line = save(manager.model("shop.line.1"), text="tea")
    save(manager.model(ITEM), lines=[line])
    assert manager.model(ITEM).get(1).lines[0].id == line.id


def test_find_and_count_agree_for_rare_and_common_values_in_any_order(open_shop):
    manager = open_shop(fields=["a** = (I)", "b** = (I)", "c** = (I)"])
    items = manager.model(ITEM)
    rows = {number: {"a": number % 2, "b": number % 3, "c": number % 101} for number in range(1, 700)}
    manager.store.write(lambda transaction: [items.within(transaction).save(row) for row in rows.values()])
    for names in ("", "a", "ab", "ba", "ac", "ca", "cab"):
        wanted = dict.fromkeys(names, 1)
        ids = [number for number, row in rows.items() if wanted.items() <= row.items()]
        assert [item.id for item in items.find(**wanted)] == ids
        assert (items.count(**wanted), items.count(wanted, after=1, limit=5)) == (len(ids), len(ids[1:6]))
    assert items.count(a=1, b=7) == 0
    assert manager.store.write(lambda transaction: items.within(transaction).count(c=0)) == 6


def test_a_marked_field_can_have_a_long_name(open_shop):
    name = "long" * 20
    items = open_shop(fields=[f"&{name} = (S)"]).model(ITEM)
    tea = save(items, **{name: "tea"})
    assert items.find({name: "tea"}) == [tea]
    assert items.save({name: "tea"}).exception().path == name


@pytest.mark.parametrize("amount", ["NaN", "sNaN", "Infinity", "1E+999999999", "1E-999999999"])
def test_a_decimal_that_is_no_amount_is_refused(open_shop, amount):
    with pytest.raises(InputError, match="price: must be a number of at most 28 digits"):
        open_shop(fields=["price = (N)"]).model(ITEM).new(price=Decimal(amount))


def test_an_object_of_one_package_does_not_replace_the_one_with_its_id_in_another(start, write_package):
    manager = start(packages=[write_package(name, list_files(name=name.title())) for name in ("shop", "depot")])
    with pytest.raises(InputError, match="name one of them: shop, depot"):
        manager.model(ITEM)
    shop = manager.model(ITEM, package="shop")
    depot = manager.model(ITEM, package="depot")
    milk = save(depot, name="milk")
    tea = shop.new(name="tea")
    saved = shop.save(tea).result()
    converted = manager.registry.get(ITEM).convert(tea)
    for foreign in (tea, saved, shop.get(1), *shop.find(), copy.copy(tea), copy.deepcopy(tea), converted):
        with pytest.raises(InputError, match=r"id: is that of an object of the package shop; .* set it to None"):
            depot.save(foreign)
    tea.id = None
    depot.save(tea).result()
    assert depot.find() == [milk, tea]
    with pytest.raises(AttributeError):
        tea.nmae = "green tea"


@pytest.mark.parametrize("names", [[], ["tea"]])
def test_a_restored_store_does_not_give_the_id_of_a_lost_object_to_another_one(open_shop, tmp_path, names):
    with open_shop(tmp_path / "store") as manager:
        for name in names:
            save(manager.model(ITEM), name=name)
        manager.store.backup(tmp_path / "backup")
        lost = save(manager.model(ITEM), name="milk")
    restore_store(tmp_path / "backup", tmp_path / "restored")
    assert save(open_shop(tmp_path / "restored").model(ITEM), name="salt").id >= lost.id + 10_000


def test_the_handle_names_the_models_that_there_are(open_shop):
    with pytest.raises(NotFound, match=f'no package has a model "item"; there are: {ITEM}'):
        open_shop().model("item")


def test_the_handle_says_that_a_model_of_the_workload_manager_has_calls_instead(start):
    with pytest.raises(NotFound, match="a model of the workload manager itself, whose objects only its calls return"):
        start().model("tfgrid.workloads.reservation.1")


def test_a_search_for_none_finds_what_is_not_set_and_never_the_default(open_shop):
    items = open_shop(fields=("shelf** = 3 (I)", 'colour** = "red" (S)', "price** = 2.5 (F)")).model(ITEM)
    save(items)
    assert (items.count(shelf=None), items.count(colour=None)) == (0, 0)
    unset = save(items, shelf=NOT_SET, colour="")
    assert items.find(shelf=None) == items.find(colour=None) == [unset]
    with pytest.raises(InputError, match="price: cannot be None"):
        items.count(price=None)


def test_a_call_with_the_name_model_replaces_the_method_of_the_handle(start, write_package):
    folder = write_package("shop", list_files(), more='[actors]\ncalls.model = "actors.context:ShopContext"')
    assert start(packages=[folder]).model().package == "shop"


def test_the_calls_and_models_of_a_failed_package_say_why_it_does_not_run(open_shop):
    manager = open_shop(fields=["name = (text)"])
    reason = r"the package shop has failed to start: .*there is no type \(text\)"
    with pytest.raises(AttributeError, match=reason):
        manager.shop_context()
    with pytest.raises(KeyError, match=reason):
        manager.actors["shop_context"]
    with pytest.raises(NotFound, match=reason):
        manager.model(ITEM)


def test_clients_learn_that_a_package_has_failed_but_not_its_paths(open_shop):
    manager = open_shop(fields=["name = (text)"], gedis="tcp://127.0.0.1:0", http="127.0.0.1:0")
    redis_address, http_address = sorted(manager.addresses, reverse=True)
    hint = "; the package shop has failed to start: the log of the server says why"
    with workloadmanager.connect(redis_address) as client, pytest.raises(NotFound, match=hint):
        client.call("tfgrid.shop.shop_items")
    assert hint in httpx.post(f"{http_address}/api/v2/calls/shop_items", json={}, trust_env=False).json()["detail"]
