"""What is stored beside a farm: whose orders it accepts, a price in any currency, and which nodes have left it."""

import pytest
from support.world import GUEST, NOW, OPERATOR, World, node, user

from workloadmanager.errors import NotFound
from workloadmanager.rules import AcceptRule


@pytest.fixture
def new_world():
    with World() as world:
        world.manager.directory.add_node(node_id="second", farm_id=1)
        yield world
        assert world.manager.store.check() == []


def rules_of(world):
    """The rules of all nodes, which registration and signing calls see alike."""
    directory, node_ids = world.manager.directory, [world.north.node_id, world.south.node_id, "second", "unknown"]
    rules = directory.accept_rules_of(node_ids)
    assert directory.known_entries(node_ids)[0].accept_rules == rules
    return rules


def test_a_farm_accepts_nobody_by_default(new_world):
    terms = new_world.call("farms_terms", farm_id=1)
    assert (terms.customers, terms.everybody, terms.millicores, terms.currency, terms.cru) == ([], False, 0, "", 0)
    assert rules_of(new_world) == {}


def test_the_rule_of_a_farm_applies_to_each_of_its_nodes(new_world):
    new_world.call(
        "farms_accept",
        caller=user(new_world.frank),
        farm_id=1,
        add=[new_world.bob.tid, new_world.alice.tid, new_world.bob.tid],
    )
    rule = AcceptRule(customers=(new_world.alice.tid, new_world.bob.tid))
    assert rules_of(new_world) == {new_world.north.node_id: rule, "second": rule}


def test_what_a_change_of_the_rule_leaves_out_stays(new_world):
    new_world.call(
        "farms_accept", farm_id=1, add=[1, 2], everybody=True, millicores=500, memory=512, disk=5, seconds=60
    )
    reply = new_world.call("farms_accept", farm_id=1, add=[3], remove=[1], disk=0)
    assert (reply.customers, reply.everybody, reply.memory, reply.disk) == ([2, 3], True, 512, 0)
    assert rules_of(new_world)["second"] == AcceptRule((2, 3), everybody=True, millicores=500, memory=512, seconds=60)
    new_world.call("farms_accept", farm_id=1, remove=[2, 3, 99], everybody=False)
    assert rules_of(new_world) == {}


def test_a_new_rule_starts_the_reservations_that_wait_and_lists_them(new_world):
    waiting = new_world.bring("pay")
    assert new_world.call("farms_accept", farm_id=1, add=[new_world.bob.tid]).started == []
    assert new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid]).started == [waiting.id]
    assert new_world.state(waiting) == "deploy"


def test_only_the_farmer_and_the_operator_set_the_rule(new_world):
    for caller in (user(new_world.grace), user(new_world.alice), node(new_world.north), GUEST):
        assert new_world.refused("farms_accept", caller=caller, farm_id=1, everybody=True).kind == "permission"
    assert new_world.call("farms_accept", caller=OPERATOR, farm_id=1, everybody=True).everybody


@pytest.mark.parametrize(
    ("given", "kind", "path"),
    [
        ({"add": [1, 99]}, "not_found", "add[1]"),
        ({"add": [1], "remove": [1]}, "input", "add[0]"),
        ({"add": [1] * 1025}, "input", "add"),
        ({"memory": -1}, "input", "memory"),
        ({"farm_id": 99}, "not_found", "farm_id"),
    ],
)
def test_a_wrong_rule_is_refused(world, given, kind, path):
    error = world.refused("farms_accept", **{"farm_id": 1, **given})
    assert (error.kind, error.path) == (kind, path)


def test_others_see_of_the_trusted_customers_only_themselves(new_world):
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid, new_world.bob.tid], everybody=True)
    callers = (
        OPERATOR,
        user(new_world.frank),
        user(new_world.bob),
        user(new_world.grace),
        node(new_world.north),
        GUEST,
    )
    seen = [new_world.call("farms_terms", caller=caller, farm_id=1) for caller in callers]
    assert [each.customers for each in seen] == [[1, 2], [1, 2], [2], [], [], []]
    assert all(each.everybody for each in seen)


def test_a_new_farmer_does_not_inherit_the_rule(new_world):
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid], everybody=True)
    new_world.call("farms_edit", farm_id=1, name="renamed", farmer_tid=new_world.frank.tid)
    new_world.call("farms_register", farm={"name": "renamed", "threebot_id": new_world.frank.tid})
    assert rules_of(new_world)
    new_world.call("farms_edit", farm_id=1, farmer_tid=new_world.grace.tid)
    assert rules_of(new_world) == {}


def test_a_removed_farm_leaves_no_rule(new_world):
    farm_id = new_world.manager.directory.add_farm(name="brief", farmer_tid=new_world.frank.tid).id
    new_world.call("farms_accept", farm_id=farm_id, everybody=True)
    new_world.call("farms_remove", farm_id=farm_id)
    assert new_world.manager.store.get_documents({"farm_terms": [farm_id]}) == {"farm_terms": {}}


def test_a_moved_node_has_the_rule_of_its_new_farm(new_world):
    new_world.call("farms_accept", farm_id=1, everybody=True)
    assert "second" in rules_of(new_world)
    new_world.call("nodes_edit", node_id="second", farm_id=2)
    assert "second" not in rules_of(new_world)


def test_a_registration_reads_rules_and_free_nodes_in_its_one_query(new_world, monkeypatch):
    new_world.call("farms_accept", farm_id=1, everybody=True)
    new_world.call("nodes_set_free_to_use", node_id="second", free_to_use=True)
    store, node_ids, queries = new_world.manager.store, ["second", new_world.south.node_id], []
    new_world.manager.directory.known_entries(node_ids)
    query = store.get_documents
    monkeypatch.setattr(store, "get_documents", lambda wanted: queries.append(wanted) or query(wanted))
    known, _ = new_world.manager.directory.known_entries(node_ids)
    assert (list(known.free_nodes), list(known.accept_rules), len(queries)) == (["second"], ["second"], 1)


def test_a_farm_remembers_the_nodes_that_were_removed_lost_or_moved(new_world):
    directory, longest = new_world.manager.directory, "n" * 255
    directory.add_node(node_id=longest, farm_id=1)
    new_world.call("nodes_edit", node_id="second", name="stays")
    assert directory.former_nodes(1) == []
    new_world.call("nodes_remove", node_id=longest)
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    new_world.call("nodes_edit", node_id="second", farm_id=2)
    new_world.manager.store.write(lambda transaction: directory.note_former_node(transaction, 1, "second"))
    assert directory.former_nodes(1) == sorted([longest, new_world.north.node_id, "second"])
    assert directory.former_nodes(2) == []


def test_the_last_poll_is_known_only_of_nodes_that_polled(new_world):
    directory, node_ids = new_world.manager.directory, [new_world.north.node_id, "second", "unknown"]
    new_world.clock.now += 100
    directory.note_poll("second")
    new_world.call("nodes_pause", node_id=new_world.north.node_id)  # which also waits until the poll is stored
    assert directory.last_polls(node_ids) == {"second": NOW + 100}
    new_world.clock.now += 100
    new_world.call("nodes_uptime_update", node_id="second", uptime=200)
    assert directory.last_polls(node_ids) == {"second": NOW + 200}


def test_a_lost_node_that_came_back_can_be_marked_as_lost_again(new_world):
    node_id, reservation = new_world.north.node_id, new_world.bring("deploy")
    new_world.call("nodes_remove", node_id=node_id, lost=True)
    new_world.call("workloads_list", caller=node(new_world.north), node_id=node_id)

    def statuses():
        status = new_world.call("reservation_get", reservation_id=reservation.id, status=True).status
        return {each.status for each in status.workloads}

    assert "lost" not in statuses()
    assert new_world.manager.directory.find_node(node_id) == node_id
    assert (
        new_world.refused("nodes_remove", caller=user(new_world.grace), node_id=node_id, lost=True).kind == "permission"
    )
    assert new_world.call("nodes_remove", caller=user(new_world.frank), node_id=node_id, lost=True).farm_id == 1
    assert statuses() == {"lost"}


def test_a_removed_node_without_reservations_is_unknown(new_world):
    new_world.call("nodes_remove", node_id="second", lost=True)
    assert new_world.refused("nodes_remove", node_id="second", lost=True).kind == "not_found"
    with pytest.raises(NotFound):
        new_world.manager.directory.find_node("second")


def price_of(world):
    """The currency, its digits and the price of a core, which callers and registrations see alike."""
    terms = world.call("farms_terms", caller=GUEST, farm_id=1)
    tariff = world.manager.directory.known_entries(["second"])[0].tariffs.get("second")
    seen = (terms.currency, terms.digits, terms.cru)
    assert seen == ((tariff.currency, tariff.digits, tariff.cru) if tariff else ("", 0, 0))
    return seen


@pytest.mark.parametrize(("currency", "digits"), [("CHF", 2), ("JPY", 0), ("kwd", 3)])
def test_a_price_can_be_in_any_currency_and_the_entry_shows_no_wrong_one(new_world, currency, digits):
    for given in (
        {"resource_prices": [{"cru": 3}], "currency": currency},
        {"resource_prices": [{"cru": 3, "currency": currency}]},
    ):
        new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "USD", "cru": 1}])
        assert new_world.call("farms_edit", farm_id=1, **given).resource_prices == []
        assert price_of(new_world) == (currency.upper(), digits, 3)


def test_a_currency_that_the_entry_can_name_is_stored_in_it(new_world):
    (price,) = new_world.call("farms_edit", farm_id=1, resource_prices=[{"cru": 3}], currency="tft").resource_prices
    assert (str(price.currency), price_of(new_world)) == ("TFT", ("TFT", 2, 3))


def test_a_program_that_sends_back_the_entry_keeps_the_price_that_it_cannot_see(new_world):
    farm = new_world.call("farms_edit", farm_id=1, resource_prices=[{"cru": 3}], currency="CHF")
    new_world.call("farms_register", farm=farm)
    new_world.call("farms_edit", farm_id=1, wallet_addresses=["CH93"], farmer_tid=new_world.grace.tid)
    assert price_of(new_world) == ("CHF", 2, 3)


def test_other_prices_replace_a_price_in_another_currency_for_good(new_world):
    farm = {"name": "north farm", "threebot_id": new_world.frank.tid}
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"cru": 3}], currency="CHF")
    new_world.call("farms_register", farm={**farm, "resource_prices": [{"currency": "USD", "cru": 4}]})
    assert price_of(new_world) == ("USD", 2, 4)
    new_world.call("farms_register", farm=farm)
    assert price_of(new_world) == ("", 0, 0)
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"cru": 3}], currency="CHF")
    new_world.call("farms_edit", farm_id=1, resource_prices=[])
    assert price_of(new_world) == ("", 0, 0)


@pytest.mark.parametrize(
    ("given", "path"),
    [
        ({"resource_prices": [{"cru": 3}], "currency": "EURO"}, "currency"),
        ({"resource_prices": [{"cru": 3}], "currency": "XXX"}, "currency"),
        ({"resource_prices": [{"cru": 3}, {"currency": "USD"}], "currency": "CHF"}, "currency"),
        ({"currency": "CHF"}, "currency"),
        ({"resource_prices": [{"cru": -3}], "currency": "CHF"}, "resource_prices[0].cru"),
    ],
)
def test_a_wrong_currency_is_refused(world, given, path):
    error = world.refused("farms_edit", farm_id=1, **given)
    assert (error.kind, error.path) == ("input", path)


def test_a_farm_has_a_contact_and_a_location_that_other_changes_keep(new_world):
    new_world.call("farms_edit", farm_id=1, contact=" Франк,\u00a0+32 9 123\r\n", location={"city": "Ghent"})
    new_world.call("farms_edit", farm_id=1, name="mill-loft", resource_prices=[{"cru": 3}], currency="CHF")
    assert new_world.call("farms_terms", caller=GUEST, farm_id=1).contact == "Франк, +32 9 123"
    assert new_world.call("farms_get", farm_id=1).location.city == "Ghent"
    assert new_world.refused("farms_edit", farm_id=1, contact="x" * 256).path == "contact"
    assert new_world.refused("farms_edit", farm_id=1, location={"latitude": 91}).path == "location.latitude"


@pytest.mark.parametrize("change", [{"contact": ""}, {"farmer_tid": 1}])
def test_the_contact_goes_with_an_empty_text_or_with_its_farmer(new_world, change):
    new_world.call("farms_edit", farm_id=1, contact="frank@example.org")
    new_world.call("farms_edit", farm_id=1, **change)
    assert new_world.call("farms_terms", farm_id=1).contact == ""
