"""What a node gets (``docs/reference/lists.md``), and what others may see (``docs/reference/access.md``)."""

from typing import Any, cast

import msgspec

from ...errors import NotFound
from ...models.documents import Container, Workload
from ...schema import NOT_SET, Schema, to_dict
from ...schema import SECRET_FIELDS as SECRETS
from ..hosting._sites import build_routes
from ..reservation._enums import NextAction, WorkloadKind
from ..reservation._formats import format_gwid, read_local_id
from ..reservation._reports import hide_logs
from ..reservation._resources import container_resources
from ..reservation._state import ReservationState, WorkloadRef, with_fields, workloads_of

_START_ORDER = ("network", "zdb", "volume", "container", "kubernetes")
"""The order in which a node starts the workloads of a reservation: those that others need come first."""

_POLLED_DURATION = 10 * 365 * 86400
"""In seconds. Some nodes keep the first duration that they receive, and delete the workload after it."""

_Hosts = dict[frozenset[str], dict[str, list[str]]]
"""The results of `_collect_hosts` for one reservation, by networks. Most containers are in the same ones."""


def hand_out(case: ReservationState, node_id: str, workload_schema: Schema) -> list[Workload]:
    """Return the workloads of a reservation that a node has to run or delete, sorted by `turn_of`.

    Running workloads get a duration of ten years, because only the manager ends a workload.

    An empty ``node_id`` stands for all nodes, with each workload once. The list is empty before deploy. It leaves out
    workloads that the node (or each of their nodes) has reported as deleted.
    """
    if case.state < NextAction.deploy or case.state is NextAction.invalid:
        return []
    wanted = {placement.workload_id for placement in case.not_yet_deleted() if node_id in ("", placement.node_id)}
    workloads = workloads_of(case.reservation.data_reservation, case.options)
    refs = [ref for ref in workloads if ref.workload.workload_id in wanted]
    hosts: _Hosts = {}
    envelopes = [_build_envelope(case, ref, node_id, workload_schema, hosts, is_polled=node_id != "") for ref in refs]
    return sorted(envelopes, key=turn_of) if len(envelopes) > 1 else envelopes


def turn_of(workload: Workload) -> int:
    """Return the sort key of a workload within its reservation. Deletions come first, in reverse order."""
    rank = _START_ORDER.index(WorkloadKind(int(workload.type)).name)
    return -1 - rank if workload.to_delete else rank


def envelope(case: ReservationState, workload_id: int, workload_schema: Schema, *, node_id: str = "") -> Workload:
    """Return one workload of a reservation, in any state. A network names the node that it is for.

    Raises:
        NotFound: the reservation has no such workload.
    """
    for ref in workloads_of(case.reservation.data_reservation, case.options):
        if ref.workload.workload_id == workload_id:
            return _build_envelope(case, ref, node_id, workload_schema, {})
    raise NotFound(f"there is no workload {format_gwid(case.reservation.id, workload_id)}", next_step="workload list")


def _build_envelope(
    case: ReservationState,
    ref: WorkloadRef,
    node_id: str,
    workload_schema: Schema,
    hosts: _Hosts,
    *,
    is_polled: bool = False,
) -> Workload:
    """Wrap a workload in the envelope that nodes get. An empty ``node_id`` stands for all its nodes."""
    reservation = case.reservation
    workload_id = ref.workload.workload_id
    nodes = [node for node in ref.node_ids if node_id in ("", node)]
    to_delete = all(case.is_ending(node, workload_id) for node in nodes)
    duration = _POLLED_DURATION
    if not is_polled:
        duration = max([case.end_of(case.owner_of(node)) for node in nodes], default=0) - reservation.epoch
    empty = cast("Workload", workload_schema.type())
    return with_fields(
        empty,
        workload_id=format_gwid(reservation.id, workload_id),
        user=str(reservation.customer_tid),
        type=type(empty.type)(ref.kind),
        content=_build_content(case, ref, node_id, hosts),
        created=reservation.epoch,
        duration=1 if to_delete else max(1, duration),  # old nodes ignore to_delete, and delete expired workloads
        signature=reservation.customer_signature,
        to_delete=to_delete,
    )


def _build_content(case: ReservationState, ref: WorkloadRef, node_id: str, hosts: _Hosts) -> dict[str, Any]:
    """Return the ``content`` of an envelope: the workload as plain data, with its options and its revision."""
    content: dict[str, Any] = to_dict(ref.workload)
    content["reservation_id"] = case.reservation.id
    if ref.kind is WorkloadKind.network:
        _complete_network(content, case, ref, node_id)
    elif ref.kind is WorkloadKind.container:
        _complete_container(content, case, ref.workload, hosts)
    stamp = case.stamp_of(content["node_id"], ref.workload.workload_id)
    if ref.options:
        # Nodes without the feature ``change`` refuse the options that only revisions use.
        options = with_fields(ref.options, secrets={})
        if not stamp.since:
            options = with_fields(options, attempt=0, pull=0)
        content["options"] = msgspec.json.decode(msgspec.json.encode(options))
    if case.revision > 1:
        content["revision"] = {"number": stamp.number, "since": stamp.since, "current": case.revision}
    return content


def _complete_network(content: dict[str, Any], case: ReservationState, ref: WorkloadRef, node_id: str) -> None:
    """Add to the content of a network the node that it is for, and the names that this node publishes."""
    if not node_id and len(ref.node_ids) == 1:
        node_id = ref.node_ids[0]
    content["node_id"] = node_id
    routes = build_routes(case.reservation.data_reservation, case.terms.sites)
    published = routes.get((node_id, ref.workload.workload_id))
    if published:
        content["publish"] = msgspec.to_builtins(published)


def _complete_container(content: dict[str, Any], case: ReservationState, container: Container, hosts: _Hosts) -> None:
    """Add hosts to the content of a container, and resolve what nodes cannot: unset amounts, and ids such as ``-3``."""
    capacity = content["capacity"]
    defaults = container_resources(capacity)._asdict()
    capacity.update({name: defaults[name] for name, amount in capacity.items() if amount == NOT_SET})
    for mount in content["volumes"]:
        local_id = read_local_id(mount["volume_id"])
        if local_id:
            mount["volume_id"] = format_gwid(case.reservation.id, local_id)
    if case.is_suspended(container.node_id):
        content["suspended"] = True
    row = (container.node_id, container.workload_id)
    if row in case.terms.retries and not case.with_terms(retries=()).is_ending(*row):
        content["retried"] = True
    if case.options:
        networks = frozenset(connection.network_id for connection in container.network_connection)
        if networks not in hosts:
            hosts[networks] = _collect_hosts(case, networks)
        content["hosts"] = dict(hosts[networks])


def _collect_hosts(case: ReservationState, networks: frozenset[str]) -> dict[str, list[str]]:
    """Return the names of the containers in some networks, by their addresses there."""
    names = {
        options.workload_id: (options.name, *options.aliases) if options.name else options.aliases
        for options in case.options
    }
    for workload_id in case.removed:
        names.pop(workload_id, None)
    hosts: dict[str, list[str]] = {}
    for other in case.reservation.data_reservation.containers:
        if not names.get(other.workload_id):
            continue
        for connection in other.network_connection:
            if connection.network_id in networks:
                hosts.setdefault(connection.ipaddress, []).extend(names[other.workload_id])
    return hosts


SECRET_FIELDS = SECRETS | {"json", "customer_signature", "signature", "entrypoint", "hub_url", "ssh_keys", "endpoint"}
"""The fields that only the parties of a reservation see; for others they are empty."""


def without_secrets[Document](document: Document) -> Document:
    """Return a copy of a reservation or a workload's envelope in which every field of `SECRET_FIELDS` is empty.

    The envelope's ``options`` and ``hosts`` are emptied too. Results are as in `without_logs`.
    """
    cleared: Any = _clear_secrets("", document)
    if hasattr(cleared, "results"):
        cleared = with_fields(cleared, results=[hide_logs(result) for result in cleared.results])
    return cast("Document", cleared)


def _clear_secrets(name: str, part: object) -> object:
    """Return a copy of the value of the field ``name``, with the secret fields emptied at any depth."""
    if name in SECRET_FIELDS or name in ("options", "hosts"):  # these two are in the content of an envelope
        return type(part)()
    if isinstance(part, msgspec.Struct):
        return with_fields(
            part, **{field: _clear_secrets(field, getattr(part, field)) for field in part.__struct_fields__}
        )
    if isinstance(part, dict):
        return {key: _clear_secrets(key, value) for key, value in part.items()}
    if isinstance(part, list):
        return [_clear_secrets("", item) for item in part]
    return part
