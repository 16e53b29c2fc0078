"""A customer who does ordinary things to an app that writes, and a witness of what the app has acknowledged."""

import json
import re
import subprocess
import sys
import time
from collections import Counter
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from data.her_folder import Volume
from data.server import Neighbour, Operator
from data.tree import Tree
from support.machines.forks import Fork, can_fork
from support.machines.node_faults import Programs
from support.machines.node_grids import application
from support.machines.repositories import LOGIN, RestServer, install_restic, push_restic_images
from support.waiting import until

from workloadmanager import drafts
from workloadmanager.common.words import DAY

ROWS = "/data/rows"
"""The ``VOLUME`` of the writer's image."""
FILES = (f"{ROWS}/records", f"{ROWS}/part/copies")
"""Both get each record. Their names differ, so that a volume at another path cannot pass one off as the other."""
PATIENCE = 300  # seconds for a step, on a busy machine
KEY = ("--key", "./alice.seed")
SIGNED = (*KEY, "--yes")
_WITH_CLOCK = """
import sys, time
real = time.time
time.time = lambda: real() + {ahead}
from workloadmanager.cli import main
sys.exit(main())
"""
"""The command line, on a computer whose clock has gone on with that of the server."""
_SLOW_PODMAN = '[ "${{0##*/}}" = podman ] && [ -e {cold} ] && sleep 21 >&- 2>&- && rm -f {cold}'
"""The first command after a boot takes long. If it is killed, the next one begins anew."""


class Witness:
    """A computer outside the node, to which each writer tells what it does."""

    def __init__(self, grid):
        host = grid.add_host(77)
        self.url = f"http://{host.address}"
        self._log = host.home / "requests"
        with self._log.open("ab") as log:
            host.start("busybox", "httpd", "-f", "-vv", "-p", "80", stderr=log)

    def heard(self, what):
        """The lives that have ``began``, ``ended`` or met a ``second`` writer, or the records that one ``wrote``.

        Of a database, it hears the rows that were ``committed``, and the lives that have found it ``damaged``.
        """
        return re.findall(rf"url:/{what}/([0-9a-f.-]+)\n", self._log.read_text())


class Saved(NamedTuple):
    """What a snapshot has to have, if it begins afterwards."""

    records: set
    rows: set
    tree: set
    folder: Volume | None


class Customer:
    """Alice, with nodes of her own. Each method that begins with ``step_`` is one thing that she does."""

    def __init__(self, grid, random):
        self.grid = grid
        self.share = None  # a `SharedTree` of Alice's nodes, if they have one
        self.database = None  # a `Database`, if Alice's app has one
        self.folder = None  # likewise, `HerFolder`
        self.node = grid.nodes[0]  # where Alice's app is
        self.repositories = RestServer(grid.add_host(9))
        self.has_failed_update = False  # since Alice's last restore
        self.deletion = ("down", "-v", "--delete-data", "all")  # the command that deletes an app
        self.random = random
        self.witness = Witness(grid)
        self.counts = Counter()
        self.tree = Tree(self.run_beside_records)
        self.operator = Operator(grid)
        self._destination = self.repositories.url("alice")
        self._excused = {file: set() for file in FILES}  # the records whose loss Alice has agreed to
        self._cut_off = set()  # the lives that had no time to end
        self._push_images()
        self._take_farm()
        grid.give_laptop_to_alice()
        grid.laptop.environment |= LOGIN

    def _take_farm(self):
        grid = self.grid
        manager = grid.world.manager
        grid.wait_for_offers()
        farm_id = manager.directory.find_farm(grid.farm).id
        manager.farms_edit(farm_id=farm_id, farmer_tid=grid.world.alice.tid)
        if any(node.pool.disk for node in manager.nodes_find().nodes):
            manager.farms_accept(farm_id=farm_id, add=[grid.world.bob.tid])

    def _push_images(self):
        push_restic_images(self.grid.registry)
        script = Path(__file__).with_name("writer.sh").read_text()
        writer = application("sqlite").but(
            {"/writer": script}, Cmd=["/writer"], StopSignal="SIGTERM", Volumes={ROWS: {}}
        )
        for tag in ("1", "2"):
            self.grid.registry.push(f"example/writer:{tag}", writer.but({"/version": tag}))
        crashing = script.replace("left=-1", "left=1") + "exit 3\n"  # it writes before it fails
        self.grid.registry.push("example/writer:broken", writer.but({"/writer": crashing}))

    # What depends on where the app comes from

    def order(self):
        raise NotImplementedError

    def set_backups(self, url):
        """Send the backups to a URL, or turn them off, with the calls of the dashboard."""
        world = self.grid.world
        customer = drafts.Customer(world.alice.tid, world.alice.key)
        choice = drafts.BackupChoice(drafts.BackupSettings(url or "none"), LOGIN)
        reservation_id = self._reservation().id
        backups, _ = choice.resolve(world.manager, customer, "notes", reservation_id)
        present = drafts.read_present(world.manager, reservation_id, customer)
        change = drafts.set_backups(world.manager, present, backups, world.clock.now)
        if change.text:
            change.sign(world.manager, customer)
        if self.get_status().waiting:
            self.type("reservation", "sign", "change-paid", reservation_id, *KEY)
        until(lambda: "pending" not in self.get_status().summary, "the revision", PATIENCE)

    @property
    def has_records_on_volume(self):
        return True

    def put_records_on_volume(self):
        """Try to. A conflict can keep them off it."""

    def deploy_again(self):
        """Run an ordinary ``up`` with another ``MODE``, if Alice has a file."""

    def forget_revisions(self):
        """Take note that the earlier revisions of the app are out of reach."""

    # The first and the last thing that Alice does

    def begin(self):
        self.order()
        self.wait_for_writer()
        self.tree.plant()

    def end(self):
        self._delete(self._reservation())
        self._check_lives(running=0)

    # The steps

    def step_restart(self):
        def restart():
            status, printed = self.run(("restart", self.get_writer().workload_id, *KEY))
            assert not status or "is starting already" in printed, printed  # as in the first seconds after a boot
            return not status

        until(restart, "the restart", PATIENCE)

    def step_stop_and_start(self):
        self.sign("stop", self.app)
        self._check_lives(running=0)
        self.sign("start", self.app)

    def step_down_and_up(self):
        self.take_down()
        self.bring_up()

    def step_down_reboot_and_up(self):
        self.take_down()
        self.step_reboot()
        self.bring_up()

    def step_down_restore_and_up(self):
        if self.back_up_all():
            with self._going_back() as snapshot:
                self.take_down()
                self.sign("restore", self.app, "--at", snapshot)
                self._check_lives(running=0)
                self.bring_up()

    def take_down(self):
        self.type("down", self.app, *SIGNED)
        self._check_lives(running=0)

    def bring_up(self):
        """Start an app that is down. Without a file, there is no `up`."""
        self.sign("start", self.app)

    def step_expire_and_extend(self):
        """Be a day late with the extension. The agent may be killed as soon as it has heard of the expiry."""
        status = self.get_status()
        if status.grace:  # without one, Alice has to be in time
            node = self.node
            heard = node.log.read_text().count("is suspended")
            self.grid.world.clock.now = status.ends + DAY
            if self.random.random() < 0.5:
                until(lambda: node.log.read_text().count("is suspended") > heard, "the poll", PATIENCE)
                node.restart_agent()
            self._await_suspension()
        self._extend()

    def step_server_is_off_for_days(self):
        """If the app has a grace period, the server stays off until after that."""
        status = self.get_status()
        clock = self.grid.world.clock
        with self.grid.manager_away():
            clock.now = status.ends + status.grace + DAY if status.grace else clock.now + 3 * DAY
        if status.grace:
            self._await_suspension()
        self._extend()

    def step_reboot(self):
        node = self.node
        node.reboot()
        self._cut_off.update(self.witness.heard("began"))
        node.start_agent()

    def step_reboot_with_a_slow_podman(self):
        node = self.node
        usual = dict(node.agent_environment)
        cold = node.home / "cold"
        cold.touch()
        Programs(node).plant(_SLOW_PODMAN.format(cold=cold))
        self.step_reboot()
        node.agent_environment = usual

    def step_exit_once_after_a_stop(self):
        self.run_beside_records("touch exit-once")
        self.sign("stop", self.app)
        self.run(("start", self.app, *SIGNED))
        assert not self.get_writer().stopped, "one exit has left it stopped"

    def step_turn_backups_on_or_off(self):
        self.set_backups("" if self.get_status().backup.workload_id else self._destination)

    def step_back_up_and_restore(self):
        if self.back_up_all():
            with self._going_back() as snapshot:
                self.sign("restore", self.app, "--at", snapshot)

    def step_restore_from_an_earlier_repository(self):
        if self.back_up_all():
            with self._going_back() as snapshot:
                self._destination = self.repositories.url(f"place{self.random.randrange(10**6)}")
                self.set_backups(self._destination)
                self.type("backup", "now", self.app, *KEY)
                self.sign("restore", self.app, "--at", snapshot)

    def step_restore_from_a_full_repository(self):
        if self.back_up_all():
            with self._going_back() as snapshot, self.repositories.running_with("--max-size", "1"):
                restore = ("restore", self.app, "--at", snapshot)
                assert "--discard-present" in self.fail(*restore, *SIGNED, "--timeout", PATIENCE)
                self.check()
                self.sign(*restore, "--discard-present")
            self.type("backup", "now", self.app, *KEY)

    def step_back_up_beside_a_greedy_neighbour(self):
        if not self.back_up_all():
            return
        neighbour = Neighbour(self.grid, self.node)
        self.sign("stop", self.app)  # in a full pool, it could not write either
        neighbour.fill_disk()
        snapshot = self.take_snapshot()
        neighbour.leave()
        self.sign("restore", self.app, "--at", snapshot)
        self.sign("start", self.app)

    def step_move(self):
        if self.back_up_all():
            old = self._reservation()
            self._go_to_other_node("move", self.app)
            self._delete(old)

    def step_delete_the_wrong_copy_after_a_move(self):
        """The stopped old reservation takes the latest snapshot, but the deleted one has the newest data."""
        if not self.back_up_all():
            return
        old = self._reservation()
        home = self.node
        self._go_to_other_node("move", self.app)
        self.check()
        self.change_files()
        name = self.app
        self._back_up_and_delete()
        self.type("backup", "now", old.id, *KEY)
        self.node = home
        source = () if self.app == name else ("--from", name)  # an app without a name has got one by its move
        self.sign("restore", self.app, *source)
        self.sign("start", self.app)
        self.forget_revisions()

    def step_delete_and_restore_elsewhere(self):
        if self.back_up_all():
            app = self.app
            self._back_up_and_delete()
            self._go_to_other_node("restore", app)

    def step_server_forgets_a_move(self):
        if not self.back_up_all():
            return
        old = self._reservation()
        with self.operator.losing_all_changes():
            self._go_to_other_node("move", self.app)
            new = self._reservation()
        self.operator.recover(old.id, new.id)
        self.forget_revisions()
        self._delete(old)

    def step_server_forgets_a_neighbour(self):
        """Somebody else orders before the operator has recovered anything."""
        with self.operator.losing_all_changes():
            forgotten = Neighbour(self.grid, self.node)
        newcomer = Neighbour(self.grid, self.node)
        forgotten.check()
        self.operator.recover(forgotten.reservation.id)
        for neighbour in (forgotten, newcomer):
            neighbour.check()
            neighbour.leave()

    # What the steps share

    def change_files(self):
        """Write as the app would, to the tree and to Alice's folder."""
        self.tree.change(self.random)
        if self.folder:
            self.folder.write_as_program()

    def _await_suspension(self):
        until(lambda: self.get_writer().suspended, "the suspension", PATIENCE)
        self._check_lives(running=0)

    def _extend(self):
        self.type("reservation", "extend", self._reservation().id, "--for", "30d", *KEY)

    def back_up_all(self):
        """Turn backups on, and return whether they have all records."""
        self.put_records_on_volume()
        is_whole = self.has_records_on_volume
        self.set_backups(self._destination)
        self.counts["steps left out for a conflict"] += not is_whole
        return is_whole

    def take_snapshot(self):
        return json.loads(self.type("backup", "now", self.app, *KEY, "--json"))["snapshot_id"]

    def lose_grid_and_restore(self):
        """Follow ``docs/restoring.md``, "If your own server is lost". Only for that, Alice's computer has restic."""
        status = self.get_status()
        laptop = self.grid.laptop
        path = laptop.environment["PATH"]
        install_restic(laptop)
        with self._going_back() as snapshot:
            self.grid.start_anew()
            self._cut_off.update(self.witness.heard("began"))
            self._take_farm()
            source = ("--from", status.backup.repository, "--at", snapshot)
            self._go_to_other_node("restore", status.name or "notes", *source)
        laptop.environment["PATH"] = path
        self.counts["lost grids"] += 1

    @contextmanager
    def _going_back(self):
        """Yield a new snapshot for the block to restore. Only what was written after the backup has begun can go."""
        saved = self.note_saved()
        snapshot = self.take_snapshot()
        self.change_files()
        with self.returning_to(saved):
            yield snapshot

    def note_saved(self):
        rows = self.database.list_acknowledged() if self.database else set()
        folder = self.folder.save() if self.folder else None
        return Saved(set(self.witness.heard("wrote")), rows, self.tree.expected, folder)

    @contextmanager
    def returning_to(self, saved):
        """Excuse the loss of what a snapshot cannot have, which the block restores. What comes now has to go."""
        list_later_rows = self.database.watch_later_rows() if self.database else None
        self.wait_for_records()
        later = self.witness.heard("wrote")[-1]
        yield
        self.wait_for_writer()
        self.has_failed_update = False
        self.tree.expected = saved.tree
        if self.folder:
            self.folder.expect_restored(saved.folder)
        for file in FILES:
            gone = self._list_lost_records(file) - saved.records
            assert later in gone, "the restore has changed nothing"
            self._excused[file] |= gone
        if self.database:
            self.database.expect_restored(saved.rows, list_later_rows())

    def _back_up_and_delete(self):
        self.sign("stop", self.app)
        self.type("backup", "now", self.app, *KEY)
        self.end()

    def _delete(self, reservation):
        self.type(*self.deletion, reservation.id, *SIGNED)
        until(lambda: self.grid.world.state(reservation) == "deleted", "the deletion", PATIENCE)

    def _go_to_other_node(self, verb, *arguments):
        (self.node,) = (node for node in self.grid.nodes if node is not self.node)
        until(lambda: self.grid.world.manager.nodes_find(node_id=self.node.node_id).nodes[0].online, "its poll")
        command = (verb, *arguments, "--node", self.node.node_id)
        status, printed = self.run((*command, *SIGNED, "--timeout", PATIENCE))
        if status:
            assert self.has_failed_update, printed
            assert "--at latest takes all that it wrote" in printed
            self.sign(*command, "--at", "latest")
        self.forget_revisions()
        self.counts[f"{verb}s to another node"] += 1

    # What has to hold after each step

    def check(self):
        self.wait_for_writer()
        self.check_data()

    def check_data(self):
        """One writer runs, all before it have had their time, and the tree and all acknowledged data are in view."""
        self._check_lives(running=1)
        for file in FILES:
            lost = self._list_lost_records(file)
            assert not lost, f"{len(lost)} acknowledged records are out of sight in {file}, such as {min(lost)}"
        if self.database:
            self.database.check()
        self.tree.check()
        if self.folder:
            self.folder.check()
        if self.share:
            self.share.check()

    def wait_for_writer(self):
        self.wait_for_records()
        self.grid.wait(self._reservation(), timeout=PATIENCE)

    def wait_for_records(self, count=2):
        before = len(self.witness.heard("wrote"))
        until(lambda: len(self.witness.heard("wrote")) >= before + count, "a new record", PATIENCE)

    def read_version(self):
        """The version of the writer's image, and its variable ``MODE``."""
        return self.run_beside_records(
            r"cat /version; echo; tr '\0' '\n' < /proc/1/environ | sed -n s/^MODE=//p"
        ).split()

    def _check_lives(self, running):
        assert not self.witness.heard("second"), "two writers have written at once"
        unfinished = set(self.witness.heard("began")) - set(self.witness.heard("ended")) - self._cut_off
        assert len(unfinished) == running, "a writer was killed before its end, or runs on"

    def _list_lost_records(self, file):
        acknowledged = set(self.witness.heard("wrote")) - self._excused[file]
        return acknowledged - set(self.run_beside_records(f"cat {file}").split())

    def run_beside_records(self, script):
        """Run a script in the writer's container, and return what it prints."""
        writer = self.node.run("pgrep", "--oldest", "--exact", "writer")
        enter = ("nsenter", "--target", writer, "--user", "--mount", "--pid", "--root")
        return self.node.run(*enter, "/bin/sh", "-ec", f"cd {ROWS}\n{script}", timeout=PATIENCE)

    # Commands

    def sign(self, *command):
        return self.type(*command, *SIGNED, "--timeout", PATIENCE)

    def type(self, *command):
        """Run a command that has to succeed, and return what it prints."""
        status, printed = self.run(command)
        assert not status, printed
        return printed

    def fail(self, *command):
        """Run a command that has to fail, and return what it prints."""
        status, printed = self.run(command)
        assert status, printed
        return printed

    def run(self, command, meanwhile=None):
        """Return the exit status of a command, and what it prints. ``meanwhile`` is called with its process."""
        clock = self.grid.world.clock
        clock.now = max(clock.now + 1, int(time.time()))
        ahead = max(clock.now - time.time(), 0)
        with self._start(command, ahead) as process:
            if meanwhile:
                meanwhile(process)
            try:
                printed = process.communicate(timeout=2 * PATIENCE)[0].decode()
            except subprocess.TimeoutExpired:
                print(f"{command} hangs:", self.node.log.read_text()[-3000:], self.node.run("ps", "axfww"), sep="\n")
                process.kill()
                raise
        print(f"$ workloadmanager {' '.join(map(str, command))}\n{printed}")
        return process.returncode, printed

    def _start(self, command, ahead):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        if can_fork(self.grid.laptop):
            return Fork(self.grid.laptop, command, ahead=ahead, **pipes)
        return self.grid.laptop.start(sys.executable, "-c", _WITH_CLOCK.format(ahead=ahead), *command, **pipes)

    # The app as the server has it

    @property
    def app(self):
        """What commands call the app: its name, or else its id."""
        return self.get_status().name or self._reservation().id

    def get_status(self):
        return self.grid.world.status(self._reservation())

    def get_image(self):
        number = int(self.get_writer().workload_id.partition("-")[2])
        containers = self._reservation().data_reservation.containers
        return next(container.flist for container in containers if container.workload_id == number)

    def get_writer(self):
        reservation = self._reservation()
        status = self.get_status()
        gwids = {f"{reservation.id}-{container.workload_id}" for container in reservation.data_reservation.containers}
        gwids.discard(status.backup.workload_id)
        return next(workload for workload in status.workloads if workload.workload_id in gwids)

    def _reservation(self):
        world = self.grid.world
        listed = world.call("reservation_list", customer_tid=world.alice.tid, state="deploy", current=True)
        return listed.reservations[-1]
