"""A deposit counts once, only for its customer, and only if its farmer has signed it."""

import io
import json
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.money import balances, deposit, disks, receipt, set_prices
from support.world import NOW, World, user

import workloadmanager
from workloadmanager.actors import Caller, Role
from workloadmanager.bcdb import open_store
from workloadmanager.engine import check_books
from workloadmanager.errors import Conflict
from workloadmanager.signing import Key, sign, sign_deposit


@pytest.fixture
def world(new_world):
    set_prices(new_world)
    return new_world


@pytest.mark.parametrize(
    ("field", "values"),
    [
        ("amount", ["0", "-0.00", "NaN", "Infinity", "1e3", "1.001", "1" * 13, "", "1,5", "+1", "\u0661", "1\n"]),
        ("source", ["", "  ", "é" * 101, "a\nb"]),
        ("currency", ["USD", "eur", "XXXX", ""]),
        ("reference", ["RF0012345678901", "order 1", ""]),
    ],
)
def test_an_invalid_field_is_named_and_nothing_is_stored(world, field, values):
    for value in values:
        error = world.refused("sign_deposit", **receipt(world, **{"amount": "5", field: value}))
        assert (error.kind, error.path) == ("input", field), value


def test_a_text_that_can_be_read_in_two_ways_is_refused(world):
    valid = receipt(world, "5")["json"]
    for text in ("[]", "{", valid.replace("{", '{"amount": "500", '), valid.replace('"5"', "5"), valid + " " * 2000):
        error = world.refused("sign_deposit", json=text, signature=sign_deposit(world.frank.key, text))
        assert (error.kind, error.path) == ("input", "json")


def test_only_the_farmer_of_the_farm_can_sign(world):
    text = receipt(world, "5")["json"]
    for signature in (
        sign_deposit(world.alice.key, text),
        sign(world.frank.key, "farmer", json=text, form="plain"),
        "x",
    ):
        assert world.refused("sign_deposit", json=text, signature=signature).kind == "permission"
    assert world.refused("sign_deposit", **receipt(world, "5", farmer=world.grace)).kind == "permission"


def test_a_source_counts_once_however_it_is_typed_and_other_content_shows_the_first(world):
    assert deposit(world, "50", source="TX 17").counted
    assert not deposit(world, "50.00", source="tx17").counted
    for other in (receipt(world, "5", source="TX 17"), receipt(world, "50", source="TX 17", customer=world.bob)):
        error = world.refused("sign_deposit", **other)
        assert (error.kind, "as 50.00 EUR of threebot 1" in error.message) == ("conflict", True)
    assert balances(world) == ["50.00"]


def test_nothing_is_returned_to_somebody_who_has_no_balance(world):
    assert world.refused("sign_deposit", **receipt(world, "-5")).kind == "conflict"


def test_only_its_two_parties_read_a_balance_even_with_its_receipt(world):
    signed = receipt(world, "5")
    assert world.call("sign_deposit", **signed, caller=Caller(Role.stranger)).balance == ""
    for filters in ({}, {"customer_tid": world.alice.tid}, {"farmer_tid": world.frank.tid}):
        people = (world.alice, world.frank, world.grace)
        assert [len(world.call("balances_list", **filters, caller=user(each)).balances) for each in people] == [1, 1, 0]


def test_balances_come_in_pages(world):
    for customer in (world.alice, world.bob, world.carol):
        deposit(world, "5", customer=customer)
    for caller in (None, user(world.frank)):
        first = world.call("balances_list", limit=2, caller=caller).balances
        rest = world.call("balances_list", cursor=first[-1].balance_id, caller=caller).balances
        assert [[each.customer_tid for each in page] for page in (first, rest)] == [[1, 2], [3]]


def test_a_user_cannot_be_removed_until_her_balance_is_settled(world):
    deposit(world, "5")
    assert world.refused("users_remove", tid=world.alice.tid).kind == "conflict"
    deposit(world, "-5")
    assert world.call("users_remove", tid=world.alice.tid).id == world.alice.tid


def test_a_reference_and_a_receipt_outlast_new_keys(world):
    signed = receipt(world, "5")
    world.call("sign_deposit", **signed)
    for tid in (world.frank.tid, *[world.alice.tid] * 102):
        world.call("users_edit", tid=tid, json=json.dumps({"pubkey": Key.generate().public_key}))
    assert world.call("sign_deposit", **signed).balance == "5.00"


def test_a_receipt_does_not_count_at_another_grid_with_the_same_people(world):
    with World() as other:
        set_prices(other)
        assert other.refused("sign_deposit", **receipt(world, "5")).path == "reference"


@pytest.mark.parametrize("is_same_person", [True, False])
def test_after_a_restore_receipts_give_the_same_balances_to_the_same_people(world, tmp_path, is_same_person):
    receipts = [receipt(world, "50"), receipt(world, "-20")]
    world.call("sign_deposit", **receipts[0])
    with open_store(tmp_path / "restored") as store:
        store.load(io.BytesIO(world.content()))
    newcomer = world.person("nina")
    late = receipt(world, "7", customer=newcomer)

    with workloadmanager.start(tmp_path / "restored", clock=world.clock) as restored:
        assert [restored.sign_deposit(**each).balance for each in receipts * 2] == ["50.00"] + ["30.00"] * 3
        key = newcomer.key if is_same_person else Key.generate()
        restored.phonebook.add(name="nina", public_key=key.public_key, tid=newcomer.tid)
        if is_same_person:
            assert restored.sign_deposit(**late).balance == "7.00"
        else:
            with pytest.raises(Conflict, match="another reference"):
                restored.sign_deposit(**late)


@pytest.mark.process
def test_two_servers_count_each_deposit_once_and_overdraw_nothing(new_database):
    database = new_database()
    with World(path=database) as one, World(path=database) as two, ThreadPoolExecutor(8) as pool:
        set_prices(one)
        one.call("farms_accept", farm_id=1, prepaid=True)
        deposits = []
        orders = []
        for _ in range(20):
            signed = receipt(one, "5")
            for server in (one, two):
                data = disks(one, {one.north: 100}, signing_request_provision={})
                orders.append(pool.submit(server.register_signed, data))
            deposits += [pool.submit(server.call, "sign_deposit", **signed) for server in (one, two) * 4]
        assert sum(each.result().counted for each in deposits) == 20
        registered = [each.result() for each in orders]
        assert sorted(map(two.state, registered)) == ["deploy"] * 10 + ["pay"] * 30
        assert balances(two) == ["0.00"]


DEPOSIT_UNTIL_KILLED = f"""
import json, sys, workloadmanager
manager = workloadmanager.start(sys.argv[1], clock=lambda: {NOW}, packages=None)
for signed in json.loads(sys.argv[2]):
    if manager.sign_deposit(**signed).counted:
        print(flush=True)
"""


@pytest.mark.long
@pytest.mark.process
def test_a_killed_server_has_counted_each_deposit_with_its_draw_or_not_at_all(tmp_path):
    with World(path=str(tmp_path / "store")) as world:
        set_prices(world)
        world.call("farms_accept", farm_id=1, prepaid=True)
        receipts = [receipt(world, "0.11") for _ in range(100)]
        for _ in receipts:
            world.register_signed(disks(world, {world.north: 1}, signing_request_provision={}))
        command = [sys.executable, "-P", "-c", DEPOSIT_UNTIL_KILLED, world.path, json.dumps(receipts)]
        acknowledged = 0
        for _ in range(4):
            with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
                acknowledged += len(server.stdout.read(3))
                server.kill()
            counted = len(world.call("farms_earnings", farm_id=1).deposits)
            started = len(world.call("reservation_list", state="deploy").reservations)
            assert counted >= acknowledged > 0
            assert started == min(counted * 11 // 10, 100)
        for signed in receipts:
            world.call("sign_deposit", **signed)
        with world.manager.store.read() as reader:
            assert (balances(world), check_books(world.context().documents, reader)) == (["1.00"], [])


def test_an_iban_is_checked_and_is_the_account_until_the_farmer_names_another(world):
    assert world.refused("farms_edit", farm_id=1, iban="BE68 5390 0754 7043", holder="Frank").path == "iban"
    assert world.refused("farms_edit", farm_id=1, iban="BE68 5390 0754 7034").path == "holder"
    world.call("farms_edit", farm_id=1, iban="iban: be68\u00a05390-0754-7034 ", holder=" Frank  Fournier")
    terms = world.call("farms_terms", farm_id=1)
    assert (terms.iban, terms.account) == ("BE68539007547034", "BE68 5390 0754 7034 (Frank Fournier)")
    world.call("farms_edit", farm_id=1, wallet_addresses=["another bank"])
    assert world.call("farms_terms", farm_id=1).iban == ""
