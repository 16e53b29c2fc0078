"""``ls``, ``ps``, the dashboard and the notifications agree on how an app is doing, and on who can reach it."""

import json
import re
from html import unescape

import pytest
from support.http_app import Server
from support.money import DAY
from support.notifying import NotifiedWorld
from support.revisions import FEATURES, LATE, App, container, offer_change
from support.sites import Website, offer_gateway, site
from support.steps.grace import expire
from support.steps.mailed_revisions import mail, notify, titles
from support.suspensions import suspend

from workloadmanager.server import Gedis

from .conftest import SECRET, ask_at, key_file

__all__ = ["mail", "notify"]

HERS = "alice-0123456789-abcdef"
CRASH = {"runs": {"exits": [{"time": 1_800_000_000, "code": 1}]}}


@pytest.fixture
def grid(keys, monkeypatch):
    """A grid that the commands ask, and whose customer gets mail."""
    with NotifiedWorld({"gedis": Gedis(listen="tcp://127.0.0.1:0", secrets={"operator": SECRET})}) as world:
        ask_at(world.manager.addresses[0], monkeypatch)
        key_file(keys / "alice.key", world.alice.key)
        yield world


class Screens:
    """All that alice can look at."""

    def __init__(self, grid, cli, notify):
        self._cli = cli
        self._server = Server(grid, secrets={f"user:{grid.alice.tid}": HERS})
        self.read_mail = notify
        grid.subscribe(grid.alice)

    def run(self, *arguments):
        finished = self._cli(*arguments, "--key", "alice")
        assert finished.status == 0, finished.err
        return finished.out + finished.err

    def open(self, path):
        response = self._server("GET", path, headers={"accept": "text/html", "authorization": f"Bearer {HERS}"})
        assert response.status_code == 200
        return response.text

    def read(self, path):
        """The words of a page, without its technical details, which say what was signed."""
        shown, _, _ = self.open(path).partition('id="technical"')
        return " ".join(unescape(re.sub("<[^>]*>", " ", shown)).split())

    def find_pill(self, path, after):
        """The first state on a page that follows some text."""
        _, _, rest = self.open(path).partition(after)
        return re.search(r'class="status.*?</span>([A-Z][a-z ]+)</span>', rest)[1].lower()

    def list_app_states(self, listing="/apps"):
        return {
            "ls": read_cell(self.run("ls", "--all"), "state", "app"),
            "list": self.find_pill(listing, 'id="a1"'),
            "page": self.find_pill("/reservations/1", "<h1>"),
        }

    def list_service_states(self):
        return {
            "ps": read_cell(self.run("ps", "1"), "state", "web"),
            "page": self.find_pill("/reservations/1", 'id="part-1-4"'),
        }


def read_cell(text, column, row):
    head, *lines = text.splitlines()
    start = head.lower().index(column)
    return next(line for line in lines if row in line.split()[:2])[start:].partition("  ")[0]


@pytest.fixture
def screens(grid, cli, notify):
    made = Screens(grid, cli, notify)
    yield made
    made._server.stop()


def change(app):
    app.change(app.edited(4, entrypoint="serve"))


def report_web(app, state="ok", message="", **facts):
    app.world.report("1-4", app.world.north, state, message=message, data_json=json.dumps(facts))


def fail(app):
    report_web(app, "error", "it ended with code 1", **CRASH)


def recover(app):
    report_web(app, "error", "it ended with code 1", phase="recovering", **CRASH)


def restart_node(app):
    report_web(app, "error", "its node is starting it again")


def be_late(app):
    change(app)
    app.work("error", LATE, on_trial=True)


def go_back(app):
    change(app)
    app.work(reverted=True)


def stop(app):
    draft = app.draft()
    for options in draft["options"][1:]:
        options["stopped"] = True
    app.change(draft)
    app.work(stopped=True)


def fall_silent(app):
    app.world.clock.now += DAY


def change_while_silent(app):
    change(app)
    fall_silent(app)


def lose_node(app):
    app.world.call("nodes_remove", node_id=app.world.north.node_id, lost=True)


def let_expire(app):
    expire(app)
    app.work()


def let_suspend(app):
    suspend(app)
    app.work()


def delete(app):
    app.world.sign(app.reservation, "delete", app.world.alice)


@pytest.mark.parametrize(
    ("event", "state", "verb", "news"),
    [
        (App.work, "running", "runs", []),
        (restart_node, "starting", "is starting", []),
        (change, "changing", "is changing", []),
        (be_late, "late", "is late", ["web is late"]),
        (fail, "failed", "has failed", ["web failed"]),
        (recover, "recovering", "is recovering", ["web failed, and is recovering"]),
        (stop, "stopped", "is stopped", []),
        (fall_silent, "offline", "is offline", ["offline"]),
        (change_while_silent, "offline", "is offline", ["offline"]),
        (let_expire, "expired", "has expired", ["It has expired", "Extend it"]),
        (let_suspend, "suspended", "is suspended", ["has suspended it"]),
        (delete, "ended", "is being deleted", []),
        (lose_node, "lost", "has lost a node", ["is lost"]),
    ],
)
def test_all_screens_give_an_app_and_its_service_the_same_state(grid, screens, event, state, verb, news):
    app = App(grid, grace=True)
    assert titles(screens.read_mail()) == ["Order 1 (app): It runs"]
    event(app)
    listing = "/apps?ended=1" if state == "ended" else "/apps"
    assert screens.list_app_states(listing) == dict.fromkeys(("ls", "list", "page"), state)
    assert screens.list_service_states() == dict.fromkeys(("ps", "page"), state)
    assert f"(app) {verb}" in screens.run("ps", "1")
    messages = screens.read_mail()
    assert len(messages) == len(news)
    assert all(words in message for words, message in zip(news, messages, strict=True))


class Unpaid(App):
    def pay(self):
        """Its farmer confirms nothing."""


def test_an_app_that_is_not_paid_waits_everywhere(grid, screens):
    Unpaid(grid)
    assert {*screens.list_app_states().values(), *screens.list_service_states().values()} == {"waiting"}
    assert "Reservation 1 (app) waits for frank.3bot to confirm payment" in screens.run("ps", "1")
    assert not any("It runs" in message for message in screens.read_mail())


def test_an_app_that_was_ordered_as_stopped_is_not_announced_as_running(grid, screens):
    options = [{"workload_id": 3, "name": "db", "stopped": True}, {"workload_id": 4, "name": "web", "stopped": True}]
    app = Unpaid(grid, options=options)
    App.pay(app)
    app.work(stopped=True)
    assert {*screens.list_app_states().values(), *screens.list_service_states().values()} == {"stopped"}
    assert titles(screens.read_mail()) == ["Order 1 (app): It is ready, and stopped"]


def test_after_a_change_that_went_back_the_app_runs_and_each_screen_says_what_happened(grid, screens):
    app = App(grid, grace=True)
    screens.read_mail()
    go_back(app)
    assert set(screens.list_app_states().values()) == {"running"}
    assert screens.list_service_states() == {"ps": "reverted", "page": "running"}
    assert "Went back to its earlier revision" in screens.read("/reservations/1")
    assert "went back" in titles(screens.read_mail())[0]


@pytest.fixture
def split(grid):
    """An app with web on south, and the rest on north."""
    offer_change(grid, grid.south)
    web = container(grid, 4, machine=grid.south, network_connection=[{"network_id": "app", "ipaddress": "10.1.2.14"}])
    app = Website(grid, containers=[container(grid, 3, "db:1"), web])
    assert {workload.status for workload in app.status().workloads} == {"ok"}
    return app


@pytest.mark.usefixtures("split")
def test_an_app_that_has_lost_one_of_its_nodes_is_lost_everywhere(grid, screens):
    grid.call("nodes_remove", node_id=grid.south.node_id, lost=True)
    assert {*screens.list_app_states().values()} == {"lost"}
    assert screens.list_service_states() == {"ps": "lost", "page": "lost"}
    assert any("One of its nodes is lost" in message for message in screens.read_mail())


def test_an_app_whose_time_at_one_farmer_is_over_has_partly_ended_everywhere(grid, screens, split):
    for purpose, person in (("extend", grid.alice), ("extend-paid", grid.frank)):
        grid.answer(purpose, split.reservation, person, until=grid.clock.now + 90 * DAY)
    grid.clock.now += 50 * DAY
    split.work()
    assert set(screens.list_app_states().values()) == {"partly ended"}
    assert screens.list_service_states() == {"ps": "ended", "page": "ended"}


def test_a_name_that_fails_leaves_its_app_running_and_is_offered_nowhere(grid, screens):
    offer_gateway(grid, grid.south)
    app = Website(grid, site(grid))
    url = "https://choir.gw.example"
    assert url in screens.run("ps", "1")
    assert all(f'href="{url}"' in screens.open(path) for path in ("/apps", "/reservations/1"))
    assert f"Public name: {url}" in "".join(screens.read_mail())
    grid.report("1-1", grid.south, "error", message="it has no certificate", data_json='{"urls": []}')
    assert app.status().sites[0].status == "error"
    assert set(screens.list_app_states().values()) == {"running"}
    assert url not in screens.run("ps", "1")
    assert "choir.gw.example does not answer: it has no certificate" in screens.run("ps", "1")
    assert not any(f'href="{url}"' in screens.open(path) for path in ("/apps", "/reservations/1"))


@pytest.fixture
def forge(grid, screens):
    """An app on Alice's own server, which opens a port."""
    grid.call("farms_edit", farm_id=1, farmer_tid=grid.alice.tid)
    grid.call("nodes_add", node={"node_id": grid.north.node_id, "farm_id": 1, "address": "grid.example"})

    class Forge(App):
        def pay(self):
            grid.sign(self.reservation, "farmer", grid.alice)

    app = Forge(grid)
    offer_change(grid, grid.north, [*FEATURES, "ports"])
    assert "Only for your devices" in screens.read("/apps")
    assert "verybody" not in screens.run("ps", "1") + screens.read("/reservations/1")
    draft = app.draft()
    draft["options"][-1]["ports"] = {"222/tcp": 22}
    app.change(draft)
    app.work()
    return app


@pytest.mark.usefixtures("forge")
def test_all_screens_say_that_everybody_reaches_an_open_port(screens):
    assert read_cell(screens.run("ls"), "open ports", "app") == "222"
    assert "Everybody reaches port 22 of web at grid.example:222," in screens.run("ps", "1")
    assert "No public name Open to everybody: port 222" in screens.read("/apps")
    assert "grid.example:222 Open to everybody. It leads to port 22 of web" in screens.read("/reservations/1")
    assert "only for your devices" not in screens.read("/reservations/1").lower()
    assert "Open to everybody: grid.example:222" in "".join(screens.read_mail())


def test_the_port_of_a_service_that_recovers_is_open_everywhere(screens, forge):
    since = forge.history(current=True).revisions[0].since
    report_web(forge, "error", "it ended with code 1", since=since, phase="recovering")
    assert "at grid.example:222, over IPv4 only" in screens.run("ps", "1")
    assert "grid.example:222 Open to everybody. It leads" in screens.read("/reservations/1")


def test_no_screen_says_so_of_a_port_that_another_program_has_taken(screens, forge):
    since = forge.history(current=True).revisions[0].since
    screens.read_mail()
    report_web(forge, since=since, taken_ports=[["222/tcp", "sshd"]])
    assert read_cell(screens.run("ls"), "open ports", "app") == "222 (lost)"
    shown = [screens.run("ps", "1"), screens.read("/apps"), screens.read("/reservations/1"), *screens.read_mail()]
    assert len(shown) == 4
    for text in shown:
        assert "has lost its port 222/tcp, as the program sshd listens there" in text
        assert "verybody" not in text
