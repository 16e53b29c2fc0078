"""``workloadmanager rollback``: a revision that runs the containers of an earlier one again."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from ..._command import Timeout, command
from ..._session import Session
from ...reservations._changing import CommandRun, DeleteData, DryRun, HideData, Yes
from ...reservations._customer import OwnKey, find_customer_of, find_reservation_id
from ._services import select_services
from ._up_files import CustomerLookup

if TYPE_CHECKING:
    pass

TO = "The revision whose containers come back; by default the last earlier one that ran completely."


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
        reservation_id = select_services(CustomerLookup(session, key), (), "").reservation_id
    run = CommandRun(session, find_customer_of(session, key, reservation_id), yes, dry_run, timeout)
    with run.open_client() as client:
        plan = client.plan_rollback(reservation_id, to=to, hide_data=hide_data or (), delete_data=delete_data or ())
        run.carry_out(plan)
