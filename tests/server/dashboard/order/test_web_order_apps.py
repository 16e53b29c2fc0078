"""What people order is an app: it has names and a web address, and can come from a pasted Compose file."""

import json
import logging
from html import unescape

import pytest
from support.option_orders import offer
from support.world import NOW

from workloadmanager.drafts import AppDefinition, Customer, Sources, read_compose
from workloadmanager.rules import options_of
from workloadmanager.signing import unseal

from ..conftest import Page
from .steps import (
    CHOIR,
    FEATURES,
    FILE,
    IMAGE,
    PASSWORD,
    PUBLIC,
    build,
    grid,
    hidden,
    order,
    orders,
    send,
    sent_by,
    wrong,
)

__all__ = ["grid", "order", "send"]


@pytest.fixture(scope="module")
def unchanged(world):
    """The same for all tests that store nothing."""
    return build(world)


def test_places_kinds_of_disk_and_prices_show_at_once_and_while_an_image_is_half_typed(grid, send, get_new_page):
    both = "Braga south farm · hard disk reached through north farm 2.00 EUR Ghent north farm · SSD 3.00 EUR"
    assert "hard disk public name through north farm 2.25 EUR Ghent north farm · SSD 3.25 EUR" in get_new_page("/order")
    assert "From 2.25 EUR for 30 days, at 2 farms." in get_new_page("/order")
    assert both in send(IMAGE, "", image="ghcr.io/")
    assert "0.50 EUR" in get_new_page("/order?compose")
    assert orders(grid) == []


def test_the_price_of_a_place_has_that_of_the_web_address_and_is_what_is_signed(grid, send, order):
    page = send(PUBLIC, "")
    assert "public name through north farm 2.25 EUR Ghent north farm · SSD 3.25 EUR" in page
    assert ".mill.example" in page
    assert "Public at https://guests.mill.example: port 8000" in send(PUBLIC)
    made, text = order(PUBLIC)
    assert sorted(each["amount"] for each in text["prices"]) == ["0.25", "2.00"]
    (site,) = text["publish"]
    assert (site["name"], site["port"], site["node_id"]) == ("guests.mill.example", 8000, grid.north.node_id)
    assert made.data_reservation.containers[0].node_id == grid.south.node_id


def test_the_app_its_services_and_its_volumes_have_names(order):
    made, text = order(PUBLIC, image=[IMAGE["image"], "redis:7"], size="3", path="/var/log", user="2")
    assert (text["name"], made.data_reservation.description) == ("guest-book", "Guest book")
    assert [each.name for each in options_of(made.json)] == ["web", "redis", "data", "data-2", "log"]


def test_a_name_that_is_taken_is_refused_if_it_was_typed_and_else_gets_a_number(send, order):
    order(IMAGE)
    assert wrong(send(IMAGE, name=" GUEST  book")) == ["name"]
    assert [order(IMAGE, name=name)[1]["name"] for name in ("", "合唱")] == ["guestbook", "guestbook-2"]
    assert order(IMAGE, name="long " * 20)[1]["name"] == ("long-" * 13)[:63]


def test_a_command_and_sizes_are_read_as_people_type_them(order):
    made, _ = order(IMAGE, command=" nginx -g 'daemon off;' ", cpu=" 0,25", memory="512 MB", disk="２")  # noqa: RUF001
    options, data = options_of(made.json)[0], made.data_reservation
    assert (list(options.command), options.millicores) == (["nginx", "-g", "daemon off;"], 250)
    assert (data.containers[0].capacity.memory, data.volumes[0].size) == (512, 2)


def test_a_web_address_needs_a_port_and_must_be_free(grid, send, order):
    assert wrong(send(PUBLIC, port="")) == ["port-1"]
    grid.sign(order(PUBLIC)[0], "customer", grid.alice)
    for fields, field in ((PUBLIC, "web-1"), ({**FILE, "web": "guests"}, "web")):
        page = send(fields, customer="bob.3bot")
        assert (wrong(page), "belongs to another customer" in page) == ([field], True)


def test_a_service_gets_no_web_address_without_the_password_of_its_proxy(send):
    file = "services: {web: {image: nginx, ports: [80], labels: {caddy.basic_auth.alice: hash}}}"
    assert "Order this?" in send(FILE, file=file, web="")
    page = send(FILE, file=file, web="guests")
    assert "everybody would get in" in page
    assert "Order this?" not in page


def test_the_review_has_the_dns_record_of_an_own_domain(send):
    assert "DNS" not in send(PUBLIC)
    assert "www.choir.example CNAME " in send(PUBLIC, web="https://WWW.choir.example/")


def test_what_nobody_could_reach_says_so_before_the_payment(grid, send, get_new_page):
    assert "It has no public name: only the devices" in send(IMAGE)
    offer(grid, grid.north, features=FEATURES)
    page = get_new_page("/order")
    assert "This grid gives no public names yet" in page
    assert "3.00 EUR Braga south farm · hard disk Nobody can reach it from the internet. 2.00 EUR" in page
    assert "nobody can reach it from the internet" in send(IMAGE, farm="2")
    assert wrong(send(PUBLIC)) == ["web-1"]


def test_the_advice_without_a_place_is_what_can_help(grid, send, order):
    assert "Try less memory." in send(IMAGE, "", memory="17")
    assert "Try a smaller volume." in send(IMAGE, "", disk="201")
    for farm in ("1", "2"):
        grid.sign(order(IMAGE, name="", cpu="8", farm=farm)[0], "customer", grid.alice)
    assert "All nodes are full. Try again later." in send(IMAGE, "")
    for machine in (grid.north, grid.south):
        grid.call("nodes_pause", node_id=machine.node_id)
    page = send(IMAGE, "")
    assert ("they are paused, as for a repair. Try again later." in page, "smaller" in page) == (True, False)


def test_a_customer_reads_no_command_of_a_farmer_while_machines_wait_for_approval(grid, send):
    for machine in (grid.north, grid.south, grid.named):
        grid.call("nodes_approve", node_id=machine.node_id, approved=False)
    pages = [send(IMAGE), send(IMAGE, node=grid.north.node_id)]
    assert "they still wait for approval. Try again later." in pages[0]
    assert [("workloadmanager" in each, wrong(each)) for each in pages] == [(False, ["farm"])] * 2


def test_an_ended_app_is_ordered_again_with_its_name_and_its_web_address(grid, order, get_new_page):
    first, _ = order(PUBLIC, cpu="0.5")
    path = f"/order?again={first.id}"
    assert "the public name guests.mill.example, which the earlier app still has" in get_new_page(path)
    second, text = order(sent_by(get_new_page(path)))
    assert (text["name"], "publish" in text) == ("guest-book-2", False)
    grid.sign(first, "delete", grid.alice)
    assert "leaves out" not in get_new_page(path)
    third, text = order(sent_by(get_new_page(path)))
    assert (text["name"], text["publish"]) == ("guest-book", json.loads(first.json)["publish"])
    assert options_of(first.json) == options_of(second.json) == options_of(third.json)


def test_a_pasted_file_shows_its_notes_its_variables_and_its_price(send):
    page = send(FILE, "", file=CHOIR.replace("\n", "\r\n"))
    assert "choir has 2 services and 2 volumes Line 5, services.web.ports: nothing becomes public" in page
    assert "TAG Line 4 asks for it, and has a default. DB_PASSWORD Line 11 asks for it. It is sealed" in page
    assert ("web, port 8000" in page, "Sizes: 0.5 cores, 2 GiB of memory, 10 GiB of disk" in page) == (True, True)
    assert "From 1.00 EUR" in page
    page = send(FILE, "", web="choir", **{"cpu.db": "1,75"})
    assert ("From 4.25 EUR" in page, "nothing becomes public" in page) == (True, False)
    assert "write name: singers at its top" in send(FILE, name="Singers")
    assert wrong(send(FILE, **{"memory.db": "much"})) == ["memory.db"]
    assert "the variable DB_PASSWORD is empty" in send(FILE, **{"variable.DB_PASSWORD": ""})


def test_up_finds_the_app_of_a_pasted_file_and_keeps_its_volumes_and_its_password(grid, order):
    made, text = order(FILE, web="choir", farm="1", **{"size.songs": "7", "variable.TAG": "2.4"})
    web, db = made.data_reservation.containers
    assert unseal(grid.north.key, db.secret_environment["POSTGRES_PASSWORD"]) == PASSWORD
    assert (web.flist.endswith(":2.4"), text["publish"][0]["workload_id"]) == (True, web.workload_id)
    grid.sign(made, "customer", grid.alice)
    grid.sign(made, "farmer", grid.frank)
    project = read_compose(CHOIR, "compose.yaml", may_keep=True)
    app = AppDefinition(grid.manager, project, "compose.yaml", NOW, Sources(), "", "")
    assert app.find(grid.alice.tid).id == made.id
    after = json.loads(app.revise(Customer(grid.alice.tid, grid.alice.key), made.id).text)
    assert after["containers"][0]["flist"].endswith(":2.3")
    assert (after["volumes"], after["containers"][1]) == (text["volumes"], text["containers"][1])
    assert after["publish"] == text["publish"]


@pytest.mark.parametrize(
    ("lines", "why"),
    [
        ("env_file: app.env", "Line 4, services.web.env_file: needs app.env, but files of your computer cannot be"),
        ("volumes: [./nginx.conf:/etc/nginx/nginx.conf]", "order it in a terminal, with workloadmanager up"),
        ("env_file: /etc/hostname", "needs /etc/hostname, but files of your computer cannot be pasted"),
        ("build: .", "Line 4, services.web.build: nothing is built here"),
        ("environment: {A: '${HOME:?}'}", "needs the variable HOME; type it into its field."),
        ("imgae: x", "Line 4, services.web.imgae: is not a key here; did you mean image?"),
        ("ports: [", "Line "),
        (f"command: {' '.join(f'$V{number}' for number in range(201))}", "more than 200 variables"),
        (f"command: {'x' * 2**18}", "is larger than 256 KiB"),
    ],
    ids=lambda each: each[:20],
)
def test_what_cannot_be_pasted_is_refused_with_its_line(unchanged, ask, lines, why):
    file = f"services:\n  web:\n    image: nginx\n    {lines}\n"
    page = Page(ask("POST", "/order", data={**FILE, "do": "review", "file": file}))
    assert page.response.status_code == 200
    assert (wrong(page), why in page) == (["file"], True), page
    assert orders(unchanged) == []


def test_a_folder_becomes_a_volume_with_a_note_and_the_server_reads_nothing_of_its_own(
    order, send, tmp_path, monkeypatch
):
    (tmp_path / "html").mkdir()
    (tmp_path / "html/index.html").write_text("of the server")
    (tmp_path / ".env").write_text("A=of the server")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("B", "of the server")
    file = "services: {web: {image: nginx, environment: [A=$A, B=$B], volumes: ['./html:/srv']}}"
    assert "cannot be pasted; if it needs those in ./html" in send(FILE, file=file)
    made, text = order(FILE, file=file)
    assert dict(made.data_reservation.containers[0].environment) == {"A": "", "B": ""}
    assert [each.get("sealed") for each in text["options"]] == [None, None]


@pytest.mark.parametrize(
    ("fields", "name"), [(FILE, "POSTGRES_PASSWORD"), ({**IMAGE, "secrets": f"ADMIN={PASSWORD}"}, "ADMIN")]
)
def test_a_password_is_on_no_page_and_outlasts_an_error_and_the_review(grid, send, order, caplog, fields, name):
    caplog.set_level(logging.DEBUG)
    pages = [send(fields, time="soon", farm="1")]
    pages.append(send(sent_by(pages[-1]), time="30"))
    pages.append(send(hidden(pages[-1].response), "change"))
    assert ["Order this?" in each for each in pages] == [False, True, False]
    assert [each for each in pages if PASSWORD in unescape(each.response.text)] == []
    assert {each.response.headers["cache-control"] for each in pages} == {"private, no-store"}
    made, _ = order(sent_by(pages[-1]))
    assert unseal(grid.north.key, made.data_reservation.containers[-1].secret_environment[name]) == PASSWORD
    assert PASSWORD not in caplog.text


def test_a_password_is_not_quoted_not_taken_from_an_address_and_of_no_use_to_others(send, new_server, get_new_page):
    page = send(IMAGE, secrets=PASSWORD)
    assert (wrong(page), PASSWORD in page.response.text) == (["secrets-1"], False)
    assert sent_by(get_new_page("/order?image=nginx&secrets=A%3Db"))["secrets"] == [""]
    fields = sent_by(send(IMAGE, "", secrets=f"ADMIN={PASSWORD}"))
    headers = {"authorization": "Bearer mallory-0123456789-abcdef"}
    assert "ADMIN has no value." in Page(new_server("POST", "/order", headers=headers, data={**fields, "do": "review"}))
