"""The call `workload_deleted`."""

from collections.abc import Mapping
from concurrent.futures import Future
from typing import Any, cast

import msgspec

from .. import rules
from ..engine.runtime._access import acting_node
from ..engine.transactions._reporting import ASSUMED, ReportingCall
from ..errors import InputError
from ..schema import NOT_SET


class WorkloadDeleted(ReportingCall):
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

    _positional = ("workload_id",)

    def workload_deleted(
        self, *, workload_id: str, reservation_id: int | None = None, node_id: str = ""
    ) -> Future[object]:
        node_id = acting_node(self._caller, node_id)
        gwid = _read_gwid(workload_id, reservation_id)
        _, node_id = self._find_reporter(gwid, node_id, path="workload_id")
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
