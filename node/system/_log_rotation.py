"""Keeps the previous part of a container's log.

When a log is full, conmon renames an empty file over it. The node holds a second link to each log, so the full one
survives that, and becomes the previous part. inotify says when.
"""

import logging
import os
import struct
import threading
from contextlib import suppress
from pathlib import Path

from ._process import LIBC

logger = logging.getLogger(__name__)

_IN_MOVED_TO = 0x80
_EVENT = struct.Struct("iIII")  # the watch, a mask, a cookie, and the length of the name that follows
_LOCK = threading.Lock()


def previous_part(log: Path) -> Path:
    """Return the file with the lines before those of a log. It exists once the log has been full."""
    return log.with_name(f"{log.name}.previous")


def keep_previous_part(log: Path) -> None:
    """Hold on to a log. If conmon has replaced it since the last call, the full one becomes its previous part."""
    link = _link_of(log)
    with _LOCK, suppress(FileNotFoundError):  # the log was deleted
        if link.exists() and not link.samefile(log):
            link.replace(previous_part(log))
        if not link.exists():
            link.hardlink_to(log)


def remove_log(log: Path) -> None:
    """Delete a log with all its parts."""
    with _LOCK:
        for path in (_link_of(log), previous_part(log), log):
            path.unlink(missing_ok=True)


def _link_of(log: Path) -> Path:
    return log.with_name(f"{log.name}.link")


class RotationWatcher:
    """Watches container logs in a thread of its own, and keeps the previous part when conmon replaces one."""

    def __init__(self) -> None:
        self._inotify: int | None = None
        self._folders: dict[int, Path] = {}  # by their watch
        self._lock = threading.Lock()

    def watch(self, log: Path) -> None:
        """Watch a log, and the others in its folder."""
        with self._lock:
            if self._inotify is None:
                self._inotify = LIBC.inotify_init1(os.O_CLOEXEC)
                if self._inotify >= 0:
                    threading.Thread(target=self._run, args=(self._inotify,), name="logs", daemon=True).start()
            watch = LIBC.inotify_add_watch(self._inotify, os.fsencode(log.parent), _IN_MOVED_TO)
            self._folders[watch] = log.parent
        if watch < 0:
            logger.warning("inotify has no room for %s: a full log can lose its lines", log.parent)
        keep_previous_part(log)

    def _run(self, inotify: int) -> None:
        while events := os.read(inotify, 65_536):
            while events:
                watch, _, _, length = _EVENT.unpack_from(events)
                end = _EVENT.size + length
                name = os.fsdecode(events[_EVENT.size : end].rstrip(b"\0"))
                events = events[end:]
                if name and "." not in name and watch in self._folders:
                    with suppress(OSError):  # as on a full disk
                        keep_previous_part(self._folders[watch] / name)
