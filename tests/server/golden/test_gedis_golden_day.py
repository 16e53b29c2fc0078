"""A node's whole day at each of the five dates: it joins, polls, deploys, reports, deletes, and has nothing to do."""

import pytest

from workloadmanager.errors import NotFound
from workloadmanager.server import Gedis

from . import payloads
from .clients import CallFailed, Poller
from .documents import UNKNOWN


class Node:
    """A node of one epoch: each of its daemons calls with the same client."""

    def __init__(self, client, key, clock):
        self.client = client
        self.key = key
        self.clock = clock
        self.poller = Poller(client, key.node_id)
        self.running = {}
        self.log = []

    def boot(self, farm_id):
        """Join the farm, and tell what it has."""
        epoch = self.client.epoch
        added = self.client.add_node(payloads.node(epoch, self.key, farm_id=farm_id))
        assert added["node_id"] == self.key.node_id
        amount = {"cru": 4, "mru": 16, "hru": 2000, "sru": 512}
        hypervisor = {"hypervisor": None} if epoch.hypervisor else {}
        self._call("publish_interfaces", ifaces=payloads.interfaces(epoch))
        self._call("update_total_capacity", resource=amount)
        self._call("add_proof", proof={**payloads.PROOF, **hypervisor})
        self._call("uptime_update", uptime=60)

    def work(self):
        """Poll once, and do all of it; return what was deployed and what was deleted."""
        now = self.clock()
        deployed, deleted = [], []
        found = {one.gwid: one for one in self.poller.poll()}
        self.running |= {gwid: one for gwid, one in found.items() if gwid in self.running}
        expired = {gwid: one for gwid, one in self.running.items() if one.created + one.duration <= now}
        for one in {**expired, **found}.values():
            if one.to_delete or one.gwid in expired:
                self._delete(one)
                deleted.append(one.gwid)
            elif one.gwid not in self.running and one.created + one.duration > now and one.kind != UNKNOWN:
                self._deploy(one)
                deployed.append(one.gwid)
        self.clock.now += 10
        return deployed, deleted

    def _deploy(self, one):
        self.running[one.gwid] = one
        report = payloads.result(self.client.epoch, self.key, one.kind, one.gwid, at=self.clock())
        try:
            self.client.feedback(one.gwid, report)
        except CallFailed as failure:
            self.log.append(str(failure))  # and goes on
        self._report_reserved()
        if one.kind == "network":
            self._call("publish_wg_ports", ports=[2000])

    def _delete(self, one):
        self.running.pop(one.gwid, None)
        if self.client.epoch.deletes:
            self.client.deleted(one.gwid)
        self._report_reserved()

    def _report_reserved(self):
        key = self.client.epoch.reserved_key
        if key:
            self._call("update_reserved_capacity", **{key: {"cru": 1, "mru": 2, "hru": 0, "sru": 10}})

    def _call(self, method, **arguments):
        self.client.call_as_node(method, node_id=self.key.node_id, **arguments)


def test_a_whole_day(grid, client):
    """With reservations of every kind, one deleted by its customer and one by its deadline."""
    _live_a_day(grid, client)


def test_a_whole_day_at_a_closed_server(open_grid, epoch):
    """The same with a secret of the node in its address, by which it is known: it may do all that a node does."""
    secrets = {"node:" + payloads.NODE_ID: "the-secret-of-the-node"}
    grid = open_grid(Gedis(listen=("tcp://127.0.0.1:0",), closed=True, secrets=secrets))
    _live_a_day(grid, grid.client(epoch, address=grid.address.replace("tcp://", "tcp://the-secret-of-the-node@")))
    with pytest.raises(CallFailed, match="log in"):
        grid.client(epoch).poll(grid.node.node_id)


def _live_a_day(grid, client):
    epoch = client.epoch
    node = Node(client, grid.node, grid.clock)
    node.boot(grid.farm_id)
    assert node.work() == ([], [])
    large, small = grid.deployed(grid.every_kind()), grid.deployed()
    of_large = [f"{large}-{each}" for each in range(1, 6) if epoch.kubernetes or each != 5]
    deployed, deleted = node.work()
    assert (sorted(deployed), deleted) == (sorted([*of_large, f"{small}-1"]), [])
    assert len(grid.reservation(large).results) == len(of_large)
    assert node.work() == ([], [])
    grid.to_be_deleted(large)
    deployed, deleted = node.work()
    assert (deployed, sorted(deleted)) == ([], of_large)
    grid.clock.now += 3600
    deployed, deleted = node.work()
    assert deployed == []
    assert f"{small}-1" in deleted
    assert (node.running, node.log) == ({}, [])
    _everything_is_gone(grid, node, large, small)


def _everything_is_gone(grid, node, *reservations):
    """The first client reports no deletion, so the server sends them for a day, and then reports for it."""
    states = [grid.state(number) for number in reservations]
    if node.client.epoch.deletes:
        assert states == ["deleted", "deleted"]
        assert node.work() == ([], [])
        assert node.poller.poll() == []
    else:
        assert states == ["delete", "delete"]
        assert node.work() == ([], [])
        assert node.poller.client.poll(node.key.node_id) != []
        grid.clock.now += 86_400
        node.poller.client.poll(node.key.node_id)
        with pytest.raises(NotFound):  # answered after the reports that the poll made
            grid.manager.workload_deleted(workload_id="999999-1")
        grid.manager.store.write(lambda _: None)
        for number in reservations:
            known = grid.manager.reservation_get(reservation_id=number, history=True)
            assert (known.reservation.next_action, known.history[-1].call) == ("deleted", "deletion_assumed")
        assert node.poller.client.poll(node.key.node_id) == []


def test_a_day_with_a_restart_of_the_node(grid, client):
    """It forgot everything, polls from 0, and deploys what still is to run, and only that."""
    kept, gone = grid.deployed(), grid.deployed()
    Node(client, grid.node, grid.clock).work()
    grid.to_be_deleted(gone)
    rebooted = Node(grid.client(client.epoch), grid.node, grid.clock)
    rebooted.boot(grid.farm_id)
    deployed, _ = rebooted.work()
    assert (deployed, rebooted.log) == ([f"{kept}-1"], [])
    assert grid.state(kept) == "deploy"
