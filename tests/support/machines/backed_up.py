"""An app with a backup container on a real node, with orders and revisions that are written by hand."""

import itertools
import json
import shlex
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from workloadmanager.client import SshConnection, ssh_protocol
from workloadmanager.signing import seal

from ..waiting import until
from .images import busybox, entry, folder
from .node_grids import application
from .real_node import SMALL, Revisions, pool_of, shell
from .repositories import LOGIN, PASSWORD, RESTIC_IMAGE, RestServer

ROWS, FILES, WRITER, BACKUP = 2, 3, 4, 5
"""The ids of its workloads, after its network."""

_IMAGE = "docker://docker.io/library/writer:1"
KEEPER = "docker://docker.io/library/keeper:1"
"""The same with the ``VOLUME`` folder ``/kept``."""
_SCRIPT = """echo "$VERSION:$(cat /rows/note)" >> /files/starts
exec 3<> /dev/ptmx
until read -t 0.02 <&3; do echo >> /rows/count; echo >> /files/count; done"""
"""Nobody types at that terminal. Unlike ``sleep``, ``read`` starts no process."""
_RESTIC = """#!/bin/sh
case "$*" in *--exclude-file*) step=final;; *) step=$1;; esac
if mv /cache/fail-$step /cache/failure 2> /dev/null; then . /cache/failure; fi
/usr/bin/restic "$@" || exit
while [ -e /cache/hold-$step ]; do touch /cache/held-$step; sleep 0.05; done
"""
"""Runs restic, and does not end while a test holds its step."""
_numbers = itertools.count(1)


def prepare_grid(make_grid, pool="", program=None):
    """Make a grid of one node, with the images of such apps, and a `RestServer` as its ``store``."""
    grid = make_grid(0)
    node = grid.add_node("--trial-time", "1", sizes=pool_of(pool) if pool else (*SMALL, "--cpu", "2"))
    node.program = program or node.program
    node.start_agent()
    if pool:
        grid.accept_alice()
    grid.registry.push("restic/restic:0.18.1", application("restic").but({"/usr/local/bin/restic": _RESTIC}))
    files = {"/rows": folder(uid=1000, gid=50, mode=0o750), "/rows/note": entry("new\n", uid=1000)}
    grid.registry.push("library/writer:1", busybox(files))
    files |= {"/kept": folder(uid=1000, gid=50, mode=0o750), "/kept/note": entry("image\n", uid=1000)}
    grid.registry.push("library/keeper:1", busybox(files, Volumes={"/kept": {}}))
    grid.store = RestServer(grid.add_host(9))
    return grid


@contextmanager
def keeping_images(grid):
    """Let stopped containers hold the images of such apps. Otherwise, the node would pull them again for each test."""
    (node,) = grid.nodes
    stopped = {"stopped": True, "millicores": 100}
    containers = [
        grid.container(node, "10.10.1.2", flist=_IMAGE, options=stopped),
        grid.container(node, "10.10.1.3", flist=RESTIC_IMAGE, options=stopped),
    ]
    reservation = grid.wait(grid.order(networks=[grid.network(node)], containers=containers))
    yield
    if grid.world.state(reservation) != "deleted":  # a test can let it expire
        grid.delete(reservation)


def seal_login(node, prefix="", **changes):
    """The secrets with which a backup container opens a repository."""
    variables = {**LOGIN, "RESTIC_PASSWORD": PASSWORD, **changes}
    return {f"{prefix}{name}": seal(node.node_id, value) for name, value in variables.items()}


class Writer(Revisions):
    """Its program adds a byte to ``count`` in both volumes by turns, and notes in ``starts`` what each start found.

    ``service`` has options of that container, and ``options`` those of the backup container.
    """

    def __init__(self, grid, service=None, *, grace=False, image=_IMAGE, **options):
        number = next(_numbers)
        self.grid = grid
        self.node = node = grid.nodes[0]
        self.name = f"app{number}"
        self.url = grid.store.url(self.name)
        writer = self.describe_container(WRITER, "", flist=image, entrypoint=shell(_SCRIPT))
        writer["environment"] = {"VERSION": "1"}
        writer["options"] = {"name": "writer", "millicores": 100, **(service or {})}
        backup = self.describe_container(BACKUP, "/volumes", flist=RESTIC_IMAGE, capacity={"cpu": 1, "memory": 512})
        backup["secret_environment"] = seal_login(node) | seal_login(node, "FROM_")
        backup["options"] = {"name": "backup", "millicores": 250, "backup": {"to": self.url}, **options}
        reservation = grid.order(
            networks=[grid.network(node, name=self.name, ports=10 * number)],
            volumes=[{"node_id": node.node_id, "size": 1} for _ in (ROWS, FILES)],
            containers=[writer, backup],
            text={"grace": True} if grace else {},
        )
        super().__init__(grid, reservation)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.grid.delete(self.reservation)

    def describe_container(self, number, parent, **fields):
        """A container that has both volumes in a folder."""
        names = {ROWS: "rows", FILES: "files"}
        mounts = [{"volume_id": f"-{volume}", "mountpoint": f"{parent}/{name}"} for volume, name in names.items()]
        connections = [{"network_id": self.name, "ipaddress": f"10.10.1.{number}"}]
        return self.grid.container(self.node, volumes=mounts, network_connection=connections, **fields)

    def wait(self):
        """Wait until it runs, and return its first snapshot."""
        self.grid.wait(self.reservation)
        return until(self.snapshots, "its first snapshot")[0]

    def report(self):
        """What the node last said of its backups."""
        return self.grid.report(self.reservation, BACKUP)["backup"]

    def snapshots(self):
        """Those of that report."""
        return self.report().get("snapshots", [])

    def state_of(self, number):
        """The status and the message of a workload."""
        (found,) = (each for each in self.status().workloads if each.workload_id == f"{self.id}-{number}")
        return str(found.status), found.message

    def disk(self, number):
        """Where this process finds the files of a volume."""
        (found,) = self.node.folder.glob(f"workloads/{self.id}-{number}.*")
        return self.node.path(found / "disk")

    def starts(self):
        """The version of each start, with the note that it found."""
        return (self.disk(FILES) / "starts").read_text().split()

    def count(self):
        """How often its program has written."""
        return (self.disk(ROWS) / "count").stat().st_size

    def wait_for_writes(self):
        """Wait until its program writes."""
        before = self.count()
        until(lambda: self.count() > before + 1, "a write of the app")

    def inside(self, script):
        """What a script prints that runs beside its program."""
        return self.grid.inside(self.reservation, WRITER, script)

    def ask(self, number, request):
        """What a tool of the node writes."""
        with self.grid.laptop.network():
            hop = ssh_protocol.Hop(self.node.address, 2222, self.node.node_id, f"{self.id}-{number}")
            connection = SshConnection(self.world.alice.key, [[hop]])
        output = bytearray()
        with connection:
            assert connection.run(request, output.extend, output.extend) == 0, output
        return bytes(output)

    def back_up(self):
        """Ask for a snapshot, and return it."""
        return json.loads(self.ask(BACKUP, ssh_protocol.Backup()))

    def back_up_meanwhile(self):
        """Ask for a snapshot in another thread, and return its future."""
        threads = ThreadPoolExecutor(1)
        asked = threads.submit(self.back_up)
        threads.shutdown(wait=False)
        return asked

    @contextmanager
    def holding(self, step):
        """Keep a command of restic, or the ``final`` pass, from ending. Yield a function that waits until it would."""
        (self.disk(BACKUP) / f"cache/held-{step}").unlink(missing_ok=True)
        (self.disk(BACKUP) / f"cache/hold-{step}").touch()
        try:
            yield lambda: until((self.disk(BACKUP) / f"cache/held-{step}").exists, f"the step {step}")
        finally:
            until((self.disk(BACKUP) / "cache").exists, "the mount of its disk")
            (self.disk(BACKUP) / f"cache/hold-{step}").unlink()

    def fail_once(self, step, status, errors):
        """Let the next such command of restic fail."""
        (self.disk(BACKUP) / f"cache/fail-{step}").write_text(f"echo {shlex.quote(errors)} >&2; exit {status}")

    def wait_for_failure(self, words):
        """Wait until its report has a failure with some words."""
        until(lambda: words in self.report().get("failure", ""), f"a failure with '{words}'")

    def list_packs(self):
        """The files with the data of its repository, the largest last."""
        return sorted((self.grid.store.folder / self.name).glob("data/*/*"), key=lambda path: path.stat().st_size)

    @contextmanager
    def editing_record(self):
        """Yield what the node has recorded of it, to be changed while the agent is away."""
        self.node.kill_agent()
        (file,) = self.node.folder.glob(f"backups/{self.id}.*.json")
        record = json.loads(file.read_text())
        yield record
        file.write_text(json.dumps(record))
        self.node.start_agent()

    def restic(self, *argv):
        """Run plain restic on its repository."""
        return self.grid.store.restic(self.name, *argv)

    def list_files(self, snapshot):
        """The entries of a snapshot by their paths."""
        lines = self.restic("ls", "--json", "--no-lock", snapshot["id"]).splitlines()[1:]
        return {each["path"]: each for each in map(json.loads, lines)}

    def list_good(self):
        """The ids of the snapshots that plain restic finds with the tag."""
        return {each["id"] for each in self.grid.store.snapshots(self.name, "--tag", "good")}

    def restoring(self, snapshot, **more):
        """The options of a next revision that restores a snapshot."""
        return {BACKUP: {"restore": {"snapshot": snapshot["id"], "number": self.history().next, **more}}}
