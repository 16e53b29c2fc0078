"""Repeated failovers of the database neither lose nor repeat an acknowledged change."""

import signal
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from crash.people import workloads_of
from failover.clients import running
from failover.cluster import Cluster
from failover.serving import served, start

from workloadmanager.bcdb import open_store

CUSTOMERS, SERVERS = 16, 3
LOAD = 1.0
"""Seconds of load before and after the loss of a primary."""

APPENDED = 10**9
"""The id of a separate history, higher than all reservations."""

STALLS = {signal.SIGKILL: 10.0, signal.SIGSTOP: 40.0}
"""The longest time without a registration, in seconds: a frozen primary times out after ten."""


@pytest.fixture(scope="module")
def cluster():
    """A primary with two standbys, one of which has to confirm each change."""
    with TemporaryDirectory(prefix="workloadmanager-") as folder, Cluster(Path(folder)) as started:
        yield started


def count(transaction):
    """Increase a counter."""
    return transaction.next_number("counted")


def discrepancies(address, replies):
    """Compare the store with the replies to the clients."""
    with start(address) as manager:
        stored = {each.id: each for each in manager.reservation_list().reservations}
        problems = manager.store.check()
    tokens = Counter(each.data_reservation.description for each in stored.values())
    wanted = [
        workload
        for number in replies.registered.values()
        for workload in (workloads_of(stored[number]) if number in stored else ())
    ]
    return {
        "lost": [token for token, number in replies.registered.items() if number not in stored],
        "stored twice": [token for token, times in tokens.items() if times > 1],
        "not seen by their nodes": [gwid for node_id, gwid in wanted if gwid not in replies.reported[node_id]],
        "problems": list(problems),
    }


def test_what_was_acknowledged_survives_the_loss_of_the_primary(cluster, amount):
    """Every second primary is frozen instead of killed, and one of our own servers is killed too."""
    stalls = {signal.SIGKILL: [], signal.SIGSTOP: []}
    with ExitStack() as stack:
        servers = [stack.enter_context(served(cluster.address)) for _ in range(SERVERS)]
        with running([address for address, _ in servers], CUSTOMERS) as replies:
            for number in range(amount["failovers"]):
                time.sleep(LOAD)
                replies.stall, before = 0.0, len(replies.registered)
                sent = (signal.SIGKILL, signal.SIGSTOP)[number % 2]
                cluster.send(sent, cluster.primary)
                lost = cluster.promote()
                while len(replies.registered) < before + CUSTOMERS:
                    time.sleep(0.05)  # a sample
                time.sleep(LOAD)
                stalls[sent].append(replies.stall)
                cluster.clone(lost)  # which kills it first, as the watchdog of its machine would
                if number == amount["failovers"] // 2:
                    servers[0][1].kill()
    longest = {sent: max(times, default=0.0) for sent, times in stalls.items()}
    found = discrepancies(cluster.address, replies)
    print(
        f"\n{amount['failovers']} failovers, {len(replies.registered):,} reservations registered and paid; the longest "
        f"stall was {longest[signal.SIGKILL]:.1f} s after a kill, {longest[signal.SIGSTOP]:.1f} s after a freeze"
    )
    assert not any(found.values()), found
    assert all(longest[sent] < limit for sent, limit in STALLS.items())


def test_a_commit_that_is_cancelled_is_no_success(cluster):
    """The database reports a commit that is on one machine only. The answer waits until a standby has it."""
    with open_store(cluster.address) as store:
        store.write(count)
        cluster.hold_standbys()
        answer = store.submit(count)
        for _ in range(2):
            cluster.cancel_commit()
        assert not answer.done()
        cluster.hold_standbys(signal.SIGCONT)
        assert answer.result(60) == 2


@pytest.mark.long
def test_a_frozen_primary_that_wakes_up_is_left_alone(cluster):
    """Every change is stored once, and the old primary gets no more reads or writes."""

    def append(transaction):
        number = transaction.next_number("appended")
        transaction.append_history(APPENDED, b"%d" % number)
        return number

    def entries(_=None):
        with store.read() as reader:
            return [int(entry) for entry in reader.history(APPENDED)]

    with open_store(cluster.address) as store, ThreadPoolExecutor(8) as pool:
        assert [store.write(append) for _ in range(3)] == [1, 2, 3]
        assert list(pool.map(entries, range(8))) == [[1, 2, 3]] * 8
        cluster.send(signal.SIGSTOP, cluster.primary)
        under_way = [store.submit(append) for _ in range(3)]
        lost = cluster.promote()
        assert [future.result(60) for future in under_way] == [4, 5, 6]
        cluster.send(signal.SIGCONT, lost)
        for last in range(7, 27):
            assert store.write(append) == last
            assert list(pool.map(entries, range(8))) == [list(range(1, last + 1))] * 8
    assert cluster.ask(lost, "SELECT get_byte(value, 7) FROM counter WHERE key = 'appended'") <= 6
