"""Tells the server which reservations this node has, so that a restored one can adopt them.

See ``docs/restoring.md``.
"""

import logging
import math
import time
from collections import defaultdict
from collections.abc import Iterable, Sequence

from ..client import Workload
from ..client.agent._journal import JournalEntry
from ..client.agent._types import revision_of
from ..errors import InputError, Internal, PermissionDenied
from ..models.manager import Manager
from ..models.replies import InventoryReply
from ..rules import parse_gwid
from .trust._store import ReservationIdentity, SignedText
from .trust._verify import SignatureVerifier

logger = logging.getLogger(__name__)

_INTERVAL = 600.0  # seconds between two reports
_RECOVERY_INTERVAL = 10.0  # the same while the server lacks something, or the node is not approved


class InventoryReporter:
    """Reports a node's workloads to the server, so that a server restored from backup finds those that it lacks."""

    def __init__(self, manager: Manager, node_id: str, trust: SignatureVerifier) -> None:
        self._manager = manager
        self._node_id = node_id
        self._trust = trust
        self._due = -math.inf
        self._connections = 0  # how many the client had opened at the last report
        self._discarded: set[ReservationIdentity] = set()

    def report(self, entries: Iterable[JournalEntry]) -> InventoryReply | None:
        """Report if that is due, or if the client has connected again: the server may have been restored meanwhile.

        Return the reply, if there is one.
        """
        connections: int = getattr(self._manager, "connections_opened", 0)  # a manager in this process has none
        if time.monotonic() < self._due and connections == self._connections:
            return None
        self._discarded = set()
        reply = None
        try:
            reply = self._send(group_by_reservation(entries))
            is_settled = not reply.forgotten
        except PermissionDenied:
            is_settled = False
        except (InputError, Internal) as error:
            logger.warning("the server refuses the list of this node's reservations: %s", error)
            is_settled = True
        self._connections = connections
        self._due = time.monotonic() + (_INTERVAL if is_settled else _RECOVERY_INTERVAL)
        return reply

    def list_discarded(self, entries: Iterable[JournalEntry]) -> list[Workload]:
        """Return the forgotten workloads that the operator has discarded, as a poll lists deletions."""
        if not self._discarded:
            return []
        schema = self._manager.registry.get("tfgrid.workloads.reservation.workload.1")
        reservations = group_by_reservation(entries)
        discarded = [entry for origin in sorted(self._discarded) for entry in reservations.get(origin, ())]
        return [schema.convert({**entry.workload, "to_delete": True}) for entry in discarded]

    def _send(self, reservations: dict[ReservationIdentity, list[JournalEntry]]) -> InventoryReply:
        """Send the list, and the texts that the server asks for. Return its reply to the list."""
        texts = {origin: self._trust.get_text(origin) for origin in reservations}
        summaries = {origin: _summarize(origin, text) for origin, text in texts.items()}
        reply = self._manager.recovery_report(node_id=self._node_id, reservations=[*summaries.values()])
        for origin, text in texts.items():
            if origin.reservation_id in reply.wanted and text.json:  # one in each call, as texts can be large
                whole = summaries[origin] | self._describe(origin, text, reservations[origin])
                listed = summaries | {origin: whole}
                self._manager.recovery_report(node_id=self._node_id, reservations=[*listed.values()])
        self._discarded = {origin for origin in reservations if origin.reservation_id in reply.discarded}
        return reply

    def _describe(
        self, origin: ReservationIdentity, text: SignedText, entries: Sequence[JournalEntry]
    ) -> dict[str, object]:
        """Return what the server needs to store a reservation again."""
        return {
            "json": text.json,
            "signature": text.signature,
            "first": {"json": self._trust.get_first_json(origin), "signature": entries[0].workload["signature"]},
            "customer_key": self._trust.get_pinned_key(origin.tid),
            "versions": [_describe_version(entry, text) for entry in entries if entry.newest],
        }


def group_by_reservation(entries: Iterable[JournalEntry]) -> dict[ReservationIdentity, list[JournalEntry]]:
    reservations = defaultdict[ReservationIdentity, list[JournalEntry]](list)
    for entry in entries:
        workload = entry.workload
        if entry.is_verified and entry.state != "deleted" and workload["user"].isdecimal():
            reservation_id = parse_gwid(workload["workload_id"]).reservation_id
            reservations[ReservationIdentity(reservation_id, int(workload["user"]), workload["created"])].append(entry)
    return reservations


def _summarize(origin: ReservationIdentity, text: SignedText) -> dict[str, object]:
    return {
        "reservation_id": origin.reservation_id,
        "customer_tid": origin.tid,
        "created": origin.created,
        "revision": text.number,
        "since": text.since,
    }


def _describe_version(entry: JournalEntry, text: SignedText) -> dict[str, int]:
    """Return the latest version that the node has taken of a workload."""
    content = (entry.wanted or entry.workload)["content"]
    revision = revision_of(content, "number")
    if revision_of(content) != entry.newest:  # it was rolled back, and the journal lacks the number of what failed
        revision = text.number
    workload_id = parse_gwid(entry.workload["workload_id"]).workload_id
    return {"workload_id": workload_id, "revision": revision, "since": entry.newest}
