"""The calls of nodes that report on workloads."""

from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any, cast

import msgspec

from .. import rules
from ..bcdb import Transaction
from ..errors import InputError, printable
from ..schema import NOT_SET
from .runtime._access import Access, Role, acting_node, own_node, reports_unsigned
from .transactions._changes import ChangingCall, case_of, current_case, record_of
from .transactions._lost_nodes import mark_node_found

ASSUMED = "deletion_assumed"
"""The call in the history if the server reports for an old node, which does not report deletions."""

_MAX_LINE_LENGTH = 200  # the maximum length of a message or a reason; longer ones are cut


class StateCall(ChangingCall):
    """The base of the calls that answer with the state of the reservation."""

    _access = Access.session
    _blocks = {  # noqa: RUF012 - as the base has it
        "out": 'next_action = "create,sign,pay,deploy,delete,invalid,deleted" (E)   # the state of the reservation'
    }

    def _state(self, case: rules.Case) -> object:
        return self._output.new(next_action=int(case.state))


class _ReportingCall(StateCall):
    """The base of the calls: finds the workload and the node that reports on it."""

    def _reporter(
        self, gwid: rules.Gwid, node_id: str, *, path: str, report: rules.Report | None = None
    ) -> tuple[rules.Case, str]:
        """Return the reservation of a workload, and the node that reports on it, or refuse as `reporter_of` does.

        ``path`` is the argument with the id of the workload. Raises `NotFound` if there is no such workload.
        """
        context = self._context
        caller = self._caller
        with context.store.read() as reader:
            case = case_of(context, reader, gwid, path=path)
        nodes = {placement.node_id for placement in case.placements if placement.workload_id == gwid.workload_id}
        return case, rules.reporter_of(
            case,
            gwid.workload_id,
            report=report,
            node_id=node_id,
            likely=caller.nodes,
            node_keys={name: context.node_key_of(name) for name in nodes},
            unsigned=context.settings.unsigned_results and reports_unsigned(caller),
        )


class SetWorkloadResult(_ReportingCall):
    """Store a node's report that a workload runs, failed or is deleted.

    It replaces the node's earlier report on the workload. The node signs state, message and ``data_json``; the server
    finds the node by its key. For nodes without a known key, the operator can allow unsigned results; users and
    strangers cannot send these. A logged-in node reports only for itself.

    ``data_json`` is a JSON string, or the value itself. ``signature`` is 128 hex digits, base64, or bytes. The
    category in the result is ignored.

    Errors: ``input`` if the id does not look like ``12-3``, the result or all results of the reservation together
    are too large, or the workload is on several nodes and nothing says which one reports; ``not_found`` if there is
    no such workload; ``permission`` if the result does not verify, or the workload is not on that node; ``conflict``
    if the reservation expects no such result.

    ```in
    global_workload_id = (S)   # <reservation id>-<workload id>
    result = (O) !tfgrid.workloads.reservation.result.1
    node_id = (S)              # the reporting node, if its key does not identify it
    ```
    """

    _access = Access.anybody

    def set_workload_result(
        self, *, global_workload_id: str, result: rules.Result, node_id: str = ""
    ) -> Future[object]:
        node_id = own_node(self._caller, node_id)
        gwid = rules.parse_gwid(global_workload_id, path="global_workload_id")
        size = len(result.message.encode()) + len(result.data_json.encode())
        too_large = rules.check_document_size(size, self._context.settings, what="the result", path="result")
        InputError.raise_if_any(too_large)
        report = rules.Report(int(result.state), result.message, result.data_json, result.signature or None)
        case, node_id = self._reporter(gwid, node_id, path="global_workload_id", report=report)
        if node_id in case.terms.lost:
            # Anybody can send a stored result again.
            is_new = all(each.signature != result.signature for each in case.reservation.results)
            is_proved = self._caller.role is Role.node or (is_new and self._context.node_key_of(node_id) is not None)
            mark_node_found(self._context, node_id, self._call.name, is_proved=is_proved)
        cause = self._by(node_id)
        event = rules.ResultReported(gwid.workload_id, node_id, result, cause.now)
        return self._change(gwid.reservation_id, event, cause, self._state)

    def _prepare(self, message: Mapping[str, Any]) -> Mapping[str, Any]:
        """Accept ``data_json`` as a JSON value, and a signature as hex text, as nodes send them."""
        result = message.get("result")
        if not isinstance(result, Mapping):
            return message
        plain = dict(result)
        if "data_json" in plain and not isinstance(plain["data_json"], str):
            plain["data_json"] = rules.embedded_text(plain["data_json"])
        if isinstance(plain.get("signature"), str):
            plain["signature"] = rules.signature_bytes(plain["signature"]) or plain["signature"]
        return {**message, "result": plain}


class WorkloadDeleted(_ReportingCall):
    """Report that a node has deleted a workload. After the last report the reservation is ``deleted``.

    A network is on several nodes, and each of them reports. ``node_id`` is the reporting node; a logged-in node can
    leave it out. Reporting again succeeds and changes nothing. Users cannot report.

    Errors: ``input`` if the ids do not name a workload, or the workload is on several nodes and ``node_id`` is
    missing; ``not_found`` if there is no such workload; ``permission`` for users, and if the workload is not on that
    node; ``conflict`` if the reservation is not to be deleted.

    ```in
    workload_id = (S)      # <reservation id>-<workload id>, or the workload's number beside reservation_id
    reservation_id = (I)   # the reservation, if workload_id is a number
    node_id = (S)          # the node that reports, if the workload is on several
    ```
    """

    def workload_deleted(
        self, *, workload_id: str, reservation_id: int | None = None, node_id: str = ""
    ) -> Future[object]:
        node_id = acting_node(self._caller, node_id)
        gwid = _read_gwid(workload_id, reservation_id)
        _, node_id = self._reporter(gwid, node_id, path="workload_id")
        cause = self._by(node_id)
        if self._request.is_assumed:
            cause = msgspec.structs.replace(cause, call=ASSUMED)
        result = self._context.documents.result.new(
            workload_id=rules.format_gwid(*gwid), state=int(rules.ResultState.deleted), epoch=cause.now
        )
        event = rules.WorkloadDeleted(gwid.workload_id, node_id, cast("rules.Result", result))
        return self._change(gwid.reservation_id, event, cause, self._state)

    def _prepare(self, message: Mapping[str, Any]) -> Mapping[str, Any]:
        """Accept an integer as the number of a workload."""
        workload_id = message.get("workload_id")
        if type(workload_id) is int and 0 <= workload_id < NOT_SET:
            return {**message, "workload_id": str(workload_id)}
        return message


class WorkloadProgress(_ReportingCall):
    """Report what a node does for a pending workload, such as ``pulling the image nginx:1.27``.

    The message is in the status of the workload until the node sends a result. It is stored as one line of at most 200
    characters. It does not change the reservation, and is not in its history.

    Errors: ``input`` if the id does not look like ``12-3``, or the workload is on several nodes and ``node_id`` is
    missing; ``not_found`` if there is no such workload; ``permission`` for users, and if the workload is not on that
    node; ``conflict`` if the workload is not pending.

    ```in
    gwid = (S)      # the global workload id, <reservation id>-<workload id>
    message = (S)   # what the node does
    node_id = (S)   # the node that reports, if the workload is on several
    ```
    """

    def workload_progress(self, *, gwid: str, message: str, node_id: str = "") -> Future[object] | object:
        node_id = acting_node(self._caller, node_id)
        parsed = rules.parse_gwid(gwid)
        case, node_id = self._reporter(parsed, node_id, path="gwid")
        progress = rules.Progress(parsed.workload_id, node_id, stored_line(message))
        if rules.with_progress(case, progress) is case:
            return self._state(case)
        context = self._context
        cause = self._by(node_id)

        def change(transaction: Transaction) -> rules.Case:
            before = current_case(
                context, transaction, record_of(transaction, parsed.reservation_id), cause.deadline_time
            )
            after = rules.with_progress(before, progress)
            transaction.replace(context.documents.record(after))
            return after

        def notify(stored: Future[object]) -> None:
            """Add an event to the feed, so that open pages reload. It is not stored in the history."""
            if not stored.cancelled() and stored.exception() is None:
                state = case.state.name
                entry = context.documents.history.encode(
                    epoch=cause.now, call=cause.call, who=cause.who, from_state=state, to_state=state
                )
                context.feed.add([(parsed.reservation_id, entry)])

        stored = self._submit(change, self._state, cause, parsed.reservation_id)
        stored.add_done_callback(notify)
        return stored


def stored_line(message: str) -> str:
    """Return a message as one printable line of limited length."""
    words = message.split(maxsplit=_MAX_LINE_LENGTH)
    line = printable(" ".join(words)[: _MAX_LINE_LENGTH + 1])
    return line if len(line) <= _MAX_LINE_LENGTH else f"{line[: _MAX_LINE_LENGTH - 1]}…"


def _read_gwid(workload_id: str, reservation_id: int | None) -> rules.Gwid:
    """Return the global workload id. A number needs its reservation."""
    if reservation_id is not None and reservation_id < 1:
        raise InputError(f"must be 1 or more, not {reservation_id}", path="reservation_id")
    if workload_id.isdecimal():
        if reservation_id is None:
            raise InputError(
                "the number of a workload needs its reservation: give the global workload id, such as 12-3, or "
                "reservation_id as well",
                path="workload_id",
            )
        workload_id = f"{reservation_id}-{workload_id}"
    gwid = rules.parse_gwid(workload_id, path="workload_id")
    if reservation_id not in (None, gwid.reservation_id):
        raise InputError(f"is {reservation_id}, but {workload_id} is in another reservation", path="reservation_id")
    return gwid
