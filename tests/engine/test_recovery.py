"""A store that is restored from a backup learns from its nodes what it has forgotten."""

import io
import json

import pytest
from support.backups import BackedUpApp
from support.money import DAY, balances, deposit, set_prices
from support.revisions import FEATURES, App, offer_change
from support.world import World, node

import workloadmanager
from workloadmanager import drafts
from workloadmanager.bcdb import mark_restored, open_store
from workloadmanager.errors import Conflict
from workloadmanager.rules import parse_gwid
from workloadmanager.signing import sign


@pytest.fixture
def world():
    with World() as made:
        offer_change(made, made.north)
        yield made


@pytest.fixture
def restore(world, tmp_path):
    """Lets the world go on with an earlier `World.content`."""

    def load(backup, path=tmp_path / "restored", *, marks=True):
        world.manager.stop()
        with open_store(path) as store:
            store.load(io.BytesIO(backup))
            if marks:
                store.write(mark_restored)
        world.manager = workloadmanager.start(path, clock=world.clock, packages=None)

    return load


def poll(world):
    return world.call("workloads_list", node_id=world.north.node_id).workloads


def describe_polled(world):
    return [(each.workload_id, each.user, each.created, each.content, each.to_delete) for each in poll(world)]


def remember(app):
    """What north keeps of an app."""
    (current,) = app.history(current=True).revisions
    stamps = {parse_gwid(each.workload_id).workload_id: each.content.get("revision") for each in poll(app.world)}
    return {
        "reservation_id": app.id,
        "customer_tid": app.reservation.customer_tid,
        "created": app.reservation.epoch,
        "revision": current.number,
        "since": current.since,
        "json": current.json,
        "signature": current.signature,
        "first": {"json": app.reservation.json, "signature": app.reservation.customer_signature},
        "customer_key": app.world.alice.key.public_key,
        "versions": [
            {"workload_id": number, "revision": stamp["number"], "since": stamp["since"]}
            for number, stamp in stamps.items()
            if stamp and stamp["since"]
        ],
    }


def report(world, *entries, machine=None):
    machine = machine or world.north
    return world.call("recovery_report", caller=node(machine), node_id=machine.node_id, reservations=entries)


def add_volume(app):
    """Sign two revisions, of which the first adds volume 5."""
    draft = app.draft()
    draft["volumes"].append({"workload_id": 5, "node_id": app.world.north.node_id, "size": 7})
    app.change(draft)
    app.answer("change-paid", app.world.frank)
    app.world.clock.now += 60
    app.change(app.edited(4, environment={"MODE": "fancy"}))
    app.work()


def get_reserved_disk(world):
    return world.call("nodes_find", node_id=world.north.node_id).nodes[0].reserved.hdd


@pytest.mark.parametrize("kind", ["folder", pytest.param("database", marks=pytest.mark.process)])
def test_a_forgotten_app_comes_back_as_its_node_has_it(world, restore, kind, request, tmp_path):
    set_prices(world)
    backup = world.content()
    app = App(world)
    add_volume(app)
    kept = remember(app)
    polled = describe_polled(world)
    restore(backup, request.getfixturevalue("new_database")() if kind == "database" else tmp_path / "store")
    newer = world.register()

    assert report(world, kept | {"json": ""}).wanted == [app.id]
    assert report(world, kept).wanted == []
    assert "forgotten of reservation 1" in world.call("reservations_attention").recovery
    assert get_reserved_disk(world) == 10 + 17
    assert world.refused("recovery_confirm").next_step == "recovery show"

    assert world.call("recovery_adopt", reservation_id=app.id).name == "app"
    assert describe_polled(world) == polled
    assert get_reserved_disk(world) == 10 + 17
    assert report(world, kept).forgotten == []
    assert [(each.state, each.amount) for each in app.status().payments] == [("credit", "1.00"), ("credit", "0.70")]
    app.pay()
    app.answer("change-paid", world.frank)
    assert [each.state for each in app.status().payments] == ["paid", "paid"]
    app.work()
    assert app.change(app.edited(4, environment={})).number == 4
    assert world.register().id == newer.id + 1
    assert world.call("recovery_confirm").was_unconfirmed
    assert world.call("reservations_attention").recovery == ""
    assert world.manager.store.check() == []


def test_no_revision_is_built_on_one_that_the_node_has_left_behind(world, restore):
    app = App(world)
    offer_change(world, world.north, [*FEATURES, "inventory"])
    backup = world.content()
    add_volume(app)
    kept = remember(app)
    restore(backup)

    assert world.call("recovery_get").silent_nodes == [world.north.node_id]
    assert "has not yet reported" in str(app.refused(app.edited(4, environment={})))
    stop = app.draft()
    stop["options"][-1]["stopped"] = True
    assert app.change(stop, dry_run=True).number == 2
    report(world, kept)
    assert "recovery adopt" in str(app.refused(app.edited(4, environment={})))

    assert world.call("recovery_adopt", reservation_id=app.id).known_revision == 1
    app.work()
    app.change(app.edited(4, environment={}))
    assert [volume["workload_id"] for volume in app.draft()["volumes"]] == [2, 5]


def test_a_node_that_reports_after_the_confirmation_still_protects_its_revision(world, restore):
    app = App(world)
    backup = world.content()
    add_volume(app)
    kept = remember(app)
    restore(backup)
    world.call("recovery_confirm")
    report(world, kept)
    assert "recovery adopt" in str(app.refused(app.edited(4, environment={})))
    assert world.refused("recovery_adopt", reservation_id=app.id).next_step == "recovery begin"
    world.manager.store.write(mark_restored)
    report(world, kept)
    world.call("recovery_adopt", reservation_id=app.id)
    assert app.change(app.edited(4, environment={})).number == 4


def test_a_node_can_tell_each_restore_from_the_one_before_also_after_its_confirmation(world, restore, tmp_path):
    seen = [report(world).restored_id]
    for name in ("first", "second"):
        restore(world.content(), tmp_path / name)
        world.manager.recovery_confirm()
        seen.append(report(world).restored_id)
    assert 0 == seen[0] < seen[1] < seen[2]


def test_the_ids_that_a_restore_skips_are_not_logged_as_reservations_to_upgrade(world, restore, caplog):
    restore(world.content())
    assert "upgrading" not in caplog.text


def test_a_discarded_revision_deletes_nothing_and_lets_its_customer_go_on(world, restore):
    app = App(world)
    backup = world.content()
    add_volume(app)
    kept = remember(app)
    restore(backup)
    report(world, kept)
    world.call("recovery_discard", reservation_id=app.id)
    assert report(world, kept).discarded == []
    assert app.change(app.edited(4, environment={})).number == 2


@pytest.mark.parametrize("days", [0, 2])
def test_an_order_that_was_paid_after_the_backup_runs_again_even_past_its_deadline(world, restore, days):
    reservation = world.bring("pay", world.order(expiration_reservation=world.clock.now + 30 * DAY))
    signature = world.get(reservation).reservation.customer_signature
    restore(world.content())
    world.clock.now += days * DAY
    assert world.state(reservation) == ("invalid" if days else "pay")
    origin = {"reservation_id": reservation.id, "customer_tid": world.alice.tid, "created": reservation.epoch}
    report(world, origin | {"revision": 1, "json": reservation.json, "signature": signature})
    world.call("recovery_adopt", reservation_id=reservation.id)
    assert [(each.workload_id, each.to_delete) for each in poll(world)] == [("1-1", False)]


def test_the_name_and_the_capacity_of_a_forgotten_app_are_taken_until_it_is_discarded(world, restore):
    backup = world.content()
    kept = remember(App(world))
    restore(backup)
    report(world, kept)
    namesake = {"customer_tid": world.alice.tid, "data_reservation": world.order(name="app")}
    assert "recovery adopt" in str(world.refused("reservation_register", reservation=namesake))
    assert world.refused("recovery_discard", reservation_id=1).next_step == "recovery discard 1 --delete-data"

    world.call("recovery_discard", reservation_id=1, delete_data=True)
    assert (report(world, kept).discarded, get_reserved_disk(world)) == ([1], 10)
    report(world)
    assert get_reserved_disk(world) == 0
    assert world.call("reservation_register", reservation=namesake).id > 10_000


def test_a_customer_who_joined_after_the_backup_gets_her_id_and_her_app_back(world, restore):
    backup = world.content()
    world.alice = erin = world.person("erin")
    app = App(world)
    kept = remember(app)
    restore(backup)
    assert world.person("stranger").tid > 1000
    report(world, kept)
    advice = world.refused("recovery_adopt", reservation_id=app.id).next_step
    assert advice == f"user add NAME --tid {erin.tid} --public-key {erin.key.public_key}"
    world.manager.phonebook.add(name="erin", tid=erin.tid, public_key=erin.key.public_key)
    world.call("recovery_adopt", reservation_id=app.id)
    assert world.state(app.reservation) == "deploy"


def test_the_machine_of_a_forgotten_farm_joins_no_farm_of_a_stranger(world, restore):
    backup = world.content()
    west = world.machine("west", world.frank)
    entry = {"node_id": west.node_id, "farm_id": world.manager.directory.get_node(west.node_id).farm_id}
    restore(backup)
    world.machine("east", world.mallory)
    assert world.refused("nodes_add", caller=node(west), node=entry).kind == "not_found"


def test_only_what_the_customer_has_signed_and_its_own_node_reports_is_adopted_once(world, restore):
    backup = world.content()
    kept = remember(App(world))
    restore(backup)
    report(world, kept, machine=world.south)
    assert "has not reported its part" in str(world.refused("recovery_adopt", reservation_id=1))
    report(world, machine=world.south)

    def forge(signed):
        return signed | {"json": json.dumps(json.loads(signed["json"]) | {"description": "changed"})}

    for forged in (forge(kept), kept | {"first": forge(kept["first"])}):
        report(world, forged)
        assert "no known key" in str(world.refused("recovery_adopt", reservation_id=1))
    report(world, kept, kept | {"reservation_id": 2})
    world.call("recovery_adopt", reservation_id=1)
    assert "counts only once" in str(world.refused("recovery_adopt", reservation_id=2))


def test_a_store_that_nobody_has_marked_hears_from_its_nodes_that_it_is_outdated(world, restore):
    backup = world.content()
    kept = remember(App(world))
    current = world.content()
    assert (report(world, kept).forgotten, world.content()) == ([], current)
    restore(backup, marks=False)
    assert report(world, kept).forgotten == [1]
    assert [check.state for check in world.manager.health().checks if check.name == "recovery"] == ["warning"]
    assert world.refused("recovery_adopt", reservation_id=1).next_step == "recovery begin"


@pytest.mark.parametrize("grace", [True, False])
def test_deadlines_delete_nothing_until_the_operator_confirms(world, restore, grace):
    app = App(world, grace=grace)
    restore(world.content())
    for _ in range(3):
        world.clock.now += 40 * DAY
        assert [each.to_delete for each in poll(world)] == [False] * 4
    assert any("suspended" in each.content for each in poll(world)) == grace
    world.call("recovery_confirm")
    world.clock.now += (3 if grace else 1) * DAY - 1
    assert world.state(app.reservation) == "deploy"
    world.clock.now += 1
    assert world.state(app.reservation) == "delete"


def test_a_forgotten_extension_can_be_repeated_after_the_old_end(world, restore):
    older = world.bring("deploy")
    restore(world.content())
    newer = world.bring("deploy")
    world.clock.now += 10 * DAY
    world.extend(older, world.clock.now + 30 * DAY, world.frank)
    assert world.state(newer) == "delete"
    world.call("recovery_confirm")
    world.clock.now += 20 * DAY
    assert world.state(older) == "deploy"


def test_farmers_with_prices_are_asked_to_compare_their_payments(world, restore):
    set_prices(world)
    restore(world.content())
    for who in ("", str(world.frank.tid)):
        (task,) = world.call("reservations_attention", who=who).actors
        assert (task.name, task.does) == ("frank.3bot", "compare_payments")
    world.call("recovery_confirm")
    assert world.call("reservations_attention").actors == []


def test_the_snapshot_of_a_revision_that_stays_forgotten_gives_its_data_back(world, restore):
    backup = world.content()
    app = BackedUpApp(world)
    world.clock.now += 60
    app.change(app.edited(4, environment={"MODE": "fancy"}))
    kept = remember(app)
    restore(backup)
    report(world, kept)
    world.call("recovery_adopt", reservation_id=app.id)
    app.report(world.clock.now)
    (snapshot,) = app.status().backup.snapshots
    arguments = (world.manager, drafts.read_present(world.manager, app.id, None), None, snapshot, world.clock.now)
    with pytest.raises(Conflict, match="no longer has revision 2; restore only the data"):
        drafts.restore_in_place(*arguments)
    assert snapshot.snapshot_id in drafts.restore_in_place(*arguments, data_only=True).text


@pytest.mark.parametrize("lie", [{"json": ""}, {}, {"created": 1}, {"customer_tid": 7, "json": ""}])
def test_what_another_farmers_node_claims_without_a_signature_keeps_no_app_from_its_adoption(world, restore, lie):
    backup = world.content()
    kept = remember(App(world))
    polled = describe_polled(world)
    restore(backup)
    report(world, kept)
    report(world, kept | {"revision": 2, "since": world.clock.now} | lie, machine=world.south)
    assert [each.revision for each in world.call("recovery_get").forgotten] == [1]
    world.call("recovery_adopt", reservation_id=1)
    assert describe_polled(world) == polled
    world.call("nodes_remove", node_id=world.south.node_id)
    assert world.call("recovery_confirm").was_unconfirmed


def test_the_operator_decides_between_two_customers_who_have_signed_for_one_id(world, restore):
    backup = world.content()
    kept = remember(App(world))
    restore(backup)
    text = json.dumps(world.order(volumes=[{"workload_id": 1, "node_id": world.south.node_id, "size": 1}]))
    signature = sign(world.grace.key, "change", json=text, reservation_id=1, tid=world.grace.tid, number=2)
    rival = kept | {"customer_tid": world.grace.tid, "revision": 2, "json": text, "signature": signature}
    report(world, kept)
    report(world, rival, machine=world.south)
    assert world.refused("recovery_adopt", reservation_id=1).next_step == "recovery adopt 1 --node NODE"
    refusal = world.refused("recovery_discard", reservation_id=1, delete_data=True)
    assert refusal.next_step == "recovery discard 1 --node NODE"

    world.call("recovery_discard", reservation_id=1, delete_data=True, node_id=world.south.node_id)
    assert (report(world, kept).discarded, report(world, rival, machine=world.south).discarded) == ([], [1])
    report(world, rival | {"created": 1}, machine=world.south)
    assert world.call("recovery_adopt", reservation_id=1, node_id=world.north.node_id).customer_tid == world.alice.tid


def test_a_text_that_she_has_not_signed_takes_no_name_from_a_customer(world, restore):
    backup = world.content()
    kept = remember(App(world))
    restore(backup)
    report(world, kept | {"signature": "00" * 64}, machine=world.south)
    assert world.register(world.order(name="app")).id > 10_000


def test_the_texts_of_one_node_are_kept_up_to_a_limit_and_the_others_stay_wanted(world, restore):
    restore(world.content())
    text = json.dumps(world.order(description="a" * 1_000_000))
    entries = [{"reservation_id": number, "customer_tid": 1, "created": 1, "revision": 1} for number in range(1, 11)]
    for entry in entries:
        reply = report(world, *entries, entry | {"json": text})
    assert reply.wanted == [10]
    assert report(world, *entries[1:]).wanted == [10]
    assert report(world, *entries[1:-1], entries[-1] | {"json": text}).wanted == []


def test_an_adopted_order_is_drawn_from_her_balance_and_keeps_the_days_that_it_waited(world, restore):
    set_prices(world)
    backup = world.content()
    app = App(world, expiration_provisioning=world.clock.now + 7 * DAY)
    entry = remember(app)
    world.clock.now += 5 * DAY
    restore(backup)
    world.call("farms_accept", farm_id=1, prepaid=True)
    deposit(world, "5")
    report(world, entry)
    world.call("recovery_adopt", reservation_id=app.id)
    assert (app.status().ends, balances(world)) == (world.clock.now + 30 * DAY, ["4.00"])
