"""A customer who does ordinary things to an app that writes, and a witness of what the app has acknowledged."""

import json
import re
import subprocess
import sys
import time
from collections import Counter
from dataclasses import dataclass, replace
from pathlib import Path

import yaml
from support.machines.images import busybox
from support.machines.repositories import LOGIN, RestServer, push_restic_images
from support.waiting import until

ROWS = "/data/rows"
"""The ``VOLUME`` of the writer's image."""
WHOLE = ("/data", ROWS)
"""Where a volume has all records."""
MOUNTPOINTS = (*WHOLE, f"{ROWS}/part")
FILES = (f"{ROWS}/records", f"{ROWS}/part/copies")
"""Both get each record. Their names differ, so that a volume at another path cannot pass one off as the other."""
PATIENCE = 300  # seconds for a step, on a busy machine
SIGNED = ("--key", "./alice.seed", "--yes")
_WITH_CLOCK = """
import sys, time
real = time.time
time.time = lambda: real() + {ahead}
from workloadmanager.cli import main
sys.exit(main())
"""
"""The command line, on a computer whose clock has gone on with that of the server."""
_FLAG = re.compile(r"(--hide-data|--delete-data) ([a-z0-9-]+)")
_LOSS = re.compile(r"The data of \S+ in (\S+) .*(?:out of sight:|deleted for good)")


class Witness:
    """A computer outside the node, to which each writer tells what it does."""

    def __init__(self, grid):
        host = grid.add_host(77)
        self.url = f"http://{host.address}"
        self._log = host.home / "requests"
        with self._log.open("ab") as log:
            host.start("busybox", "httpd", "-f", "-vv", "-p", "80", stderr=log)

    def heard(self, what):
        """The lives that have ``began``, ``ended`` or met a ``second`` writer, or the records that one ``wrote``."""
        return re.findall(rf"url:/{what}/([0-9a-f.-]+)\n", self._log.read_text())


@dataclass(frozen=True)
class Project:
    """What the customer's Compose file says."""

    service: str = "writer"
    image: str = "1"
    mountpoint: str = ""  # of its one volume; empty if that is not mounted
    size: int = 1  # GiB

    def as_compose(self, witness):
        """The text of the file."""
        service = {"image": f"example/writer:{self.image}", "environment": {"WITNESS": witness.url}, "mem_limit": "64m"}
        file = {"name": "notes", "services": {self.service: service}}
        if self.mountpoint:
            service["volumes"] = [f"rows:{self.mountpoint}"]
            file |= {"volumes": {"rows": None}, "x-workloadmanager": {"volume_size": {"rows": f"{self.size}GiB"}}}
        return yaml.safe_dump(file)


class Customer:
    """Alice, with nodes of her own. Each method that begins with ``step_`` is one thing that she does."""

    def __init__(self, grid, random):
        self.grid = grid
        self.node = grid.nodes[0]  # where her app is
        self.repositories = RestServer(grid.add_host(9))
        self.random = random
        self.witness = Witness(grid)
        self.counts = Counter()
        self.project = Project()
        self._revisions = {}
        self._excused = {file: set() for file in FILES}  # the records whose loss she has agreed to
        self._cut_off = set()  # the lives that had no time to end
        self._push_images()
        manager = grid.world.manager
        grid.wait_for_offers()
        manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
        grid.give_laptop_to_alice()
        grid.laptop.environment |= LOGIN

    def _push_images(self):
        push_restic_images(self.grid.registry)
        script = Path(__file__).with_name("writer.sh").read_text()
        writer = busybox({"/writer": script}, Cmd=["/writer"], StopSignal="SIGTERM", Volumes={ROWS: {}})
        for tag in ("1", "2"):
            self.grid.registry.push(f"example/writer:{tag}", writer.but({"/version": tag}))
        crashing = script.replace("left=-1", "left=1") + "exit 3\n"  # it writes before it fails
        self.grid.registry.push("example/writer:broken", writer.but({"/writer": crashing}))

    def begin(self):
        """Order the app."""
        assert self.up(self.project)

    def end(self):
        """Delete the app, and wait until it is gone."""
        reservation = self._reservation()
        self.type("down", *SIGNED)
        until(lambda: self.grid.world.state(reservation) == "deleted", "the deletion", PATIENCE)
        self._check_lives(running=0)

    # The steps

    def step_new_image(self):
        self.change(image="2" if self.project.image == "1" else "1")

    def step_broken_image(self):
        mountpoint = self.project.mountpoint or self.random.choice(("", *MOUNTPOINTS))
        assert not self.up(replace(self.project, image="broken", mountpoint=mountpoint))
        assert self.up(self.project)

    def step_add_or_take_out_volume(self):
        self.change(mountpoint="" if self.project.mountpoint else self.random.choice(MOUNTPOINTS))

    def step_move_volume(self):
        self.change(mountpoint=self.random.choice(MOUNTPOINTS), may_lose=bool(self.project.mountpoint))

    def step_grow_volume(self):
        self.change(size=2, mountpoint=self.project.mountpoint or ROWS)

    def step_rename_service(self):
        is_on_volume = self.project.mountpoint in WHOLE
        self.change(service=f"writer-{self.random.randrange(1000)}", may_lose=not is_on_volume)

    def step_rollback(self):
        number = self.random.choice(sorted(self._revisions))
        earlier = replace(self._revisions[number], size=self.project.size)
        is_moved = earlier.mountpoint and self.project.mountpoint not in ("", earlier.mountpoint)
        command = ("reservation", "rollback", "notes", "--to", number, *SIGNED, "--timeout", PATIENCE)
        if not self._revise(earlier, command, may_lose=bool(is_moved) or earlier.service != self.project.service):
            assert self.up(self.project)

    def step_restart(self):
        self.type("workload", "restart", f"notes/{self.project.service}", "--key", "./alice.seed")

    def step_stop_and_start(self):
        self.type("stop", *SIGNED, "--timeout", PATIENCE)
        self._check_lives(running=0)
        self.type("start", *SIGNED, "--timeout", PATIENCE)

    def step_expire_and_extend(self):
        """Be a day late with the extension. The agent may be killed as soon as it has heard of the expiry."""
        world = self.grid.world
        reservation = self._reservation()
        node = self.node
        heard = node.log.read_text().count("is suspended")
        world.clock.now = world.status(reservation).ends + 86_400
        if self.random.random() < 0.5:
            until(lambda: node.log.read_text().count("is suspended") > heard, "the poll", PATIENCE)
            node.restart_agent()

        def list_suspended():
            return [part.name for part in world.status(reservation).workloads if part.suspended]

        until(lambda: self.project.service in list_suspended(), "the suspension", PATIENCE)
        self._check_lives(running=0)
        extend = ("reservation", "extend", reservation.id, "--key", "./alice.seed")
        self.type(*extend, "--for", "30d")
        self.type(*extend)  # as its farmer

    def step_kill_agent(self):
        """Kill the agent in the middle of a revision that moves data."""
        node = self.node
        mountpoint = "" if self.project.mountpoint else self.random.choice(MOUNTPOINTS)
        records = self.random.randrange(2, 12)

        def kill():
            before = len(self.witness.heard("wrote"))
            until(lambda: len(self.witness.heard("wrote")) > before + records, "more records", PATIENCE)
            node.restart_agent()

        self.change(mountpoint=mountpoint, meanwhile=kill)

    def step_reboot(self):
        node = self.node
        node.reboot()
        self._cut_off.update(self.witness.heard("began"))
        node.start_agent()

    def step_turn_backups_on_or_off(self):
        has_backups = self._get_backups().workload_id
        assert self.up(self.project, "--backup", "none" if has_backups else self.repositories.url("alice"))

    def step_back_up_and_restore(self):
        """Only what was written after the backup has begun can go."""
        if not self._back_up_all():
            return
        saved = set(self.witness.heard("wrote"))
        snapshot = json.loads(self.type("backup", "now", "--key", "./alice.seed", "--json"))["snapshot_id"]
        self.wait_for_writer()
        later = self.witness.heard("wrote")[-1]
        self.type("restore", "--at", snapshot, *SIGNED, "--timeout", PATIENCE)
        self.wait_for_writer()
        for file in FILES:
            gone = self._list_lost_records(file) - saved
            assert later in gone, "the restore has changed nothing"
            self._excused[file] |= gone

    def step_move(self):
        if not self._back_up_all():
            return
        old = self._reservation()
        self._go_to_other_node("move")
        self.type("down", old.id, *SIGNED)

    def step_delete_and_restore_elsewhere(self):
        if not self._back_up_all():
            return
        self.type("stop", *SIGNED, "--timeout", PATIENCE)
        self.type("backup", "now", "--key", "./alice.seed")
        self.end()
        self._go_to_other_node("restore")

    def _back_up_all(self):
        """Turn backups on, and return whether all records are on the volume. A conflict can keep them off it."""
        if self.project.mountpoint not in WHOLE:
            self.change(mountpoint=self.random.choice(WHOLE), may_lose=bool(self.project.mountpoint))
        assert self.up(self.project, "--backup", self.repositories.url("alice"))
        return self.project.mountpoint in WHOLE

    def _go_to_other_node(self, verb):
        (self.node,) = (node for node in self.grid.nodes if node is not self.node)
        self.type(verb, "--node", self.node.node_id, *SIGNED, "--timeout", PATIENCE)
        self._revisions = {self.grid.world.status(self._reservation()).revision: self.project}
        self.counts[f"{verb}s to another node"] += 1

    def _get_backups(self):
        return self.grid.world.status(self._reservation()).backup

    # What has to hold after each step

    def check(self):
        """One writer runs, all before it have had their time, and each acknowledged record is in view."""
        self.wait_for_writer()
        self._check_lives(running=1)
        for file in FILES:
            lost = self._list_lost_records(file)
            assert not lost, f"{len(lost)} acknowledged records are out of sight in {file}, such as {min(lost)}"

    def wait_for_writer(self):
        before = len(self.witness.heard("wrote"))
        until(lambda: len(self.witness.heard("wrote")) > before + 1, "a new record", PATIENCE)
        self.grid.wait(self._reservation(), timeout=PATIENCE)

    def _check_lives(self, running):
        assert not self.witness.heard("second"), "two writers have written at once"
        unfinished = set(self.witness.heard("began")) - set(self.witness.heard("ended")) - self._cut_off
        assert len(unfinished) == running, "a writer was killed before its end, or runs on"

    def _list_lost_records(self, file):
        acknowledged = set(self.witness.heard("wrote")) - self._excused[file]
        node = self.node
        writer = node.run("pgrep", "--oldest", "--exact", "writer")
        return acknowledged - set(node.run("cat", f"/proc/{writer}/root{file}").split())

    # Commands

    def change(self, *, may_lose=False, meanwhile=None, **fields):
        if not self.up(replace(self.project, **fields), may_lose=may_lose, meanwhile=meanwhile):
            assert self.up(self.project)

    def up(self, project, *options, **how):
        self.project = replace(self.project, size=project.size)  # a volume grows whatever its container does
        (self.grid.laptop.home / "compose.yaml").write_text(project.as_compose(self.witness))
        command = ("up", *SIGNED, "--no-access", "--node", self.node.node_id, "--timeout", PATIENCE, *options)
        return self._revise(project, command, **how)

    def _revise(self, project, command, *, may_lose=False, meanwhile=None):
        """Run a command, again with the flags that it asks for, and return whether the app is now as it should be.

        Records can go only in a step that ``may_lose`` them, and only from the folders that its plan has named.
        """
        status, printed = self._run(command, meanwhile)
        while status and (flag := _FLAG.search(printed.splitlines()[-1])):
            assert flag[1] not in command, printed
            self.counts["flags asked for"] += 1
            command = (*command, *flag.groups())
            status, printed = self._run(command)
        if status:
            is_conflict = "has data both" in printed
            assert project.image == "broken" or is_conflict, printed
            self.counts["conflicts"] += is_conflict
            return False
        self.project = project
        history = self.grid.world.call("reservation_revisions", reservation_id=self._reservation().id)
        self._revisions[history.next - 1] = project
        named = tuple(f"{folder}/" for folder in _LOSS.findall(printed))
        if may_lose and named:
            self.wait_for_writer()
            for file in FILES:
                if file.startswith(named):
                    self._excused[file] |= self._list_lost_records(file)
            self.counts["losses that a plan named"] += 1
        return True

    def type(self, *command):
        """Run a command that has to succeed, and return what it prints."""
        status, printed = self._run(command)
        assert not status, printed
        return printed

    def _run(self, command, meanwhile=None):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        program = _WITH_CLOCK.format(ahead=max(self.grid.world.clock.now - time.time(), 0))
        with self.grid.laptop.start(sys.executable, "-c", program, *command, **pipes) as process:
            if meanwhile:
                meanwhile()
            printed = process.communicate(timeout=2 * PATIENCE)[0].decode()
        print(f"$ workloadmanager {' '.join(map(str, command))}\n{printed}")
        return process.returncode, printed

    def _reservation(self):
        return max(self.grid.world.call("reservation_list").reservations, key=lambda each: each.id)
