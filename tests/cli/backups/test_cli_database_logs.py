"""What plans say and sign about the logs of databases. `test_node_database_files.py` has real nodes."""

import json

from workloadmanager import apps

from ..conftest import ALICE
from .conftest import FEATURES

SHARED = """\
name: choir
services:
  web: {image: "nginx:1.27"}
  notes: {image: "nginx:1.27", volumes: [/srv/app.db:/data/app.db]}
"""
WORKER = '  worker: {image: "nginx:1.27", volumes: [/srv/app.db:/app.db]}\n'


def test_only_the_revision_that_she_agrees_to_may_delete_a_log(choir):
    client = apps.Client(choir.manager, ALICE)
    consent = ["web:/app/app.db-wal"]
    choir.edit("nginx:1.27", "nginx:1.28")
    agreed = client.plan_up("compose.yaml", delete_data=consent)
    assert json.loads(agreed.text)["delete_logs"] == consent
    agreed.apply()
    assert client.plan_up("compose.yaml", delete_data=consent).text == ""
    assert json.loads(client.plan_rollback("choir", delete_data=consent).text)["delete_logs"] == consent
    assert "delete_logs" not in client.plan_rollback("choir").text
    assert "delete_logs" not in client.plan_stop("choir").text


def test_plans_refuse_a_second_writer_of_a_shared_database_and_warn_of_the_log_that_its_last_one_leaves(grid):
    file = grid.folder / "compose.yaml"
    grid.north.offer([*FEATURES, "folders"])
    file.write_text(SHARED)
    grid.sign("up --node north --share /srv")
    file.write_text(SHARED + WORKER)
    assert "notes and worker both write to /data/app.db" in grid.ask("up --dry-run", 1)
    warning = "/srv/app.db lacks its latest rows"
    file.write_text(SHARED.replace("notes:", "renamed:"))
    assert warning not in grid.ask("up --dry-run")
    file.write_text(SHARED.partition("  notes:")[0])
    assert warning in grid.ask("up --dry-run")
    assert warning in str(apps.Client(grid.manager, ALICE).plan_down("choir", volumes=True).warnings)
