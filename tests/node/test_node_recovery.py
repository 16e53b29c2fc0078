"""Real nodes whose server is restored from a backup."""

import json
import shutil

import pytest
from support.machines.images import busybox
from support.machines.ledger import Ledger
from support.machines.real_node import shell
from support.waiting import until

from workloadmanager.cli import main

pytestmark = pytest.mark.node


@pytest.fixture
def operate(capsys):
    """Runs a command of the operator on the store of a grid, and returns its JSON document."""

    def run(grid, line):
        capsys.readouterr()
        assert main([*line.split(), "--store", grid.world.path, "--json"]) == 0, capsys.readouterr()
        return json.loads(capsys.readouterr().out)

    return run


def restore_server(grid, operate):
    with grid.manager_away() as store:
        store.rename(store.with_name("before"))
        operate(grid, f"bcdb restore {grid.folder}/night")


def await_reports(grid, reservation_ids):
    """Wait until all nodes have reported, with the texts that have the names of these reservations."""

    def have_reported():
        reply = grid.world.manager.recovery_get()
        named = [entry.reservation_id for entry in reply.forgotten if entry.name]
        return named == reservation_ids and not reply.silent_nodes

    until(have_reported, "the reports of all nodes")


def test_the_operator_adopts_one_forgotten_app_and_discards_another(grid, operate):
    here = grid()
    (node,) = here.nodes
    here.wait_for_offers()
    here.give_laptop_to_alice()
    manager = here.world.manager
    manager.store.backup(here.folder / "night")
    volumes = [{"workload_id": 1, "node_id": node.node_id, "size": 1}]
    orders = [here.world.order(volumes=volumes, name=name, signing_request_provision={}) for name in ("kept", "ended")]
    kept, ended = map(here.world.register_signed, orders)
    for reservation in (kept, ended):
        here.world.sign(reservation, "farmer", here.world.frank)
        here.wait(reservation)
    kept_disk, ended_disk = sorted(node.path(node.folder).glob("workloads/*/disk"))
    (kept_disk / "letter").write_text("dear Alice")

    restore_server(here, operate)
    await_reports(here, [kept.id, ended.id])
    with here.manager_away():
        assert "forgotten of reservations 1, 2" in operate(here, "attention")["recovery"]
        operate(here, f"recovery discard {ended.id} --delete-data")
        assert operate(here, "recovery adopt")["adopted"] == [kept.id]
        assert operate(here, "recovery confirm")["was_unconfirmed"]
    here.wait(kept)
    until(lambda: not ended_disk.parent.exists(), "the deletion")
    assert (kept_disk / "letter").read_text() == "dear Alice"


@pytest.mark.long
def test_a_restored_server_gets_the_results_that_it_has_lost_of_the_apps_that_it_knows(grid, operate):
    here = grid()
    (node,) = here.nodes
    check = {"test": ["CMD", "test", "!", "-e", "/ill"], "interval": 1, "retries": 1}
    container = here.container(node, options={"healthcheck": check})
    reservation = here.wait(here.order(networks=[here.network(node)], containers=[container]))
    here.inside(reservation, 2, "touch /ill")
    until(lambda: here.status(reservation)["2"] == "error", "the failed health check")
    here.world.manager.store.backup(here.folder / "night")
    here.inside(reservation, 2, "rm /ill")
    here.wait(reservation)
    restore_server(here, operate)
    here.wait(reservation)


@pytest.mark.long
def test_a_database_that_has_moved_since_the_backup_ends_as_one_copy_with_all_its_rows(grid, operate):
    choir = Ledger(grid(0), "--trial-time", "1")
    here = choir.grid
    choir.sign("backup store vault --node gate --size 1GiB")
    choir.sign("up --node north --backup vault")
    with choir.writing():
        here.world.manager.store.backup(here.folder / "night")
        choir.sign("move choir --node south")
        choir.await_writes()

        restore_server(here, operate)
        await_reports(here, [1, 2, 3])
        choir.north.restart_agent()  # it compares all its workloads with the server's, as it does every ten minutes
        until(lambda: any(each.reverted for each in choir.get_status(2).workloads), "the refusal of the old revision")
        assert "recovery adopt" in choir.sign("up", status=1)
        with here.manager_away():  # one process cannot open the store twice
            assert operate(here, "recovery adopt")["adopted"] == [1, 2, 3]
            operate(here, "recovery confirm")
        assert "runs at https://choir.gw.example" in choir.sign("up")
        choir.await_writes()

    def list_states(reservation_id):
        workloads = choir.get_status(reservation_id).workloads
        return {(each.status, each.stopped) for each in workloads if each.name in ("web", "db")}

    until(lambda: (list_states(2), list_states(3)) == ({("ok", True)}, {("ok", False)}), "one running copy")
    assert "replace" in choir.sign("start 2", status=1)
    assert set(choir.acknowledged) <= set(choir.visit("/tokens"))
    choir.check_database()

    choir.type("down -v 2 --yes")
    choir.type("backup now")
    choir.sign("restore choir")
    assert set(choir.acknowledged) <= set(choir.visit("/tokens"))


@pytest.mark.long
def test_a_container_keeps_its_files_when_an_old_store_assigns_its_id_again(grid):
    here = grid()
    (node,) = here.nodes
    here.registry.push("example/keeper:1", busybox().but({}, Volumes={"/srv": {}}))
    here.wait(here.order(networks=[here.network(node)]))
    with here.manager_away() as store:
        shutil.copytree(store, here.folder / "backup")
    script = shell("echo dear Alice > /srv/letter; trap exit TERM; sleep 600 & wait")
    keeper = here.container(node, flist="docker://docker.io/example/keeper:1", entrypoint=script)
    lost = here.wait(here.order(containers=[keeper]))
    (disk,) = node.path(node.folder).glob(f"workloads/{lost.id}-1.*/disk")
    letter = until(lambda: next(disk.rglob("letter"), None), "the letter")

    with here.manager_away() as store:
        shutil.rmtree(store)
        (here.folder / "backup").rename(store)
    here.world.clock.now += 10
    other = here.wait(here.order(containers=[here.container(node)]))
    assert other.id == lost.id
    here.delete(other)

    assert not disk.is_mount()
    path = node.folder / disk.relative_to(node.path(node.folder))
    node.run("mount", "-o", "loop", path.with_name("disk.img"), path)
    assert letter.read_text() == "dear Alice\n"
