"""The table of states: everything that can happen to a reservation (``docs/states.md``).

Anything that is not in it is refused as a conflict. The conditions and effects that it names come before it, or are
in modules of their own; the first lines of their docstrings are printed on that page.
"""

from collections.abc import Callable
from enum import StrEnum
from typing import Any, TypeAlias, cast

import msgspec

from ...errors import Conflict, PermissionDenied
from ...released import with_released
from ..reservation._case import GRACE, Case, Step, with_fields
from ..reservation._enums import CATEGORY_OF, NextAction, Purpose, ResultState, WorkloadKind
from ..reservation._formats import format_gwid
from ..reservation._quorum import quorum
from ..reservation._reports import since_of
from . import _ending as ending
from . import _events as events
from . import _extending as extend
from . import _paying as money
from . import _retrying as retry
from . import _revising as change
from ._refusals import check_signer

Condition: TypeAlias = Callable[[Case, Any, int], bool]
"""Whether a row applies to a reservation, an event and the time; raises `PermissionDenied` if the caller may not."""

Effect: TypeAlias = Callable[[Case, Any, int], Step]
"""What a row changes besides the state, given the reservation, the event and the time."""


# Conditions


def unsigned(_case: Case, event: events.Registered, _now: int) -> bool:
    """Valid, without the customer's signature."""
    return not event.customer_signed


def signed(_case: Case, event: events.Registered, _now: int) -> bool:
    """Valid, with the customer's signature."""
    return event.customer_signed


def verified(_case: Case, _event: object, _now: int) -> bool:
    """The signature verifies, and the names and ports of its networks are still free."""
    return True  # the caller checks both, as they need keys and other reservations


def decided(_case: Case, _event: object, _now: int) -> bool:
    """The operator decides."""
    return True


def may_sign(case: Case, event: events.Signed, _now: int) -> bool:
    """The signer is listed."""
    reservation = case.reservation
    if event.purpose is Purpose.provision and not reservation.data_reservation.signing_request_provision.signers:
        raise PermissionDenied(
            f"reservation {reservation.id} names no signers for provision: "
            f"the signature of its customer, {reservation.customer_tid}, is all it needs",
            path="tid",
        )
    check_signer(case, event)
    return True


def enough_for_provision(case: Case, _event: object, _now: int) -> bool:
    """Enough have signed for provisioning."""
    return quorum(case, Purpose.provision).reached


def all_farmers(case: Case, _event: object, _now: int) -> bool:
    """Every farmer has signed."""
    return quorum(case, Purpose.farmer).reached


def enough_for_delete(case: Case, _event: object, _now: int) -> bool:
    """Enough have signed for deletion."""
    # Every event checks this, and most reservations have no signature to count.
    return bool(case.reservation.signatures_delete) and quorum(case, Purpose.delete).reached


def runs_there(case: Case, event: events.Reported, _now: int) -> bool:
    """Its node reports ok or error for the current version, and was not told to delete it."""
    return not (_deletes(case, event) or case.is_ending(event.node_id, event.workload_id)) and _is_current(case, event)


def deleted_to_retry(case: Case, event: events.Reported, _now: int) -> bool:
    """Its node has deleted it for a retry."""
    return _deletes(case, event) and (event.node_id, event.workload_id) in case.terms.retries


def deleted_as_told(case: Case, event: events.Reported, _now: int) -> bool:
    """Its node has deleted it as told."""
    return _deletes(case, event) and case.is_ending(event.node_id, event.workload_id)


def deleted_after_all(case: Case, event: events.Reported, _now: int) -> bool:
    """A lost node has deleted it."""
    return _deletes(case, event) and event.node_id in case.terms.lost


def deleted_untold(case: Case, event: events.Reported, _now: int) -> bool:
    """Its node has deleted it without being told."""
    return _deletes(case, event) and _is_current(case, event)


def _deletes(case: Case, event: events.Reported) -> bool:
    """Return whether a workload's own node says that it is deleted; refuse other nodes."""
    case.check_placed(event.workload_id, event.node_id, path="node_id")
    return event.is_deletion


def _is_current(case: Case, event: events.Reported) -> bool:
    """Refuse a result that is about an earlier version of its workload: it would empty the queue."""
    stamp = case.stamp_of(event.node_id, event.workload_id)
    if stamp.since and since_of(event.result) != stamp.since:
        gwid = format_gwid(case.reservation.id, event.workload_id)
        message = f"revision {stamp.number} has changed workload {gwid}, and this result does not repeat its since"
        raise Conflict(message, path="result.data_json")
    return True


def all_stopped(case: Case, _event: object, _now: int) -> bool:
    """Everything is to be deleted."""
    return not case.running_farmers()


def all_deleted(case: Case, _event: object, _now: int) -> bool:
    """All nodes have deleted everything, or are lost."""
    return all(each.node_id in case.terms.lost for each in case.not_yet_deleted())


def provisioning_ends(case: Case, _event: object, now: int) -> bool:
    """`expiration_provisioning` has come."""
    return now >= case.reservation.data_reservation.expiration_provisioning


def reservation_ends(case: Case, _event: object, now: int) -> bool:
    """`expiration_reservation` has come."""
    return now >= case.reservation.data_reservation.expiration_reservation


def farmer_ends(case: Case, _event: object, now: int) -> bool:
    """`expiration_reservation` or a farmer's extended end has come; three days later if an extension awaits her."""
    return now >= next_deadline(case)


# Effects


def nothing(case: Case, _event: object, _now: int) -> Step:
    return Step(case)


def keep_signature(case: Case, event: events.CustomerSigned, _now: int) -> Step:
    """Keep the signature."""
    return Step(case.holding(with_fields(case.reservation, customer_signature=event.signature)))


def count_signature(case: Case, event: events.Signed, _now: int) -> Step:
    """Count the signature."""
    field = "signatures_" + event.purpose
    entries = [*getattr(case.reservation, field), with_fields(event.entry, tid=event.tid)]
    return Step(case.holding(with_fields(case.reservation, **{field: entries})))


def delete_all(case: Case, _event: object, now: int) -> Step:
    """Queue every workload."""
    return ending.stop(case, case.running_farmers(), now)


def delete_ended(case: Case, _event: object, now: int) -> Step:
    """Queue the workloads at the farmer's nodes."""
    return ending.stop(case, [farmer for farmer in case.running_farmers() if _stops_at(case, farmer) <= now], now)


def keep_result(case: Case, event: events.Reported, _now: int, **changes: object) -> Step:
    """Keep the result, clear the queue."""
    kind = next(placement.kind for placement in case.placements if placement.workload_id == event.workload_id)
    gwid = format_gwid(case.reservation.id, event.workload_id)
    # Real nodes sometimes send the id and the category of another workload.
    category = type(event.result.category)(CATEGORY_OF[WorkloadKind(kind)])
    result = with_fields(event.result, workload_id=gwid, category=category, **changes)
    results = case.results() | {(gwid, event.node_id): result}
    progress = tuple([each for each in case.progress if each[:2] != (event.workload_id, event.node_id)])
    after = with_fields(case.with_results(results), progress=progress)
    row = event.node_id, event.workload_id
    if case.terms.changes and (stamp := case.stamp_of(*row)).is_pending:
        after = after.changed(stamps={**case.terms.changes.stamps, row: stamp._replace(is_pending=False)})
    return Step(after, dequeue=(row,))


def mark_deleted(case: Case, event: events.Reported, now: int) -> Step:
    """Mark it deleted, clear the queue."""
    return keep_result(case, event, now, state=type(event.result.state)(ResultState.deleted))


def mark_failed(case: Case, event: events.Reported, now: int) -> Step:
    """Mark it failed, clear the queue."""
    state = type(event.result.state)(ResultState.error)
    return keep_result(case, event, now, state=state, message="its node deleted it without being told")


# The table

create, sign, pay, deploy, delete, invalid, deleted = NextAction
NEW = (None,)
EARLY = (create, sign, pay)
SAME = None
PAID = (deploy, delete, deleted)
OVER = (invalid, deleted)
REPORT = "set_workload_result, workload_deleted"
PAYMENT = "sign_farmer, sign_extend_paid"

# fmt: off
_LINES: tuple[tuple[tuple[NextAction | None, ...], str, Condition, NextAction | None, Effect], ...] = (
    # from             event                  condition                  to       besides
    (NEW,              "register",            unsigned,                  create,  nothing),
    (NEW,              "register",            signed,                    sign,    nothing),
    ((create,),        "sign_customer",       verified,                  sign,    keep_signature),
    ((create, sign),   "sign_provision",      may_sign,                  SAME,    count_signature),
    ((sign,),          "at once",             enough_for_provision,      pay,     nothing),
    ((pay,),           "sign_farmer",         may_sign,                  SAME,    count_signature),
    ((pay, deploy),    "accept_rule",         money.is_awaited,          SAME,    money.accept),
    ((pay,),           "at once",             all_farmers,               deploy,  money.run_all),
    (EARLY,            "sign_decline",        money.is_declined,         invalid, money.keep_reason),
    (EARLY,            "deadline",            provisioning_ends,         invalid, nothing),
    (EARLY,            "deadline",            reservation_ends,          invalid, nothing),
    (EARLY,            "deadline",            money.hold_ends,           SAME,    money.release),
    ((deploy,),        "set_workload_result", runs_there,                SAME,    keep_result),
    ((deploy,),        REPORT,                change.deleted_as_removed, SAME,    change.forget),
    ((deploy,),        REPORT,                deleted_to_retry,          SAME,    retry.run_again),
    ((deploy,),        REPORT,                deleted_as_told,           SAME,    mark_deleted),
    ((deploy,),        "set_workload_result", deleted_untold,            SAME,    mark_failed),
    ((deploy,),        "workload_retry",      retry.has_failed,          SAME,    retry.delete_first),
    ((deploy,),        "sign_extend",         extend.is_requested,       SAME,    extend.keep_request),
    ((deploy,),        "sign_extend",         extend.is_approved,        SAME,    extend.count_agreement),
    ((deploy,),        "sign_extend_paid",    extend.is_paid,            SAME,    extend.move_end),
    ((deploy,),        "sign_decline",        change.declines,           SAME,    change.drop_proposal),
    ((deploy,),        "sign_decline",        extend.is_declined,        SAME,    money.keep_reason),
    ((deploy,),        "reservation_change",  change.is_next,            SAME,    change.keep_proposal),
    ((deploy,),        "sign_change",         change.agrees,             SAME,    change.count_consent),
    ((deploy,),        "sign_change_paid",    change.pays,               SAME,    change.count_payment),
    ((deploy,),        "at once",             change.is_signed,          SAME,    change.roll_out),
    ((deploy,),        "at once",             all_stopped,               delete,  nothing),
    ((*EARLY, deploy), "sign_delete",         may_sign,                  SAME,    count_signature),
    (EARLY,            "at once",             enough_for_delete,         deleted, nothing),
    ((deploy,),        "at once",             enough_for_delete,         delete,  delete_all),
    (EARLY,            "operator_delete",     decided,                   deleted, nothing),
    ((deploy,),        "operator_delete",     decided,                   delete,  delete_all),
    ((delete,),        REPORT,                deleted_as_told,           SAME,    mark_deleted),
    ((deleted,),       REPORT,                deleted_after_all,         SAME,    mark_deleted),
    ((delete,),        "at once",             all_deleted,               deleted, nothing),
    (PAID,             "sign_change_paid",    change.pays_later,         SAME,    change.count_payment),
    (PAID,             PAYMENT,               money.pays_credit,         SAME,    money.settle_credit),
    (PAID,             "sign_extend_paid",    money.pays_too_late,       SAME,    money.keep_late_payment),
    (OVER,             "sign_farmer",         money.pays_too_late,       SAME,    money.keep_late_payment),
    ((*PAID, invalid), "payment_returned",    money.has_payments,        SAME,    money.note_return),
    (EARLY,            "node_lost",           ending.uses_node,          invalid, ending.mark_lost),
    ((deploy, delete), "node_lost",           ending.uses_node,          SAME,    ending.mark_lost),
    ((deploy, delete), "node_found",          ending.uses_node,          SAME,    ending.mark_found),
    ((deploy,),        "deadline",            farmer_ends,               SAME,    delete_ended),
)
# fmt: on

_TRIGGERS = {event.replace(" ", "_"): event for line in _LINES for event in line[1].split(", ")}
Trigger = StrEnum("Trigger", _TRIGGERS)  # type: ignore[misc]  # its members come from the table
Trigger.__doc__ = "The name of an event in the table of states; ``at once`` for rows that need none."


@with_released
class Row(msgspec.Struct, frozen=True):
    """A line of the table for one of its states."""

    state: NextAction | None  # where it starts; None for a reservation that is being registered
    trigger: Trigger  # the event, or ``at once``
    when: Condition
    target: NextAction  # the state afterwards
    does: Effect  # further changes

    @property
    def condition(self) -> str:
        """The condition, as a sentence."""
        return _summary(self.when)

    @property
    def besides(self) -> str:
        """The further changes, as a sentence; empty if there are none."""
        return _summary(self.does)


def _summary(function: Callable[..., object]) -> str:
    """Return the first line of a function's docstring without its full stop."""
    return (function.__doc__ or "").partition("\n")[0].rstrip(".")


TABLE = tuple(
    Row(state, Trigger(event), when, cast("NextAction", state if target is SAME else target), does)
    for states, events, when, target, does in _LINES
    for event in events.split(", ")
    for state in states
)
"""The table, with a row for each state."""


def next_deadline(case: Case) -> int:
    """Return the Unix time at which a reservation becomes invalid, or its first workloads end; 0 for never."""
    data = case.reservation.data_reservation
    if case.state in EARLY:
        return min(data.expiration_provisioning, data.expiration_reservation)
    running = case.running_farmers() if case.state is deploy else ()
    return min([_stops_at(case, farmer) for farmer in running], default=0)


def next_due(case: Case) -> int:
    """Return the `next_deadline` of a reservation, or the end of its unpaid hold if that comes first."""
    deadline = next_deadline(case)
    until = case.terms.holds_until
    return min(deadline, until) if until and case.state in EARLY and case.holds else deadline


def _stops_at(case: Case, farmer: int) -> int:
    """Return when the workloads at a farmer's nodes are deleted, in Unix time."""
    end = case.end_of(farmer)
    is_asked = case.terms.requests and farmer in quorum(case, Purpose.extend_paid).missing
    return end + GRACE if is_asked and quorum(case, Purpose.extend).reached else end
