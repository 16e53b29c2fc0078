"""The demo as a person sees it, in both of its ways."""

import os
import re
import signal
import subprocess
import sys
import time
from pathlib import Path
from tempfile import TemporaryDirectory

import httpx
import pytest
from support.machines.images import busybox
from support.machines.node_grids import grid as real_grid
from support.machines.node_grids import podman
from support.programs import STRICT_PYTHON
from support.steps.commands import PROGRAM

from workloadmanager import drafts
from workloadmanager.cli.demo._grid import DemoGrid
from workloadmanager.signing import Key, sign

__all__ = ["podman", "real_grid"]

DEMO = [*STRICT_PYTHON, "-m", "workloadmanager", "demo", "--gedis", "--simulate"]
BARE = [*STRICT_PYTHON, "-c", PROGRAM, "demo", "--simulate"]
"""The first thing that a newcomer tries, where only the package itself is installed."""
STEPS = (
    "farmer south  has farm 2",
    "registers reservation 1",
    "signs it: 1 of 1",
    "agrees: 2 of 2",
    "was paid, and signs: 2 of 2",
    "deploys network 1-4, volume 1-1, container 1-2",
    "deploys network 1-4, container 1-3",
    "signs the deletion in the customer's name",
    "reuses co-signer B's signature",
    "reports on a volume of node north",
    "deletes container 1-2, volume 1-1, network 1-4",
    "has 18 steps: create > sign > pay > deploy > delete > deleted",
    "Done: ",
)
CRASH = ("is killed while node south works", "is restarted")


@pytest.fixture
def tmp_path():
    """A folder with a short path: that of a socket has at most about a hundred characters."""
    with TemporaryDirectory() as folder:
        yield Path(folder)


def environment(folder, **more):
    """Return an environment in which temporary files are in a folder."""
    return {**os.environ, "TMPDIR": str(folder), "COLUMNS": "120", **more}


def run(folder, command, **more):
    """Run the demo in a process, and return its status and what it prints."""
    done = subprocess.run(
        command, env=environment(folder, **more), capture_output=True, text=True, timeout=300, check=False
    )
    assert done.stderr == ""
    return done.returncode, done.stdout


class Hours:
    """Time that passes at once; ``wait`` says whether it is over."""

    def __init__(self, events):
        self.left = events

    def wait(self, _):
        """Let a pause pass."""
        self.left -= 1
        return self.left < 0


@pytest.fixture(scope="module")
def grid():
    """The grid of ``demo --web``."""
    made = DemoGrid("127.0.0.1:0")
    with made.manager:
        yield made


@pytest.mark.sweep
def test_the_grid_of_the_dashboard_opens_on_prices_and_runs_what_a_visitor_orders(grid):
    manager, key = grid.manager, Key.generate()
    front = httpx.get(manager.addresses[0], trust_env=False).text
    assert ("Farms and prices" in front, "through <bdi>fjord racks" in front) == (True, True)
    tid = manager.phonebook.add(name="visitor", public_key=key.public_key).id
    disk = {"workload_id": 1, "node_id": manager.nodes_find(ssd=1).nodes[0].node_id, "size": 1, "type": "ssd"}
    ends = dict.fromkeys(("expiration_provisioning", "expiration_reservation"), int(time.time()) + 86400)
    made = manager.reservation_register(
        reservation={"customer_tid": tid, "data_reservation": {"volumes": [disk], **ends}}
    )
    signature = sign(key, "customer", json=made.json, reservation_id=made.id, tid=tid)
    manager.sign_customer(reservation_id=made.id, signature=signature)
    grid.live(Hours(1))
    assert [each.status for each in manager.reservation_get(reservation_id=made.id, status=True).status.workloads] == [
        "ok"
    ]


@pytest.mark.sweep
def test_the_grid_of_the_dashboard_prints_the_logins_of_a_farmer_and_the_operator(grid):
    logins = dict(re.findall(r"^  (Name|Key|Secret): +(\S+)$", grid.describe(), re.MULTILINE))
    farmer = grid.manager.phonebook.get(grid.manager.farms_list().farms[0].threebot_id)
    assert (logins["Name"], Key.from_hex(logins["Key"]).public_key) == (farmer.name, farmer.pubkey)
    headers = {"authorization": f"Bearer {logins['Secret']}"}
    page = httpx.get(f"{grid.manager.addresses[0]}/farms/1/edit", headers=headers, trust_env=False)
    assert page.status_code == 200


@pytest.mark.sweep
def test_the_grid_of_the_dashboard_makes_up_snapshots_and_restores_them(grid):
    manager = grid.manager
    key = Key.generate()
    now = int(time.time())
    customer = drafts.Customer(manager.phonebook.add(name="careful", public_key=key.public_key).id, key)
    project = drafts.read_compose("services: {web: {image: nginx}}", "compose.yaml", None, {})
    app = drafts.AppDefinition(manager, project, "compose.yaml", now, drafts.Sources(), "shop", "shop")
    app.find(customer.tid)
    number = app.plan_order(customer, 86400).sign(manager, customer)

    def settle():
        grid.serve_visitors()
        return drafts.read_present(manager, number, customer)

    backups = drafts.BackupConfig(drafts.Repository("rest:https://vault.example/shop", {"RESTIC_PASSWORD": "secret"}))
    drafts.set_backups(manager, settle(), backups, now).sign(manager, customer)
    drafts.stop_replaced(manager, settle(), now).sign(manager, customer)
    snapshots = settle().reply.status.backup.snapshots
    assert [(snapshot.revision, snapshot.stopped) for snapshot in snapshots] == [(2, False), (3, True)]
    drafts.restore_in_place(manager, settle(), customer, snapshots[0], now).sign(manager, customer)
    assert settle().reply.status.backup.restored == 4


@pytest.mark.sweep
@pytest.mark.long
def test_the_grid_of_the_dashboard_does_not_fill_up_while_it_is_looked_at(grid):
    """Somebody leaves it open; it still shows what moves, and a few who have to act."""
    before = grid.manager.reservations_attention().counts
    grid.live(Hours(60))
    after = grid.manager.reservations_attention().counts
    assert after.deleted > before.deleted + 40
    for state in ("create", "sign", "pay", "deploy", "delete"):
        assert getattr(after, state) <= getattr(before, state) + 10


@pytest.mark.process
@pytest.mark.parametrize(
    ("command", "extra", "encoding"),
    [(BARE, ("+  node south    deploys ",), "ascii"), (DEMO, CRASH, "utf-8")],
    ids=["here, without extras, on a terminal of ASCII only", "over gedis"],
)
def test_the_whole_story_is_told_in_order(tmp_path, command, extra, encoding):
    status, printed = run(tmp_path, command, PYTHONIOENCODING=encoding)
    steps = (*STEPS[:6], *extra, *STEPS[6:])
    indexes = [printed.find(step) for step in steps]
    assert [step for step, index in zip(steps, indexes, strict=True) if index < 0] == []
    assert indexes == sorted(indexes)
    assert status == 0
    assert list(tmp_path.iterdir()) == []


@pytest.mark.process
def test_a_demo_that_fails_says_why(tmp_path):
    """The path of the server's socket would be too long here."""
    deep = tmp_path / ("d" * 100)
    deep.mkdir()
    status, printed = run(deep, DEMO)
    assert "The demo failed: the server did not start: " in printed
    assert status == 1


@pytest.mark.long
@pytest.mark.process
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_whoever_has_seen_enough_leaves_nothing_behind(tmp_path, number):
    """The server ends with the demo, also where the signal reaches the demo alone."""
    with subprocess.Popen(
        DEMO,
        env=environment(tmp_path),
        stdout=subprocess.PIPE,
        text=True,
        preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL),  # what runs in the background may ignore it
    ) as process:
        assert any("registers reservation" in line for line in process.stdout)
        process.send_signal(number)
        process.communicate(timeout=60)
    assert process.returncode == 128 + number
    assert list(tmp_path.iterdir()) == []


@pytest.mark.node
def test_containers_end_with_a_demo_that_is_stopped(real_grid):
    """Those of root really run. Afterwards, the fixture looks for what is left of them."""
    here = real_grid(0)
    here.registry.push("library/busybox:stable", busybox())
    command = [sys.executable, "-m", "workloadmanager.cli", "demo"]
    with here.laptop.start(
        *command, env=environment(here.folder), stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    ) as process:
        assert any("node north    deploys" in line for line in process.stdout)
        process.terminate()
        _, complaint = process.communicate(timeout=60)
    assert (process.returncode, complaint) == (128 + signal.SIGTERM, "")
    assert "conmon" not in here.laptop.run("ps", "-e")
    assert list(here.folder.glob("workloadmanager-demo-*")) == []
