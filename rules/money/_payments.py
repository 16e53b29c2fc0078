"""The payments of a reservation, as its status lists them (``docs/paying.md``, "Payments")."""

import msgspec

from ..reservation._state import ReservationState
from ..reservation._terms import Price
from ._bills import Bill, PaymentState, list_bills
from ._refunds import format_amount, split_bill


class Payment(msgspec.Struct, frozen=True, kw_only=True):
    """A payment to one farm for a reservation, an extension or added capacity, as the reservation's status shows it.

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


def payments_of(case: ReservationState, now: int) -> tuple[Payment, ...]:
    """Return the payments of a reservation, oldest first: those that were made, and those that are due."""
    return tuple([build_payment(case, bill, now) for bill in list_bills(case)])


def reference_of(case: ReservationState, price: Price, number: int, revision: int = 0) -> str:
    """Return the unique reference of a payment; empty before the reservation has an id."""
    if not case.reservation.id:
        return ""
    reference = f"order {case.reservation.id}"
    if revision:
        reference += f" revision {revision}"
    elif number:
        reference += f" extension {number}"
    ordered_farms = [ordered.farm_id for ordered in case.terms.prices if ordered.farmer_tid == price.farmer_tid]
    if price.farm_id and ordered_farms != [price.farm_id]:
        reference += f" farm {price.farm_id}"
    return reference


def build_payment(case: ReservationState, bill: Bill, now: int) -> Payment:
    """Return the payment of a bill, as it stands at ``now``."""
    period = bill.period
    price = bill.price
    is_free = period.state is PaymentState.free
    return Payment(
        farm_id=price.farm_id,
        farmer_tid=period.farmer,
        number=period.number,
        revision=period.revision,
        state=period.state,
        reference="" if is_free else reference_of(case, price, period.number, period.revision),
        account=price.account,
        currency=price.currency,
        begins=period.begins,
        ends=period.ends,
        confirmed=period.confirmed,
        **_format_amounts(case, bill, now),
    )


def _format_amounts(case: ReservationState, bill: Bill, now: int) -> dict[str, str]:
    """Return the amounts of a bill by their fields in `Payment`. Paid and prepaid ones are split into parts."""
    price = bill.price
    if not price.currency:
        return {}
    if bill.period.state is PaymentState.due:
        return {"amount": price.amount}
    split = split_bill(case, bill, now)
    if bill.period.state is PaymentState.prepaid:  # time that does not run goes back to the balance
        split = split._replace(forfeited=0, owed=0, returned=0)
    total = split.ran + split.remaining + split.forfeited + split.owed + split.returned
    if bill.period.state is PaymentState.credit:  # nobody has to pay what would be owed
        return {"amount": format_amount(total - split.owed, price)}
    return {
        "amount": format_amount(total, price),
        "ran": format_amount(split.ran, price),
        "remaining": format_amount(split.remaining, price),
        "forfeited": format_amount(split.forfeited, price),
        "owed": format_amount(split.owed, price),
        "returned": format_amount(split.returned, price),
    }
