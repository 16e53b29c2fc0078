"""All workloads of a node agent: what a poll means for each, and which has to wait for which."""

import json
from collections.abc import Callable, Collection, Mapping
from typing import Any

from ..errors import Overloaded, Unavailable, in_words
from ..rules import parse_gwid
from ..schema import to_dict
from ._agent_life import Life, Phase
from ._agent_parts import Functions, InProgress, Workload, revision_of, text_of
from ._agent_reports import Reports, logger
from ._journal import Entry

_OLDER = "the node has had a later version than the server has now, and takes no older one; sign a new revision"


class Lives:
    """The workloads that a node has, or has been asked for."""

    def __init__(self, functions: Functions, reports: Reports) -> None:
        self._functions, self._reports, self._journal = functions, reports, reports.journal
        self._lives = {gwid: self._life(entry) for gwid, entry in self._journal.workloads.items()}
        self._leaving: set[str] = set()  # the workloads that the server wants to be deleted or replaced
        self._verified: dict[str, tuple[Workload, Workload]] = {}  # as last polled, and as its customer signed it
        self._refused: set[str] = set()  # the workloads whose latest version did not verify

    @property
    def has_refusals(self) -> bool:
        """Whether a workload did not verify, which its farmer may be able to mend."""
        return bool(self._refused)

    def look_after(self) -> None:
        """Go on with changes, and start again what does not run."""
        for gwid, life in list(self._lives.items()):
            if gwid not in self._leaving and gwid in self._journal.workloads:
                life.advance()

    def work(self, workloads: list[Workload], queued: Collection[str]) -> None:
        """Do a round with the answer to a poll. For the ids in ``queued``, the server lacks a result."""
        listed = {each.workload_id for each in workloads}
        self._leaving = {each.workload_id for each in workloads if each.to_delete or self._takes_over(each)}
        for gwid in [gwid for gwid in self._lives if gwid not in self._journal.workloads and gwid not in listed]:
            self._forget(gwid)
        staying = [each for each in workloads if self._make_way(each) and not each.to_delete]
        self._hear(staying, queued)
        self.look_after()
        for gwid in [gwid for gwid in self._journal.workloads if gwid not in listed]:
            self._reports.send(gwid)
        for workload in sorted(workloads, key=_turn_of):
            gwid = workload.workload_id
            if self._takes_over(workload):
                continue
            if workload.to_delete:
                self._delete(workload)
            elif gwid in self._lives and gwid not in self._journal.workloads:
                self._lives[gwid].advance()
            self._reports.send(gwid)

    def _life(self, entry: Entry) -> Life:
        return Life(entry, self._functions, self._reports, self._gate)

    def _forget(self, gwid: str) -> None:
        self._lives.pop(gwid, None)
        self._verified.pop(gwid, None)
        self._refused.discard(gwid)

    def _takes_over(self, workload: Workload) -> bool:
        """Return whether a workload has the id of an earlier one, as it can after a backup was restored."""
        entry, order = self._journal.workloads.get(workload.workload_id), (workload.user, workload.created)
        return entry is not None and (entry.workload["user"], entry.workload["created"]) != order

    def _make_way(self, workload: Workload) -> bool:
        """Hand over an earlier workload with the same id, if there is one. Return whether the id is free of it."""
        gwid = workload.workload_id
        if self._takes_over(workload):
            if not self._try("replaced", self._functions.replace, self._lives[gwid].workload):
                return False
            logger.warning("workload %s belongs to another order now; the earlier one is replaced", gwid)
            del self._journal.workloads[gwid]
            self._forget(gwid)
        return True

    def _hear(self, workloads: list[Workload], queued: Collection[str]) -> None:
        """Take what is new in a poll. The workloads of a revision get into the journal together, or not at all."""
        verdicts: list[tuple[Workload, Workload | str]] = []
        postponed = set()
        for workload in workloads:
            try:
                verdicts.append((workload, self._verify(workload)))
            except (Unavailable, Overloaded) as error:
                self._reports.error = error
                postponed.add(reservation_of(workload.workload_id))
        verdicts = [each for each in verdicts if reservation_of(each[0].workload_id) not in postponed]
        for _, verdict in verdicts:
            if not isinstance(verdict, str):
                self._take(verdict)
        for polled, verdict in verdicts:
            self._answer(polled, verdict if isinstance(verdict, str) else "", is_queued=polled.workload_id in queued)
        if verdicts:
            self._journal.save()

    def _verify(self, workload: Workload) -> Workload | str:
        """Return a workload as its customer signed it, or why it is refused."""
        gwid = workload.workload_id
        if gwid in self._verified and self._verified[gwid][0] == workload:
            return self._verified[gwid][1]
        if isinstance(self._reports.error, Unavailable):
            raise self._reports.error
        try:
            self._verified[gwid] = workload, self._functions.verify(workload)
        except (Unavailable, Overloaded):
            raise
        except Exception as error:  # noqa: BLE001 - errors of a callback concern only this workload
            return text_of(error)
        self._refused.discard(gwid)
        return self._verified[gwid][1]

    def _take(self, workload: Workload) -> None:
        """Take a verified workload that is new or has a new version, or else the names that it has now."""
        gwid, since = workload.workload_id, revision_of(workload.content)
        entry = self._journal.workloads.get(gwid)
        if entry is None:
            if gwid not in self._lives or self._lives[gwid].entry.workload != to_dict(workload):
                self._lives[gwid] = self._life(Entry(to_dict(workload), "failed", newest=since, asked=since))
                self._reports.settled.discard(gwid)
        elif entry.state == "deleted":
            return
        elif not entry.is_verified or (self._functions.change and since > entry.newest):
            self._lives[gwid].take(workload)
            self._lives[gwid].follow(workload.content.get("hosts"))
        elif self._functions.change and since == entry.newest:
            self._lives[gwid].follow(workload.content.get("hosts"))

    def _answer(self, polled: Workload, refusal: str, *, is_queued: bool) -> None:
        """Tell the server of a version that is not taken, and of a result that it has lost."""
        gwid, since = polled.workload_id, revision_of(polled.content)
        entry = self._journal.workloads.get(gwid)
        if entry is None and refusal:
            self._lives[gwid] = self._life(Entry(to_dict(polled), "failed"))
        elif entry is None or entry.state == "deleted" or (entry.is_verified and self._functions.change is None):
            return
        life = self._lives[gwid]
        if refusal and (entry is None or not entry.is_verified or since > entry.newest):
            self._refused.add(gwid)
            life.refuse(since, refusal)
        elif life.entry.step:
            return
        elif since != life.entry.asked:
            life.answer(since, "" if since == revision_of(life.entry.workload["content"]) else _OLDER)
        elif is_queued and not life.entry.pending and gwid not in self._reports.settled:
            self._reports.settled.add(gwid)
            self._reports.repeat(life.entry)

    def _delete(self, workload: Workload) -> None:
        gwid = workload.workload_id
        entry = self._journal.workloads.get(gwid)
        if entry is not None and entry.state == "deleted":  # the report was refused before
            entry.pending = True
        elif self._try("deleted", self._functions.delete, workload):
            logger.info("workload %s is deleted", gwid)
            self._forget(gwid)
            self._lives[gwid] = life = self._life(Entry(to_dict(workload), "deleted"))
            self._reports.round.deleted.append(gwid)
            self._reports.record(life.entry, "deleted")

    def _try(self, what: str, function: Callable[[Workload], object], workload: Workload) -> bool:
        """Return whether a function is done with a workload. Otherwise, it is called again in the next round."""
        try:
            function(workload)
        except InProgress as progress:
            self._reports.tell(workload.workload_id, str(progress))
        except Exception as error:  # noqa: BLE001 - as above
            gwid = workload.workload_id
            logger.warning("workload %s could not be %s, and is tried again: %s", gwid, what, in_words(error))
        else:
            return True
        return False

    def _gate(self, workload: Workload, has_run: bool) -> None:  # noqa: FBT001 - see `Gate`
        """Hold a new version back until the containers of its ``depends_on`` are through with their own changes."""
        needs, reservation_id = _options(workload.content).get("depends_on", {}), reservation_of(workload.workload_id)
        for other in self._lives.values() if needs else ():
            name = _options(other.latest["content"]).get("name")
            if name not in needs or reservation_of(other.gwid) != reservation_id or other.gwid in self._leaving:
                continue
            entry, is_job = other.entry, needs[name] == "service_completed_successfully"
            if entry.step or (has_run and not other.is_settled):
                raise InProgress(f"waiting for {name}")
            is_together = entry.asked == revision_of(workload.content) and needs[name] == "service_healthy"
            if entry.reverted and (is_job or is_together):
                raise RuntimeError(f"it depends on {name}, whose new version failed")
            if has_run and other.phase is not Phase.RUNNING:
                raise RuntimeError(f"it depends on {name}, which does not run")
            if has_run and is_job and not _is_done(entry):
                raise InProgress(f"waiting for {name} to complete")


def reservation_of(gwid: str) -> int:
    return parse_gwid(gwid).reservation_id


def _options(content: Mapping[str, Any]) -> Mapping[str, Any]:
    return content.get("options") or {}


def _is_done(entry: Entry) -> bool:
    data = json.loads(entry.data_json or "null")
    return isinstance(data, dict) and bool(data.get("done"))


def _turn_of(workload: Workload) -> int:
    """Return when it is the turn of a workload in a round. What uses networks and disks is deleted before them."""
    return 0 if not workload.to_delete else 2 if str(workload.type) in ("network", "volume") else 1
