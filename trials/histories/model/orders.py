"""The reservations of the model, their events, and what follows from the data alone.

All data is immutable, and can be the key of a dictionary.
"""

from dataclasses import dataclass
from typing import Literal, NamedTuple

from histories.people import Told

Row = tuple[str, str, str]
"""A row of the table: the state before, the event, the state after."""

BEFORE_DEPLOY = ("create", "sign", "pay")
GRACE = 3 * 86_400
"""The seconds for which workloads run on while their farmer has not answered a request."""
HOLD = 7 * 86_400
"""The seconds for which an unpaid reservation holds its room, names and ports."""


class Refused(Exception):
    """The rules do not allow it. ``kind`` is the kind of the error for the caller."""

    def __init__(self, kind):
        super().__init__(kind)
        self.kind = kind


class Ask(NamedTuple):
    """A signing request: the signers and the quorum. Without signers, the customer decides."""

    signers: tuple[int, ...] = ()
    needed: int = 0


class Place(NamedTuple):
    """One workload on one node; ``kind`` is the name of its family in the data."""

    workload: int
    kind: str
    node: str


class Signature(NamedTuple):
    """A signature that was counted."""

    tid: int
    text: str
    epoch: int


class Entry(NamedTuple):
    """An entry of the history."""

    epoch: int
    call: str
    who: str
    from_state: str
    to_state: str


class Payment(NamedTuple):
    """A payment that a farmer confirmed after the registration was paid, or what her rule accepted without one.

    ``begins`` is when the time that it pays for begins; None if it came too late to count.
    """

    tid: int
    number: int  # of the request; 0 for the reservation itself
    begins: int | None = None


@dataclass(frozen=True, slots=True)
class Terms:
    """The part of a reservation that never changes."""

    id: int
    epoch: int
    json: str
    customer: int
    provision: Ask
    delete: Ask
    owners: frozenset[tuple[str, int]]  # the farmer of each node
    places: tuple[Place, ...]
    provisioning: int
    expiration: int
    number: int = 0  # the same for all that were made from one proposal, whose networks have one name and port

    @classmethod
    def of(cls, proposal, number, epoch, json, farmers):
        """Return the terms of a registered proposal, given the farmer of each node."""
        asks = proposal.customer, proposal.provision, proposal.delete
        owners = frozenset((place.node, farmers[place.node]) for place in proposal.places)
        times = proposal.provisioning, proposal.expiration
        return cls(number, epoch, json, *asks, owners, proposal.places, *times, proposal.number)

    @property
    def farmers(self):
        """The farmers, each once."""
        return tuple(sorted({tid for _, tid in self.owners}))

    def farmer_at(self, node):
        """Return the farmer of a node."""
        return dict(self.owners)[node]


@dataclass(frozen=True, slots=True)
class Reservation:
    """A reservation.

    ``results`` has the last report on each place, in the order of the first reports. ``queue`` has the places that wait
    for their nodes.
    """

    terms: Terms
    state: str
    customer_signature: str = ""
    provision: tuple[Signature, ...] = ()
    farmer: tuple[Signature, ...] = ()
    delete: tuple[Signature, ...] = ()
    results: tuple[tuple[Place, Told], ...] = ()
    queue: frozenset[Place] = frozenset()
    history: tuple[Entry, ...] = ()
    requests: tuple[int, ...] = ()  # the extensions that its customer asked for
    agreed: tuple[int, ...] = ()  # the co-signers who agreed to the last one
    declined: tuple[int, ...] = ()  # the farmers who declined the last one, or the reservation
    payments: tuple[Payment, ...] = ()
    accepted: tuple[Payment, ...] = ()  # what the rules of its farmers took
    without: tuple[frozenset[str], ...] = ()  # the nodes that each request is not for, as they were lost
    settled: frozenset[tuple[tuple[int, int], int]] = frozenset()  # the seconds of payments that are back, or waived
    ends: frozenset[tuple[int, int]] = frozenset()  # the farmers with an extension, and when
    stopped: frozenset[tuple[int, int]] = frozenset()  # the farmers who have to delete everything, and since when
    tried: frozenset[Place] = frozenset()  # what is deleted to try it again
    lost: frozenset[tuple[str, int]] = frozenset()  # nodes that were given up, and since when
    final: frozenset[tuple[str, int]] = frozenset()  # those that were lost when their workloads were to be deleted
    cut_off: frozenset[int] = frozenset()  # the farmers whose part the operator stopped
    holds_until: int = 0  # when it stops holding room, names and ports, if it is unpaid
    is_released: bool = False  # whether that has happened
    is_private: bool = False  # whether only private farms that trusted its customer got it, which makes it free
    dropped: frozenset[str] = frozenset()  # nodes that have to delete everything, as the money for them is back

    @property
    def left(self):
        """The places that are not reported as deleted."""
        deleted = {place for place, told in self.results if told.state == "deleted"}
        return tuple(place for place in self.terms.places if place not in deleted)

    @property
    def running(self):
        """The farmers whose part goes on."""
        stopped = dict(self.stopped)
        return tuple(tid for tid in self.terms.farmers if tid not in stopped)

    @property
    def asked(self):
        """The farmers whose part would run longer with the last request, including those who were paid for it."""
        number, until = len(self.requests), max(self.requests[-1:], default=0)
        paid = {each.tid for each in self.payments if each.number == number and each.begins is not None}
        return tuple(
            tid
            for tid in self.running
            if tid in paid or (self.end_of(tid) < until and not self.nodes_of(tid) <= self.gone | self.dropped)
        )

    @property
    def gone(self):
        """The nodes that were given up, and have not polled since."""
        return frozenset(node for node, _ in self.lost)

    @property
    def holds(self):
        """Whether it holds room, names and ports."""
        return self.state in ("deploy", "delete") or (self.state in BEFORE_DEPLOY and not self.is_released)

    @property
    def is_taken(self):
        """Whether every farmer has signed it, or accepted it by a rule."""
        return {each.tid for each in self.farmer} | self.free >= {*self.terms.farmers}

    @property
    def free(self):
        """The farmers whose rule took it. Their farms have no prices, so it costs nothing there."""
        return {each.tid for each in self.accepted if not each.number}

    def nodes_of(self, farmer):
        """Return the nodes of a farmer."""
        return {node for node, tid in self.terms.owners if tid == farmer}

    def told(self, place):
        """Return the node's last report on a workload."""
        return dict(self.results).get(place)

    def end_of(self, farmer):
        """Return when the part of a farmer ends."""
        return dict(self.ends).get(farmer, self.terms.expiration)

    def is_ending(self, place):
        """Return whether a node has to delete a workload."""
        is_stopped = self.terms.farmer_at(place.node) not in self.running
        is_told = is_stopped or place in self.tried or place.node in self.dropped
        return self.state not in (*BEFORE_DEPLOY, "deploy") or is_told


class Signs(NamedTuple):
    """A user signs, with a valid signature."""

    purpose: str
    tid: int
    text: str


class Answers(NamedTuple):
    """A user signs about a request for an extension, or a farmer declines. The signature is valid for its number."""

    purpose: Literal["extend", "extend-paid", "decline"]
    tid: int
    number: int
    until: int


class Retries(NamedTuple):
    """The customer or the operator tries a failed workload again."""

    who: str
    workload: int
    gives_up_data: bool


class Returns(NamedTuple):
    """The customer or the operator says that a farmer has returned the money."""

    who: str
    farmer: int


class Loses(NamedTuple):
    """A node is given up."""

    node: str


class Finds(NamedTuple):
    """A node that was given up polls again, or reports."""

    node: str
    call: str = "workloads_list"


class Accepts(NamedTuple):
    """The rule of a farmer takes a reservation, or its last request."""

    tid: int
    call: str  # the rule, as the history names it


class Reports(NamedTuple):
    """A node reports on a workload, by one of the two calls. The node is verified."""

    call: Literal["set_workload_result", "workload_deleted"]
    place: Place
    told: Told


class OperatorDeletes(NamedTuple):
    """The operator deletes it."""


Event = Signs | Answers | Retries | Returns | Loses | Finds | Accepts | Reports | OperatorDeletes


class Step(NamedTuple):
    """The result of an event: the reservation afterwards, and the applied rows."""

    after: Reservation
    rows: tuple[Row, ...] = ()
