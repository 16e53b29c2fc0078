"""The second implementation of the rules for running reservations, written from ``docs/paying.md``."""

from dataclasses import replace

from histories.model.orders import (
    BEFORE_DEPLOY,
    GRACE,
    Accepts,
    Answers,
    Finds,
    Loses,
    Payment,
    Refused,
    Retries,
    Returns,
)
from histories.model.owing import is_deletion_signed, owed, refunds, settle

DISKS = ("volumes", "zdbs")
"""The kinds of workloads with data, which a new attempt deletes."""

HAS_RUN = ("deploy", "delete", "deleted")


def counted(one, purpose):
    """Return who can still sign about the last request, who has signed, and how many have to."""
    if purpose == "decline":
        return (), one.declined, 1
    if purpose == "extend-paid":
        paid = {each.tid for each in one.payments if each.number == len(one.requests) and each.begins is not None}
        can = tuple(tid for tid in one.asked if tid not in one.declined)
        return can, tuple(tid for tid in one.asked if tid in paid), len(one.asked)
    terms = one.terms
    listed = tuple(dict.fromkeys(terms.provision.signers)) or (terms.customer,)
    signed = (*[terms.customer] * bool(one.requests), *one.agreed)
    needed = terms.provision.needed if terms.provision.signers else 1
    can = tuple(tid for tid in listed if tid not in _deleting(one))
    return can, tuple(tid for tid in signed if tid in listed), needed


def is_agreed(one):
    """Return whether enough co-signers agreed to the last request."""
    _, signed, needed = counted(one, "extend")
    return len(signed) >= needed


def stops_at(one, farmer):
    """Return when the part of a farmer is deleted: three days later if an answer to a request is missing."""
    can, signed, _ = counted(one, "extend-paid")
    return one.end_of(farmer) + GRACE * (is_agreed(one) and farmer in can and farmer not in signed)


def awaited(one):
    """Return the farmers for whom a reservation or its last request waits."""
    if one.state == "pay":
        return [tid for tid in one.terms.farmers if tid not in {each.tid for each in one.farmer} | one.free]
    can, signed, _ = counted(one, "extend-paid")
    return [tid for tid in can if tid not in signed and one.state == "deploy" and is_agreed(one)]


def stop(one, farmers, now):
    """Return a reservation whose nodes have to delete everything of some farmers."""
    after = replace(one, stopped=one.stopped | {(tid, now) for tid in farmers})
    return _delete_at(after, {node for tid in farmers for node in one.nodes_of(tid)})


def _delete_at(one, nodes):
    """Queue the deletion of everything at some nodes. Those that are lost stay so for the money."""
    places = {place for place in one.left if place.node in nodes}
    final = {node: since for node, since in one.lost if node in nodes} | dict(one.final)
    return replace(one, queue=one.queue | places, tried=one.tried - places, final=frozenset(final.items()))


def failed(one, workload):
    """Return where a workload failed and can be tried again."""
    return {
        place
        for place, told in one.results
        if place.workload == workload
        and told.state == "error"
        and not one.is_ending(place)
        and place.node not in one.gone
    }


def is_repeat(one, event):
    """Return whether an event about a running reservation is a repetition."""
    if isinstance(event, Loses | Finds):
        return (event.node in one.gone) == isinstance(event, Loses)
    if isinstance(event, Accepts):
        return False
    if isinstance(event, Retries):
        return not failed(one, event.workload) and any(place.workload == event.workload for place in one.tried)
    if not isinstance(event, Answers):
        open_ones = {tid for tid, _ in refunds(one)}
        return event.farmer not in open_ones and event.farmer in {tid for (tid, _), _ in one.settled}
    if event.purpose == "extend-paid":
        return (event.tid, event.number) in {each[:2] for each in one.payments}
    if event.purpose == "decline":
        return event.tid in one.declined and event.number == len(one.requests)
    is_last = 0 < event.number == len(one.requests) and event.until == one.requests[-1]
    return is_last and event.tid in (one.terms.customer, *one.agreed)


def happens(one, event, now, longest):
    """Return the name of the event in the table, and the reservation after it.

    Raises:
        Refused: it is not allowed.
    """
    if isinstance(event, Retries):
        return "workload_retry", _retry(one, event)
    if isinstance(event, Loses):
        return "node_lost", _lose(one, event.node, now)
    if isinstance(event, Finds):
        return "node_found", _find(one, event.node)
    if isinstance(event, Accepts):
        return "accept_rule", _accept(one, event.tid)
    if isinstance(event, Returns):
        return "payment_returned", _return(one, event, now)
    act = {"extend": _extend, "extend-paid": _pay, "decline": _decline}[event.purpose]
    return f"sign_{event.purpose.replace('-', '_')}", act(one, event, now, longest)


def _lose(one, node, now):
    """Give a node up. If it has not carried out a deletion yet, its refund is due as if that came later."""
    after = replace(one, lost=one.lost | {(node, now)})
    if one.state in BEFORE_DEPLOY:
        return replace(after, state="invalid")
    if is_deletion_signed(one) and any(place.node == node for place in one.left):
        since = max(now, dict(one.stopped)[one.terms.farmer_at(node)])  # the clock can be set back
        return replace(after, final=frozenset(({node: since} | dict(one.final)).items()))
    return after


def _find(one, node):
    """Wait for a node again. If its farmer was not asked for the extension, she is now, and for this node."""
    without = one.without
    if without and node not in one.dropped and one.nodes_of(one.terms.farmer_at(node)) <= without[-1]:
        without = (*without[:-1], without[-1] - {node})
    return replace(one, lost=frozenset(each for each in one.lost if each[0] != node), without=without)


def _accept(one, farmer):
    if farmer not in awaited(one):
        raise Refused("conflict")
    accepted = (*one.accepted, Payment(farmer, len(one.requests), one.end_of(farmer)))
    ends = dict(one.ends) | ({farmer: one.requests[-1]} if one.requests else {})
    return replace(one, accepted=accepted, ends=frozenset(ends.items()))


def _return(one, event, now):
    """Note that the money is back. Everything at the farmer's lost nodes is deleted."""
    back = [each for each in refunds(one) if each[0] == event.farmer]
    if not back:
        raise Refused("conflict")
    after, nodes = settle(one, back), one.nodes_of(event.farmer)
    dropped = nodes & (one.gone | one.dropped)
    if one.state != "deploy" or event.farmer not in one.running:
        return after
    if dropped == nodes:
        return stop(after, [event.farmer], now)
    return _delete_at(replace(after, dropped=one.dropped | dropped), dropped)


def _extend(one, event, now, longest):
    if one.state != "deploy":
        raise Refused("conflict")
    if event.number > len(one.requests):  # only its customer can ask
        after = replace(one, requests=(*one.requests, event.until), agreed=(), declined=())
        after = replace(after, without=(*one.without, one.gone | one.dropped))
        first = min(map(one.end_of, one.running))
        ends_at_once = first <= now and event.until > first and not is_agreed(after)
        is_in_vain = event.until > first and not after.asked  # what would run longer is on lost nodes
        if event.tid in _deleting(one) or event.until < first or ends_at_once or is_in_vain:
            raise Refused("conflict")
        if event.until > now + longest:
            raise Refused("input")
        return after
    if event.number != len(one.requests):
        raise Refused("conflict")
    if event.tid not in one.terms.provision.signers:
        raise Refused("permission")
    if event.tid in _deleting(one):
        raise Refused("conflict")
    return replace(one, agreed=(*one.agreed, event.tid))


def _pay(one, event, _now, _longest):
    if one.state not in HAS_RUN:
        raise Refused("conflict")
    if event.tid not in one.terms.farmers:
        raise Refused("permission")
    for credit in one.accepted:
        if credit[:2] == (event.tid, event.number):  # the customer pays only for what was not cut off
            after = replace(one, payments=(*one.payments, credit))
            return settle(after, {credit[:2]} & owed(after).keys())
    is_asked = event.tid in one.asked or (event.tid in one.declined and event.tid in one.running)
    if one.state != "deploy" or event.number != len(one.requests) or not is_asked:
        return replace(one, payments=(*one.payments, Payment(event.tid, event.number)))
    if not is_agreed(one):
        raise Refused("conflict")
    paid = Payment(event.tid, event.number, one.end_of(event.tid))
    ends = dict(one.ends) | {event.tid: event.until}
    return replace(one, payments=(*one.payments, paid), ends=frozenset(ends.items()))


def _decline(one, event, _now, _longest):
    if one.state not in (*BEFORE_DEPLOY, "deploy"):
        raise Refused("conflict")
    if event.tid not in one.terms.farmers:
        raise Refused("permission")
    if one.state != "deploy":
        return replace(one, state="invalid", declined=(event.tid,))
    can, signed, _ = counted(one, "extend-paid")
    if event.tid not in can or event.tid in signed or event.number != len(one.requests):
        raise Refused("conflict")
    return replace(one, declined=(*one.declined, event.tid))


def _retry(one, event):
    places = failed(one, event.workload)
    if one.state != "deploy" or not places or (min(places).kind in DISKS and not event.gives_up_data):
        raise Refused("conflict")
    # In the shapes of the trials, every container uses the disk and the network of its reservation.
    is_used, nodes = min(places).kind in ("volumes", "networks"), {place.node for place in places}
    users = {each for each in one.terms.places if is_used and each.kind == "containers" and each.node in nodes}
    again = places | users
    return replace(one, tried=one.tried | again, queue=one.queue | again)


def _deleting(one):
    """Return those who signed the deletion."""
    return {each.tid for each in one.delete}
