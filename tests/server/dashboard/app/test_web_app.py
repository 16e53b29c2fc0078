"""The page of an app: what each of its readers sees, and what she can do there."""

import json

import pytest
from support.money import DAY, set_prices
from support.revisions import App, container, offer_change
from support.sites import Website, offer_gateway, site

from .steps import CRASH, PAGE, PEOPLE, add_device, read, with_ssh

__all__ = ["read"]


@pytest.fixture
def app(new_world):
    """An app that alice changes alone. 10 GiB cost 1 EUR for 30 days."""
    set_prices(new_world)
    return App(new_world, description="")


def unfolded(page):
    """The words of the page, without its technical details."""
    return str(page).partition("Technical details")[0]


def buttons(page):
    """The words of what leads to an act, as they end with three dots."""
    return {word for word in str(page).partition("Keyboard /")[0].split() if word.endswith("…")}


def test_a_running_app_says_what_runs_where_for_how_long_and_for_how_much(new_world, app, read):
    new_world.call("farms_edit", farm_id=1, contact="frank@north.example")
    new_world.clock.now += 10 * DAY
    new_world.polled(new_world.north, app.reservation)
    page = read()
    for fragment in (
        "Apps / app app Running At north farm, until 14 Feb : 20 more days.",
        "db 1 core, 1 GiB registry.example/db:1 Running since 15 Jan",
        "Volumes data /data in db 10 GiB hard disk",
        "Price 1.00 EUR for 30 days Order paid 15 Jan “order 1”, 30 days until 14 Feb 1.00 EUR",
        "Revision 1 runs The order",
        "Deleting erases the volumes. The remaining days are not paid back.",
    ):
        assert fragment in page
    assert "mailto:frank@north.example" in page.links
    protocol = ("deploy", "not needed", "0 of 1", "10.1.1.0/24", "eservation", "container", "node", "ersion")
    assert [each for each in protocol if each in unfolded(page).partition("Apps / ")[2]] == []
    assert "1, revision 1, state deploy" in page
    assert "Price 1.00 EUR for 30 days" in read(path=f"{PAGE}/extend")


@pytest.mark.parametrize(
    ("image", "typed"),
    [
        ("docker.io/library/nginx:1.27", "nginx:1.27"),
        ("docker.io/example/guestbook:1", "example/guestbook:1"),
        ("ghcr.io/library/book:2", "ghcr.io/library/book:2"),
        ("docker.io/ghcr.io/book:2", "docker.io/ghcr.io/book:2"),
    ],
)
def test_an_image_is_shown_as_it_was_typed_and_never_as_another_one(new_world, read, image, typed):
    App(new_world, containers=[container(new_world, 3), container(new_world, 4, flist=f"docker://{image}")])
    assert f"web 1 core, 1 GiB {typed} Running" in read()


@pytest.mark.parametrize(
    ("reader", "expected"),
    [
        (
            "alice",
            {
                "Change…",
                "Update…",
                "Recreate…",
                "Stop…",
                "Backups…",
                "Extend…",
                "Renewals…",
                "again…",
                "Remind…",
            },
        ),
        ("bob", {"Sign…", "Delete…"}),
        ("frank", {"Remind…", "Suspend…"}),
        ("operator", {"Remind…", "Suspend…", "Delete…"}),
        ("guest", {"Backups…", "Extend…", "Renewals…", "Sign…", "Remind…", "again…", "Delete…"}),
        ("mallory", set()),
    ],
)
def test_each_reader_gets_only_her_own_buttons_and_commands(new_world, read, reader, expected):
    app = App(new_world, signing_request_delete={"signers": [new_world.bob.tid], "quorum_min": 1})
    app.change(app.edited(4, entrypoint="serve"))
    page = read(reader)
    assert buttons(page) == expected
    assert ("workloadmanager " in page, "open the log" in page) == (reader in ("alice", "guest"),) * 2
    assert ("web:1" in page.response.text, "MODE" in page.response.text) == (reader != "mallory",) * 2


def test_only_the_farmer_is_offered_to_confirm_a_payment_on_credit(new_world, read):
    set_prices(new_world)
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    App(new_world)
    assert [name for name in (*PEOPLE, "operator") if "Confirm…" in read(name)] == ["frank"]


def test_who_has_to_pay_a_farmer_without_an_account_reads_how_to_reach_her(new_world, read):
    set_prices(new_world)
    new_world.call("farms_edit", farm_id=1, wallet_addresses=[], contact="<b>0470 12</b>")
    new_world.bring("pay", new_world.order(expiration_reservation=new_world.clock.now + 30 * DAY))
    page = read()
    assert "Waiting It will run at north farm." in page
    assert "Pay 1.00 EUR to frank.3bot frank.3bot has named no account: ask where to pay. Write “order 1”" in page
    assert "Contact: <b>0470 12</b>" in page


def test_a_private_app_leads_to_its_port(new_world, read):
    App(new_world)
    new_world.report("1-4", new_world.north, data_json='{"ports": ["8000/tcp"], "http_ports": [8000]}')
    assert "app Running http://10.1.1.14:8000 ↗ only for your devices" in read()
    assert "db at 10.1.1.13 , web at http://10.1.1.14:8000" in read()


def test_a_failed_change_leaves_the_app_running_and_says_why_and_what_to_do(app, read):
    for number in (2, 3):
        app.change(app.edited(4, flist=f"docker://registry.example/web:{number}"))
        assert ("app Changing" in read(), f"Revision {number} is starting" in read()) == (True, True)
        app.work(message=CRASH, reverted=True)
    page = read()
    assert "app Running" in page
    assert (
        "The old one runs on. Revision 3 of web, 08:00 : it ended with code 1 Its last lines: starting error:" in page
    )
    assert "<strong>error: &lt;MAIL_FROM&gt; is not set</strong>" in page.response.text
    assert "web registry.example/web:1 Went back from registry.example/web:3 Running" in page
    assert ("Revision 3 failed" in page, "Revision 1 runs" in page, "Try again" in page) == (True, True, False)
    assert {f"{PAGE}/change", f"{PAGE}/rollback?to=1"} <= set(page.links)
    assert "MAIL_FROM" not in read("mallory").response.text


def test_the_only_service_has_its_log_when_it_failed_and_can_be_corrected(new_world, read):
    App(new_world, containers=[container(new_world, 3)], options=[{"workload_id": 3, "name": "web"}])
    with_ssh(new_world)
    new_world.report("1-3", new_world.north, "error", message=CRASH)
    page = read()
    assert ("app Failed" in page, "web failed it ended with code 1 Its last lines: starting" in page) == (True, True)
    assert {"http://10.1.1.1/1-3/log?lines=100", f"{PAGE}/change", f"{PAGE}/retry?workload=3"} <= set(page.links)
    assert ("workloadmanager logs 1-3 --follow" in page, "workloadmanager exec" in page) == (True, False)


def test_a_shell_is_named_only_where_the_machine_gives_one(new_world, read):
    containers = [container(new_world, 3, interactive=True), container(new_world, 4)]
    App(new_world, containers=containers, signing_request_delete={"signers": [new_world.bob.tid], "quorum_min": 1})
    assert ("workloadmanager logs 1-3 --follow" in read(), "workloadmanager exec" in read()) == (True, False)
    with_ssh(new_world)
    assert "workloadmanager exec 1-3 " in read()
    assert "--key" not in read()
    (other,) = (each for each in read().links if "service=1-4" in each)
    web = read(path=other)
    assert ("workloadmanager logs 1-4" in web, "workloadmanager exec" in web, "It has no shell" in web) == (
        True,
        False,
        True,
    )


def test_a_customer_far_away_gets_no_command_that_works_only_beside_the_server(new_world, read):
    App(new_world)
    with_ssh(new_world)
    page = read(at="https://10.0.0.1:8443")
    assert ("open the log of db" in page, "workloadmanager " in page) == (True, False)


def test_the_page_lists_a_new_device(app, read):
    add_device(app)
    page = read()
    assert "Revision 2 runs Change the devices" in page
    assert [each for each in page.links if "/device?key=J6Fr" in each]


def test_nobody_is_offered_a_change_that_no_machine_takes(new_world, read):
    App(new_world)
    offer_change(new_world, new_world.north, ["options", "networks"])
    assert (f"{PAGE}/change" in read().links, f"{PAGE}/extend" in read().links) == (False, True)


def test_a_web_address_that_does_not_answer_has_its_record_and_is_not_to_be_retried(new_world, read):
    offer_gateway(new_world, new_world.south)
    app = Website(new_world, site(new_world))
    app.change(app.publishing(site(new_world), site(new_world, "www.choir.example")))
    app.answer("change-paid", new_world.grace)
    app.work()
    app.serve("error", "www.choir.example has no DNS record", names=["choir.gw.example"])
    page = read()
    assert "app Running https://choir.gw.example ↗" in page
    assert "www.choir.example does not answer yet www.choir.example has no DNS record" in page
    assert f"www.choir.example CNAME customer-{new_world.alice.tid}.gw.example" in page
    assert ("Try again" in page, "https://www.choir.example" in page.links) == (False, False)


def test_databases_and_clusters_at_several_farms_each_have_their_place(new_world, read):
    new_world.bring("deploy", new_world.every_kind())
    new_world.report("1-4", new_world.south, data_json=json.dumps({"IP": "2001:db8::7", "Port": 9900}))
    page = read()
    assert "Starting [2001:db8::7]:9900 At north farm and south farm" in page
    assert "0-db 1-4 5 GiB Your services reach it at [2001:db8::7]:9900, namespace 1-4 at south farm Running" in page
    assert "Kubernetes machine 1-5 master, size 1 at south farm Starting" in page


def test_an_app_that_has_ended_can_only_be_ordered_again(new_world, app, read):
    new_world.sign(app.reservation, "delete", new_world.alice)
    assert ("app Ended" in read(), "It is being deleted" in read()) == (True, True)
    app.work()
    page = read()
    assert ("Nothing of it is left" in page, "Logs" in page, "for 30 days" in page) == (True, False, False)
    assert buttons(page) == {"again…"}


def test_the_history_counts_no_part_twice(new_world, read):
    App(new_world)
    assert "runs 4 parts" in read()
    new_world.report("1-4", new_world.north, message="again")
    assert ("sent 5 reports" in read(), "5 parts" in read()) == (True, False)
