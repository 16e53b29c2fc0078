"""Who asks: by a secret, by a session, or nobody that is known; and which requests of web pages are refused."""

import pytest
from support.http_app import Server

from workloadmanager.signing import sign_login

from .conftest import SECRET

API = "/api/v2"
SESSION = f"{API}/session"
OPEN, CLOSED = "http://127.0.0.1:8900", "https://grid.example:8443"


def log_in(ask, key, role, at=CLOSED, **headers):
    """Log in with a key, as a program does that knows where it is."""
    challenge = ask("POST", f"{SESSION}/challenge", at=at, json={"role": role}).json()["challenge"]
    signature = sign_login(key, role=role, challenge=challenge, origin=at)
    return ask(
        "POST", SESSION, at=at, json={"role": role, "challenge": challenge, "signature": signature}, headers=headers
    )


def bearer(word):
    """The header that says who asks."""
    return {"authorization": f"Bearer {word}"}


@pytest.mark.parametrize(
    ("at", "headers", "role"),
    [
        (OPEN, {}, "guest"),
        (OPEN, {"x-forwarded-for": "192.0.2.1"}, "stranger"),  # a proxy's clients are anywhere
        (CLOSED, {}, "stranger"),
        (CLOSED, bearer(SECRET), "operator"),
    ],
)
def test_who_did_not_log_in_is_a_guest_on_this_machine_alone(ask, at, headers, role):
    assert ask("GET", SESSION, at=at, headers=headers).json() == {"role": role}


def test_a_signed_challenge_gives_a_token_for_twelve_hours(ask, world):
    role = f"user:{world.alice.tid}"
    session = log_in(ask, world.alice.key, role).json()
    asked = {"at": CLOSED, "headers": bearer(session["token"])}
    assert (session["role"], ask("GET", SESSION, **asked).json()) == (role, {"role": role})
    world.clock.now += 12 * 3600
    assert ask("GET", SESSION, **asked).status_code == 401


def test_a_session_that_is_closed_is_worth_nothing(ask, operator_key):
    asked = {"at": CLOSED, "headers": bearer(log_in(ask, operator_key, "operator").json()["token"])}
    assert ask("DELETE", SESSION, **asked).status_code == 204
    assert ask("GET", SESSION, **asked).status_code == 401


@pytest.mark.parametrize(
    ("at", "name", "is_secure"),
    [(OPEN, "wm-8900", False), (CLOSED, "__Host-wm-8443", True), ("http://10.0.0.1:8443", "", False)],
)
def test_a_browser_gets_the_token_as_a_cookie(ask, operator_key, at, name, *, is_secure):
    """Not where anybody on the way could read it. Servers at other ports of the host have other names for it."""
    reply = log_in(ask, operator_key, "operator", at)
    cookie = reply.headers.get("set-cookie", "")
    assert cookie.startswith(f"{name}={reply.json()['token']};" if name else "")
    assert ("Secure" in cookie, "HttpOnly" in cookie, "SameSite=lax" in cookie) == (
        is_secure,
        bool(name),
        bool(name),
    )
    if name:
        cookies = {"cookie": f"{name}={reply.json()['token']}"}
        assert ask("GET", SESSION, at=at, headers=cookies).json() == {"role": "operator"}


def test_a_link_in_a_mail_opens_a_page_as_the_user(ask, operator_key):
    """A page of another site gets nothing in this way, and changes nothing."""
    cookie = {"cookie": log_in(ask, operator_key, "operator").headers["set-cookie"].partition(";")[0]}
    linked = {**cookie, "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate"}
    assert ask("GET", SESSION, at=CLOSED, headers=linked).json() == {"role": "operator"}
    assert ask("GET", SESSION, at=CLOSED, headers={**linked, "sec-fetch-mode": "cors"}).json() == {"role": "stranger"}
    assert ask("POST", f"{API}/calls/reservation_list", at=CLOSED, json={}, headers=linked).status_code == 403


def test_a_signature_for_another_server_is_refused(ask, operator_key):
    """One that passes on a challenge of this server gets nothing by it, and none by another name."""
    role, evil = {"role": "operator"}, "https://evil.example:8443"
    challenge = ask("POST", f"{SESSION}/challenge", at=CLOSED, json=role).json()["challenge"]
    signature = sign_login(operator_key, role="operator", challenge=challenge, origin=evil)
    answer = {**role, "challenge": challenge, "signature": signature}
    assert ask("POST", SESSION, at=CLOSED, json=answer).status_code == 401
    refused = ask("POST", f"{SESSION}/challenge", at=evil, json=role)
    assert (refused.status_code, "hosts" in refused.json()["detail"]) == (401, True)


def test_wrong_secrets_are_refused_and_then_told_to_wait(world, request):
    ask = Server(world, secrets={"operator": SECRET})  # another one would keep the next tests waiting
    request.addfinalizer(ask.stop)
    asked = {"at": CLOSED, "headers": bearer("wrong-0123456789-abcdefgh")}
    statuses = [ask("GET", SESSION, **asked).status_code for _ in range(7)]
    assert (statuses[0], statuses[-1]) == (401, 429)
    assert ask("GET", SESSION, at=CLOSED, headers=bearer(SECRET)).status_code == 200


def test_a_page_of_another_origin_changes_nothing(ask, world):
    """Whoever opens a page in a browser on this machine is a guest here."""
    body = {"customer_tid": world.alice.tid, "data_reservation": world.order()}
    own = ({}, {"sec-fetch-site": "same-origin", "origin": OPEN}, {"sec-fetch-site": "none"})
    others = [{"sec-fetch-site": site} for site in ("cross-site", "same-site")]
    pages = ("http://evil.example", "http://127.0.0.1:3000", "null", "https://shop.example")
    for headers in (*own, *others, *({"origin": page} for page in pages)):
        status = ask("POST", f"{API}/reservations", json=body, headers=headers).status_code
        assert status == (201 if headers in own else 403), headers


def test_who_logs_in_through_a_proxy_that_hides_the_name_is_told_what_it_has_to_send(ask):
    refused = ask("POST", "/login", data={"secret": SECRET}, headers={"origin": "https://grid.example"})
    assert refused.status_code == 403
    for fragment in ("https://grid.example", OPEN, "Host and X-Forwarded-Proto", "proxies in [web]"):
        assert fragment in refused.json()["detail"]


def test_a_page_that_the_operator_allows_reads_with_a_token_alone(ask):
    page = {"origin": "https://shop.example", "sec-fetch-site": "cross-site"}
    read = ask("GET", f"{API}/reservations", headers={**page, **bearer(SECRET)})
    assert (read.status_code, read.headers["access-control-allow-origin"]) == (200, page["origin"])
    assert ask("GET", f"{API}/reservations", headers=page).status_code == 401
    asked = {"access-control-request-method": "GET", "access-control-request-headers": "authorization"}
    assert ask("OPTIONS", f"{API}/reservations", headers={**page, **asked}).status_code == 200
    other = ask("GET", f"{API}/reservations", headers={**page, "origin": "https://evil.example", **bearer(SECRET)})
    assert "access-control-allow-origin" not in other.headers
