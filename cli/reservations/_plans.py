"""Shows the plan of an operation, and collects it for ``--json``."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Any

from ...errors import printable
from .._lazy import apps
from .._session import Session
from .._text import Style, paint, time_text
from ._containers import current_text
from ._expiry import say_consent, say_grace
from ._money import after_deletion, cost_of, is_free, list_shown_payments, payments_in, say_costs
from ._preview import foresee_pooled, read_pooled, workload_lines
from ._revision_signing import say_plan
from ._sites import say_records, say_sites
from ._waiting import say_warning


class PlanPrinter:
    """Prints the plans of operations on apps for one user: what each does, what it costs, and who must sign.

    Attributes:
        document: what ``--json`` prints of them at the end.
    """

    def __init__(self, session: Session, tid: int) -> None:
        self._session = session
        self._tid = tid
        self.document: dict[str, Any] = {"plan": [], "prices": [], "remarks": []}

    def show[Result](self, plan: apps.Plan[Result]) -> None:
        """Show what a plan does, what it costs, and who has to sign."""
        self.document["prices"] += plan.prices
        if plan.built is not None:
            self.document["built"] = plan.built
        match plan:
            case apps.OrderPlan():
                self._show_order(plan)
            case apps.ChangePlan():
                self._show_change(plan)
            case apps.DeletionPlan():
                self._show_deletion(plan)
            case apps.ExtensionPlan():
                self._show_extension(plan)
            case _:
                self._session.note(f"{plan.summary}.", "")
                self.warn(plan.warnings)
        if plan.renews_until:
            self.document["renews_until"] = plan.renews_until
            say_consent(self._session, plan.renews_until)

    def warn(self, warnings: Iterable[str]) -> None:
        """Print the warnings that are new."""
        for warning in warnings:
            say_warning(self._session, warning)
            if warning not in self.document["remarks"]:
                self.document["remarks"].append(warning)

    def _show_order(self, plan: apps.OrderPlan) -> None:
        session = self._session
        dry_run = plan.order.dry_run
        data = dry_run.reservation.data_reservation
        reply = dry_run
        self.document["order"] = data
        self.document["sites"] = reply.status.sites
        is_private = reply.status.private
        lines = workload_lines(data, plan.text, foresee_pooled(session, data), is_private=is_private)
        self._show_workloads(plan.summary, lines)
        say_sites(session, reply)
        self.warn(plan.warnings)
        self.warn(f"If you delete it today: {line}" for line in after_deletion(session, plan.replaced, "signers"))
        say_grace(session, reply)
        say_costs(session, list_shown_payments(reply))
        farmers = [payment.farmer_tid for payment in payments_in(reply) if payment.state == "due"]
        farmers = [farmer for farmer in farmers if farmer not in reply.status.accepting]
        self._say_who_signs(farmers, data.signing_request_provision.signers)

    def _show_change(self, plan: apps.ChangePlan) -> None:
        session = self._session
        revision = plan.change.dry_run
        sites = plan.change.sites
        if revision is None:
            session.note(f"{plan.summary}.", "")
        else:
            say_plan(session, f"{plan.summary}:", revision)
            self.document["plan"] += revision.plan
        self.document["sites"] = [{name: getattr(site, name) for name in site.__struct_fields__} for site in sites]
        say_records(session, [site for site in sites if site.status != "ok"])
        self.warn(plan.warnings)
        if revision is None:
            return
        if price := cost_of(plan.prices):
            session.note(f"The added capacity costs {price}.", "")
        elif not (revision.farmers or plan.change.present.reply.status.private):
            session.note("It costs nothing more.", "")
        self._say_who_signs(revision.farmers, revision.signers)

    def _show_deletion(self, plan: apps.DeletionPlan) -> None:
        session = self._session
        app = plan.app
        self.document = {"remarks": []}
        data = app.reservation.data_reservation
        is_pooled = read_pooled(app.reservation)
        lines = workload_lines(data, current_text(session, app), is_pooled, is_private=app.status.private)
        self._show_workloads(plan.summary, lines)
        self.warn(plan.warnings)
        for site in app.status.sites if not app.status.replaced_by else ():
            session.note(f"{site.url} goes offline.", "")
        if app.status.backup.repository:
            command = session.command_line(f"backup delete {apps.AppLabel.of(app).argument}")
            session.note(f"Its backups stay, until: {command}", "")
        self.warn(after_deletion(session, app, "signers"))

    def _show_extension(self, plan: apps.ExtensionPlan) -> None:
        session = self._session
        status = plan.app.status
        is_later = plan.until > status.ends
        if is_later and status.kept_until and not apps.find_suspension(plan.app):
            session.note(f"The added time counts from its old end, {time_text(status.ends)}.")
        if price := cost_of(plan.prices):
            session.note(f"The added time costs {price}.")
        elif is_later and is_free(list_shown_payments(plan.app)):
            session.note("The added time is free.")
        self.warn(plan.warnings)

    def _show_workloads(self, heading: str, lines: str) -> None:
        if not self._session.as_json:
            self._session.show(paint(Style.HEADING, printable(f"{heading}:")))
            self._session.show(lines)

    def _say_who_signs(self, farmers: Collection[int], signers: Collection[int]) -> None:
        session = self._session
        if self._tid in farmers:
            session.note("You are its farmer, and sign for that, too.")
        if others := [tid for tid in dict.fromkeys((*signers, *farmers)) if tid != self._tid]:
            session.note(f"It needs further signatures: {', '.join(map(session.name_of, others))}.", "")
