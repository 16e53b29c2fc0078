"""Metrics for Prometheus. ``docs/reference/server.md`` says what to watch."""

import platform
import time
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from heapq import nlargest, nsmallest
from itertools import accumulate, chain, islice

from prometheus_client import generate_latest
from prometheus_client.core import HistogramMetricFamily, Metric
from prometheus_client.registry import Collector

from ..bcdb import Histogram
from ..rules import NextAction
from ._health import resident_bytes
from ._manifest import own_manifest
from ._runtime import Runtime

_MAX_NODES = 100
"""The maximum number of nodes with metrics of their own."""
_MAX_QUEUES = 10_000  # counting stops at this many queues
_MAX_ENTRIES = 1_000  # and at this many entries of a queue
_OFFLINE_THRESHOLDS = (60, 600, 3600)
"""Seconds without a poll; for each, a metric counts the nodes above it."""

_started = time.time()

Samples = Iterable[tuple[float, Mapping[str, str]]]


def metrics_of(runtime: Runtime) -> str:
    """Return all metrics as text, in the exposition format 0.0.4."""
    return generate_latest(_Snapshot(runtime)).decode()


class _Snapshot(Collector):
    """A Prometheus collector that gives the current metrics of a workload manager."""

    def __init__(self, runtime: Runtime) -> None:
        self._runtime = runtime
        self._now = runtime.context.clock()
        self._vitals = runtime.context.store.vitals(runtime.context.deadline_time())

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics that have samples."""
        groups = (self._process(), self._reservations(), self._queues(), self._polls(), self._calls(), self._actors())
        return (each for each in chain(*groups, self._store(), self._server()) if each.samples)

    def _process(self) -> Iterator[Metric]:
        python = platform.python_version()
        layout = str(self._vitals.layout)
        labels = {"version": own_manifest().version, "layout": layout, "python": python}
        yield _gauge("info", "Always 1; the labels say which version runs.", [(1, labels)])
        yield _gauge("process_start_time_seconds", "When this package was loaded, in Unix time.", _started)
        yield _gauge("process_resident_memory_bytes", "The memory that the process has.", resident_bytes())

    def _reservations(self) -> Iterator[Metric]:
        vitals = self._vitals
        states = [(vitals.reservations.get(int(state), 0), {"state": state.name}) for state in NextAction]
        yield _gauge("reservations", "Reservations by state.", states)
        help_text = "Deadlines that have passed and are not applied; at most 10000 are counted."
        yield _gauge("deadlines_overdue", help_text, vitals.overdue)
        late = max(self._now - vitals.oldest_deadline, 0) if vitals.overdue else 0
        yield _gauge("deadline_oldest_overdue_seconds", "Seconds since the earliest of them passed.", late)

    def _queues(self) -> Iterator[Metric]:
        yield _gauge("queue_entries", "Workloads that wait for their nodes.", self._vitals.pending)
        entries = []
        ages = []
        history = self._runtime.context.documents.history
        with self._runtime.context.store.read() as reader:
            queues = list(islice(reader.queues(), _MAX_QUEUES))
            for node_id, reservation_id, _ in nsmallest(_MAX_NODES, queues, key=lambda queue: queue[1]):
                entries.append((reader.count_pending(node_id, _MAX_ENTRIES), {"node": node_id}))
                since = history.since(reader.history(reservation_id)) or self._now
                ages.append((max(self._now - since, 0), {"node": node_id}))
        yield _gauge("queue_nodes", f"Nodes with waiting work; at most {_MAX_QUEUES} are counted.", len(queues))
        which = f"only for the {_MAX_NODES} nodes with the oldest waiting reservations."
        yield _gauge("node_queue_entries", f"Workloads that wait for a node, up to {_MAX_ENTRIES}; {which}", entries)
        yield _gauge("node_queue_oldest_seconds", f"Seconds that the first workload of a node waits; {which}", ages)

    def _polls(self) -> Iterator[Metric]:
        polls = self._runtime.context.meters.polls
        silences = polls.seconds_since_poll()
        yield _gauge("nodes_seen", "Nodes that polled this process within a day.", len(silences))
        offline = [
            (sum(1 for each, _ in silences if each > threshold), {"seconds": str(threshold)})
            for threshold in _OFFLINE_THRESHOLDS
        ]
        yield _gauge("nodes_silent", "Nodes that did not poll for more than this many seconds.", offline)
        longest = [(round(silence, 3), {"node": node_id}) for silence, node_id in nlargest(_MAX_NODES, silences)]
        help_text = f"Seconds since a node polled; only for the {_MAX_NODES} nodes with the oldest polls."
        yield _gauge("node_silence_seconds", help_text, longest)
        yield _gauge("polls_waiting", "Polls that wait for work.", polls.waiting)
        yield _counter("polls_left_out", "Polls that were not recorded, as there were too many nodes.", polls.left_out)

    def _calls(self) -> Iterator[Metric]:
        meters = self._runtime.context.meters.all()
        handled = [(meter.handled, name) for name, meter in meters.items()]
        yield _histogram("call_seconds", "Seconds that an actor spent on a call.", "call", handled)
        help_text = "Seconds from the start of a change in its actor until it was stored and answered."
        stored = [(meter.stored, name) for name, meter in meters.items()]
        yield _histogram("call_stored_seconds", help_text, "call", stored)
        refused = [
            (number, {"call": name, "kind": kind})
            for name, meter in meters.items()
            for kind, number in meter.refused.items()
        ]
        yield _counter("refusals", "Calls that were refused, by the kind of the error.", refused)

    def _actors(self) -> Iterator[Metric]:
        supervisor = self._runtime.supervisor
        inboxes = [(waiting, {"actor": name}) for name, waiting, _ in self._runtime.inboxes()]
        yield _gauge("inbox_messages", "Messages that wait for an actor.", inboxes)
        restarts = [(number, {"actor": name}) for name, number in supervisor.restarts.items()]
        yield _counter("actor_restarts", "Restarts of an actor.", restarts)
        yield _gauge("actors_down", "Actors that do not run, and wait for a restart.", len(supervisor.down))

    def _store(self) -> Iterator[Metric]:
        figures = self._vitals.writer
        file = self._vitals.room
        yield _gauge("changes_waiting", "Changes that wait to be stored.", self._vitals.waiting)
        yield _histogram("commit_changes", "Changes that were stored by one commit.", "", [(figures.batches, "")])
        help_text = "Seconds from the start of a transaction to its end."
        yield _histogram("transaction_seconds", help_text, "", [(figures.transactions, "")])
        help_text = "Seconds of a transaction that its commit to the disk took."
        yield _histogram("commit_seconds", help_text, "", [(figures.commits, "")])
        yield _counter("commit_failures", "Transactions that the disk refused.", figures.failed)
        if file.most:
            yield _gauge("store_size_bytes", "The size of the file.", file.size)
            yield _gauge("store_in_use_bytes", "The bytes of it that are in use.", file.in_use)
            yield _gauge("store_map_bytes", "The bytes that it can grow to.", file.most)
            yield _gauge("store_readers", "Open read transactions, of all processes.", file.readers)

    def _server(self) -> Iterator[Metric]:
        figures = self._runtime.server()
        if figures is None:
            return
        yield _gauge("gedis_connections", "Open connections.", figures.connections)
        yield _gauge("gedis_connections_most", "The limit on open connections.", figures.max_connections)
        yield _counter("gedis_connections", "Connections that were accepted.", figures.accepted)
        yield _counter("gedis_connections_refused", "Connections that were refused.", figures.refused)
        yield _counter("gedis_commands", "Commands that were read.", figures.commands)
        yield _counter("gedis_received_bytes", "Bytes that arrived.", figures.received)
        yield _counter("gedis_sent_bytes", "Bytes of replies.", figures.sent)
        yield _gauge("gedis_unsent_bytes", "Bytes of replies that clients have not read yet.", figures.unsent)
        if figures.certificate_until:
            help_text = "When the TLS certificate expires, in Unix time."
            yield _gauge("certificate_expires_seconds", help_text, figures.certificate_until)


def _metric(kind: str, name: str, help_text: str, samples: Samples | float) -> Metric:
    """Return a metric with one value, or with values and their labels."""
    metric = Metric(f"workloadmanager_{name}", help_text, kind)
    full_name = f"{metric.name}_total" if kind == "counter" else metric.name
    for value, labels in [(samples, {})] if isinstance(samples, int | float) else samples:
        metric.add_sample(full_name, dict(labels), value)
    return metric


_gauge = partial(_metric, "gauge")  # goes up and down
_counter = partial(_metric, "counter")  # only rises; ``_total`` is added to its name


def _histogram(name: str, help_text: str, label: str, samples: Iterable[tuple[Histogram, str]]) -> Metric:
    """Return the histograms that have counted something, each with the value of the label if there is one."""
    metric = HistogramMetricFamily(f"workloadmanager_{name}", help_text, labels=[label] if label else [])
    for histogram, value in samples:
        counts = list(accumulate(histogram.counts[:]))  # a copy, because other threads keep counting
        if counts[-1] or not label:
            buckets = list(zip([*map(str, histogram.bounds), "+Inf"], counts, strict=True))
            metric.add_metric([value] if label else [], buckets, histogram.total)
    return metric
