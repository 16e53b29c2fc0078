"""Finds the revisions of an app that bring back the services of an earlier one.

Nothing in a signed text marks a rollback, so this compares the texts.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from .... import drafts
from ....models.manager import Manager
from ....models.replies import Revision

_MAX_COMPARED = 20  # the latest revisions, beside the first; each costs a call
_NOT_SETTINGS = ("workload_id", "flist", "network_connection", "attempt", "pull", "stopped", "rerun", "has_run")
"""The fields and options of a container that a rollback does not copy as they were."""


class _ServiceVersion(NamedTuple):
    """The image and settings of an app's service in one revision, which the dashboard compares to find rollbacks."""

    settings: list[tuple[str, object]]
    image: str
    digest: str  # of the image that it ran; empty if that is not known


def find_rollbacks(manager: Manager, reservation_id: int, revisions: Sequence[Revision]) -> dict[int, int]:
    """Return, by the number of each rollback, the latest revision before it that ran with the same services."""
    latest = revisions[1:][-_MAX_COMPARED:]
    candidates = {revision.number for revision in latest if any(step.kind == "container" for step in revision.plan)}
    if not (candidates and revisions[2:]):
        return {}
    rollbacks = {}
    good = dict[int, Mapping[str, _ServiceVersion]]()
    before = dict[str, _ServiceVersion]()
    for revision in (revisions[0], *latest):
        services = _read_services(manager, reservation_id, revision)
        targets = [number for number, earlier in good.items() if _are_same(services, earlier)]
        if targets and revision.number in candidates and not _are_same(services, before):
            rollbacks[revision.number] = max(targets)
        if revision.since or revision.number == 1:
            before = services
        if revision.outcome == "ok":
            good[revision.number] = services
    return rollbacks


def _read_services(manager: Manager, reservation_id: int, revision: Revision) -> dict[str, _ServiceVersion]:
    """Return the services of a revision by name, as one that comes back has a new id."""
    (signed,) = manager.reservation_revisions(reservation_id=reservation_id, number=revision.number).revisions
    digests = dict(image.split("=", 1) for image in revision.images if revision.outcome == "ok")
    services = {}
    for number, (fields, options) in drafts.Version.read(manager, signed.json).services.items():
        settings = [(name, value) for name, value in (*fields.items(), *options.items()) if name not in _NOT_SETTINGS]
        services[options.get("name") or str(number)] = _ServiceVersion(
            settings, fields["flist"], digests.get(str(number), "")
        )
    return services


def _are_same(later: Mapping[str, _ServiceVersion], earlier: Mapping[str, _ServiceVersion]) -> bool:
    return later.keys() == earlier.keys() and all(_is_same(later[name], earlier[name]) for name in later)


def _is_same(later: _ServiceVersion, earlier: _ServiceVersion) -> bool:
    """Return whether two versions of a service are alike. A tag can move, so a rollback names the digest."""
    if later.settings != earlier.settings:
        return False
    digest = later.image.partition("@")[2] or later.digest
    if digest and earlier.digest:
        return digest == earlier.digest
    return later.image == earlier.image
