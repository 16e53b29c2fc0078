"""What each caller may do and see, written from ``docs/reference/access.md``."""

from dataclasses import replace

from histories.model.intents import Deleted, Report, Retry, Return
from histories.model.orders import Refused

from workloadmanager.actors import Request, Role

_TRUSTED = (Role.host, Role.operator, Role.guest)
_FOR_SESSIONS = (
    "reservation_get",
    "reservation_list",
    "workloads_list",
    "workload_get",
    "set_workload_result",
    "workload_deleted",
    "workload_retry",
    "payment_returned",
    "nodes_find",
)


class Session:
    """The calls of a workload manager by a given caller."""

    def __init__(self, manager, caller):
        self.actors = manager.actors
        self._caller = caller

    def __getattr__(self, name):
        """Return a call."""
        return lambda **arguments: self.actors[name].ask(Request(arguments, self._caller), timeout=30)


def refuse(caller, call):
    """Refuse a call that needs a login."""
    if caller.role is Role.stranger and call in _FOR_SESSIONS:
        raise Refused("permission")


def own_node(caller, node):
    """Return the node that a call is about. A node can only act for itself."""
    if caller.role is not Role.node:
        return node
    if node not in ("", caller.node_id):
        raise Refused("permission")
    return caller.node_id


def placed(caller, intent):
    """Return a call with the reporting node, or with its caller. Signing calls need only their signature."""
    if isinstance(intent, Retry | Return):
        return intent._replace(who=str(caller.tid or caller))
    if isinstance(intent, Report | Deleted) and caller.role in (Role.user, Role.stranger):
        raise Refused("permission")
    if isinstance(intent, Report):
        intent = intent._replace(is_own=caller.role is Role.node)
    return intent._replace(node=own_node(caller, intent.node)) if isinstance(intent, Report | Deleted) else intent


def refuse_registration(caller, proposal):
    """Refuse a registration without the customer's signature, or for a stranger, with a wrong one."""
    if "a field that nobody knows" in proposal.mistake:
        raise Refused("input")  # this is checked before the caller
    tid = proposal.reservation["customer_tid"]
    if proposal.seal is None and caller.role not in _TRUSTED and (caller.role, caller.tid) != (Role.user, tid):
        raise Refused("permission")
    is_sealed = proposal.seal is not None and proposal.seal.registers(int(str(tid)), proposal.json or "")
    if caller.role is Role.stranger and not is_sealed:
        raise Refused("permission")


def sees(caller, one):
    """Return a reservation as a caller sees it: private fields are only for its parties."""
    terms = one.terms
    parties = {terms.customer, *terms.provision.signers, *terms.delete.signers, *terms.farmers}
    if caller.role in _TRUSTED or (caller.role is Role.user and caller.tid in parties):
        return one
    return replace(
        one,
        terms=replace(terms, json=""),
        customer_signature="",
        provision=tuple(each._replace(text="") for each in one.provision),
        farmer=tuple(each._replace(text="") for each in one.farmer),
        delete=tuple(each._replace(text="") for each in one.delete),
        results=tuple((place, told._replace(signature=b"")) for place, told in one.results),
    )
