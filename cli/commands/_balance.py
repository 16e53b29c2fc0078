"""``workloadmanager balance``: prepaid balances, for customers and for farmers, and the receipts on this computer."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated

import typer
from typer import Argument, Option

from ...common.words import as_sentence, count
from ...errors import NotFound, Unavailable
from .._command import REFUSED, command
from .._files import read_text
from .._lazy import apps, drafts
from .._session import Session
from .._text import Column, Style, describe_mapping, draw_qr_code, is_terminal
from ..reservations._customer import OwnKey, find_signer

if TYPE_CHECKING:
    from ...models.replies import Balance

Farm = Annotated[str, Argument(metavar="FARM", help="The farm's id or name.")]
Party = Annotated[str, Argument(metavar="[NAME]", help="A farmer, a customer or a farm, to list the entries.")]
AMOUNT = "As 50 or '12,50 EUR'."
STATEMENT = "The CSV of a balance's entries; by default the receipts that this computer has kept."

_ONLY_IN_CSV = ("receipt", "signature")
_COLUMNS: Sequence[Column[Balance]] = (
    Column("farmer", lambda balance: balance.farmer),
    Column("customer", lambda balance: balance.customer),
    Column("balance", lambda balance: balance.amount, right=True),
    Column("currency", lambda balance: balance.currency),
    Column("for 30 days", lambda balance: balance.monthly, right=True),
    Column("outlook", lambda balance: apps.describe_reach(balance), folds=True),
)


@command("balance list", "", "fred", "alice --csv > alice.csv")
def list_balances(session: Session, name: Party = "") -> None:
    """List your balances, and how long they last. You can leave out the word list.

    With a name, it lists the deposits and the draws, and keeps the receipts on this computer. The CSV has them, too.
    """
    balances = apps.list_balances(session.manager)
    if name:
        tid = _find_party(session, name)
        balances = [balance for balance in balances if tid in (balance.farmer_tid, balance.customer_tid)]
        _show_entries(session, balances)
    else:
        session.rows({"balances": balances}, balances, columns=_COLUMNS, empty="There are no balances yet.")
    for balance in balances:
        if balance.low and session.may_act_as(f"user:{balance.customer_tid}"):
            session.note(f"The balance of {balance.customer} at {balance.farmer} runs low.", Style.WARNING)
            is_mixed = any(other.currency != balance.currency for other in balances)
            session.next_step(f"balance add {balance.farm_id} {balance.monthly}{balance.currency if is_mixed else ''}")


def _find_party(session: Session, name: str) -> int:
    """Return the id of a user, or else that of the farmer of a farm."""
    try:
        return drafts.user_of(session.manager, name)
    except NotFound:
        with suppress(NotFound):
            return session.manager.directory.find_farm(name).threebot_id
        raise


def _show_entries(session: Session, balances: Sequence[Balance]) -> None:
    parties = dict.fromkeys((balance.farmer_tid, balance.customer_tid) for balance in balances)
    lines = [line for pair in parties for line in apps.read_statement(session.manager, *pair)]
    columns = [
        Column(title, text, right=title == "amount", folds=title == "for")
        for title, text in apps.STATEMENT.items()
        if "as_csv" in session.obj or title not in _ONLY_IN_CSV
    ]
    current = list({line.balance.balance_id: line.balance for line in lines}.values())
    session.rows({"balances": current}, lines, columns=columns, empty="There is no such balance yet.")
    for balance in current:
        held = f"{balance.customer} has {balance.amount} {balance.currency} at {balance.farmer}"
        session.note(f"{held}, which {apps.describe_reach(balance)}.", Style.HEADING)
    keep_receipts(session, lines)


@command("balance add", "hillside 50")
def add_money(
    session: Session,
    farm: Farm,
    amount: Annotated[str, Argument(metavar="[AMOUNT]", help=AMOUNT)] = "",
    *,
    key: OwnKey = "",
    tid: Annotated[str, Option(metavar="TID|NAME", help="Who pays; by default the user with the key.")] = "",
) -> None:
    """Show how to pay into your balance at a farm: its account, your reference, and a QR code for your banking app.

    This moves no money. Your reference never changes, so a standing order at your bank works.
    """
    from ...rules.money._bank import group_in_fours

    role, _, logged_in = session.role.partition(":")
    payer = tid or (logged_in if role == "user" and not key else "")
    customer = drafts.user_of(session.manager, payer) if payer else find_signer(session, key).tid
    transfer = apps.draft_transfer(session.manager, customer, farm, amount)
    farmer = session.name_of(transfer.farmer_tid)
    facts = {
        "amount": f"{transfer.amount or 'any, in'} {transfer.currency}",
        "account": transfer.account or f"ask {farmer}",
        "reference": group_in_fours(transfer.reference),
    }
    session.result(asdict(transfer), describe_mapping(facts))
    if not session.as_json and is_terminal() and (code := transfer.make_qr_code()):
        session.show(draw_qr_code(code))
    session.note(f"It counts when {farmer} has signed that it arrived. The farmer holds the money, not the grid.")


@command("balance resend", "", "alice.csv")
def resend(session: Session, file: Annotated[str, Argument(metavar="[FILE]", help=STATEMENT)] = "") -> None:
    """Submit receipts again, after the server was restored from a backup. Each counts only once."""
    receipts = apps.parse_receipts(read_text(file), file) if file else list(open_receipts().read())
    resent = apps.resend_receipts(session.manager, receipts)
    sources = {
        "counted": [deposit.source for deposit in resent.counted],
        "refused": [deposit.source for deposit, _ in resent.refused],
        "foreign": [deposit.source for deposit in resent.foreign],
    }
    session.say(sources, f"Of {count(len(receipts), 'receipt')}, the server has counted {len(resent.counted)} again.")
    report_resent(session, resent)
    if resent.foreign:
        whose = "they are for another grid, or for customers whom the operator has to add again"
        session.note(f"It did not get {len(resent.foreign)} of them: {whose}.")
    if resent.refused:
        raise typer.Exit(REFUSED)


def open_receipts() -> apps.ReceiptFolder:
    """Return the folder in which this computer keeps the receipts of deposits."""
    import platformdirs

    return apps.ReceiptFolder(platformdirs.user_data_path("workloadmanager", appauthor=False) / "receipts")


def keep_receipts(session: Session, lines: Sequence[apps.StatementLine]) -> None:
    """Keep the receipts of a statement. If that fails, the command only warns."""
    try:
        open_receipts().keep(lines)
    except Unavailable as error:
        session.note(as_sentence(error.message), Style.WARNING)


def report_resent(session: Session, resent: apps.ResendResult) -> None:
    """Say which deposits the server had forgotten, and which receipts it refuses."""
    for deposit in resent.counted:
        session.note(f'The server had forgotten {deposit.amount} {deposit.currency} of "{deposit.source}".')
    for deposit, error in resent.refused:
        receipt = f'{deposit.amount} {deposit.currency} of "{deposit.source}"'
        session.note(f"The receipt for {receipt} is refused ({error}). Its farmer can sign it again.", Style.WARNING)
