"""What a version costs, and who has to sign it, for its review."""

from collections import defaultdict
from collections.abc import Iterator
from contextlib import suppress
from decimal import Decimal
from typing import NamedTuple

from .. import rules
from ..errors import WorkloadManagerError
from ..rules import Answer, Case, Growth, PaymentState, Purpose, Resources, RevisionAnswered
from ..words import DAY, date, span
from ._money import amount_of, foreseen, payments_in
from ._revision_words import room_in_words
from ._site import PageRequest


class Cost(NamedTuple):
    """The price of a version."""

    amounts: list[tuple[str, str]]  # who pays whom, and how much
    lines: list[str]


class Signer(NamedTuple):
    """Somebody whose signature a version has or needs."""

    mark: str
    name: str
    when: str


def price_of(visit: PageRequest, ahead: Case, growth: Growth | None, tid: int, farmer: int) -> Cost:
    """Return the amount that is due and the new price, for a signer. A farmer gets her part."""
    later = _new_price(visit, ahead, farmer) if growth is ahead.growth else []
    if growth is None:
        return Cost([("Nothing to pay", "")], ["It needs no more room, so no farmer has to sign.", *later])
    payments = payments_in(visit, ahead if farmer else foreseen(visit, ahead), 0, farmer, growth.revision)
    if farmer and not payments:  # nobody asks for it any more, so only its confirmation makes it a payment
        payments = payments_in(
            visit, _signed(visit, ahead, Purpose.change_paid, tid, growth.revision), 0, farmer, growth.revision
        )
    customer, amounts, details = ahead.reservation.customer_tid, [], []
    payer = "You pay" if tid == customer else f"{visit.person(customer)} pays"
    for each in payments:
        payee = "you" if farmer else visit.person(each.farmer_tid)
        if each.state is PaymentState.free:
            amounts.append((f"Added room from {payee}", "free"))
            continue
        amounts.append((f"{payer} {payee} once", amount_of(each) or "as agreed"))
        credit = "On credit: it is paid afterwards. " * (each.state is PaymentState.credit)
        details.append(f"{credit}Reference “{each.reference}”{f', account {each.account}' * bool(each.account)}.")
    shares = [each for node_id, each in growth.shares.items() if farmer in (0, ahead.owner_of(node_id))]
    rooms = ", ".join(room_in_words(Resources.of(each.room), each.names) for each in shares)
    ends = sorted({end for one, end in growth.ends.items() if farmer in (0, one)})
    times = " and ".join(f"{span(end - growth.begins)}, until {date(end)}" for end in ends)
    return Cost(amounts, [" ".join((f"For the added {rooms}, over the remaining {times}.", *later)), *details])


def _signed(visit: PageRequest, case: Case, purpose: Purpose, tid: int, number: int) -> Case:
    now = visit.deadline_time
    return rules.apply(case, RevisionAnswered(purpose, Answer(tid, number, "?", now)), now).case


def _new_price(visit: PageRequest, ahead: Case, farmer: int) -> list[str]:
    """Return what 30 more days cost once everybody has signed, if that differs."""
    with suppress(WorkloadManagerError):  # it cannot count any more
        for purpose in (Purpose.change, Purpose.change_paid):
            for tid in rules.quorum(ahead, purpose).missing:
                if ahead.proposal and not rules.quorum(ahead, purpose).reached:
                    ahead = _signed(visit, ahead, purpose, tid, ahead.proposal.number)
        before, after = _month(visit.case, farmer), _month(ahead, farmer)
        if before != after:
            return [f"After that, 30 days cost {after or 'nothing'} instead of {before or 'nothing'}."]
    return []


def _month(case: Case, farmer: int) -> str:
    """Return the price of an extension by 30 days, at all farmers or at one."""
    sums = defaultdict[str, Decimal](Decimal)
    for tid in [farmer] if farmer else case.farmers:
        for each in rules.added_prices(case, case.end_of(tid) + 30 * DAY):
            if each.farmer_tid == tid:
                sums[each.currency] += Decimal(each.amount)
    return " and ".join(f"{amount:,} {currency}" for currency, amount in sums.items())


def signers_of(visit: PageRequest, ahead: Case, growth: Growth | None, tid: int, farmer: int) -> Iterator[Signer]:
    """Yield who has signed a version, and who has to. ``tid`` signs now; ``farmer`` is the same if she does as one."""
    customer, consent = ahead.reservation.customer_tid, rules.quorum(ahead, Purpose.change)
    you = Signer("wait", "You" if tid == visit.caller.tid else visit.person(tid), "now")
    short = consent.needed - len(consent.signed)
    role = "as co-signer" + f", {short} of {len(consent.missing)} needed" * (short < len(consent.missing))
    for each in dict.fromkeys((customer, *consent.signed, *consent.missing)):
        mark, when = ("open", role) if each in consent.missing else ("ok", "has signed")
        yield you if each == tid and not farmer else Signer(mark, visit.person(each), when)
    missing = rules.quorum(foreseen(visit, ahead), Purpose.change_paid).missing
    for each in growth.ends if growth else ():
        if each == farmer:
            yield you
        elif growth and each in missing:
            when = "gives the room" if each in growth.free else "when the payment arrives"
            yield Signer("open", visit.person(each), when)
        else:
            has_signed = growth and any(paid.tid == each for paid in growth.paid)
            yield Signer("ok", visit.person(each), "has signed" if has_signed else "accepts it by a rule")
