"""Customers, farmers and nodes that try another server if one does not answer, and record the replies."""

import itertools
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from crash.people import BEGINNING, MACHINES, farmers_of, order, report, signed
from crash.workers import chance

import workloadmanager
from workloadmanager.errors import WorkloadManagerError

CALL_TIMEOUT = 30.0
"""Seconds to wait for a call, before the next server is tried."""


class Replies:
    """The replies to the clients.

    Attributes:
        registered: the id of each reservation that was registered and paid, by its description.
        reported: the workloads whose result was accepted, by node.
        stall: the longest time without a registration, in seconds, since it was set to 0.
    """

    def __init__(self):
        self.registered, self.reported = {}, {node_id: set() for node_id in MACHINES}
        self.stall, self._last, self._lock = 0.0, time.monotonic(), threading.Lock()

    def note(self, token, number):
        """Record a reservation that was registered and paid."""
        with self._lock:
            self.registered[token] = number
            now = time.monotonic()
            self.stall, self._last = max(self.stall, now - self._last), now


@contextmanager
def running(addresses, customers):
    """Run customers, farmers and nodes until the block ends, and the nodes have no more work."""
    replies, ended = Replies(), threading.Event()
    with ThreadPoolExecutor(customers + len(MACHINES)) as pool:
        registering = [
            pool.submit(_register, _asking(addresses, each), each, replies, ended) for each in range(customers)
        ]
        polling = [
            pool.submit(_poll, _asking(addresses, place), node_id, replies.reported[node_id], registering)
            for place, node_id in enumerate(MACHINES)
        ]
        try:
            yield replies
        finally:
            ended.set()
        for future in (*registering, *polling):
            future.result(300)


def _asking(addresses, place):
    """Return a function that calls one server, and the next one if it does not answer."""
    clients = [workloadmanager.connect(address, timeout=CALL_TIMEOUT) for address in addresses]
    places = itertools.count(place)
    current = next(places)

    def ask(name, **arguments):
        nonlocal current
        for _ in range(20):
            try:
                return getattr(clients[current % len(clients)], name)(**arguments)
            except WorkloadManagerError as error:
                if error.kind not in ("unavailable", "overloaded"):
                    raise
                current = next(places)
        raise AssertionError("no server answers")

    return ask


def _register(ask, place, replies, ended):
    """Register signed reservations, and sign each one for its farmers."""
    random = chance(place)
    for number in itertools.count():
        if ended.is_set():
            return
        token = f"customer {place}, reservation {number}"
        wanted = order(random, token, BEGINNING, signs=True, cosigned=False, seconds=900_000)
        made = ask("reservation_register", **wanted)
        for tid in farmers_of(made):
            ask("sign_farmer", reservation_id=made.id, tid=tid, signature=signed(tid, "farmer", made.json, made.id))
        replies.note(token, made.id)


def _poll(ask, node_id, reported, registering):
    """Poll and report for a node, until all customers have finished and there is no more work."""
    cursor = 0
    while True:
        is_last = all(future.done() for future in registering)
        listed = [each.workload_id for each in ask("workloads_list", node_id=node_id, cursor=cursor).workloads]
        for gwid in listed:
            result = report(MACHINES[node_id], gwid, 1, "runs", BEGINNING)
            ask("set_workload_result", global_workload_id=gwid, result=result, node_id=node_id)
            reported.add(gwid)
        cursor = max([cursor, *(int(gwid.partition("-")[0]) + 1 for gwid in listed)])
        if is_last and not listed:
            return
        time.sleep(0.02)  # a short pause between polls
