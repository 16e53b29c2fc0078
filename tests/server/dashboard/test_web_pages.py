"""The pages of the dashboard as HTML: what they say, to whom, and where they lead."""

import hashlib
import re
import subprocess
import sys
from html import unescape
from pathlib import Path

import httpx
import pytest
from support.http_app import SECRET
from support.world import NOW, Machine, World

from workloadmanager.server import Address, Gedis
from workloadmanager.server import dashboard as web
from workloadmanager.signing import verify

from .app.steps import DEVICE
from .conftest import looking, serving

MALLORY = "mallory-0123456789-abcdef"
PAGES = ("/now", "/reservations", "/nodes", "/people", "/health-checks")


def test_now_says_who_has_to_act_first_and_until_when(new_world, get_new_page):
    days = {"expiration_provisioning": NOW + 2 * 86400, "expiration_reservation": NOW + 30 * 86400}
    new_world.bring("sign", new_world.order(description="Choir", **days))
    soon = {"description": "Photo archive", "expiration_provisioning": NOW + 42 * 60}
    new_world.bring("pay", new_world.order(**soon))
    page = get_new_page("/now")
    assert "1 reservation needs a look. 2 wait for a signature." in page
    assert "The first to act is frank.3bot : “Photo archive” becomes invalid in 42 min." in page
    assert "frank.3bot has to confirm a payment" in page
    assert "is asked to agree to a reservation" in page


def test_when_nothing_waits_nothing_is_stuck(new_world, get_new_page):
    new_world.bring("deleted")
    assert "Nothing is stuck. Nobody has to sign anything." in get_new_page("/now")


def test_a_guest_finds_the_way_to_a_first_order(world, get_page):
    world.register()
    assert "/login?next=/order" in get_page("/now").links
    assert "/login?next=/order" not in get_page("/now", secret=SECRET).links


@pytest.mark.parametrize(
    ("state", "headline"),
    [
        ("create", "Waits for alice.3bot to sign"),
        ("sign", "Waits for 2 of bob.3bot, carol.3bot, dave.3bot to sign"),
        ("pay", "Waits for frank.3bot and grace.3bot to confirm payment"),
        ("deploy", "It is starting Waits for 2 nodes to report."),
        ("delete", "It is being deleted Waits for 2 nodes to remove it."),
        ("deleted", "It is deleted"),
        ("invalid", "It never started It was not signed or paid in time."),
    ],
)
def test_a_reservation_says_for_whom_it_waits(world, get_page, state, headline):
    reservation = world.bring(state, world.every_kind() if state != "deleted" else None)
    page = get_page(f"/reservations/{reservation.id}")
    assert headline in page
    is_signing = state in ("create", "sign", "pay")
    assert f"order {reservation.id} {'Waiting' if is_signing else 'Starting' if state == 'deploy' else 'Ended'}" in page
    assert not is_signing or headline.removeprefix("Waits for ") in get_page("/reservations")


def test_an_invalid_reservation_never_ran(world, get_page):
    page = get_page(f"/reservations/{world.bring('invalid').id}")
    assert "It would have run at" in page
    assert "removed" not in page


def test_a_workload_that_failed_is_seen_on_the_first_page_and_in_the_list(world, get_page):
    reservation = world.bring("deploy")
    world.report(f"{reservation.id}-1", world.north, "error", message="the disk is broken")
    assert "alice.3bot has a volume that failed the disk is broken" in get_page("/now")
    assert "1 part failed" in get_page("/reservations?state=look")
    page = get_page(f"/reservations/{reservation.id}")
    assert f"volume {reservation.id}-1 failed the disk is broken" in page
    assert f"reports that volume {reservation.id}-1 failed" in page


@pytest.mark.sweep
def test_every_link_of_every_page_leads_somewhere(new_world, get_new_page, new_server):
    """Also with a name in it that wants to be markup; and no page needs another host, or a style or script in it."""
    for state in ("create", "sign", "pay", "deploy", "delete", "invalid"):
        new_world.bring(state, new_world.order(description="<img src=x onerror=alert(1)>"))
    seen, left = {"/search"}, ["/", *PAGES, "/search?q=nobody"]  # an empty search leads elsewhere
    while left:
        path = left.pop()
        if path in seen or not path:  # a place in the same page
            continue
        seen.add(path)
        assert path.startswith("/"), path
        response = new_server("GET", path)
        if path == "/offer":  # a guest joins first, and comes back
            assert response.headers["location"] == "/login?next=/offer"
            left.append(response.headers["location"])
            continue
        assert response.status_code == 200, path
        if response.headers["content-type"].startswith("text/html") and not path.startswith("/docs"):
            page = get_new_page(path)
            assert "default-src 'self'" in response.headers["content-security-policy"]
            assert not [name for _, each in page.elements for name in each if name == "style" or name.startswith("on")]
            assert "<img src=x" not in response.text
            left += [link.partition("#")[0] for link in page.links]
    assert len(seen) > 30


def test_an_offline_node_has_a_note_for_its_farmer(new_world, get_new_page):
    """It says how many workloads wait, in a whole sentence, or nothing of them."""
    new_world.call("nodes_update_total_capacity", node_id=new_world.north.node_id, resource={"hru": 100})
    new_world.clock.now += 3600
    path = f"/nodes/{new_world.north.node_id}"
    assert "wait for it" not in get_new_page(path).response.text
    new_world.bring("deploy")
    assert "has not polled since 2027-01-15 08:00 UTC. 1 workload waits for it." in get_new_page(path).response.text


def test_a_node_that_waits_for_approval_is_shown_to_its_farmer(new_world, get_new_page):
    node_id = new_world.south.node_id
    new_world.call("nodes_offer", node_id=node_id, kinds=["container", "volume"], images=["docker"])
    assert "It runs container (docker), volume." in get_new_page(f"/nodes/{node_id}")
    new_world.call("nodes_approve", node_id=node_id, approved=False)
    page = get_new_page("/nodes")
    assert f"{node_id[:6]}…{node_id[-4:]} waits until grace.3bot approves it" in page
    assert f"/nodes/{node_id}/approve" in get_new_page(f"/nodes/{node_id}", secret=SECRET).links
    new_world.call("nodes_update_total_capacity", node_id=node_id, resource={"hru": 100})
    new_world.clock.now += 3600
    assert "waits until" not in get_new_page("/nodes"), "it is silent, too, which is said instead"
    new_world.clock.now -= 3600
    new_world.call("nodes_approve", node_id=node_id)
    assert "waits until" not in get_new_page("/nodes")
    assert f"/nodes/{node_id}/approve" not in get_new_page(f"/nodes/{node_id}", secret=SECRET).links


def test_a_list_is_filtered_by_its_address_and_read_on_page_by_page(new_world, get_new_page):
    ids = [new_world.register().id for _ in range(51)]
    page = get_new_page("/reservations")
    assert "50 of 51, newest first" in page
    (older,) = [link for link in page.links if "cursor" in link]
    assert older == f"/reservations?cursor={ids[0]}"
    assert f"/reservations/{ids[0]}" in get_new_page(older).links
    assert "No matching reservations" in get_new_page("/reservations?state=pay")
    assert "Customer: bob.3bot" in get_new_page(f"/reservations?customer={new_world.bob.tid}")
    assert f"/reservations/{ids[-1]}" in get_new_page(f"/reservations?node={new_world.north.node_id}").links


def test_what_needs_a_look_is_filtered_by_customer_and_node_too(new_world, get_new_page):
    """The numbers beside the states are of all customers, so that they are shown only without these filters."""
    other = new_world.call(
        "reservation_register", reservation={"customer_tid": new_world.bob.tid, "data_reservation": new_world.order()}
    )
    mine = new_world.register(
        new_world.order(volumes=[{"workload_id": 1, "node_id": new_world.south.node_id, "size": 10}])
    )
    for wanted in (f"customer={new_world.alice.tid}", f"node={new_world.south.node_id}"):
        page = get_new_page(f"/reservations?state=look&{wanted}")
        assert f"/reservations/{mine.id}" in page.links
        assert f"/reservations/{other.id}" not in page.links
        assert "need a look 2" not in page
    assert "need a look 2" in get_new_page("/reservations")


def test_a_date_of_another_year_has_its_year(new_world, get_new_page):
    made = new_world.bring("deploy", new_world.order(expiration_reservation=NOW + 2 * 365 * 86400))
    assert "ends 14 Jan 2029" in get_new_page("/reservations")
    new_world.clock.now += 365 * 86400
    assert "registered 15 Jan 2027" in get_new_page(f"/reservations/{made.id}")


def test_what_was_deleted_before_it_ran_is_not_said_to_have_run(world, get_page):
    reservation = world.bring("pay")
    world.sign(reservation, "delete", world.bob, world.carol)
    page = get_page(f"/reservations/{reservation.id}")
    assert "It is deleted" in page
    assert "It would have run at" in page
    assert "removed" not in page
    assert "It ran at" in get_page(f"/reservations/{world.bring('deleted').id}")


def test_what_still_has_to_be_removed_is_not_said_to_lack_a_report(new_world, get_new_page):
    """It may well run."""
    made = new_world.bring("deploy")
    new_world.report(f"{made.id}-1", new_world.north)
    new_world.sign(made, "delete", new_world.bob, new_world.carol)
    page = get_new_page(f"/reservations/{made.id}")
    assert ("Not removed yet" in page, "to report" in page) == (True, False)


def test_nobody_says_that_all_runs_while_a_node_is_offline(new_world, get_new_page):
    """What the node said before may no longer be true."""
    made = new_world.bring("deploy", new_world.order(expiration_reservation=NOW + 86400))
    new_world.call("nodes_update_total_capacity", node_id=new_world.north.node_id, resource={"hru": 100})
    new_world.report(f"{made.id}-1", new_world.north)
    assert "Running" in get_new_page(f"/reservations/{made.id}")
    assert "deploy Running" in get_new_page("/reservations")
    new_world.clock.now += 3600
    assert "Nobody No signature is missing, and no report of a node is late." in get_new_page("/now")
    listed, page = get_new_page("/reservations"), get_new_page(f"/reservations/{made.id}")
    assert (", offline for 1 h" in listed, "Running" in listed, "deploy Offline" in listed) == (True, False, True)
    assert ("Offline" in page, "has not answered for 1 h" in page, "Running" in page) == (True, True, False)


def test_a_pending_workload_says_what_its_node_is_doing(new_world, get_new_page):
    made = new_world.bring("deploy")
    new_world.call(
        "workload_progress", gwid=f"{made.id}-1", message="loading the image <nginx>", node_id=new_world.north.node_id
    )
    page = get_new_page(f"/reservations/{made.id}")
    assert f"It is starting volume {made.id}-1: loading the image <nginx>." in page


def test_who_ordered_reads_how_to_reach_what_runs(new_world, get_new_page):
    """A computer that is a peer of the nodes has to be connected first."""
    order = new_world.every_kind()
    made = new_world.bring("deploy", order)
    assert "http://10.1.1.10" not in get_new_page(f"/reservations/{made.id}")
    new_world.report(f"{made.id}-2", new_world.north, data_json='{"http_ports": [80]}')
    new_world.report(f"{made.id}-4", new_world.south, data_json='{"IP": "10.1.2.1", "Port": 9900}')
    page = get_new_page(f"/reservations/{made.id}")
    assert f"service {made.id}-2 at http://10.1.1.10 , 0-db {made.id}-4 at 10.1.2.1:9900" in page
    assert "http://10.1.1.10" in page.links
    new_world.report(f"{made.id}-2", new_world.north, data_json='{"public_ip6": "2001:db8::7", "http_ports": [80]}')
    page = get_new_page(f"/reservations/{made.id}")
    assert ("Starting http://[2001:db8::7] ↗" in page, "-2 at http://10.1.1.10" in page) == (True, True)
    order["networks"][0] |= {"name": "second"}
    order["containers"][0]["network_connection"][0]["network_id"] = "second"
    order["kubernetes"][0]["network_id"] = "second"
    for resource in order["networks"][0]["network_resources"]:
        resource |= {"peers": [DEVICE], "wireguard_listen_port": 2001}
    made = new_world.bring("deploy", order)
    new_world.report(f"{made.id}-2", new_world.north)
    page = get_new_page(f"/reservations/{made.id}")
    assert f"With WireGuard, they reach the private network: service {made.id}-2 at 10.1.1.10" in page
    assert f"http://10.1.1.1/{made.id}-2/log?lines=100" in page.links


def test_no_page_may_load_from_the_network_of_a_reservation(new_world, new_server):
    theirs, other = (
        new_world.register(new_world.every_kind(), customer_tid=each.tid)
        for each in (new_world.mallory, new_world.alice)
    )
    login = {"authorization": "Bearer mallory-0123456789-abcdef"}
    mine, foreign = (
        new_server("GET", f"/reservations/{each.id}", headers=login).headers["content-security-policy"]
        for each in (theirs, other)
    )
    assert mine == foreign
    assert "http" not in foreign


def test_a_container_in_the_network_of_another_reservation_has_its_logs(new_world, new_server):
    first = new_world.every_kind()
    new_world.bring("deploy", first)
    container = first["containers"][0] | {"workload_id": 1, "volumes": []}
    container["network_connection"] = [container["network_connection"][0] | {"ipaddress": "10.1.1.11"}]
    made = new_world.bring("deploy", new_world.order(containers=[container], volumes=[]))
    new_world.report(f"{made.id}-1", new_world.north)
    assert f'href="http://10.1.1.1/{made.id}-1/log?lines=100"' in new_server("GET", f"/reservations/{made.id}").text


def test_of_many_services_the_page_has_the_log_of_the_chosen_one(new_world, new_server):
    order = new_world.every_kind() | {"volumes": [], "zdbs": [], "kubernetes": []}
    (container,), ids = order["containers"], range(2, 8)
    order["networks"][0]["network_resources"][0]["peers"] = [DEVICE]
    (connection,) = container["network_connection"]
    order["containers"] = [
        container
        | {"workload_id": each, "volumes": [], "network_connection": [connection | {"ipaddress": f"10.1.1.{each}"}]}
        for each in ids
    ]
    made = new_world.bring("deploy", order)
    for each in ids:
        new_world.report(f"{made.id}-{each}", new_world.north)
    text = new_server("GET", f"/reservations/{made.id}?service={made.id}-7").text
    assert (text.count("?service="), text.count("/log?"), '-7/log?lines=100"' in text) == (7, 1, True)


def test_logs_in_a_network_of_ipv6_have_a_link(new_world, new_server):
    order = new_world.every_kind()
    order |= {"kubernetes": []}
    (network,), (container,) = order["networks"], order["containers"]
    network["iprange"], container["network_connection"][0]["ipaddress"] = "fd00:1::/48", "fd00:1:0:1::10"
    for number, resource in enumerate(network["network_resources"], 1):
        resource["iprange"] = f"fd00:1:0:{number}::/64"
    made = new_world.bring("deploy", order)
    new_world.report(f"{made.id}-2", new_world.north)
    text = new_server("GET", f"/reservations/{made.id}").text
    assert f'href="http://[fd00:1:0:1::1]/{made.id}-2/log?lines=100"' in text


@pytest.mark.parametrize(
    "path", ["reservations?state=paid", "reservations?customer=alice", "reservations/{}/sign?as=alice", "nodes?farm=x"]
)
def test_a_filter_that_nobody_understands_is_refused(world, get_page, path):
    """Else a mistyped link shows the reservations of everybody, or asks for the signature of somebody else."""
    reservation = world.bring("create")
    assert "must be" in get_page(f"/{path.format(reservation.id)}", status=400)


def test_the_latest_change_comes_first_also_within_a_second(new_world, get_new_page):
    new_world.bring("delete")
    news = repr(get_new_page("/now")).partition("Latest changes")[2]
    assert news.index("agreed to the deletion, 2 of 2") < news.index("agreed to the deletion, 1 of 2")


def test_beside_a_failed_workload_only_those_run_that_were_reported(new_world, get_new_page):
    """The failure needs a look at once, also if the clock of its node is ahead."""
    volumes = [{"workload_id": number, "node_id": new_world.north.node_id, "size": 10} for number in (1, 2, 3)]
    new_world.clock.now -= 1000
    made = new_world.bring("deploy", new_world.order(volumes=volumes))
    new_world.report(f"{made.id}-1", new_world.north, "error", message="the disk is broken")
    new_world.report(f"{made.id}-2", new_world.north)
    page = get_new_page(f"/reservations/{made.id}")
    assert "1-1 10 GiB Failed hard disk volume 1-2 10 GiB hard disk volume 1-3 10 GiB Starting" in page
    assert "1 reservation needs a look." in get_new_page("/now")


def test_everybody_who_has_to_act_is_shown_if_asked_for(new_world, get_new_page):
    people = [new_world.person(f"signer{number}") for number in range(101)]
    request = {"signers": [each.tid for each in people], "quorum_min": 101}
    new_world.sign(new_world.register(new_world.order(signing_request_provision=request)), "customer", new_world.alice)
    assert "/now?all=1" in get_new_page("/now").links
    page = get_new_page("/now?all=1")
    assert all(f"signer{number}.3bot is asked to agree" in page for number in range(101))


def test_of_very_many_who_have_to_act_the_page_shows_the_most_urgent(new_world, get_new_page):
    for order in range(5):
        people = [new_world.person(f"signer{order}-{number}").tid for number in range(101)]
        request = {"signers": people, "quorum_min": 101}
        new_world.sign(
            new_world.register(new_world.order(signing_request_provision=request)), "customer", new_world.alice
        )
    page = get_new_page("/now?all=1")
    assert repr(page).count("is asked to agree") == 500
    assert "and 5 more, less urgent" in page


def test_the_list_of_people_says_how_many_signatures_each_owes_and_until_when(new_world, get_new_page):
    """Those for payments and for provisioning are counted together."""
    new_world.bring(
        "pay", new_world.order(expiration_provisioning=NOW + 2 * 86400, expiration_reservation=NOW + 30 * 86400)
    )
    request = {"signers": [new_world.frank.tid], "quorum_min": 1}
    new_world.bring("create", new_world.order())
    soon = new_world.register(new_world.order(signing_request_provision=request, expiration_provisioning=NOW + 42 * 60))
    new_world.sign(soon, "customer", new_world.alice)
    page = get_new_page("/people")
    assert "2 signatures pending, first within 42 min" in page
    assert "1 signature pending, first within 10 min" in page


def test_each_person_leads_to_what_they_have_a_part_in(new_world, get_new_page):
    request = {"signers": [new_world.bob.tid], "quorum_min": 1}
    reservation = new_world.register(new_world.order(signing_request_provision=request))
    for person in (new_world.alice, new_world.bob, new_world.frank):
        page = get_new_page(f"/people/{person.tid}")
        assert ("/nodes?farm=1" in page.links) == (person is new_world.frank)
        (signs,) = {each for each in page.links if "signer=" in each}
        assert f"/reservations/{reservation.id}" in get_new_page(signs).links
    assert "No matching reservations" in get_new_page(f"/reservations?signer={new_world.mallory.tid}")


def test_the_menu_has_only_pages_that_its_reader_may_see(get_page):
    closed = "https://10.0.0.1:8443"
    for secret, sees_health in ((MALLORY, False), (SECRET, True)):
        assert ("/health-checks" in get_page("/now", secret=secret, at=closed).links) == sees_health


def test_who_takes_no_part_is_not_called_a_signer(get_page):
    assert "co-signer" not in repr(get_page("/people")).partition("To do")[2]


@pytest.mark.long
def test_a_large_grid_shows_some_nodes_of_each_farm_and_all_on_the_page_of_a_farm(new_world, get_new_page):
    for number in range(1990):
        new_world.call("nodes_add", node={"node_id": f"one-{number}", "farm_id": 1})
    for number in range(300):
        new_world.call("nodes_add", node={"node_id": f"other-{number}", "farm_id": 2})
    grid, farm = get_new_page("/nodes"), get_new_page("/nodes?farm=2")
    assert "2,29" in grid, "all nodes are counted"
    assert 200 < sum(link.startswith("/nodes/") for link in grid.links) <= 510
    assert {"/nodes?farm=1", "/nodes?farm=2"} <= set(grid.links)
    assert sum(link.startswith("/nodes/other-") for link in farm.links) >= 300


@pytest.mark.parametrize(
    ("text", "path"),
    [
        (" ", "/reservations"),
        ("12", "/reservations/12"),
        ("12-3", "/reservations/12"),
        ("ALICE.3bot", "/people/1"),
        ("node-1", "/nodes/node-1"),
        ("North Farm", "/nodes?farm=1"),
    ],
)
def test_a_search_leads_to_what_is_meant(ask, text, path):
    response = ask("GET", "/search", params={"q": text})
    assert (response.status_code, response.headers["location"]) == (303, path)


def test_a_list_names_a_node_that_is_waited_for_also_if_there_are_several(new_world, get_new_page):
    new_world.bring("deploy", new_world.every_kind())
    page = get_new_page("/reservations")
    names = [
        f"node {each.node_id[:6]}…{each.node_id[-4:]} and 1 other node to report"
        for each in (new_world.north, new_world.south)
    ]
    assert any(name in page for name in names), page


def test_a_long_description_takes_one_line_of_the_first_page_and_all_of_its_own(new_world, get_new_page):
    made = new_world.register(new_world.order(description="Notes\n" + "and so on " * 30))
    assert "Notes and so on" in get_new_page("/now")
    assert "and so on " * 10 not in get_new_page("/now")
    assert "and so on " * 29 in get_new_page(f"/reservations/{made.id}")


def test_a_search_for_nothing_says_what_was_looked_through(get_page):
    page = get_page("/search?q=<b>whatever</b>")
    assert "No match for “<b>whatever</b>”" in page
    assert "the full names of apps, people, farms and nodes" in page


def test_what_is_not_there_is_said_in_a_page(get_page):
    assert "there is no reservation 777" in get_page("/reservations/777", status=404)
    for text in ("9" * 5000, "seven"):
        assert f"there is no reservation {text[:9]}" in get_page(f"/reservations/{text}", status=404)
    assert "log in" not in get_page("/nodes/nobody", status=404)


def test_a_mistyped_address_has_a_page_for_people_and_a_problem_for_programs(ask, get_page):
    assert "there is no page at /reservation/7" in get_page("/reservation/7", status=404, accept="text/html,*/*")
    for path, kind in (("/reservation/7", "*/*"), ("/api/v2/reservation/7", "text/html")):
        refused = ask("GET", path, headers={"accept": kind})
        assert (refused.status_code, refused.json()["kind"]) == (404, "not_found")


def test_the_text_to_sign_is_the_very_one_that_is_verified(world, get_page):
    reservation = world.bring("pay")
    page = get_page(f"/reservations/{reservation.id}/sign?purpose=farmer&as={world.frank.tid}")
    assert "Were you paid for this?" in page
    text = re.search(r"<pre[^>]*>(.*?)</pre>", page.response.text, re.DOTALL)
    assert text is not None
    signature = world.frank.key.sign_bytes(unescape(text[1]).encode()).hex()
    signed = {"json": reservation.json, "reservation_id": reservation.id, "tid": world.frank.tid}
    assert verify(world.frank.key, signature, purpose="farmer", **signed)
    assert "workloadmanager reservation sign farmer" in page


def test_a_reminder_leads_each_person_to_their_own_signature(new_world, get_new_page, new_server):
    """It says until when as a date, since it is read later, and nobody is asked for a signature twice."""
    made = new_world.bring("pay", new_world.every_kind(description="Photo archive\n- and more"))
    path = f"/reservations/{made.id}/sign?purpose=farmer&as="
    link = f"Photo archive - and more, before 2027-01-15 08:10 UTC: http://127.0.0.1:8900{path}"
    for page in ("/now", f"/reservations/{made.id}"):
        reminders = [each for each in get_new_page(page).links if each.startswith("/remind")]
        read = "\n".join(unescape(get_new_page(each).response.text) for each in reminders)
        assert f"{link}{new_world.frank.tid}" in read
        assert f"{link}{new_world.grace.tid}" in read
    assert "Confirm the payment as grace.3bot" in get_new_page(f"{path}{new_world.grace.tid}")
    new_world.sign(made, "farmer", new_world.grace)
    assert new_server("GET", f"{path}{new_world.grace.tid}").headers["location"] == f"/reservations/{made.id}"


@pytest.mark.process
def test_now_asks_for_no_signature_that_another_program_has_just_sent(tmp_path):
    program = """if True:
        import sys, workloadmanager
        path, now, signature, tid, number = sys.argv[1:]
        with workloadmanager.start(path, clock=lambda: int(now)) as manager:
            manager.sign_farmer(reservation_id=int(number), tid=int(tid), signature=signature)
    """
    with World(path=str(tmp_path / "grid")) as own, serving(own) as ask:
        look = looking(ask)
        made, other = (own.bring("pay", own.order(description=name)) for name in ("Choir", "Rehearsal"))
        assert "has to confirm 2 payments" in look("/now")
        details = [own.frank.sign(made, "farmer"), str(own.frank.tid), str(made.id)]
        subprocess.run([sys.executable, "-c", program, own.path, str(own.clock.now), *details], check=True)
        assert own.state(made) == "deploy"
        assert "has to confirm a payment" in look("/now")
        reminder = look(f"/remind?person={own.frank.tid}")
        assert f"/reservations/{other.id}/sign" in reminder
        assert f"/reservations/{made.id}/sign" not in reminder


def test_a_person_who_is_logged_in_is_asked_for_their_own_signature(world, ask):
    request = {"signers": [world.bob.tid, world.mallory.tid], "quorum_min": 2}
    reservation = world.bring("sign", world.order(signing_request_provision=request))
    path, headers = f"/reservations/{reservation.id}/sign", {"authorization": f"Bearer {MALLORY}"}
    answer = ask("GET", path, headers=headers, at="https://10.0.0.1:8443")
    assert answer.headers["location"] == f"{path}?purpose=provision&as={world.mallory.tid}"


@pytest.mark.parametrize("state", ["deploy", "delete", "invalid", "deleted"])
def test_a_reminder_that_comes_too_late_does_not_ask_for_the_deletion(world, ask, get_page, state):
    path = f"/reservations/{world.bring(state).id}"
    late = ask("GET", f"{path}/sign")
    assert (late.status_code, late.headers.get("location")) == (303, path)
    if state == "deploy":
        assert "Delete this app for everybody who uses it?" in get_page(
            f"{path}/sign?purpose=delete&as={world.bob.tid}"
        )
    else:  # there is nothing left to agree to
        assert ask("GET", f"{path}/sign?purpose=delete").headers.get("location") == path


@pytest.mark.parametrize(("closed", "more"), [(False, ""), (True, " --role user:{} --login KEY")])
def test_the_commands_of_a_page_reach_the_server_that_shows_it(closed, more):
    """A farmer types them on another machine, or beside a store of another name."""
    gedis = Gedis(listen="tcp://127.0.0.1:0", closed=closed, secrets={"operator": SECRET})
    with World({"http": "127.0.0.1:0", "gedis": gedis}) as world:
        address, base = sorted(world.manager.addresses, reverse=True)
        headers = {"authorization": f"Bearer {SECRET}"}
        commands = httpx.get(f"{base}/nodes?farm=99", headers=headers).text
        assert f"export WORKLOADMANAGER_CONNECT={address}\n" in commands
        assert ("export WORKLOADMANAGER_SECRET=SECRET\n" in commands) is closed
        made = world.bring("pay")
        page = httpx.get(f"{base}/reservations/{made.id}/sign", headers=headers, follow_redirects=True).text
        options = f"--connect {address}{more.format(world.frank.tid)}"
        assert f"workloadmanager reservation sign farmer {made.id} {options}<" in page


def test_a_command_that_works_only_beside_the_server_says_so(new_world, new_server, get_new_page):
    """On the machine of a farmer, it would reach another grid, or none."""
    path = f"/reservations/{new_world.bring('pay').id}/sign?purpose=farmer&as={new_world.frank.tid}"
    far = {"secret": SECRET, "at": "https://10.0.0.1:8443"}
    assert "It works on the server" in get_new_page(path, **far)
    new_server.state.bound += (Address("tcp", "10.0.0.1", 8901),)
    assert "It works on the server" not in get_new_page(path, **far)


def test_who_takes_no_part_sees_no_secret_and_no_text_to_sign(world, get_page):
    """Also not in the source of any page; and nothing about which nodes are offline."""
    reservation = world.bring("pay", world.every_kind())
    path = f"/reservations/{reservation.id}"
    paths = ("/now", "/reservations", path, f"{path}/sign?purpose=farmer&as={world.frank.tid}", "/people")
    for path in paths:
        page = get_page(path, secret=MALLORY, at="https://10.0.0.1:8443")
        assert "TOKEN" not in page.response.text
        assert reservation.json[:40] not in page.response.text
    assert "Only participants can sign here." in page or path == "/people"
    assert "only the operator can see this page" in get_page(
        "/health-checks", status=403, secret=MALLORY, at="https://10.0.0.1:8443"
    )


def test_who_logs_in_to_sign_a_deletion_comes_back_to_it(world, ask, get_page):
    path = f"/reservations/{world.bring('deploy').id}/sign?purpose=delete&as={world.bob.tid}"
    closed = "https://10.0.0.1:8443"
    (login,) = (each for each in get_page(path, secret=MALLORY, at=closed).links if each.startswith("/login"))
    assert ask("POST", login, at=closed, data={"secret": SECRET}).headers["location"] == path


def test_a_stranger_is_led_to_the_login_and_back(ask):
    closed = "https://10.0.0.1:8443"
    for path in (*PAGES, "/reservations/1?x=1"):
        response = ask("GET", path, at=closed)
        assert response.status_code == 303
        login = response.headers["location"]
        assert ask("GET", login, at=closed).status_code == 200
        entered = ask("POST", login, at=closed, data={"secret": SECRET})
        assert (entered.status_code, entered.headers["location"]) == (303, path)
    refused = ask("POST", login, at=closed, data={"secret": "wrong"})
    assert (refused.status_code, "wrong secret" in refused.text) == (403, True)


def test_a_wrong_secret_leads_to_the_login_however_often(new_server):
    """Also after more than a minute allows."""
    for _ in range(7):
        response = new_server("GET", "/", headers={"authorization": "Bearer wrong"})
        assert (response.status_code, response.headers["location"]) == (303, "/login?next=/")


@pytest.mark.parametrize(
    "start",
    [
        "https://",
        "//",
        "/\\",
        "/\t/",
        "/\n/",
        "/\r\\",
        "\t//",
        " //",
        "/%09/",
        "/%2F",
        "/.//",
        "/a/..//",
        "javascript:",
    ],
)
def test_a_login_leads_to_no_other_host(ask, get_page, start):
    """Neither with a secret, nor with a key, after which a script goes on."""
    after = {"next": f"{start}elsewhere.example"}
    assert ask("POST", "/login", params=after, data={"secret": SECRET}).headers["location"] == "/"
    assert "elsewhere" not in get_page("/login", params=after).response.text


def test_a_login_leads_back_to_a_page_whose_path_is_encoded(ask):
    path, closed = "/nodes/rack%2F1%3F%20%C3%A4?cursor=3", "https://10.0.0.1:8443"
    login = ask("GET", path, at=closed).headers["location"]
    assert ask("POST", login, at=closed, data={"secret": SECRET}).headers["location"] == path


def test_who_deletes_is_told_what_is_removed_from_which_nodes(world, get_page):
    """Before a reservation is deployed, that is nothing."""
    paths = [f"/reservations/{world.bring(state).id}/delete" for state in ("deploy", "pay")]
    running, waiting = (get_page(path, secret=SECRET) for path in paths)
    for page in (running, waiting):
        assert "Ordered by alice.3bot What volume, 10 GiB Where north farm, node CuN8V5…w6yz" in page
    assert "Its nodes remove all of it, with its data." in running
    assert "It never runs." in waiting


def test_the_operator_deletes_after_typing_the_id(world, ask, get_page):
    reservation = world.bring("deploy")
    path, operator = f"/reservations/{reservation.id}/delete", {"authorization": f"Bearer {SECRET}"}
    assert "only the operator can delete" in get_page(path, status=403)
    assert f"Type {reservation.id} to confirm" in get_page(path, secret=SECRET)
    wrong = {"id": f"{reservation.id}0"}
    assert f"Type {reservation.id} to delete it." in ask("POST", path, headers=operator, data=wrong).text
    assert world.state(reservation) == "deploy"
    assert ask("POST", path, headers=operator, data={"id": str(reservation.id)}).status_code == 303
    assert world.state(reservation) == "delete"


def test_a_deletion_that_is_sent_twice_is_not_said_to_be_refused(world, ask):
    """By a double click, or with the button to go back."""
    path = f"/reservations/{(reservation := world.bring('deploy')).id}"
    sent = {"headers": {"authorization": f"Bearer {SECRET}"}, "data": {"id": str(reservation.id)}}
    for _ in range(2):
        answer = ask("POST", f"{path}/delete", **sent)
        assert (answer.status_code, answer.headers.get("location")) == (303, path)
    again = ask("GET", f"{path}/delete", headers=sent["headers"])
    assert (again.status_code, again.headers.get("location")) == (303, path)


def test_health_puts_first_what_is_wrong(new_world, get_new_page):
    assert "Everything works." in get_new_page("/health-checks")
    new_world.register()
    new_world.clock.now -= 1000
    page = get_new_page("/health-checks")
    assert "The server works. 1 check needs a look." in page
    assert page.words.index("clock") < page.words.index("threads")


def test_files_are_kept_by_browsers_until_they_change(get_page, ask):
    files = [link for link in get_page("/now").links if link.startswith("/static/")]
    assert len(files) > 5
    for path in files:
        assert "immutable" in ask("GET", path.partition("#")[0]).headers["cache-control"]


def test_a_key_of_the_browser_is_offered_by_its_public_half(world, get_page):
    """The page has a link for each missing signature, with the public key; the browser shows that of a key it has."""
    reservation = world.bring("pay")
    keys = [each["data-key"] for _, each in get_page(f"/reservations/{reservation.id}").elements if "data-key" in each]
    assert keys == [world.frank.key.public_key]


@pytest.mark.parametrize(
    ("name", "digest"),
    [
        ("htmx-4.0.2.min.js", "fd25ba3fe5e44768756f23862a6daa4f928192199a121e825e882e719bc8aabd"),
        ("lean-qr-2.7.4.mjs", "0ce41cd6f92cc23cf057a1df7e1b3876767d678665dd65af4e1d22b4fad967dc"),
        ("noble-ed25519-3.3.0.mjs", "ab85298d5cd18c9c8809ae638d2f92dcc4632fed89593f72c4f182af54862e80"),
        ("hash-wasm-argon2-4.13.0.min.js", "acfe11b015852f593aaddc51116f71dc7850e4551e6b34d42c1f88cf39635f03"),
        ("tweetnacl-1.0.3.min.js", "3ec535c004aeeb225785d8e93fb33bf99f52e399bd7dfc01969b5629baea5131"),
    ],
)
def test_scripts_of_others_are_the_files_that_they_released(name, digest):
    """Those of htmx.org (dist/htmx.min.js), lean-qr (index.mjs),
    @noble/ed25519 (index.js), hash-wasm (dist/argon2.umd.min.js) and tweetnacl (nacl-fast.min.js) on npm.
    """
    script = Path(web.__file__).parent / "static" / name
    assert hashlib.sha256(script.read_bytes()).hexdigest() == digest


@pytest.mark.parametrize(
    ("state", "purpose", "said"),
    [
        (
            "create",
            "customer",
            "Price as agreed with frank.3bot, account GABC as agreed with grace.3bot Reference order 1"
            " Deleted by 2 of bob.3bot, carol.3bot, dave.3bot Afterwards 2 of bob.3bot,"
            " carol.3bot, dave.3bot must sign, too. You pay within 10 min."
            " frank.3bot and grace.3bot must confirm the payment. Then it starts.",
        ),
        (
            "sign",
            "provision",
            "account GABC as agreed with grace.3bot Reference order 1 Deleted by 2 of bob.3bot, carol.3bot, dave.3bot"
            " Afterwards 1 of carol.3bot, dave.3bot must sign, too."
            " frank.3bot and grace.3bot must confirm the payment. Then it starts.",
        ),
        ("pay", "farmer", "with frank.3bot, account GABC Reference order 1 Afterwards grace.3bot must confirm the"),
        ("deploy", "delete", "Afterwards 1 of carol.3bot, dave.3bot must sign, too. Its nodes remove"),
    ],
)
def test_who_signs_reads_what_it_is_who_is_paid_and_what_happens_next(new_world, get_new_page, state, purpose, said):
    """A farmer sees the part that was paid."""
    farm = {"name": "west", "threebot_id": new_world.frank.tid, "wallet_addresses": ["GABC"]}
    new_world.call(
        "nodes_add", node={"node_id": "west", "farm_id": new_world.call("farms_register", farm=farm).farm_id}
    )
    new_world.north = Machine("west", new_world.north.key)
    made = new_world.bring(state, new_world.every_kind(expiration_reservation=NOW + 30 * 86400))
    page = get_new_page(f"/reservations/{made.id}/sign?purpose={purpose}", follow_redirects=True)
    end = "Otherwise it ends 2027-02-14 08:00 UTC" if purpose == "delete" else "How long 30 days, until 2027-02-14"
    assert end in page
    assert said in page
    assert "Ordered by alice.3bot What service, 1 core, 1 GiB" in page
    assert "volume, 10 GiB" in page
    assert ("0-db, 5 GiB" in page) == (purpose != "farmer")


@pytest.mark.parametrize(
    "path", ["/reservations/{}/sign", "/reservations/{}/delete", "/remind?reservation={}", "/order"]
)
def test_a_page_with_a_form_does_not_update_itself(world, get_page, path):
    """So people sign what they have read."""
    reservation = world.bring("pay")
    assert "hx-get" in get_page(f"/reservations/{reservation.id}").response.text
    assert "hx-get" not in get_page(path.format(reservation.id), secret=SECRET, follow_redirects=True).response.text


def test_nobody_is_asked_to_remind_themselves(new_world, get_new_page):
    """They sign instead. Others who have to sign can be reminded."""
    mallory = {"secret": MALLORY, "at": "https://10.0.0.1:8443"}
    request = {"signers": [new_world.mallory.tid, new_world.bob.tid], "quorum_min": 2}
    made = new_world.bring("create", new_world.order(signing_request_provision=request))
    new_world.sign(made, "customer", new_world.alice)
    sign = f"/reservations/{made.id}/sign?purpose=provision&as="
    now, page = get_new_page("/now", **mallory), get_new_page(f"/reservations/{made.id}", **mallory)
    assert f"{sign}{new_world.mallory.tid}" in now.links
    assert f"/remind?person={new_world.mallory.tid}" not in now.links
    assert f"/remind?person={new_world.bob.tid}" in now.links
    assert [link for link in page.links if "/sign?purpose=provision" in link] == [f"{sign}{new_world.mallory.tid}"] * 2
    reminder = get_new_page(f"/remind?reservation={made.id}", **mallory)
    assert f"{sign}{new_world.bob.tid}" in reminder
    assert f"{sign}{new_world.mallory.tid}" not in reminder
    new_world.sign(made, "provision", new_world.bob)
    assert "/remind" not in get_new_page(f"/reservations/{made.id}", **mallory).response.text


def test_those_who_may_delete_find_the_way_on_the_page_of_the_reservation(world, get_page):
    reservation = world.bring("deploy")
    path, closed = f"/reservations/{reservation.id}", "https://10.0.0.1:8443"
    assert f"{path}/delete" in get_page(path, secret=SECRET).links
    assert f"{path}/sign?purpose=delete&as={world.bob.tid}" in get_page(path).links
    assert "Delete…" not in get_page(path, secret=MALLORY, at=closed)
    assert "Delete…" not in get_page(f"/reservations/{world.bring('deleted').id}")


def test_a_search_keeps_the_chosen_state(ask, get_page):
    page = get_page("/reservations?state=pay")
    assert {"type": "hidden", "name": "state", "value": "pay"} in [each for _, each in page.elements]
    found = {"": "", "ALICE.3bot": "&customer=1", "node-1": "&node=node-1"}
    for text, more in found.items():
        answer = ask("GET", "/search", params={"q": text, "state": "pay"})
        assert answer.headers["location"] == f"/reservations?state=pay{more}"


def test_who_logs_out_is_a_stranger_again(ask):
    """Also with the old cookie."""
    closed = "https://10.0.0.1:8443"
    cookie = ask("POST", "/login", at=closed, data={"secret": SECRET}).headers["set-cookie"].partition(";")[0]
    account = ask("GET", "/account", at=closed, headers={"cookie": cookie})
    assert "You are the operator" in account.text
    out = ask("POST", "/logout", at=closed, headers={"cookie": cookie})
    assert (out.status_code, out.headers["location"]) == (303, "/")
    assert out.headers["set-cookie"].startswith(f'{cookie.partition("=")[0]}="";')
    assert ask("GET", "/account", at=closed, headers={"cookie": cookie}).headers["location"].startswith("/login")


def test_names_in_right_to_left_scripts_leave_the_text_beside_them_in_order(new_world, get_new_page):
    """Else a number or a word after such a name is shown before it."""
    new_world.bob = new_world.person("שרה")
    made = new_world.bring("sign", new_world.order(description="ארכיון"))
    isolated = f"\u2068{new_world.manager.phonebook.get(new_world.bob.tid).name}\u2069"
    assert f"Waits for 2 of {isolated}, carol.3bot, dave.3bot to sign" in get_new_page(f"/reservations/{made.id}")
    assert f"{isolated} is asked to agree" in get_new_page("/now")
    assert f"Hello {isolated}, carol.3bot" in get_new_page(f"/remind?reservation={made.id}")
    for path in ("/people", f"/reservations/{made.id}"):
        assert "<bdi>" in get_new_page(path).response.text
    found = get_new_page("/search", params={"q": isolated}, follow_redirects=True)
    assert found.response.url.path == f"/people/{new_world.bob.tid}"
