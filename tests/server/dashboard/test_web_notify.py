"""The page on which users choose what they are notified of, and where."""

import pytest

from workloadmanager.directory._preferences import PREFERENCES

MALLORY = "mallory-0123456789-abcdef"


@pytest.fixture(scope="module", autouse=True)
def _services(world):
    """The services of the server."""
    context = world.manager._runtime.context
    context.services = {"mail": "mailto://mail.example/?to={address}", "ntfy": "ntfys://ntfy.sh/{address}"}
    yield
    context.services = {}


def test_a_user_chooses_what_to_be_told(ask, get_page):
    """The page of the account leads there; an error is shown beside what was typed."""
    assert "/notifications" in get_page("/account", secret=MALLORY).links
    assert "You get none." in get_page("/notifications", secret=MALLORY)
    headers = {"authorization": f"Bearer {MALLORY}"}
    sent = {"service": "mail", "address": " m@example.org ", "waits": "on", "ends": "on"}
    assert ask("POST", "/notifications", headers=headers, data=sent).headers["location"] == "/notifications"
    page = get_page("/notifications", secret=MALLORY)
    assert "They wait until m@example.org is confirmed." in page
    checked = [element["name"] for _, element in page.elements if "checked" in element]
    assert checked == ["waits", "ends"]
    refused = ask("POST", "/notifications", headers=headers, data={**sent, "address": "<m>,n"})
    assert "must be an address of this service" in refused.text
    assert 'value="&lt;m&gt;,n"' in refused.text
    ask("POST", "/notifications", headers=headers, data={"service": "mail", "address": "m@example.org"})
    assert "You get none." in get_page("/notifications", secret=MALLORY)


def test_others_have_no_messages(get_page):
    assert "/notifications" not in get_page("/account").links
    get_page("/notifications", status=403)


def test_only_the_button_behind_the_link_confirms_an_address_and_it_needs_no_login(world, ask, get_page):
    """Mail scanners follow links."""
    headers, tid = {"authorization": f"Bearer {MALLORY}"}, world.mallory.tid
    ask("POST", "/notifications", headers=headers, data={"service": "mail", "address": "n@example.org", "ends": "on"})
    with world.manager.store.read() as reader:
        link = {"tid": str(tid), "token": PREFERENCES.get(reader, tid).token}
    before, closed = world.content(), "https://10.0.0.1:8443"
    page = get_page("/notifications/confirm", params=link, at=closed)
    assert {mark["name"]: mark["value"] for tag, mark in page.elements if tag == "input"} == link
    for wrong in ({**link, "token": "wrong"}, {**link, "tid": "x"}, {}):
        assert ask("POST", "/notifications/confirm", data=wrong, at=closed).status_code == 400
    assert world.content() == before
    assert "Your address is confirmed" in ask("POST", "/notifications/confirm", data=link, at=closed).text
    assert "You get them by mail, at n@example.org ." in get_page("/notifications", secret=MALLORY)
