"""People order on a page: a form that works without scripts, and the whole order in words before it is signed."""

import json
import re
import time
from html import unescape
from operator import attrgetter
from types import SimpleNamespace

import pytest
from support.http_app import SECRET
from support.world import NOW, key_of

from workloadmanager.engine import HOST
from workloadmanager.schema import to_dict
from workloadmanager.server.dashboard.page._draft_manager import calls_of
from workloadmanager.signing import unseal

from .steps import hidden, orders, sent_by

DAY = 86400
ONE = {"image": "https://hub.example/shop.flist", "cpu": "2", "memory": "4", "disk": "10"}
ONE |= {"variables": "", "secrets": ""}
FORM = {"customer": "alice.3bot", "name": "", "time": "30", "farm": "", "country": "", "connect": "", **ONE}


def set_up_farms(new_world):
    """Make the farm of north cheaper than that of south. Both have capacity for an order or two."""
    for farm_id, machine, core, city in ((1, new_world.north, 3, "Oslo"), (2, new_world.south, 5, "Rome")):
        location = {"city": city, "country": {"Oslo": "Norway", "Rome": "Italy"}[city]}
        total = {"cru": 16, "mru": 32, "sru": 500}
        node = {"node_id": machine.node_id, "farm_id": farm_id, "location": location, "total_resources": total}
        new_world.call("nodes_add", node=node | {"address": f"{city.lower()}.example"})
        new_world.call("farms_edit", farm_id=farm_id, resource_prices=[{"currency": "EUR", "cru": core, "sru": 0.1}])
    new_world.call("nodes_add", node={"node_id": new_world.named.node_id, "farm_id": 3, "total_resources": {"cru": 1}})
    return new_world


@pytest.fixture
def priced(new_world):
    """A world with these farms, for one test."""
    return set_up_farms(new_world)


@pytest.fixture(scope="module")
def unchanged(world):
    """The same for all tests that store nothing."""
    return set_up_farms(world)


@pytest.fixture
def send(new_server):
    """Send the form, with some fields changed, and return the page as text without its marks."""

    def sent(does="review", *, status=200, **changes):
        response = new_server("POST", "/order", data={**FORM, "do": does, **changes})
        assert response.status_code == status, response.text
        return response

    return sent


def text_of(response):
    """What a reader sees of a page."""
    return " ".join(unescape(re.sub("<[^>]*>", " ", response.text)).split())


def kept(new_world, send, ask, **changes):
    """Review an order, keep it, and return it."""
    before = len(orders(new_world))
    review = send(**changes)
    assert "Order this?" in review.text, text_of(review)
    assert len(orders(new_world)) == before, "nothing is stored before the customer agrees"
    answer = ask("POST", "/order", data={**hidden(review), "do": "keep"})
    assert answer.status_code == 303, text_of(answer)
    again = ask("POST", "/order", data={**hidden(review), "do": "keep"})
    assert again.headers["location"] == answer.headers["location"], "a double click orders once"
    (made,) = orders(new_world)[before:]
    assert answer.headers["location"] == f"/reservations/{made.id}/sign?purpose=customer&as={new_world.alice.tid}"
    return made


def test_the_cheapest_place_is_chosen_and_its_price_is_signed(priced, send, new_server, get_new_page):
    page = get_new_page("/order")
    assert "Oslo, Norway north farm · SSD 3.50 EUR Rome, Italy south farm · SSD 5.50 EUR" in page
    review = text_of(send())
    assert "Ordered by alice.3bot What service, 2 cores, 4 GiB volume, 10 GiB" in review
    assert "How long 30 days, until 2027-02-14 08:00 UTC or later Paid days begin when it starts." in review
    assert "Price 7.00 EUR to frank.3bot" in review
    made = kept(priced, send, new_server)
    (price,) = json.loads(made.json)["prices"]
    assert (price["farm"], price["amount"]) == (1, "7.00")
    priced.sign(made, "customer", priced.alice)
    assert priced.state(made) == "pay"
    assert made.data_reservation.expiration_provisioning == NOW + 7 * DAY, "there is time to pay"
    (container,) = made.data_reservation.containers
    assert (container.capacity.cpu, container.capacity.memory, container.volumes[0].mountpoint) == (2, 4096, "/data")


def test_a_reservation_has_several_containers_volumes_databases_and_signers(priced, send, new_server):
    changes = {"cpu": ["1", "2"], "disk": ["0", "5"], "secrets": ["", "ADMIN=hunter2"], "variables": ["A=1\nB=2", ""]}
    made = kept(
        priced,
        send,
        new_server,
        **{name: [value, value] for name, value in ONE.items()} | changes,
        size=["20", "30"],
        path=["/logs", ""],
        user=["2", "0"],
        room=["7"],
        machines=["2"],
        ssh_keys=["ssh-ed25519 AAAA alice"],
        signer=["bob.3bot", "carol.3bot"],
        signs=["both", "provision"],
    )
    data = made.data_reservation
    first, second = data.containers
    assert (dict(first.environment), first.volumes, first.capacity.cpu) == ({"A": "1", "B": "2"}, [], 1)
    assert [each.mountpoint for each in second.volumes] == ["/data", "/logs"]
    assert sorted(each.size for each in data.volumes) == [5, 20, 30]
    assert ([each.size for each in data.zdbs], len(data.kubernetes)) == ([7], 2)
    key = next(each.key for each in (priced.north, priced.south) if each.node_id == second.node_id)
    assert unseal(key, second.secret_environment["ADMIN"]) == "hunter2"
    assert "hunter2" not in made.json
    assert data.signing_request_provision.signers == [priced.bob.tid, priced.carol.tid]
    assert data.signing_request_provision.quorum_min == 2
    assert to_dict(data.signing_request_delete) == {"signers": [priced.alice.tid, priced.bob.tid], "quorum_min": 1}


@pytest.mark.parametrize("signs", [[], ["both"], ["delete"]])
def test_a_customer_who_adds_a_co_signer_can_still_delete_her_reservation(priced, send, new_server, signs):
    made = kept(priced, send, new_server, signer="bob.3bot", signs=signs)
    priced.sign(made, "delete", priced.alice)
    assert priced.state(made) == "deleted"


@pytest.mark.usefixtures("priced")
def test_who_leaves_the_deletion_to_others_reads_that_before_signing(send):
    people = {"signer": ["bob.3bot", "carol.3bot"], "signs": ["both", "both"], "customer_deletes": ""}
    assert "Deleted by 1 of bob.3bot, carol.3bot" in text_of(send(**people))
    assert "Type a number from 1 to 2." in text_of(send(**people, delete="3"))


@pytest.mark.parametrize(
    ("field", "typed", "why"),
    [
        ("image", "docker pull nginx", "Type the name of an image in small letters, such as nginx:1.27."),
        ("image", "hub.example/shop.flist", "no https://"),
        ("cpu", "few", "Type a number such as 0.5 or 4."),
        ("disk", "1,5", "Type a whole number."),
        ("disk", "1,000", "Type 1000 or 1."),
        ("web", "my shop", "is not a name"),
        ("port", "http", "is not a port"),
        ("command", "a && b", "only a shell"),
        ("service", "my db", "host name"),
        ("memory", "much", "Type a number such as 0.5 or 4."),
        ("memory", "0", "Type a number above 0, up to 1,048,576."),
        ("cpu", "1e999999999", "Type a number above 0, up to 1,048,576."),
        ("disk", "-1", "Type a number from 0 to 1,048,576."),
        ("time", "9999", "is too far away"),
        ("variables", "PORT", "is not a variable with a value: use NAME=VALUE."),
        ("secrets", "A=\nA=", "A is given twice"),
        ("customer", "nobody", "nobody"),
        ("signer", "nobody", "nobody"),
    ],
)
def test_an_error_is_reported_at_its_field_and_everything_typed_stays(unchanged, ask, field, typed, why):
    page = ask("POST", "/order", data={**FORM, "do": "review", field: typed, "name": "Choir"})
    assert page.status_code == 200
    index = "" if field in ("time", "customer") else "-1"
    alert = re.search(rf'<small id="wrong-{field}{index}" class="alert">([^<]*)</small>', page.text)
    assert why in unescape(alert[1])
    assert 'value="Choir"' in page.text
    assert unescape(page.text).count(typed) >= 1
    assert orders(unchanged) == []


def test_parts_are_added_and_removed_by_buttons_that_send_the_form(send):
    page = send("", add="container", image="https://hub.example/redis.flist")
    assert (page.text.count('name="image"'), '/redis.flist"' in page.text) == (2, True)
    assert "wrong-" not in page.text, "nobody is told what is wrong while typing"
    page = send("", drop="container-1", image=["redis:7", "nginx"], cpu=["1", "1"], memory=["1", "1"])
    assert ('value="redis:7"' in page.text, 'value="nginx"' in page.text) == (False, True)
    for kind, field in {"disk": "size", "database": "room", "cluster": "machines", "computer": "node"}.items():
        assert f'name="{field}"' in send("", add=kind).text


def test_who_is_too_late_learns_what_is_left(priced, send, new_server):
    """The chosen farm is full, or all are; or the price has risen since the review."""
    assert "There is no capacity for this where you chose." in text_of(send(farm="99"))
    full = text_of(send(cpu="17"))
    assert ("No node has room for 17 cores" in full, "Try fewer cores." in full) == (True, True)
    review = hidden(send(name="Choir"))
    priced.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "cru": 30}])
    refused = new_server("POST", "/order", data={**review, "do": "keep"})
    assert re.search(r"Nothing was ordered\. Farm 1 \D+ 60\.00 EUR \D+ 7\.00 EUR", text_of(refused))
    assert 'value="Choir"' in refused.text


def test_a_database_comes_with_a_network(priced, send, new_server):
    """A node runs it only at an address there."""
    nothing = {name: [] for name in ONE}
    data = kept(priced, send, new_server, **nothing, room="5").data_reservation
    assert (data.containers, len(data.zdbs), len(data.networks)) == ([], 1, 1)


def test_the_review_shows_the_password_of_a_0_db_in_its_box(priced, send):
    review = send(room="5")
    (zdb,) = json.loads(hidden(review)["json"][0])["zdbs"]
    key = next(node.key for node in (priced.north, priced.south) if node.node_id == zdb["node_id"])
    password = unseal(key, zdb["password"])
    assert f"Save the password of 0-db {password}" in text_of(review)
    assert text_of(review).count(password) == 1


def test_a_place_without_hard_disks_is_offered_though_they_are_overbooked(priced, get_new_page):
    node = {"node_id": priced.north.node_id, "farm_id": 1}
    for hard_disk in (10, 0):
        priced.call("nodes_add", node={**node, "total_resources": {"cru": 16, "mru": 32, "sru": 500, "hru": hard_disk}})
        if hard_disk:
            priced.register()
    assert "north farm" in get_new_page("/order")


def test_a_node_without_ssd_gets_volumes_and_zdbs_on_its_hard_disk(priced, send, new_server):
    """Real nodes have only one kind of disk, and many virtual machines report that theirs is a hard disk."""
    for farm_id, machine in enumerate((priced.north, priced.south), 1):
        priced.call("nodes_update_total_capacity", node_id=machine.node_id, resource={"cru": 4, "mru": 8, "hru": 50})
        priced.call("farms_edit", farm_id=farm_id, resource_prices=[{"currency": "EUR", "hru": farm_id, "sru": 9}])
    assert "Oslo, Norway north farm · hard disk 15.00 EUR" in text_of(send("", room="5"))
    for named in ([], [priced.north.node_id]):
        made = kept(priced, send, new_server, room="5", node=named)
        assert [each["amount"] for each in json.loads(made.json)["prices"]] == ["15.00"]
    assert "the most that any has left is 4 cores, 8192 MiB of memory and 50 GiB of disk" in text_of(send(disk="51"))
    cluster = {"machines": "1", "ssh_keys": "ssh-ed25519 AAAA alice"}
    assert "No node has room" in text_of(send(**cluster))
    priced.call("nodes_pause", node_id=priced.named.node_id)  # the only one that may have an SSD
    assert "Leave out what needs that." in text_of(send(**cluster))


def test_nodes_can_be_chosen_also_of_several_farms(priced, send, new_server, get_new_page):
    """They take turns, and each farmer is paid."""
    north, south = priced.north.node_id, priced.south.node_id
    assert f"/order?node={south}" in get_new_page(f"/nodes/{south}").links
    page = get_new_page(f"/order?node={south}")
    assert ("5.50 EUR" in page, "3.50 EUR" in page) == (True, False)
    assert "7.00 EUR" in text_of(send("", node=south, drop="computer-1")), "without it, there are other farms, too"
    assert "Choose another node, or none." in text_of(send(node="nowhere"))
    two = {name: [value, value] for name, value in ONE.items()}
    assert "7.00 EUR to frank.3bot 11.00 EUR to grace.3bot" in text_of(send(**two, node=[north, south], farm="2"))
    made = kept(priced, send, new_server, **two, node=[north, south])
    assert [each.node_id for each in made.data_reservation.containers] == [north, south]


def test_what_no_farm_can_run_alone_is_spread_over_several(priced, send, new_server):
    two = {name: [value, value] for name, value in ONE.items()} | {"cpu": ["10", "10"]}
    assert "north farm and south farm SSD 82.00 EUR" in text_of(send("", **two))
    containers = kept(priced, send, new_server, **two, farm="0").data_reservation.containers
    assert {each.node_id for each in containers} == {priced.north.node_id, priced.south.node_id}


def test_an_order_can_be_as_short_and_as_small_as_on_the_command_line(priced, send, new_server, get_new_page):
    made = kept(priced, send, new_server, time="2", unit="hours", memory="0.293")
    data = made.data_reservation
    assert (data.expiration_reservation, data.containers[0].capacity.memory) == (NOW + 7200, 300)
    again = sent_by(get_new_page(f"/order?again={made.id}"))
    assert (again["time"], again["unit"]) == (["2"], ["hours"])


def test_users_order_for_themselves(priced, new_server, get_new_page):
    secret = {"authorization": "Bearer mallory-0123456789-abcdef"}
    assert 'name="customer"' not in get_new_page("/order", secret=secret["authorization"][7:]).response.text
    review = new_server("POST", "/order", headers=secret, data={**FORM, "do": "review"})
    assert "Ordered by mallory.3bot" in text_of(review)
    new_server("POST", "/order", headers=secret, data={**hidden(review), "do": "keep", "tid": str(priced.alice.tid)})
    assert orders(priced) == []
    assert SECRET not in review.text


def test_a_device_is_connected_by_a_file_that_only_the_customer_gets(priced, send, new_server):
    public = {"master": "eth0", "ipv4": "192.0.2.1/24"}
    priced.call("nodes_set_public_iface", node_id=priced.north.node_id, public=public)
    review = send(connect="yes")
    assert "Endpoint%20%3D%20192.0.2.1" in review.text
    made = kept(priced, send, new_server, connect="yes")
    (network,) = made.data_reservation.networks
    assert len(network.network_resources[0].peers) == 1
    assert "PrivateKey" not in made.json


def test_a_browser_that_has_a_key_for_the_tunnel_keeps_its_private_half(priced, send, new_server):
    key = "J6FrOXIkKVLnkOVrL9RxBXkCYdtu9eJIZBjL2qNTaV0="
    public = {"master": "eth0", "ipv4": "192.0.2.1/24"}
    priced.call("nodes_set_public_iface", node_id=priced.north.node_id, public=public)
    assert "PrivateKey%20%3D%20%0AAddress" in send(connect=key).text
    (network,) = kept(priced, send, new_server, connect=key).data_reservation.networks
    assert [each.public_key for each in network.network_resources[0].peers] == [key]


def test_an_earlier_reservation_fills_in_the_form_and_its_secrets_can_be_replaced(
    priced, send, new_server, get_new_page
):
    changes = {"cpu": ["1", "2"], "disk": ["0", "5"], "secrets": ["", "ADMIN=hunter2"], "memory": ["0.5", "1"]}
    more = {"size": ["20", "30"], "path": ["/logs", ""], "user": ["2", "0"], "room": "7", "farm": "2"}
    people = {"signer": ["bob.3bot", "carol.3bot"], "signs": ["both", "provision"]}
    cluster = {"machines": "2", "ssh_keys": "ssh-ed25519 AAAA alice"}
    typed = {name: [value, value] for name, value in ONE.items()} | changes | more | people | cluster
    first = kept(priced, send, new_server, **typed)
    assert f"/order?again={first.id}" in get_new_page(f"/reservations/{first.id}").links
    page = get_new_page(f"/order?again={first.id}")
    assert "with empty volumes" in page
    fields = sent_by(page)
    assert fields["secrets"] == ["", "ADMIN="]
    second = kept(priced, send, new_server, **{**fields, "secrets": ["", "ADMIN=hunter3"]})
    differing = ("networks", "zdbs", "kubernetes", "expiration_provisioning", "containers")  # as their keys differ
    before, after = (
        {name: value for name, value in to_dict(each.data_reservation).items() if name not in differing}
        for each in (first, second)
    )
    assert before == after
    assert [each.capacity for each in first.data_reservation.containers] == [
        each.capacity for each in second.data_reservation.containers
    ]


def test_what_ran_on_a_node_that_is_gone_is_ordered_again_elsewhere(priced, send, new_server, get_new_page):
    first = kept(priced, send, new_server)
    priced.call("nodes_remove", node_id=priced.north.node_id, lost=True)
    assert sent_by(get_new_page(f"/order?again={first.id}"))["farm"] == ["2"]


@pytest.mark.parametrize("cores", [["2"], ["12", "12"]], ids=["one node is enough", "two nodes are needed"])
def test_a_cheap_place_that_is_offline_for_a_day_is_not_chosen(priced, send, monkeypatch, cores):
    for farm_id, machine in ((1, priced.north), (2, priced.south)):
        total = priced.call("nodes_get", node_id=machine.node_id).total_resources
        priced.call(
            "nodes_add", node={"node_id": key_of(str(farm_id)).node_id, "farm_id": farm_id, "total_resources": total}
        )
    priced.clock.now += 2 * DAY
    monkeypatch.setattr(time, "time", priced.clock)
    for node_id in (priced.south.node_id, key_of("2").node_id):
        priced.call("nodes_uptime_update", node_id=node_id, uptime=1)
    containers = {name: [value] * len(cores) for name, value in ONE.items()} | {"cpu": cores}
    assert "EUR to grace.3bot" in text_of(send(**containers))


@pytest.mark.parametrize(
    "wanted",
    [{}, {"farm_id": 2}, {"country": "Italy"}, {"cpu": 2, "ssd": 9}, {"gateways": True}, {"node_id": "node-1"}],
)
def test_the_form_finds_the_same_nodes_as_the_call(unchanged, wanted):
    """The form answers ``nodes_find`` itself, for speed."""
    site = SimpleNamespace(context=unchanged.manager._runtime.context)
    page = SimpleNamespace(site=site, call=unchanged.call, caller=HOST)
    fields = attrgetter("node_id", "farm_id", "known", "approved", "paused", "seen", "free.cpu", "free.ssd")
    own, real = calls_of(page).nodes_find(**wanted), unchanged.call("nodes_find", **wanted)
    assert list(map(fields, own.nodes)) == list(map(fields, real.nodes))
