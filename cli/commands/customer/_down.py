"""``workloadmanager down``: deletes the reservation of a file, after showing what is lost."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer
from typer import Argument

from ....errors import InputError
from ....words import is_in
from ..._command import OTHERS_SIGN, command
from ..._entries import counted_signatures
from ..._lazy import apps, drafts, rules
from ..._session import Session
from ...reservations._changing import DryRun, Run, Yes
from ...reservations._customer import OwnKey, find_signer
from ._up_files import FILE, Name, Owner, find_reservation, open_app

FILE_OR_ID = f"{FILE} Or the id of a reservation, also for its co-signers."


@command("down", "", "compose.yaml --dry-run", "--name shop --yes", "7")
def down(
    session: Session,
    file: Annotated[str, Argument(metavar="[FILE|ID]", help=FILE_OR_ID)] = "",
    *,
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    name: Name = "",
) -> None:
    """It shows what is deleted and what is refunded, and asks. With --name, it needs no file.

    The exit status is 3 if others have to sign the deletion, too.
    """
    signer, reservation_id = _find_target(session, file, key, name)
    run = Run(session, signer, yes, dry_run)
    with run.open_client() as client:
        plan = client.plan_down(reservation_id)
        if not isinstance(plan, apps.DeletionPlan):
            is_open = session.manager.reservation_get(reservation_id=reservation_id).next_action in rules.OPEN
            document = {"outcome": "deleting" if is_open else "deleted", "reservation_id": reservation_id}
            session.say(document, f"{plan.summary}.")
        elif run.review(plan, "Delete it?"):
            _delete(run, plan)


def _find_target(session: Session, file: str, key: str, name: str) -> tuple[drafts.Customer, int]:
    """Return the signer and the id of the reservation. A file wins over an id."""
    if file.strip().isdecimal() and not Path(file).exists():
        if name:
            raise InputError("name the reservation in one way: by its id, or with --name")
        return find_signer(session, key), int(file)
    owner = Owner(session, key)
    customer, reservation = find_reservation(session, owner, open_app(session, owner, file, name))
    return customer, reservation.id


def _delete(run: Run, plan: apps.DeletionPlan) -> None:
    session = run.session
    reservation_id = plan.reservation_id
    try:
        plan.apply()
    except apps.SignaturesNeeded:
        sentence = f"{counted_signatures(session, run.signatures)}; reservation {reservation_id} goes on until then."
        session.say(run.make_document("waiting", reservation_id), sentence)
        session.note(f"Ask its other signers to sign the deletion, with down {reservation_id}.")
        raise typer.Exit(OTHERS_SIGN) from None
    sentence = f"Reservation {reservation_id} {is_in(run.signatures.next_action)}."
    session.say(run.make_document("deleting", reservation_id), sentence)
