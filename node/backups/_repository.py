"""Opens, prunes and checks the repository of an app."""

import math
import time
from typing import Annotated

import msgspec

from ...rules import GOOD_TAG
from ...rules.reservation._backups import BEFORE_TAG
from ._app import NodeApp
from ._failures import NO_REPOSITORY, ResticError
from ._restic import Restic, Watch, read_message

Id = Annotated[str, msgspec.Meta(pattern=r"\A[0-9a-f]{64}\Z")]

DRAFT_TAG = "draft"
"""The tag of warm passes, and of final ones that are not yet known to be good."""

_DAYS_PER_WEEK = 7
_CHECKED_PARTS = 20


class _RepositoryConfig(msgspec.Struct):
    """The id of a restic repository, as ``restic cat config`` prints it."""

    id: Id


def open_repository(app: NodeApp, restic: Restic) -> None:
    """Open the repository, or fail within seconds. One that the app has never used is initialised if it is missing."""
    url = restic.access.url
    known = app.get_history(url).config_id
    try:
        output = restic.ask("cat", "config", "--no-lock", "--quiet")
    except ResticError as error:
        if error.status != NO_REPOSITORY:
            raise
        if known:
            raise RuntimeError("the repository is gone; bring it back, or name another one") from error
        output = restic.ask("init", "--json")
    found = read_message(output.replace(b"\n", b""), _RepositoryConfig).id
    if found != known:
        app.record_history(url, damage="", repair="", broken={})
        app.record_history(url, config_id=found, snapshots=(), last=0, settled=0, maintained=time.time())
        app.record(rest=None)


def ensure_repository(app: NodeApp, restic: Restic) -> None:
    """Open the repository, unless the app has done so before."""
    if not app.get_history(restic.access.url).config_id:
        open_repository(app, restic)


def update_list(app: NodeApp, restic: Restic, watch: Watch) -> None:
    """Take the snapshots off the list that the repository no longer has."""
    output = restic.run("snapshots", "--json", "--no-lock", "--tag", GOOD_TAG, watch=watch)
    present = {each.id for each in read_message(output, list[_RepositoryConfig])}
    listed = app.get_history(restic.access.url).snapshots
    app.record_history(restic.access.url, snapshots=tuple(each for each in listed if each.id in present))


def maintain(app: NodeApp, restic: Restic, keep_days: int, watch: Watch) -> None:
    """Remove drafts and old snapshots, and check the repository."""
    url = restic.access.url
    if not app.get_history(url).is_append_only:
        restic.run("forget", "--quiet", "--tag", DRAFT_TAG, "--unsafe-allow-remove-all", watch=watch)
        ways_back = {snapshot.before for snapshot in app.state.ways_back.values()}
        if 0 not in ways_back:  # restic can keep a snapshot by its tag, but not by its id
            policy = (*_build_policy(keep_days), *(f"--keep-tag={BEFORE_TAG}{before}" for before in ways_back))
            restic.run("forget", "--quiet", "--tag", GOOD_TAG, "--group-by", "host", *policy, watch=watch)
        update_list(app, restic, watch)
        restic.run("prune", "--quiet", watch=watch)
    check_part(app, restic, watch)
    app.record_history(url, damage="", broken={}, maintained=time.time(), checks=app.get_history(url).checks + 1)


def check_part(app: NodeApp, restic: Restic, watch: Watch) -> None:
    """Check that no file is missing, and read a part of the data: the same one, until it passes or is repaired."""
    part = app.get_history(restic.access.url).checks % _CHECKED_PARTS + 1
    argv = ("check", "--json", f"--read-data-subset={part}/{_CHECKED_PARTS}")
    try:
        restic.run(*argv, watch=watch)
    except ResticError as error:
        if not error.is_damage or "operation successful after" not in error.errors:
            raise
        restic.run(*argv, watch=watch)  # restic 0.18.0 takes a download that it had to repeat for damage


def _build_policy(keep_days: int) -> tuple[object, ...]:
    """Return the arguments of ``restic forget`` that leave a snapshot of at least this age.

    restic keeps the last snapshot of each day or week. The present one may have just begun, and the oldest counts only
    with its end, so it takes two more.
    """
    recent = ("--keep-within", "2d")
    if keep_days <= _DAYS_PER_WEEK:
        return *recent, "--keep-daily", keep_days + 2
    weeks = math.ceil(keep_days / _DAYS_PER_WEEK)
    return *recent, "--keep-daily", _DAYS_PER_WEEK, "--keep-weekly", weeks + 2
