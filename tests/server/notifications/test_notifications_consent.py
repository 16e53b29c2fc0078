"""Only addresses that agreed get messages, and nobody can flood one that did not."""

import json
import re

import msgspec
import pytest
from support.notifying import GRID, NotifiedWorld, check
from support.receivers import serving_hooks, serving_mail
from support.world import OPERATOR, STRANGER, user

from workloadmanager.signing import sign_user

DAY = 86400
CONFIRM = "Confirm your address for North"


@pytest.fixture
def grid():
    """A grid of this test alone."""
    with NotifiedWorld() as grid:
        yield grid


@pytest.fixture
def mail():
    """A mail server, which has no mail at the end that the test has not read."""
    with serving_mail() as server:
        yield server
        assert server.is_empty()


@pytest.fixture
def notifier(grid, mail):
    """What the server has to send mail."""
    return grid.notifier(mail=mail.url)


def choose(grid, person, address="bob@example.org", **more):
    """Let a user who is logged in choose an address."""
    return grid.subscribe(person, address=address, caller=user(person), **more)


def link_in(text):
    """The arguments in the link of a message."""
    tid, token = re.search(rf"^{GRID}/notifications/confirm\?tid=(\d+)&token=(\w+)$", text, re.MULTILINE).groups()
    return {"tid": int(tid), "token": token}


def edit_email(grid, person, email):
    """Let a user sign a new email address."""
    text, counter = json.dumps({"email": email}), grid.call("users_counter", tid=person.tid).counter + 1
    signature = sign_user(person.key, text, tid=person.tid, counter=counter, purpose="edit")
    grid.call("users_edit", caller=STRANGER, tid=person.tid, json=text, counter=counter, signature=signature)


def all_of(mail):
    """The mails that have arrived."""
    return list(iter(lambda: None if mail.is_empty() else mail.next(), None))


def test_messages_begin_when_anybody_follows_the_link_in_the_first_one(grid, mail, notifier):
    assert (choose(grid, grid.bob).unconfirmed, (order := grid.bring("sign")).id) == (True, 1)
    check(notifier)
    check(grid.notifier(mail=mail.url))
    ((recipients, subject, text),) = all_of(mail)
    assert (recipients, subject) == (["bob@example.org"], CONFIRM)
    found = grid.call("users_get_notifications", tid=grid.bob.tid)
    assert (found.unconfirmed, found.asked) == (True, grid.clock.now)
    assert link_in(text)["token"] not in repr(found)
    for _ in range(2):
        assert grid.call("users_confirm_notifications", caller=STRANGER, **link_in(text)).address == "bob@example.org"
    check(notifier)
    assert mail.next()[1].startswith(f"Order {order.id}: Agree")
    assert not choose(grid, grid.bob, "Bob@example.org", about=["ends"]).unconfirmed


def test_a_link_confirms_only_its_own_address_and_user(grid, mail, notifier):
    choose(grid, grid.bob)
    check(notifier)
    link = link_in(mail.next()[2])
    grid.call("users_confirm_notifications", **link)
    assert choose(grid, grid.mallory).unconfirmed
    assert choose(grid, grid.bob, "bystander@example.org").unconfirmed
    others = [
        {"tid": grid.mallory.tid},
        {"tid": 77},
        {"tid": -1},
        {"token": "é"},
        {"tid": grid.carol.tid, "token": " "},
    ]
    for changes in ({}, *others):
        assert grid.refused("users_confirm_notifications", caller=STRANGER, **link | changes).kind == "permission"


def test_an_address_gets_three_requests_and_then_one_a_week_whoever_asks(grid, mail):
    """However it is spelled, and also after a restart."""
    grid.notifier(mail=mail.url)
    for number, name in enumerate(["by.stander", "ByStander", "bystander+1", "b.y.stander+2", "bystander-x"] * 2):
        choose(grid, grid.person(f"newcomer {number}"), f"{name}@Example.org")
        check(grid.notifier(mail=mail.url))
    assert len(all_of(mail)) == 3
    for days, mails in ((6, 0), (1, 1)):
        grid.clock.now += days * DAY
        check(grid.notifier(mail=mail.url))
        assert len(all_of(mail)) == mails


def test_other_services_ask_first_too(grid):
    with serving_hooks() as hooks:
        notifier = grid.notifier(sms=hooks.url)
        for number, address in enumerate(["+41 79 123 45 67", "41791234567", "0041791234567", "+41791234567"]):
            choose(grid, grid.person(f"newcomer {number}"), address, service="sms")
        check(notifier)
        assert (hooks.messages.qsize(), hooks.messages.get()) == (3, ("/to/+41791234567", CONFIRM))


def test_a_lost_link_is_sent_again_on_request_and_a_failure_uses_nothing_up(grid, mail, notifier):
    choose(grid, grid.bob)
    mail.is_away = True
    for _ in range(4):
        check(notifier)
        grid.clock.now += 3600
    mail.is_away = False
    for seconds, mails in ((0, 1), (599, 0), (1, 1)):
        grid.clock.now += seconds
        choose(grid, grid.bob)
        check(notifier)
        assert len(all_of(mail)) == mails


def test_an_address_that_has_not_agreed_hears_only_that_somebody_ended_a_reservation(grid, mail, notifier):
    """Within its limit, with the link, and without words that a user wrote."""
    choose(grid, grid.alice)
    orders = [grid.bring("pay") for _ in range(4)]
    check(notifier)
    link = link_in(mail.next()[2])
    for order in orders:
        grid.answer("decline", order, grid.frank, reason="buy pills")
        check(notifier)
    notified = all_of(mail)
    assert [subject for _, subject, _ in notified] == [f"Order {one.id}: The farmer declined it" for one in orders[:2]]
    assert all(link_in(text) == link and "pills" not in text for _, _, text in notified)
    grid.call("users_confirm_notifications", **link)
    check(notifier)
    assert [subject.partition(":")[0] for _, subject, _ in all_of(mail)] == [f"Order {one.id}" for one in orders[2:]]


def test_what_the_operator_entered_has_agreed(grid, notifier):  # noqa: ARG001 - the service
    """As the address for messages, or in the phonebook; but not what a user signed."""
    assert not grid.subscribe(grid.bob, caller=OPERATOR).unconfirmed
    grid.call("users_edit", caller=OPERATOR, tid=grid.carol.tid, json='{"email": "carol@example.org"}')
    assert not choose(grid, grid.carol, "").unconfirmed
    entry = {"name": "erin", "pubkey": grid.bob.key.public_key, "email": "erin@example.org"}
    erin = type(grid.bob)(grid.call("users_register", caller=OPERATOR, json=json.dumps(entry)).id, grid.bob.key)
    assert not choose(grid, erin, "").unconfirmed
    edit_email(grid, grid.dave, "dave@example.org")
    assert choose(grid, grid.dave, "").unconfirmed


def test_what_an_earlier_version_stored_has_agreed(grid, mail, notifier):
    """And it is not notified of what happened long before."""
    stored = msgspec.msgpack.encode(["mail", "alice@example.org", ["waits", "fails", "ends"]])
    grid.bring("invalid")
    running = grid.bring("deploy")
    grid.clock.now += 1
    grid.manager.store.write(lambda store: store.put_document("user_notification", grid.alice.tid, stored))
    check(notifier)
    grid.report(f"{running.id}-1", grid.north)
    check(notifier)
    assert mail.next()[:2] == (["alice@example.org"], f"Order {running.id}: It runs")


def test_messages_follow_a_new_email_address(grid, mail, notifier):
    """At once if the operator entered it. They end with the address, and stay at one that was another."""
    bob = {"tid": grid.bob.tid}
    grid.call("users_edit", json='{"email": "old@example.org"}', **bob)
    grid.subscribe(grid.bob, address="")
    grid.call("users_edit", json='{"email": "new@example.org"}', **bob)
    grid.bring("sign")
    check(notifier)
    assert mail.next()[0] == ["new@example.org"]
    edit_email(grid, grid.bob, "newer@example.org")
    grid.bring("sign")
    check(notifier)
    assert mail.next()[:2] == (["newer@example.org"], CONFIRM)
    edit_email(grid, grid.bob, "")
    assert grid.call("users_get_notifications", **bob).service == ""
    grid.subscribe(grid.bob, address="other@example.org")
    edit_email(grid, grid.bob, "bob@example.org")
    assert grid.call("users_get_notifications", **bob).address == "other@example.org"


@pytest.mark.parametrize(
    ("typed", "address"),
    [
        ("alice.o'hara@example.org", "alice.o'hara@example.org"),
        (" o\N{RIGHT SINGLE QUOTATION MARK}hara@example.org ", "o'hara@example.org"),
        ("a+b+c@example.org", "a+b+c@example.org"),
    ],
)
def test_mail_reaches_exactly_the_address_that_was_typed(grid, mail, notifier, typed, address):
    assert choose(grid, grid.bob, typed).address == address
    check(notifier)
    assert mail.next()[0] == [address]
