"""A workload manager for fault injection. It records acknowledged registrations, and checks that they are stored."""

import itertools
from random import Random

from crash.people import BEGINNING, DIRECTORY, MACHINES, PHONEBOOK, order

import workloadmanager
from workloadmanager.bcdb import Store, open_store

__all__ = ["RunningManager", "order_of", "verify"]

LONG_LIVED = 400 * 86_400
"""The seconds until a reservation has to be deployed."""

_tokens = itertools.count()


def order_of(token, *, signs=False):
    """Return the arguments of a registration."""
    return order(Random(token), token, BEGINNING, signs=signs, cosigned=False, seconds=LONG_LIVED)  # noqa: S311


class RunningManager:
    """A running workload manager, as a context.

    Arguments:
        path: the folder of its store.
        options: options of `workloadmanager.start`, in place of a fixed phonebook, directory and clock.

    Attributes:
        manager: the workload manager.
        acknowledged: the token of each acknowledged registration, by id.
    """

    def __init__(self, path, **options):
        usual = {"phonebook": PHONEBOOK, "directory": DIRECTORY, "clock": lambda: BEGINNING}
        self.manager = workloadmanager.start(path, **{**usual, **options})
        self.acknowledged = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.manager.stop()

    @property
    def port(self):
        """The port of its server."""
        return int(self.manager.addresses[0].rpartition(":")[2])

    def register(self, times=1):
        """Register reservations, and record the acknowledged ones."""
        for _ in range(times):
            token = f"token {next(_tokens)}."
            self.acknowledged[self.manager.reservation_register(**order_of(token, signs=True)).id] = token

    def poll(self):
        """Poll for each node."""
        for node in MACHINES:
            self.manager.workloads_list(node_id=node)

    def verify(self):
        """Check that the store is consistent, and has all acknowledged registrations."""
        verify(self.manager.store, self.acknowledged)


def verify(place, acknowledged):
    """Check that a store is consistent, and has all acknowledged registrations."""
    if not isinstance(place, Store):
        with open_store(place) as store:
            verify(store, acknowledged)
        return
    assert place.check() == []
    with place.read() as reader:
        for number, token in acknowledged.items():
            assert token.encode() in reader.get(number).body, f"reservation {number} was acknowledged"
        assert len(list(reader.find_ids())) >= len(acknowledged)
