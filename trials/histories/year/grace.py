"""The books of grace periods, written from ``docs/paying.md`` and not from the code that they check."""

from dataclasses import dataclass, field

from histories.year.texts import Box, of_kind


def predict_grace(machines, workloads):
    """Return the seconds that the farms of some machines give to a new order which asks for grace."""
    hosts = {box.node for box in of_kind(Box, workloads).values()}
    if any(machine.node_id in hosts and not machine.can_suspend for machine in machines):
        return 0
    with_data = {workload.node for workload in workloads.values() if hasattr(workload, "node")}
    return min(machine.farm.grace for machine in machines if machine.node_id in with_data or not with_data)


@dataclass
class Grace:
    """The grace period of an order."""

    order: object = field(repr=False)
    given: int = 0  # the seconds that its farms gave when it was ordered
    expired: set[int] = field(default_factory=set)  # the farmers whose part was suspended, and not resumed
    reported: dict[str, bool] = field(default_factory=dict)  # whether the last result of a workload says suspended
    promised: dict[int, int] = field(default_factory=dict)  # the time before which each part is not deleted
    delays: dict[int, int] = field(default_factory=dict)  # the seconds that do not count, as nobody could act
    begun: int = 0  # how often a grace period has begun

    @property
    def suspended(self):
        """The farmers whose part is in its grace period."""
        return self.expired - self.order.stops.keys()

    def compute_length(self, farmer):
        """Return the seconds of grace at a farmer: at most a quarter of all the paid time."""
        paid = self.order.ends[farmer] - self.order.bills[0].begins
        return min(self.given, paid // 4) if self.given else 0

    def compute_deletion_time(self, farmer):
        """Return when the part of a farmer loses its data."""
        begins = self.order.stops_at(farmer) + self.delays.get(farmer, 0)
        return max(begins + self.compute_length(farmer), self.promised.get(farmer, 0))

    def count_from(self, now):
        """Note that the parts which expire now get their whole grace period, however late that is."""
        for farmer in set(self.order.running) - self.expired:
            if self.given and now >= self.order.stops_at(farmer):
                self.delays[farmer] = now - self.order.stops_at(farmer)

    def skip(self, seconds):
        """Note that deadlines skip some time, which uses up no grace."""
        for farmer in self.suspended:
            self.promised[farmer] = self.compute_deletion_time(farmer) + seconds
            self.delays[farmer] += seconds

    def keep_promises(self):
        """Note the times of deletion while a farmer is awaited. They stand, whatever she answers."""
        if self.given:
            awaited = set(self.order.awaited) & set(self.order.running)
            self.promised |= {farmer: self.compute_deletion_time(farmer) for farmer in awaited}

    def covers_node(self, node):
        """Return whether the workloads on a node are in their grace period."""
        return self.order.shares[node].farmer in self.suspended

    def stops_workload(self, workload):
        """Return whether a workload has to be suspended. Only containers are."""
        return isinstance(workload, Box) and self.covers_node(workload.node)

    def awaits_report(self, number):
        """Return whether a workload was suspended or resumed since its last result, so that it is pending."""
        workload = self.order.changes.current.workloads[number]
        return self.reported[self.order.gwid(number)] != self.stops_workload(workload)

    def suspend_parts(self, now):
        """Note the parts that have expired. A revision that waits is dropped."""
        due = {farmer for farmer in self.order.running if now >= self.order.stops_at(farmer)}
        if due - self.expired:
            self.expired |= due
            self.begun += 1
            self.order.changes.close("withdrawn")

    def resume_parts(self, now):
        """Note the suspended parts that are paid beyond a time, and return their farmers."""
        paid = {farmer for farmer in self.suspended if self.order.ends[farmer] > now}
        self.expired -= paid
        for farmer in paid:
            del self.delays[farmer]
        return paid
