"""The order form asks for what an app cannot do without, fills in what it can know, and says who is involved."""

import json
import re

import pytest

from workloadmanager.signing import unseal

from .steps import CHOIR, FILE, IMAGE, PASSWORD, PUBLIC, grid, hidden, order, send, sent_by, wrong

__all__ = ["grid", "order", "send"]
POSTGRES = {**IMAGE, "image": "postgres:17", "secrets": f"POSTGRES_PASSWORD={PASSWORD}"}
UNSET = {**FILE, "variable.DB_PASSWORD": ""}


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("POSTGRES_PASSWORD: ${DB_PASSWORD}", "DB_PASSWORD"),
        ("POSTGRES_PASSWORD: ${DB}", "DB"),
        ("POSTGRES_PASSWORD:", "POSTGRES_PASSWORD"),
        ("URL: postgres://app:${DB_PASSWORD}@db", "DB_PASSWORD"),
    ],
)
def test_a_password_that_a_pasted_file_reads_is_asked_for(send, line, name):
    file = CHOIR.replace("POSTGRES_PASSWORD: ${DB_PASSWORD}", line)
    assert wrong(send(UNSET, file=file)) == [f"variable.{name}"]
    assert "Order this?" in send({**UNSET, f"variable.{name}": PASSWORD}, file=file)


def test_a_password_stays_empty_only_if_the_customer_or_her_file_says_so(send, order):
    review = send(UNSET, empty="DB_PASSWORD")
    assert sent_by(send(hidden(review.response), "change"))["empty"] == ["DB_PASSWORD"]
    assert "Order this?" in send(UNSET, file=CHOIR.replace("${DB_PASSWORD}", "${DB_PASSWORD:-}"))
    made, _ = order(UNSET, empty="DB_PASSWORD")
    assert dict(made.data_reservation.containers[1].environment) == {"POSTGRES_PASSWORD": ""}


def test_the_review_of_an_order_at_two_farms_has_the_total_and_says_who_can_read_the_traffic(send):
    page = send(PUBLIC, farm="2")
    assert "2.25 EUR in all" in page
    assert "frank.3bot can read and change that traffic" in page
    alone = send(PUBLIC, farm="1")
    assert "in all" not in alone
    assert "that traffic" not in alone
    assert "that traffic" in send(IMAGE, farm="2"), "her devices reach it that way, too"


def test_the_review_calls_a_machine_by_its_name_or_else_by_its_farm(grid, send):
    words = str(send(PUBLIC, farm="2")).partition("The exact text")[0]
    assert "Where south farm reached through north farm" in words
    assert [machine for machine in (grid.north, grid.south) if machine.node_id[:6] in words] == []


def list_folders(made):
    return [mount.mountpoint for container in made.data_reservation.containers for mount in container.volumes]


@pytest.mark.long
@pytest.mark.parametrize(
    ("typed", "folders"),
    [
        ({}, ["/var/lib/postgresql/data"]),
        ({"image": "postgres:18-alpine"}, ["/var/lib/postgresql"]),
        ({"image": "postgres"}, ["/var/lib/postgresql"]),
        ({"image": "postgres:bookworm"}, ["/var/lib/postgresql"]),
        ({"variables": "PGDATA=/rows"}, ["/rows"]),
        ({"image": "wordpress:6"}, ["/var/www/html"]),
        ({"image": "registry.example/library/postgres:17"}, ["/data"]),
        ({"folder": " /srv/ "}, ["/srv"]),
        ({"size": "9", "path": "/var/lib/postgresql/data"}, ["/data", "/var/lib/postgresql/data"]),
    ],
)
def test_the_disk_is_where_the_image_keeps_its_data_and_stays_there_in_a_copy(order, get_new_page, typed, folders):
    made, _ = order(POSTGRES, **typed)
    assert list_folders(made) == folders
    copy, _ = order(sent_by(get_new_page(f"/order?again={made.id}")))
    assert list_folders(copy) == folders


def test_the_review_says_if_data_may_be_on_no_disk(send):
    warning = "postgres:17 keeps its data in /var/lib/postgresql/data, where it has no volume"
    assert warning in send(POSTGRES, folder="/data")
    assert warning in send(POSTGRES, disk="0")
    assert warning not in send(POSTGRES)
    assert "Check that it keeps its data there" in send(IMAGE)
    assert wrong(send(POSTGRES, folder="data")) == ["folder-1"]


def test_an_image_that_starts_only_with_a_password_asks_for_it(send):
    page = send(POSTGRES, secrets="")
    assert wrong(page) == ["secrets-1"]
    assert sent_by(page)["secrets"] == ["POSTGRES_PASSWORD="]
    assert "Order this?" in send(POSTGRES, secrets="", variables="POSTGRES_HOST_AUTH_METHOD=trust")


def test_an_added_postgresql_has_a_disk_and_a_password_and_the_app_gets_its_address(grid, send, order, get_new_page):
    form = sent_by(send(IMAGE, "", add="postgres", farm="1"))
    page = send({**form, "variable.postgres": "p@ss/word"}, time="soon")
    assert "p@ss" not in page.response.text
    made, text = order(sent_by(page), time="30")
    app, db = made.data_reservation.containers
    assert list_folders(made) == ["/data", "/var/lib/postgresql/data"]
    assert unseal(grid.north.key, db.secret_environment["POSTGRES_PASSWORD"]) == "p@ss/word"
    assert (
        unseal(grid.north.key, app.secret_environment["DATABASE_URL"]) == "postgresql://app:p%40ss%2Fword@db:5432/app"
    )
    assert text["options"][0]["depends_on"] == {"db": "service_healthy"}
    assert "Your services reach it at db:5432" in get_new_page(f"/reservations/{made.id}")
    again = sent_by(get_new_page(f"/order?again={made.id}"))
    assert wrong(send(again, postgres_size="1")) == ["postgres_setting-1"]
    assert "host db-2" in send(again, postgres_size="1", postgres_setting="OTHER_URL")


def test_the_review_shows_the_password_that_was_made_for_postgresql(grid, send):
    review = send(IMAGE, postgres_size="5", farm="1")
    password = re.search(r"Save the password of PostgreSQL (\w+)", str(review))[1]
    db = json.loads(hidden(review.response)["json"][0])["containers"][1]
    assert unseal(grid.north.key, db["secret_environment"]["POSTGRES_PASSWORD"]) == password
    form = send(hidden(review.response), "change")
    assert password not in form.response.text
    assert password in send(sent_by(form)), "she may have copied it into a variable"


@pytest.mark.usefixtures("grid")
def test_the_review_begins_with_the_sum_for_all_farmers(send):
    review = send(IMAGE, web="guests", port="8000", farm="2")
    assert "2.25 EUR for 30 days Only what ghcr.io/example/guestbook:1 writes" in review
    assert "Save the password" not in review


@pytest.mark.usefixtures("grid")
def test_the_review_calls_a_gateway_without_a_name_by_its_farm(send):
    review = send(IMAGE, farm="2")
    assert "reached through north farm" in review
    assert str(review).count("reached through") == 1


def test_a_0_db_is_called_so_and_the_page_of_its_app_has_its_address(new_world, get_new_page):
    app = new_world.bring("deploy", new_world.every_kind())
    (zdb,) = app.data_reservation.zdbs
    gwid = f"{app.id}-{zdb.workload_id}"
    machine = next(machine for machine in (new_world.north, new_world.south) if machine.node_id == zdb.node_id)
    new_world.report(gwid, machine, data_json=json.dumps({"Namespace": gwid, "IP": "10.1.1.1", "Port": 9900}))
    page = get_new_page(f"/reservations/{app.id}")
    assert f"0-db {gwid}" in page
    assert f"Your services reach it at 10.1.1.1:9900, namespace {gwid}" in page


def read_address(page):
    fields = sent_by(page)
    return fields["web"][0], fields["port"][0]


def test_the_web_address_and_the_port_follow_the_image_and_the_name_until_they_are_typed(send, get_new_page):
    page = get_new_page("/order")
    assert read_address(page) == ("nginx", "80")
    form = sent_by(page) | {"customer": "alice.3bot"}
    assert read_address(send(form, "", image="ghost:5", name="My blog")) == ("my-blog", "2368")
    assert read_address(send(form, "", image="ghost:5", web="", port="81")) == ("", "81")
    assert "It has no public name" in send(form, image="redis:7")
    assert wrong(send(form, image="example/unknown:1")) == ["port-1"]


def test_a_suggested_web_address_is_free_and_stays_until_the_review(grid, send, order, get_new_page):
    grid.sign(order(PUBLIC, web="nginx")[0], "customer", grid.alice)
    page = get_new_page("/order")
    address, _ = read_address(page)
    assert address.startswith("nginx-")
    assert f"https://{address}.mill.example" in send(sent_by(page), customer="alice.3bot")


def test_a_pasted_website_gets_a_web_address_but_none_that_the_form_has_not_shown(send, get_new_page):
    form = sent_by(get_new_page("/order?compose")) | FILE
    assert sent_by(send(form, ""))["web"] == ["choir"]
    assert sent_by(send(form, "", file=CHOIR.replace("8000", "25")))["web"] == [""]
    assert "It has no public name" in send(form)


def test_a_disk_with_the_name_of_its_service_is_called_as_in_the_file(send, order, get_new_page):
    fields = {**FILE, "file": CHOIR.replace("songs", "db")}
    pages = [send(fields, ""), send(fields)]
    made, _ = order(fields)
    assert "db.volume" in made.json
    for page in (*pages, get_new_page(f"/reservations/{made.id}")):
        words = str(page).partition("The exact text")[0]
        assert "volume db" in words.lower()
        assert "db.volume" not in words
