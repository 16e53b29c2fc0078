"""The workloads that a node gets (``docs/lists.md``), and what others may see (``docs/access.md``)."""

from typing import Any, cast

import msgspec

from ...errors import NotFound
from ...models.documents import Container, Workload
from ...schema import NOT_SET, Schema, to_dict
from ...schema import SECRET_FIELDS as SECRETS
from ..hosting._sites import routes_of
from ..reservation._case import Case, Document, WorkloadRef, with_fields, workloads_of
from ..reservation._enums import NextAction, WorkloadKind
from ..reservation._formats import format_gwid, local_workload_id
from ..reservation._reports import without_log
from ..reservation._resources import container_resources

_START_ORDER = ("network", "zdb", "volume", "container", "kubernetes")
"""The order in which a node starts the workloads of a reservation: those that others need come first."""

_POLLED_DURATION = 10 * 365 * 86400
"""In seconds. Some nodes keep the first duration that they receive, and delete the workload after it."""


def hand_out(case: Case, node_id: str, workload_schema: Schema) -> list[Workload]:
    """Return the workloads of a reservation that a node has to run or delete, sorted by `turn_of`.

    Running workloads get a duration of ten years, because only the manager ends a workload.

    An empty ``node_id`` stands for all nodes, with each workload once. The list is empty before deploy. It leaves out
    workloads that the node (or each of their nodes) has reported as deleted.
    """
    if case.state < NextAction.deploy or case.state is NextAction.invalid:
        return []
    wanted = {placement.workload_id for placement in case.not_yet_deleted() if node_id in ("", placement.node_id)}
    workloads = workloads_of(case.reservation.data_reservation, case.options)
    found = [each for each in workloads if each.workload.workload_id in wanted]
    envelopes = [_envelope(case, each, node_id, workload_schema, is_polled=node_id != "") for each in found]
    return sorted(envelopes, key=turn_of) if len(envelopes) > 1 else envelopes


def turn_of(workload: Workload) -> int:
    """Return the sort key of a workload within its reservation. Deletions come first, in reverse order."""
    rank = _START_ORDER.index(WorkloadKind(int(workload.type)).name)
    return -1 - rank if workload.to_delete else rank


def envelope(case: Case, workload_id: int, workload_schema: Schema, *, node_id: str = "") -> Workload:
    """Return one workload of a reservation, in any state. A network names the node that it is for.

    Raises:
        NotFound: the reservation has no such workload.
    """
    for found in workloads_of(case.reservation.data_reservation, case.options):
        if found.workload.workload_id == workload_id:
            return _envelope(case, found, node_id, workload_schema)
    raise NotFound(f"there is no workload {format_gwid(case.reservation.id, workload_id)}", next_step="workload list")


def _envelope(
    case: Case, found: WorkloadRef, node_id: str, workload_schema: Schema, *, is_polled: bool = False
) -> Workload:
    reservation = case.reservation
    number = found.workload.workload_id
    placements = [each for each in case.placements if each.workload_id == number and node_id in ("", each.node_id)]
    to_delete = all(case.is_ending(*each.row) for each in placements)
    duration = _POLLED_DURATION
    if not is_polled:
        duration = case.end_of_workload(number, node_id) - reservation.epoch
    empty = cast("Workload", workload_schema.type())
    return with_fields(
        empty,
        workload_id=format_gwid(reservation.id, number),
        user=str(reservation.customer_tid),
        type=type(empty.type)(found.kind),
        content=_content(case, found, node_id),
        created=reservation.epoch,
        duration=1 if to_delete else max(1, duration),  # old nodes ignore to_delete, and delete expired workloads
        signature=reservation.customer_signature,
        to_delete=to_delete,
    )


def _content(case: Case, found: WorkloadRef, node_id: str) -> dict[str, Any]:
    """Return the workload as plain data. Nodes know neither ids such as ``-3``, nor the number that means unset."""
    reservation_id = case.reservation.id
    content: dict[str, Any] = to_dict(found.workload)
    content["reservation_id"] = reservation_id
    if found.kind is WorkloadKind.network:
        content["node_id"] = node_id or (found.node_ids[0] if len(found.node_ids) == 1 else "")
        routes = routes_of(case.reservation.data_reservation, case.terms.sites)
        if own := routes.get((content["node_id"], found.workload.workload_id)):
            content["publish"] = msgspec.to_builtins(own)
    if found.kind is WorkloadKind.container:
        capacity = content["capacity"]
        defaults = container_resources(content["capacity"])._asdict()
        capacity |= {name: defaults[name] for name, amount in capacity.items() if amount == NOT_SET}
        for mount in content["volumes"]:
            if local := local_workload_id(mount["volume_id"]):
                mount["volume_id"] = format_gwid(reservation_id, local)
        if case.options:
            content["hosts"] = _hosts(case, found.workload)
    stamp = case.stamp_of(content["node_id"], found.workload.workload_id)
    if found.options:
        # Nodes without the feature ``change`` refuse the options that only revisions use.
        options = with_fields(found.options, secrets={}, **({} if stamp.since else {"attempt": 0, "pull": 0}))
        content["options"] = msgspec.json.decode(msgspec.json.encode(options))
    if case.revision > 1:
        content["revision"] = {"number": stamp.number, "since": stamp.since, "current": case.revision}
    return content


def _hosts(case: Case, container: Container) -> dict[str, list[str]]:
    """Return the names of the containers that share a network with a container, by their addresses there."""
    names = {each.workload_id: [*filter(None, [each.name]), *each.aliases] for each in case.options}
    names |= {number: [] for number in case.removed}
    networks = {each.network_id for each in container.network_connection}
    hosts = dict[str, list[str]]()
    for other in case.reservation.data_reservation.containers:
        for connection in other.network_connection if names.get(other.workload_id) else ():
            if connection.network_id in networks:
                hosts.setdefault(connection.ipaddress, []).extend(names[other.workload_id])
    return hosts


SECRET_FIELDS = SECRETS | {"json", "customer_signature", "signature"}  # ``json`` has all of the data
"""The fields that only the parties of a reservation see; for others they are empty."""


def without_secrets(document: Document) -> Document:
    """Return a copy of a reservation or a workload's envelope in which every field of `SECRET_FIELDS` is empty.

    The envelope's ``options`` and ``hosts`` are emptied too. Results are as in `without_logs`.
    """
    cleared: Any = _cleared("", document)
    if hasattr(cleared, "results"):
        cleared.results = [without_log(each) for each in cleared.results]
    return cast("Document", cleared)


def _cleared(name: str, part: object) -> object:
    if name in SECRET_FIELDS or name in ("options", "hosts"):  # these two are in the content of an envelope
        return type(part)()
    if isinstance(part, msgspec.Struct):
        return with_fields(part, **{each: _cleared(each, getattr(part, each)) for each in part.__struct_fields__})
    if isinstance(part, dict):
        return {each: _cleared(each, value) for each, value in part.items()}
    return [_cleared("", each) for each in part] if isinstance(part, list) else part
