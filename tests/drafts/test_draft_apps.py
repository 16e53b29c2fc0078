"""Programs order and change a file as `up` does, also at servers that are earlier versions or do not tell the truth."""

import time

import pytest
from support.steps.managers import Between

from workloadmanager.drafts import AppDefinition, Customer, Sources, read_compose
from workloadmanager.errors import Conflict, InputError
from workloadmanager.signing import sign

from .conftest import ALICE, NODE, OTHER

CUSTOMER = Customer(1, ALICE)
COMPOSE = "services: {web: {image: 'nginx:1', environment: {A: b}}}"


def app_at(manager, text=COMPOSE):
    app = AppDefinition(
        manager, read_compose(text, "compose.yaml"), "compose.yaml", int(time.time()), Sources(), "", "shop"
    )
    return app, app.find(CUSTOMER.tid)


def ordered(manager):
    app, _ = app_at(manager)
    order = app.plan_order(CUSTOMER)
    number = order.sign(manager, CUSTOMER)
    signature = sign(ALICE, "farmer", json=order.dry_run.reservation.json, reservation_id=number, tid=1)
    manager.sign_farmer(reservation_id=number, tid=1, signature=signature)
    return order


class Swapping(Between):
    """A server that answers with texts of its own."""

    def reservation_register(self, **arguments):
        reply = self._manager.reservation_register(**arguments)
        reply.reservation.json = reply.reservation.json.replace("nginx", "miner")
        return reply

    def reservation_revisions(self, **arguments):
        reply = self._manager.reservation_revisions(**arguments)
        reply.revisions[0].signature = "0" * 128
        return reply


def test_a_node_that_can_change_is_chosen_before_one_with_more_capacity(grid):
    grid.add_node(OTHER, "south", cores=1, features=["options", "change", "restarts"])
    order = ordered(grid.manager)
    assert order.dry_run.reservation.data_reservation.containers[0].node_id == OTHER.node_id
    app, found = app_at(grid.manager, COMPOSE.replace("nginx:1", "nginx:2"))
    reply = app.revise(CUSTOMER, found.id).sign(grid.manager, CUSTOMER)
    assert (reply.number, [each.fields for each in reply.plan]) == (2, [["flist"]])


def test_a_text_that_the_server_made_up_is_not_signed_unnoticed(grid):
    with pytest.raises(Conflict):
        ordered(Swapping(grid.manager))
    ordered(grid.manager)
    app, found = app_at(Swapping(grid.manager))
    assert any("not signed with this key" in each for each in app.revise(CUSTOMER, found.id).remarks)


def test_a_reservation_of_that_name_which_somebody_else_wrote_is_not_taken_over(grid):
    app, _ = app_at(grid.manager)
    grid.manager.reservation_register(
        reservation={"customer_tid": 1, "json": app.plan_order(CUSTOMER).dry_run.reservation.json}
    )
    with pytest.raises(Conflict) as refused:
        app.revise(CUSTOMER, 1)
    assert refused.value.next_step == "reservation get 1"


def revise_with_order_file(grid, text, **sources):
    grid.add_node(OTHER, "south", features=["options", "change", "restarts"])
    ordered(grid.manager)
    app = AppDefinition(grid.manager, text, "order.yaml", int(time.time()), Sources(**sources), "shop", "")
    return app.revise(CUSTOMER, 1)


def test_a_revision_that_adds_a_container_without_an_image_is_refused_at_that_field(grid):
    with pytest.raises(InputError) as refused:
        revise_with_order_file(grid, "containers: [{name: db}]", asks_registries=True)
    assert [problem.path for problem in refused.value.problems] == ["containers[0].flist"]


@pytest.mark.parametrize("entry", ["{}", "{user: root}", "{workload_id: [1]}", "web"])
def test_a_revision_whose_listed_options_name_no_workload_is_refused_at_that_entry(grid, entry):
    with pytest.raises(InputError) as refused:
        revise_with_order_file(grid, f"containers: [{{workload_id: 1}}]\noptions: [{entry}]")
    assert [problem.path.removesuffix(".workload_id") for problem in refused.value.problems] == ["options[0]"]


@pytest.mark.parametrize(
    ("address", "is_followed"),
    [("203.0.113.7", True), ("a.example", True), ("10.0.0.7", False), ("2001:db8::7", False)],
)
def test_a_revision_follows_a_gateway_to_an_address_that_its_node_can_reach(grid, address, is_followed):
    gateway = {"kinds": ["network"], "gateway": "gw.example", "features": ["options", "change"]}
    grid.add_node(NODE, "north", address="192.168.1.7", features=["options", "change", "restarts"])
    grid.add_node(OTHER, "harbour", address="198.51.100.2", **gateway)
    ordered(grid.manager)
    grid.add_node(OTHER, "harbour", address=address, **gateway)
    app, found = app_at(grid.manager)
    text = app.revise(CUSTOMER, found.id).text
    assert (f'"endpoint": "{address}:' in text) == bool(text) == is_followed


def test_a_new_order_says_what_the_node_of_another_farmer_records_closes_and_limits(grid):
    offer = {"kinds": ["container", "network"], "images": ["docker"], "features": ["options", "traffic", "restarts"]}
    grid.manager.nodes_offer(node_id=NODE.node_id, bandwidth=1500, **offer)
    app, _ = app_at(grid.manager)
    own = " ".join(app.plan_order(CUSTOMER).remarks)
    bob = grid.manager.phonebook.add(name="bob", public_key=OTHER.public_key)
    grid.manager.farms_edit(farm_id=1, farmer_tid=bob.id)
    remarks = " ".join(app.plan_order(CUSTOMER).remarks)
    for words in ("for 14 days", "Port 25 is closed", "1.5 Mbit/s"):
        assert (words in remarks, words in own) == (True, False)
