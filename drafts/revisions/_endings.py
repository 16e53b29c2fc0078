"""The services whose programs have ended, as their nodes report them (``docs/compose.md``, "Services that end")."""

from collections.abc import Collection, Iterator

from ...models.documents import Result
from ...models.replies import ReservationWithStatus, StatusWorkload
from ...rules import parse_gwid
from ...rules.reservation._options import has_exited
from ...rules.reservation._runs import read_runs
from ._base import RevisionBase


def list_done(reply: ReservationWithStatus) -> set[int]:
    """Return the jobs that are done. A server that has ended with code 0 is none."""
    return {
        number for number, status, result in _iter_results(reply) if status.done and not has_exited(result.data_json)
    }


def list_reruns(present: RevisionBase, named: Collection[int] = ()) -> set[int]:
    """Return the services that a start runs again: servers that have ended, and ``named`` ones with ``unless-done``.

    Compose would run all jobs again. These may overwrite what the app has written since.
    """
    reruns = {
        number
        for number, status, result in _iter_results(present.reply)
        if has_exited(result.data_json) and not status.reverted
    }
    jobs = list_done(present.reply).intersection(named)
    return reruns | {number for number in jobs if present.current.get_options(number).get("restart") == "unless-done"}


def list_looping(reply: ReservationWithStatus) -> set[int]:
    """Return the services whose programs end with code 0, and are restarted each time."""
    looping = set()
    for number, status, result in _iter_results(reply):
        if runs := read_runs(result):
            codes = [ended.code for ended in runs.exits if ended.code is not None and ended.revision == status.revision]
            if codes[-2:] == [0, 0] or (codes[-1:] == [0] and runs.has_exited):
                looping.add(number)
    return looping


def _iter_results(reply: ReservationWithStatus) -> Iterator[tuple[int, StatusWorkload, Result]]:
    """Yield each workload whose node has answered for its current version, with its id and that answer."""
    results = {result.workload_id: result for result in reply.reservation.results}
    for status in reply.status.workloads:
        if status.status in ("ok", "error") and status.workload_id in results:
            yield parse_gwid(status.workload_id).workload_id, status, results[status.workload_id]
