"""The benchmark of backups: PostgreSQL with 350 MB and 3.5 GB on real nodes, beside plain restic on the same files."""

import io
import json
import shlex
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, redirect_stdout
from itertools import count, pairwise
from pathlib import Path
from typing import NamedTuple

from rows import Row, compared, within_budget, without_budget
from support.machines import nodes, public
from support.machines.hosts import Missing
from support.machines.ledger import COMPOSE, PATIENCE, Ledger
from support.machines.real_node import RealGrid
from support.machines.repositories import LOGIN, PASSWORD, RestServer, install_restic
from support.waiting import until

from workloadmanager.models.replies import Status

SMALL_ROWS = 1_850_000  # with the rest of the database, about 350 MB
LARGE_ROWS = 32_000_000  # about 3.5 GB
MANY_FILES = 150_000
EMPTY_APP = """\
name: files
services: {idle: {image: "busybox:1", mem_limit: 64m, volumes: ["files:/data"]}}
volumes: {files: }
x-workloadmanager: {volume_size: {files: 3GiB}}
"""
BULK_TABLE = "create table bulk (n integer, a text, b text)"
SCATTERED_UPDATE = "update bulk set n = -n where ctid = format('(%s,1)', :page)::tid"
ROWS_PER_PAGE = 81


def measure_backups(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure first backups, restores, the pause of a backup, and the downtime of a move."""
    if reason := nodes.missing() or public.missing():
        raise Missing(reason)
    folder.chmod(0o711)  # users of containers have to pass through
    with redirect_stdout(io.StringIO()), RealGrid(folder, 0) as grid:  # the logs of the nodes are not for the table
        bench = _Bench(grid)
        rows = [*_measure_files(bench, rounds), *_measure_database(bench, rounds)]
    yield from rows


def list_inserts(first: int, last: int) -> list[str]:
    """Return the statements that add rows to `BULK_TABLE`, and leave its files at rest."""
    numbers = f"(select generate_series({first}, {last}) n) numbers"
    insert = f"insert into bulk select n, md5(n::text), md5((-n)::text) from {numbers}"  # noqa: S608 - no input
    return [insert, "vacuum freeze analyze", "checkpoint"]


def _measure_files(bench: _Bench, rounds: int) -> Iterator[Row]:
    bench.order(EMPTY_APP)
    yield within_budget("a restore of an empty volume", 4, [bench.restore_copy() for _ in range(rounds)])
    script = f"cd /data; mkdir $(seq 0 99); for n in $(seq {MANY_FILES}); do echo $n > $((n % 100))/$n; done"
    bench.app.type(f"exec idle -- sh -c '{script}'")
    yield without_budget(f"pause of a backup of {MANY_FILES:,} files", bench.measure_pauses(rounds))
    bench.delete(bench.id)


def _measure_database(bench: _Bench, rounds: int) -> Iterator[Row]:
    bench.order(COMPOSE.replace("rows: 1GiB", "rows: 5GiB"))
    bench.query(BULK_TABLE)
    small = bench.add_rows(1, SMALL_ROWS)
    small_rounds = [bench.compare_with_restic() for _ in range(rounds)]
    with bench.app.writing(pause=0.02):
        pauses = bench.measure_pauses(rounds)
        gaps = [bench.move() for _ in range(rounds)]
    bench.app.sign("up")  # a move pins the images, and the restart that undoes this is not to be timed
    yield within_budget(f"pause of a backup, PostgreSQL of {small / 1e6:.0f} MB under commits", 1, pauses)
    yield within_budget("that app is down during a move", 15, gaps)

    large = bench.add_rows(SMALL_ROWS + 1, LARGE_ROWS)
    large_rounds = [bench.compare_with_restic() for _ in range(rounds)]
    for what in ("a first backup", "a restore"):
        added = []
        for before, after in zip(small_rounds, large_rounds, strict=True):
            added.append((after[what].ours - before[what].ours, after[what].restic - before[what].restic))
        yield compared(f"{what}: the time that {(large - small) / 1e9:.1f} GB more add", added, "≤ 1.3", table="restic")
    with bench.updating_all_over():
        pauses = bench.measure_pauses(rounds)
    yield without_budget(f"pause of a backup, PostgreSQL of {large / 1e9:.1f} GB that change all over", pauses)


class _Seconds(NamedTuple):
    ours: float
    restic: float


class _Bench:
    """One app at a time, and a REST server that both sides use."""

    def __init__(self, grid: RealGrid) -> None:
        self._manager = grid.world.manager
        self._server = RestServer(grid.add_host(9))
        self._places = count()
        self.app = Ledger(grid)
        self.id = 0
        self._node = self.app.north
        grid.laptop.environment |= LOGIN
        install_restic(self.app.north)
        install_restic(self.app.south)

    def order(self, compose: str) -> None:
        """Order an app, and wait for its first snapshot."""
        self.app.write(compose)
        ordered = self.app.sign(f"up --node north --backup {self._server.url('first')} --max-pause 10min --json")
        self.id = json.loads(ordered)["reservation_id"]
        self._await_snapshot()

    def query(self, statement: str) -> None:
        self.app.type(f"exec db --user postgres -- psql -c {shlex.quote(statement)}")

    def add_rows(self, first: int, last: int) -> int:
        """Add rows to the database, and return the bytes of the app's files."""
        for statement in list_inserts(first, last):
            self.query(statement)
        return int(self._node.run("du", "--bytes", "--summarize", "--total", *self._list_disks()).split()[-2])

    @contextmanager
    def updating_all_over(self) -> Iterator[None]:
        """Update ten random pages a second, and write them out once a second."""
        script = f"\\set page random(0, {LARGE_ROWS // ROWS_PER_PAGE})\n{SCATTERED_UPDATE};\n" * 10 + "checkpoint;"
        load = f"printf %s {shlex.quote(script)} | pgbench --no-vacuum --rate 1 --time 3600 --file - postgres"
        process = self.app.start(f"exec db --user postgres -- sh -c {shlex.quote(load)}")
        yield
        if process.poll() is not None:
            raise RuntimeError(process.communicate()[0].decode())
        process.kill()

    def measure_pauses(self, rounds: int) -> list[float]:
        return [json.loads(self.app.type("backup now --json"))["pause"] for _ in range(rounds)]

    def compare_with_restic(self) -> dict[str, _Seconds]:
        """Time a first backup and its restore, each by turns with plain restic."""
        ours = self._back_up_first()
        backup = _Seconds(ours, self._time_restic(f"restic init; restic backup {' '.join(self._list_disks())}"))
        script = "restic restore latest --verify --target restored; sync --file-system restored"
        restore = _Seconds(self.restore_copy(), self._time_restic(script))
        shutil.rmtree(self._node.home / "restored")
        self._server.remove("plain")
        return {"a first backup": backup, "a restore": restore}

    def restore_copy(self) -> float:
        """Return the seconds from the order of a copy until it has its data."""
        copy = self._manager.reservation_list().reservations[-1].id + 1
        seconds = self._time_command(
            f"restore --name copy --node {self._node.node_id}",
            is_signed=lambda: self._manager.reservation_list(state="deploy").reservations[-1].id == copy,
            is_done=lambda: self._get_status(copy).backup.restored,
        )
        self.delete(copy)
        return seconds

    def move(self) -> float:
        """Move the app to the other node, and return the longest time in which a visitor got no write acknowledged."""
        self._node = self.app.south if self._node is self.app.north else self.app.north
        first = len(self.app.acknowledged)
        moved = json.loads(self.app.sign(f"move --node {self._node.node_id} --json"))
        self.app.await_writes()
        times = list(self.app.acknowledged.values())[first - 1 :]
        self.delete(self.id)
        self.id = moved["reservation_id"]
        self._await_snapshot()
        return max(later - earlier for earlier, later in pairwise(times))

    def delete(self, reservation_id: int) -> None:
        self.app.grid.delete(self._manager.reservation_get(reservation_id=reservation_id))

    def _back_up_first(self) -> float:
        """Return the seconds from the signature of a new repository until its first snapshot."""
        url = self._server.url(f"place{next(self._places)}")
        revision = self._get_status(self.id).revision
        return self._time_command(
            f"up --backup {url}",
            is_signed=lambda: self._get_status(self.id).revision > revision,
            is_done=lambda: self._get_status(self.id).backup.repository.startswith(url),
        )

    def _await_snapshot(self) -> None:
        until(lambda: self._get_status(self.id).backup.last, "a snapshot", PATIENCE)

    def _list_disks(self) -> list[str]:
        volumes = self._manager.reservation_get(reservation_id=self.id).data_reservation.volumes
        workloads = self._node.folder / "workloads"
        return [str(next(workloads.glob(f"{self.id}-{volume.workload_id}.*")) / "disk") for volume in volumes]

    def _time_command(self, line: str, is_signed: Callable[[], object], is_done: Callable[[], object]) -> float:
        process = self.app.start(f"{line} --yes")
        until(lambda: is_signed() or process.poll(), "the signature")
        begun = time.monotonic()
        until(lambda: process.poll() or is_done(), line, PATIENCE)
        seconds = time.monotonic() - begun
        printed = process.communicate(timeout=PATIENCE)[0]
        if process.returncode:
            raise RuntimeError(printed.decode())
        return seconds

    def _time_restic(self, script: str) -> float:
        node = self._node
        repository = {"RESTIC_REPOSITORY": self._server.url("plain"), "RESTIC_PASSWORD": PASSWORD}
        begun = time.monotonic()
        node.run("sh", "-ec", script, env=node.environment | LOGIN | repository, timeout=PATIENCE)
        return time.monotonic() - begun

    def _get_status(self, reservation_id: int) -> Status:
        return self._manager.reservation_get(reservation_id=reservation_id, status=True).status
