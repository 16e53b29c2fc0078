"""The call `workload_progress`."""

from concurrent.futures import Future

from ... import rules
from ...bcdb import Transaction
from ...errors import InputError
from ...rules.reservation._terms import ProgressPhase
from ..runtime._access import acting_node
from ..transactions._changes import current_case, record_of
from ..transactions._reporting import ReportingCall, stored_line

_MAX_PULL = 2**30  # MiB


class WorkloadProgress(ReportingCall):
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
    phase = (S)     # awaits_upload if the node lacks an image that only the customer has; else empty
    running_revision = 0 (I)  # the revision that brought the version which the node runs or starts meanwhile
    pull = (dict)   # while it pulls: {"image": "nginx:1.27", "done": 12.0, "total": 68.5}, in MiB
    ```
    """

    def workload_progress(
        self,
        *,
        gwid: str,
        message: str,
        node_id: str = "",
        phase: str = "",
        running_revision: int = 0,
        pull: dict[str, object] | None = None,
    ) -> Future[object] | object:
        node_id = acting_node(self._caller, node_id)
        parsed = rules.parse_gwid(gwid)
        case, node_id = self._find_reporter(parsed, node_id, path="gwid")
        progress = rules.ProgressMessage(parsed.workload_id, node_id, stored_line(message))
        stage = ProgressPhase(stored_line(phase), max(running_revision, 0), _read_pull(pull) if pull else None)
        if rules.with_progress(case, progress, stage) is case:
            return self._state(case)
        context = self._context
        cause = self._by(node_id)

        def change(transaction: Transaction) -> rules.ReservationState:
            before = current_case(
                context, transaction, record_of(transaction, parsed.reservation_id), cause.deadline_time
            )
            after = rules.with_progress(before, progress, stage)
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


def _read_pull(pull: dict[str, object]) -> tuple[str, float, float]:
    match pull:
        case {"image": str(image), "done": int() | float() as done, "total": int() | float() as total}:
            if 0 <= done <= total and 0 < total < _MAX_PULL:
                return stored_line(image), float(done), float(total)
    raise InputError("must have an image, and the numbers done and total, with done from 0 to total", path="pull")
