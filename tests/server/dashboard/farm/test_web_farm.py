"""The page "Farm", and those behind its buttons."""

import csv
import io
import re

import pytest
from support.http_app import SECRET, Server
from support.option_orders import order
from support.world import NOW, OPERATOR, World, key_of

from workloadmanager.cli import main
from workloadmanager.rules.lifecycle._task_kinds import NODE_WARNINGS

from ..conftest import Page, looking

DAY = 86400
ALICE, FRANK = "alice-0123456789-abcdef", "frank-0123456789-abcdef"
ALONE = {"signing_request_provision": {"signers": []}, "signing_request_delete": {"signers": []}}


def server_of(world):
    secrets = {"operator": SECRET, f"user:{world.alice.tid}": ALICE, f"user:{world.frank.tid}": FRANK}
    return Server(world, secrets=secrets)


def open_farm(world):
    """At the first farm of frank, a disk of 10 GiB costs 30.00 EUR for 30 days."""
    prices = [{"currency": "EUR", "cru": 1.5, "hru": 3, "sru": 3}]
    world.call("farms_edit", farm_id=1, resource_prices=prices, wallet_addresses=["BE68 5390"])
    capacity = {"cru": 4, "mru": 8, "hru": 500}
    world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource=capacity)
    world.call("nodes_edit", node_id=world.north.node_id, name="attic")


def ordered(world, **changes):
    days = {"expiration_provisioning": world.clock.now + 20 * DAY, "expiration_reservation": world.clock.now + 30 * DAY}
    made = world.register(world.order(**days | ALONE | changes))
    world.sign(made, "customer", world.alice)
    return made


def paid(world, **changes):
    made = ordered(world, **changes)
    world.sign(made, "farmer", world.frank)
    world.report(f"{made.id}-1", world.north)
    return made


@pytest.fixture
def new_server(new_world):
    """A server at which a customer and the farmer can log in."""
    open_farm(new_world)
    server = server_of(new_world)
    yield server
    server.stop()


@pytest.fixture
def read(new_server):
    """Read a page, by default as the farmer."""
    return lambda path, secret=FRANK, **more: looking(new_server)(path, secret=secret, follow_redirects=True, **more)


@pytest.fixture
def send(new_server):
    """Send a form, by default as the farmer, and read the page that follows."""

    def sent(path, secret=FRANK, **data):
        return Page(
            new_server("POST", path, headers={"authorization": f"Bearer {secret}"}, data=data, follow_redirects=True)
        )

    return sent


def link(page, part):
    return next(each for each in page.links if part in each)


def fields(page):
    """What the form of a page would send."""
    inputs = (attributes for tag, attributes in page.elements if tag == "input")
    return {each["name"]: each["value"] for each in inputs if "value" in each}


def wrong(page):
    return [attributes["id"] for _, attributes in page.elements if "aria-invalid" in attributes]


def test_a_farmer_begins_at_her_farm_with_its_machines_apps_and_earnings(new_world, read):
    paid(new_world, description="<b>shop</b>")
    new_world.call(
        "nodes_offer", node_id=new_world.north.node_id, kinds=["volume"], gateway="gw.example", name_price="0.5"
    )
    page = read("/")
    assert "north farm Your farm runs 1 app , and has earned 30.00 EUR in January." in page
    assert "attic Online 1 app · serves *.gw.example Pause Cores 0 of 4 Memory 0 of 8 GiB Hard disk 10 of 500" in page
    assert "<b>shop</b> alice.3bot · reservation 1 · ends 14 Feb Running" in page
    assert "January so far 1 30.00 EUR This year 1 30.00 EUR" in page
    assert "Core 1.50 EUR GiB of memory free GiB of disk 3.00 EUR Public name 0.50 EUR Account BE68 5390" in page
    assert "workloadmanager " not in page.response.text
    assert "named farm Your farm runs no apps" in read(link(page, "/farms/3"))


def test_each_payment_to_confirm_has_its_own_reference_also_on_credit(new_world, read):
    new_world.answer("extend", paid(new_world), new_world.alice, until=NOW + 40 * DAY)
    ordered(new_world)
    page = read("/farm")
    assert "Did 10.00 EUR from alice.3bot arrive? Look for “order 1 extension 1”" in page
    assert "Did 30.00 EUR from alice.3bot arrive? Look for “order 2”" in page
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    page = read("/farm")
    assert (str(page).count("on credit Confirm…"), "40.00 EUR more is on credit" in page) == (2, True)
    assert "order 1 extension 1" in read(link(page, "/reservations/1/sign"))


@pytest.mark.parametrize("path", ["/farms/1", "/farms/1/earnings.csv", "/farms/1/edit", "/nodes/attic/remove"])
def test_only_its_farmer_and_the_operator_open_the_pages_of_a_farm(new_world, read, new_server, path):
    paid(new_world)
    assert "30.00" not in read(path, ALICE, status=403)
    assert new_server("GET", path).headers["location"].endswith(f"/login?next={path}")
    read(path, SECRET)


def test_others_change_nothing_and_no_link_does(new_world, read, send):
    new_world.call("farms_accept", farm_id=1, everybody=True)
    new_world.call("nodes_approve", node_id="node-1", approved=False)
    before = new_world.content()
    paths = [f"/farms/1/{each}" for each in ("edit", "accept", "unaccept")]
    for path in [*paths, *(f"/nodes/node-1/{each}" for each in ("pause", "approve", "remove"))]:
        assert send(path, ALICE).response.status_code == 403
        read(path)
    assert new_world.content() == before
    assert "Name of the farm" in read("/farm", ALICE), "without a farm, she can offer a machine"
    for missing in ("99", "9" * 15, "x"):
        read(f"/farms/{missing}", status=404)


def test_a_machine_is_paused_and_resumed_and_every_page_says_so(new_world, read, send):
    page = send(link(read("/farm"), "/pause"))
    assert "attic Paused 0 apps · no new orders Resume" in page
    assert "attic is paused" in read("/nodes", ALICE)
    for secret, has_button in ((FRANK, True), (SECRET, True), (ALICE, False), ("", False)):
        node = read("/nodes/attic", secret)
        assert ("It is paused" in node, "Resume" in node) == (True, has_button)
        assert "workloadmanager " not in node.response.text
    assert "attic Online" in send(link(page, "/resume"))
    new_world.clock.now += 3600
    assert "attic Offline 0 apps · last heard 1 h ago" in read("/farm")


def test_the_pages_show_the_warnings_of_a_node_and_what_it_records(new_world, read):
    offer = {"kinds": ["volume"], "features": ["traffic"], "warnings": ["disk"]}
    new_world.call("nodes_offer", node_id=new_world.north.node_id, **offer)
    assert "Node attic: Its disk is nearly full" in read("/farm")
    assert "has a node whose disk is nearly full" in read("/now", SECRET)
    page = read("/nodes/attic", ALICE)
    assert ("Its disk is nearly full" in page, "keeps them for 14 days" in page) == (True, True)


def test_the_pages_show_how_full_a_pool_is_and_its_farmer_sees_what_each_app_uses(new_world, read):
    apps = [{"reservation_id": 7, "name": "choir", "memory": 300, "disk": 900}]
    pool = {"cores": 2, "memory": 1024, "used_memory": 300, "disk": 2048, "used_disk": 1024, "apps": apps}
    new_world.call("nodes_offer", node_id=new_world.north.node_id, kinds=["volume"], pool=pool)
    for path in ("/farm", "/nodes", "/nodes/attic"):
        assert "Memory 300 MiB of 1 GiB in use Pool 1 GiB of 2 GiB in use" in read(path)
    assert "choir (7) 300 MiB 900 MiB" in read("/nodes/attic")
    assert "choir" not in read("/nodes/attic", ALICE)


@pytest.mark.parametrize("warning", sorted(NODE_WARNINGS.keys() - {"node_clone"}))
def test_each_warning_of_a_node_is_among_the_tasks_of_the_grid(new_world, read, warning):
    warnings = [warning.removeprefix("node_")]
    new_world.call("nodes_offer", node_id=new_world.north.node_id, kinds=["volume"], warnings=warnings)
    assert warnings[0] in read("/now", SECRET)


def test_a_machine_that_came_by_itself_is_approved_or_removed(new_world, read, send):
    new_world.call("nodes_approve", node_id=new_world.north.node_id, approved=False)
    page = read("/farm")
    assert ("Is the node attic yours?" in page, "attic Waiting for approval" in page) == (True, True)
    question = read(link(page, "/approve"))
    assert new_world.north.node_id in question
    assert "attic Online" in send(link(question, "/approve"))
    assert "attic" not in send(link(question, "/remove"))


def test_a_machine_with_apps_is_given_up_only_after_a_second_question(new_world, read, send):
    paid(new_world)
    assert "Apps are ordered on it" in send(link(read("/nodes/attic"), "/remove"))
    assert "attic Online" in read("/farm")
    assert "Return the payment of alice.3bot" in send("/nodes/attic/remove", lost="on")


def test_the_form_has_what_is_stored_and_keeps_what_it_does_not_show(new_world, read, send):
    prices = [{"currency": "EUR", "cru": 1.125, "hru": 0.005, "sru": 0.1}, {"currency": "USD", "cru": 2}]
    location = {"city": "Ghent", "latitude": 51}
    new_world.call(
        "farms_edit", farm_id=1, resource_prices=prices, wallet_addresses=["BE68", "NL91"], location=location
    )
    before, form = new_world.call("farms_get", farm_id=1), fields(read("/farms/1/edit"))
    assert "Contact <i>Франк</i>" in send("/farms/1/edit", **form | {"contact": " <i>Франк</i>\r\n"})
    assert new_world.call("farms_get", farm_id=1) == before
    page = send("/farms/1/edit", **form | {"currency": "chf", "cru": "2,5", "account": "", "no_account": "on"})
    assert "Core 2.50 CHF GiB of memory free GiB of SSD 0.10 CHF GiB of hard disk 0.005 CHF" in page
    assert "Account none: customers cannot see where to pay Contact none" in page
    assert wrong(send("/farms/1/edit", **form | {"name": "south farm"})) == ["name"]


def test_a_farm_without_prices_can_stay_so(read, send):
    page = send("/farms/3/edit", **fields(read("/farms/3/edit")) | {"contact": "ring twice"})
    assert "Prices agreed with each customer Account none Contact ring twice" in page


def test_a_farmer_sets_how_long_expired_apps_are_kept(read, send):
    form = fields(read("/farms/3/edit"))
    assert form["grace"] == "7 days"
    for typed in ("7", "1 year"):
        assert wrong(send("/farms/3/edit", **form | {"grace": typed})) == ["grace"]
    assert "Expired apps are kept for 14 days" in send("/farms/3/edit", **form | {"grace": "2 Weeks"})
    assert "Expired apps are erased at once" in send("/farms/3/edit", **form | {"grace": "0 days"})


def test_a_farmer_trusts_a_customer_by_name_and_takes_it_back(new_world, send):
    made = ordered(new_world)
    new_world.call("users_edit", tid=new_world.mallory.tid, json='{"name": "everybody"}')
    assert [wrong(send("/farms/1/accept", customer=name)) for name in ("alise.3bot", "Everybody")] == [["customer"]] * 2
    page = send("/farms/1/accept", customer=" Alice.3bot ")
    assert ("Orders of alice.3bot Remove" in page, new_world.state(made)) == (True, "deploy")
    assert "Every order waits for you" in send(link(page, "/unaccept"))


def test_free_reservations_start_by_themselves_within_limits_as_people_type_them(new_world, read, send):
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR"}])
    assert wrong(send("/farms/1/accept", millicores="many", disk="9" * 12, seconds="soon")) == [
        "millicores",
        "disk",
        "seconds",
    ]
    page = send("/farms/1/accept", millicores="1,5", memory="0,5", disk="10 GB", seconds="31")
    assert "Orders that cost nothing up to 1.5 cores, 512 MiB of memory, 10 GiB of disk, 31 days" in page
    assert [new_world.state(ordered(new_world)) for _ in range(2)] == ["deploy", "pay"]
    before, form = new_world.call("farms_terms", farm_id=1), fields(read("/farms/1/accept"))
    send("/farms/1/accept", **{name: text for name, text in form.items() if name != "customer"})
    assert new_world.call("farms_terms", farm_id=1) == before
    assert "Every order waits for you" in send(link(page, "/unaccept"))


def test_a_large_farm_has_pages_of_machines_with_those_first_that_need_a_look(new_world, read):
    for number in range(50):
        new_world.manager.directory.add_node(node_id=f"zz-{number}", farm_id=1)
    page = read("/farm")
    assert ("has 51 nodes" in page, "attic" in page) == (True, False)
    assert "attic Online" in read(link(page, "/farm?page=2"))


def test_pausing_a_machine_leads_back_to_the_same_page_of_its_farm(new_world, read, send):
    for number in range(50):
        new_world.manager.directory.add_node(node_id=f"zz-{number}", farm_id=1)
    assert "page 2 of 2" in send(link(read("/farm?page=2"), "/pause"))


def test_the_earnings_of_a_farm_of_two_hundred_machines_are_shown_at_once(new_world, read):
    paid(new_world)
    for number in range(199):
        new_world.manager.directory.add_node(node_id=f"zz-{number}", farm_id=1)
    assert "This year 1 30.00 EUR" in read("/farm")


@pytest.mark.parametrize("by", ["month", "payment"])
def test_the_file_with_earnings_is_that_of_the_command_and_has_no_formula(tmp_path, capsys, by):
    with World(path=str(tmp_path / "store")) as world:
        open_farm(world)
        paid(world)
        world.call("users_edit", tid=world.alice.tid, json='{"name": "=Zoë"}')
        world.call("sign_delete", caller=OPERATOR, reservation_id=1)  # so the time of day does not matter
        server = server_of(world)
        response = server("GET", f"/farms/1/earnings.csv?by={by}", headers={"authorization": f"Bearer {FRANK}"})
        server.stop()
    main(["farm", "earnings", "1", "--by", by, "--csv", "--store", str(tmp_path / "store")])
    assert response.content.decode() == capsys.readouterr().out
    assert response.headers["content-disposition"].startswith("attachment")
    (row,) = csv.DictReader(io.StringIO(response.content.decode("utf-8-sig")))
    assert row["customer"] == "'=Zoë" if by == "payment" else row["received"] == "30.00"


@pytest.mark.parametrize("path", ["/farms/1", "/nodes", "/people/{}"])
def test_nodes_are_listed_by_name_and_numbers_by_their_value(new_world, read, path):
    for number in (16, 6, 15, 12, 7):
        machine = {"node_id": key_of(f"mill {number}").node_id, "farm_id": 1, "total_resources": {"cru": 1}}
        new_world.call("nodes_add", node=machine, name=f"mill-{number}")
    page = read(path.format(new_world.frank.tid), secret=SECRET)
    listed = re.findall(r"\b(attic|mill-\d+)\b", page.response.text)
    assert list(dict.fromkeys(listed)) == ["attic", "mill-6", "mill-7", "mill-12", "mill-15", "mill-16"]


def test_a_node_shows_a_fraction_of_its_free_memory_and_a_small_share_of_it(new_world, read):
    capacity = {"cru": 4, "mru": 64, "hru": 500, "sru": 500}
    new_world.call("nodes_update_total_capacity", node_id=new_world.north.node_id, resource=capacity)
    data = order(new_world, capacity={"cpu": 1, "memory": 128})
    data["containers"][1]["capacity"] = data["containers"][0]["capacity"]
    made = new_world.register_signed(data | ALONE)
    for farmer in (new_world.frank, new_world.grace):
        new_world.sign(made, "farmer", farmer)
    page = read("/nodes?farm=1")
    assert "63.8 GiB free" in page
    assert "Node attic, 1 % of the memory reserved" in page.response.text
