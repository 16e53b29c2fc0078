"""The books of revisions, written from ``docs/deploy.md`` and not from the code that they check."""

import hashlib
from dataclasses import dataclass, field

from histories.year.texts import Box, Disk, beyond, of_kind, room_on, total
from histories.year.times import HOUR


@dataclass
class Revision:
    """A text that a customer has signed."""

    number: int
    text: str = field(repr=False)
    workloads: dict  # by id
    base: str = field(default="", repr=False)
    delete_data: tuple[int, ...] = ()
    outcome: str = "waiting"  # then counted, replaced, withdrawn or declined
    agreed: set[int] = field(default_factory=set)  # who signed it, of customer and co-signers
    added: dict = field(default_factory=dict)  # the share that it adds on each node
    given: set[int] = field(default_factory=set)  # the farmers who confirmed that, or whose rule took it
    lag: int = 0  # by how much deadlines were behind the clock when it was priced, which is not time that it waited

    @property
    def digest(self):
        """The base of the next one, if this one counts."""
        return hashlib.sha256(self.text.encode()).hexdigest()


@dataclass
class Changes:
    """The revisions of an order, and the room that its farmers have confirmed."""

    order: object = field(repr=False)
    current: Revision
    held: dict[str, list]  # the confirmed shares of each node, the oldest first
    revisions: list[Revision] = field(default_factory=list, repr=False)
    waiting: Revision | None = None
    versions: dict[int, int] = field(default_factory=dict)  # the revision that last changed each workload
    removed: dict = field(default_factory=dict)  # the workloads that are removed, until their nodes report that
    given_up: set[int] = field(default_factory=set)  # the ids that a revision which counted has in delete_data

    def __post_init__(self):
        self.revisions, self.versions = [self.current], dict.fromkeys(self.current.workloads, 1)

    # What follows from the books

    @property
    def is_agreed(self):
        """Whether a revision waits, and both quorums have signed it."""
        asks = self.order.data.signing_request_provision, self.order.data.signing_request_delete
        return bool(self.waiting) and all(len(self.waiting.agreed & {*ask.signers}) >= ask.quorum_min for ask in asks)

    @property
    def awaited(self):
        """The farmers for whom a revision waits."""
        asked = {each.farmer for each in self.waiting.added.values()} if self.is_agreed else set()
        return sorted(asked and asked - self.waiting.given)

    def size(self, node):
        """Return what the text that counts needs on a node."""
        return room_on(node, self.current.workloads)

    def room(self, node):
        """Return the room on a node that its farmer has confirmed."""
        return total(each.room for each in self.held[node])

    def share_for(self, node, size):
        """Return the confirmed room of a node without what a size does not need. Each unit has its average price."""
        shares, room = self.held[node], self.room(node)
        prices = shares[0].prices and tuple(
            sum(each.prices[at] * each.room[at] for each in shares) / (room[at] or 1) for at in range(len(room))
        )
        return shares[0]._replace(prices=prices, room=tuple(map(min, room, size, strict=False)))

    def touched(self, revision):
        """Return the workloads that a revision adds, changes or removes, by their ids."""
        old, new = self.current.workloads, revision.workloads
        return {number: one for number, one in (old | new).items() if old.get(number) != new.get(number)}

    def growing(self, revision, resources_of):
        """Return by how much a revision exceeds some room, for the nodes on which it does."""
        found = {node: beyond(room_on(node, revision.workloads), resources_of(node)) for node in self.held}
        return {node: room for node, room in found.items() if any(room)}

    def objections(self, revision, machines, clock):
        """Yield why a new revision has to be refused, when the clock shows a time."""
        old, new = self.current.workloads, revision.workloads
        if revision.number != len(self.revisions) + 1 or revision.base != self.current.digest:
            yield "it was changed meanwhile"
            return
        if any(number not in old and number <= max(self.versions) for number in new):
            yield "an id is used again"
        if {each.node for each in new.values()} != self.held.keys():
            yield "a node is left"
        for number, disk in of_kind(Disk, old).items():
            if number not in new and number not in revision.delete_data:
                yield "a disk is not named"
            if new.get(number, disk).size < disk.size:
                yield "a disk shrinks"
        yield from self._objections_to_room(revision, machines, clock)
        yield from self.obstacles(revision, machines)

    def _objections_to_room(self, revision, machines, clock):
        order, grown = self.order, self.growing(revision, self.room)
        asked = [machines[node].share(room) for node, room in grown.items()]
        if any(each.monthly and each.currency != order.currency_of(each.farm) for each in asked):
            yield "the currency has changed"
        if any(order.ends[each.farmer] <= clock for each in asked):
            yield "no time is left to pay for"
        if order.unanswered:
            priced = self.growing(revision, order.requests[-1].sizes.get)
            if grown or any(order.shares[node].farmer in order.unanswered for node in priced):
                yield "an extension waits"

    def obstacles(self, revision, machines):
        """Yield why a revision cannot count now. These can also come up while it waits."""
        order, old, new = self.order, self.current.workloads, revision.workloads
        if not order.running:
            yield "it does not run"
            return
        for number, one in self.touched(revision).items():
            if one.node in order.lost or order.shares[one.node].farmer not in order.running:
                yield "a workload is lost or over"
            if order.grace.covers_node(one.node):
                yield "it has expired"
            if order.gwid(number) in order.tried:
                yield "a workload is tried again"
        for number, box in of_kind(Box, old).items():
            runs = machines[box.node].runs.get(order.gwid(number), box)
            if number in new and {*box.mounts, *runs.mounts} & (old.keys() - new.keys()):
                yield "a disk is mounted" if {*box.mounts} - new.keys() else "an earlier version mounts a disk"

    def may_be_refused(self, revision):
        """Return whether the manager cannot know that a revision is safe, or the manual leaves it open."""
        old, new = self.current.workloads, revision.workloads
        nodes = {disk.node for number, disk in of_kind(Disk, old).items() if number not in new}
        changed = [n for n, box in of_kind(Box, old).items() if box.node in nodes and n in new and self.versions[n] > 1]
        grows = self.order.unanswered and self.growing(revision, self.size)
        return bool(grows) or not all(map(self.is_settled, changed))

    def has_outgrown(self, request):
        """Return whether more runs than a request for an extension was priced with, or a revision that grows waits."""
        waits = self.waiting and self.growing(self.waiting, self.size)
        return bool(waits or self.growing(self.current, request.sizes.get))

    def is_settled(self, number):
        """Return whether its node has reported that the version of a workload that counts runs."""
        return self.order.reports.get(number) == (self.versions.get(number), "ok")

    # What the books are told

    def propose(self, revision, machines, now, clock):
        """Note a revision that the manager has taken. Added room costs today's price until the end."""
        revision.lag = max(clock - now, 0)
        self.close("replaced")
        self.revisions.append(revision)
        self.waiting = revision
        revision.agreed.add(self.order.customer.tid)
        revision.added = {node: machines[node].share(room) for node, room in self.growing(revision, self.room).items()}
        for farmer in sorted({each.farmer for each in revision.added.values()}):
            monthly = {node: each.monthly for node, each in revision.added.items() if each.farmer == farmer}
            self.order.bill(farmer, now + revision.lag, self.order.ends[farmer], monthly, revision=revision.number)

    def close(self, outcome):
        """Note that the revision which waits never counts."""
        if self.waiting:
            for bill in self.order.bills:
                bill.is_void |= bill.revision == self.waiting.number
            self.waiting.outcome, self.waiting = outcome, None

    def settle(self, now, clock):
        """Let the revision that waits count if all have signed it, or it touches nothing; return what it touches."""
        revision = self.waiting
        if not revision or ((touched := self.touched(revision)) and (self.awaited or not self.is_agreed)):
            return None
        self.versions |= dict.fromkeys(touched, revision.number)
        self.removed |= {number: one for number, one in touched.items() if number not in revision.workloads}
        self.given_up |= {*revision.delete_data}
        for node, share in revision.added.items():
            self.held[node].append(share)
        for bill in self.order.bills:
            if bill.revision == revision.number:
                waited = max(now, min(now + revision.lag, clock)) - bill.begins
                bill.waited = waited * (waited > HOUR)
        revision.outcome, self.current, self.waiting = "counted", revision, None
        return touched
