"""The options ``backup`` and ``restore`` are checked, and their signers read what they do."""

import pytest
from support.backups import REPOSITORY, BackedUpApp, add_backups
from support.revisions import App, container

from workloadmanager import rules

RESTORE = {"snapshot": "ab" * 32, "number": 2}
WRONG_URLS = ("/srv/restic", "sftp:host:/x", "rest:ftp://host/x", "rest:https://host:0/x", "s3:host", "s3:host/b?x=1")


@pytest.fixture
def app(new_world):
    return App(new_world)


def list_paths(error):
    return [problem.path.removeprefix("data_reservation.") for problem in error.problems]


@pytest.mark.parametrize(
    ("options", "path"),
    [
        *(({"backup": {"to": url}}, "backup.to") for url in WRONG_URLS),
        *(({"backup": {"to": REPOSITORY, "every": every}}, "backup.every") for every in (59, 7 * 86400 + 1, 2**70)),
        *(({"backup": {"to": REPOSITORY, "max_pause": pause}}, "backup.max_pause") for pause in (0.5, 601)),
        ({"backup": None, "restore": RESTORE}, "restore"),
        ({"restore": RESTORE | {"snapshot": "latest"}}, "restore.snapshot"),
        *(({"restore": RESTORE | {"number": number}}, "restore.number") for number in (0, 3)),
        ({"restore": RESTORE | {"source": "/etc"}}, "restore.source"),
        ({"restore": RESTORE | {"preload": True}}, "restore.preload"),
        ({"stopped": True}, "stopped"),
        ({"depends_on": {"db": "service_started"}}, "depends_on"),
    ],
)
def test_a_wrong_option_is_refused_with_its_path(app, options, path):
    assert list_paths(app.refused(add_backups(app, **options))) == [f"options[3].{path}"]


@pytest.mark.parametrize("url", ["rest:http://[fd00::1]:8000/a/b/", "s3:s3.example/bucket", "s3:http://s3:9000/b/c"])
def test_rest_and_s3_servers_are_accepted(app, url):
    assert url in app.change(add_backups(app, backup={"to": url})).plan[0].text


def test_a_url_with_a_login_is_refused_and_not_quoted(app):
    error = app.refused(add_backups(app, backup={"to": "rest:https://ann:hunter2@vault.example/x"}))
    assert "has a login" in str(error)
    assert "hunter2" not in str(error)


@pytest.mark.parametrize(
    ("mounts", "path"),
    [
        *(([("-2", folder)], "[0].mountpoint") for folder in ("/data", "/volumes", "/volumes/a/b", "/volumes/.")),
        ([("7-2", "/volumes/data")], "[0].volume_id"),
        ([("-2", "/volumes/a"), ("-2", "/volumes/b")], "[1].volume_id"),
    ],
)
def test_it_mounts_only_its_own_volumes_directly_below_one_folder(app, mounts, path):
    draft = add_backups(app)
    draft["containers"][2]["volumes"] = [{"volume_id": volume, "mountpoint": folder} for volume, folder in mounts]
    assert list_paths(app.refused(draft)) == [f"containers[2].volumes{path}"]


def test_there_is_one_backup_container_and_nobody_waits_for_it(new_world, app):
    draft = add_backups(app)
    draft["containers"].append(container(new_world, 6))
    second = {"workload_id": 6, "backup": {"to": REPOSITORY}, "depends_on": {"backup": "service_started"}}
    draft["options"].append(second)
    assert list_paths(app.refused(draft)) == ["options[4].depends_on.backup", "options[4].backup"]


def test_an_order_on_several_nodes_has_no_backups(new_world, app):
    data = {field: add_backups(app)[field] for field in ("networks", "volumes", "containers", "options")}
    data["volumes"].append({"workload_id": 6, "node_id": new_world.south.node_id, "size": 1})
    reservation = {"customer_tid": new_world.alice.tid, "data_reservation": new_world.order(**data)}
    assert list_paths(new_world.refused("reservation_register", reservation=reservation)) == ["options[3].backup"]


def test_a_plan_says_where_backups_go_and_that_a_restore_replaces_the_data(app):
    (step,) = app.change(add_backups(app, restore=RESTORE)).plan
    assert step.text.startswith(
        "add container backup: it REPLACES THE DATA of all volumes with snapshot abababab; "
        f"it sends a copy of all volumes to {REPOSITORY} every 1 h, pausing writes for up to 30 s; "
    )


def test_only_a_new_restore_is_called_one(new_world):
    app = BackedUpApp(new_world)
    steps = [{"restore": RESTORE}, {"attempt": 1}, {"restore": RESTORE | {"number": 5}}, {"restore": None}]
    texts = [app.change(app.with_options(**options)).plan[0].text for options in steps]
    assert ["REPLACES THE DATA" in text for text in texts] == [True, False, True, False]
    assert texts[-1].endswith("which changes no data")
    assert "backups end" in app.change(app.without(5)).plan[0].text


def test_signers_of_an_order_read_both_options():
    options = rules.WorkloadOptions(backup=rules.BackupOptions(REPOSITORY), restore=rules.RestoreRequest(**RESTORE))
    labels = dict(rules.describe_options(options))
    assert labels["restore"].startswith("revision 2 REPLACES THE DATA")
    assert REPOSITORY in labels["backups"]
