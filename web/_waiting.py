"""The list "Waiting for you": what a person has to do, each thing with one button."""

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from .. import rules
from ..rules import PURPOSE_OF, SIGNING, Case, Payment, PaymentState, Purpose, WorkloadKind, next_deadline
from ..words import span
from ._menu import FARMERS_TASKS
from ._money import costs_nothing, payments_in, sum_of
from ._payments import monthly_price
from ._reservations import can_extend
from ._site import CHANGING, PAYMENTS, PageRequest, node_path, task_path
from ._state import app_state
from ._words import line_of, present

_MOST = 20
"""The things that are listed, the most urgent first."""
TASK_WORDS = {
    "sign_customer": ("person", "Sign the order", "Sign…"),
    "sign_provision": ("person", "Agree to the order of {customer}", "Agree…"),
    "sign_farmer": ("pay", "Confirm the payment of {customer}", "Confirm…"),
    "pay": ("pay", "Pay {farmers}", "Pay…"),
    "look": ("container", "Look at what failed", "View…"),
    "end": ("clock", "Extend it, or copy your data", "Extend…"),
    "sign_extend": ("person", "Agree that {customer} uses it longer", "Agree…"),
    "sign_extend_paid": ("pay", "Confirm the payment of {customer} for more time", "Confirm…"),
    "sign_change": ("person", "Agree that {customer} changes it", "Agree…"),
    "sign_change_paid": ("pay", "Confirm the payment of {customer} for more room", "Confirm…"),
    "refund": ("pay", "Return the payment of {customer}", "View…"),
    "payment_returned": ("pay", "Get your payment back", "View…"),
}
"""The icon, the words and the button for each task."""
FREE_TASK_WORDS = {
    "sign_farmer": ("person", "Accept the order of {customer}", "Accept…"),
    "sign_extend_paid": ("person", "Accept that {customer} uses it longer", "Accept…"),
    "sign_change_paid": ("person", "Accept that {customer} uses more room", "Accept…"),
}
"""The same for the tasks of farmers about what costs nothing."""
WENT_BACK = "Look at what went back to its earlier version"
"""The words for ``look`` if nothing else failed."""


class Thing(NamedTuple):
    """Something that waits for a person."""

    icon: str
    head: str
    note: str
    button: str
    path: str  # where the button leads
    link: str = ""  # the page of the app or machine
    due: str = ""
    until: int = 0  # 0 for at once
    id: int = 0  # of the reservation
    is_urgent: bool = False


class Waiting(NamedTuple):
    """The most urgent things that wait for a person, and the number of all. ``waiting.html`` has their macro."""

    things: Sequence[Thing]
    number: int
    lacks_signature: bool  # whether one of them is a signature, about which others can remind the person


def waiting_for(visit: PageRequest, tid: int, *, of_farm: bool | None = None) -> Waiting:
    """Return what waits for a person: as a farmer, in every other role, or by default both.

    Another user gets buttons that only show it, as she has not got the key.
    """
    is_own = tid == visit.caller.tid
    actors = visit.tasks if is_own else visit.call("reservations_attention", who=str(tid)).actors
    actors = [each for each in actors if of_farm in (None, each.does in FARMERS_TASKS)]
    things = [each for actor in actors for each in (_machines if actor.nodes else _apps)(visit, actor, tid)]
    things = sorted(things, key=lambda each: (each.until, each.id))[:_MOST]
    if visit.caller.tid and not is_own:
        things = [each._replace(button="View", path=each.link) for each in things]
    return Waiting(things, sum(actor.number for actor in actors), any(actor.does in PURPOSE_OF for actor in actors))


def _machines(visit: PageRequest, actor: Any, _tid: int) -> Iterator[Thing]:  # noqa: ANN401 - an object of a schema
    """Yield the machines that wait for one task of their farmer."""
    for node_id in actor.nodes[:_MOST]:
        path, name, farm = node_path(node_id), visit.node(node_id), visit.place(node_id).farm
        if actor.does == "nodes_approve":
            note = f"It gets no orders at {farm} until it is approved."
            yield Thing("node", f"Is the machine {name} yours?", note, "Approve…", f"{path}/approve", path)
        else:
            head, silence = f"The machine {name} does not answer", visit.silence(node_id)
            due = f"silent for {span(silence)}" if silence else ""
            yield Thing("node", head, f"Apps run on it, at {farm}.", "View…", path, path, due, is_urgent=True)


def _apps(visit: PageRequest, actor: Any, tid: int) -> Iterator[Thing]:  # noqa: ANN401 - as above
    """Yield the apps that wait for one task of a person."""
    for case in visit.cases(actor.reservations[:_MOST]):
        number, until = case.reservation.id, actor.until and next_deadline(case)
        make = {"look": _failure, "end": _end, "pay": _payment}.get(actor.does)
        thing = make(visit, case) if make else _answer(visit, case, actor.does, tid)
        due = f"{'within' if case.state in SIGNING else 'ends in'} {visit.left(until)}" if until else ""
        due = "" if actor.does == "end" else due
        link, is_urgent = f"/reservations/{number}", number in visit.urgent
        yield thing._replace(link=link, due=due, until=until, id=number, is_urgent=is_urgent)


def _failure(visit: PageRequest, case: Case) -> Thing:
    path, name = f"/reservations/{case.reservation.id}", line_of(case)
    note = app_state(visit, case).reason
    if not case.failed():
        return Thing("container", f"A change of {name} failed", note, "View…", path)
    if any(each.kind == WorkloadKind.container for each in case.failed()):
        return Thing("container", f"{name} does not run", note, "Change…", f"{path}/change")
    return Thing("container", f"{name} does not run", note, "View…", path)


def _end(visit: PageRequest, case: Case) -> Thing:
    path, head = f"/reservations/{case.reservation.id}", f"{line_of(case)} ends in {visit.left(next_deadline(case))}"
    data = present(case).reservation.data_reservation
    then = "Then its data is erased." if data.volumes or data.zdbs else "Then it stops."
    if can_extend(case):
        price = "" if costs_nothing(case) else monthly_price(case)
        more = f"30 more days cost {price}." if price else "Nothing renews by itself."
        return Thing("clock", head, f"{then} {more}", "Extend…", f"{path}/extend")
    return Thing("clock", head, f"{then} It cannot be extended, so copy what you need.", "View…", path)


def _payment(visit: PageRequest, case: Case) -> Thing:
    due = _due(payments_in(visit, case))
    farmers = " and ".join(dict.fromkeys(visit.person(each.farmer_tid) for each in due)) or "the farmer"
    head = f"Pay {sum_of(due) or 'the agreed price'} to {farmers} for {line_of(case)}"
    note = f"Paid already? {'It starts' if case.state in SIGNING else 'It counts'} when that is confirmed."
    return Thing("pay", head, note, "Pay…", f"/reservations/{case.reservation.id}")


def _answer(visit: PageRequest, case: Case, does: str, tid: int) -> Thing:
    """Return a signature that is missing, or money that has to go back."""
    purpose, name, customer = PURPOSE_OF.get(does), line_of(case), visit.person(case.reservation.customer_tid)
    confirms = purpose in (*PAYMENTS, Purpose.change_paid)
    is_free = confirms and rules.is_free(case, tid)
    icon, words, button = (FREE_TASK_WORDS if is_free else TASK_WORDS)[does]
    head = words.format(customer=customer)
    payments = payments_in(visit, case, farmer=tid if confirms or does == "refund" else 0)
    if purpose is None:
        note = ", ".join(filter(None, (name, sum_of(payments, "owed"))))
        return Thing(icon, head, note, button, f"/reservations/{case.reservation.id}")
    due = [each for each in _due(payments) if bool(each.revision) == (purpose in CHANGING)]
    note = ", ".join(filter(None, (name, "free" if is_free or costs_nothing(case) else sum_of(due))))
    if confirms and not is_free and due:
        references = " and ".join(dict.fromkeys(f"“{each.reference}”" for each in due))
        head = f"Did {sum_of(due) or 'the payment'} from {customer} arrive?"
        note = f"Look for {references} on the statement. It is for {name}."
    return Thing(icon, head, note, button, task_path(case, purpose, tid))


def _due(payments: Sequence[Payment]) -> list[Payment]:
    return [each for each in payments if each.state is PaymentState.due]
