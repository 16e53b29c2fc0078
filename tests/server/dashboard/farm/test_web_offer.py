"""The page "Offer a machine": a farm with its prices, then one command with a token."""

import re
from pathlib import Path

import pytest
from support.http_app import SECRET
from support.world import key_of

from workloadmanager.server import Address

from ..conftest import Page

MALLORY = "mallory-0123456789-abcdef"
FARM = {"name": "mill-loft", "town": "Ghent, Belgium", "currency": "EUR", "cru": "1.50", "mru": "1", "sru": "0.10"}
FARM |= {"account": "BE00 1234", "contact": "oda@mill.example", "free": "on"}
NEW = 4  # the id of the next farm
MACHINE = key_of("new").node_id


@pytest.fixture
def send(new_server):
    """Send a form as mallory, who has no farm, to a server that machines can reach."""
    new_server.state.bound += (Address("tcp", "10.0.0.1", 8901),)

    def sent(path="/offer?new=1", secret=MALLORY, **changes):
        headers = {"authorization": f"Bearer {secret}"}
        return Page(new_server("POST", path, at="http://grid.example:8900", headers=headers, data=FARM | changes))

    return sent


def token_of(page):
    return re.search(r"node join \S+ (\w+)", page.response.text)[1]


def wrong(page):
    return [attributes["id"] for _, attributes in page.elements if "aria-invalid" in attributes]


def test_one_form_makes_a_farm_and_gives_the_command_whose_machine_is_noticed(new_world, send, get_new_page):
    page = send()
    farm, terms = new_world.call("farms_get", farm_id=NEW), new_world.call("farms_terms", farm_id=NEW)
    assert (farm.name, farm.threebot_id, farm.location.country) == ("mill-loft", new_world.mallory.tid, "Belgium")
    assert (terms.cru, terms.mru, terms.sru, terms.hru, terms.everybody) == (1.5, 1, 0.1, 0.1, True)
    assert (terms.account, terms.contact) == ("BE00 1234", "oda@mill.example")
    assert f"sudo workloadmanager node join http://grid.example:8900 {token_of(page)}" in page
    assert ("Waiting for the machine" in page, "--gateway-domain" in page) == (True, True)
    (path,) = (attributes["hx-get"] for _, attributes in page.elements if "hx-get" in attributes)
    new_world.call("nodes_join", node_id=MACHINE, token=token_of(page))
    new_world.call("nodes_edit", node_id=MACHINE, name="attic")
    assert "The node attic has joined. It is starting" in get_new_page(path, secret=MALLORY)
    new_world.call("nodes_offer", node_id=MACHINE, kinds=["volume"])
    assert "It is online" in get_new_page(path, secret=MALLORY)


def test_a_token_is_only_in_the_answer_to_a_form_which_no_cache_keeps(new_world, send, get_new_page):
    page = send()
    assert "no-store" in page.response.headers["cache-control"]
    assert [link for link in page.links if token_of(page) in link] == []
    before = new_world.content()
    for path in ("/offer", f"/offer?farm={NEW}", f"/offer?farm={NEW}&number=1"):
        assert "node join" not in get_new_page(path, secret=MALLORY)
    assert new_world.content() == before
    new_world.clock.now += 3600
    assert "The token has ended" in get_new_page(f"/offer?farm={NEW}&number=1", secret=MALLORY)


def test_further_machines_skip_the_first_step_and_a_form_sent_twice_makes_one_farm(new_world, send, get_new_page):
    first, again = send(), send()
    page = get_new_page("/offer", secret=MALLORY)
    assert ("Make the command" in page, "Name of the farm" in page) == (True, False)
    assert len({token_of(each) for each in (first, again, send(f"/offer?farm={NEW}"))}) == 3
    new_world.call("nodes_join", node_id=MACHINE, token=token_of(first))
    assert wrong(send(name="MILL-LOFT", cru="9")) == ["name"], "a farm with nodes is not replaced"
    assert len(new_world.call("farms_list").farms) == NEW
    send(name="barn")
    assert f"/offer?farm={NEW + 1}" in get_new_page("/offer", secret=MALLORY).links


def test_the_page_has_the_lines_of_the_manual_for_the_installation(send):
    manual = (Path(__file__).parents[4] / "docs/install.md").read_text(encoding="utf-8").partition("## On a node")[2]
    lines = re.findall(r"^\$ (sudo (?!workloadmanager).*)", manual.partition("\n## ")[0], re.MULTILINE)
    assert lines
    assert " ".join(lines) in send()


@pytest.mark.parametrize(
    ("typed", "stored"),
    [
        ({"cru": " 1,5 ", "mru": "€ 2", "sru": ",005", "currency": "eur "}, ("EUR", 1.5, 2, 0.005, 0.005)),
        ({"cru": "1 500", "mru": "200 jpy", "sru": "10", "hru": "2,5", "currency": "jpy"}, ("JPY", 1500, 200, 10, 2.5)),
        ({"cru": "0", "mru": "0", "sru": "0", "account": ""}, ("EUR", 0, 0, 0, 0)),
    ],
)
def test_prices_are_read_as_people_type_them_in_any_currency(new_world, send, typed, stored):
    send(**typed)
    terms = new_world.call("farms_terms", farm_id=NEW)
    assert (terms.currency, terms.cru, terms.mru, terms.sru, terms.hru) == stored


@pytest.mark.parametrize(
    "typed",
    [
        {"cru": "1,250", "mru": "-1", "sru": "", "hru": "2 USD"},
        {"name": " ", "currency": "EUX", "contact": "x" * 256},
        {"name": "North Farm"},
        {"name": "12"},
        {"account": ""},
    ],
)
def test_each_error_is_reported_at_its_field_and_nothing_is_stored(new_world, send, typed):
    before, page = new_world.content(), send(**typed)
    assert (wrong(page), new_world.content()) == (list(typed), before)
    assert "workloadmanager " not in page
    assert 'value="Ghent, Belgium"' in page.response.text


def test_a_farmer_who_was_warned_can_go_on_without_an_account(send):
    assert "customers cannot see where to pay" in send(account="")
    assert "node join" in send(account="", no_account="on")


def test_the_form_says_what_a_small_app_pays_while_it_is_typed(new_world, send):
    assert "an app pays you 3.00 EUR" in send(do="look")
    assert len(new_world.call("farms_list").farms) == NEW - 1


def test_only_its_farmer_and_the_operator_get_a_token_and_others_join_first(send, new_server):
    assert send("/offer?farm=1").response.status_code == 403
    assert "node join" in send("/offer?farm=1", secret=SECRET)
    for at in ("http://127.0.0.1:8900", "https://grid.example:8443"):
        assert new_server("GET", "/offer", at=at).headers["location"].endswith("/login?next=/offer")


def test_a_server_without_an_address_for_machines_says_so(new_world, get_new_page):
    new_world.machine("east", new_world.mallory)
    assert "this server has no address for nodes" in get_new_page("/offer", secret=MALLORY)


def test_it_says_so_before_the_form_of_a_new_farm(new_server, get_new_page):
    before, _, form = str(get_new_page("/offer", secret=MALLORY)).partition("Your nodes form a farm")
    assert "this server has no address for nodes" in before
    assert "Create the farm" in form
    new_server.state.bound += (Address("tcp", "10.0.0.1", 8901),)
    assert "no address for nodes" not in get_new_page("/offer", secret=MALLORY)


def test_prices_of_zero_make_a_private_farm_unless_the_farmer_opens_it(new_world, send, get_new_page):
    form = get_new_page("/offer", secret=MALLORY)
    (tick,) = (attributes for _, attributes in form.elements if attributes.get("name") == "free")
    assert "checked" not in tick
    send(cru="0", mru="0", sru="0", free="")
    terms = new_world.call("farms_terms", farm_id=NEW)
    assert (terms.private, terms.everybody, terms.customers) == (True, False, [new_world.mallory.tid])
    send(cru="0", mru="0", sru="0", free="on")
    assert not new_world.call("farms_terms", farm_id=NEW).private
    assert "Anybody can then use all of it" in get_new_page(f"/farms/{NEW}/edit", secret=MALLORY)
