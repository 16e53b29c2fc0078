"""Asks for a later end of an app."""

from functools import partial

from ... import rules
from ...client.status._labels import AppLabel
from ...common.amounts import duration_in, moment_in
from ...common.words import as_sentence, date
from ...errors import Conflict, InputError, printable
from ...models.replies import SigningProgress
from ...schema import NOT_SET
from .._app import App, read_app
from .._context import OperationContext, refuse_stale_plan
from .._errors import SignaturesNeeded
from .._events import Progress, Signed
from .._plans import ExtensionPlan, Plan, attach_steps
from .._signing import sign_reservation


def plan_extend(
    context: OperationContext, reservation_id: int, duration: str, until: str, *, keep_replaced: bool
) -> Plan[App]:
    """Plan to ask for a later end. The present end takes an earlier request back."""
    app = read_app(context.manager, reservation_id)
    context.require_customer(app.reservation.customer_tid)
    status = app.status
    end = _read_end(duration, until, status.ends)
    is_later = end > status.ends
    preview = context.manager.reservation_get(reservation_id=app.id, status=True, until=end).status
    priced_revisions = {payment.revision for payment in status.payments} - {0, NOT_SET}
    withdraws_revision = status.waiting in priced_revisions
    plan = ExtensionPlan(
        summary=f"Run {AppLabel.of(app)} until {date(end)}",
        reservation_id=app.id,
        warnings=[as_sentence(warning) for warning in preview.warnings],
        prices=preview.added,
        needs_confirmation=is_later and bool(status.replaced_by or withdraws_revision),
        app=app,
        until=end,
    )
    if is_later and status.replaced_by and not keep_replaced:
        message = f"reservation {status.replaced_by} has replaced reservation {app.id}"
        advice = "extend that one, or give --yes to keep the old data longer"
        next_step = f"reservation extend {status.replaced_by} --for 30d"
        plan.objection = Conflict(f"{message}; {advice}", next_step=next_step)
    return attach_steps(plan, context, partial(_extend, app, end))


def _read_end(duration: str, until: str, present_end: int) -> int:
    """Return the end that a customer asks for, as Unix time."""
    if until and duration:
        raise InputError("use --until or --for, but not both")
    if until:
        end = moment_in(until)
        if end is None:
            raise InputError(f'"{printable(until)}" is not clear; write it as 2027-03-01', path="--until")
        return end
    seconds = duration_in(duration)
    if seconds is None:
        raise InputError(f'"{printable(duration)}" is not clear; write it as 30d', path="--for")
    return present_end + seconds


def _extend(app: App, end: int, context: OperationContext) -> App:
    """Sign a request for an end, also as its farmer. The same request again adds nothing."""
    number = app.status.requests + 1
    if _list_awaited_signers(app) and end == app.status.asked:
        number = app.status.requests
    latest = read_app(context.manager, app.id).status
    is_repeated = latest.requests == number and latest.asked == end
    if latest.requests != app.status.requests and not is_repeated:
        raise refuse_stale_plan(app)

    def sign(purpose: rules.Purpose) -> SigningProgress:
        return sign_reservation(context.manager, app.reservation, purpose, *context.customer, number=number, until=end)

    signatures = sign(rules.Purpose.extend)
    app = read_app(context.manager, app.id)
    if any(task.does == "sign_extend_paid" and task.who == str(context.customer.tid) for task in app.status.tasks):
        context.on_event(Progress("You are its farmer, and sign for that, too."))
        signatures = sign(rules.Purpose.extend_paid)
        app = read_app(context.manager, app.id)
    context.on_event(Signed(f"The extension of {AppLabel.of(app)} is signed.", app, signatures))
    signers = _list_awaited_signers(app)
    if signers and app.status.ends < end:
        raise SignaturesNeeded(app, signers)
    return app


def _list_awaited_signers(app: App) -> list[int]:
    return [int(task.who) for task in app.status.tasks if task.does.startswith("sign_extend")]
