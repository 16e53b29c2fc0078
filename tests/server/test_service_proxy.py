"""The server behind a path of another web server."""

import json
import re

import httpx
import pytest

from workloadmanager.errors import InputError
from workloadmanager.server import Gedis, Http

from .reverse_proxy import proxied

SECRET = "0123456789abcdefghij"  # noqa: S105 - of this test
LINK = re.compile(r'(?:href|src|action|hx-get|spec-url)="(/[^"]*)"')


@pytest.fixture(scope="module", params=[True, False], ids=["removes the path", "leaves the path"])
def address(request, host_of_module):
    """Where a proxy serves a grid, below ``/grid``."""
    http = Http(listen="http://127.0.0.1:0", proxies="127.0.0.1", url="https://example.org/grid/")
    manager = host_of_module(gedis=Gedis(listen=(), secrets={"operator": SECRET}, closed=True), http=http)
    with proxied(manager.addresses[0], "/grid", strips=request.param) as address:
        yield address


@pytest.fixture
def visitor(address):
    """A browser that visits it."""
    with httpx.Client(base_url=address) as client:
        yield client


def log_in(visitor):
    """Log in with the form, and return the response."""
    return visitor.post("/login?next=/nodes", data={"secret": SECRET}, headers={"origin": origin(visitor)})


def origin(visitor):
    """The origin of the pages."""
    return str(visitor.base_url.copy_with(path="/")).rstrip("/")


def test_pages_lead_only_to_places_below_the_path(visitor):
    """Their links, forms, scripts and pictures are all there."""
    assert visitor.get("/now").headers["location"] == "/grid/login?next=/now"
    assert 'href="/grid/login"' in visitor.get("/").text
    assert 'data-next="/grid/nodes"' in visitor.get("/login?next=/nodes").text  # after a login with a key
    assert log_in(visitor).headers["location"] == "/grid/nodes"
    paths = set()
    for path in ("/", "/reservations", "/nodes", "/people?x=1", "/account", "/health-checks", "/docs", "/missing"):
        paths.update(LINK.findall(visitor.get(path, headers={"accept": "text/html"}).text))
    assert len(paths) > 10
    for location in sorted(paths - {"/grid/logout"}):
        reply = httpx.get(
            f"{origin(visitor)}{location.partition('#')[0]}", cookies=visitor.cookies, follow_redirects=True
        )
        assert (location, reply.status_code) == (location, 200 if "missing" not in location else 404)


def test_redirects_stay_below_the_path(visitor):
    """Also the one to a path without its last slash."""
    log_in(visitor)
    assert visitor.get("/search?q=").headers["location"] == "/grid/reservations"
    assert visitor.get("/nodes/?farm=1").headers["location"] == "/grid/nodes?farm=1"


def test_a_login_is_for_this_path(visitor):
    """Another grid on the same host has another cookie."""
    log_in(visitor)
    (name,) = visitor.cookies
    assert name.endswith("-grid")
    assert visitor.get("/api/v2/session").json() == {"role": "operator"}
    visitor.post("/logout", headers={"origin": origin(visitor)})
    assert visitor.get("/api/v2/session").json() == {"role": "stranger"}


def add_user(visitor, key, name, *, sender=""):
    """Add a user from a page of the dashboard, or of another site."""
    entry = {"name": name, "email": "", "pubkey": key.public_key, "ipaddr": "", "description": ""}
    return visitor.post(
        "/api/v2/users", json={"json": json.dumps(entry)}, headers={"origin": sender or origin(visitor)}
    )


def test_only_other_sites_cannot_change_anything(visitor, key):
    """The path is no part of an origin."""
    log_in(visitor)
    assert add_user(visitor, key(1), "mallory", sender="https://evil.example").status_code == 403
    assert add_user(visitor, key(1), "ann").status_code == 200


def test_the_api_gives_paths_that_clients_can_follow(visitor, key):
    """In lists, in errors, and in its own description."""
    log_in(visitor)
    for number, name in enumerate(("bob", "eve"), 2):
        add_user(visitor, key(number), name)
    following = visitor.get("/api/v2/users?limit=1").json()["next"]
    assert following.startswith("/grid/api/v2/users?")
    assert visitor.get(f"{origin(visitor)}{following}").json()["items"]
    assert visitor.get("/openapi.json").json()["servers"] == [{"url": "/grid"}]
    assert "/grid/docs lists" in visitor.get("/api/v2/none").json()["detail"]


def test_events_arrive(visitor):
    """While the stream is open."""
    log_in(visitor)
    with visitor.stream("GET", "/api/v2/events") as stream:
        assert next(stream.iter_bytes()).startswith(b":\nid: ")


def test_a_proxy_can_name_the_path_itself(host):
    """Other texts in its header are ignored, as they would stand in pages."""
    manager = host(gedis=Gedis(listen=()), http=Http(listen="http://127.0.0.1:0", proxies="127.0.0.1"))
    for named, below in (("/grid/", True), ("//evil.example", False), ('/grid/"onclick', False)):
        page = httpx.get(f"{manager.addresses[0]}/nodes", headers={"x-forwarded-prefix": named, "accept": "text/html"})
        assert {link.startswith("/grid/") for link in LINK.findall(page.text)} == {below}
        assert "evil" not in page.text


@pytest.mark.parametrize("url", ["grid.example", "https://grid.example//evil.example", 'https://a/"onclick', 7])
def test_only_a_plain_address_is_accepted(url):
    """As its path is part of pages."""
    with pytest.raises(InputError, match="such as") as refusal:
        Http(url=url)
    assert {problem.path for problem in refusal.value.problems} == {"http.url"}
