"""Decides which key can log in as a workload, and whether its signed reservation allows exec."""

import logging
import threading
import time
from concurrent.futures import Future
from contextlib import suppress
from pathlib import Path

from ... import rules
from ...errors import WorkloadManagerError, in_words
from ...models.manager import Manager
from ..trust._store import PinnedKey, ReservationIdentity, TrustStore
from ..trust._verify import data_in, latest_key

logger = logging.getLogger(__name__)

_LOOKUP_INTERVAL = 0.1  # seconds between key lookups at the server; anybody can trigger them
_MAX_WAITING = 512  # lookups, each of which can hold a socket of a login


class CustomerKeys:
    """Decides which public key may log in to a workload over SSH, and whether exec is allowed.

    A customer logs in with the pinned key, or with the latest key in its chain of signed rotations.

    Thread-safe. Lookups run in a background thread, so a server that does not answer delays no login for long.
    """

    def __init__(self, manager: Manager, folder: Path) -> None:
        self._manager = manager
        self._store = TrustStore(folder)
        self._lock = threading.Lock()
        self._followed: dict[int, tuple[str, PinnedKey]] = {}  # by threebot id: a pinned key, and its latest rotation
        self._wanted: dict[int, tuple[ReservationIdentity, list[Future[None]]]] = {}  # with those who wait for each
        self._changed = threading.Condition()
        self._is_closed = False
        threading.Thread(target=self._follow_all, name="ssh keys", daemon=True).start()

    def close(self) -> None:
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        with self._lock:
            self._store.close()

    def owner_of(self, gwid: str) -> tuple[ReservationIdentity, str] | None:
        """Return the reservation of a workload on this node, and its customer's key; None if either is unknown."""
        with self._lock, self._store.transaction():
            origin = self._store.origin_of_workload(gwid)
        key = self._customer(origin.tid)[1].key if origin else ""
        return (origin, key) if origin and key else None

    def allows_exec(self, gwid: str, origin: ReservationIdentity, *, predates_shells: bool) -> bool:
        """Return whether the customer may run commands in a container without the consent of its co-signers."""
        with self._lock, self._store.transaction():
            text = self._store.text(origin)
        if text is None or not text.json:
            return False
        data = data_in(self._manager.registry, text)
        workload_id = rules.parse_gwid(gwid).workload_id
        return rules.is_shell_allowed(data, origin.tid, workload_id, predates_shells=predates_shells)

    def look_up(self, origin: ReservationIdentity) -> Future[None]:
        """Queue a lookup of a customer's key rotations at the server. If too many wait, the future is done at once."""
        lookup = Future[None]()
        with self._changed:
            _, waiting = self._wanted.setdefault(origin.tid, (origin, []))
            if sum(len(lookups) for _, lookups in self._wanted.values()) < _MAX_WAITING:
                waiting.append(lookup)
            else:
                lookup.set_result(None)
            self._changed.notify()
        return lookup

    def _customer(self, tid: int) -> tuple[str, PinnedKey]:
        """Return the pinned key, and the customer with the latest key."""
        with self._lock, self._store.transaction():
            pinned = self._store.customer(tid)
        followed = self._followed.get(tid)
        return followed if followed and followed[0] == pinned.key else (pinned.key, pinned)

    def _follow_all(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._wanted or self._is_closed)
                if self._is_closed:
                    return
                origin, lookups = self._wanted.pop(next(iter(self._wanted)))
            try:
                with suppress(WorkloadManagerError):  # the server is down or too old: the known key stays valid
                    history = self._manager.reservation_keys(reservation_id=origin.reservation_id)
                    pinned, customer = self._customer(origin.tid)
                    self._followed[origin.tid] = pinned, latest_key(customer, history)
            except Exception as error:  # noqa: BLE001 - whatever the server says, this thread goes on
                logger.warning("the keys of threebot %s cannot be read: %s", origin.tid, in_words(error))
            for lookup in lookups:
                lookup.set_result(None)
            time.sleep(_LOOKUP_INTERVAL)
