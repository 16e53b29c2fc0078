"""Type checkers do not read templates, so each one is rendered here: a name that is gone raises an error."""

import base64
from contextlib import ExitStack
from urllib.parse import quote

import jinja2
import jinja2.meta
import pytest
from support.http_app import SECRET, Server
from support.money import deposit

from .choir import Choir, sign_review
from .conftest import Page

TEMPLATES = jinja2.Environment(loader=jinja2.PackageLoader("workloadmanager.server.dashboard"), autoescape=True)
PHONE = base64.b64encode(bytes([251]) * 32).decode()
ORDER = {"do": "review", "image": "nginx:1.27", "cpu": "1", "memory": "1", "time": "30"}

VISITS = {
    # template: who visits, the path, and the form that is sent
    "account.html": ("alice", "/account", None),
    "action.html": ("operator", "/reservations/1/delete", None),
    "app.html": ("alice", "/reservations/1", None),
    "apps.html": ("alice", "/apps", None),
    "backups.html": ("alice", "/reservations/1/backups", None),
    "backups_setup.html": ("alice", "/reservations/1/backups/setup", None),
    "balance.html": ("frank", "/balances/entries?farmer=5&customer=2", None),
    "balances.html": ("frank", "/balances", None),
    "change.html": ("alice", "/reservations/1/change", None),
    "change_compose.html": ("alice", "/reservations/1/compose", None),
    "change_review.html": ("alice", "/reservations/1/rollback", {"do": "review", "to": "2"}),
    "confirm.html": ("guest", "/notifications/confirm?tid=1&token=0f", None),
    "deposit.html": ("frank", "/farms/1/deposit", None),
    "deposit_sign.html": ("frank", "/farms/1/deposit", {"customer": "1", "amount": "5", "source": "transfer 2"}),
    "device.html": ("alice", "/reservations/1/device", None),
    "device_file.html": ("alice", f"/reservations/1/device?key={quote(PHONE, safe='')}", None),
    "extend.html": ("alice", "/reservations/1/extend", None),
    "farm.html": ("frank", "/farms/1", None),
    "farm_accept.html": ("frank", "/farms/1/accept", None),
    "farm_edit.html": ("frank", "/farms/1/edit", None),
    "farm_refuse.html": ("frank", "/farms/1/refuse", None),
    "front.html": ("guest", "/", None),
    "health.html": ("operator", "/health-checks", None),
    "invite.html": ("operator", "/people/invite", None),
    "login.html": ("guest", "/login", None),
    "machine_approve.html": ("frank", "/nodes/node-1/approve", None),
    "machine_remove.html": ("frank", "/nodes/node-1/remove", None),
    "machine_retire.html": ("frank", "/nodes/node-1/retire", None),
    "node.html": ("frank", "/nodes/node-1", None),
    "nodes.html": ("operator", "/nodes", None),
    "notify.html": ("alice", "/notifications", None),
    "now.html": ("operator", "/now", None),
    "offer.html": ("alice", "/offer", None),
    "order_compose.html": ("alice", "/order?compose", None),
    "order_image.html": ("alice", "/order", None),
    "people.html": ("operator", "/people", None),
    "person.html": ("operator", "/people/1", None),
    "prepaid.html": ("frank", "/farms/1/prepaid", None),
    "refused.html": ("alice", "/reservations/99", None),
    "remind.html": ("operator", "/remind?person=5", None),
    "reservations.html": ("operator", "/reservations", None),
    "renew.html": ("alice", "/reservations/1/renew", None),
    "review.html": ("alice", "/order", ORDER),
    "rollback.html": ("alice", "/reservations/1/rollback", None),
    "search.html": ("operator", "/search?q=nobody", None),
    "sign.html": ("frank", "/reservations/2/sign?purpose=farmer&as=5", None),
    "suspension.html": ("frank", "/reservations/1/suspend", None),
    "transfer.html": ("alice", "/farms/1/pay?amount=5", None),
}


@pytest.fixture(scope="module")
def visit(world):
    """Visits a grid where app 1 runs in its third version, app 2 waits for its payment, and a node for approval."""
    secrets = {"operator": SECRET, "alice": "alice-0123456789-abcdef", "frank": "frank-0123456789-abcdef"}
    roles = {"operator": "operator", "alice": f"user:{world.alice.tid}", "frank": f"user:{world.frank.tid}"}
    server = Server(world, secrets={role: secrets[name] for name, role in roles.items()})

    def send(who, path, form):
        headers = {"accept": "text/html"}
        if who != "guest":
            headers["authorization"] = f"Bearer {secrets[who]}"
        return Page(server("POST" if form else "GET", path, headers=headers, data=form))

    with ExitStack() as stack:
        stack.callback(server.stop)
        app = Choir(world)
        changes = {
            "device": {"name": "Phone", "public_key": PHONE},
            "change": {f"image-{app.number('web')}": "registry.example/songbook:2.5"},
        }
        for page, form in changes.items():
            sign_review(app, send("alice", f"/reservations/1/{page}", {"do": "review", **form}))
            app.work()
        volume = {"workload_id": 1, "node_id": world.north.node_id, "size": 1, "type": "SSD"}
        world.bring("pay", world.order(volumes=[volume]))
        world.call("nodes_approve", node_id=world.named.node_id, approved=False)
        deposit(world, "5", customer=world.bob)
        world.call("farms_accept", farm_id=1, prepaid=True)
        yield send


@pytest.fixture
def rendered(monkeypatch):
    """The names of the templates that were rendered to their end during the test."""
    names = []
    render = jinja2.Template.render

    def record(template, *arguments, **variables):
        text = render(template, *arguments, **variables)
        names.append(template.name)
        return text

    monkeypatch.setattr(jinja2.Template, "render", record)
    return names


@pytest.mark.parametrize("template", VISITS)
def test_the_template_of_a_page_is_rendered(template, visit, rendered):
    page = visit(*VISITS[template])
    assert rendered == [template], page


def test_every_template_is_one_of_these_pages_or_a_part_of_one():
    reached = set()
    waiting = set(VISITS)
    while waiting:
        name = waiting.pop()
        reached.add(name)
        source, _, _ = TEMPLATES.loader.get_source(TEMPLATES, name)
        waiting |= set(jinja2.meta.find_referenced_templates(TEMPLATES.parse(source))) - reached
    assert reached == set(TEMPLATES.list_templates())
