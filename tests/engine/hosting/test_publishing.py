"""Published names: what can be ordered, who holds a name, what it costs, and what the gateway gets."""

import json
from hashlib import blake2b
from types import SimpleNamespace

import msgspec
import pytest
from support.money import DAY, books, owed
from support.revisions import container, offer_change
from support.sites import Website, offer_gateway, site, website
from support.world import World

from workloadmanager.engine.transactions._upgrade import upgrade_reservations
from workloadmanager.errors import Conflict, InputError
from workloadmanager.rules import sites_of


@pytest.fixture
def world(new_world):
    """A world for one test, in which south is a gateway."""
    offer_change(new_world, new_world.north)
    offer_gateway(new_world, new_world.south)
    return new_world


@pytest.fixture(scope="module")
def shared():
    """The same for the tests whose registrations are all refused."""
    with World() as world:
        offer_change(world, world.north)
        offer_gateway(world, world.south)
        yield world


@pytest.fixture
def priced(world):
    """A name costs 3 euros for 30 days."""
    world.call("farms_edit", farm_id=2, resource_prices=[{"currency": "EUR", "cru": 5}], wallet_addresses=["bank"])
    offer_gateway(world, world.south, name_price="3")


def problems_of(world, data, customer=None):
    with pytest.raises(InputError) as refusal:
        world.register_signed(data, customer)
    return [each.path.removeprefix("data_reservation.") for each in refusal.value.problems]


def is_free(world, name="choir"):
    """Whether another customer than alice can order a name."""
    order = {"customer_tid": world.bob.tid, "data_reservation": website(world, site(world, name), number=99)}
    try:
        return bool(world.call("reservation_register", reservation=order, dry_run=True))
    except InputError as error:
        assert [each.path for each in error.problems] == ["data_reservation.publish[0].name"]  # noqa: PT017
        return False


def delete(world, app):
    world.sign(app.reservation, "delete", world.alice)
    app.work()
    for each in app.at_gateway():
        world.gone(each.workload_id, world.south)
    assert world.state(app.reservation) == "deleted"


def names(app):
    return {each.name.partition(".")[0]: each.status for each in app.status().sites}


def test_only_the_gateway_gets_the_names_with_the_address_of_their_container(world):
    one = world.register_signed(website(world, site(world), site(world, "www.choir.example", port=8080)))
    world.sign(one, "farmer", world.frank, world.grace)
    (network,) = world.polled(world.south, one)
    assert network.content["publish"] == [
        {"name": "choir.gw.example", "address": "10.1.1.14", "port": 80},
        {"name": "www.choir.example", "address": "10.1.1.14", "port": 8080},
    ]
    assert ["publish" in each.content for each in world.polled(world.north, one)] == [False] * 4


def test_the_text_that_the_server_writes_has_the_names(world):
    one = world.register(website(world, site(world)))
    assert [each.name for each in sites_of(one.json)] == ["choir.gw.example"]


def test_a_field_publish_of_a_clients_own_is_ignored(world):
    text = json.dumps(world.order() | {"publish": True})
    one = world.call("reservation_register", reservation={"customer_tid": world.alice.tid, "json": text})
    assert (world.status(one).sites, sites_of(text)) == ([], ())


def test_a_key_of_one_reservation_is_refused_for_the_same_with_another_name(world):
    world.register(website(world, site(world)), idempotency_key="once")
    with pytest.raises(Conflict):
        world.register(website(world, site(world, "band")), idempotency_key="once")


@pytest.mark.parametrize(
    ("fields", "path"),
    [
        ({"name": "Choir.gw.example"}, "name"),
        ({"name": "choir.gw.example\n"}, "name"),
        ({"name": "../choir.gw.example"}, "name"),
        ({"name": "*.gw.example"}, "name"),
        ({"name": "chör.gw.example"}, "name"),
        ({"name": "192.0.2.1"}, "name"),
        ({"name": "gw.example"}, "name"),
        ({"name": "www.choir.gw.example"}, "name"),
        ({"name": "customer-7.gw.example"}, "name"),
        ({"port": 0}, "port"),
        ({"port": "80"}, "port"),
        ({"port": None}, "port"),
        ({"workload_id": 1}, "workload_id"),
        ({"node_id": "node-1"}, "node_id"),
        ({"gateway": "south"}, "gateway"),
    ],
)
def test_an_invalid_name_is_refused_with_its_path(shared, fields, path):
    assert problems_of(shared, website(shared, site(shared) | fields)) == [f"publish[0].{path}"]


def test_a_name_needs_a_gateway_that_reaches_its_container(world):
    assert problems_of(world, website(world, site(world, node_id=world.north.node_id))) == ["publish[0].node_id"]
    alone = [container(world, 2, network_connection=[])]
    assert "publish[0].workload_id" in problems_of(world, website(world, site(world, workload_id=2), containers=alone))


def test_a_reservation_has_each_name_once_and_at_most_twenty(world):
    assert problems_of(world, website(world, site(world), site(world, port=81))) == ["publish[1].name"]
    assert problems_of(world, website(world, *[site(world, f"n{number}") for number in range(21)])) == ["publish"]


def test_a_name_is_held_from_the_signature_of_its_customer(world):
    one = world.register(website(world, site(world)))
    assert is_free(world)
    world.sign(one, "customer", world.alice)
    assert (is_free(world), is_free(world, "band")) == (False, True)


def test_of_two_unsigned_reservations_the_second_signature_is_refused(world):
    one = world.register(website(world, site(world)))
    world.register_signed(website(world, site(world), number=1), world.bob)
    with pytest.raises(Conflict, match="another customer"):
        world.sign(one, "customer", world.alice)


def test_a_name_that_never_ran_is_free_when_its_reservation_ends(world):
    one = world.register_signed(website(world, site(world)))
    world.clock.now = one.data_reservation.expiration_provisioning + 1
    assert is_free(world)


def test_an_unpaid_reservation_gives_up_its_name_with_its_capacity_and_cannot_be_paid_once_another_has_it(world):
    one = world.register_signed(website(world, site(world), expiration_provisioning=world.clock.now + 20 * DAY))
    world.clock.now += 8 * DAY
    world.register_signed(website(world, site(world), number=1), world.bob)
    with pytest.raises(Conflict, match="another customer"):
        world.sign(one, "farmer", world.frank)


def test_a_name_stays_with_its_customer_for_thirty_days_after_it_ran(world):
    delete(world, Website(world, site(world)))
    world.clock.now += 30 * DAY - 1
    assert not is_free(world)
    world.clock.now += 1
    assert is_free(world)


def give_claims_their_earlier_form(world, name):
    """Store the claims of a name at south as version 0.10 did, and start again."""
    old_key = blake2b(msgspec.msgpack.encode((world.south.node_id, name)), digest_size=16).hexdigest()

    def change(transaction):
        ((key, body),) = transaction.documents("public_names")
        holders = [holder[:3] for holder in msgspec.msgpack.decode(body)]
        transaction.delete_document("public_names", key)
        transaction.put_document("gateway_names", old_key, msgspec.msgpack.encode(holders))

    world.manager.store.write(change)
    upgrade_reservations(world.manager._runtime.context)


@pytest.mark.parametrize("is_migrated", [False, True])
def test_a_name_stays_with_its_customer_at_another_gateway_of_the_same_farmer_only(world, is_migrated):
    delete(world, Website(world, site(world)))
    if is_migrated:
        give_claims_their_earlier_form(world, "choir.gw.example")
    for node_id, farm_id, is_held in (("same farmer", 2, True), ("other farmer", 1, False)):
        world.manager.directory.add_node(node_id=node_id, farm_id=farm_id)
        world.south = SimpleNamespace(node_id=node_id)
        offer_gateway(world, world.south)
        assert is_free(world) is not is_held


def test_a_name_that_a_revision_replaces_is_kept_only_if_it_was_served(world):
    app = Website(world, site(world))
    for name in ("second", "third"):
        app.change(app.publishing(site(world, name)))
    assert [is_free(world, name) for name in ("choir", "second", "third")] == [False, True, False]


def test_a_customer_moves_a_name_by_ordering_it_again_and_keeps_it_when_the_first_reservation_goes(world):
    app = Website(world, site(world))
    second = world.register_signed(website(world, site(world), expiration_reservation=world.clock.now + 90 * DAY))
    world.sign(second, "farmer", world.frank, world.grace)
    delete(world, app)
    world.clock.now += 31 * DAY
    assert not is_free(world)


def test_nobody_holds_an_own_domain_and_the_status_names_its_record(world):
    app = Website(world, site(world, "www.choir.example"), site(world))
    assert is_free(world, "www.choir.example")
    assert [each.cname for each in app.status().sites] == [f"customer-{world.alice.tid}.gw.example", ""]


def test_the_status_says_which_names_are_served(world):
    app = Website(world)
    app.change(app.publishing(site(world), site(world, "band")))
    assert names(app) == {}
    app.answer("change-paid", world.grace)
    assert names(app) == {"choir": "pending", "band": "pending"}
    app.serve("error", "band.gw.example got no certificate", ["choir.gw.example"])
    choir, band = app.status().sites
    assert (choir.url, choir.status, choir.workload_id) == ("https://choir.gw.example", "ok", f"{app.id}-4")
    assert (band.status, band.message) == ("error", "band.gw.example got no certificate")
    world.sign(app.reservation, "delete", world.alice)
    assert names(app) == {"choir": "pending", "band": "pending"}


def test_a_name_that_fails_is_no_reason_to_make_its_network_again(world):
    app = Website(world, site(world))
    app.serve("error", "choir.gw.example has no certificate yet", [])
    assert world.refused("workload_retry", gwid=f"{app.id}-1").kind == "conflict"


def test_another_name_touches_only_the_gateway_and_needs_no_farmer(world):
    app = Website(world, site(world))
    (step,) = app.change(app.publishing(site(world, "band"))).plan
    assert (step.kind, sorted(step.fields)) == ("network", ["publish.band.gw.example", "publish.choir.gw.example"])
    (network,) = app.at_gateway()
    assert ([each["name"] for each in network.content["publish"]], app.queued()) == (["band.gw.example"], {})
    assert (is_free(world, "band"), is_free(world, "choir")) == (False, False)


def test_a_new_image_does_not_touch_the_gateway(world):
    app = Website(world, site(world))
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    assert (list(app.queued()), app.at_gateway(), names(app)) == ([4], [], {"choir": "ok"})


def test_a_revision_cannot_take_the_name_of_another_or_leave_a_name_without_its_container(world):
    app = Website(world, site(world))
    world.register_signed(website(world, site(world, "band")), world.bob)
    assert app.refused(app.publishing(site(world, "band"))).path == "data_reservation.publish[0].name"
    assert app.refused(app.without(4)).path == "data_reservation.publish[0].workload_id"


def test_a_revision_that_waits_is_refused_at_its_last_signature_if_its_name_is_gone(world):
    app = Website(world)
    app.change(app.publishing(site(world)))
    world.register_signed(website(world, site(world)), world.bob)
    with pytest.raises(Conflict, match="another customer"):
        app.answer("change-paid", world.grace)


def test_containers_change_also_when_the_node_of_their_names_is_no_gateway_any_more(world):
    app = Website(world, site(world))
    offer_change(world, world.south)
    assert app.change(app.edited(4, environment={})).outcome == "starting"
    assert app.refused(app.publishing(site(world, "band"))).path == "data_reservation.publish[0].node_id"


@pytest.mark.usefixtures("priced")
def test_names_are_paid_to_the_farmer_of_the_gateway(world):
    app = Website(world, site(world), site(world, "band"))
    assert [(each.farmer_tid, each.amount) for each in app.status().prices] == [(world.grace.tid, "6.00")]


@pytest.mark.usefixtures("priced")
def test_an_added_name_costs_until_the_end_and_an_extension_only_the_names_that_are_left(world):
    app = Website(world, site(world))
    world.clock.now += 10 * DAY
    assert [each.amount for each in app.change(app.publishing(site(world), site(world, "band"))).prices] == ["2.00"]
    app.answer("change-paid", world.grace)

    def month_more():
        reply = world.call("reservation_get", reservation_id=app.id, status=True, until=app.status().ends + 30 * DAY)
        return [each.amount for each in reply.status.added]

    assert month_more() == ["6.00"]
    app.change(app.publishing(site(world, "band")))
    assert month_more() == ["3.00"]
    assert app.change(app.publishing(site(world), site(world, "band"))).prices == []


@pytest.mark.usefixtures("priced")
def test_the_names_of_a_lost_gateway_are_refunded(world):
    app = Website(world, site(world))
    world.clock.now += 10 * DAY
    world.call("nodes_remove", node_id=world.south.node_id, lost=True)
    assert (owed(world, app.reservation), books(world, app.reservation)[-1]["ran"]) == (["2.00 EUR"], "1.00")


def test_gateways_are_found_with_their_domain_and_their_price(world):
    offer_gateway(world, world.south, name_price="0.50", ssh_port=2222)
    (found,) = world.call("nodes_find", gateways=True).nodes
    assert (found.node_id, found.gateway, found.name_price) == (world.south.node_id, "gw.example", "0.50")
    assert [each.ssh_port for each in world.call("nodes_find", node_id=found.node_id).nodes] == [2222]


@pytest.mark.parametrize(
    "offer", [{"gateway": "example"}, {"gateway": "GW.example"}, {"name_price": "-1"}, {"ssh_port": 70000}]
)
def test_an_invalid_offer_is_refused(world, offer):
    about = {"node_id": world.south.node_id, "kinds": ["network"], "gateway": "gw.example"}
    assert [world.refused("nodes_offer", **about | offer).path] == list(offer)


def test_an_app_and_its_replacement_hold_the_same_name_without_warnings(world):
    old = Website(world, site(world))
    new = world.register_signed(website(world, site(world), name="app", replaces=old.id))
    world.sign(new, "farmer", world.frank, world.grace)
    for status in (old.status(), world.status(new)):
        assert ([held.name for held in status.sites], status.warnings) == (["choir.gw.example"], [])
    world.sign(old.reservation, "delete", world.alice)
    with pytest.raises(InputError, match="belongs to another customer"):
        world.register_signed(website(world, site(world), number=1), world.bob)
