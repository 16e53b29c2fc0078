"""A second implementation of the rules, written from ``docs/reference/states.md`` and not from the code that it checks.

All data is immutable: `happen` takes a reservation and an event, and returns the result or refuses it. So it is both
the model for the state machine, and the sequential specification for concurrent calls.
"""

from dataclasses import replace

from histories.model import running
from histories.model.orders import (
    BEFORE_DEPLOY,
    HOLD,
    Accepts,
    Answers,
    Ask,
    Entry,
    Finds,
    Loses,
    OperatorDeletes,
    Payment,
    Refused,
    Reports,
    Reservation,
    Retries,
    Returns,
    Signature,
    Signs,
    Step,
)
from histories.model.owing import refunds

LONGEST = 10 * 365 * 24 * 3600
"""The seconds from now within which a reservation has to end."""

_RUNNING = Answers | Retries | Returns | Loses | Finds | Accepts
_CALLS = {"operator_delete": "sign_delete", "node_lost": "nodes_remove"}
"""The calls of events that have another name in the table."""

TAKEN_IN = {
    "sign_customer": ("create",),
    "sign_provision": ("create", "sign"),
    "sign_farmer": ("pay", "invalid", "deleted"),
    "sign_delete": (*BEFORE_DEPLOY, "deploy"),
    "operator_delete": (*BEFORE_DEPLOY, "deploy"),
}
"""The states in which each event is allowed. Reports are missing, as their states depend on the content."""


KEEPS = {
    "volumes": (0, 0, 0, 10),
    "zdbs": (0, 0, 5, 0),
    "containers": (1, 1024, 0, 0),
    "kubernetes": (1, 2048, 0, 50),
    "networks": (0, 0, 0, 0),
}
"""The room that each kind of workload of the trials reserves: cores, MiB of memory, GiB of hard disk and of SSD."""


def register(terms, customer_signature, now):
    """Create a reservation from a valid registration."""
    state = "sign" if customer_signature else "create"
    started = Reservation(terms, state, customer_signature, holds_until=now + HOLD)
    step = _go_on(Step(started, (("new", "register", state),)), now)
    return _noted(step, Entry(now, "reservation_register", str(terms.customer), "", step.after.state))


def pass_deadline(before, now):
    """Apply a deadline that has passed."""
    terms = before.terms
    if before.state in BEFORE_DEPLOY and now >= min(terms.provisioning, terms.expiration):
        return _deadline(before, "invalid", now)
    if before.state in BEFORE_DEPLOY and before.holds and now >= before.holds_until:
        step = Step(replace(before, is_released=True), ((before.state, "deadline", before.state),))
        return _noted(step, Entry(now, "hold_released", "", before.state, before.state))
    ended = [tid for tid in before.running if before.state == "deploy" and now >= running.stops_at(before, tid)]
    if ended:
        step = _go_on(Step(running.stop(before, ended, now), (("deploy", "deadline", "deploy"),)), now)
        return _noted(step, Entry(now, "deadline", "", "deploy", step.after.state))
    return Step(before)


def happen(before, event, now):
    """Apply an event, after all due deadlines, and return the result.

    Raises:
        Refused: it is not allowed, and nothing changes.
    """
    step = pass_deadline(before, now)
    start = step.after
    if _is_repeat(start, event):
        return step
    if start.state not in _taken_in(start, event):
        raise Refused("conflict")
    if isinstance(event, Signs) and not _may_sign(start, event):
        raise Refused("permission")
    call, who, after = _effect(start, event, now)
    after, rows = _go_on(Step(after, ((start.state, call, after.state),)), now)
    named = event.call if isinstance(event, Finds | Accepts) else _CALLS.get(call, call)
    entry = Entry(now, named, who, start.state, after.state)
    return _noted(Step(after, step.rows + rows), entry)


def counted(reservation, purpose):
    """Return the signers for a purpose, those who have signed, and the quorum. Each signer counts once."""
    terms = reservation.terms
    if purpose in ("extend", "extend-paid", "decline"):
        return running.counted(reservation, purpose)
    customer = (terms.customer,)
    by_customer = customer if reservation.customer_signature else ()
    if purpose == "farmer":
        signed = _tids(reservation.farmer)
        needed = tuple(tid for tid in terms.farmers if tid in signed or tid not in reservation.free)
        return needed, signed, len(needed)
    ask = {"customer": Ask(), "provision": terms.provision, "delete": terms.delete}[purpose]
    if ask.signers:
        signed = reservation.provision if purpose == "provision" else reservation.delete
        return tuple(dict.fromkeys(ask.signers)), _tids(signed), ask.needed
    return customer, _tids(reservation.delete) if purpose == "delete" else by_customer, 1


def receipt(reservation, purpose):
    """Return the answer of a signing call: the state, who has signed, the quorum, and who can still sign."""
    allowed, signed, needed = counted(reservation, purpose)
    missing = () if len(signed) >= needed else tuple(tid for tid in allowed if tid not in signed)
    return reservation.state, signed, needed, missing


def status(reservation):
    """Return until when it runs, the last request for an extension with its number, and the payments to return."""
    ends = [reservation.end_of(tid) for tid in reservation.running if reservation.state in (*BEFORE_DEPLOY, "deploy")]
    asked = max(reservation.requests[-1:], default=0)
    return min(ends, default=0), asked, len(reservation.requests), refunds(reservation)


def reserved(reservation, node):
    """Return the room of a reservation on a node: all workloads that are not deleted, until it is over."""
    kept = [KEEPS["networks"]]
    for place in reservation.terms.places if reservation.holds else ():
        told = reservation.told(place)
        if place.node == node and (told is None or told.state != "deleted"):
            kept.append(KEEPS[place.kind])
    return tuple(map(sum, zip(*kept, strict=True)))


def holds_network(reservation):
    """Return whether it keeps others from a network of the same name or port: from its customer's signature on."""
    is_live = reservation.holds and reservation.state != "create"
    return is_live and any(place.kind == "networks" for place in reservation.left)


def _tids(signatures):
    return tuple(signature.tid for signature in signatures)


def _reached(reservation, purpose):
    _, signed, needed = counted(reservation, purpose)
    return len(signed) >= needed


def _is_repeat(start, event):
    """Return whether an event is a repetition, which succeeds without a change."""
    if isinstance(event, _RUNNING):
        return running.is_repeat(start, event)
    late = (each.tid for each in start.payments if not each.number)
    if isinstance(event, Signs) and event.purpose == "farmer" and event.tid in (*_tids(start.farmer), *late):
        return True
    if start.state == "invalid":
        return False
    if isinstance(event, Signs):
        return event.tid in counted(start, event.purpose)[1]
    if isinstance(event, OperatorDeletes):
        return start.state in ("delete", "deleted")
    earlier = start.told(event.place)
    if event.told.state == "deleted":
        return earlier is not None and earlier.state == "deleted"
    return start.state == "deploy" and earlier == event.told


def _taken_in(start, event):
    if isinstance(event, _RUNNING):
        return (start.state,)
    if isinstance(event, Reports):
        is_ending, is_deleted = start.is_ending(event.place), event.told.state == "deleted"
        if is_deleted and (is_ending or event.call == "set_workload_result"):
            return ("deploy", "delete", *["deleted"] * (event.place.node in start.gone))
        return () if is_ending or is_deleted else ("deploy",)
    if isinstance(event, Signs) and event.purpose == "farmer" and _is_on_credit(start, event.tid):
        return running.HAS_RUN
    return TAKEN_IN["operator_delete" if isinstance(event, OperatorDeletes) else f"sign_{event.purpose}"]


def _is_on_credit(start, farmer):
    """Return whether a farmer's rule took a reservation, and it was deployed."""
    return farmer in start.free and start.is_taken


def _may_sign(start, event):
    if event.purpose == "farmer":
        return event.tid in start.terms.farmers
    if event.purpose == "provision" and not start.terms.provision.signers:
        return False
    return event.tid in counted(start, event.purpose)[0]


def _effect(start, event, now):
    """Return the name of the event in the table, the caller, and the reservation after the event alone."""
    if isinstance(event, _RUNNING):
        call, after = running.happens(start, event, now, LONGEST)
        if isinstance(event, Loses | Finds):
            return call, "host" if isinstance(event, Loses) else event.node, after
        return call, str(event.tid) if isinstance(event, Answers | Accepts) else event.who, after
    if isinstance(event, OperatorDeletes):
        cut_off = frozenset(start.running if start.state == "deploy" else ())
        return "operator_delete", "operator", _deleting(replace(start, cut_off=cut_off), now)
    if isinstance(event, Reports):
        return event.call, event.place.node, _reported(start, event)
    call, who = f"sign_{event.purpose}", str(event.tid)
    if event.purpose == "customer":
        return call, who, replace(start, state="sign", customer_signature=event.text)
    more = (Signature(event.tid, event.text, now),)
    if event.purpose == "provision":
        return call, who, replace(start, provision=start.provision + more)
    if event.purpose == "farmer" and start.state != "pay" and not _is_on_credit(start, event.tid):
        return call, who, replace(start, payments=(*start.payments, Payment(event.tid, 0)))
    if event.purpose == "farmer":
        return call, who, replace(start, farmer=start.farmer + more)
    return call, who, replace(start, delete=start.delete + more)


def _reported(start, event):
    """Return a reservation after a report. What was deleted to try it again runs anew."""
    place, told, results = event.place, event.told, dict(start.results)
    if told.state == "deleted" and place in start.tried:
        results.pop(place, None)
        return replace(start, results=tuple(results.items()), tried=start.tried - {place})
    if told.state == "deleted" and not start.is_ending(place):
        told = told._replace(state="error", message="its node deleted it without being told")
    return replace(start, results=tuple((results | {place: told}).items()), queue=start.queue - {place})


def _deleting(start, now):
    """Delete a reservation: if it is deployed, its nodes have to do it; otherwise it is deleted at once."""
    if start.state == "deploy":
        return replace(running.stop(start, start.running, now), state="delete")
    return replace(start, state="deleted")


def _go_on(step, now):
    """Apply the rows that need no event, until none is left."""
    while (after := _at_once(step.after, now)) is not None:
        step = Step(after, (*step.rows, (step.after.state, "at once", after.state)))
    return step


def _at_once(start, now):
    if start.state in TAKEN_IN["sign_delete"] and _reached(start, "delete"):
        return _deleting(start, now)
    if start.state == "deploy" and not start.running:
        return replace(start, state="delete")
    if start.state == "sign" and _reached(start, "provision"):
        return replace(start, state="pay")
    if start.state == "pay" and _reached(start, "farmer"):
        return replace(start, state="deploy", queue=frozenset(start.terms.places))
    if start.state == "delete" and all(place.node in start.gone for place in start.left):
        return replace(start, state="deleted")
    return None


def _deadline(before, state, now):
    step = Step(replace(before, state=state), ((before.state, "deadline", state),))
    return _noted(step, Entry(now, "deadline", "", before.state, state))


def _noted(step, entry):
    return Step(replace(step.after, history=(*step.after.history, entry)), step.rows)
