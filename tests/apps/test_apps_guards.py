"""One table of guards. A command, a page and a program each meet every one of them."""

from collections.abc import Callable
from dataclasses import dataclass

import pytest
from support.http_app import Server
from support.waiting import until

from workloadmanager import apps
from workloadmanager.errors import Conflict, InputError

from ..cli.backups.conftest import COMPOSE
from ..cli.backups.steps import ROWS, deploy, pass_days, write_postgres_18
from ..cli.conftest import ALICE, TIDS
from ..server.dashboard.conftest import Page

pytestmark = pytest.mark.sweep


def deploy_with_backups(grid):
    deploy(grid, "--backup vault")
    grid.await_snapshot(2)


def move(grid):
    deploy_with_backups(grid)
    grid.sign("move choir --node south")


def begin_move(grid):
    def interrupt(event):
        if isinstance(event, apps.Signed):
            raise KeyboardInterrupt

    deploy_with_backups(grid)
    with pytest.raises(KeyboardInterrupt):
        apps.Client(grid.manager, ALICE).plan_move("choir", node="south").apply(on_event=interrupt)


def expire(grid):
    deploy(grid, "--for 12d")
    pass_days(grid, 13)
    until(lambda: grid.status(2).expired, "the expiry")


def fail_a_change(grid):
    deploy(grid)
    grid.sign("up --image web=broken:1", status=1)


def lose_contact(grid):
    deploy_with_backups(grid)
    grid.switch_off(grid.north)
    pass_days(grid, 1)


def write_a_password_for_a_proxy(grid):
    grid.edit("    expose:", "    labels: {caddy.basic_auth.alice: hash}\n    expose:")


def publish_behind_a_proxy(grid):
    deploy(grid)
    write_a_password_for_a_proxy(grid)
    grid.edit("services:", "x-workloadmanager: {publish: [web]}\nservices:")


def upgrade_to_postgres_18(grid):
    grid.north.loose["db"] = [ROWS]
    deploy_with_backups(grid)
    grid.edit("postgres:15", "postgres:18")
    grid.north.loose["db"] = ["/var/lib/postgresql"]
    grid.sign("up --hide-data db")


def add_a_volume(grid):
    deploy(grid)
    grid.edit("files:/files", "files:/files, more:/more")
    grid.edit("{files: ,", "{files: , more: ,")
    grid.sign("up")


def drop_a_service_with_data(grid):
    grid.north.loose["web"] = ["/uploads"]
    deploy(grid)
    grid.edit("  web:", "  proxy:")


def write_another_project(grid):
    deploy(grid)
    (grid.folder / "compose.yaml").write_text("services: {wiki: {image: 'mediawiki:1'}}")


def write_the_name_of_another_app(grid):
    deploy(grid, "--publish web=choir")
    deploy(grid, "--name band --publish web=band")
    grid.edit("services:", "x-workloadmanager: {publish: ['web:80=band']}\nservices:")


def deploy_beside_the_store(grid):
    grid.sign("up --node gate")


def paste_file(grid):
    return {"file": (grid.folder / "compose.yaml").read_text()}


@dataclass
class Guard:
    """A situation, and how a command, a program and a page try what it forbids."""

    arrange: Callable
    cause: str
    command: str
    program: Callable
    page: str
    form: Callable | None = None
    error: type = Conflict
    on_page: str = ""  # the cause in the words of the dashboard, if they differ
    consents_by_signing: bool = False  # the page names the cause, and lets the customer sign all the same


GUARDS = {
    "a moved app does not start beside its copy": Guard(
        move, "3 replaces 2", "start 2", lambda alice: alice.plan_start(2), "2/services?do=start"
    ),
    "a copy does not start without the last writes": Guard(
        begin_move, "lacks the last writes", "start 3", lambda alice: alice.plan_start(3), "3/services?do=start"
    ),
    "an expired app does not change": Guard(
        expire, "extend it first", "start 2", lambda alice: alice.plan_start(2), "2/services?do=start"
    ),
    "a reverted service is not replaced by a stop": Guard(
        fail_a_change, "runs an earlier version", "stop 2", lambda alice: alice.plan_stop(2), "2/services?do=stop"
    ),
    "a dead node gets no restore": Guard(
        lose_contact,
        "north is offline",
        "restore choir",
        lambda alice: alice.plan_restore("choir"),
        "2/backups",
        lambda grid: {"snapshot": grid.status(2).backup.snapshots[-1].snapshot_id},
        on_page="Its node does not answer",
    ),
    "a new image hides no data": Guard(
        write_postgres_18, "out of sight", "up", apps.Client.plan_up, "2/compose", paste_file, apps.ConsentNeeded
    ),
    "a rollback hides no data": Guard(
        add_a_volume,
        "out of sight",
        "rollback 2 --to 1",
        lambda alice: alice.plan_rollback(2, to=1),
        "2/rollback",
        lambda _: {"to": "1"},
        apps.ConsentNeeded,
        on_page="Sign, and go on without that data",
        consents_by_signing=True,
    ),
    "an earlier image hides no data": Guard(
        upgrade_to_postgres_18,
        "out of sight",
        "rollback 2 --to 1",
        lambda alice: alice.plan_rollback(2, to=1),
        "2/rollback",
        lambda _: {"to": "1"},
        apps.ConsentNeeded,
        on_page="Sign, and go on without that data",
        consents_by_signing=True,
    ),
    "a removed service takes no data with it": Guard(
        drop_a_service_with_data,
        "--delete-data",
        "up --name choir",
        lambda alice: alice.plan_up(name="choir"),
        "2/compose",
        paste_file,
        InputError,
        on_page="that data would be deleted",
    ),
    "another project does not replace an app": Guard(
        write_another_project,
        "another project",
        "up",
        apps.Client.plan_up,
        "2/compose",
        paste_file,
        on_page="it has other services",
    ),
    "an app does not take the visitors of another": Guard(
        write_the_name_of_another_app, "would lose its visitors", "up", apps.Client.plan_up, "2/compose", paste_file
    ),
    "a service is not published without the password of its proxy": Guard(
        publish_behind_a_proxy, "everybody would get in", "up", apps.Client.plan_up, "2/compose", paste_file, InputError
    ),
    "backups do not stay on the node of their app": Guard(
        deploy_beside_the_store,
        "both would be lost together",
        "up --backup vault",
        lambda alice: alice.plan_up(backup="vault"),
        "2/backups/setup",
        lambda _: {"place": "1", "repository": "choir", "password": "1" * 64, "login": "2" * 64},
    ),
}


@pytest.fixture
def open_page(grid):
    """Load a page, or submit its form for review."""
    (grid.folder / "compose.yaml").write_text(COMPOSE.replace(", ./web.conf:/etc/web.conf", ""))  # nobody pastes that
    server = Server(grid)

    def load(path, form=None):
        headers = {"accept": "text/html", "origin": "http://127.0.0.1:8900"}
        if form is None:
            return Page(server("GET", path, headers=headers))
        return Page(server("POST", path, headers=headers, data={"do": "review", **form}))

    yield load
    server.stop()


def can_sign(page):
    return any("data-bytes" in attributes for _, attributes in page.elements)


def list_revisions(grid):
    statuses = grid.manager.reservation_list(status=True).statuses
    return [(status.revision, status.waiting) for status in statuses]


@pytest.mark.parametrize("guard", GUARDS.values(), ids=GUARDS)
def test_a_guard_stops_command_program_and_page(grid, alice, open_page, guard):
    guard.arrange(grid)
    revisions = list_revisions(grid)

    assert guard.cause in grid.sign(guard.command, status=1)

    with pytest.raises(guard.error, match=guard.cause):
        guard.program(alice)

    page = open_page(f"/reservations/{guard.page}", guard.form and guard.form(grid))
    assert (guard.on_page or guard.cause) in page
    assert can_sign(page) == guard.consents_by_signing

    assert list_revisions(grid) == revisions


def test_a_restore_that_brings_an_earlier_image_back_hides_no_data_unasked(grid, alice, open_page):
    upgrade_to_postgres_18(grid)
    snapshot_id = grid.status(2).backup.snapshots[0].snapshot_id
    assert "--hide-data db" in grid.sign(f"restore 2 --at {snapshot_id}", status=1)
    with pytest.raises(apps.ConsentNeeded, match="--hide-data db"):
        alice.plan_restore(2, at=snapshot_id)
    assert "It takes data out of sight" in open_page("/reservations/2/backups", {"snapshot": snapshot_id})
    assert "runs as revision 3" in grid.sign(f"restore 2 --at {snapshot_id} --hide-data db")


def test_a_service_that_is_public_already_is_deployed_with_a_note_on_the_password_of_its_proxy(grid):
    deploy(grid, "--publish web")
    write_a_password_for_a_proxy(grid)
    assert "everybody gets in" in grid.sign("up --publish web")


def test_command_program_and_page_name_the_backups_that_go_with_a_store(grid, alice, open_page):
    deploy_with_backups(grid)
    warning = f"The backups in {grid.status(2).backup.repository} are deleted with this store."
    assert warning in alice.plan_down("vault", volumes=True).warnings
    assert warning in open_page(f"/reservations/1/sign?purpose=delete&as={TIDS['alice']}")
    assert warning in grid.sign("down -v 1")


@pytest.mark.long
def test_command_program_and_page_object_to_extending_a_replaced_app(grid, alice, open_page):
    move(grid)
    assert "3 has replaced" in grid.ask("reservation extend 2 --for 30d", status=1)
    with pytest.raises(apps.ConsentNeeded, match="3 has replaced"):
        alice.plan_extend(2, duration="30d")
    end = grid.status(2).ends + 3600
    assert "3 has replaced" in open_page(f"/reservations/2/sign?purpose=extend&as={TIDS['alice']}&until={end}")


def test_a_page_offers_the_text_that_a_program_would_sign(grid, alice, open_page, monkeypatch):
    monkeypatch.setattr("workloadmanager.apps._context.time", grid.clock)
    deploy(grid)
    page = open_page("/reservations/2/services?do=stop")
    assert alice.plan_stop("choir").text.encode().hex() in page.response.text


def test_the_forms_ask_and_warn_before_they_take_the_visitors_of_another_app(grid, open_page):
    write_the_name_of_another_app(grid)
    warning = "The visitors of band.gw.example leave"
    order = {"compose": "1", "customer": "alice", "name": "third", **paste_file(grid)}
    web = grid.north.apps[2]["web"]["workload_id"]
    change = {f"address-{web}-1": "band", f"port-{web}-1": "80"}
    for path, fields in (("/order", order), ("/reservations/2/change", change)):
        assert "Take band.gw.example over" in open_page(path, fields)
        assert warning in open_page(path, fields | {"take_over": "band.gw.example"})
