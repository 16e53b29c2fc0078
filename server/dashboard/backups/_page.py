"""The page that lists the backups of an app, restores one in place, and turns them off."""

from collections.abc import Sequence

from starlette.datastructures import QueryParams

from .... import apps, rules
from ....client.status._updates import find_way_back
from ....common.words import format_bytes
from ....engine import sees_secrets
from ....errors import Conflict, InputError, PermissionDenied, WorkloadManagerError
from ....rules import BackupStatus, NextAction, ReservationState, Snapshot
from ....rules.reservation._backups import find_last_sound
from ....rules.reservation._suspensions import is_wholly_suspended
from ..change._page import about, changeable, make_planner, may_change
from ..change._review import own_review
from ..page._hints import sentence_of
from ..page._namesakes import find_namesakes
from ..page._site import PageData, PageRequest

_OBSTACLES: dict[apps.RestoreObstacle, str] = {
    "ended": "This app has ended.",
    "lost": "Its node was marked as lost.",
    "offline": "Its node does not answer.",
    "suspended": "This app is suspended, so it cannot be restored where it is.",
    "expired": "This app has expired. Extend it to restore it where it is.",
    "no password": "Its node no longer has the password of these backups.",
}


def backups_page(page: PageRequest) -> PageData:
    """Return the data of the page, or of the review that one of its buttons leads to."""
    case = page.case
    if not sees_secrets(page.caller, case):
        raise PermissionDenied("only the parties of an app see its backups")
    backup = rules.build_backup_status(case, page.deadline_time)
    given = page.form or QueryParams()
    problem = ""
    try:
        if given.get("do") == "review":
            return _review_restore(page, given)
        if given.get("do") == "off":
            return _review_turning_off(page)
    except (Conflict, InputError) as error:
        problem = describe_refusal(error)
    obstacle = _explain_no_restore(make_planner(page))
    is_own = may_change(page)
    has_expired = case.has_expired and not is_wholly_suspended(case)
    return {
        **about(page),
        "backup": backup,
        "last_backup": rules.describe_last_backup(backup, page.now),
        "settings": _get_settings(case) if case.state <= NextAction.deploy else None,
        "snapshots": _list_snapshots(backup.snapshots),
        "chosen": given.get("snapshot") or _find_default(case, backup),
        "data_only": bool(given.get("data-only")),
        "discard_present": bool(given.get("discard-present")),
        "earlier": _describe_earlier(page, case, backup) if is_own else None,
        "problem": problem,
        "may_change": is_own and case.state is NextAction.deploy and not (has_expired or backup.preloading),
        "may_restore": is_own and bool(backup.snapshots) and not obstacle,
        "obstacle": obstacle,
        "elsewhere": _build_command(page, case, obstacle) if is_own and backup.snapshots and obstacle else None,
    }


def describe_refusal(error: WorkloadManagerError) -> str:
    """Return all problems of an error as sentences."""
    return " ".join(sentence_of(problem) for problem in error.problems)


def _find_default(case: ReservationState, backup: BackupStatus) -> str:
    """Return the id of the snapshot that a bare ``restore`` takes."""
    sound = find_last_sound(backup.snapshots)
    return find_way_back(rules.statuses_of(case), case.reservation.results) or (sound.id if sound else "")


def _get_settings(case: ReservationState) -> rules.BackupOptions | None:
    return case.backup_options.backup if case.backup_options else None


def _list_snapshots(snapshots: Sequence[Snapshot]) -> list[tuple[Snapshot, str]]:
    """Return the snapshots, the newest first, each with its size in words."""
    return [(snapshot, format_bytes(snapshot.size)) for snapshot in reversed(snapshots)]


def _explain_no_restore(planner: apps.Planner) -> str:
    """Return why the listed snapshots cannot be restored in place; empty if they can."""
    obstacle = planner.find_restore_obstacle()
    return _OBSTACLES[obstacle] if obstacle else ""


def _build_command(page: PageRequest, case: ReservationState, obstacle: str) -> PageData:
    """Return the command that restores an app as a new one. It has the id if the name can mean another app."""
    reservation = case.reservation
    name = "" if find_namesakes(page, case) else case.terms.name
    where = "--node NODE"
    if obstacle == _OBSTACLES["no password"]:  # --node would stop an app that works
        where = "--name copy"
    return page.command(f"restore {name or reservation.id} {where}", reservation.customer_tid)


def _describe_earlier(page: PageRequest, case: ReservationState, backup: BackupStatus) -> PageData | None:
    """Return the command that lists the snapshots in an app's other repositories, which need the customer's key."""
    if not (backup.earlier or case.terms.replaces):
        return None
    return page.command(f"backup list {case.reservation.id}", case.reservation.customer_tid)


def _review_restore(page: PageRequest, given: QueryParams) -> PageData:
    planner = changeable(page)
    if obstacle := _explain_no_restore(planner):
        raise Conflict(obstacle.removesuffix("."))
    typed = {name: given.get(name, "") for name in ("snapshot", "data-only", "discard-present")}
    plan = planner.plan_restore(
        typed["snapshot"], data_only=bool(typed["data-only"]), discard_present=bool(typed["discard-present"])
    )
    if not plan.text:
        raise Conflict("the revision that waits for signatures restores this backup already")
    return own_review(page, plan, "Restore", [*typed.items()], remarks=plan.change.remarks)


def _review_turning_off(page: PageRequest) -> PageData:
    plan = changeable(page).plan_backups(None)
    if not plan.text:
        raise Conflict("its backups are off already, or will be with the revision that waits for signatures")
    return own_review(page, plan, "Turn off the backups of", [])
