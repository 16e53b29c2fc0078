"""An operator who restores the server from an older backup, and the other customers whom that can hurt."""

import secrets
import shutil
from contextlib import contextmanager, suppress
from functools import partial

from support.machines.images import busybox
from support.waiting import until

from workloadmanager.cli import main
from workloadmanager.errors import Conflict


class Operator:
    """He follows ``docs/restoring.md``, "Restore the store".

    Attributes:
        keeps_ids: whether he puts the files back as they were, as ``bcdb restore`` of release 0.17 does. That release
            cannot open the store itself.
    """

    def __init__(self, grid):
        self._grid = grid
        self.keeps_ids = False

    @contextmanager
    def losing_all_changes(self):
        """Back the server up before a block, and restore it afterwards."""
        backup = self._grid.folder / "night"
        self._grid.world.manager.store.backup(backup)
        yield
        with self._grid.manager_away() as store:
            shutil.rmtree(store)
            if self.keeps_ids:
                shutil.copytree(backup, store, ignore=shutil.ignore_patterns("backup.json"))
            else:
                assert main(["bcdb", "restore", str(backup), "--store", str(store)]) == 0
        shutil.rmtree(backup)

    def recover(self, *reservation_ids):
        """Adopt what the nodes report, which has to be about these reservations."""
        manager = self._grid.world.manager

        def have_all_reported():
            reply = manager.recovery_get()
            return not reply.silent_nodes and {entry.reservation_id for entry in reply.forgotten} == set(
                reservation_ids
            )

        def adopt(reservation_id):
            with suppress(Conflict):  # its signed texts follow the first report
                return manager.recovery_adopt(reservation_id=reservation_id)

        until(have_all_reported, "the reports of the nodes")
        for reservation_id in reservation_ids:
            until(partial(adopt, reservation_id), f"the adoption of reservation {reservation_id}")
        manager.recovery_confirm()


class Neighbour:
    """Bob's container on the same node, with a letter in the folder where its image keeps data."""

    def __init__(self, grid, node):
        self._grid = grid
        self._node = node
        self._letter = secrets.token_hex(4)
        world = grid.world
        world.clock.now += 1  # nodes tell two reservations with one id apart by their times
        grid.registry.push("example/letters:1", busybox(Volumes={"/letters": {}}))
        name = f"letters-{self._letter}"
        network = grid.network(node, name=name, ports=10_000 + world.orders)  # above those that `up` chooses
        container = grid.container(
            node,
            flist="docker://docker.io/example/letters:1",
            network_connection=[{"network_id": name, "ipaddress": "10.10.1.2"}],
        )
        self.reservation = grid.order(world.bob, farmer=world.alice, networks=[network], containers=[container])
        grid.wait(self.reservation)
        self._container = node.podman("ps", "--quiet", "--filter", f"name=^wm-{self.reservation.id}-")
        node.podman("exec", self._container, "touch", f"/letters/{self._letter}")
        self.check()

    def check(self):
        folders = self._node.folder.glob(f"workloads/{self.reservation.id}-*")
        found = self._node.run("find", *folders, "-name", self._letter)
        assert found, f"the letter of reservation {self.reservation.id} is erased"

    def fill_disk(self):
        """Take all the space that his container can get. In a pool, that is the space of all."""
        script = "for size in 128M 4M 128K 4K; do while fallocate -l $size /letters/$((count += 1)); do :; done; done"
        self._node.podman("exec", self._container, "sh", "-c", script)

    def leave(self):
        self._grid.delete(self.reservation)
