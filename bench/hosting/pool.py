"""The benchmark of a pool: the commits of PostgreSQL beside a plain folder, and the pause of its backup."""

import io
import json
import re
import shlex
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path

from hosting.backups import BULK_TABLE, SMALL_ROWS, list_inserts
from measuring import take_turns
from rows import Row, compared, per_second, within_budget
from support.machines import nodes
from support.machines.hosts import Missing
from support.machines.ledger import PATIENCE
from support.machines.node_grids import application
from support.machines.real_node import RealGrid, pool_of
from support.machines.repositories import LOGIN, RestServer, push_restic_images
from support.waiting import until

DATA = "/var/lib/postgresql/data"
COMMAND = "-c max_wal_size=128MB"
COMPOSE = f"""\
name: choir
services:
  db: {{image: "postgres:15", command: {COMMAND}, environment: {{POSTGRES_PASSWORD: word}}, volumes: ["rows:{DATA}"]}}
volumes: {{rows: }}
"""
PREPARE = "until pg_isready -q -h 127.0.0.1; do sleep 1; done; pgbench --initialize --quiet"
EXEC = "exec db --user postgres --"

Shell = Callable[[str], str]
"""Runs a script in a container of PostgreSQL, and returns what it prints."""


def measure_pool(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure the commits and the backups of a database in a pool."""
    if reason := nodes.missing():
        raise Missing(reason)
    folder.chmod(0o711)  # users of containers have to pass through
    with redirect_stdout(io.StringIO()), RealGrid(folder, 0) as grid:  # the logs of the node are not for the table
        in_pool = _deploy(grid)
        on_folder = _start_by_hand(grid)
        in_pool(PREPARE)
        on_folder(PREPARE)
        rates = take_turns(rounds, partial(_measure_commits, in_pool), partial(_measure_commits, on_folder))
        pause = _measure_pauses(grid, in_pool, rounds)
    yield compared("commits of PostgreSQL in a pool, beside a plain folder", rates, "≥ 0.80", unit=per_second)
    yield pause


def _deploy(grid: RealGrid) -> Shell:
    grid.add_node(sizes=pool_of("3GiB")).start_agent()
    grid.registry.push("library/postgres:15", application("postgres"))
    push_restic_images(grid.registry)
    grid.accept_alice()
    grid.wait_for_offers()
    grid.give_laptop_to_alice()
    (grid.laptop.home / "compose.yaml").write_text(COMPOSE)
    grid.type_as_alice("up --yes")
    return lambda script: grid.type_as_alice(f"{EXEC} sh -ec {shlex.quote(script)}")


def _start_by_hand(grid: RealGrid) -> Shell:
    podman = partial(grid.laptop.run, "podman", timeout=PATIENCE)
    rows = grid.laptop.home / "rows"
    rows.mkdir()
    options = ("--detach", "--name=db", "--network=none", "-ePOSTGRES_PASSWORD=word", f"-v{rows}:{DATA}")
    podman("run", *options, "docker.io/library/postgres:15", *COMMAND.split())
    return partial(podman, "exec", "--user=postgres", "db", "sh", "-ec")


def _measure_commits(shell: Shell) -> float:
    printed = shell("pgbench --builtin simple-update --client 4 --time 4")
    return float(re.findall(r"tps = ([0-9.]+)", printed)[0])


def _measure_pauses(grid: RealGrid, shell: Shell, rounds: int) -> Row:
    shell(PREPARE)  # so that the size does not depend on the rate of the commits
    for statement in (BULK_TABLE, *list_inserts(1, SMALL_ROWS)):
        shell(f"psql -c {shlex.quote(statement)}")
    size = int(shell(f"du --bytes --summarize {DATA}").split()[0])
    grid.laptop.environment |= LOGIN
    app = json.loads(grid.type_as_alice(f"up --backup {RestServer(grid.add_host(9)).url('pool')} --yes --json"))
    get_app = partial(grid.world.manager.reservation_get, reservation_id=app["reservation_id"], status=True)
    until(lambda: get_app().status.backup.last, "the first snapshot", PATIENCE)
    load = grid.start_as_alice(f"{EXEC} pgbench --builtin simple-update --rate 50 --time 3600")
    until(lambda: "1" in shell("psql -Atc 'select 1 from pgbench_history limit 1'"), "a commit")
    pauses = [json.loads(grid.type_as_alice("backup now --json"))["pause"] for _ in range(rounds)]
    if load.poll() is not None:
        raise RuntimeError(load.communicate()[0].decode())
    return within_budget(f"pause of a backup in a pool, PostgreSQL of {size / 1e6:.0f} MB under commits", 1, pauses)
