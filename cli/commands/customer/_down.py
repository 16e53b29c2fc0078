"""``workloadmanager down``: deletes the reservation of a file, after showing what is lost."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer
from typer import Argument

from ....errors import InputError, PermissionDenied, printable
from ....words import count
from ..._command import OTHERS_SIGN, command
from ..._entries import counted_signatures, sign_reservation, with_current_revision
from ..._lazy import drafts, rules
from ..._session import Session
from ..._text import Style, is_in, paint
from ...reservations._backups import say_repositories
from ...reservations._changing import DryRun, Run, Yes, confirm
from ...reservations._containers import current_text
from ...reservations._customer import OwnKey, find_signer
from ...reservations._money import after_deletion
from ...reservations._preview import workload_lines
from ...reservations._sites import say_sites
from ...reservations._waiting import say_warnings
from ._up_files import FILE, Name, Owner, find_reservation, open_app

if TYPE_CHECKING:
    from ....models.documents import Reservation
    from ....models.replies import ReservationWithStatus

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
    signer, found, name = _find_target(session, file, key, name)
    run = Run(session, signer, yes, dry_run, 0, {"remarks": []})
    if found.next_action not in rules.LIVE:
        is_open = found.next_action in rules.OPEN
        document = {"outcome": "deleting" if is_open else "deleted", "reservation_id": found.id}
        session.say(document, f"Reservation {found.id} {'is being deleted' if is_open else is_in(found.next_action)}.")
        return
    reply = with_current_revision(session.manager).reservation_get(reservation_id=found.id, status=True)
    signers = found.data_reservation.signing_request_delete.signers or [found.customer_tid]
    if signer.tid not in signers:
        message = f"only {', '.join(map(session.name_of, signers))} can sign the deletion of reservation {found.id}"
        raise PermissionDenied(f"{message}; ask them to")
    _show(run, name or reply.status.name, reply)
    if not run.ends_here(found.id):
        confirm(session, "Delete it?", yes=yes)
        _delete(run, found)


def _find_target(session: Session, file: str, key: str, name: str) -> tuple[drafts.Customer, Reservation, str]:
    """Return the signer, the reservation, and its name if a file or ``--name`` gives one. A file wins over an id."""
    if file.strip().isdecimal() and not Path(file).exists():
        if name:
            raise InputError("name the reservation in one way: by its id, or with --name")
        return find_signer(session, key), session.manager.reservation_get(reservation_id=int(file)), ""
    owner = Owner(session, key)
    app = open_app(session, owner, file, name)
    customer, found = find_reservation(session, owner, app)
    return customer, found, app.name


def _show(run: Run, name: str, reply: ReservationWithStatus) -> None:
    session = run.session
    data = reply.reservation.data_reservation
    if not session.as_json:
        named = f" ({name})" if name else ""
        heading = paint(Style.HEADING, printable(f"Delete reservation {reply.reservation.id}{named}:"))
        session.show(f"{heading}\n{workload_lines(data, current_text(session, reply))}")
    say_sites(session, reply, with_records=False)
    if (disks := len(data.volumes) + len(data.zdbs)) and str(reply.reservation.next_action) == "deploy":
        run.remark([f"The data of {count(disks, 'volume')} is deleted for good."])
    say_repositories(session, reply)
    say_warnings(session, reply)
    run.remark(after_deletion(session, reply, "signers"))


def _delete(run: Run, reservation: Reservation) -> None:
    session = run.session
    answer = sign_reservation(session.manager, reservation, "delete", *run.customer)
    waits = answer.next_action in rules.LIVE
    document = {"outcome": "waiting" if waits else "deleting", "reservation_id": reservation.id, **run.document}
    if waits:
        session.say(
            document, f"{counted_signatures(session, answer)}; reservation {reservation.id} goes on until then."
        )
        session.note(f"Ask its other signers to sign the deletion, with down {reservation.id}.")
        raise typer.Exit(OTHERS_SIGN)
    session.say(document, f"Reservation {reservation.id} {is_in(answer.next_action)}.")
