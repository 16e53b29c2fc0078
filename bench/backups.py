"""The benchmark of backups: PostgreSQL with 350 MB on real nodes, beside plain restic on the same files."""

from __future__ import annotations

import io
import json
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout
from itertools import pairwise
from pathlib import Path

from rows import Row, compared, within_budget
from support.machines import nodes, public
from support.machines.hosts import Missing
from support.machines.ledger import PATIENCE, Ledger
from support.machines.real_node import RealGrid
from support.machines.repositories import LOGIN, PASSWORD, RestServer, install_restic
from support.waiting import until

from workloadmanager.models.replies import Status

BULK = "create table bulk as select n, md5(n::text) a, md5((-n)::text) b from generate_series(1, 1850000) n"


def measure_backups(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure a first backup, a restore, the pause of a backup, and the downtime of a move."""
    if reason := nodes.missing() or public.missing():
        raise Missing(reason)
    folder.chmod(0o711)  # users of containers have to pass through
    with redirect_stdout(io.StringIO()), RealGrid(folder, 0) as grid:  # the logs of the nodes are not for the table
        bench = _Bench(grid)
        backups = [bench.back_up_first(number) for number in range(rounds)]
        restores = [bench.restore(number) for number in range(rounds)]
        with bench.app.writing():
            snapshots = [json.loads(bench.app.type("backup now --json")) for _ in range(rounds)]
            gaps = [bench.move("north" if number % 2 else "south") for number in range(rounds)]
    size = f"{snapshots[0]['size'] / 1e6:.0f} MB"
    yield compared(f"a first backup of {size}", backups, "≤ 1.3", table="restic")
    yield compared("its restore into empty volumes", restores, "≤ 1.3", table="restic")
    pauses = [snapshot["pause"] for snapshot in snapshots]
    yield within_budget(f"pause of a backup, PostgreSQL of {size} under commits", 2, pauses)
    yield within_budget("that app is down during a move", 15, gaps)


class _Bench:
    """The app, and a REST server that both sides use."""

    def __init__(self, grid: RealGrid) -> None:
        self._manager = grid.world.manager
        self._server = RestServer(grid.add_host(9))
        self.app = Ledger(grid)
        grid.laptop.environment |= LOGIN
        install_restic(self.app.north)
        self.app.sign(f"up --node north --backup {self._server.url('first')}")
        self.app.type(f"exec db --user postgres -- psql -c '{BULK}' -c 'vacuum freeze analyze' -c checkpoint")
        self._id = 1

    def back_up_first(self, number: int) -> tuple[float, float]:
        """Return the seconds from the signature of a new repository until its first snapshot, and those of restic."""
        url = self._server.url(f"round{number}")
        revision = self._get_status(1).revision
        ours = self._time_command(
            f"up --backup {url}",
            is_signed=lambda: self._get_status(1).revision > revision,
            is_done=lambda: self._get_status(1).backup.repository.startswith(url),
        )
        volumes = self._manager.reservation_get(reservation_id=1).data_reservation.volumes
        workloads = self.app.north.folder / "workloads"
        disks = [str(next(workloads.glob(f"1-{volume.workload_id}.*")) / "disk") for volume in volumes]
        return ours, self._time_restic(number, f"restic init; restic backup {' '.join(disks)}")

    def restore(self, number: int) -> tuple[float, float]:
        """Return the seconds from the order of a copy until it has its data, and those of restic."""
        copy = 2 + number
        ours = self._time_command(
            "restore --name copy --node north",
            is_signed=lambda: self._manager.reservation_list(state="deploy").reservations[-1].id == copy,
            is_done=lambda: self._get_status(copy).backup.restored,
        )
        self._delete(copy)
        theirs = self._time_restic(number, "restic restore latest --target restored; sync --file-system restored")
        shutil.rmtree(self.app.north.home / "restored")
        return ours, theirs

    def move(self, node: str) -> float:
        """Return the longest time in which a visitor got no write acknowledged."""
        until(lambda: self._get_status(self._id).backup.last, "a snapshot", PATIENCE)
        first = len(self.app.acknowledged)
        moved = json.loads(self.app.sign(f"move --node {node} --json"))
        self.app.await_writes()
        times = list(self.app.acknowledged.values())[first - 1 :]
        self._delete(self._id)
        self._id = moved["reservation_id"]
        return max(later - earlier for earlier, later in pairwise(times))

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

    def _time_restic(self, number: int, script: str) -> float:
        node = self.app.north
        repository = {"RESTIC_REPOSITORY": self._server.url(f"plain{number}"), "RESTIC_PASSWORD": PASSWORD}
        begun = time.monotonic()
        node.run("sh", "-ec", script, env=node.environment | LOGIN | repository, timeout=PATIENCE)
        return time.monotonic() - begun

    def _delete(self, reservation_id: int) -> None:
        self.app.grid.delete(self._manager.reservation_get(reservation_id=reservation_id))

    def _get_status(self, reservation_id: int) -> Status:
        return self._manager.reservation_get(reservation_id=reservation_id, status=True).status
