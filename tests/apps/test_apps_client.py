"""A program plans and applies the operations on an app, in the server's process or over a connection."""

import re
import time
from inspect import signature

import pytest
from support.money import DAY
from support.waiting import until

from workloadmanager import apps, connect, drafts
from workloadmanager.cli._app import application  # no doorway: the tree is the command line's own
from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied, Unavailable
from workloadmanager.signing import Key

from ..cli.backups.steps import sell_south, write_postgres_18
from ..cli.conftest import ALICE, BOB, TIDS

COMMANDS = {
    "up": apps.Client.plan_up,
    "move": apps.Client.plan_move,
    "restore": apps.Client.plan_restore,
    "rollback": apps.Client.plan_rollback,
    "backup store": apps.Client.plan_backup_store,
}
FOR_THE_TERMINAL = {
    "yes",
    "check",
    "access",
    "file",
    "env_file",  # like the file, it tells move and restore only which app is meant
    *("detach", "wait", "remove_orphans"),  # Compose's names for the default
    "json",
    "store",
    "config",
    "set",
    "keys",
    "connect",
    "role",
    "login",
}


@pytest.fixture(params=["embedded", "connected"])
def wm(request, grid):
    if request.param == "embedded":
        yield grid.manager
        return
    with connect(grid.manager.addresses[0], role="user:alice", key=ALICE) as client:
        yield client


def test_the_program_of_the_manual_deploys_and_moves_an_app_with_all_its_rows(grid, wm, repository, capsys):
    program = re.search(r"(?s)```python\n(.*?)```", (repository / "docs/apps.md").read_text(encoding="utf-8"))[1]
    exec(program, {"wm": wm, "key": ALICE})  # noqa: S102 - our own page
    assert "['https://choir.gw.example']" in capsys.readouterr().out
    assert (grid.north.list_running(2), grid.south.list_running(3)) == ([], ["db", "web"])
    assert grid.has_all_rows(3)


def test_an_app_goes_through_its_whole_life_and_nothing_is_printed_or_written(grid, wm, keys, capsys):
    files = set(keys.parent.rglob("*"))
    alice = apps.Client(wm, ALICE, timeout=20)
    app = alice.plan_up(grid.folder, node="north", backup="vault", cpu={"web": 0.5}).apply()
    snapshot = grid.await_snapshot(app.id)
    assert "[Interface]" in alice.make_access_file(app)

    alice.plan_up(image={"web": "nginx:1.28"}).apply()
    assert "nginx:1.28" in grid.north.apps[2]["web"]["flist"]
    alice.plan_rollback(app).apply()
    assert "nginx:1.28" not in grid.north.apps[2]["web"]["flist"]
    alice.plan_stop(" Choir ", "web").apply()
    assert grid.north.list_running(2) == ["db"]
    alice.plan_start(app.id).apply()
    assert grid.north.list_running(2) == ["db", "web"]
    assert alice.plan_extend(app, duration="10d").apply().status.ends == app.status.ends + 10 * DAY

    assert alice.list_snapshots(app)[0].snapshot.snapshot_id == snapshot.snapshot_id
    restored = alice.plan_restore(app, at=snapshot.snapshot_id).apply()
    assert restored.status.backup.restored == restored.status.revision

    alice.plan_down(app, volumes=True).apply()
    until(lambda: alice.get("choir").reservation.next_action == "deleted", "the deletion")
    assert not alice.plan_down(app, volumes=True).needs_confirmation
    assert alice.plan_backup_delete(app).apply() == app.status.backup.repository
    assert alice.list_snapshots(app) == []
    assert capsys.readouterr() == ("", "")
    assert set(keys.parent.rglob("*")) == files


@pytest.mark.parametrize("words", COMMANDS)
def test_each_flag_of_a_command_is_a_keyword(words):
    command = application()
    for word in words.split():
        command = command.get_command(None, word)
    flags = {flag[2:].replace("-", "_") for option in command.params for flag in option.opts if flag.startswith("--")}
    keywords = {*signature(COMMANDS[words]).parameters, *signature(apps.Client).parameters}
    assert "timeout" in flags
    assert {{"for": "duration", "from": "source"}.get(flag, flag) for flag in flags} - keywords <= FOR_THE_TERMINAL


def test_a_plan_stores_nothing_and_its_text_is_what_gets_signed(grid, alice):
    plan = alice.plan_up(node="north")
    assert len(grid.manager.reservation_list().reservations) == 1
    assert plan.summary.startswith("New reservation choir, on node north")
    assert any("No backups" in warning for warning in plan.warnings)
    assert plan.apply().reservation.json == plan.text
    again = alice.plan_up()
    assert (again.text, again.needs_confirmation, again.apply().status.revision) == ("", False, 1)


def test_a_client_for_dry_runs_changes_nothing(choir):
    careful = apps.Client(choir.manager, ALICE, dry_run=True)
    with pytest.raises(Conflict, match="dry run"):
        careful.plan_down("choir", volumes=True).apply()
    with pytest.raises(Conflict, match="dry run"):
        careful.restart("choir")
    assert careful.get("choir").reservation.next_action == "deploy"


def test_a_plan_that_hides_data_can_be_read_and_needs_her_consent(grid, alice):
    write_postgres_18(grid)
    with pytest.raises(apps.ConsentNeeded, match="--hide-data db") as refusal:
        alice.plan_up()
    assert any("out of sight" in warning for warning in refusal.value.plan.warnings)
    with pytest.raises(Conflict, match="--hide-data db"):
        refusal.value.plan.apply()
    assert alice.plan_up(hide_data="db").apply().status.revision == 2


def test_a_draft_that_hides_data_is_signed_with_a_warning(grid):
    write_postgres_18(grid)
    customer = drafts.Customer(TIDS["alice"], ALICE)
    text = (grid.folder / "compose.yaml").read_text()
    project = drafts.read_compose(text, "compose.yaml", drafts.folder_at(grid.folder))
    change = drafts.AppDefinition(grid.manager, project, "", int(time.time()), drafts.Sources(), "choir", "").revise(
        customer, 2
    )
    with pytest.warns(UserWarning, match="out of sight"):
        change.sign(grid.manager, customer)
    assert grid.status(2).revision == 2


@pytest.mark.long
def test_a_move_that_waits_for_a_farmer_goes_on_with_the_next_plan(choir, alice):
    sell_south(choir)
    plan = alice.plan_move("choir", node="south")
    assert "EUR" in [price.currency for price in plan.prices]
    with pytest.raises(apps.SignaturesNeeded) as waiting:
        plan.apply()
    assert (waiting.value.app.id, waiting.value.signers) == (3, [TIDS["farmer"]])
    choir.run("reservation sign farmer 3 --key farmer")
    assert alice.plan_move("choir", node="south").apply().id == 3
    assert choir.has_all_rows(3)
    with pytest.raises(apps.SignaturesNeeded):
        alice.plan_extend("choir", duration="30d").apply()
    with pytest.raises(apps.ConsentNeeded, match="has replaced"):
        alice.plan_extend(2, duration="30d")


def test_an_exception_at_a_question_stops_the_operation(choir, alice):
    plan = alice.plan_move("choir", node="south")
    alice.plan_up(memory={"web": "384MiB"}).apply()
    events = []

    def refuse(event):
        events.append(event)
        if isinstance(event, apps.Question):
            raise LookupError

    with pytest.raises(LookupError):
        plan.apply(on_event=refuse)
    assert "384 MiB" in events[-2].plan.change.dry_run.plan[0].text
    assert choir.north.list_running(2) == ["db", "web"]


def test_a_plan_is_refused_once_its_app_has_got_another_revision(choir, alice):
    stale = alice.plan_up(image={"web": "nginx:1.28"})
    alice.plan_stop("choir", ["web"]).apply()
    with pytest.raises(Conflict):
        stale.apply()
    assert choir.status(2).revision == 2


@pytest.mark.sweep
def test_a_planned_deletion_is_refused_once_she_has_gone_back_to_that_app(choir, alice):
    moved = alice.plan_move("choir", node="south").apply()
    delete_old = alice.plan_down(2, volumes=True)
    alice.plan_stop(moved).apply()
    alice.plan_start(2).apply()
    with pytest.raises(Conflict, match="nothing is deleted") as refusal:
        delete_old.apply()
    assert choir.north.list_running(2) == ["db", "web"]
    choir.sign(refusal.value.next_step)
    until(lambda: alice.get(2).reservation.next_action == "deleted", "the deletion")


@pytest.mark.sweep
def test_of_two_planned_starts_of_one_app_only_the_first_goes_through(choir, alice):
    moved = alice.plan_move("choir", node="south").apply()
    alice.plan_stop(moved).apply()
    start_old = alice.plan_start(2)
    alice.plan_start(moved).apply()
    with pytest.raises(Conflict, match="3 replaces 2"):
        start_old.apply()
    assert choir.north.list_running(2) == []


@pytest.mark.usefixtures("choir")
def test_a_failure_names_its_service_and_the_message_of_the_node(alice):
    with pytest.raises(apps.WorkloadsFailed) as failed:
        alice.plan_up(image={"web": "broken:1"}).apply()
    (failure,) = failed.value.failures
    assert (failure.label, failure.is_reverted) == ("2/web", True)
    assert "it ended with code 1" in failure.message


def test_after_a_timeout_the_same_plan_waits_again_and_signs_nothing(choir, alice):
    choir.switch_off(choir.north)
    with pytest.raises(Unavailable):
        alice.plan_stop("choir").apply(timeout=0.01)
    choir.north.is_on = True
    assert alice.plan_stop("choir").apply().status.revision == 2


def test_given_variables_replace_those_of_the_process_and_files_are_merged(grid):
    overlay = apps.File("more.yaml", "services: {db: {environment: {SECRET: '${SECRET}'}}}")
    alice = apps.Client(grid.manager, ALICE, variables={"SECRET": "hush"})
    alice.plan_up([grid.folder / "compose.yaml", overlay], node="north").apply()
    assert grid.north.variables(2, "db") == {"PASSWORD": "weak", "SECRET": "hush"}


def test_another_user_plans_nothing_for_her_app(choir):
    bob = apps.Client(choir.manager, BOB)
    for operation in (bob.plan_stop, bob.plan_down, bob.plan_rollback, bob.plan_extend, bob.plan_restore, bob.restart):
        with pytest.raises(PermissionDenied):
            operation(2)
    with pytest.raises(PermissionDenied):
        bob.plan_up(apps.File("disk.yaml", "customer_tid: alice\nvolumes: [{size: 1}]"), name="disk")


def test_a_key_has_to_name_one_user(grid):
    with pytest.raises(NotFound):
        apps.Client(grid.manager, Key.generate())
    grid.manager.phonebook.add(name="twin", public_key=ALICE.public_key)
    with pytest.raises(InputError, match="tid"):
        apps.Client(grid.manager, ALICE)
    assert apps.Client(grid.manager, ALICE, tid=TIDS["alice"]).get("vault").id == 1


def test_a_program_reads_the_key_that_the_command_line_has_made(cli, keys, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "open sesame")
    public_key = cli("key", "new", "dora", "--json").document["public_key"]
    assert apps.read_key(keys / "dora.key", "open sesame").public_key == public_key
    with pytest.raises(PermissionDenied, match="passphrase"):
        apps.read_key(keys / "dora.key")
