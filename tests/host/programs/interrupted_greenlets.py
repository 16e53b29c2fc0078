"""A host that interrupts its readers and writers of PostgreSQL, each at another of the moments at which it waits."""

import itertools
import sys
from contextlib import ExitStack

import gevent
import greenlet
import psycopg

from workloadmanager.bcdb import open_store

POOL_SIZE = 16
CROWD = 40
BLOCKED = "SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event = 'relation'"

store = open_store(sys.argv[1])
plans = {}  # for each greenlet: how many more waits it survives, and what is raised in it then
interruptions = []


def read():
    with store.read() as reader:
        return reader.number("visits")


def write():
    return store.write(lambda transaction: transaction.next_number("visits"))


def count_wait(_event, greenlets):
    waiting, _ = greenlets
    if waiting in plans:
        waits, error = plans.pop(waiting)
        if waits:
            plans[waiting] = (waits - 1, error)
        else:
            gevent.kill(waiting, error)


def repeat(work):
    try:
        while True:
            work()
    except (gevent.Timeout, gevent.GreenletExit) as error:
        interruptions.append(error)


def interrupt_crowd(cases):
    crowd = []
    for waits, error, work in itertools.islice(cases, CROWD):
        crowd.append(gevent.spawn(repeat, work))
        plans[crowd[-1]] = (waits, error)
    gevent.joinall(crowd, raise_error=True)


def wait_for_blocked(count):
    with gevent.Timeout(8), psycopg.connect(sys.argv[1], autocommit=True) as observer:
        while observer.execute(BLOCKED).fetchone() != (count,):
            pass


def interrupt_blocked_readers():
    """Their queries must end, too, or they would use up the connections of the database."""
    with psycopg.connect(sys.argv[1]) as other:
        other.execute("LOCK TABLE counter")
        crowd = [gevent.spawn(repeat, read) for _ in range(CROWD)]
        wait_for_blocked(POOL_SIZE)
        gevent.killall(crowd, gevent.Timeout)
        wait_for_blocked(0)


greenlet.settrace(count_wait)
interrupt_blocked_readers()
all_cases = itertools.cycle(
    itertools.product(range(7), (gevent.Timeout, gevent.GreenletExit), (read, store.clock, write))
)
while len(interruptions) < 1000:
    interrupt_crowd(all_cases)
visits = write()
with ExitStack() as stack:
    numbers = [stack.enter_context(store.read()).number("visits") for _ in range(POOL_SIZE)]
store.close()
sys.stdout.write(f"{len(interruptions)} interruptions, {numbers.count(visits)} readers at once\n")
