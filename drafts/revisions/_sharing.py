"""The guards of the folders that an app mounts from its customer's own server (``docs/shared-folders.md``)."""

import posixpath
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from shlex import quote

from ...errors import Conflict, Hint, InputError, Message, PermissionDenied, as_warning, printable
from ...models.manager import Manager
from ...models.node_lookup import look_up_node
from ...models.replies import FoundNode
from ...rules.hosting._data_layout import is_within
from ...rules.hosting._signed_text import SharedFolders
from ...rules.validation._folders import describe_danger, describe_unwritable
from ..inputs._share_syntax import SHARE, is_shared
from ._base import RevisionBase, Version
from ._entries import ContainerEntry


def write_share_flags(sharing: SharedFolders) -> str:
    """Return the flags that give a moved or restored app all the folders that it lacks."""
    missing = sharing.list_missing()
    shares = [share for share in sharing.share if any(is_within(folder, share) for folder in missing)]
    shares += [folder for folder in missing if not is_shared(folder, shares)]
    return " ".join(f"{SHARE} {quote(printable(share))}" for share in shares)


def make_refusal(present: RevisionBase, command: str) -> Conflict:
    """Return the refusal of a command for an app that lacks folders."""
    sharing = present.current.sharing
    lacking = f"{present.label} lacks {printable(', '.join(sharing.list_missing()))} of its old server"
    advice = f"bring the files to its new one, and give {SHARE}; to do without them, give {SHARE} none"
    return Conflict(f"{lacking}; {advice}", next_step=f"{command} {write_share_flags(sharing)}")


def refuse_start_without_folders(present: RevisionBase, new: Version) -> None:
    """Raise `Conflict` if a revision starts a service while its app lacks folders. It could take that for a loss."""
    running = present.current.services.keys() - present.current.stopped
    if new.sharing.missing_folders and new.services.keys() - new.stopped - running:
        raise make_refusal(present, f"start {present.label.selection}")


def describe_sharing(old: Version, new: Version) -> Iterator[str]:
    """Yield what a revision changes about the shared folders, beside the mounts that its plan lists."""
    if new.sharing.share != old.sharing.share:
        yield f"From now on, it shares {printable(', '.join(new.sharing.share)) or 'nothing'} of its server."
    if not new.sharing.missing_folders:
        mounted = {name: service.options.get("folders", {}) for name, service in index_services(new).items()}
        for name, folders in old.sharing.missing_folders.items():
            for target, folder in folders.items():
                if name in mounted and target not in mounted[name]:
                    yield as_warning(f"{name} does without {folder}, which it had at {target}.")


def index_services(version: Version) -> dict[str, ContainerEntry]:
    """Return the services of a version by their keys in `SharedFolders.missing_folders`."""
    return {service.name or str(service.id): service for service in version.services.values()}


def check_folders(manager: Manager, tid: int, new: Version, old: Version | None = None) -> list[str]:
    """Refuse a new mount that its node does not share, or cannot write to. Return a warning for each other such mount.

    Those are the mounts that a service has already, and those of a service that a revision leaves stopped.
    """
    warnings = []
    for service in new.services.values():
        before = old.services.get(service.id) if old else None
        known = _list_mounts(before) if before else []
        known += [(folder, False) for folder, _ in known]
        is_stopped = old is not None and service.id in new.stopped
        mounts = [mount for mount in _list_mounts(service) if not (is_stopped and mount in known)]
        node = _find_node(manager, service.fields["node_id"]) if mounts else None
        shares = node.shares if node and node.owner_id == tid else None
        for folder, is_writable in mounts:
            is_known = (folder, is_writable) in known
            problem = _explain_unshared(folder, shares)
            if node and is_writable:
                problem = problem or _explain_unwritable(folder, node.unwritable)
            if problem:
                if not (is_stopped or is_known):
                    raise InputError(problem, path=SHARE)
                warnings.append(as_warning(t"{service.name or service.id} cannot start, as {problem}."))
    return list(dict.fromkeys(warnings))


def _list_mounts(service: ContainerEntry) -> list[tuple[str, bool]]:
    """Return the shared folders of a service, each with whether it is writable."""
    read_only = set(map(posixpath.normpath, service.options.get("read_only", ())))
    folders = service.options.get("folders", {}).items()
    return [(posixpath.normpath(folder), posixpath.normpath(target) not in read_only) for target, folder in folders]


def _find_node(manager: Manager, node_id: str) -> FoundNode | None:
    with suppress(PermissionDenied):  # a customer who is not logged in
        return look_up_node(manager, node_id)
    return None


def _explain_unwritable(folder: str, causes: Mapping[str, str]) -> str:
    """Return why a node cannot write to the file system of a folder, or to one below it; empty if it can."""
    own = max((path for path in causes if is_within(folder, path)), default="")
    for path, cause in causes.items():
        if cause and (path == own or is_within(path, folder)):
            return printable(describe_unwritable(path, cause))
    return ""


def _explain_unshared(folder: str, shares: Sequence[str] | None) -> str:
    """Return why a node would not mount a folder; empty if it would, or may."""
    if danger := describe_danger(folder):
        return printable(f"no server shares {folder}, which {danger}; move the files to a folder of data")
    if shares is None or is_shared(folder, shares):
        return ""
    others = f", only {', '.join(shares)}" if shares else ""
    way = f"setup or node join, with {SHARE}"
    there = Hint(f"there, give that to {way}", f"in a terminal there, give that to workloadmanager {way}")
    return Message(f"its server does not share {folder}{others}", t"{there}")
