"""Programs that use the package get the types of its calls and replies."""

import re
import subprocess
import sys

import pytest

pytestmark = pytest.mark.process

PROGRAM = """
from typing import Any

import workloadmanager
from workloadmanager import apps, drafts, package
from workloadmanager.actors import (
    ReservationGet, ReservationList, ReservationRegister, SetWorkloadResult, SignCustomer, SignDelete, SignFarmer,
    SignProvision, WorkloadDeleted, WorkloadGet, WorkloadsList,
)
from workloadmanager.actors.sign_farmer import SignFarmer as FromItsModule
from workloadmanager.models.manager import Manager
from workloadmanager.models.replies import Status
from workloadmanager.threebot import Event, j

def read_status(manager: Manager) -> Status:
    return manager.reservation_get(reservation_id=1, status=True).status

def pass_plain_data(manager: Manager, present: drafts.RevisionBase, fields: dict[str, Any]) -> dict[str, Any]:
    drafts.seal_for(manager, drafts.Entry(fields, {}), "secret")
    drafts.may_be_sealed(present.current.services[1], "command")
    drafts.complete(manager.registry, {"data_reservation": present.current.data}, 0)
    present.ports_of({"workload_id": 1})
    return present.latest("containers")[1].fields | present.current.devices[0].as_dict()

handle = package.workloadmanager.start(":memory:")
client = workloadmanager.connect("tcp://127.0.0.1:8901")
print(read_status(handle).summary, read_status(client).workloads[0].status)
print(handle.workload_deleted(workload_id="1-1").next_action == "deleted")
print(client.reservations_list(state=["deploy", 4], limit=None).reservations[0].id)
print(client.reservation_register(reservation={"customer_tid": 1}).data_reservation.volumes)
handle.subscribe(lambda event: isinstance(event, Event) and print(event.to_state, workloadmanager.__version__))
print(handle.actors.reservation_get(1).json)
print(handle.actors.workload_manager.reservation_list(state={"pay"}, epoch="+1d"))
print(handle.actors["reservation_get"].ask({}), len(handle.actors))

async def count(manager: Manager) -> int:
    return len((await manager.acall("reservation_list")).reservations)

alice = apps.Client(client, apps.read_key("alice.key"), on_event=print)
print(alice.plan_up("compose.yaml", name="notes", backup="vault").apply().urls)
"""
TYPOS = {
    "SignFarmer.sign_famer": "attr-defined",
    "alice.plan_up('compose.yaml', bakup='vault')": "call-arg",
    "alice.plan_up('compose.yaml', name=1)": "arg-type",
    "handle.subscribe(lambda event: event.to_state)": "union-attr",
    "j.threebot.package.workloadmanager.start().reservation_lsit()": "attr-defined",
    "handle.reservation_gte(reservation_id=1)": "attr-defined",
    "handle.actors.reservation_gte(1)": "attr-defined",
    "client.node_find()": "attr-defined",
    "client.nodes_find(farm=1)": "call-arg",
    "handle.sign_farmer(reservation_id=1, tid=2)": "call-arg",
    "handle.workload_get(gwid=1)": "arg-type",
    "client.nodes_find().nodes[0].free.memroy": "attr-defined",
    "handle.reservation_get(reservation_id=1).status": "attr-defined",
    "client.directory.get_node('a').farm": "attr-defined",
}
"""Wrong lines, each with the code of mypy's error."""


def test_mypy_accepts_a_correct_program_and_finds_each_typo(repository, tmp_path):
    lines = [*PROGRAM.splitlines(), *TYPOS]
    program = tmp_path / "program.py"
    program.write_text("\n".join(lines), encoding="utf-8")
    options = ["--config-file", repository / "setup.cfg", "--cache-dir", repository / ".mypy_cache"]
    command = [sys.executable, "-m", "mypy", *options, program.name]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    errors = re.findall(r"(?m)^program\.py:(\d+): error: .*\[([a-z-]+)\]$", done.stdout)
    assert {lines[int(number) - 1]: code for number, code in errors} == TYPOS, done.stdout + done.stderr
