"""Converts replies to plain values, in the form of the model, for comparisons."""

from histories.model.orders import Entry, Signature


def reservation(reply):
    """Return the fields of a reservation, in the form of `book.show`."""
    signatures = (
        reply.customer_signature,
        _signatures(reply.signatures_provision),
        _signatures(reply.signatures_farmer),
        _signatures(reply.signatures_delete),
    )
    results = tuple(
        (
            result.workload_id,
            int(result.category),
            str(result.state),
            result.message,
            result.data_json,
            result.signature,
            result.epoch,
        )
        for result in reply.results
    )
    state = str(reply.next_action)
    return reply.id, reply.epoch, reply.json, reply.customer_tid, state, *signatures, results


def history(reply):
    """Return the entries of a reservation's history."""
    return tuple(Entry(entry.epoch, entry.call, entry.who, entry.from_state, entry.to_state) for entry in reply.history)


def workload(reply):
    """Return the fields of an envelope without its content, in the form of `book.envelope`."""
    node, number = reply.content.get("node_id", ""), reply.content["reservation_id"]
    times = (reply.created, reply.duration)
    return reply.workload_id, reply.user, int(reply.type), node, number, *times, reply.signature, reply.to_delete


def receipt(reply):
    """Return the answer of a signing call."""
    return str(reply.next_action), tuple(reply.signed), reply.needed, tuple(reply.missing)


def status(reply):
    """Return the part of a status that is about a running reservation, in the form of `rulebook.status`."""
    refunds = sorted((each.farmer_tid, each.number) for each in reply.refunds)
    return reply.ends, reply.asked, reply.requests, tuple(refunds)


def state(reply):
    """Return the answer of a call that only tells the state."""
    return (str(reply.next_action),)


def room(reply):
    """Return an amount of each resource."""
    return reply.cpu, reply.memory, reply.hdd, reply.ssd


def _signatures(entries):
    return tuple(Signature(entry.tid, entry.signature, entry.epoch) for entry in entries)
