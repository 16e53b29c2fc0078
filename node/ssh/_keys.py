"""Decides which key can log in as a workload, and whether its signed reservation allows exec."""

import logging
import socket
import threading
import time
from contextlib import suppress
from pathlib import Path

from ... import rules
from ...errors import WorkloadManagerError, in_words
from ...models.manager import Manager
from ..trust._store import Customer, Origin, TrustStore
from ..trust._verify import data_in, latest_key

logger = logging.getLogger(__name__)

_LOOKUP_INTERVAL = 0.1  # seconds between key lookups at the server; anybody can trigger them
_MAX_WAITING = 512  # logins


class Keys:
    """A customer logs in with the pinned key, or with the latest key in its chain of signed rotations.

    Thread-safe. Lookups run in a background thread, so a server that does not answer delays no login for long.
    """

    def __init__(self, manager: Manager, folder: Path) -> None:
        self._manager = manager
        self._store = TrustStore(folder)
        self._lock = threading.Lock()
        self._followed: dict[int, tuple[str, Customer]] = {}  # by threebot id: a pinned key, and its latest rotation
        self._wanted: dict[int, tuple[Origin, list[socket.socket]]] = {}  # with the lines of the waiting logins
        self._changed = threading.Condition()
        self._is_closed = False
        threading.Thread(target=self._follow_all, name="ssh keys", daemon=True).start()

    def close(self) -> None:
        with self._changed:
            self._is_closed = True
            self._changed.notify()
        with self._lock:
            self._store.close()

    def owner_of(self, gwid: str) -> tuple[Origin, str] | None:
        """Return the reservation of a workload on this node, and its customer's key; None if either is unknown."""
        with self._lock, self._store.transaction():
            origin = self._store.origin_of_workload(gwid)
        key = self._customer(origin.tid)[1].key if origin else ""
        return (origin, key) if origin and key else None

    def allows_exec(self, gwid: str, origin: Origin, *, predates_shells: bool) -> bool:
        """Return whether the customer may run commands in a container without the consent of its co-signers."""
        with self._lock, self._store.transaction():
            text = self._store.text(origin)
        if text is None or not text.json:
            return False
        data = data_in(self._manager.registry, text)
        workload_id = rules.parse_gwid(gwid).workload_id
        return rules.is_shell_allowed(data, origin.tid, workload_id, predates_shells=predates_shells)

    def look_up(self, origin: Origin, line: socket.socket | None = None) -> None:
        """Queue a lookup of a customer's key rotations at the server. ``line`` is closed when it is done."""
        with self._changed:
            is_full = sum(len(lines) for _, lines in self._wanted.values()) >= _MAX_WAITING
            self._wanted.setdefault(origin.tid, (origin, []))[1].extend([line] if line and not is_full else [])
            self._changed.notify()
        if line and is_full:
            line.close()

    def _customer(self, tid: int) -> tuple[str, Customer]:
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
                origin, lines = self._wanted.pop(next(iter(self._wanted)))
            try:
                with suppress(WorkloadManagerError):  # the server is down or too old: the known key stays valid
                    history = self._manager.reservation_keys(reservation_id=origin.reservation_id)
                    pinned, customer = self._customer(origin.tid)
                    self._followed[origin.tid] = pinned, latest_key(customer, history)
            except Exception as error:  # noqa: BLE001 - whatever the server says, this thread goes on
                logger.warning("the keys of threebot %s cannot be read: %s", origin.tid, in_words(error))
            for line in lines:
                line.close()
            time.sleep(_LOOKUP_INTERVAL)
