"""The second implementation of the rules for refunds, written from ``docs/paying.md``.

The farms of these histories have no prices, so it counts seconds on nodes. `histories.year` checks amounts.
"""

from dataclasses import replace

from histories.model.orders import BEFORE_DEPLOY, Payment


def refunds(one):
    """Return the payments of which something has to be returned: farmer and number."""
    settled = dict(one.settled)
    return tuple(sorted(key for key, seconds in owed(one).items() if seconds > settled.get(key, 0)))


def settle(one, payments):
    """Return a reservation in which nothing is owed of some payments, as things stand."""
    seconds = owed(one)
    return replace(one, settled=frozenset((dict(one.settled) | {key: seconds[key] for key in payments}).items()))


def owed(one):
    """Return the seconds that did not run, and that the customer did not give up, of each payment that has some."""
    if one.state in BEFORE_DEPLOY:
        return {}
    first = [Payment(each.tid, 0, one.terms.epoch if one.is_taken else None) for each in one.farmer]
    payments = () if one.is_private else (*first, *one.payments)
    found = {each[:2]: _unused(one, each) for each in payments if each.tid not in one.free}
    return {key: seconds for key, seconds in found.items() if seconds}


def is_deletion_signed(one):
    """Return whether enough signers have asked for the deletion."""
    request = one.terms.delete
    return len(one.delete) >= (request.needed if request.signers else 1)


def _unused(one, payment):
    tid, number, begins = payment
    if begins is None:
        return 1  # it bought nothing, and all of it is owed once
    ends = one.requests[number - 1] if number else one.terms.expiration
    nodes = one.nodes_of(tid) - (one.without[number - 1] if number else set())
    return sum(ends - min(max(_owed_from(one, payment, node, ends), begins), ends) for node in nodes)


def _owed_from(one, payment, node, ends):
    """Return from when the farmer owes the time on a node; the end if she owes nothing."""
    stopped = dict(one.stopped).get(payment.tid)
    lost = dict(one.final) if stopped is not None else dict(one.lost) | dict(one.final)
    if node in lost and not is_deletion_signed(one):
        return lost[node]
    has_not_begun = stopped is not None and payment.number and stopped <= payment.begins
    cut = stopped if payment.tid in one.cut_off or has_not_begun else ends
    return min(cut, lost.get(node, ends))
