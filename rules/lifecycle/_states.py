"""The table of states: everything that can happen to a reservation (``docs/reference/states.md``).

Anything that is not in it is refused as a conflict. The conditions and effects that it names come before it, or are
in modules of their own; the first lines of their docstrings are printed on that page.
"""

from collections.abc import Callable
from enum import StrEnum
from typing import Any, cast

import msgspec

from ...errors import Conflict, PermissionDenied
from ..reservation._enums import CATEGORY_OF, NextAction, Purpose, ResultState, WorkloadKind
from ..reservation._formats import format_gwid
from ..reservation._quorum import quorum
from ..reservation._reports import is_interim, read_since
from ..reservation._state import Placement, ReservationState, Transition, with_fields
from . import _backing_up as backups
from . import _ending as ending
from . import _events as events
from . import _expiring as expiry
from . import _extending as extend
from . import _paying as money
from . import _renewing as renew
from . import _retrying as retry
from . import _revising as change
from . import _suspending as suspend
from ._refusals import check_signer

type Condition = Callable[[ReservationState, Any, int], bool]
"""Whether a row applies to a reservation, an event and the time; raises `PermissionDenied` if the caller may not."""

type Effect = Callable[[ReservationState, Any, int], Transition]
"""What a row changes besides the state, given the reservation, the event and the time."""


# Conditions


def is_unsigned(_case: ReservationState, event: events.Registered, _now: int) -> bool:
    """The reservation is valid, and lacks the customer's signature."""
    return not event.customer_signed


def is_signed(_case: ReservationState, event: events.Registered, _now: int) -> bool:
    """The reservation is valid, and has the customer's signature."""
    return event.customer_signed


def is_verified(_case: ReservationState, _event: object, _now: int) -> bool:
    """The signature verifies, and the names and ports of the reservation's networks are still free."""
    return True  # the caller checks both, as they need keys and other reservations


def is_operator_decision(_case: ReservationState, _event: object, _now: int) -> bool:
    """The operator decides."""
    return True


def is_listed_signer(case: ReservationState, event: events.SignatureEvent, _now: int) -> bool:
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


def has_provision_quorum(case: ReservationState, _event: object, _now: int) -> bool:
    """Enough have signed for provisioning."""
    return quorum(case, Purpose.provision).reached


def has_farmer_quorum(case: ReservationState, _event: object, _now: int) -> bool:
    """Every farmer has signed."""
    return quorum(case, Purpose.farmer).reached


def has_delete_quorum(case: ReservationState, _event: object, _now: int) -> bool:
    """Enough have signed for deletion."""
    # Every event checks this, and most reservations have no signature to count.
    return bool(case.reservation.signatures_delete) and quorum(case, Purpose.delete).reached


def is_current_result(case: ReservationState, event: events.Reported, _now: int) -> bool:
    """The node reports ok or error for the current version of a workload, and was not told to delete it."""
    if _is_deletion_report(case, event) or case.is_ending(event.node_id, event.workload_id):
        return False
    _check_version(case, event)
    return True


def is_deletion_for_retry(case: ReservationState, event: events.Reported, _now: int) -> bool:
    """The node has deleted a workload for a retry."""
    return _is_deletion_report(case, event) and (event.node_id, event.workload_id) in case.terms.retries


def is_requested_deletion(case: ReservationState, event: events.Reported, _now: int) -> bool:
    """The node has deleted a workload as told."""
    return _is_deletion_report(case, event) and case.is_ending(event.node_id, event.workload_id)


def is_deletion_by_lost_node(case: ReservationState, event: events.Reported, _now: int) -> bool:
    """A lost node has deleted a workload."""
    return _is_deletion_report(case, event) and event.node_id in case.terms.lost_nodes


def is_unrequested_deletion(case: ReservationState, event: events.Reported, _now: int) -> bool:
    """The node has deleted a workload without being told."""
    if not _is_deletion_report(case, event):
        return False
    _check_version(case, event)
    return True


def _is_deletion_report(case: ReservationState, event: events.Reported) -> bool:
    """Return whether a workload's own node says that it is deleted; refuse other nodes."""
    case.check_placed(event.workload_id, event.node_id, path="node_id")
    return event.is_deletion


def _check_version(case: ReservationState, event: events.Reported) -> None:
    """Refuse a result that is about an earlier version of its workload: it would empty the queue."""
    stamp = case.stamp_of(event.node_id, event.workload_id)
    if is_interim(event.result, stamp):
        return
    if stamp.since and read_since(event.result) != stamp.since:
        gwid = format_gwid(case.reservation.id, event.workload_id)
        message = f"revision {stamp.number} has changed workload {gwid}, and this result does not repeat its since"
        raise Conflict(message, path="result.data_json")


def is_all_stopped(case: ReservationState, _event: object, _now: int) -> bool:
    """Everything is to be deleted."""
    return not case.running_farmers()


def is_all_deleted(case: ReservationState, _event: object, _now: int) -> bool:
    """All nodes have deleted everything, or are lost."""
    return all(placement.node_id in case.terms.lost_nodes for placement in case.not_yet_deleted())


def has_provisioning_expired(case: ReservationState, _event: object, now: int) -> bool:
    """`expiration_provisioning` has come."""
    return now >= case.reservation.data_reservation.expiration_provisioning


def has_reservation_expired(case: ReservationState, _event: object, now: int) -> bool:
    """`expiration_reservation` has come."""
    return now >= case.reservation.data_reservation.expiration_reservation


# Effects


def do_nothing(case: ReservationState, _event: object, _now: int) -> Transition:
    # No docstring, so that `TransitionRow.besides` is empty.
    return Transition(case)


def record_signature(case: ReservationState, event: events.CustomerSigned, _now: int) -> Transition:
    """Record the customer's signature."""
    return Transition(case.with_reservation(with_fields(case.reservation, customer_signature=event.signature)))


def count_signature(case: ReservationState, event: events.SignatureEvent, _now: int) -> Transition:
    """Count the signature."""
    field = "signatures_" + event.purpose
    entries = [*getattr(case.reservation, field), with_fields(event.entry, tid=event.tid)]
    return Transition(case.with_reservation(with_fields(case.reservation, **{field: entries})))


def delete_all(case: ReservationState, _event: object, now: int) -> Transition:
    """Queue the deletion of every workload."""
    return ending.stop_farmers(case, case.running_farmers(), now)


def record_result(case: ReservationState, event: events.Reported, _now: int, **changes: object) -> Transition:
    """Record the result, and remove the workload from the node's queue."""
    kind = next(placement.kind for placement in case.placements if placement.workload_id == event.workload_id)
    gwid = format_gwid(case.reservation.id, event.workload_id)
    # Real nodes sometimes send the id and the category of another workload.
    category = type(event.result.category)(CATEGORY_OF[WorkloadKind(kind)])
    result = with_fields(event.result, workload_id=gwid, category=category, **changes)
    results = case.results() | {(gwid, event.node_id): result}
    row = (event.node_id, event.workload_id)
    if is_interim(result, case.stamp_of(*row)):
        return Transition(case.with_results(results))
    progress = tuple([entry for entry in case.progress if (entry.node_id, entry.workload_id) != row])
    after = with_fields(case.with_results(results), progress=progress)
    if case.terms.changes:
        stamp = case.stamp_of(*row)
        if stamp.is_pending:
            after = after.changed(stamps={**case.terms.changes.stamps, row: stamp._replace(is_pending=False)})
    can_be_suspended = case.terms.grace or case.terms.suspensions
    if can_be_suspended and after.is_pending(Placement(event.workload_id, kind, event.node_id), result):
        return Transition(after, enqueue=(row,))  # it was suspended or resumed while the result was on its way
    return Transition(after, dequeue=(row,))


def record_report(case: ReservationState, event: events.ResultReported, now: int) -> Transition:
    """Record the result and the snapshots that it lists, and remove the workload from the node's queue."""
    return record_result(backups.keep_report(case, event, now), event, now)


def mark_deleted(case: ReservationState, event: events.Reported, now: int) -> Transition:
    """Mark the workload as deleted, and remove it from the node's queue."""
    return record_result(case, event, now, state=type(event.result.state)(ResultState.deleted))


def mark_failed(case: ReservationState, event: events.Reported, now: int) -> Transition:
    """Mark the workload as failed, and remove it from the node's queue."""
    state = type(event.result.state)(ResultState.error)
    return record_result(case, event, now, state=state, message="its node deleted it without being told")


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
    # The life of a reservation by the eleven calls. For a state and an event, the first row that fits counts.
    (NEW,              "register",            is_unsigned,               create,  do_nothing),
    (NEW,              "register",            is_signed,                 sign,    do_nothing),
    ((create,),        "sign_customer",       is_verified,               sign,    record_signature),
    ((create, sign),   "sign_provision",      is_listed_signer,          SAME,    count_signature),
    ((sign,),          "at once",             has_provision_quorum,      pay,     do_nothing),
    ((pay,),           "sign_farmer",         is_listed_signer,          SAME,    count_signature),
    ((pay,),           "at once",             has_farmer_quorum,         deploy,  money.deploy_workloads),
    (EARLY,            "deadline",            has_provisioning_expired,  invalid, do_nothing),
    (EARLY,            "deadline",            has_reservation_expired,   invalid, do_nothing),
    ((deploy,),        "set_workload_result", is_current_result,         SAME,    record_report),
    ((deploy,),        REPORT,                change.is_removal,         SAME,    change.drop_workload),
    ((deploy,),        REPORT,                is_deletion_for_retry,     SAME,    retry.queue_rerun),
    ((deploy,),        REPORT,                is_requested_deletion,     SAME,    mark_deleted),
    ((deploy,),        "set_workload_result", is_unrequested_deletion,   SAME,    mark_failed),
    ((deploy,),        "at once",             change.is_signed,          SAME,    change.apply_revision),
    ((deploy,),        "at once",             is_all_stopped,            delete,  do_nothing),
    ((*EARLY, deploy), "sign_delete",         is_listed_signer,          SAME,    count_signature),
    (EARLY,            "at once",             has_delete_quorum,         deleted, do_nothing),
    ((deploy,),        "at once",             has_delete_quorum,         delete,  delete_all),
    ((delete,),        REPORT,                is_requested_deletion,     SAME,    mark_deleted),
    ((delete,),        "at once",             is_all_deleted,            deleted, do_nothing),
    ((deploy,),        "deadline",            suspend.has_node_retired,  SAME,    suspend.suspend_retired),
    ((deploy,),        "deadline",            expiry.has_time_expired,   SAME,    expiry.expire_workloads),
    # Payments, extensions, revisions, lost nodes and suspensions.
    ((deploy,),        "accept_rule",         money.is_credit_drawn,     SAME,    money.draw_credit),
    ((pay, deploy),    "accept_rule",         money.is_awaited,          SAME,    money.record_acceptance),
    (EARLY,            "sign_decline",        money.is_declined,         invalid, money.record_decline),
    (EARLY,            "deadline",            money.has_hold_expired,    SAME,    money.release_hold),
    ((deploy,),        "workload_retry",      retry.can_retry,           SAME,    retry.queue_deletion),
    ((deploy,),        "sign_extend",         extend.is_requested,       SAME,    extend.record_request),
    ((deploy,),        "sign_extend",         extend.is_approved,        SAME,    extend.count_approval),
    ((deploy,),        "sign_extend_paid",    extend.is_paid,            SAME,    extend.move_end),
    ((*EARLY, deploy), "sign_renew",          renew.is_consent,          SAME,    renew.record_consent),
    ((deploy,),        "renewal",             extend.is_requested,       SAME,    renew.record_renewal),
    ((deploy,),        "sign_decline",        change.is_declined,        SAME,    change.drop_proposal),
    ((deploy,),        "sign_decline",        renew.is_declined,         SAME,    renew.record_decline),
    ((deploy,),        "sign_decline",        extend.is_declined,        SAME,    money.record_decline),
    ((deploy,),        "reservation_change",  change.is_next_revision,   SAME,    change.record_proposal),
    ((deploy,),        "sign_change",         change.is_approved,        SAME,    change.count_approval),
    ((deploy,),        "sign_change_paid",    change.is_paid,            SAME,    change.record_payment),
    (EARLY,            "operator_delete",     is_operator_decision,      deleted, do_nothing),
    ((deploy,),        "operator_delete",     is_operator_decision,      delete,  delete_all),
    ((deleted,),       REPORT,                is_deletion_by_lost_node,  SAME,    mark_deleted),
    (PAID,             "sign_change_paid",    change.is_paid_later,      SAME,    change.record_payment),
    (PAID,             PAYMENT,               money.is_credit_payment,   SAME,    money.settle_credit),
    (PAID,             "sign_extend_paid",    money.is_late_payment,     SAME,    money.record_late_payment),
    (OVER,             "sign_farmer",         money.is_late_payment,     SAME,    money.record_late_payment),
    ((*PAID, invalid), "payment_returned",    money.is_refund_due,       SAME,    money.record_refund),
    (EARLY,            "node_lost",           ending.uses_node,          invalid, ending.mark_lost),
    ((deploy, delete), "node_lost",           ending.uses_node,          SAME,    ending.mark_lost),
    ((deploy, delete), "node_found",          ending.uses_node,          SAME,    ending.mark_found),
    ((deploy,),        "sign_suspend",        suspend.can_suspend,       SAME,    suspend.suspend_parts),
    ((deploy,),        "sign_resume",         suspend.can_resume,        SAME,    suspend.resume_parts),
    ((*EARLY, deploy), "nodes_pause",         suspend.is_on_node,        SAME,    suspend.record_pause),
    (EARLY,            "farms_accept",        suspend.changes_refusal,   invalid, suspend.decline_refused),
    ((deploy,),        "farms_accept",        suspend.changes_refusal,   SAME,    suspend.record_refusal),
    ((deploy,),        "at once",             expiry.is_extended,        SAME,    expiry.resume_containers),
    ((deploy,),        "at once",             expiry.is_kept_longer,     SAME,    expiry.record_deletion_time),
    ((deploy,),        "at once",             backups.has_new_period,    SAME,    backups.restart_periods),
    ((deploy,),        "clock_confirm",       expiry.is_in_grace,        SAME,    expiry.postpone_deletion),
)
# fmt: on

_TRIGGERS = {trigger.replace(" ", "_"): trigger for _, triggers, *_ in _LINES for trigger in triggers.split(", ")}
Trigger = StrEnum("Trigger", _TRIGGERS)  # type: ignore[misc]  # its members come from the table
Trigger.__doc__ = "The name of an event in the table of states; ``at once`` for rows that need none."


class TransitionRow(msgspec.Struct, frozen=True):
    """A row of the table of states: what an event does to a reservation in one state."""

    state: NextAction | None  # where it starts; None for a reservation that is being registered
    trigger: Trigger  # the event, or ``at once``
    when: Condition
    target: NextAction  # the state afterwards
    does: Effect  # further changes

    @property
    def condition(self) -> str:
        """The condition, as a sentence."""
        return _read_summary(self.when)

    @property
    def besides(self) -> str:
        """The further changes, as a sentence; empty if there are none."""
        return _read_summary(self.does)


def _read_summary(function: Callable[..., object]) -> str:
    """Return the first line of a function's docstring without its full stop."""
    return (function.__doc__ or "").partition("\n")[0].rstrip(".")


TABLE = tuple(
    TransitionRow(state, Trigger(trigger), when, cast("NextAction", state if target is SAME else target), does)
    for states, triggers, when, target, does in _LINES
    for trigger in triggers.split(", ")
    for state in states
)
"""The table, with a row for each state."""


def next_deadline(case: ReservationState) -> int:
    """Return the Unix time at which a reservation becomes invalid, or its first workloads are deleted; 0 for never."""
    data = case.reservation.data_reservation
    if case.state in EARLY:
        return min(data.expiration_provisioning, data.expiration_reservation)
    if case.state is not deploy:
        return 0
    return min([expiry.compute_deletion_time(case, farmer) for farmer in case.running_farmers()], default=0)


def next_loss(case: ReservationState) -> int:
    """Return the `next_deadline` of a reservation; if all of it has expired, that of its data, not of a gateway."""
    return expiry.compute_data_deadline(case) if case.has_expired else next_deadline(case)


def next_stop(case: ReservationState) -> int:
    """Return the `next_deadline` of a reservation, or when its containers are suspended if that comes first."""
    deadline = next_deadline(case)
    if case.terms.pauses and case.state is deploy:
        deadline = min([deadline, *suspend.list_retirements(case).values()])
    if not case.terms.grace or case.state is not deploy:
        return deadline
    running = [farmer for farmer in case.running_farmers() if farmer not in case.terms.suspended]
    return min([deadline, *[expiry.compute_stop_time(case, farmer) for farmer in running]])


def next_due(case: ReservationState) -> int:
    """Return the `next_stop` of a reservation, or its renewal or the end of its unpaid hold if that comes first."""
    deadline = next_stop(case)
    holds_until = case.terms.holds_until
    if holds_until and case.state in EARLY and case.holds:
        return min(deadline, holds_until)
    if renewal_time := renew.compute_renewal_time(case):
        return min(deadline, renewal_time)
    return deadline
