"""Removes the sessions that ``podman exec`` leaves behind, for health checks, backups and customers alike.

podman keeps a session, with its files in the space for images, if it is killed meanwhile. Version 4.3 also
keeps one whose program cannot start. No caller can clean up after itself, as podman does not tell it the session's id.
A command that outlives its container leaves that one's lock file instead (`_podman_locks`).
"""

import logging
import threading
from collections.abc import Collection

from ..errors import in_words
from ._podman_locks import remove_unused_locks
from .system._podman import list_commands
from .system._podman_storage import ExecSession, Storage

logger = logging.getLogger(__name__)

_PAUSE = 0.02  # seconds between two removals, in which others get the locks


class SessionSweeper:
    """Removes the abandoned exec sessions of podman.

    A session is abandoned once each ``podman exec`` that ran in its container at its first sight has ended.
    """

    def __init__(self, storage: Storage) -> None:
        self._storage = storage
        self._possible_owners: dict[ExecSession, set[int]] = {}
        self._suspects: set[str] | None = None  # the containers that had sessions at the last look; at first, all

    def run(self, closed: threading.Event, interval: float) -> None:
        """Remove abandoned sessions and locks until ``closed`` is set."""
        while not closed.wait(interval):
            self._remove_locks()
            try:
                for session in self._find_abandoned():
                    if closed.wait(_PAUSE):
                        return
                    self._remove(session)
            except (OSError, RuntimeError, ValueError) as error:
                logger.warning("the sessions of podman could not be listed: %s", in_words(error))

    def _remove_locks(self) -> None:
        try:
            remove_unused_locks(self._storage)
        except (OSError, RuntimeError, ValueError) as error:  # podman is busy, or a container has just gone
            logger.debug("the locks of podman stay: %s", error)

    def _find_abandoned(self) -> list[ExecSession]:
        sessions = self._storage.list_exec_sessions(self._suspects)
        self._suspects = {session.container_id for session in sessions}
        clients = list_commands("exec") if sessions else {}  # after the sessions, so that no owner is missed
        earlier = self._possible_owners
        self._possible_owners = {}
        for session in sessions:
            present = {pid for pid, words in clients.items() if _names_container(words, session)}
            self._possible_owners[session] = earlier.get(session, present) & present
        return [session for session, owners in self._possible_owners.items() if not owners]

    def _remove(self, session: ExecSession) -> None:
        try:
            self._storage.remove_exec_session(session)
        except (OSError, RuntimeError) as error:  # its program still runs, or its container has just gone
            logger.debug("a session of %s stays: %s", session.container_name, error)


def _names_container(words: Collection[str], session: ExecSession) -> bool:
    """Return whether a command line has a session's container. The farmer can name it by the start of its id."""
    return session.container_name in words or any(map(session.container_id.startswith, filter(None, words)))
