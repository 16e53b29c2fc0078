"""The call `set_workload_result`."""

from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any

import msgspec

from .. import rules
from ..engine.runtime._access import Role, acting_node
from ..engine.transactions._lost_nodes import mark_node_found
from ..engine.transactions._reporting import ReportingCall
from ..errors import InputError
from ..schema import to_dict


class SetWorkloadResult(ReportingCall):
    """Store a node's report that a workload runs, failed or is deleted.

    It replaces the node's earlier report on the workload. The node signs state, message and ``data_json``; the server
    finds the node by its key. For nodes without a known key, the operator can allow unsigned results. Users
    and strangers cannot report. A logged-in node reports only for itself.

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

    _positional = ("global_workload_id", "result")

    def set_workload_result(
        self, *, global_workload_id: str, result: rules.Result, node_id: str = ""
    ) -> Future[object]:
        # A signature names no workload, so a user could send it for another.
        node_id = acting_node(self._caller, node_id)
        gwid = rules.parse_gwid(global_workload_id, path="global_workload_id")
        size = len(result.message.encode()) + len(result.data_json.encode())
        too_large = rules.check_document_size(size, self._context.settings, what="the result", path="result")
        InputError.raise_if_any(too_large)
        report = rules.SignedReport(int(result.state), result.message, result.data_json, result.signature or None)
        case, node_id = self._find_reporter(gwid, node_id, path="global_workload_id", report=report)
        if node_id in case.terms.lost_nodes:
            self._note_return(case, node_id, result)
        cause = self._by(node_id)
        event = rules.ResultReported(gwid.workload_id, node_id, result, cause.now)
        return self._change(gwid.reservation_id, event, cause, self._state)

    def _note_return(self, case: rules.ReservationState, node_id: str, result: rules.Result) -> None:
        """Note that a lost node reports. A stored result proves nothing, as anybody can send it again."""
        is_new = all(stored.signature != result.signature for stored in case.reservation.results)
        is_proved = self._caller.role is Role.node or (is_new and self._context.node_key_of(node_id) is not None)
        mark_node_found(self._context, node_id, self._call.name, is_proved=is_proved)

    def _prepare(self, message: Mapping[str, Any]) -> Mapping[str, Any]:
        """Accept ``data_json`` as a JSON value, and a signature as hex text, as nodes send them."""
        result = message.get("result")
        if isinstance(result, msgspec.Struct) and hasattr(result, "data_json"):
            result = to_dict(result)  # the object has read hex text as base64, and this gives that text back
        if not isinstance(result, Mapping):
            return message
        plain = dict(result)
        if "data_json" in plain and not isinstance(plain["data_json"], str):
            plain["data_json"] = rules.embedded_text(plain["data_json"])
        if isinstance(plain.get("signature"), str):
            plain["signature"] = rules.signature_bytes(plain["signature"]) or plain["signature"]
        return {**message, "result": plain}
