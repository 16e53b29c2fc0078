"""``workloadmanager farm``: the farms in the directory, what they ask for, whom they accept and what they earn."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from copy import copy
from enum import StrEnum
from shlex import quote
from textwrap import indent
from typing import TYPE_CHECKING, Annotated

from typer import Argument, Option

from ....common.amounts import parse_grace
from ....common.words import date, span
from ....errors import NotFound
from ..._command import CommandLineError, command
from ..._entries import KEPT, refuse_nothing
from ..._lazy import address, drafts, schema
from ..._option_groups import with_option_group
from ..._session import Session
from ..._text import FARM_COLUMNS, INDENT, Style, describe, describe_mapping
from . import _farm_deposit  # noqa: F401 - it declares a command
from ._farm_accept import (
    NoAccept,
    NoRefuse,
    Refuse,
    RuleChanges,
    RuleFlags,
    customer_arguments,
    describe_refused,
    describe_rule,
    limit_arguments,
    refusal_arguments,
    refusal_notes,
    rule_notes,
)
from ._farm_earnings import columns_of, describe_sum, parse_period
from ._farm_prices import FarmChanges, bank_arguments, costs_something, describe_price, left_out, price_arguments

if TYPE_CHECKING:
    from ....models.documents import FarmEntry
    from ....models.replies import FarmTerms

PRICE = "What 30 days cost, in any currency, as EUR:cru=3,mru=2,hru=0.05,sru=0.1 (a core, a GiB of memory, of hard \
disk, of SSD). What you leave out is free. Reservations cost the first price."
WALLET = "Where to pay, as customers should read it; they see the first one."
Prices = Annotated[list[str] | None, Option(metavar="PRICE", help=PRICE)]
Wallets = Annotated[list[str] | None, Option("--wallet", metavar="TEXT", help=WALLET)]
CONTACT = "How customers reach you, such as a mail address or a phone number."
Contact = Annotated[str | None, Option(metavar="TEXT", help=CONTACT)]
GRACE = "How long an expired reservation keeps its data, as 7d (the default); 0 deletes it at once."
Grace = Annotated[str, Option(metavar="TIME", help=GRACE)]
Iban = Annotated[str, Option("--iban", metavar="IBAN", help="Where to pay, in place of --wallet; it gives QR codes.")]
Holder = Annotated[str, Option(metavar="NAME", help="The holder of that account, as your bank has the name.")]
Farm = Annotated[str, Argument(metavar="ID|NAME", help="The farm's id or name.")]
Name = Annotated[str, Argument(metavar="NAME", help="The farm's name.")]
Farmer = Annotated[str, Option(metavar="TID|NAME", help="The user who owns the farm; by default, you as logged in.")]
By = StrEnum("By", ["month", "payment"])
"""What a row of the earnings is."""


@command(
    "farm add",
    "green-valley --farmer bob",
    'green-valley --price EUR:cru=3,mru=2,hru=0.05,sru=0.1 --wallet "BE68 …" --contact bob@example.org',
    "club --accept everybody --max-cpu 2 --max-memory 4GiB --max-disk 50GiB --max-time 30d",
)
@with_option_group
def add_farm(
    session: Session,
    name: Name,
    *,
    farmer: Farmer = "",
    price: Prices = None,
    wallet: Wallets = None,
    iban: Iban = "",
    holder: Holder = "",
    contact: Contact = None,
    grace: Grace = "",
    typed: RuleFlags,
) -> None:
    """Add a farm. Adding the same one again changes nothing but what the options set."""
    fields = _fields(price, wallet, contact, grace) | bank_arguments(iban, holder, wallet)
    limits = limit_arguments(typed)
    farmer_tid = drafts.user_of(session.manager, farmer) if farmer else _logged_in_user(session)
    known = 0
    if typed.accept:
        with suppress(NotFound):
            known = session.manager.directory.find_farm(name).id
    rule = customer_arguments(session, typed.accept or (), farm_id=known) | limits
    farm = session.manager.directory.add_farm(name=name, farmer_tid=farmer_tid)
    _change(session, farm.id, fields, rule)
    is_own = session.server and not farmer
    session.next_step(f"farm token {quote(farm.name)}" if is_own else f"node run --farm {quote(farm.name)}")


def _logged_in_user(session: Session) -> int:
    """Return the threebot id of the user who is logged in, as the default of ``--farmer``."""
    kind, _, tid = (session.client.role if session.server else "").partition(":")
    if kind != "user":
        raise CommandLineError("Missing option '--farmer': name the user who owns the farm, or log in as her")
    return int(tid)


@command("farm list")
def list_farms(session: Session) -> None:
    """List the farms."""
    found = session.manager.directory.list_farms()
    columns = FARM_COLUMNS
    following = "farm add NAME --farmer NAME"
    session.rows({"farms": found}, found, columns=columns, empty="There are no farms yet.", next_step=following)


@command("farm show", "green-valley")
def show_farm(session: Session, farm: Farm) -> None:
    """Show a farm, its prices, its contact, and whose reservations start without a confirmation."""
    _show(session, session.manager.directory.get_farm(drafts.farm_of(session.manager, farm)))


@command(
    "farm edit",
    "green-valley --name green-hill",
    "1 --farmer alice",
    "1 --price CHF:cru=3,mru=2,hru=0.05,sru=0.1",
    '1 --prepaid --iban "BE68 5390 0754 7034" --holder "Bob Baker"',
    "1 --accept alice --no-accept bob",
    "1 --refuse mallory",
    "1 --accept everybody --max-cpu 2 --max-memory 4GiB --max-disk 50GiB --max-time 30d",
)
@with_option_group
def edit_farm(
    session: Session,
    farm: Farm,
    *,
    name: Annotated[str, Option(metavar="NAME", help="The new name.")] = "",
    farmer: Annotated[str, Option(metavar="TID|NAME", help="The new farmer; only the operator can change it.")] = "",
    price: Prices = None,
    wallet: Wallets = None,
    iban: Iban = "",
    holder: Holder = "",
    contact: Contact = None,
    grace: Grace = "",
    no_accept: NoAccept = None,
    refuse: Refuse = None,
    no_refuse: NoRefuse = None,
    typed: RuleFlags,
) -> None:
    """Rename a farm, give it to another farmer, or set its prices, accounts and contact, and whom it accepts.

    Prices, accounts and contact replace the old ones; an empty string ("") removes them. Existing reservations
    keep their prices and grace. --accept adds to the accepted customers, and also starts their waiting reservations.
    """
    fields = _fields(price, wallet, contact, grace) | bank_arguments(iban, holder, wallet)
    limits = limit_arguments(typed)
    limits |= refusal_arguments(session, refuse or (), no_refuse or ())
    refuse_nothing(name, farmer, fields, typed.accept, no_accept, limits)
    farm_id = drafts.farm_of(session.manager, farm)
    if name:
        fields["name"] = name
    if farmer:
        fields["farmer_tid"] = drafts.user_of(session.manager, farmer)
    rule = customer_arguments(session, typed.accept or (), no_accept or (), farm_id) | limits
    _change(session, farm_id, fields, rule)
    if farmer:
        session.note(KEPT)


@command("farm earnings", "green-valley", "green-valley --period 2026-11 --by payment --csv", "1 --from 2026-07")
def show_earnings(
    session: Session,
    farm: Farm,
    *,
    by: Annotated[By, Option(metavar="month|payment", help="What each row is.")] = By.month,
    period: Annotated[str, Option(metavar="DATE", help="Only a year, month or day (UTC), as 2026 or 2026-11.")] = "",
    first: Annotated[str, Option("--from", metavar="DATE", help="Only from this year, month or day on.")] = "",
    last: Annotated[str, Option("--to", metavar="DATE", help="Only up to the end of this year, month or day.")] = "",
) -> None:
    """Show what a farm was paid, as its farmer or the operator.

    A payment counts when you confirmed it, and a refund when the customer had it back. Reservations without a price
    are not listed. --json has the months, the payments and the sums.
    """
    from ....directory._earnings import Earnings  # slow to load

    since, until = parse_period(period, first, last)
    farm_id = drafts.farm_of(session.manager, farm)
    with_payments = by is By.payment or session.as_json
    earnings = Earnings.read(session.manager, farm_id, with_payments=with_payments, since=since, until=until)
    texts, rows = earnings.table(by_payment=by is By.payment)
    sums = earnings.sums()
    session.rows(
        {
            "months": earnings.months,
            "payments": earnings.payments,
            "sums": sums,
            **({"held": earnings.held} if earnings.held else {}),
        },
        rows,
        columns=columns_of(texts, as_csv="as_csv" in session.obj),
        empty="There are no payments in this period." if period or first or last else "There are no payments yet.",
    )
    for total in sums:
        session.note(describe_sum(total), Style.HEADING)
    if earnings.held:
        session.note(f"Customers' balances hold {' and '.join(earnings.held)} of all that was received.")


@command("farm token", "green-valley")
def make_token(session: Session, farm: Farm) -> None:
    """Make the command with which one machine joins a farm, as its farmer or the operator.

    Its token works once, for an hour. Show it to nobody: the machine that uses it needs no approval.
    """
    made = session.manager.farms_token(farm_id=drafts.farm_of(session.manager, farm))
    server = str(address.parse_address(session.server)) if session.server else "SERVER"  # without a secret
    session.say(made, f"sudo workloadmanager node join {quote(server)} {made.token}")
    session.note(f"Run this on the machine. It works once, until {date(made.until)}.")
    if not session.server:
        session.note("SERVER is the address at which this store is served.")


@command("farm remove", "green-hill")
def remove_farm(session: Session, farm: Farm) -> None:
    """Remove a farm that has no nodes."""
    removed = session.manager.farms_remove(farm_id=drafts.farm_of(session.manager, farm))
    session.say(removed, f"Farm {removed.id} ({removed.name}) is removed.")


def _fields(prices: list[str] | None, wallets: list[str] | None, contact: str | None, grace: str) -> FarmChanges:
    """Return the arguments of `farms_edit` for the prices, the accounts, the contact and the grace that are given."""
    fields = price_arguments(prices)
    if wallets is not None:
        fields["wallet_addresses"] = [text for text in wallets if text.strip()]
    if contact is not None:
        fields["contact"] = contact
    if grace:
        fields["grace"] = parse_grace(grace, path="--grace")
    return fields


def _change(session: Session, farm_id: int, fields: FarmChanges, rule: RuleChanges) -> None:
    """Change a farm's entry and its acceptance rule, then print the farm and any warnings."""
    manager = session.manager
    farm = manager.farms_edit(farm_id=farm_id, **fields) if fields else manager.directory.get_farm(farm_id)
    more = {"started": manager.farms_accept(farm_id=farm_id, **rule).started} if rule else {}
    terms = _show(session, farm, **more)
    is_about_money = fields.keys() & {"resource_prices", "wallet_addresses"}
    for warning in _money_warnings(farm, terms, fields) if is_about_money else ():
        session.note(warning, Style.WARNING)
    if rule or (terms.everybody and "resource_prices" in fields):
        for sentence in (*rule_notes(terms, rule), *refusal_notes(session, terms, rule)):
            session.note(sentence, Style.WARNING)
    if started := more.get("started"):
        session.note(f"Reservations that waited, and are accepted now: {', '.join(map(str, started))}.")


def _money_warnings(farm: FarmEntry, terms: FarmTerms | None, fields: FarmChanges) -> Iterator[str]:
    """Yield warnings about new prices or accounts that look unintended."""
    price = terms or next(iter(farm.resource_prices), None)
    if price is not None and costs_something(price):
        yield from filter(None, map(left_out, fields.get("resource_prices", [])[:1]))
        if not farm.wallet_addresses:
            yield "The farm has prices and no account, so customers cannot see where to pay; set one with --wallet."


def _show(session: Session, farm: FarmEntry, **more: object) -> FarmTerms:
    """Write a farm with its terms as the result, and return the terms."""
    terms = session.manager.farms_terms(farm_id=farm.id)

    def text() -> str:
        prices = [describe_price(price) for price in farm.resource_prices]
        if terms.currency:
            prices[:1] = [describe_price(terms, terms.digits)]
        about = {"price for 30 days": prices[0] if prices else "none: it is agreed outside", "other prices": prices[1:]}
        about["contact"] = terms.contact
        about["grace period"] = span(terms.grace) if terms.grace else "none"
        about["accepted without confirmation"] = describe_rule(session, terms)
        about["refused"] = describe_refused(session, terms)
        parts = (indent(describe_mapping({title: part}), INDENT) for title, part in about.items() if part)
        shown = copy(farm)
        shown.resource_prices = []
        return "\n".join((describe(shown) or "", *parts))

    session.result({**schema.to_dict(farm), "terms": terms, **more}, text)
    return terms
