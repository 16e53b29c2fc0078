"""A workload manager that all examples of a state machine share."""

from collections import Counter
from dataclasses import dataclass, field

from histories.model.orders import Row
from support.world import NOW, Clock

import workloadmanager
from workloadmanager.engine import drop_derived_documents
from workloadmanager.threebot import WorkloadManager

CHECK_AFTER = 1_000
"""How many calls are made before the first check of the store. Later checks come after 10 % more calls."""


@dataclass
class Host:
    """A workload manager that all examples share, with statistics. Each example has its own users and nodes."""

    place: str  # the path of the store; ``:memory:`` cannot be restarted
    clock: Clock = field(default_factory=Clock)
    steps: int = 0  # how many calls were made and compared
    examples: int = 0
    next_check: int = CHECK_AFTER
    last_epoch: int = NOW  # the epoch of the newest reservation
    newest: int = 0  # its id
    taken: Counter[Row] = field(default_factory=Counter)  # how often each row of the table was taken
    manager: WorkloadManager = field(init=False)

    def __post_init__(self):
        """Start the workload manager."""
        self.manager = workloadmanager.start(self.place, clock=self.clock)

    def count(self):
        """Count a compared call, and check the store from time to time."""
        self.steps += 1
        if self.steps >= self.next_check:
            self.check()
            self.next_check = self.steps + max(CHECK_AFTER, self.steps // 10)

    def restart(self):
        """Restart it on the same store."""
        self.manager.stop()
        self.manager = workloadmanager.start(self.place, clock=self.clock)

    def check(self):
        """Check that the store is consistent, and that its sums of reserved room match all reservations."""
        assert self.manager.store.check() == []
        before = self.reserved()
        self.manager.store.write(drop_derived_documents)
        assert self.reserved() == before

    def reserved(self):
        """Return the reserved room of each node."""
        return {node.node_id: node.reserved for node in self.manager.nodes_find().nodes}
