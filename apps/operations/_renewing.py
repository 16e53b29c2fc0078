"""Turns the renewals of an app on and off, and passes them to its successor."""

from dataclasses import replace

from ... import drafts, rules
from ...client.status._labels import AppLabel
from ...common.amounts import moment_in
from ...common.words import date, is_in
from ...drafts._new_order import add_default_renewal
from ...errors import Conflict, InputError, PermissionDenied, printable
from ...models.replies import ReservationWithStatus, Status
from ...rules.lifecycle._renewing import FOREVER, PERIOD
from .._app import App, is_live, read_app
from .._context import OperationContext
from .._plans import Plan, attach_steps
from .._signing import sign_renewals


def plan_renew(context: OperationContext, reservation_id: int, until: str, *, off: bool) -> Plan[App]:
    """Plan to agree to renewals or to withdraw that, as the customer or a co-signer."""
    if off and until:
        raise InputError("use --until or --off, but not both")
    app = read_app(context.manager, reservation_id)
    end = 0 if off else read_last_end(until, app.status.ends)
    check_renewal(app, context.customer.tid, end)
    summary = f"Turn {'off' if off else 'on'} the renewals of {AppLabel.of(app)}"
    plan = Plan[App](summary=summary, reservation_id=app.id, needs_confirmation=False, renews_until=end)
    if end:
        status = context.manager.reservation_get(
            reservation_id=app.id, status=True, until=app.status.ends + PERIOD
        ).status
        plan.prices = status.added
    return attach_steps(plan, context, lambda context: _sign(context, app.id, end))


def read_last_end(until: str, present_end: int) -> int:
    """Return the typed date at which renewals stop, as Unix time; `FOREVER` without one."""
    if not until.strip():
        return FOREVER
    end = moment_in(until)
    if end is None:
        raise InputError(f'"{printable(until)}" is not clear; write it as 2027-03-01', path="--until")
    if end <= present_end:
        raise InputError(f"it runs until {date(present_end)} already; give a later date", path="--until")
    return min(end, FOREVER)


def check_renewal(app: ReservationWithStatus, tid: int, until: int) -> None:
    """Refuse a signature for renewals that would have no effect. ``until`` is 0 for a withdrawal."""
    reservation = app.reservation
    data = reservation.data_reservation
    if tid not in (reservation.customer_tid, *data.signing_request_provision.signers):
        raise PermissionDenied(f"only the customer and the co-signers of reservation {reservation.id} can sign this")
    if not is_live(app):
        raise Conflict(f"{AppLabel.of(app)} {is_in(reservation.next_action)}, so nothing renews it")
    if until and (successor_id := app.status.replaced_by):
        message = f"reservation {successor_id} has replaced reservation {reservation.id}; renew that one"
        raise Conflict(message, next_step=f"reservation renew {successor_id}")
    if until and len(rules.workloads_of(data)) == len(data.networks):
        message = f"reservation {reservation.id} has only networks, which are not renewed; extend it instead"
        raise Conflict(message, next_step=f"reservation extend {reservation.id} --for 365d")


def include_renewal(plan: Plan[App], status: Status) -> None:
    """Let the plan of an order or a revision also turn renewals on, unless the customer has signed for them."""
    if not status.renewal.until or any(consent.number == 0 for consent in status.renewal.consents):
        plan.renews_until = FOREVER
        plan.needs_confirmation = True


def renew_by_default(context: OperationContext, order: drafts.NewOrder) -> drafts.NewOrder:
    """Return an order for which the customer has named no end, with default renewals if a balance can pay for it."""
    return replace(order, remarks=[*order.remarks, *add_default_renewal(context.manager, order.dry_run)])


def sign_included_renewal(context: OperationContext, plan: Plan[App], app: App) -> App:
    """Sign the renewals that a plan has shown, if any, and return the app."""
    if not plan.renews_until:
        return app
    return _sign(context, app.id, plan.renews_until)


def get_agreed_end(context: OperationContext, app: App) -> int:
    """Return until when the customer has signed for the renewals of an app, even if it is over; else 0."""
    return max([end for end in list_signed_ends(context, app) if end > context.now], default=0)


def list_signed_ends(context: OperationContext, app: App) -> list[int]:
    """Return the end that the customer has signed for renewals, which is 0 for off. Default renewals have none."""
    consents = app.status.renewal.consents
    return [consent.until for consent in consents if consent.tid == context.customer.tid and consent.number]


def inherit_renewal(context: OperationContext, successor: App) -> None:
    """Sign the renewals of a replaced app for its successor, unless its customer has decided about those."""
    if list_signed_ends(context, successor) or not successor.status.replaces:
        return
    if until := get_agreed_end(context, read_app(context.manager, successor.status.replaces)):
        _sign(context, successor.id, until)


def withdraw_renewal(context: OperationContext, reservation_id: int) -> None:
    """Turn off the renewals of a replaced app. This also takes back one that a later deposit would pay."""
    app = read_app(context.manager, reservation_id)
    if is_live(app) and (app.status.renewal.until or get_agreed_end(context, app)):
        _sign(context, app.id, 0)


def _sign(context: OperationContext, reservation_id: int, until: int) -> App:
    sign_renewals(context.manager, reservation_id, *context.customer, until=until)
    return read_app(context.manager, reservation_id)
