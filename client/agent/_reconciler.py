"""Reconciles a node's workloads with each poll: verifies them, applies revisions in dependency order, and deletes."""

from collections import defaultdict
from collections.abc import Callable, Collection

from ...errors import Overloaded, Unavailable, in_words
from ...rules import with_fields
from ...schema import to_dict
from ._content import is_backup
from ._journal import JournalEntry
from ._ordering import hold_back, in_processing_order, list_jobs_on_files
from ._preparing import has_not_begun, prepare_together
from ._reports import ResultReporter, logger
from ._types import Callbacks, InProgress, Workload, error_message, reservation_of, revision_of, workload_from
from ._workload import TrackedWorkload

_OLDER_VERSION = "the node has had a later version than the server has now, and takes no older one; sign a new revision"
_SPARED = "it stays until the node has all images of the revision that removes it"


class Reconciler:
    """Brings the workloads that a node has in line with those that the server asks for."""

    def __init__(self, callbacks: Callbacks, reports: ResultReporter) -> None:
        self._callbacks = callbacks
        self._reports = reports
        self._journal = reports.journal
        self._tracked = {gwid: self._track(entry) for gwid, entry in self._journal.workloads.items()}
        # The workloads that the server wants to be deleted or replaced.
        self._leaving = {gwid for gwid, entry in self._journal.workloads.items() if entry.is_leaving}
        self._verified: dict[str, tuple[Workload, Workload]] = {}  # as last polled, and as its customer signed it
        self._refused: set[str] = set()  # the workloads whose latest version did not verify
        self._postponed: set[int] = set()  # the reservations of the last poll that could not be verified yet
        self._new_hosts: dict[str, Workload] = {}  # the verified workloads whose host names are still to be applied

    @property
    def has_refusals(self) -> bool:
        """Whether a workload failed verification. The farmer can fix that, as with ``node trust``."""
        return bool(self._refused)

    def advance_all(self) -> None:
        """Continue revisions, and restart the workloads that are down."""
        self._prepare_revisions()
        self._advance_known()

    def reconcile(self, workloads: list[Workload], queued: Collection[str]) -> None:
        """Run one round with the workloads of a poll. The server still lacks a result for the ids in ``queued``."""
        listed = {each.workload_id for each in workloads}
        self._reports.settled &= listed  # a workload that is queued again needs its result again
        self._leaving = {each.workload_id for each in workloads if each.to_delete or self._reuses_id(each)}
        for gwid in [gwid for gwid in self._tracked if gwid not in self._journal.workloads and gwid not in listed]:
            self._forget(gwid)
        for gwid, entry in self._journal.workloads.items():
            entry.is_spared = gwid in self._leaving and (entry.is_spared or not entry.is_leaving)
            entry.is_leaving = gwid in self._leaving
        staying = [each for each in workloads if self._free_id(each) and not each.to_delete]
        self._apply_poll(staying, queued)
        self._prepare_revisions()
        self._release_spared(workloads)
        self._advance_known()
        for gwid in [gwid for gwid in self._journal.workloads if gwid not in listed]:
            self._reports.send(gwid)
        for workload in in_processing_order(workloads):
            gwid = workload.workload_id
            if self._reuses_id(workload):
                continue
            if workload.to_delete:
                self._delete(workload)
            elif gwid in self._tracked and gwid not in self._journal.workloads:
                self._tracked[gwid].advance()
            self._reports.send(gwid)

    def _prepare_revisions(self) -> None:
        """Decide which new versions may begin in this round, and give out the host names that come with them."""
        staying = self._group_staying()
        shrinking = {reservation_of(gwid) for gwid in self._leaving}
        for tracked in self._tracked.values():
            tracked.hold = None
            tracked.gives_way_to = set()
        for reservation_id, workloads in staying.items():
            prepare_together(workloads, self._callbacks.before_changes, has_removals=reservation_id in shrinking)
            for tracked in workloads:
                tracked.gives_way_to = list_jobs_on_files(tracked, workloads)
        for gwid, workload in list(self._new_hosts.items()):
            if not has_not_begun(revision_of(workload.content, "current"), staying[reservation_of(gwid)]):
                self._update_hosts(self._tracked[gwid], workload.content.get("hosts"))
                del self._new_hosts[gwid]

    def _update_hosts(self, tracked: TrackedWorkload, hosts: object) -> None:
        """Give a container the current host names in its networks. The caller saves the journal."""
        entry = tracked.entry
        if hosts is None or tracked.latest["content"].get("hosts") == hosts == entry.workload["content"].get("hosts"):
            return
        workload, wanted = (
            each and {**each, "content": {**each["content"], "hosts": hosts}} for each in (entry.workload, entry.wanted)
        )
        try:
            self._callbacks.refresh(workload_from(workload or {}))
        except Exception as error:  # noqa: BLE001 - errors of a callback concern only this workload
            logger.warning("workload %s could not get the new names: %s", tracked.gwid, in_words(error))
        else:
            entry.workload = workload or {}
            entry.wanted = wanted

    def _group_staying(self) -> defaultdict[int, list[TrackedWorkload]]:
        """Return the workloads that are not leaving, by reservation id."""
        staying = defaultdict[int, list[TrackedWorkload]](list)
        for gwid, tracked in self._tracked.items():
            if gwid not in self._leaving:
                staying[reservation_of(gwid)].append(tracked)
        return staying

    def _release_spared(self, workloads: list[Workload]) -> None:
        """Let the deletions of a poll begin, but for those of a revision that has not begun itself."""
        staying = self._group_staying()
        for workload in workloads:
            entry = self._journal.workloads.get(workload.workload_id)
            if entry is None or not entry.is_spared:
                continue
            content = workload.content
            reservation_id = reservation_of(workload.workload_id)
            is_early = has_not_begun(revision_of(content, "current"), staying[reservation_id])
            is_urgent = content.get("retried") or content.get("suspended") or self._reuses_id(workload)
            can_stay = entry.has_run and not (is_urgent or is_backup(content))
            entry.is_spared = can_stay and (is_early or reservation_id in self._postponed)
        if workloads:
            self._journal.save()

    def _advance_known(self) -> None:
        """Advance the workloads of the journal that have to run."""
        for gwid, tracked in list(self._tracked.items()):
            if gwid in self._journal.workloads and (gwid not in self._leaving or tracked.entry.is_spared):
                tracked.advance()

    def _track(self, entry: JournalEntry) -> TrackedWorkload:
        return TrackedWorkload(entry, self._callbacks, self._reports, self._gate)

    def _forget(self, gwid: str) -> None:
        self._tracked.pop(gwid, None)
        self._verified.pop(gwid, None)
        self._new_hosts.pop(gwid, None)
        self._refused.discard(gwid)

    def _reuses_id(self, workload: Workload) -> bool:
        """Return whether a workload has the id of an earlier one, as after a server was restored from a backup."""
        entry = self._journal.workloads.get(workload.workload_id)
        origin = (workload.user, workload.created)
        return entry is not None and (entry.workload["user"], entry.workload["created"]) != origin

    def _free_id(self, workload: Workload) -> bool:
        """Call ``replace`` for an earlier workload with the same id, if any. Return whether the id is free."""
        gwid = workload.workload_id
        if self._reuses_id(workload):
            if not self._try("replaced", self._callbacks.replace, self._tracked[gwid].workload):
                return False
            logger.warning("workload %s belongs to another reservation now; the earlier one is replaced", gwid)
            del self._journal.workloads[gwid]
            self._forget(gwid)
        return True

    def _apply_poll(self, workloads: list[Workload], queued: Collection[str]) -> None:
        """Verify and record the workloads of a poll. Those of one revision enter the journal atomically."""
        verdicts: list[tuple[Workload, Workload | str]] = []
        self._postponed.clear()
        for workload in map(_without_suspension, workloads):
            try:
                verdicts.append((workload, self._verify(workload)))
            except (Unavailable, Overloaded) as error:
                self._reports.error = error
                self._postponed.add(reservation_of(workload.workload_id))
        verdicts = [each for each in verdicts if reservation_of(each[0].workload_id) not in self._postponed]
        for _, verdict in verdicts:
            if not isinstance(verdict, str):
                self._take(verdict)
        for polled, verdict in verdicts:
            self._answer(polled, verdict if isinstance(verdict, str) else "", is_queued=polled.workload_id in queued)
        for polled in workloads:
            if tracked := self._tracked.get(polled.workload_id):
                tracked.set_suspended(is_suspended=polled.content.get("suspended") is True)

    def _verify(self, workload: Workload) -> Workload | str:
        """Return a workload as its customer signed it, or why it is refused."""
        gwid = workload.workload_id
        if gwid in self._verified and self._verified[gwid][0] == workload:
            return self._verified[gwid][1]
        if isinstance(self._reports.error, Unavailable):
            raise self._reports.error
        try:
            self._verified[gwid] = workload, self._callbacks.verify(workload)
        except Unavailable, Overloaded:
            raise
        except Exception as error:  # noqa: BLE001 - errors of a callback concern only this workload
            return error_message(error)
        self._refused.discard(gwid)
        return self._verified[gwid][1]

    def _take(self, workload: Workload) -> None:
        """Record a verified workload that is new or has a new version. Otherwise only update its host names."""
        gwid = workload.workload_id
        since = revision_of(workload.content)
        entry = self._journal.workloads.get(gwid)
        if entry is None:
            if gwid not in self._tracked or self._tracked[gwid].entry.workload != to_dict(workload):
                self._tracked[gwid] = self._track(JournalEntry(to_dict(workload), "failed", newest=since, asked=since))
                self._reports.settled.discard(gwid)
        elif entry.state == "deleted":
            return
        elif not entry.is_verified or (self._callbacks.change and since > entry.newest):
            self._tracked[gwid].take(workload)
            self._new_hosts[gwid] = workload
        elif self._callbacks.change and since == entry.newest:
            self._new_hosts[gwid] = workload

    def _answer(self, polled: Workload, refusal: str, *, is_queued: bool) -> None:
        """Report a version that is refused, and resend a result that the server has lost."""
        gwid = polled.workload_id
        since = revision_of(polled.content)
        entry = self._journal.workloads.get(gwid)
        if entry is None and refusal:
            self._tracked[gwid] = self._track(JournalEntry(to_dict(polled), "failed"))
        elif entry is None or entry.state == "deleted" or (entry.is_verified and self._callbacks.change is None):
            return
        tracked = self._tracked[gwid]
        if refusal and (entry is None or not entry.is_verified or since > entry.newest):
            self._refused.add(gwid)
            tracked.refuse(since, refusal)
        elif tracked.entry.step:
            return
        elif since != tracked.entry.asked:
            tracked.answer(since, "" if since == revision_of(tracked.entry.workload["content"]) else _OLDER_VERSION)
        elif is_queued and not tracked.entry.pending and gwid not in self._reports.settled:
            self._reports.settled.add(gwid)
            self._reports.repeat(tracked.entry)

    def _delete(self, workload: Workload) -> None:
        gwid = workload.workload_id
        entry = self._journal.workloads.get(gwid)
        if entry is not None and entry.state == "deleted":  # the report was refused before
            entry.pending = True
        elif entry is not None and entry.is_spared:
            self._reports.send_progress(gwid, InProgress(_SPARED))
        elif self._try("deleted", self._callbacks.delete, workload):
            logger.info("workload %s is deleted", gwid)
            self._forget(gwid)
            self._tracked[gwid] = tracked = self._track(JournalEntry(to_dict(workload), "deleted"))
            self._reports.round.deleted.append(gwid)
            self._reports.record(tracked.entry, "deleted")

    def _try(self, what: str, function: Callable[[Workload], object], workload: Workload) -> bool:
        """Call a callback, and return whether it finished. Otherwise it is retried in the next round."""
        try:
            function(workload)
        except InProgress as progress:
            self._reports.send_progress(workload.workload_id, progress)
        except Exception as error:  # noqa: BLE001 - as above
            gwid = workload.workload_id
            logger.warning("workload %s could not be %s, and is retried: %s", gwid, what, in_words(error))
        else:
            return True
        return False

    def _gate(self, workload: Workload, has_run: bool) -> None:  # noqa: FBT001 - see `VolumeAdmission`
        """Hold a new version back until the other containers of its reservation let it start, or stop."""
        reservation_id = reservation_of(workload.workload_id)
        others = [each for each in self._tracked.values() if each.gwid != workload.workload_id]
        siblings = [each for each in others if reservation_of(each.gwid) == reservation_id]
        siblings = [each for each in siblings if not each.is_waiting_for_image]  # that can take for ever
        jobs = self._tracked[workload.workload_id].gives_way_to
        hold_back(workload, siblings, self._leaving, jobs, has_run=has_run)


def _without_suspension(workload: Workload) -> Workload:
    """Return a workload without ``suspended``. Like a deletion, that is the server's word, and no part of a version."""
    if "suspended" not in workload.content:
        return workload
    content = {name: value for name, value in workload.content.items() if name != "suspended"}
    return with_fields(workload, content=content)
