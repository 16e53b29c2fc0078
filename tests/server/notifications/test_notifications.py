"""People are notified of what waits for them, fails or ends soon, by the test's real mail server and web server."""

import ssl
import threading
from functools import partial
from pathlib import Path

import pytest
from support.notifying import GRID, NotifiedWorld, check
from support.receivers import serving_hooks, serving_mail
from support.world import GUEST, OPERATOR, STRANGER, node, user

import workloadmanager
from workloadmanager.directory._preferences import url_for
from workloadmanager.errors import InputError
from workloadmanager.server import Http
from workloadmanager.server.notifying._notifier import Notifier  # private: tests decide when it checks

PAID, AGREE = "Confirm the payment of the customer", "Agree to the order of the customer"


@pytest.mark.process
def test_servers_on_one_database_send_each_message_once(new_database, hooks):
    """Also if all check at the same time."""
    with (
        NotifiedWorld(path=new_database()) as grid,
        workloadmanager.start(grid.path, clock=grid.clock, packages=None) as other,
    ):
        first = grid.notifier(hook=hooks.url)
        context = other._runtime.context
        context.services = {"hook": hooks.url}
        second = Notifier(context, Http(url=GRID, notify=context.services))
        grid.subscribe(grid.bob, "hook", "bob")
        orders = []
        for _ in range(5):
            orders.append(grid.bring("sign"))
            check(first, second)
            check(second, first)
        notified = [hooks.messages.get(timeout=30)[1] for _ in orders]
        assert notified == [f"Order {order.id}: {AGREE}" for order in orders]
        assert hooks.messages.empty()


@pytest.fixture
def grid():
    """A grid of this test alone."""
    with NotifiedWorld() as grid:
        yield grid


@pytest.fixture(scope="module")
def mail_server():
    """The mail server."""
    with serving_mail() as server:
        yield server


@pytest.fixture
def mail(mail_server):
    """The mail server, which has no mail at the end that the test has not read."""
    yield mail_server
    assert mail_server.is_empty()


@pytest.fixture
def hooks():
    """The web server."""
    with serving_hooks() as server:
        yield server


def test_a_farmer_is_told_once_of_a_payment_with_a_link_to_the_page(grid, mail):
    """Another server, as after a restart, knows that it was sent."""
    notifier = grid.notifier(mail=mail.url)
    grid.subscribe(grid.frank, address="frank+grid@example.org")
    order = grid.bring("pay")
    check(notifier)
    recipients, subject, text = mail.next()
    assert (recipients, subject) == (["frank+grid@example.org"], f"Order {order.id}: {PAID}")
    link = f"{GRID}/reservations/{order.id}/sign?purpose=farmer&as={grid.frank.tid}"
    payment = ["Amount: as agreed, to frank.3bot", "Account: the farm names none", f"Reference: order {order.id}"]
    assert text.splitlines() == [subject, "Deadline: 2027-01-15 08:10 UTC", *payment, link]
    check(notifier)
    check(grid.notifier(mail=mail.url))


def test_many_things_come_in_one_message(grid, mail):
    notifier = grid.notifier(mail=mail.url)
    grid.subscribe(grid.bob)
    orders = [grid.bring("sign") for _ in range(60)]
    check(notifier)
    _, subject, text = mail.next()
    assert subject == "60 things wait for you"
    assert [f"/reservations/{order.id}/sign?" in text for order in orders] == [True] * 50 + [False] * 10
    assert text.endswith(f"and 10 more\n{GRID}/")
    few = [grid.bring("sign") for _ in range(3)]
    check(notifier)
    assert [mail.next()[1] for _ in few] == [f"Order {order.id}: {AGREE}" for order in few]


def test_a_customer_is_told_what_fails_and_what_ends_soon(grid, mail):
    """An order that never ran, a workload, and an end; the next failure is notified again."""
    notifier = grid.notifier(mail=mail.url)
    grid.subscribe(grid.alice, about=["fails", "ends"])
    running, unpaid = grid.bring("deploy"), grid.bring("pay")
    check(notifier)  # nothing is wrong so far
    grid.report(f"{running.id}-1", grid.north, "error", message="hunter2 is no password")
    check(notifier)
    assert mail.next()[2].splitlines() == [
        f"Order {running.id}: Look at what failed",
        f"Failed: volume {running.id}-1",
        f"{GRID}/reservations/{running.id}",
    ]
    grid.clock.now += 600
    grid.report(f"{running.id}-1", grid.north)
    check(notifier)
    assert mail.next()[1] == f"Order {unpaid.id}: It was not signed and paid in time"
    check(notifier)
    grid.report(f"{running.id}-1", grid.north, "error")
    grid.clock.now += 2700
    check(notifier)
    notified = {mail.next()[1] for _ in range(2)}
    assert notified == {f"Order {running.id}: Extend it, or copy your data", f"Order {running.id}: Look at what failed"}


def test_a_customer_is_told_of_an_extension_only_if_it_is_declined(grid, mail):
    notifier, running = grid.notifier(mail=mail.url), grid.bring("deploy")
    grid.subscribe(grid.alice, about=["fails"])
    for days, answer in enumerate(("decline", "extend-paid", "decline"), 1):
        until = grid.clock.now + days * 86400
        grid.extend(running, until)
        check(notifier)
        grid.answer(answer, running, grid.frank, until=until)
        check(notifier)
        if answer == "decline":
            assert mail.next()[1] == f"Order {running.id}: The extension was declined"
        assert mail.is_empty()


def test_of_several_servers_one_sends_each_message(grid, hooks):
    """Also while the service is slow; after a crash, another server sends it again."""
    first, second = (grid.notifier(hook=hooks.url) for _ in range(2))
    grid.subscribe(grid.frank, "hook", "frank")
    order = grid.bring("pay")
    hooks.gate.clear()
    first.check()
    message = ("/to/frank", f"Order {order.id}: {PAID}")
    assert hooks.messages.get(timeout=30) == message
    check(second)
    assert hooks.messages.empty()
    grid.clock.now += 300  # as if the first one had crashed
    second.check()
    assert hooks.messages.get(timeout=30) == message
    hooks.gate.set()
    check(first, second)
    others = [grid.bring("pay") for _ in range(5)]
    for _ in others:
        check(first, second)
    notified = sorted(hooks.messages.get(timeout=30)[1] for _ in others)
    assert notified == [f"Order {one.id}: {PAID}" for one in others]
    assert hooks.messages.empty()


def test_a_message_that_is_being_sent_is_finished_before_a_stop(grid, hooks):
    """So it does not come again after a restart."""
    notifier = grid.notifier(hook=hooks.url)
    grid.subscribe(grid.frank, "hook", "frank")
    grid.bring("pay")
    hooks.gate.clear()
    notifier.check()
    hooks.messages.get(timeout=30)
    threading.Timer(0.1, hooks.gate.set).start()
    notifier.on_stop()
    check(grid.notifier(hook=hooks.url))
    grid.clock.now += 300
    check(grid.notifier(hook=hooks.url))
    assert hooks.messages.empty()


def test_a_mail_server_that_is_away_delays_no_other_service(grid, mail, hooks):
    """It gets the message later, and the health of the server has a warning until then."""

    def list_warnings():
        return [found.sentence for found in grid.manager.health().checks if found.name == "notifications"]

    notifier = grid.notifier(mail=mail.url, hook=hooks.url)
    grid.subscribe(grid.bob)
    grid.subscribe(grid.carol, "hook", "@carol")
    mail.is_away = True
    order = grid.bring("sign")
    check(notifier)
    assert hooks.messages.get(timeout=30) == ("/to/@carol", f"Order {order.id}: {AGREE}")
    mail.is_away = False
    check(notifier)
    assert mail.is_empty()  # it has a minute to come back
    (warning,) = list_warnings()
    assert "the service mail did not take" in warning
    grid.clock.now += 60
    check(notifier)
    assert list_warnings() == []
    assert mail.next()[1] == f"Order {order.id}: {AGREE}"


def test_an_address_that_is_corrected_is_tried_at_once(grid, mail):
    notifier, order = grid.notifier(mail=mail.url), grid.bring("sign")
    grid.subscribe(grid.bob, address="bib@example.org")
    mail.is_away = True
    check(notifier)
    mail.is_away = False
    grid.subscribe(grid.bob, address="bob@example.org")
    check(notifier)
    assert mail.next()[:2] == (["bob@example.org"], f"Order {order.id}: {AGREE}")


def test_a_reservation_that_fails_while_messages_wait_is_told_later(grid, mail):
    """Also if it began while the mail server was away."""
    notifier = grid.notifier(mail=mail.url)
    grid.subscribe(grid.alice, about=["fails"])
    running = grid.bring("deploy")
    grid.report(f"{running.id}-1", grid.north, "error")
    mail.is_away = True
    check(notifier)
    declined = grid.bring("pay")
    check(notifier)
    grid.answer("decline", declined, grid.frank)
    mail.is_away = False
    grid.clock.now += 60
    check(notifier)
    assert mail.next()[1] == f"Order {declined.id}: The farmer declined it"
    assert not mail.is_empty()
    assert mail.next()[1] == f"Order {running.id}: Look at what failed"


def test_the_log_has_no_secret_of_an_invalid_url(caplog):
    with pytest.raises(InputError, match="apprise does not take this URL"):
        Http(url=GRID, notify={"telegram": "tgram://hunter2/{address}"})
    assert "hunter2" not in caplog.text


NAMES = ["alice", "@alice", "@alice:matrix.example", "+41791234567", "-1001234"]
NO_NAMES = (
    *(
        "",
        " ",
        "..",
        "../alice",
        "alice/bob",
        "alice,bob",
        "alice;bob",
        "alice bob",
        "alice?to=bob",
        "alice#",
        "alice%2Fbob",
    ),
    *(
        "alice&to=bob",
        "+15551234567+15557654321",
        "home.restart",
        "home.restart@h.example",
        "{address}",
        "alice\n",
        "ålice",
    ),
    "a" * 255,
)
NO_MAILS = (
    *(
        "alice",
        "a@b.example,c@d.example",
        "a@b.example;c@d.example",
        "a@b.example c@d.example",
        "a@b.example&bcc=c@d.example",
    ),
    *(
        "a@b.example/c@d.example",
        "<a@b.example>",
        "A:a@b.example",
        "a@b@c.example",
        "a@b.example\n",
        "a%2Cb@c.example",
        "@b.example",
    ),
)


@pytest.fixture(scope="module")
def shared(mail_server):
    """A grid with services whose URLs no address can change."""
    with NotifiedWorld() as grid:
        grid.notifier(mail=mail_server.url, hook="json://127.0.0.1:1/{address}")
        yield grid


@pytest.mark.parametrize(
    ("service", "address"), [*(("hook", each) for each in NO_NAMES if each), *(("mail", each) for each in NO_MAILS)]
)
def test_an_address_that_could_be_more_than_one_is_refused(shared, service, address):
    """Or another path, or an option of the service."""
    wishes = {"tid": shared.bob.tid, "service": service, "address": address}
    assert shared.refused("users_set_notifications", **wishes).path == "address"


@pytest.mark.parametrize("scheme", ["mailgun", "o365", "postmark", "sendgrid", "sendpulse"])
def test_other_services_for_mail_take_mail_addresses(scheme):
    assert url_for(f"{scheme}://account/{{address}}", "bob@example.org") == f"{scheme}://account/bob%40example.org"


@pytest.mark.filterwarnings("ignore:Session.login_data is deprecated")  # aiosmtpd uses it itself
@pytest.mark.parametrize(("option", "passwords"), [("", []), ("&verify=no", ["mail-word"])])
def test_a_mail_server_whose_certificate_nobody_signed_gets_the_password_only_on_request(grid, option, passwords):
    certificates = Path(__file__).parents[1] / "certificates"
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certificates / "certificate.pem", certificates / "key.pem")
    with serving_mail(tls) as unknown:
        notifier = grid.notifier(mail=unknown.url.replace("mailto://", "mailtos://grid:mail-word@") + option)
        grid.subscribe(grid.bob)
        grid.bring("sign")
        check(notifier)
    assert unknown.passwords == passwords


def test_each_kind_of_address_arrives_as_it_is(grid, mail, hooks):
    notifier = grid.notifier(mail=mail.url, hook=hooks.url)
    people = [grid.person(f"person {number}") for number in range(len(NAMES))]
    for person, address in zip(people, NAMES, strict=True):
        grid.subscribe(person, "hook", address)
    grid.subscribe(grid.dave, "mail", "dave_d+grid@mail.example")
    grid.bring(
        "sign",
        grid.order(signing_request_provision={"signers": [p.tid for p in (*people, grid.dave)], "quorum_min": 1}),
    )
    check(notifier)
    assert sorted(hooks.messages.get(timeout=30)[0] for _ in NAMES) == sorted(f"/to/{name}" for name in NAMES)
    assert mail.next()[0] == ["dave_d+grid@mail.example"]


def test_only_the_user_and_the_operator_see_what_somebody_wants(shared):
    """The address in the phonebook is used if no other is given."""
    bob = {"tid": shared.bob.tid}
    shared.call("users_edit", json='{"email": "bob@example.org"}', **bob)
    shared.call("users_set_notifications", caller=user(shared.bob), service="mail", **bob)
    for caller in (user(shared.bob), OPERATOR):
        found = shared.call("users_get_notifications", caller=caller, **bob)
        assert (found.service, found.address, found.about) == ("mail", "bob@example.org", ["waits", "fails", "ends"])
    for caller in (user(shared.carol), node(shared.north), GUEST, STRANGER):
        for call in ("users_get_notifications", "users_set_notifications"):
            assert shared.refused(call, caller=caller, **bob).kind == "permission"


def test_invalid_requirements_are_refused(shared):
    refused = partial(shared.refused, "users_set_notifications")
    assert refused(tid=shared.bob.tid, service="post").message == 'this server has no service "post"; it has mail, hook'
    assert refused(tid=shared.bob.tid, service="mail", about=["end"]).path == "about"
    assert refused(tid=77, service="mail").path == "tid"


def test_who_stops_the_messages_or_is_removed_is_told_nothing(grid, mail):
    notifier = grid.notifier(mail=mail.url)
    grid.subscribe(grid.bob)
    grid.subscribe(grid.mallory)
    grid.call("users_set_notifications", tid=grid.bob.tid)
    grid.call("users_remove", tid=grid.mallory.tid)
    grid.bring("sign")
    check(notifier)
    assert b"someone@example.org" not in grid.content()


def test_a_steady_stream_ends_in_summaries(grid, hooks):
    notifier = grid.notifier(hook=hooks.url)
    grid.subscribe(grid.bob, "hook", "bob")
    for _ in range(20):
        grid.bring("sign")
        check(notifier)
    assert hooks.messages.qsize() == 10
    for _ in range(10):
        hooks.messages.get()
    grid.clock.now += 360
    check(notifier)
    assert hooks.messages.get(timeout=30) == ("/to/bob", "10 things wait for you")
