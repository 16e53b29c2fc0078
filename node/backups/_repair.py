"""Repairs a repository that has lost or spoiled some of its files (``docs/backups.md``, "Damage").

restic uploads nothing that its index lists, so each later snapshot would lack the same data. `reindex` takes that off
the index. The next snapshot reads all files again, which also heals the earlier snapshots that share them. `survey`
then finds those that stay incomplete.
"""

import re
import time
from pathlib import Path

import msgspec

from ...common.words import DAY, count, date
from ...rules.reservation._backups import DAMAGED, REPAIRED
from ._app import NodeApp
from ._failures import ResticError
from ._repository import Id, check_part, update_list
from ._restic import Restic, Watch, read_messages

CHECK_FAILED = "the daily check has failed"

_KEEP_BROKEN = 7 * DAY  # the time for the customer to bring lost files back; restic prunes nothing meanwhile
_HEADING = re.compile(r"snapshot ([0-9a-f]{8})")
_LOSS = re.compile(r' +(file|dir) ".*": (removed missing content|replaced with empty directory|not readable)')


class _Findings(msgspec.Struct):
    """The parsed output of ``restic check``: the number of errors, and the broken pack files."""

    num_errors: int
    broken_packs: list[Id] | None = None


def reindex(app: NodeApp, restic: Restic, watch: Watch) -> None:
    """Make the index list only the data that can be read."""
    try:
        check_part(app, restic, watch)
    except ResticError as error:
        if not error.is_damage:
            raise
        for findings in read_messages(error.output, _Findings):
            for pack in findings.broken_packs or ():
                _salvage(restic, pack, watch)
        restic.run("repair", "index", "--quiet", watch=watch)
    app.record_history(restic.access.url, repair="snapshot")


def _salvage(restic: Restic, pack: str, watch: Watch) -> None:
    """Replace a file of the repository by its sound parts. restic leaves a copy of it in the container."""
    copy = Path(f"/proc/{restic.container.task.pid}/cwd/pack-{pack}")
    try:
        restic.run("repair", "packs", "--quiet", pack, watch=watch)
    finally:
        copy.unlink(missing_ok=True)


def survey(app: NodeApp, restic: Restic, watch: Watch) -> None:
    """Record which snapshots cannot be restored, and remove those that have been so for a week."""
    url = restic.access.url
    history = app.get_history(url)
    now = int(time.time())
    output = restic.run("repair", "snapshots", "--dry-run", watch=watch)
    broken = {short_id: history.broken.get(short_id, now) for short_id in _list_broken(output)}
    given_up = [short_id for short_id, since in broken.items() if now - since >= _KEEP_BROKEN]
    if given_up and not history.is_append_only:
        restic.run("forget", "--quiet", *given_up, watch=watch)
        update_list(app, restic, watch)
    outcome = f"{REPAIRED}, and has a whole new snapshot"
    if lost := [snapshot for snapshot in history.snapshots if snapshot.id.startswith(tuple(broken))]:
        deadline = date(min(broken.values()) + _KEEP_BROKEN)
        outcome += (
            f"; {count(len(lost), 'earlier snapshot')} cannot be restored, unless its files are back by {deadline}"
        )
    damage = f"{CHECK_FAILED}: {DAMAGED}; {outcome}; find out why its storage has lost data"
    app.record_history(url, finding="repaired")
    app.record_history(url, repair="", broken=broken, damage=damage, maintained=now, checks=history.checks + 1)


def _list_broken(output: bytes) -> set[str]:
    """Return the short ids of the snapshots in which ``restic repair snapshots`` has found a loss."""
    broken = set()
    short_id = ""
    for line in output.decode(errors="replace").split("\n"):
        if heading := _HEADING.match(line):
            short_id = heading[1]
        elif short_id and _LOSS.fullmatch(line):
            broken.add(short_id)
    return broken
