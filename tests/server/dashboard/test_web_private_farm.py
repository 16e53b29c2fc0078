"""The pages of somebody who runs her apps at her own private farm."""

import json

import pytest
from support.http_app import Server
from support.money import DAY, MARKET_WORDS, MONEY_WORDS
from support.option_orders import offer

from .conftest import Page

FRANK = "frank-0123456789-abcdef"
ORDER = {"do": "review", "image": "nginx:1.27", "cpu": "1", "memory": "1", "time": "", "web": "blog", "port": "80"}


@pytest.fixture
def visit(new_world):
    """Visit a page as Frank, whose private farm has the only machine."""
    world = new_world
    for node in world.call("nodes_list").nodes:
        if node.node_id != world.north.node_id:
            world.call("nodes_remove", node_id=node.node_id)
    total = {"cru": 8, "mru": 16, "sru": 80}
    node = {"node_id": world.north.node_id, "farm_id": 1, "address": "185.69.166.1", "total_resources": total}
    world.call("nodes_add", node=node)
    offered = {"kinds": ["container", "volume", "network"], "images": ["docker"], "gateway": "gw.example"}
    features = ["options", "change", "stop", "backup", "restarts"]
    world.call("nodes_offer", node_id=world.north.node_id, features=features, **offered)
    world.call("farms_accept", farm_id=1, add=[world.frank.tid])
    server = Server(world, secrets={f"user:{world.frank.tid}": FRANK})

    def send(path, form=None, secret=FRANK):
        headers = {"accept": "text/html", "authorization": f"Bearer {secret}"}
        page = Page(server("POST" if form else "GET", path, headers=headers, data=form))
        assert page.response.status_code == 200, page
        return page

    yield send
    server.stop()


def find_value(page, name):
    return next(attributes["value"] for _, attributes in page.elements if attributes.get("name") == name)


def days_in(world, review):
    return (json.loads(find_value(review, "json"))["expiration_reservation"] - world.clock.now) / DAY


def test_the_form_orders_for_years_unless_she_types_a_duration(new_world, visit):
    assert find_value(visit("/order"), "time") == ""
    assert days_in(new_world, visit("/order", ORDER)) == 3649
    assert days_in(new_world, visit("/order", ORDER | {"time": "7"})) == 7


def test_a_place_with_prices_gets_thirty_days_and_is_the_only_kind_on_the_front_page(new_world, visit):
    assert "north farm" not in visit("/", secret="")
    new_world.call(
        "farms_accept", farm_id=2, add=[new_world.frank.tid, new_world.call("farms_get", farm_id=2).threebot_id]
    )
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "mru": 1}])
    review = visit("/order", ORDER)
    assert (days_in(new_world, review), "1.00 EUR" in review) == (30, True)
    new_world.clock.now += 120
    assert "north farm" in visit("/", secret="")


def test_no_page_of_her_app_speaks_of_money(new_world, visit):
    pages = {path: visit(path) for path in ("/apps", "/order", "/order?compose")}
    pages["review"] = visit("/order", ORDER | {"time": "90"})
    app = new_world.register_signed(json.loads(find_value(pages["review"], "json")), new_world.frank)
    for workload in new_world.polled(new_world.north, app):
        new_world.report(workload.workload_id, new_world.north)
    sign = f"/sign?as={new_world.frank.tid}&purpose="
    later = new_world.clock.now + 100 * DAY
    ends = ("", "/change", "/compose", "/extend", "/services?do=stop", "/backups/setup")
    for end in (*ends, f"{sign}delete", f"{sign}extend&until={later}"):
        pages[end] = visit(f"/reservations/1{end}")
    memory = f"memory-{app.data_reservation.containers[0].workload_id}"
    pages["more memory"] = visit("/reservations/1/change", {"do": "review", memory: "2"})
    assert "What happens then" in pages["more memory"]
    pages |= {path: visit(path) for path in ("/farms/1", "/order?again=1")}
    said = {name: MONEY_WORDS.findall(repr(page)) for name, page in pages.items()}
    assert {name: words for name, words in said.items() if words} == {}
    assert find_value(pages["/order?again=1"], "time") == ""


@pytest.fixture
def _pool(new_world, visit):  # noqa: ARG001 - it makes the first offer
    pool = {"cores": 2, "memory": 2048, "used_memory": 0, "disk": 9000, "used_disk": 0}
    offer(new_world, new_world.north, gateway="gw.example", pool=pool)


def list_limits(review):
    containers = json.loads(find_value(review, "json"))["containers"]
    return [(container["capacity"]["cpu"], container["capacity"]["memory"]) for container in containers]


@pytest.mark.usefixtures("_pool")
def test_in_a_pool_an_image_and_its_database_get_only_the_limits_that_she_types(visit):
    form = visit("/order")
    assert (find_value(form, "cpu"), find_value(form, "memory")) == ("", "")
    review = visit("/order", ORDER | {"cpu": "", "memory": "0.5", "postgres_size": "5"})
    assert list_limits(review) == [(0, 512), (0, 0)]
    assert "GiB" not in review


@pytest.mark.usefixtures("_pool")
def test_in_a_pool_a_limit_beside_a_pasted_file_counts_and_no_other_is_shown(visit):
    file = "services: {web: {image: 'nginx:1', volumes: ['data:/srv']}}\nvolumes: {data: {}}"
    fields = {"compose": "yes", "file": file, "memory.web": "0.5"}
    assert "of disk" not in visit("/order", fields)
    assert list_limits(visit("/order", fields | {"do": "review"})) == [(0, 512)]


@pytest.mark.usefixtures("_pool")
def test_in_a_pool_the_page_shows_no_cores_for_a_service_without_that_limit(new_world, visit):
    file = "services: {web: {image: 'nginx:1'}, db: {image: 'postgres:17', cpus: 2}}"
    review = visit("/order", {"compose": "yes", "file": file, "name": "blog", "do": "review"})
    new_world.register_signed(json.loads(find_value(review, "json")), new_world.frank)
    page = visit("/reservations/1")
    assert "web nginx:1" in page
    assert "db 2 cores postgres:17" in page
    assert "reserves" not in page


def test_her_pages_show_what_her_app_uses_and_speak_of_its_end_only_in_its_last_year(new_world, visit):
    used = [{"reservation_id": 1, "name": "blog", "memory": 300, "disk": 2048}]
    pool = {"cores": 2, "memory": 2048, "used_memory": 300, "disk": 9000, "used_disk": 2048, "apps": used}
    offer(
        new_world,
        new_world.north,
        gateway="gw.example",
        pool=pool,
        features=["options", "change", "stop", "mounts", "restarts"],
    )
    image = f"example/blog:build-{'1' * 12}-{'3' * 6}@sha256:{'2' * 64}"
    pages = {"form": visit("/order"), "review": visit("/order", ORDER | {"image": image})}
    app = new_world.register_signed(json.loads(find_value(pages["review"], "json")), new_world.frank)
    for workload in new_world.polled(new_world.north, app):
        new_world.report(workload.workload_id, new_world.north, data_json='{"pooled": true}')
    ends = ("", "/change", "/services?do=stop", "/backups", f"/sign?as={new_world.frank.tid}&purpose=delete")
    pages |= {end: visit(f"/reservations/1{end}") for end in ends} | {"list": visit("/apps")}
    assert "300 MiB of memory and 2 GiB of disk · No backups" in pages["list"]
    assert all(words in pages[""] for words in ("Your build, deployed", "workloadmanager logs blog/web --follow"))
    assert "can grow" not in pages["/change"]
    assert not any("ends" in visit(path) for path in ("/farms/1", "/reservations"))
    new_folder = f"new-folder-{app.data_reservation.containers[0].workload_id}"
    review = visit("/reservations/1/change", {"do": "review", new_folder: "/uploads"})
    assert all(words in review for words in ("What happens then", "/uploads")), review
    assert "5 GiB" not in review
    pages["new volume"] = review
    said = {name: MARKET_WORDS.findall(repr(page)) for name, page in pages.items()}
    assert {name: words for name, words in said.items() if words} == {}
    assert "How long" not in pages["review"]
    new_world.clock.now += 3400 * DAY
    assert ("ends" in visit("/apps"), "Extend…" in visit("/reservations/1")) == (True, True)


def test_an_app_that_uses_less_than_its_node_counts_is_not_said_to_use_nothing(new_world, visit):
    used = [{"reservation_id": 1, "name": "blog", "memory": 0, "disk": 0}]
    pool = {"cores": 2, "memory": 2048, "used_memory": 0, "disk": 9216, "used_disk": 0, "apps": used}
    offer(new_world, new_world.north, gateway="gw.example", pool=pool)
    app = new_world.register_signed(json.loads(find_value(visit("/order", ORDER), "json")), new_world.frank)
    for workload in new_world.polled(new_world.north, app):
        new_world.report(workload.workload_id, new_world.north, data_json='{"pooled": true}')
    for path in ("/apps", "/reservations/1", "/farms/1", f"/nodes/{new_world.north.node_id}"):
        assert "under 1 MiB" in visit(path)
        assert " 0 MiB" not in visit(path)


def review_file(world, visit, service, rest=""):
    """Return the words of the review of a file with one service, on a node that opens ports and records traffic."""
    offer(world, world.north, features=["options", "change", "ports", "traffic", "restarts"], owner_id=world.frank.tid)
    file = f"services: {{git: {{image: 'gitea/gitea:1', {service}}}}}\n{rest}"
    review = visit("/order", {"compose": "yes", "file": file, "name": "forge", "do": "review"})
    return str(review).rpartition("Deploy this?")[2].partition("Sign and deploy")[0]


def test_her_review_begins_with_what_opens_to_everybody_and_what_has_no_backups(new_world, visit):
    service = "ports: ['222:22'], volumes: [data:/data], labels: {a: b}"
    review = review_file(new_world, visit, service, "volumes: {data: {}}\nx-workloadmanager: {open: [git]}")
    assert review.startswith(" forge git opens 222/tcp → 22 to everybody, over IPv4; IPv6 stays closed. No backups")
    assert review.count("git opens") == 1
    assert "What is ignored in the file Line 1, services.git.labels" in review


def test_her_review_leaves_out_what_does_not_concern_her_or_her_app(new_world, visit):
    review = review_file(new_world, visit, "cpus: 0.5")
    assert "service git, 0.5 cores" in review
    needless = ("records the addresses", "Port 25", "No backups", "reserves", "Afterwards")
    assert [words for words in needless if words in review] == []


def test_the_page_of_an_app_without_an_end_names_its_node(new_world, visit):
    new_world.call("nodes_edit", node_id=new_world.north.node_id, name="attic")
    new_world.register_signed(json.loads(find_value(visit("/order", ORDER), "json")), new_world.frank)
    assert "It is on the node attic of the farm north farm." in visit("/reservations/1")


def test_a_certificate_that_is_not_renewed_waits_for_her_while_everything_runs(new_world, visit):
    app = new_world.register_signed(json.loads(find_value(visit("/order", ORDER), "json")), new_world.frank)
    served = {"urls": ["https://blog.gw.example"], "certificate_ends": {"blog.gw.example": new_world.clock.now + DAY}}
    for workload in new_world.polled(new_world.north, app):
        data = served if str(workload.type) == "network" else {}
        new_world.report(workload.workload_id, new_world.north, data_json=json.dumps(data))
    assert "certificate" in visit("/apps")
