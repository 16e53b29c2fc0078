"""The nodes that their farmers have to approve or to fix, and the offline ones, which also concern customers."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from itertools import chain
from typing import NamedTuple

import msgspec

from ...bcdb import Filter, Key, Reader
from ...bcdb._restored import read_unconfirmed_id
from ...rules import Availability, NextAction, is_online
from ...rules.status._node_warnings import list_warnings
from ..runtime._context import Context
from ._lost_nodes import LOST, offline_nodes

APPROVE = "nodes_approve"  # a farmer's task: to approve a node
OFFLINE = "node_offline"  # a farmer's task: to look after an offline node
COMPARE = "compare_payments"  # a farmer's task after a restore of the server; it names one of his nodes
OUTAGE = "outage"  # a customer's task: to ask the farmer about an offline node, or to go elsewhere
_AVAILABILITY = "node_availability"  # a collection of the directory
_NODES_PER_SECOND = 200  # the table is reused for one second for each this many nodes
_MAX_RESERVATIONS = 101  # one more than a reply lists, which then says that it leaves some out

_decode = msgspec.msgpack.Decoder(Availability).decode


class NodeTask(NamedTuple):
    """A to-do about one node for a farmer or a customer, such as to approve the node, or to note that it is offline."""

    node_id: str
    does: str  # `APPROVE`, `COMPARE`, `OFFLINE`, `OUTAGE`, or a key of `NODE_WARNINGS`
    seen: int = 0  # when an offline node polled last, in Unix time
    reservations: tuple[int, ...] = ()  # the first ones that run on an offline node; a customer gets only her own


class NodeTasks:
    """Makes people's to-dos about nodes: those that wait for approval, and offline ones with running reservations.

    To find them, it reads all nodes. A large grid does that only every few seconds, so that a page stays cheap.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._found: Mapping[int, list[NodeTask]] = {}
        self._valid_during = range(0)  # the times at which this is reused

    def by_person(self) -> Mapping[int, list[NodeTask]]:
        """Return the tasks of all farmers and customers, by threebot id."""
        now = self._context.clock()
        if now not in self._valid_during:
            with self._context.store.read() as reader:
                stored = list(reader.documents(_AVAILABILITY))
            self._found = self._find_tasks(stored)
            self._valid_during = range(now, now + len(stored) // _NODES_PER_SECOND)
        return self._found

    def of(self, tid: int) -> list[NodeTask]:
        """Return the tasks of one person. They are checked again, so that finished ones are gone at once."""
        node_ids = {task.node_id for task in self.by_person().get(tid, ())}
        if not node_ids:
            return []
        stored = self._context.store.get_documents({_AVAILABILITY: node_ids})[_AVAILABILITY]
        return self._find_tasks(sorted(stored.items())).get(tid, [])

    def _find_tasks(self, stored: Iterable[tuple[Key, bytes]]) -> Mapping[int, list[NodeTask]]:
        """Return the tasks about some nodes by threebot id, given the stored availability of the nodes."""
        context = self._context
        now = context.clock()
        nodes = {str(key): _decode(body) for key, body in stored}
        unapproved = [node_id for node_id, node in nodes.items() if node.waits]
        suspects = [node_id for node_id, node in nodes.items() if node.seen and not is_online(node.seen, now)]
        found = defaultdict[int, list[NodeTask]](list, self._find_comparisons(nodes.keys() - unapproved))
        for tid, task in self._find_warnings(nodes):
            found[tid].append(task)
        if not unapproved and not suspects:
            return found
        offline = offline_nodes(context, suspects)
        with context.store.read() as reader:
            lost = reader.get_documents(LOST, offline)
            running = {node_id: _find_running(reader, node_id) for node_id in sorted(offline) if node_id not in lost}
        farmers = context.nodes.farmers_of({*unapproved, *running})
        for node_id in unapproved:
            if node_id in farmers:
                found[farmers[node_id]].append(NodeTask(node_id, APPROVE))
        for node_id, by_customer in running.items():
            tasks = {tid: (OUTAGE, numbers) for tid, numbers in by_customer.items()}
            if by_customer and node_id in farmers:  # a farmer who is a customer there, too, gets only this task
                tasks[farmers[node_id]] = OFFLINE, sorted(chain(*by_customer.values()))
            for tid, (does, numbers) in tasks.items():
                found[tid].append(NodeTask(node_id, does, offline[node_id], tuple(numbers[:_MAX_RESERVATIONS])))
        return found

    def _find_warnings(self, nodes: Mapping[str, Availability]) -> Iterator[tuple[int, NodeTask]]:
        """Yield each warning of an approved node, after the threebot id of its farmer."""
        warned = {node_id for node_id, node in nodes.items() if (node.warnings or node.is_cloned) and not node.waits}
        if not warned:
            return
        for node_id, tid in sorted(self._context.nodes.farmers_of(warned).items()):
            for does in list_warnings(nodes[node_id]):
                yield tid, NodeTask(node_id, does)

    def _find_comparisons(self, node_ids: Collection[str]) -> dict[int, list[NodeTask]]:
        """Return a task for each farmer who may have confirmed payments that a restored store has forgotten."""
        with self._context.store.read() as reader:
            if not read_unconfirmed_id(reader):
                return {}
        known = self._context.parties((), node_ids)
        return {known.farmers[node_id]: [NodeTask(node_id, COMPARE)] for node_id in sorted(known.tariffs)}


def _find_running(reader: Reader, node_id: str) -> Mapping[int, list[int]]:
    """Return the ids of the deployed reservations on a node, by customer."""
    found = defaultdict[int, list[int]](list)
    for record in reader.find(Filter(node_id=node_id, states=(NextAction.deploy,))):
        found[record.customer_tid].append(record.id)
    return found
