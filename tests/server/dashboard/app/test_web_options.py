"""What the pages say of containers: their options, their failures and the warnings, and to whom."""

import json
import re

import pytest
from support.option_orders import APP, DB, VOLUME, offer, order

from ..conftest import Page

MALLORY = "mallory-0123456789-abcdef"
OPTIONS = [
    {
        "workload_id": DB,
        "name": "db",
        "command": ["-c", "<b>max connections</b>"],
        "files": {"/etc/motd": {"content": "aGkK"}},
        "millicores": 250,
        "sealed": "ab" * 48,
    },
    {"workload_id": APP, "name": "app", "depends_on": {"db": "service_healthy"}, "restart": "no"},
    {"workload_id": VOLUME, "name": "data"},
]
SHOWN = ("nginx:1.27", "/start.sh", "-c '<b>max connections</b>'", r"/etc/motd (3 bytes, mode 644): hi\n", "sealed")
SHOWN += ("db is healthy", "runs once", "0.25 cores")


@pytest.fixture
def data(new_world):
    """An order with options, for a node that takes it."""
    offer(new_world, new_world.north)
    return order(new_world, OPTIONS, entrypoint="/start.sh")


@pytest.mark.parametrize("state", ["create", "sign", "pay"])
def test_everybody_who_signs_reads_what_will_run(new_world, get_new_page, data, state):
    made = new_world.bring(state, data)
    path = get_new_page(f"/reservations/{made.id}/sign", status=303).response.headers["location"]
    text = str(get_new_page(path)).partition("The exact text")[0]
    assert [each for each in (*SHOWN, "Service db", "volume data") if each not in text] == []


def test_an_entrypoint_is_shown_without_options_too(new_world, get_new_page):
    made = new_world.register(order(new_world, entrypoint="/start.sh"))
    assert "entrypoint: /start.sh" in get_new_page(
        f"/reservations/{made.id}/sign?purpose=customer&as={new_world.alice.tid}"
    )


def test_the_page_of_a_reservation_shows_options_to_parties_and_names_to_everybody(new_world, get_new_page, data):
    made = new_world.register(data)
    page = get_new_page(f"/reservations/{made.id}")
    assert [each for each in SHOWN if each not in page] == []
    assert re.search(r"db 0.25 cores[^/]* nginx:1.27 Waiting", str(page)), "the image is not folded away"
    for path in ("", f"/sign?purpose=customer&as={new_world.alice.tid}"):
        foreign = get_new_page(f"/reservations/{made.id}{path}", secret=MALLORY)
        assert [each for each in SHOWN if each in foreign] == ["0.25 cores"]
        assert "service db" in foreign


def test_a_failed_container_has_its_logs_and_only_parties_read_why(new_world, get_new_page, data):
    made = new_world.bring("deploy", data)
    new_world.report(f"{made.id}-{DB}", new_world.north, "error", message="it ended, and said:\nhunter2")
    page = get_new_page(f"/reservations/{made.id}")
    assert "db failed it ended, and said: Its last lines: hunter2" in page
    assert "db at" not in page
    assert f"http://10.1.1.1/{made.id}-{DB}/log?lines=100" in page.links
    assert "hunter2" in get_new_page("/now")
    for path in ("/now", "/reservations", f"/reservations/{made.id}", f"/people/{new_world.alice.tid}"):
        assert "hunter2" not in get_new_page(path, secret=MALLORY).response.text


@pytest.mark.parametrize("path", ["/api/v2/reservations", "/api/v2/reservations/1", "/api/v2/attention"])
def test_the_api_quotes_no_logs_to_others(new_world, get_new_page, data, path):
    made = new_world.bring("deploy", data)
    new_world.report(f"{made.id}-{DB}", new_world.north, "error", message="hunter2", data_json='{"log": "hunter2"}')
    assert "hunter2" not in get_new_page(path, secret=MALLORY, accept="application/json").response.text


def test_a_database_gets_no_link_and_a_job_is_done(new_world, get_new_page, data):
    made, digest = new_world.bring("deploy", data), f"sha256:{'ab' * 32}"
    new_world.report(
        f"{made.id}-{DB}", new_world.north, data_json=json.dumps({"ports": ["5432/tcp"], "image_digest": digest})
    )
    new_world.report(f"{made.id}-{APP}", new_world.north, data_json='{"done": true}')
    page = get_new_page(f"/reservations/{made.id}")
    assert ("db at 10.1.1.2:5432 ." in page, digest in page, "Done" in page.words) == (True,) * 3
    assert not [each for each in page.links if "10.1.1.2" in each]


def test_data_in_a_root_is_named_and_deleted_only_with_consent(new_world, get_new_page, data):
    made = new_world.bring("deploy", data)
    new_world.report(f"{made.id}-{DB}", new_world.north, "error", data_json='{"image_volumes": ["/var/lib/mysql"]}')
    assert "has no volume at /var/lib/mysql" in get_new_page(f"/reservations/{made.id}")
    page = get_new_page(f"/reservations/{made.id}/retry?workload={DB}")
    assert ("All data on it is lost" in page, "--delete-data" in page) == (True, True)


def test_a_second_writer_is_named_before_anybody_signs(new_world, get_new_page, new_server, data):
    first = new_world.bring("deploy", data)
    second = order(new_world, volumes=[{"volume_id": f"{first.id}-{VOLUME}", "mountpoint": "/data"}])
    reservation, warning = {"customer_tid": new_world.alice.tid, "data_reservation": second}, "both write to"
    dry = new_server("POST", "/api/v2/reservations?dry_run=true&status=true", json=reservation).json()
    assert (dry["customer_tid"], warning in dry["status"]["warnings"][0]) == (new_world.alice.tid, True)
    assert f"{warning} volume" in get_new_page(
        f"/reservations/{new_world.register(second).id}/sign?purpose=customer&as={new_world.alice.tid}"
    )


def test_the_form_offers_only_places_with_space_for_the_roots(new_world, new_server):
    for machine, disk in ((new_world.north, 11), (new_world.south, 12)):
        offer(new_world, machine, root_size=2)
        new_world.call(
            "nodes_update_total_capacity", node_id=machine.node_id, resource={"cru": 2, "mru": 2, "sru": disk}
        )
    page = Page(new_server("POST", "/order", data={"image": "nginx", "cpu": "1", "memory": "1", "disk": "10"}))
    assert ("north farm" in page, "south farm" in page) == (False, True)


def test_the_page_of_nodes_counts_fractions_of_cores(new_world, get_new_page, data):
    new_world.call(
        "nodes_update_total_capacity", node_id=new_world.north.node_id, resource={"cru": 2, "mru": 8, "hru": 99}
    )
    new_world.register(data)
    assert "0.75 cores free" in get_new_page("/nodes")


@pytest.mark.parametrize("interactive", [True, False])
def test_a_co_signer_sees_whether_the_customer_gets_a_shell_of_her_own(new_world, get_new_page, data, interactive):
    for container in data["containers"]:
        container["interactive"] = interactive
    made = new_world.register_signed(data)
    page = get_new_page(f"/reservations/{made.id}/sign?purpose=provision&as={new_world.carol.tid}")
    assert ("Ordered by" in page, "can run commands and change files in" in page) == (True, interactive)
