"""Describes the history of reservations in sentences."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from functools import cache, partial
from itertools import groupby

import msgspec

from ....common.words import count
from ....engine import HOLD_RELEASED, SUSPENDED
from ....engine.transactions._reading import reading
from ....engine.transactions._reporting import ASSUMED
from ....models.replies import HistoryEntry
from ....rules import (
    ACCEPTED,
    Purpose,
    ReservationState,
    Result,
    ResultState,
    WorkloadKind,
    is_free,
    parse_gwid,
    quorum,
)
from ....rules.lifecycle._renewing import get_renewal
from ....rules.money._due import is_private
from ._labels import noun_of, part_label
from ._money import state_word, without_proposal
from ._site import PageRequest

_REPORT = "set_workload_result"
_SIGNED = {
    "sign_provision": (Purpose.provision, "agreed"),
    "sign_farmer": (Purpose.farmer, "confirmed payment"),
    "sign_delete": (Purpose.delete, "agreed to the deletion"),
}
_DID = {
    "reservation_register": "registered it",
    "sign_customer": "signed the order",
    "sign_extend": "agreed to the extension",
    "sign_extend_paid": "confirmed the payment of the extension",
    "sign_renew": "decided about renewals",
    "renewal": "passed, so a renewal was requested",
    "renewal_refused": "passed, but the renewal was refused",
    "workload_retry": "retried a failed part",
    "payment_returned": "has a payment back",
    "sign_resume": "resumed it",
    "nodes_pause": "paused one of its nodes",
    "node_resumed": "resumed one of its nodes",
    "customer_refused": "refused its customer",
    "refusal_ended": "no longer refuses its customer",
    "node_retired": "passed: its node has retired, so it is suspended",
    "nodes_remove": "marked a node as lost",
    "workloads_list": "came back after it was marked as lost",
    "clock_confirm": "confirmed the clock after an outage, so its data is kept longer",
    "recovery_confirm": "confirmed that the server was restored from a backup",
    "recovery_adopt": "brought it back from its nodes, after the server was restored",
    "deletion_postponed": "passed, but its data is kept while the server recovers from a backup",
    HOLD_RELEASED: "passed, so this unpaid order no longer holds capacity, names and ports",
    SUSPENDED: "passed, so it stopped, and kept its data",
    ASSUMED: "had a day to remove a part, and never reports that",
}
_REVISED = {
    "reservation_change": "signed",
    "sign_change": "agreed to",
    "sign_change_paid": "confirmed the payment of",
    "sign_decline": "declined",
}
_PASSED = {
    "invalid": "passed before everybody had signed",
    "deploy": "passed, and the part of one farmer ended as planned",
    "delete": "passed, and it ended as planned",
    "deleted": "passed, and it ended as planned",
}
"""What a deadline did, by the state afterwards."""
_TOGETHER = {"ok": ("runs", "part"), "deleted": ("removed", "part"), "report": ("sent", "report")}
"""The verb and the noun of a merged line. Several reports can be about the same part."""


class HistoryLine(msgspec.Struct, frozen=True):
    """An entry of a reservation's history, worded as a line for the dashboard."""

    at: int  # Unix time
    who: str  # the name of the user, or the node
    what: str  # what the user or node did
    to: str = ""  # the new state of the reservation; empty if it did not change
    is_bad: bool = False  # whether something failed
    alike: str = ""  # consecutive entries with the same key of `_TOGETHER` are merged; empty for never


def read_history(page: PageRequest, reservation_id: int) -> list[HistoryEntry]:
    """Return the history of a reservation, oldest first. `reservation_get` would decode the reservation, too."""
    context = page.site.context
    with reading(context) as reader:
        return [context.documents.history.decode(entry) for entry in reader.history(reservation_id)]


def lines_of(page: PageRequest, case: ReservationState, entries: Sequence[HistoryEntry]) -> list[HistoryLine]:
    """Return the history of a reservation as sentences, oldest first."""
    results = _results(case, entries)
    signed = Counter[str]()
    free = {(growth.revision, str(tid)) for growth in case.growths for tid in growth.free}
    who = cache(partial(_who, page))
    lines = []
    for entry, revision in zip(entries, revisions_in(case, entries), strict=True):
        signed[entry.call] += 1
        reported = results[entry.who].pop(0) if entry.call == _REPORT and results[entry.who] else None
        if revision:
            what = _about_revision(case, entry, revision, is_for_free=(revision, entry.who) in free)
            is_bad = entry.call == "sign_decline"
            alike = ""
        else:
            what, is_bad, alike = _describe(case, entry, signed[entry.call], reported)
        moved = state_word(case, entry.to_state) if entry.to_state != entry.from_state else ""
        lines.append(HistoryLine(entry.epoch, who(entry.call, entry.who), what, moved, is_bad, alike))
    return lines


def revisions_in(case: ReservationState, entries: Sequence[HistoryEntry]) -> Iterator[int]:
    """Yield the revision that each entry of a complete history is about; 0 for none.

    Farmers decline or accept a revision and an extension with the same calls, but are never asked for both at once.
    """
    terms = case.terms
    latest = 1
    is_asked = False
    growths = case.growths
    grown = {growth.revision for growth in growths}  # old ones that never took effect are gone
    paid = [((str(answer.tid), answer.epoch), growth.revision) for growth in growths for answer in growth.paid]
    others = {(str(answer.tid), answer.epoch) for answers in (terms.declined, terms.accepted) for answer in answers}
    of_renewals = {(str(answer.tid), answer.epoch) for answer, _ in get_renewal(case).declines.values()}
    for entry in entries:
        answer = entry.who, entry.epoch
        if entry.call == "reservation_change":
            latest = latest + 1
            is_asked = True
        elif entry.call in ("sign_extend", "renewal"):
            is_asked = False
        if entry.call == "sign_change_paid" and (
            found := next((payment for payment in paid if payment[0] == answer), None)
        ):
            paid.remove(found)
            yield found[1]
        elif entry.call == "sign_decline" and answer in of_renewals:
            yield 0
        elif entry.call == "sign_decline" or entry.call in ACCEPTED:
            yield latest if is_asked and (latest in grown or answer not in others) else 0
        else:
            yield latest if entry.call in _REVISED else 0


def _name_rule(case: ReservationState, entry: HistoryEntry) -> str:
    return "a rule" if is_private(case) else f"a rule: {ACCEPTED[entry.call]}"


def _about_revision(case: ReservationState, entry: HistoryEntry, revision: int, *, is_for_free: bool) -> str:
    """Return what somebody did about a revision. ``is_for_free``: it was a farmer who charges nothing for it."""
    if entry.call in ACCEPTED:
        return f"accepted revision {revision} by {_name_rule(case, entry)}"
    if entry.call == "sign_change_paid" and is_for_free:
        return f"accepted revision {revision}, which is free"
    return f"{_REVISED[entry.call]} revision {revision}"


def _results(case: ReservationState, entries: Sequence[HistoryEntry]) -> dict[str, list[Result]]:
    """Return the results of each node in the order of its reports.

    A node that reported twice on a workload is left out, because only its last result is stored.
    """
    reports = Counter(entry.who for entry in entries if entry.call == _REPORT)
    results = defaultdict[str, list[Result]](list)
    for result, reporter in zip(case.reservation.results, case.reporters, strict=True):
        results[reporter].append(result)
    return defaultdict(list, {who: reported for who, reported in results.items() if len(reported) == reports[who]})


def _describe(case: ReservationState, entry: HistoryEntry, number: int, result: Result | None) -> tuple[str, bool, str]:
    """Return the fields ``what``, ``is_bad`` and ``alike`` of a line."""
    if entry.call == "sign_extend" and entry.who == str(case.reservation.customer_tid):
        return "asked for another end", False, ""
    if entry.call == "sign_decline":
        return _declined(case, entry), True, ""
    if entry.call == "sign_suspend":
        reasons = [suspension.reason for suspension in case.terms.suspensions if suspension.epoch == entry.epoch]
        return ": ".join(["suspended it", *reasons[-1:]]), True, ""
    if text := _without_payment(case, entry) or _DID.get(entry.call):
        return text, False, ""
    if entry.call in _SIGNED:
        purpose, what = _SIGNED[entry.call]
        if not entry.who.isdecimal():
            return "deleted it", False, ""
        return f"{what}, {number} of {max(quorum(case, purpose).needed, number)}", False, ""
    if entry.call == "deadline":
        if any(map(case.terms.find_suspension, case.terms.stop_times)):
            return "passed, and what was suspended or had expired is deleted", False, ""
        return _PASSED[entry.to_state], False, ""
    return _describe_report(case, entry, result)


def _describe_report(case: ReservationState, entry: HistoryEntry, result: Result | None) -> tuple[str, bool, str]:
    """Return the same for the report of a node."""
    if entry.call == "workload_deleted" or entry.from_state == "delete":
        return "removed a part", False, "deleted"
    if result is None:
        return "reported", False, "report"
    if int(result.state) == ResultState.error:
        return f"reports that {_workload(case, result)} failed", True, ""
    return f"runs {_workload(case, result)}", False, "ok"


def _without_payment(case: ReservationState, entry: HistoryEntry) -> str:
    """Describe how a farmer accepted the order or an extension, by a rule or for free; else return ""."""
    what = "the extension" if entry.from_state == "deploy" else "the order"
    if entry.call in ACCEPTED:
        return f"accepted {what} by {_name_rule(case, entry)}"
    if entry.call == "sign_farmer" and entry.who in map(str, case.terms.free):
        return "accepted the order, which is free"
    if entry.call == "sign_extend_paid" and entry.who.isdecimal() and is_free(without_proposal(case), int(entry.who)):
        return "accepted the extension, which is free"
    return ""


def _declined(case: ReservationState, entry: HistoryEntry) -> str:
    """Return what a farmer declined, with the reason."""
    what = "the extension" if entry.from_state == "deploy" else "the order"
    reasons = [
        decline.reason
        for decline in case.terms.declined
        if (str(decline.tid), decline.epoch) == (entry.who, entry.epoch)
    ]
    return ": ".join(filter(None, (f"declined {what}", *reasons)))


def _workload(case: ReservationState, result: Result) -> str:
    """Return the kind and the name or id of the workload of a result."""
    number = parse_gwid(result.workload_id).workload_id
    kinds = {placement.workload_id: WorkloadKind(placement.kind).name for placement in case.placements}
    return f"{noun_of(kinds[number])} {part_label(case, number)}"


def _who(page: PageRequest, call: str, who: str) -> str:
    if call in ("deadline", "renewal", "renewal_refused", "node_retired", HOLD_RELEASED, SUSPENDED):
        return "A deadline"
    if call in (_REPORT, "workload_deleted", "workloads_list", ASSUMED):
        return f"node {page.node(who)}"
    return page.person(int(who)) if who.isdecimal() else f"the {who or 'operator'}"


def merged_lines(lines: Sequence[HistoryLine]) -> list[HistoryLine]:
    """Merge each node's consecutive lines of the same kind, as in ``runs 4 parts``."""
    merged = list[HistoryLine]()
    for alike, group in groupby(lines, lambda line: line.alike):
        run = list(group)
        if not alike or len(run) == 1:
            merged += run
            continue
        by_node = defaultdict[str, list[HistoryLine]](list)
        for line in run:
            by_node[line.who].append(line)
        merged += sorted(map(_one_line, by_node.values()), key=lambda line: (line.at, bool(line.to)))
    return merged


def _one_line(lines: Sequence[HistoryLine]) -> HistoryLine:
    if len(lines) == 1:
        return lines[0]
    does, noun = _TOGETHER[lines[0].alike]
    moved = next((line.to for line in lines if line.to), "")
    return HistoryLine(lines[-1].at, lines[0].who, f"{does} {count(len(lines), noun)}", moved)
