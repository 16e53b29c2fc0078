"""The pages of an order that is changed: who signs what, what it costs, and what became of it."""

import pytest
from support.http_app import Server
from support.money import DAY, set_prices
from support.revisions import App, container
from support.sites import Website, offer_gateway, site, website

from ..conftest import looking

PAGE = "/reservations/1"
IMAGE = "registry.example/a-team-with-a-long-name/a-project-with-a-long-name/web:2"
PEOPLE = ("alice", "bob", "carol", "frank", "mallory")


@pytest.fixture
def read(new_world):
    """Read a page as one of the people."""
    secrets = {f"user:{getattr(new_world, name).tid}": f"{name}-0123456789-abcdef" for name in PEOPLE}
    server = Server(new_world, secrets=secrets)
    yield lambda path, name="alice", **more: looking(server)(
        path, secret=f"{name}-0123456789-abcdef", follow_redirects=True, **more
    )
    server.stop()


@pytest.fixture
def app(new_world):
    """An app that alice changes alone. 10 GiB cost 1 EUR for 30 days."""
    set_prices(new_world)
    return App(new_world, description="")


@pytest.fixture
def shared(new_world):
    """The same, but bob and carol have to agree."""
    set_prices(new_world)
    return App(
        new_world, signing_request_provision={"signers": [new_world.bob.tid, new_world.carol.tid], "quorum_min": 2}
    )


def shown(page):
    """The words of a page to sign, without what is folded away."""
    return str(page).partition("The exact text")[0]


def signed(page):
    """The bytes that the browser signs."""
    return next(bytes.fromhex(mark["data-bytes"]) for _, mark in page.elements if mark.get("id") == "sign")


def link(page, part):
    """The first link of a page that has a text in it."""
    return next(each for each in page.links if part in each)


def test_a_co_signer_reads_what_differs_and_signs_that_text_with_its_number(new_world, shared, read):
    mounts = [{"volume_id": "-2", "mountpoint": "/db"}]
    draft = shared.edited(4, flist=f"docker://{IMAGE}", environment={"MODE": "a\u202eb"}, volumes=mounts)
    draft["options"][2] |= {"command": ["rm", "-r", "/db"], "entrypoint": ["env"]}
    shared.change(draft)
    page = read(link(read("/", "bob"), "/sign?"), "bob")
    for fragment in (
        f"Image registry.example/web:1 → {IMAGE}",
        "Entrypoint env added",
        "Command rm -r /db",
        "Mounts volume 1-2 (data) at /db",
        r"Variable MODE=plain → MODE=a\u202eb",
        "alice.3bot has signed You now carol.3bot as co-signer",
    ):
        assert fragment in shown(page)
    assert ("db:1" in shown(page), "deletes data" in page) == (False, False)
    text = shared.history(number=2).revisions[0].json
    assert signed(page) == f"tfgrid.workloads/2 change 1 {new_world.bob.tid} 2\n{text}".encode()
    assert "reservation sign change 1 --revision 2<" in page.response.text


def test_secrets_are_only_named_and_no_change_goes_unmentioned(shared, read):
    def revise(sealed, content):
        draft = shared.edited(4, secret_environment={"TOKEN": sealed * 60})
        draft["options"][2] |= {"files": {"/etc/key": {"content": content}}, "pull": len(content)}
        shared.change(draft)
        return shown(read(f"{PAGE}/sign", "bob"))

    first = revise("ab", "/w==")
    assert ("Sealed variable TOKEN added" in first, "abab" in first) == (True, False)
    for person in (shared.world.bob, shared.world.carol):
        shared.answer("change", person)
    second = revise("cd", "/g==")
    assert ("Sealed variable TOKEN changed" in second, "cdcd" in second) == (True, False)
    assert "File /etc/key (1 byte, mode 644) File It differs in a part that only the exact text has." in second
    assert "its tag is looked up again" in first


def test_a_co_signer_reads_who_gets_into_the_network_and_what_is_taken_away(shared, read):
    draft, key = shared.edited(4, environment={}) | {"description": "Wiki"}, "A" * 43 + "="
    peer = {"public_key": key, "iprange": "10.1.9.0/24", "allowed_iprange": ["10.1.9.0/24"]}
    draft["networks"][0]["network_resources"][0]["peers"] = [peer]
    shared.change(draft)
    page = read(f"{PAGE}/sign", "bob")
    assert f"Device First device added Its key {key}, for 10.1.9.0/24" in page
    assert ("Variable MODE=plain removed" in page, "Description Text order 1 → Wiki" in page) == (True, True)
    for person in (shared.world.bob, shared.world.carol):
        shared.answer("change", person)
    assert "Revision 2 is starting Change the devices" in read(PAGE)


def test_a_co_signer_reads_a_peer_that_is_no_device(shared, read):
    draft, key = shared.draft(), "A" * 43 + "="
    peer = {"public_key": key, "allowed_iprange": ["10.1.9.0/24"], "endpoint": "192.0.2.9:51820"}
    draft["networks"][0]["network_resources"][0]["peers"] = [peer]
    shared.change(draft)
    assert f"connect to 10.1.1.0/24 {key}, for 10.1.9.0/24, at 192.0.2.9:51820 added" in read(f"{PAGE}/sign", "bob")


def test_data_that_a_revision_deletes_comes_first(new_world, shared, read):
    draft = shared.without(2, 3, delete_data=[2])
    draft["containers"].append(container(new_world, 5, "cache:1", entrypoint="serve --all"))
    shared.change(draft)
    page = shown(read(f"{PAGE}/sign", "bob"))
    assert page.index("It deletes data volume 1-2 (data), 10 GiB") < page.index("db is removed")
    assert "service 1-5 is added Image registry.example/cache:1" in page
    assert ("Entrypoint serve --all" in page, "Agree, and delete the data" in page) == (True, True)
    assert "It deletes data: volume 1-2 (data)" in read(PAGE, "bob")


def test_only_parties_see_what_revisions_do(new_world, shared, read):
    shared.change(shared.edited(4, flist=f"docker://{IMAGE}"))
    assert "Revision 2 waits for bob.3bot and carol.3bot to sign Change service web" in read(PAGE, "frank")
    paths = (
        PAGE,
        f"{PAGE}/sign?purpose=change&as={new_world.bob.tid}",
        "/now",
        f"/people/{new_world.bob.tid}",
        "/order?again=1",
    )
    assert [path for path in paths if "web:2" in read(path, "mallory").response.text] == []
    assert "Only participants can sign here" in read(paths[1], "mallory")
    assert "Revisions" not in read(PAGE, "mallory")


def test_everybody_finds_the_tasks_of_a_revision(new_world, shared, read):
    shared.change(shared.edited(2, size=30))
    assert "bob.3bot is asked to agree to a change" in read("/now")
    assert "Agree that alice.3bot changes it app, 2.00 EUR" in read("/", "bob")
    assert f"sign?purpose=change&as={new_world.bob.tid}&revision=2" in read("/remind?reservation=1")
    assert "Pay 2.00" not in read(PAGE)
    for person in (new_world.bob, new_world.carol):
        shared.answer("change", person)
    assert "frank.3bot has to confirm the payment of more resources" in read("/now")
    assert "Did 2.00 EUR from alice.3bot arrive? Look for “order 1 revision 2”" in read("/", "frank")
    assert "Pay 2.00 EUR to frank.3bot" in read("/")
    page = read(PAGE)
    assert "Pay 2.00 EUR to frank.3bot Account first bank . Write “order 1 revision 2”" in page
    assert "bob.3bot agreed to revision 2" in page


def test_a_farmer_reads_the_added_capacity_alone_and_can_decline_it(new_world, app, read):
    app.change(app.edited(2, size=30))
    page = read(link(read("/", "frank"), "/sign?"), "frank")
    assert "Capacity 20 GiB of hard disk added" in page
    assert ("alice.3bot pays you once 2.00 EUR" in page, "until 2027-02-14 08:00 UTC" in page) == (True, True)
    assert "Reference “order 1 revision 2”, account first bank." in page
    assert signed(page).startswith(f"tfgrid.workloads/2 change-paid 1 {new_world.frank.tid} 2\n".encode())
    decline = read(link(page, "purpose=decline"), "frank")
    assert "reservation decline 1 --revision 2<" in decline.response.text
    arguments = {"reservation_id": 1, "tid": new_world.frank.tid, "revision": 2, "reason": "no disks left"}
    new_world.call("sign_decline", signature=new_world.frank.key.sign_bytes(signed(decline)).hex(), **arguments)
    page = read(PAGE)
    assert ("frank.3bot declined revision 2" in page, "declined the extension" in page) == (True, False)
    assert "declined Change volume data: size 10 GiB → 30 GiB The farmer's reason: no disks left" in page


def test_the_link_to_a_replaced_revision_says_so(new_world, shared, read):
    for size in (30, 40):
        shared.change(shared.edited(2, size=size))
    page = read(f"{PAGE}/sign?purpose=change&as={new_world.bob.tid}&revision=2", "bob")
    assert "Revision 2 no longer waits. This page is about revision 3." in page
    late = read(f"{PAGE}/sign?purpose=change-paid&as={new_world.frank.tid}&revision=2", "frank")
    assert "pays you once 2.00 EUR" in late
    assert "too late to count. Return the money to alice.3bot." in late
    shared.answer("change-paid", new_world.frank, number=2)
    assert "has to return 2.00 EUR to alice.3bot It was for “order 1 revision 2”" in read(PAGE)
    assert "frank.3bot confirmed the payment of revision 2" in read(PAGE)


def test_the_reservation_and_its_added_capacity_are_confirmed_apart_if_both_are_on_credit(new_world, read):
    set_prices(new_world)
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    app = App(new_world)
    app.change(app.edited(2, size=30))
    page = read(PAGE, "frank")
    assert "frank.3bot accepted revision 2 by a rule" in page
    order, capacity = (shown(read(each, "frank")) for each in page.links if "/sign?" in each)
    assert ("Price 1.00 EUR" in order, "2.00 EUR" in order) == (True, False)
    assert ("once 2.00 EUR" in capacity, "1.00 EUR" in capacity, "no longer counts as credit" in capacity) == (
        True,
        False,
        True,
    )


def test_free_capacity_does_not_make_a_paid_reservation_look_free(new_world, app, read):
    new_world.call("nodes_set_free_to_use", node_id=new_world.north.node_id, free_to_use=True)
    app.change(app.edited(2, size=30))
    assert "Give this more capacity, for free?" in read(f"{PAGE}/sign", "frank")
    assert "frank.3bot confirmed payment" in read(PAGE)
    assert "1.00 EUR of 1.00 EUR for “order 1”" in read(f"{PAGE}/sign?purpose=delete")


def test_an_extension_and_a_revision_wait_side_by_side(new_world, shared, read):
    shared.change(shared.edited(2, size=30))
    assert "This withdraws revision 2" in read(f"{PAGE}/extend?days=30")
    new_world.answer("extend", shared.reservation, new_world.alice, until=new_world.clock.now + 60 * DAY)
    for person in (new_world.bob, new_world.carol):
        new_world.answer("extend", shared.reservation, person, until=new_world.clock.now + 60 * DAY)
    shared.change(shared.edited(4, entrypoint="serve"))
    page = read(PAGE)
    assert "Revision 3 waits for bob.3bot and carol.3bot to sign" in page
    assert "UTC Waits for frank.3bot to confirm payment." in page
    assert "EUR" not in read("/", "bob")
    assert "Do you agree to this change?" in read(f"{PAGE}/sign", "bob")


def test_a_container_that_went_back_is_shown_with_its_reason(app, read):
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    assert f"{PAGE}?service=1-4#logs" in read(PAGE).links, "the earlier revision still runs"
    app.work(message="it ended with code 1: no such table", reverted=True)
    page = read(PAGE)
    assert "Revision 2 of web, 08:00 : it ended with code 1: no such table Data is not rolled" in page
    assert "alice.3bot has a service that went back it ended with code 1" in read("/now")
    assert "A change of app failed web went back to its earlier revision" in read("/")
    assert "1 part went back" in read("/reservations")
    assert not any("no such table" in read(path, "mallory") for path in (PAGE, "/now"))


def test_all_pages_have_what_the_revision_that_counts_says(app, read):
    draft = app.without(3)
    draft["containers"][0]["flist"] = "docker://registry.example/web:2"
    draft["options"][1] |= {"command": ["serve", "--new"], "attempt": 1}
    app.change(draft)
    page = read(PAGE)
    assert ("app Changing" in page, "web:2 Changing" in page) == (True, True)
    assert ("Not removed yet" in page, any("1-3" in each for each in page.links)) == (True, False)
    for path in (f"{PAGE}/sign?purpose=delete", f"{PAGE}/extend?days=3", "/order?again=1"):
        text = read(path).response.text.partition("The exact text")[0]
        assert [each in text for each in ("web:2", "serve --new", "web:1", "db:1")] == [True, True, False, False], path
    assert signed(read(f"{PAGE}/sign?purpose=delete")).endswith(app.reservation.json.encode())
    app.work()
    page = read(PAGE)
    assert ("app Running" in page, "1-3" in page, "Revision 2 runs Remove service db" in page) == (1, 0, 1)


def test_nothing_waits_in_a_reservation_that_is_deleted(new_world, app, read):
    app.change(app.edited(2, size=30))
    new_world.sign(app.reservation, "delete", new_world.alice)
    for _ in range(2):
        page = read(PAGE)
        assert ("Revision 2 waits" in page, "Pay 2.00 EUR" in page) == (False, False)
        assert "too late" in read(f"{PAGE}/sign?purpose=change-paid&as={new_world.frank.tid}&revision=2", "frank")
        app.work()


def test_the_page_links_to_a_name_and_its_gateways_farmer_reads_the_name_that_she_signs_for(new_world, read):
    offer_gateway(new_world, new_world.south)
    new_world.call("farms_edit", farm_id=2, farmer_tid=new_world.frank.tid)
    app = Website(new_world, site(new_world))
    assert link(read(PAGE), "https://choir") == "https://choir.gw.example"
    app.change(app.publishing(site(new_world), site(new_world, "www.choir.example")))
    asked = shown(read(f"{PAGE}/sign?purpose=change-paid", "frank"))
    assert ("1 public name" in asked, "https://www.choir.example" in asked) == (True, True)
    app.answer("change-paid", new_world.frank)
    assert f"www.choir.example CNAME customer-{new_world.alice.tid}.gw.example" in str(read(PAGE))


def test_co_signers_read_the_names_of_a_reservation_and_those_that_a_revision_changes(new_world, read):
    offer_gateway(new_world, new_world.south)
    signers = {"signers": [new_world.bob.tid, new_world.carol.tid], "quorum_min": 2}
    app = Website(new_world, site(new_world), signing_request_provision=signers)
    app.change(app.publishing(site(new_world, "band")))
    asked = shown(read(f"{PAGE}/sign?purpose=change", "bob"))
    assert "https://band.gw.example: port 80 of service web" in asked
    assert "Public at https://choir.gw.example: port 80 of service web →" in asked
    new_world.register_signed(website(new_world, site(new_world, "jazz"), signing_request_provision=signers))
    assert "https://jazz.gw.example: port 80" in shown(read("/reservations/2/sign?purpose=provision", "bob"))


def test_the_page_lists_the_newest_versions_payments_and_history_and_leads_to_the_rest(new_world, app, read):
    for size in range(11, 37):
        app.change(app.edited(2, size=size))
        app.answer("change-paid", new_world.frank)
    oldest = ("Revision 1 ", "“order 1”", "alice.3bot registered it")
    newest = ("Revision 27 ", "“order 1 revision 27”", "confirmed the payment of revision 27")
    whole = read(f"{PAGE}?all=1")
    assert all(text in whole for text in (*oldest, *newest))
    page = read(PAGE)
    assert all(text in page for text in (*newest, "Show all 27 revisions", "Show all 27 payments"))
    assert not any(text in page for text in oldest)
    assert f"{PAGE}?all=1#history" in page.links
    assert "Show all" not in whole


def test_the_page_asks_for_a_payment_on_credit_that_is_too_old_for_its_list(new_world, app, read):
    new_world.call("farms_accept", farm_id=1, add=[new_world.alice.tid])
    for size in range(11, 39):
        app.change(app.edited(2, size=size))
    assert "Write “order 1 revision 2”" in read(PAGE)
    app.answer("change-paid", new_world.frank, 2)
    assert "Write “order 1 revision 2”" not in read(PAGE)


def test_an_expired_app_offers_no_change_and_leads_to_its_extension(new_world, read):
    app = App(new_world, grace=True)
    new_world.clock.now += 29 * DAY
    app.work()
    assert f"{PAGE}/change" in read(PAGE).links
    assert "Then it stops, and keeps its data for 7 days." in read("/apps")
    for _ in range(2):
        new_world.clock.now += DAY
        app.work()
    page = read(PAGE)
    assert "It has expired, and its data is erased in 6 days" in page
    assert f"{PAGE}/extend" in page.links
    assert f"{PAGE}/change" not in page.links
    assert "has expired" in read("/apps")
    assert "its data is erased 2027-02-21" in read(f"{PAGE}/extend")
    assert "counts from its old end" in read(f"{PAGE}/extend?days=1")
