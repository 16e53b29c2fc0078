"""The calls that bring a restored store up to date with its nodes (``docs/restoring.md``)."""

from collections.abc import Mapping, Sequence
from concurrent.futures import Future
from functools import partial
from shlex import quote

from ... import rules
from ...bcdb import Filter, Reader, Transaction
from ...bcdb._restored import confirm_restore, read_restored_id, read_unconfirmed_id
from ...errors import Conflict, InputError, NotFound, PermissionDenied
from ...models.replies import InventoryEntry
from ...rules import NextAction
from ..allocation._forgotten import (
    ForgottenReservation,
    InventoryOutcome,
    group_undecided,
    read_inventory,
    read_reported_id,
)
from ..runtime._access import acting_node
from ..runtime._call import CallActor
from ..runtime._context import Context
from ..runtime._declaration import Access
from ..transactions._changes import ChangingCall
from ..transactions._inventories import compare_inventory, find_stored_case, is_deployed, replace_entry, store_inventory
from ..transactions._outages import announce_restore

_MAX_RESERVATIONS = 10_000  # in one report
_MAX_NAMED = 5  # reservation ids in a message


class RecoveryReport(CallActor):
    """Report all reservations that a node has, so that a restored server learns what it has forgotten.

    A node makes this call whenever it connects, and every ten minutes. It adds texts only if they are ``wanted``.

    Errors: ``input`` for a text that is no reservation; ``not_found`` if the node is not in the directory;
    ``permission`` for other nodes and users, and for a node that waits for approval.

    ```in
    node_id = (S)   # the node
    reservations = (LO) !tfgrid.workloads.inventory.entry.1   # all of which it has a workload
    ```

    ```out
    forgotten = (LI)   # the ids of those whose deployment or latest revision the server lacks
    wanted = (LI)      # those of them whose texts it asks for
    discarded = (LI)   # those that the node has to delete
    restored_id = 0 (I)   # it rises with each restore of the store; the node then sends its latest results again
    ```
    """

    _access = Access.session

    def recovery_report(self, *, node_id: str, reservations: Sequence[InventoryEntry] = ()) -> object:
        context = self._context
        node_id = acting_node(self._caller, node_id)
        context.directory.get_node(node_id)
        if context.nodes.availability_of([node_id]).get(node_id, rules.AVAILABLE).waits:
            raise PermissionDenied("this node waits for the approval of its farmer", path="node_id")
        if len(reservations) > _MAX_RESERVATIONS or any(entry.reservation_id < 1 for entry in reservations):
            raise InputError(f"must be at most {_MAX_RESERVATIONS}, with ids of 1 or more", path="reservations")
        with context.store.read() as reader:
            stored = read_inventory(reader, node_id)
            if compare_inventory(context, reader, node_id, reservations) == stored:
                return self._reply(reader, stored)

        def change(transaction: Transaction) -> object:
            inventory = compare_inventory(context, transaction, node_id, reservations)
            store_inventory(transaction, node_id, inventory)
            return self._reply(transaction, inventory)

        return context.store.submit(change)

    def _reply(self, reader: Reader, inventory: InventoryOutcome) -> object:
        wanted = []
        discarded = []
        for entry in inventory.forgotten:
            if not entry.is_discarded:
                if not entry.json and read_unconfirmed_id(reader):
                    wanted.append(entry.reservation_id)
            elif not is_deployed(find_stored_case(self._context, reader, entry)):
                discarded.append(entry.reservation_id)
        forgotten = [entry.reservation_id for entry in inventory.forgotten]
        restored_id = read_restored_id(reader)
        return self._output.type(forgotten=forgotten, wanted=wanted, discarded=discarded, restored_id=restored_id)


class RecoveryGet(CallActor):
    """Return the reservations that nodes run, but that the server has forgotten by being restored from a backup.

    Errors: ``permission`` for everybody but the operator.

    ```in
    ```

    ```out
    unconfirmed = (B)   # whether the store was restored, and the operator has not confirmed that yet
    forgotten = (LO) !tfgrid.workloads.forgotten.1   # what is neither adopted nor discarded, by id
    silent_nodes = (LS)   # nodes with deployed reservations that have not reported since an unconfirmed restore
    ```
    """

    def recovery_get(self) -> object:
        with self._context.store.read() as reader:
            return self._output.type(
                unconfirmed=bool(read_unconfirmed_id(reader)),
                forgotten=[_describe(self._context, reader, reports) for reports in group_undecided(reader).values()],
                silent_nodes=_list_silent_nodes(reader),
            )


class RecoveryAdopt(ChangingCall):
    """Store again, as its nodes have it, a reservation or revision lost in a server restore. Nothing restarts.

    Its customer's signature is verified. What it costs is on credit until its farmers confirm the payment again.

    Errors: ``not_found`` if no node has reported it; ``conflict`` if there is no unconfirmed restore, its customer or
    her key is unknown, one of its nodes has not reported, or nodes contradict each other; ``permission`` for everybody
    but the operator.

    ```in
    reservation_id = (I)   # one that `recovery_get` lists
    node_id = (S)          # the node to believe, if nodes contradict each other
    ```

    ```out
    !tfgrid.workloads.forgotten.1   # as it was listed
    ```
    """

    def recovery_adopt(self, *, reservation_id: int, node_id: str = "") -> Future[object]:
        from ..transactions._adopting import choose_credible, choose_latest, prepare_adoption  # rarely needed

        context = self._context
        with context.store.read() as reader:
            reports = _find_reports(reader, reservation_id)
            if not read_unconfirmed_id(reader):
                raise Conflict("the store is not marked as restored; mark it first", next_step="recovery begin")
            credible = _select_node(reports, node_id) if node_id else choose_credible(context, reader, reports)
            _refuse_contradiction(credible, f"recovery adopt {reservation_id}")
            reply = _describe(context, reader, credible)
        latest = choose_latest(credible)
        matching = {reporter: report for reporter, report in reports.items() if report.origin == latest.origin}
        adoption = prepare_adoption(context, matching, latest)
        cause = self._by("operator")
        return self._submit(partial(adoption.store, cause), lambda _: reply, cause)


class RecoveryDiscard(CallActor):
    """Let the nodes delete, with its data, a reservation that the server forgot when it was restored from a backup.

    If only a revision is forgotten, nothing is deleted: the nodes keep it until the customer signs the next one.

    Errors: ``not_found`` if no node has reported it; ``conflict`` without ``delete_data``, or if nodes contradict each
    other; ``permission`` for everybody but the operator.

    ```in
    reservation_id = (I)   # one that `recovery_get` lists
    delete_data = (B)      # has to be true unless only a revision is forgotten
    node_id = (S)          # discard only what this node reports
    ```

    ```out
    !tfgrid.workloads.forgotten.1   # as it was listed
    ```
    """

    def recovery_discard(self, *, reservation_id: int, delete_data: bool = False, node_id: str = "") -> Future[object]:
        def change(transaction: Transaction) -> object:
            reports = _find_reports(transaction, reservation_id)
            command = f"recovery discard {reservation_id}"
            if node_id:
                reports = _select_node(reports, node_id)
                command += f" --node {quote(node_id)}"
            _refuse_contradiction(reports, command)
            for reporter, report in reports.items():
                if not delete_data and not is_deployed(find_stored_case(self._context, transaction, report)):
                    message = f"this deletes the data of reservation {reservation_id}; agree to that, or adopt it"
                    raise Conflict(message, next_step=f"{command} --delete-data")
                replace_entry(transaction, reporter, report, rules.with_fields(report, is_discarded=True))
            return _describe(self._context, transaction, reports)

        return self._context.store.submit(change)


class RecoveryConfirm(ChangingCall):
    """End the recovery from a backup, and tell the customers of it.

    No grace period ends within the next three days. Other reservations that have expired are deleted within a day.

    Errors: ``conflict`` while something forgotten is neither adopted nor discarded; ``permission`` for everybody but
    the operator.

    ```in
    ```

    ```out
    was_unconfirmed = (B)   # false if there was nothing to confirm
    ```
    """

    def recovery_confirm(self) -> Future[object]:
        with self._context.store.read() as reader:
            last_id = 0 if group_undecided(reader) else read_unconfirmed_id(reader)
        if last_id:
            announce_restore(self._context, last_id, self._by("operator"))

        def change(transaction: Transaction) -> object:
            if undecided := group_undecided(transaction):
                message = f"adopt or discard first what the server has forgotten of {_name_reservations([*undecided])}"
                raise Conflict(message, next_step="recovery show")
            was_unconfirmed = bool(read_unconfirmed_id(transaction))
            confirm_restore(transaction)
            return self._output.type(was_unconfirmed=was_unconfirmed)

        return self._context.store.submit(change)


def describe_recovery(context: Context) -> str:
    """Return a warning while a restore is unconfirmed, or nodes run what the server has forgotten; else empty."""
    warnings = []
    with context.store.read() as reader:
        if read_unconfirmed_id(reader):
            warnings.append("the server was restored from a backup, and keeps expired data until that is confirmed")
        if undecided := group_undecided(reader):
            warnings.append(f"nodes run what the server has forgotten of {_name_reservations([*undecided])}")
    return "; ".join(warnings)


def _name_reservations(reservation_ids: list[int]) -> str:
    if len(reservation_ids) == 1:
        return f"reservation {reservation_ids[0]}"
    named = ", ".join(map(str, reservation_ids[:_MAX_NAMED]))
    if len(reservation_ids) > _MAX_NAMED:
        named += f" and {len(reservation_ids) - _MAX_NAMED} more"
    return f"reservations {named}"


def _find_reports(reader: Reader, reservation_id: int) -> Mapping[str, ForgottenReservation]:
    reports = group_undecided(reader).get(reservation_id)
    if reports is None:
        message = f"no node reports anything forgotten of reservation {reservation_id}"
        raise NotFound(message, path="reservation_id", next_step="recovery show")
    return reports


def _select_node(reports: Mapping[str, ForgottenReservation], node_id: str) -> Mapping[str, ForgottenReservation]:
    if node_id not in reports:
        raise NotFound("this node does not report that reservation", path="node_id", next_step="recovery show")
    return {node_id: reports[node_id]}


def _refuse_contradiction(reports: Mapping[str, ForgottenReservation], command: str) -> None:
    """Refuse to decide for all nodes at once if they mean different reservations by one id."""
    if len({report.origin for report in reports.values()}) > 1:
        claims = ", ".join(f"{node_id} for customer {report.customer_tid}" for node_id, report in reports.items())
        message = f"nodes report different reservations with this id: {claims}; name one of these nodes"
        raise Conflict(message, next_step=f"{command} --node NODE")


def _describe(context: Context, reader: Reader, reports: Mapping[str, ForgottenReservation]) -> object:
    from ..transactions._adopting import choose_credible, choose_latest  # needed only after a restore

    latest = choose_latest(choose_credible(context, reader, reports))
    case = find_stored_case(context, reader, latest)
    return context.registry.get("tfgrid.workloads.forgotten.1").type(
        reservation_id=latest.reservation_id,
        customer_tid=latest.customer_tid,
        name=latest.name,
        revision=latest.revision,
        known_revision=case.revision if case and is_deployed(case) else 0,
        nodes=sorted(reports),
    )


def _list_silent_nodes(reader: Reader) -> list[str]:
    restored_id = read_unconfirmed_id(reader)
    if not restored_id:
        return []
    records = reader.find(Filter(states=(NextAction.deploy,), to_id=restored_id))
    node_ids = sorted({node_id for record in records for node_id in record.node_ids})
    return [node_id for node_id in node_ids if read_reported_id(reader, node_id) != restored_id]
