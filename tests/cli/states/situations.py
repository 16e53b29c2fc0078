"""Apps from each source, in each state. Their nodes work only while a command sleeps, which takes no time."""

import json
import shlex
import shutil
import sys
import tarfile
import time
from contextlib import ExitStack, contextmanager
from copy import deepcopy
from io import BytesIO
from pathlib import Path
from tempfile import mkdtemp

import pytest
from support.world import Clock

import workloadmanager
from workloadmanager import apps, drafts
from workloadmanager.schema import to_dict
from workloadmanager.server import Gedis
from workloadmanager.signing import sign

from ..backups.conftest import Grid
from ..conftest import ALICE, FARMER, SECRET, ask_at

DAY = 86_400
CUSTOMER = drafts.Customer(1, ALICE)
FARMERS = {1: ALICE, 4: FARMER}
MAX_SLEEPS = 200
COMPOSE = """\
services:
  web: {image: "nginx:1.27", expose: [80], environment: {PASSWORD: sesame}, volumes: ["files:/data"]}
volumes: {files: }
x-workloadmanager: {publish: [web=choir]}
"""
ORDER = """\
expiration_reservation: +30d
containers:
  - {workload_id: 1, flist: "nginx:1.27", volumes: [{volume_id: "-2", mountpoint: /data}]}
volumes:
  - {workload_id: 2, size: 5 GiB}
"""
REQUIREMENTS = {"nodes": ["north"], "network": "choir"}


def write_with_up(grid, file):
    sources = drafts.Sources(requirements=drafts.Requirements(**REQUIREMENTS))
    app = drafts.AppDefinition(grid.manager, file, "choir.yaml", grid.clock.now, sources, "choir", "")
    app.find(1)
    return app.plan_order(CUSTOMER).dry_run.reservation.json


def write_with_form(grid):
    """The dashboard has no key, so its secrets have no digests."""
    web = drafts.ContainerRequirements(
        image=drafts.image_address("nginx:1.27"),
        secret_environment={"PASSWORD": "sesame"},
        mounts=[(5, "/data")],
        options={"name": "web"},
    )
    requirements = drafts.Requirements(containers=[web], **REQUIREMENTS)
    kept = {}
    draft = drafts.make_draft(grid.manager, 1, requirements, list_deadlines(grid), grid.clock.now, kept=kept)
    fields = {"customer_tid": 1, "data_reservation": {**draft.data, "name": "choir"}}
    return drafts.append_copies(grid.manager.reservation_register(reservation=fields, dry_run=True).json, kept)


def write_with_program(grid):
    """Only the fields of the models: no name, no options, and no keys in its network."""
    node = {"node_id": grid.north.key.node_id}
    container = {
        "flist": "docker://docker.io/library/nginx:1.27",
        "volumes": [{"volume_id": "-2", "mountpoint": "/data"}],
        "network_connection": [{"network_id": "choir", "ipaddress": "10.1.1.10"}],
        "capacity": {"cpu": 1, "memory": 1024},
    }
    resource = {**node, "iprange": "10.1.1.0/24", "wireguard_listen_port": 2000}
    workloads = {
        "containers": [{"workload_id": 1, **node, **container}],
        "volumes": [{"workload_id": 2, **node, "size": 5, "type": "SSD"}],
        "networks": [{"workload_id": 3, "name": "choir", "iprange": "10.1.0.0/16", "network_resources": [resource]}],
    }
    return json.dumps(workloads | list_deadlines(grid))


def write_volume(grid):
    volume = {"workload_id": 1, "node_id": grid.north.key.node_id, "size": 5, "type": "SSD"}
    return json.dumps({"volumes": [volume], "name": "choir", **list_deadlines(grid)})


def list_deadlines(grid):
    return {"expiration_provisioning": grid.clock.now + DAY, "expiration_reservation": grid.clock.now + 30 * DAY}


SOURCES = {
    "compose": lambda grid: write_with_up(grid, drafts.read_compose(COMPOSE, "compose.yaml")),
    "order file": lambda grid: write_with_up(grid, ORDER),
    "form": write_with_form,
    "program": write_with_program,
    "only a volume": write_volume,
}


class Situation:
    """A grid with a backup store, and one app. Most methods are steps that change its state."""

    def __init__(self, grid, source):
        self.grid = grid
        self.manager = grid.manager
        self.source = source
        self.id = 0
        self.sleeps = 0

    def sleep(self, _seconds):
        self.sleeps += 1
        if self.sleeps > MAX_SLEEPS:
            pytest.fail("the command waits for ever")
        for node in self.grid.nodes:
            if node.is_on:
                node.work()

    def type(self, line):
        """Run a command line, in which placeholders stand for the app and for its first workload."""
        self.sleeps = 0
        data = self.manager.reservation_get(reservation_id=self.id).data_reservation
        gwid = f"{self.id}-{(data.containers or data.volumes)[0].workload_id}"
        return self.grid.cli(*shlex.split(line.format(id=self.id, gwid=gwid)))

    def count_events(self):
        ids = [reservation.id for reservation in self.manager.reservation_list().reservations]
        return [len(self.manager.reservation_get(reservation_id=number, history=True).history) for number in ids]

    def describe(self):
        """Return the status of each reservation."""
        reservations = self.manager.reservation_list().reservations
        return [to_dict(self.grid.status(reservation.id)) for reservation in reservations]

    def copy(self, manager, clock):
        """Return a copy for another server and clock. Its nodes need new agents."""
        grid = self.grid
        shared = [grid.cli, grid.round, *(node.key for node in grid.nodes), *(node.agent for node in grid.nodes)]
        replacements = {id(self.manager): manager, id(grid.clock): clock}
        return deepcopy(self, {id(each): each for each in shared} | replacements)

    def settle(self):
        self.sleeps = 0
        for _ in range(3):
            self.sleep(0)

    def register(self):
        fields = {"customer_tid": 1, "json": SOURCES[self.source](self.grid)}
        self.id = self.manager.reservation_register(reservation=fields).id

    def sign(self):
        text = self.manager.reservation_get(reservation_id=self.id).json
        signature = sign(ALICE, "customer", json=text, reservation_id=self.id, tid=1)
        self.manager.sign_customer(reservation_id=self.id, signature=signature)

    def deploy(self):
        self.register()
        self.sign()
        self.pay()

    def pay(self):
        text = self.manager.reservation_get(reservation_id=self.id).json
        for tid in [int(task.who) for task in self.grid.status(self.id).tasks if task.does == "sign_farmer"]:
            signature = sign(FARMERS[tid], "farmer", json=text, reservation_id=self.id, tid=tid)
            self.manager.sign_farmer(reservation_id=self.id, tid=tid, signature=signature)

    def crash(self):
        self.grid.north.down.add(self.id)
        self.settle()
        assert "error" in self.grid.status(self.id).summary

    def back_up(self):
        """Turn backups on without a file, as the dashboard does."""
        now = self.grid.clock.now
        choice = drafts.BackupChoice(drafts.BackupSettings(to="vault"))
        backups, admission = choice.resolve(self.manager, CUSTOMER, "choir", self.id)
        store = drafts.read_present(self.manager, 1, CUSTOMER)
        drafts.admit(self.manager, store, admission.repository, now).sign(self.manager, CUSTOMER)
        present = drafts.read_present(self.manager, self.id, CUSTOMER)
        drafts.set_backups(self.manager, present, backups, now).sign(self.manager, CUSTOMER)
        if self.grid.status(self.id).waiting:
            self.grid.run(f"reservation sign change-paid {self.id}")

    def make_private(self):
        for farm_id in (1, 2, 3):
            self.manager.farms_accept(farm_id=farm_id, add=[CUSTOMER.tid])

    def sell(self):
        """Let both farms for apps belong to somebody who asks for money."""
        for farm_id in (2, 3):
            prices = [{"currency": "EUR", "sru": 1}]
            self.manager.farms_edit(farm_id=farm_id, farmer_tid=4, resource_prices=prices, wallet_addresses=["BE68"])

    def revise(self, image="nginx:1.28", size=5):
        present = drafts.read_present(self.manager, self.id, CUSTOMER)
        containers = dict.fromkeys(present.current.services, drafts.Edit(image=drafts.image_address(image)))
        edits = drafts.Edits(containers, dict.fromkeys(present.current.of("volumes"), size))
        drafts.edit(self.manager, present, edits, self.grid.clock.now).sign(self.manager, CUSTOMER)

    def revise_badly(self):
        self.revise("broken:1")

    def grow(self):
        self.revise(size=8)

    def stop(self):
        self.grid.sign(f"stop {self.id}")

    def expire(self):
        self.grid.clock.now += 31 * DAY

    def move(self, status=0):
        self.grid.sign(f"move {self.id} --node south", status)

    def begin_move(self):
        self.move(status=3)

    def follow(self):
        """From now on, commands name the reservation to which the app has moved."""
        self.id += 1

    def kill_node(self):
        self.grid.north.is_on = False
        self.grid.clock.now += 3600

    def lose_node(self):
        self.grid.run("node remove north --lost")

    def delete(self):
        self.grid.sign(f"down -v {self.id}")


STATES_OF_ALL = {
    "unsigned": "register",
    "unpaid": "sell register sign",
    "never paid": "sell register sign expire",
    "starting": "kill_node deploy",
    "running": "deploy",
    "revision waiting": "sell deploy grow",
    "expired": "deploy expire",
    "node dead": "deploy kill_node",
    "node lost": "deploy kill_node lose_node",
    "being deleted": "deploy kill_node delete",
    "deleted": "deploy delete",
}
STATES = STATES_OF_ALL | {
    "failed": "deploy crash",
    "revised": "deploy revise",
    "reverted": "deploy revise_badly",
    "stopped": "deploy stop",
    "backed up": "deploy back_up revise",
    "backed up and expired": "deploy back_up expire",
    "backed up and lost": "deploy back_up kill_node lose_node",
    "backed up and deleted": "deploy back_up delete",
    "move unpaid": "deploy back_up sell begin_move",
    "replaced": "deploy back_up move",
    "moved": "deploy back_up move follow",
}
"""The steps that lead to each state."""
CASES = [
    (source, state) for source in SOURCES for state in STATES if source != "only a volume" or state in STATES_OF_ALL
]


def inject_time(patch, situation):
    """Let the loaded commands use the grid's clock, and count each of their sleeps as a second."""
    replacements = {"time": situation.grid.clock, "sleep": situation.sleep, "monotonic": lambda: situation.sleeps}
    folders = (f"{apps.__name__}.", "workloadmanager.cli.")
    modules = [module for name, module in sys.modules.items() if name.startswith(folders)]
    for module in modules:
        for name, replacement in replacements.items():
            if vars(module).get(name) is getattr(time, name):
                patch.setattr(module, name, replacement)
    for module in ("_waiting", "operations._uploading"):
        patch.setattr(f"{apps.__name__}.{module}.pause", lambda seconds, _cancel: situation.sleep(seconds))


def make_folder(keys):
    home = Path(mkdtemp(dir=keys.parent))
    folder = home / "choir"
    folder.mkdir()
    (folder / "compose.yaml").write_text(COMPOSE)
    (folder / "choir.yaml").write_text(ORDER)
    (folder / "built.yaml").write_text("services: {web: {build: ., volumes: ['.:/app']}}")
    (folder / "Dockerfile").write_text("FROM nginx\nCOPY . /app\n")
    with tarfile.open(folder / "files.tar", "w") as archive:
        archive.add(folder / "choir.yaml", "file")
    (home / "keys").mkdir(mode=0o700)
    shutil.copy(keys / "alice.key", home / "keys")
    return folder


def enter(patch, situation):
    folder = situation.grid.folder
    patch.chdir(folder)
    patch.setenv("WORKLOADMANAGER_KEYS", str(folder.parent / "keys"))
    patch.setenv("WORKLOADMANAGER_DEBUG", "1")
    patch.setenv("PATH", str(folder))  # so that no restic looks for the repositories
    inject_time(patch, situation)


@contextmanager
def serve(clock):
    """Run a server that commands ask. Yield it, and a `MonkeyPatch` that lasts as long."""
    gedis = Gedis(listen="tcp://127.0.0.1:0", secrets={"operator": SECRET})
    with (
        pytest.MonkeyPatch.context() as patch,
        workloadmanager.start(":memory:", gedis=gedis, packages=None, clock=clock) as manager,
    ):
        ask_at(manager.addresses[0], patch)
        yield manager, patch


@contextmanager
def open_agents(grid):
    with ExitStack() as stack:
        for node in grid.nodes:
            node.agent = stack.enter_context(node.make_agent(grid.folder.parent / node.key.node_id))
        yield


@contextmanager
def open_situation(cli, keys, source, state, *, is_private=False):
    clock = Clock(int(time.time()))
    with serve(clock) as (manager, patch):
        situation = Situation(Grid(manager, cli, make_folder(keys), clock), source)
        enter(patch, situation)
        with open_agents(situation.grid):
            for node in situation.grid.nodes:
                node.agent.run_once()
            if is_private:
                situation.make_private()
            situation.grid.sign("backup store vault --node gate --size 10GiB --for 90d")
            for step in STATES[state].split():
                getattr(situation, step)()
                situation.settle()
            yield situation


class SavedSituation:
    """A copy of the store, the files and the nodes of a situation. It opens sooner than its steps are taken."""

    def __init__(self, situation):
        self._situation = situation.copy(situation.manager, Clock(situation.grid.clock.now))
        situation.manager.store.write(lambda _: None)  # waits for the time of each poll, which is written later
        self._description = situation.describe()
        self._archive = BytesIO()
        situation.manager.store.export(self._archive)
        self._home = situation.grid.folder.parent
        self._files = shutil.copytree(self._home, f"{self._home}.saved")

    @contextmanager
    def open(self):
        shutil.rmtree(self._home)
        shutil.copytree(self._files, self._home)
        clock = Clock(self._situation.grid.clock.now)
        with serve(clock) as (manager, patch):
            manager.store.load(BytesIO(self._archive.getvalue()))
            situation = self._situation.copy(manager, clock)
            enter(patch, situation)
            with open_agents(situation.grid):
                assert situation.describe() == self._description
                yield situation
