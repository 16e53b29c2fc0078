"""Saves the traffic of all networks, in one thread.

Bytes come from a file that stays open. Only a network that has sent something to the internet costs a run of ``nft``.
"""

import logging
import sqlite3
import threading
import time
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from ...errors import Unavailable, in_words
from ..backups._app import origin_of
from ..backups._apps import NodeApps
from ..network._destinations import MAX_FLOWS, Flow, delete_flows, list_flows
from ..network._namespace import Namespace, TrafficCounters
from ..network._networks import NetworkManager
from ..system._process import BOOT_ID
from ..system._workload import LocalWorkload
from . import _store as store

logger = logging.getLogger(__name__)


class _CounterReading(NamedTuple):
    """One reading of a customer network's traffic counters on a node, in total and for each destination."""

    netns: Namespace
    counters: TrafficCounters
    flows: list[Flow]


class TrafficRecorder:
    """Records how much network traffic the apps on a node send, and to which addresses.

    Thread-safe. Failures are only logged: the kernel keeps what was not saved for the next attempt.
    """

    def __init__(self, folder: Path, networks: NetworkManager, apps: NodeApps) -> None:
        self._folder = folder
        self._networks = networks
        self._apps = apps
        self._boot_id = BOOT_ID.read_text("ascii")
        self._saved: dict[str, TrafficCounters] = {}  # by the name of their namespace
        self._lock = threading.Lock()

    def run(self, closed: threading.Event, interval: float) -> None:
        """Save all networks every ``interval`` seconds, until ``closed`` is set."""
        while not closed.wait(interval):
            self.save_all()

    def save_all(self) -> None:
        self._save(self._networks.list_all())

    def save_before_deletion(self, workload: LocalWorkload) -> None:
        """Save the networks of a workload's customer, while the node still knows that workload."""
        for connection in workload.spec.get("network_connection", ()):  # an earlier agent may have attached it
            if netns := self._networks.find(workload.customer, connection["network_id"]):
                netns.members.setdefault(connection["ipaddress"], workload)
        self._save(self._networks.list_by_customer(workload.customer))

    def forget(self, netns_name: str) -> None:
        """Forget the counters of a deleted network, as the next one can have its name."""
        try:
            with self._lock, store.open_traffic(self._folder) as database:
                self._saved.pop(netns_name, None)
                store.forget_counters(database, netns_name)
        except Unavailable as error:
            logger.warning("%s", error)

    def _save(self, namespaces: Iterable[Namespace]) -> None:
        with self._lock:
            readings = list(filter(None, map(self._read, namespaces)))
            now = int(time.time())
            try:
                with store.open_traffic(self._folder) as database:
                    store.erase_old(database, now)
                    for reading in readings:
                        self._write(database, reading, now)
            except Unavailable as error:
                logger.warning("%s", error)
                return
            for netns, counters, flows in readings:
                self._saved[netns.name] = counters
                try:
                    delete_flows(netns.path, flows)
                except (RuntimeError, OSError) as error:
                    _warn(netns, error)

    def _read(self, netns: Namespace) -> _CounterReading | None:
        """Return the traffic of a network; None if it has had none since the last time, or is gone."""
        saved = self._saved.get(netns.name, TrafficCounters())
        counters = netns.read_counters()
        if counters in (saved, TrafficCounters()):
            return None
        if counters.sent == saved.sent:
            return _CounterReading(netns, counters, [])
        try:
            return _CounterReading(netns, counters, list_flows(netns.path))
        except (RuntimeError, OSError, ValueError) as error:
            _warn(netns, error)
            return None

    def _write(self, database: sqlite3.Connection, reading: _CounterReading, now: int) -> None:
        netns, counters, flows = reading
        own_day = self._ensure_day(database, netns.owner, now)
        store.add_bytes(database, own_day, store.advance_counters(database, netns.name, self._boot_id, counters))
        if len(flows) >= MAX_FLOWS:
            store.mark_incomplete(database, own_day)
        for flow in flows:
            if sender := netns.members.get(flow.source):
                day_id = self._ensure_day(database, sender, now)
                store.add_flow(database, day_id, sender.options.name or sender.gwid, flow, now)
            else:
                store.add_flow(database, own_day, flow.source, flow, now)

    def _ensure_day(self, database: sqlite3.Connection, workload: LocalWorkload, now: int) -> int:
        app = self._apps.find(workload)
        return store.ensure_day(database, origin_of(workload), app.revision.name if app else "", now)


def _warn(netns: Namespace, error: Exception) -> None:
    if netns.egress:  # otherwise it has just been deleted
        logger.warning("the traffic of network %s could not be read: %s", netns.owner.gwid, in_words(error))
