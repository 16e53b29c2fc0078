"""What is agreed about a reservation beside its signed text: prices, extensions, payments and revisions.

These structs are stored as lists, so new fields go to their ends.
"""

from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from ._backups import BackupRecord

Amounts = tuple[int, int, int, int]
"""Thousandths of cores, MiB of memory, and GiB of hard disk and of SSD."""


class Price(msgspec.Struct, frozen=True, array_like=True):
    """What a reservation costs at one farm."""

    farm_id: int
    farmer_tid: int
    amount: str  # a decimal number, as 12.50
    currency: str
    account: str  # where to pay it, in the farmer's words
    monthly: str  # the amount for 30 days, not rounded


class NodeCharge(msgspec.Struct, frozen=True, array_like=True):
    """What a reservation is charged for on one node: its capacity and its domain names, with their monthly prices."""

    resources: Amounts
    farm_id: int = 0  # 0 if it has no price
    monthly: tuple[str, ...] = ()  # the price for 30 days of each of the four amounts, and of the names if any
    names: int = 0  # how many the node publishes as a gateway

    @property
    def amounts(self) -> tuple[int, ...]:
        """The four amounts of its capacity, and the number of its names."""
        return *self.resources, self.names


class Site(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A port of a container that a gateway publishes under a name (``docs/domains.md``)."""

    name: str  # a whole host name
    port: int
    workload_id: int  # of the container; because of this field, earlier servers refuse the text
    node_id: str  # of the gateway


Sites = tuple[Site, ...]
"""The list ``publish`` of a signed text."""


class ExtensionRequest(msgspec.Struct, frozen=True, array_like=True):
    """The customer's request for an extension."""

    until: int
    signature: str
    epoch: int  # when it was accepted, as in every signature
    without: tuple[str, ...] = ()  # the nodes that were lost then, and are not in its price
    shares: Mapping[str, NodeCharge] = {}  # what it is for on each node; empty for the original capacity


class Approval(msgspec.Struct, frozen=True, array_like=True):
    """A stored signature that approves, confirms or declines an extension, a revision or (number 0) a reservation."""

    tid: int
    number: int  # of the request
    signature: str
    epoch: int
    reason: str = ""  # why a farmer declined
    is_late: bool = False  # whether a payment could no longer count when it was confirmed


class AutoAcceptance(msgspec.Struct, frozen=True, array_like=True):
    """A reservation or an extension that a farmer's rule accepted, in place of the farmer's signature."""

    tid: int
    number: int  # of the extension; 0 for the reservation itself
    rule: str  # a key of `ACCEPTED`
    epoch: int


class Repayment(msgspec.Struct, frozen=True, array_like=True):
    """A part of a reservation's price that a farmer refunded to the customer, or wrote off before it was paid."""

    tid: int  # of the farmer
    number: int  # of the extension; 0 for the reservation itself
    farm_id: int
    amount: str
    epoch: int  # when the customer confirmed it; 0 if it was written off a price on credit
    revision: int = 0  # whose added capacity it was for


class CapacityIncrease(msgspec.Struct, frozen=True, array_like=True):
    """The capacity that a reservation's revision adds to what farmers have confirmed, with its price and payments."""

    revision: int
    begins: int  # from when its prices count
    ends: Mapping[int, int]  # until when, by the farmers who have to confirm it
    shares: Mapping[str, NodeCharge]  # by node
    prices: tuple[Price, ...]
    free: tuple[int, ...]  # the farmers at whose nodes it costs nothing
    lag: int = 0  # the seconds by which deadlines were behind ``begins``, after a clock jump
    paid: tuple[Approval, ...] = ()
    accepted: tuple[AutoAcceptance, ...] = ()
    since: int = 0  # when the revision took effect; 0 if it has not


class Suspension(msgspec.Struct, frozen=True, array_like=True):
    """The record of a reservation's suspension on one farmer's nodes, which no extension undoes."""

    farmer: int
    since: int  # by the time of deadlines
    reason: str
    epoch: int = 0  # of its entry in the history; 0 if a node has retired
    by_operator: bool = False
    resumed: int = 0  # when it ended; until then, this and the following are 0
    added: int = 0  # the seconds by which the end moved
    next_extension: int = 0  # the first one that counts from the moved end
    revision: int = 0  # the last one whose capacity was bought before the end moved


class NodePause(msgspec.Struct, frozen=True, array_like=True):
    """A farmer's notice to the customers of a paused node: the reason, and when the node retires, if it does."""

    reason: str
    retires: int = 0  # from when nothing runs on the node, in Unix time; 0 for never


class WorkloadVersion(NamedTuple):
    """The version of a workload on a node: the revision that last changed it, and whether the node has reported."""

    number: int
    since: int  # a time that rises with each revision; a result has to repeat it
    is_pending: bool = True  # whether the node has not reported on it yet


class RevisionSummary(msgspec.Struct, frozen=True, array_like=True):
    """A reservation's record of its revisions: which is in effect, and what they changed. The original is number 1."""

    digest: str  # of the current revision's text
    last_id: int  # the highest id that a workload has had
    confirmed: Mapping[str, NodeCharge]  # the capacity that farmers have confirmed, by node
    current: int = 1  # the revision that is in effect
    latest: int = 1  # the last one that the customer signed
    since: int = 0  # when the current one took effect; 0 for revision 1
    stamps: Mapping[tuple[str, int], WorkloadVersion] = {}  # by node and workload
    removed: tuple[int, ...] = ()  # workloads that the current one lacks, and their nodes have not deleted yet
    growths: tuple[CapacityIncrease, ...] = ()
    declined: Approval | None = None  # the answer of the farmer who declined the latest one
    signers: tuple[int, ...] = ()  # who signed the current one, without farmers


class RenewalConsent(msgspec.Struct, frozen=True, array_like=True):
    """A signer's standing signature that lets the server renew a reservation up to a given end."""

    number: int  # it rises with each signature of its signer; 0 for that of an order which renews from a balance
    until: int  # the latest end that the signer agrees to; 0 after a withdrawal
    signature: str


class Renewal(msgspec.Struct, frozen=True, array_like=True):
    """A reservation's record of automatic renewals: who has agreed to them, and what became of the latest one."""

    consents: Mapping[int, RenewalConsent] = {}  # by signer
    declines: Mapping[int, tuple[Approval, int]] = {}  # by farmer, each with the end of that part at that time
    request: int = 0  # the number of the latest request that was a renewal
    renewed_end: int = 0  # the end that it was to move; a later request for no more than that withdraws it
    deferred: int = 0  # the end that it asked for, if a growth has withdrawn it
    refusal: str = ""  # why the latest attempt was refused
    not_before: int = 0  # the earliest time of the next attempt


class ProgressPhase(NamedTuple):
    """The fields that a node has sent beside its progress message for a workload that is not running yet."""

    phase: str = ""
    running_revision: int = 0
    pull: tuple[str, float, float] | None = None  # the image, and how many of how many MiB are downloaded


class Terms(msgspec.Struct, frozen=True, array_like=True):
    """What is agreed about a reservation beside its signed JSON: prices, extensions, suspensions and revisions."""

    owners: Mapping[str, int] = {}  # the farmer of each node, if there are several farmers
    prices: tuple[Price, ...] = ()
    requests: tuple[ExtensionRequest, ...] = ()
    approvals: tuple[Approval, ...] = ()  # of co-signers, to the latest request
    paid: tuple[Approval, ...] = ()  # of farmers; for number 0 only what came too late, the others are signatures
    declined: tuple[Approval, ...] = ()
    ends: Mapping[int, int] = {}  # the extended end, by farmer
    stop_times: Mapping[int, int] = {}  # since when the workloads at a farmer's nodes are to be deleted
    lost_nodes: Mapping[str, tuple[int, int]] = {}  # when each node was marked as lost, and ``len(paid)`` then
    retries: tuple[tuple[str, int], ...] = ()  # nodes and workloads that are deleted first, and then run again
    old_refunds: tuple[tuple[int, int], ...] = ()  # farmer and number of each full refund that earlier versions stored
    refunded_nodes: tuple[str, ...] = ()  # lost nodes that were refunded, and have to delete everything
    rates: Mapping[str, tuple[int, str]] = {}  # the farm and the price for 30 days of each node that costs something
    priced_from: int = 0  # from when its prices count; 0 for its epoch, unless it has a grace period
    delay: int = 0  # the seconds by which its first end moved, as it had to wait
    free: tuple[int, ...] = ()  # the farmers at whose nodes it costs nothing
    accepted: tuple[AutoAcceptance, ...] = ()
    final_losses: Mapping[str, int] = {}  # when lost nodes were marked, once their refund stands even if they come back
    repaid: tuple[Repayment, ...] = ()
    holds_until: int = 0  # when it stops holding capacity, names and ports if it is unpaid; 0 for never
    is_released: bool = False  # whether that has happened
    lag: int = 0  # the seconds by which deadlines were behind ``priced_from``, after a clock jump
    name: str = ""  # of its signed text
    tariffs: Mapping[int, tuple[str, ...]] = {}  # the unit prices of each farm at registration
    changes: RevisionSummary | None = None  # None until its customer signs a revision
    sites: Sites = ()  # what the current revision publishes
    grace: int = 0  # the seconds for which its farms keep its data after the expiry; see `ReservationState.grace_of`
    suspended: tuple[int, ...] = ()  # the farmers at whose nodes it has expired, and is in its grace period
    kept_until: Mapping[int, int] = {}  # until when its data was promised while an extension waited, by farmer
    replaces: int = 0  # the reservation that it was moved or restored from
    backups: BackupRecord | None = None  # None if it never had any
    grace_delays: Mapping[int, int] = {}  # the seconds by which outages have postponed a deletion, by farmer
    is_private: bool = False  # whether all its farms were private, and accepted its customer, at its registration
    suspensions: tuple[Suspension, ...] = ()  # while one lasts, its farmer is in ``suspended`` and ``kept_until``, too
    closed_gateways: tuple[str, ...] = ()  # the gateways that have to delete its networks during a suspension
    pauses: Mapping[str, NodePause] = {}  # by node
    renewal: Renewal | None = None  # None until somebody signs for renewals
    refusing_nodes: tuple[str, ...] = ()  # its nodes whose farms refuse its customer
    # By node and workload. They count only beside a `Progress`, and stand here so that earlier versions skip them.
    progress_phases: Mapping[tuple[str, int], ProgressPhase] = {}

    def find_suspension(self, farmer: int) -> Suspension | None:
        """Return the suspension of a farmer's part that was not resumed, also if it has led to the deletion."""
        for suspension in self.suspensions:
            if suspension.farmer == farmer and not suspension.resumed:
                return suspension
        return None
