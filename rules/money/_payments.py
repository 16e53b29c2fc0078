"""The payments of a reservation, as its status lists them (``docs/money.md``, "Payments")."""

import msgspec

from ..reservation._case import Case
from ..reservation._terms import Price
from ._bills import Bill, PaymentState, bills_of
from ._refunds import format_amount, split_bill


class Payment(msgspec.Struct, frozen=True, kw_only=True):
    """What a reservation, an extension or added capacity costs at one farm.

    Amounts are decimal numbers; empty where there is no price. Once it is paid, ``ran``, ``remaining``, ``forfeited``,
    ``owed`` and ``returned`` add up to ``amount``.
    """

    farm_id: int = 0  # 0 without a price
    farmer_tid: int
    number: int  # of the extension; 0 for the reservation itself
    revision: int = 0  # whose added capacity it is for; its number is 0 then
    state: PaymentState
    reference: str = ""  # for the bank transfer, such as ``order 7 extension 2``
    account: str = ""
    currency: str = ""
    amount: str = ""
    begins: int  # the time that it buys, in Unix time
    ends: int
    confirmed: int = 0  # when its farmer confirmed it
    ran: str = ""
    remaining: str = ""  # for what is still to run
    forfeited: str = ""  # for what the customer or her signers deleted before its end
    owed: str = ""  # what the farmer has to return
    returned: str = ""  # what the customer has back


def payments_of(case: Case, now: int) -> tuple[Payment, ...]:
    """Return the payments of a reservation, oldest first: those that were made, and those that are due."""
    return tuple([_payment(case, bill, now) for bill in bills_of(case)])


def reference_of(case: Case, price: Price, number: int, revision: int = 0) -> str:
    """Return the unique reference of a payment; empty before the reservation has an id."""
    first = [each.farm_id for each in case.terms.prices if each.farmer_tid == price.farmer_tid]
    part = f" revision {revision}" if revision else f" extension {number}" if number else ""
    farm = "" if not price.farm_id or first == [price.farm_id] else f" farm {price.farm_id}"
    return f"order {case.reservation.id}{part}{farm}" if case.reservation.id else ""


def _payment(case: Case, bill: Bill, now: int) -> Payment:
    period = bill.period
    price = bill.price
    amounts = {"amount": price.amount} if price.currency else {}
    if price.currency and period.state is not PaymentState.due:
        *units, _ = split = split_bill(case, bill, now)
        if period.state is PaymentState.credit:  # nobody has to pay what would be owed
            amounts = {"amount": format_amount(sum(units) - split.owed, price)}
        else:
            names = ("amount", "ran", "remaining", "forfeited", "owed", "returned")
            amounts = {name: format_amount(each, price) for name, each in zip(names, (sum(units), *units), strict=True)}
    return Payment(
        farm_id=price.farm_id,
        farmer_tid=period.farmer,
        number=period.number,
        revision=period.revision,
        state=period.state,
        reference="" if period.state is PaymentState.free else reference_of(case, price, *period[1:3]),
        account=price.account,
        currency=price.currency,
        begins=period.begins,
        ends=period.ends,
        confirmed=period.confirmed,
        **amounts,
    )
