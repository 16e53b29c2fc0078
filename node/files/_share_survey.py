"""Finds the parts of shares to which no app could write, so that ``setup`` and dry runs can tell in time."""

import os
import threading
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from ...common.mounts import list_mounts
from ...rules.validation._folders import ROOT_REFUSED
from ..system._mounts import clone_mounts
from ._file_systems import find_lack, find_write_obstacle, list_mountpoints_below, open_inside
from ._owners import try_to_map

_PATIENCE = 1.0  # seconds for which the agent waits for a survey


def survey_shares(shares: Collection[Path], first_id: int) -> dict[str, str]:
    """Return the cause for each unwritable share or disk in one, and an empty one for each writable disk in those.

    ``first_id`` is where the user ids of the node's owner begin.
    """
    causes = dict[str, str]()
    for share in shares:
        if any(other in share.parents for other in shares):
            continue
        for path in (share, *list_mountpoints_below(share)):
            with suppress(OSError, RuntimeError):  # such as a missing disk, which the start of a container reports
                cause = _find_cause(share, path, first_id)
                if cause or any(map(path.is_relative_to, causes)):
                    causes[str(path)] = cause
    return causes


def _find_cause(share: Path, path: Path, first_id: int) -> str:
    with open_inside(share, path) as opened:
        tree = clone_mounts(opened, is_recursive=False)
        try:
            return "" if try_to_map(tree, first_id, is_read_only=True) else find_write_obstacle(opened, first_id)
        except PermissionError:
            return ROOT_REFUSED
        finally:
            os.close(tree)


class ShareSurvey:
    """Scans the host folders that a node shares with containers for parts to which no app could write.

    It runs in a thread, as a NAS can hang.
    """

    def __init__(self, shares: Collection[Path], first_id: int) -> None:
        self.causes: dict[str, str] = {}
        self._shares = shares
        self._first_id = first_id
        self._surveyed: object = None  # the mounts and programs of that time
        self._announced: dict[str, str] = {}
        self._thread = threading.Thread()

    def refresh(self) -> bool:
        """Survey again, and return whether `causes` has changed since the last call."""
        if self._shares and not self._thread.is_alive():
            self._thread = threading.Thread(target=self._survey, name="shares", daemon=True)
            self._thread.start()
            self._thread.join(_PATIENCE)
        before = self._announced
        self._announced = self.causes
        return self._announced != before

    def _survey(self) -> None:
        """Leave sleeping disks alone, unless the answer can have changed."""
        mounts = [(number, mount) for number, mount in list_mounts().items() if self._concerns(mount.path)]
        present = (mounts, find_lack(self._first_id))
        if present != self._surveyed or ROOT_REFUSED in self.causes.values():
            self.causes = survey_shares(self._shares, self._first_id)
            self._surveyed = present

    def _concerns(self, mountpoint: Path) -> bool:
        return any(mountpoint.is_relative_to(share) or share.is_relative_to(mountpoint) for share in self._shares)
