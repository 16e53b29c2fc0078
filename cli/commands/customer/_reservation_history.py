"""``workloadmanager reservation history`` and ``rollback``: the revisions of a reservation, and rolling back to one."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from ..._command import AppOrId, Timeout, command
from ..._session import Session
from ..._text import Column, minute
from ...reservations._changing import DeleteData, DryRun, HideData, Run, Yes
from ...reservations._confirming import next_signature
from ...reservations._customer import OwnKey, find_customer_of, find_reservation_id
from ...reservations._money import total_of
from ...reservations._revision_signing import revisions_of
from ._services import select_services
from ._up_files import Owner

if TYPE_CHECKING:
    from ....models.replies import Revision

TO = "The revision whose containers come back; by default the last earlier one that ran completely."


@command("reservation history", "7")
def history(session: Session, app: AppOrId, *, key: OwnKey = "") -> None:
    """List the revisions of a reservation: what each changed, and what became of it. A * marks the current one."""
    reservation = find_reservation_id(session, key, app)
    reply = revisions_of(session, reservation)

    def plan(revision: Revision) -> str:
        nothing = "the first version" if revision.number == 1 else "no workload changes"
        return " | ".join(step.text for step in revision.plan) or nothing

    columns: Sequence[Column[Revision]] = (
        Column(
            "revision", lambda row: f"* {row.number}" if row.number == reply.current else str(row.number), right=True
        ),
        Column("signed (UTC)", lambda revision: minute(revision.epoch)),
        Column("outcome", lambda row: f"{row.outcome} ({row.reason})" if row.reason else row.outcome),
        Column("price", lambda revision: total_of(revision.prices), right=True),
        Column("plan", plan, folds=True),
    )
    session.rows(
        reply,
        reply.revisions,
        columns=[column for column in columns if any(map(column.text, reply.revisions))],
        empty="",
    )
    if not session.as_json and reply.revisions[-1].outcome == "waiting":
        status = session.manager.reservation_get(reservation_id=reservation, status=True)
        session.next_step(next_signature(session, status))


@command("rollback", "", "shop", "7 --to 3 --yes")
def rollback(
    session: Session,
    reservation: Annotated[str, Argument(metavar="[ID|APP]", help="By default the app of this folder.")] = "",
    *,
    to: Annotated[int, Option(metavar="N", min=0, help=TO)] = 0,
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    delete_data: DeleteData = None,
    hide_data: HideData = None,
    timeout: Timeout = 0,
) -> None:
    """Its services get the images and settings that they had then. Data is not rolled back.

    This signs a new revision, with the exit statuses of up. Volumes stay as they are. A later up runs its file again.
    """
    source = session.get_parameter_source("reservation")
    if source and source.name == "COMMANDLINE":  # also an empty word, as from a variable that is not set
        reservation_id = find_reservation_id(session, key, reservation.strip())
    else:
        reservation_id = select_services(Owner(session, key), (), "").reservation_id
    run = Run(session, find_customer_of(session, key, reservation_id), yes, dry_run, timeout)
    with run.open_client() as client:
        plan = client.plan_rollback(reservation_id, to=to, hide_data=hide_data or (), delete_data=delete_data or ())
        run.carry_out(plan)
