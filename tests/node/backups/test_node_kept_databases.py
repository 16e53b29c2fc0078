"""A real PostgreSQL whose file names no volume, through the commands, on nodes with and without a pool."""

import json

import pytest
from support.machines.node_grids import application
from support.machines.real_node import SMALL, pool_of
from support.machines.releases import install_release
from support.machines.repositories import LOGIN, RestServer
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
name: choir
services:
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: correct-horse}
    healthcheck: {test: pg_isready -h 127.0.0.1, start_period: 10m, start_interval: 500ms}
"""
ROWS = "/var/lib/postgresql/data"


class Choir:
    """Alice's database, and a bucket for its backups."""

    def __init__(self, grid):
        self.grid = grid
        self.backup = f"--backup {RestServer(grid.add_host(9)).url('bucket')}"
        grid.registry.push("restic/restic:0.18.1", application("restic"))
        grid.registry.push("library/postgres:15", application("postgres"))
        grid.accept_alice()
        grid.wait_for_offers()
        grid.give_laptop_to_alice()
        grid.laptop.environment |= LOGIN
        self.write(COMPOSE)

    def write(self, text):
        (self.grid.laptop.home / "compose.yaml").write_text(text)

    def type(self, line, status=0):
        return " ".join(self.grid.type_as_alice(line, status, 900).split())

    def sign(self, line, status=0):
        return self.type(f"{line} --yes --timeout 600", status)

    def ask(self, statement, app="choir"):
        return self.type(f'exec {app}/db --user postgres -- psql -qAtc "{statement}"')

    def add_row(self, name):
        self.ask(f"create table if not exists singers (name text); insert into singers values ('{name}')")  # noqa: S608

    def list_rows(self, app="choir"):
        until(lambda: not self.grid.try_as_alice(f"exec {app}/db -- pg_isready -h 127.0.0.1")[0], "the database")
        return self.ask("select name from singers order by 1", app).split()

    def back_up(self):
        return json.loads(self.type("backup now choir --json"))["snapshot_id"]


@pytest.mark.parametrize("is_pooled", [True, False], ids=["from a pool", "into a pool"])
def test_a_postgresql_without_any_volumes_key_comes_back_with_its_rows_from_a_restore_a_copy_and_a_move(
    grid, is_pooled
):
    here = grid(0)
    sizes = (pool_of("2GiB"), SMALL) if is_pooled else (SMALL, pool_of("2GiB"))
    first, second = (here.add_node("--trial-time", "1", sizes=each).start_agent().node_id for each in sizes)
    choir = Choir(here)
    choir.sign(f"up --node {first} {choir.backup}")
    choir.add_row("ada")
    snapshot = choir.back_up()
    choir.add_row("bea")

    assert "Warning: the" not in choir.sign(f"restore choir --at {snapshot}")
    assert choir.list_rows() == ["ada"]

    assert "starts empty" not in choir.sign(f"restore choir --at {snapshot} --name copy --node {second}")
    choir.sign("start copy")
    assert choir.list_rows("copy") == ["ada"]
    choir.type("down -v --yes --name copy")

    choir.add_row("cleo")
    choir.sign(f"move choir --node {second}")
    assert choir.list_rows() == ["ada", "cleo"]
    choir.type("exec choir/db --user postgres -- pg_amcheck --install-missing --heapallindexed postgres")

    choir.write(f"{COMPOSE}    volumes: [rows:{ROWS}]\nvolumes: {{rows: }}\n")
    choir.sign("up --volume-size rows=1GiB")
    assert f"The volume rows gets what the snapshot has in {ROWS}" in choir.sign(f"restore choir --at {snapshot}")
    assert choir.list_rows() == ["ada"]


def test_a_folder_that_exceeds_the_disk_of_a_rented_container_arrives_in_the_advised_way(grid):
    here = grid(0)
    pool, rented = (here.add_node("--trial-time", "1", sizes=each).start_agent() for each in (pool_of("3GiB"), SMALL))
    choir = Choir(here)
    choir.sign(f"up --node {pool.node_id} {choir.backup}")
    choir.add_row("ada")
    choir.type(f"exec db -- sh -c 'yes | head -c 1100000000 > {ROWS}/large'")
    snapshot = choir.back_up()
    for line in ("move choir", "restore choir --name copy"):
        assert "has 1 GiB for what is on no volume" in choir.sign(f"{line} --node {rented.node_id}", 1)
    assert len(here.world.manager.reservation_list().reservations) == 1

    choir.write(f"{COMPOSE}    volumes: [rows:{ROWS}]\nvolumes: {{rows: }}\n")
    choir.sign(f"up --name copy --node {rented.node_id} --volume-size rows=2GiB {choir.backup}")
    choir.sign(f"restore copy --from choir --at {snapshot}")
    assert choir.list_rows("copy") == ["ada"]
    assert choir.type(f"exec copy/db -- stat -c %s {ROWS}/large") == "1100000000"


def test_a_node_of_0_22_takes_no_such_backups_and_after_its_upgrade_its_snapshots_erase_nothing(grid, tmp_path):
    here = grid(0)
    node = here.add_node("--trial-time", "1", sizes=pool_of("2GiB"))
    today = node.program
    node.program = install_release("a015e944", tmp_path)
    node.start_agent()
    choir = Choir(here)
    sleeper = f"{{image: 'postgres:15', command: sleep 9999, tmpfs: {ROWS}, init: true, restart: always}}"
    choir.write(f"name: choir\nservices:\n  db: {sleeper}")
    choir.sign(f"up {choir.backup}")
    choir.write(f"{COMPOSE}    restart: always\n")
    choir.sign("up")
    choir.add_row("ada")
    earlier = choir.back_up()
    assert "in no backup" in choir.type("ps")
    choir.sign("up --name other")
    assert "its farmer has to upgrade it" in choir.sign(f"up --name other {choir.backup}", 1)
    choir.type("down -v --yes --name other")
    started = choir.ask("select pg_postmaster_start_time()")

    node.kill_agent()
    node.program = today
    node.start_agent()
    until(lambda: "in no backup" not in choir.type("ps"), "the upgrade")
    choir.sign("up")
    choir.add_row("bea")
    later = choir.back_up()
    assert choir.ask("select pg_postmaster_start_time()") == started
    choir.add_row("cleo")
    assert f"lacks the data of db in {ROWS}, so that stays as it is" in choir.sign(f"restore choir --at {earlier}")
    assert choir.list_rows() == ["ada", "bea", "cleo"]
    choir.sign(f"restore choir --at {later}")
    assert choir.list_rows() == ["ada", "bea"]
