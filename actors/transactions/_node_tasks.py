"""The nodes that their farmers have to approve, or to look after."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from itertools import islice
from typing import NamedTuple

import msgspec

from ...bcdb import Filter, Key, Reader
from ...rules import Availability, NextAction
from ..runtime._context import Context
from ._lost_nodes import LOST, OFFLINE_AFTER, offline_nodes

APPROVE = "nodes_approve"  # a farmer's task: to approve a node
OFFLINE = "node_offline"  # a farmer's task: to look after an offline node
_AVAILABILITY = "node_availability"  # a collection of the directory
_NODES_PER_SECOND = 200  # the table is reused for one second for each this many nodes
_MAX_RESERVATIONS = 100

_decode = msgspec.msgpack.Decoder(Availability).decode


class NodeTask(NamedTuple):
    """What a farmer has to do about one node."""

    node_id: str
    does: str  # `APPROVE` or `OFFLINE`
    seen: int = 0  # when an offline node polled last, in Unix time
    reservations: tuple[int, ...] = ()  # the first ones that run on an offline node


class NodeTasks:
    """Finds the nodes that wait for approval, and those with running reservations that are offline.

    To find them, it reads all nodes. A large grid does that only every few seconds, so that a page stays cheap.
    """

    def __init__(self, context: Context) -> None:
        self._context = context
        self._found: Mapping[int, list[NodeTask]] = {}
        self._valid_during = range(0)  # the times at which this is reused

    def by_farmer(self) -> Mapping[int, list[NodeTask]]:
        """Return the tasks of all farmers, by threebot id."""
        now = self._context.clock()
        if now not in self._valid_during:
            with self._context.store.read() as reader:
                stored = list(reader.documents(_AVAILABILITY))
                tasks = self._tasks_among(reader, stored)
            self._found = self._group(tasks)
            self._valid_during = range(now, now + len(stored) // _NODES_PER_SECOND)
        return self._found

    def of(self, farmer_tid: int) -> list[NodeTask]:
        """Return the tasks of one farmer. They are checked again, so that finished ones are gone at once."""
        node_ids = {task.node_id for task in self.by_farmer().get(farmer_tid, ())}
        if not node_ids:
            return []
        with self._context.store.read() as reader:
            return self._tasks_among(reader, sorted(reader.get_documents(_AVAILABILITY, node_ids).items()))

    def _tasks_among(self, reader: Reader, stored: Iterable[tuple[Key, bytes]]) -> list[NodeTask]:
        """Return the tasks about some nodes, given their stored availability."""
        nodes = {str(key): _decode(body) for key, body in stored}
        before = self._context.clock() - OFFLINE_AFTER
        tasks = [NodeTask(node_id, APPROVE) for node_id, node in nodes.items() if node.waits]
        suspects = [node_id for node_id, node in nodes.items() if 0 < node.seen < before]
        offline = offline_nodes(self._context, suspects) if suspects else {}
        for node_id in sorted(offline.keys() - reader.get_documents(LOST, offline).keys()):
            running = reader.find_ids(Filter(node_id=node_id, states=(NextAction.deploy,)))
            if reservations := tuple(islice(running, _MAX_RESERVATIONS)):
                tasks.append(NodeTask(node_id, OFFLINE, offline[node_id], reservations))
        return tasks

    def _group(self, tasks: Collection[NodeTask]) -> Mapping[int, list[NodeTask]]:
        farmers = self._context.farmers_of({task.node_id for task in tasks}) if tasks else {}
        found = defaultdict[int, list[NodeTask]](list)
        for task in tasks:
            if task.node_id in farmers:
                found[farmers[task.node_id]].append(task)
        return found
