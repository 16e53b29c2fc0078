"""What the commands that change an app share: the plan, the question, the signatures and the wait."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Annotated, Any

import typer
from typer import Option

from ...errors import Conflict, InputError
from .._command import OTHERS_SIGN
from .._entries import sign_reservation, with_current_revision
from .._lazy import drafts
from .._session import Session
from .._text import NOT_SET, Style
from ._confirming import next_signature
from ._expiry import refuse_expired
from ._money import cost_of, say_how_to_pay
from ._overview import is_stopped
from ._revision_signing import answer_revision, say_plan
from ._sites import say_records
from ._waiting import await_running, say_that_it_runs, say_warnings

if TYPE_CHECKING:
    from ...models.replies import ReservationWithStatus

Yes = Annotated[bool, Option("--yes", "-y", help="Sign without asking.")]
DryRun = Annotated[bool, Option("--dry-run", help="Only show the plan; sign and store nothing.")]
DELETE_DATA = """Delete the data of a removed volume or container, as db or 7-2, or what a service has written beside
its code, as web:/app; can be repeated."""
DeleteData = Annotated[list[str] | None, Option(metavar="NAME", help=DELETE_DATA)]
HIDE_DATA = "Go on although data of this service goes out of sight, as the plan says; can be repeated."
HideData = Annotated[list[str] | None, Option(metavar="SERVICE", help=HIDE_DATA)]
OF_RESERVATION = ("sign_provision", "sign_farmer")
OF_REVISION = ("sign_change", "sign_change_paid")


def confirm(session: Session, question: str, *, yes: bool) -> None:
    """Go on only if the user agrees: by ``--yes``, or at a terminal."""
    if yes:
        return
    if not session.can_ask:
        raise InputError("is needed to sign, as nobody can be asked here; --dry-run only shows the plan", path="--yes")
    if not typer.confirm(question, default=False, err=True):
        raise Conflict("nothing is signed")


@dataclass
class Run:
    """One run of a command such as ``up``, ``down`` or ``move``, with the customer who signs.

    Attributes:
        document: what ``--json`` prints at the end, beside the status.
    """

    session: Session
    customer: drafts.Customer
    yes: bool
    dry_run: bool
    timeout: float
    document: dict[str, Any] = field(default_factory=lambda: {"plan": [], "prices": [], "remarks": []})

    def remark(self, remarks: Iterable[str]) -> None:
        """Print warnings for the customer, and add them to the JSON output."""
        for remark in remarks:
            self.document["remarks"].append(remark)
            self.session.note(remark, Style.WARNING)

    def ends_here(self, reservation_id: int = 0) -> bool:
        """Return True for a dry run, after printing its last line."""
        if self.dry_run:
            document = {"outcome": "dry run", "reservation_id": reservation_id, **self.document}
            self.session.say(document, "Nothing is signed.")
        return self.dry_run

    def show(self, change: drafts.Change, what: str = "") -> None:
        """Show the plan of a revision, what it costs, and who has to sign."""
        session = self.session
        present = change.present
        refuse_expired(present.reply)
        dry_run = change.dry_run
        name = f" ({present.current.name})" if present.current.name else ""
        if dry_run is not None:
            say_plan(session, f"Revision {present.next} of reservation {present.id}{name}{what}:", dry_run)
            self.document["plan"] += dry_run.plan
            self.document["prices"] += dry_run.prices
        elif not change.postponed:
            waiting = f"revision {present.waiting.number} of " if present.waiting else ""
            session.note(f"Nothing differs from {waiting}reservation {present.id}{name}.", "")
        self.document["sites"] = [
            {name: getattr(site, name) for name in site.__struct_fields__} for site in change.sites
        ]
        say_records(session, [site for site in change.sites if site.status != "ok"])
        self.remark(map(str, change.data))
        self.remark(change.remarks)
        later = "is deleted with its data, by a further revision, once nothing mounts it"
        self.remark(f"Volume {volume} {later}." for volume in change.postponed)
        if dry_run is None:
            return
        lost = (step for step in dry_run.plan if (step.action, step.kind) == ("remove", "volume"))
        self.remark(f"The data of volume {step.name or step.workload_id} is deleted for good." for step in lost)
        if present.waiting:
            self.remark([f"This takes back revision {present.waiting.number}, which waits, with its signatures."])
        if price := cost_of(dry_run.prices):
            session.note(f"The added capacity costs {price}.", "")
        elif not dry_run.farmers:
            session.note("It costs nothing more.", "")
        self.say_who_signs(dry_run.farmers, dry_run.signers)

    def send(self, change: drafts.Change) -> ReservationWithStatus:
        """Sign a revision in all roles that the customer has, and return the reservation with its status."""
        if change.text:
            change.sign(self.session.manager, self.customer)
        return self.sign_the_rest(change.present.id, change.awaited)

    def send_beside(self, change: drafts.Change) -> ReservationWithStatus:
        """Sign a revision of another reservation than that of the plan. Ask again if its base may be forged."""
        if change.text and not change.present.is_own:
            self.remark(change.remarks)
            confirm(self.session, "Sign this, too?", yes=self.yes)
        return self.send(change)

    def own_tasks(self, reply: ReservationWithStatus) -> list[str]:
        """Return the calls with which the customer can sign now, as a co-signer or a farmer."""
        own = (task.does for task in reply.status.tasks if task.who == str(self.customer.tid))
        return [call for call in own if call in (*OF_RESERVATION, *OF_REVISION)]

    def sign_the_rest(self, reservation_id: int, revision: tuple[int, str] = (0, "")) -> ReservationWithStatus:
        """Add the customer's signatures as a co-signer and a farmer, and return the reservation with its status.

        ``revision`` is the number and the text of the only revision that may be signed.
        """
        session = self.session
        manager = self.session.manager
        while True:
            reply = with_current_revision(manager).reservation_get(reservation_id=reservation_id, status=True)
            call = next(iter(self.own_tasks(reply)), "")
            purpose = call.removeprefix("sign_").replace("_", "-")
            if call in OF_RESERVATION:
                sign_reservation(manager, reply.reservation, purpose, *self.customer)
            elif call and reply.status.waiting == revision[0]:
                answer_revision(session, reservation_id, revision, purpose, self.customer)
            else:
                return reply

    def say_who_signs(self, farmers: Collection[int], signers: Collection[int]) -> None:
        """Print who else has to sign, and whether the customer also signs as a farmer."""
        if self.customer.tid in farmers:
            self.session.note("You are its farmer, and sign for that, too.")
        if others := [tid for tid in dict.fromkeys((*signers, *farmers)) if tid != self.customer.tid]:
            self.session.note(f"It needs further signatures: {', '.join(map(self.session.name_of, others))}.", "")

    def wait(self, reply: ReservationWithStatus, *, only: Collection[str] = ()) -> ReservationWithStatus:
        """Return a reservation once it runs. If others have to sign first, say who, and end with `OTHERS_SIGN`.

        ``only`` is as for `await_running`.
        """
        session = self.session
        if any(task.does in (*OF_RESERVATION, *OF_REVISION) for task in reply.status.tasks):
            colon = ":" if 0 < reply.status.waiting < NOT_SET else ""
            state = f"{colon} {reply.status.summary}"
            session.say(self._ending("waiting", reply), f"Reservation {reply.reservation.id}{state}.")
            say_how_to_pay(session, reply)
            session.next_step(next_signature(session, reply))
            raise typer.Exit(OTHERS_SIGN)
        if any(workload.status == "pending" for workload in reply.status.workloads):
            say_warnings(session, reply)  # such as that its node is offline
        return await_running(session, reply.reservation.id, self.timeout, only=only)

    def finish(self, reply: ReservationWithStatus) -> None:
        """Say that a reservation runs, and how to reach it."""
        if self.session.as_json:
            outcome = "stopped" if is_stopped(reply) else "running"
            self.session.result(self._ending(outcome, reply))
        else:
            say_how_to_pay(self.session, reply)
            say_that_it_runs(self.session, reply)

    def _ending(self, outcome: str, reply: ReservationWithStatus) -> dict[str, Any]:
        sites = {"sites": reply.status.sites} if outcome != "waiting" else {}
        about = {"outcome": outcome, "reservation_id": reply.reservation.id}
        return {**about, **self.document, **sites, "status": reply.status}
