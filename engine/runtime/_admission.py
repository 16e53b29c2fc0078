"""What a node may do at a grid without newcomers before anybody has admitted it (``docs/reference/access.md``).

Anybody can make a key, log in with it as a node, and add that node to a farm. So such a login proves no membership.
"""

from collections.abc import Collection

from ...bcdb import Filter
from ...errors import PermissionDenied
from ...rules import AVAILABLE, OPEN
from ._access import Caller, Request, Role
from ._context import Context
from ._declaration import Access, CallDeclaration

_STRANGER = Caller(Role.stranger)
_OWN_CALLS = frozenset(
    {
        "farms_get",  # it returns only the id to such a node
        "nodes_add",
        "nodes_add_proof",
        "nodes_find",  # it returns no nodes to such a node; earlier gateways end if it is refused
        "nodes_join",
        "nodes_offer",
        "nodes_publish_interfaces",
        "nodes_publish_wg_ports",
        "nodes_update_reserved_capacity",
        "nodes_update_total_capacity",
        "nodes_update_used_capacity",
        "nodes_uptime_update",
        "tools_poll",
        "workload_deleted",  # a lost node can come back after its reservations are over
        "workloads_list",
    }
)
"""The calls with which a node joins, describes itself and waits for work. They show nothing of others."""


def needs_admission(context: Context, caller: Caller) -> bool:
    """Return whether the login of a caller is not enough to see the grid."""
    return caller.role is Role.node and not context.settings.newcomers


def is_outsider(context: Context, caller: Caller) -> bool:
    """Return whether a caller needs admission, but is not approved and has no open reservation. May block."""
    return needs_admission(context, caller) and not is_admitted(context, caller.node_id)


def is_admitted(context: Context, node_id: str) -> bool:
    """Return whether a node is approved, or has an open reservation. May block."""
    if find_approved(context, [node_id]):
        return True
    with context.store.read() as reader:
        return any(reader.find_ids(Filter(node_id=node_id, states=OPEN)))


def find_approved(context: Context, node_ids: Collection[str]) -> set[str]:
    """Return those of some nodes that are in a farm, and do not wait for its farmer. May block."""
    listed = context.nodes.farmers_of(node_ids)
    availability = context.nodes.availability_of(listed)
    return {node_id for node_id in listed if not availability.get(node_id, AVAILABLE).waits}


def demote_outsider(context: Context, caller: Caller) -> Caller:
    """Return a stranger in place of an outsider, and any other caller unchanged. May block."""
    return _STRANGER if is_outsider(context, caller) else caller


def admit_request(context: Context, call: CallDeclaration, request: Request) -> Caller:
    """Return as whom a request is answered. Refuse an outsider who asks for more than a stranger may."""
    caller = request.caller
    if not needs_admission(context, caller):
        return caller
    reads_own_entry = call.name == "nodes_get" and request.arguments.get("node_id") == caller.node_id
    is_own = (call.name in _OWN_CALLS or reads_own_entry) and not request.named
    if is_own or not is_outsider(context, caller):
        return caller
    if call.access is Access.anybody and not request.named:
        return _STRANGER
    message = f"{call.name} is for the members of this grid; the farmer of this node has to approve it first"
    raise PermissionDenied(message, next_step=f"node approve {caller.node_id}")
