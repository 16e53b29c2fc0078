"""Describes an app as it runs, for its snapshots. After a failed or unfinished deploy, that takes several texts."""

from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ...rules import SnapshotManifest, WorkloadOptions, parse_gwid
from ...rules.reservation._backups import EarlierRevisionText
from ..trust._store import SignedText


class GoodVersion(NamedTuple):
    """The version of a container or volume that runs now, or that a rollback would restore, as backups record it."""

    since: int
    revision: int  # the one that brought it
    earlier_text: SignedText | None = (
        None  # for a service that the current revision has in another version, or not at all
    )


def add_versions(
    manifest: SnapshotManifest, services: Mapping[str, WorkloadOptions], versions: Mapping[str, GoodVersion]
) -> SnapshotManifest:
    """Return a manifest that says how the ``versions`` on the node differ from the ``services`` in its text."""
    earlier = _list_earlier_texts(versions)
    manifest = replace(manifest, earlier=earlier)
    has_run = bool(earlier or services.keys() & versions.keys())
    if has_run and manifest.revision > 1:
        unstarted = [parse_gwid(gwid).workload_id for gwid in services if gwid not in versions]
        manifest = replace(manifest, unstarted=tuple(unstarted))
    if all(service.stopped for service in services.values()):  # a move waits for a snapshot with this revision
        return manifest
    return replace(manifest, running_revision=_find_running_revision(earlier, versions.values()))


def _list_earlier_texts(versions: Mapping[str, GoodVersion]) -> tuple[EarlierRevisionText, ...]:
    workload_ids = defaultdict[SignedText, list[int]](list)
    for gwid, version in versions.items():
        if version.earlier_text:
            workload_ids[version.earlier_text].append(parse_gwid(gwid).workload_id)
    return tuple(
        EarlierRevisionText(text.number, text.json, text.signature, tuple(ids)) for text, ids in workload_ids.items()
    )


def _find_running_revision(earlier: Collection[EarlierRevisionText], versions: Collection[GoodVersion]) -> int:
    """Return the earlier revision that has all these versions; 0 if none has."""
    oldest = min((text.revision for text in earlier), default=0)
    return oldest if all(version.revision <= oldest for version in versions) else 0
