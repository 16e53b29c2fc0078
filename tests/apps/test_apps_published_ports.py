"""A customer has published a port on which her service does not listen, and corrects that."""

import pytest
from support.revisions import LATE

from workloadmanager.errors import InputError
from workloadmanager.rules import options_in
from workloadmanager.signing import sign_result


def report_lateness(grid, node, app):
    (gwid,) = (workload.workload_id for workload in app.status.workloads if workload.name == "web")
    result = {"state": 0, "message": LATE, "data_json": "{}"}
    result["signature"] = sign_result(node.key, **result)
    grid.manager.set_workload_result(global_workload_id=gwid, result=result)


def list_changed_services(plan):
    return [step.name for step in plan.change.dry_run.plan if step.kind == "container"]


def test_a_late_service_is_started_anew_if_only_its_gateway_would_hear_of_the_right_port(grid, alice):
    app = alice.plan_up(node="north", publish="web:8080").apply()
    assert list_changed_services(alice.plan_up(publish="web:80")) == []
    report_lateness(grid, grid.north, app)
    assert list_changed_services(alice.plan_up(publish="web:80=other")) == []
    alice.plan_up(publish="web:80").apply()
    assert options_in(grid.north.apps[app.id]["web"]).attempt == 1


def test_a_late_service_runs_on_if_its_own_node_is_the_gateway(grid, alice):
    report_lateness(grid, grid.gate, alice.plan_up(node="gate", publish="web:8080").apply())
    assert list_changed_services(alice.plan_up(publish="web:80")) == []


def test_a_name_keeps_its_port_although_the_file_has_that_as_the_side_of_the_host(grid, alice):
    alice.plan_up(node="north", publish="web:8080").apply()
    file = grid.folder / "compose.yaml"
    file.write_text(file.read_text().replace("expose: [80]", "ports: ['8080:80']"))
    assert alice.plan_up(publish="web:8080").change.dry_run is None
    with pytest.raises(InputError, match="as in web:80=other"):
        alice.plan_up(publish="web:8080=other")
