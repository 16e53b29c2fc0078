"""Tells the apps of a node what the agent's journal says of their revisions."""

from collections.abc import Mapping

from ..client.agent._journal import JournalEntry
from ..client.agent._types import revision_of
from ..rules import WorkloadKind, options_in
from .backups._app import NodeApp
from .backups._manifest import GoodVersion
from .trust._verify import SignatureVerifier


def note_versions(app: NodeApp, entries: Mapping[str, JournalEntry], trust: SignatureVerifier) -> None:
    """Give an app the versions that its snapshots describe. ``entries`` are its own, by global id."""
    versions = {}
    for gwid, entry in entries.items():
        is_gone = entry.is_leaving and not entry.is_spared and gwid not in app.revision.services
        if is_gone or not entry.has_run or WorkloadKind(entry.workload["type"]) is WorkloadKind.network:
            continue
        content = entry.workload["content"]
        since = revision_of(content)
        is_behind = entry.is_spared or since != entry.asked
        text = None
        if is_behind and not options_in(content).backup:
            text = trust.find_version_text(gwid, since)
        versions[gwid] = GoodVersion(since, revision_of(content, "number"), text)
    app.versions = versions


def note_cancelled_restore(app: NodeApp, entries: Mapping[str, JournalEntry]) -> None:
    """End a restore whose revision the agent has cancelled, so that nothing waits for it."""
    backup = entries.get(app.revision.backup_id)
    restore = app.pending
    if restore and backup and backup.cancellation and restore.number <= backup.cancellation.revision:
        app.refuse(restore, backup.cancellation.reason)
