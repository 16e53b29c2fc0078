"""Recognises the files with keys that this program writes, to keep them out of builds and of copied folders."""

import re
from contextlib import suppress
from functools import cached_property
from pathlib import Path

from ...client.key_files import key_of
from ...errors import InputError, PermissionDenied
from ...models.manager import Manager
from ..compose import Project, Service

_SUFFIXES = (".conf", ".key", ".json")
MAX_KEY_BYTES = 16 * 1024
_MAX_EXPORT_BYTES = 2048
_KEY = re.compile(rb'^PrivateKey *= *[A-Za-z0-9+/]{43}=|"format": *"workloadmanager-key/', re.MULTILINE)


class KeyDetector:
    """Recognises private key files by their content, to keep them out of a project's image builds and uploads.

    A seed from ``key export --plain`` looks like any checksum or secret of an app. So it counts only if it belongs to a
    user or a node of the ``manager``, who learns nothing of the files.
    """

    def __init__(self, manager: Manager | None = None) -> None:
        self._manager = manager

    def is_key_file(self, path: Path) -> bool:
        """Return whether a file on this computer has a key."""
        max_bytes = MAX_KEY_BYTES if path.name.endswith(_SUFFIXES) else _MAX_EXPORT_BYTES
        with suppress(OSError):
            if path.is_file() and path.stat().st_size <= max_bytes:
                return self.is_key(path.name, path.read_bytes())
        return False

    def is_key(self, name: str, content: bytes) -> bool:
        """Return whether a file has the key of a user, of a node, or for WireGuard."""
        if name.endswith(_SUFFIXES) and _KEY.search(content):
            return True
        if len(content) > _MAX_EXPORT_BYTES:
            return False
        try:
            key = key_of(content, name)
        except InputError, RecursionError:
            return False
        is_bare_seed = b"{" not in content
        return not is_bare_seed or not self._holders.isdisjoint((key.public_key, key.node_id))

    @cached_property
    def _holders(self) -> set[str]:
        """The public keys of all users, and the ids of all nodes."""
        holders = set[str]()
        if self._manager is not None:
            with suppress(PermissionDenied):
                holders.update(user.pubkey for user in self._manager.phonebook.list())
                holders.update(node.node_id for node in self._manager.directory.list_nodes())
        return holders


def withhold_copied_keys(project: Project, detector: KeyDetector) -> None:
    """Take the keys out of the folders that a project copies, with a note. A file that is mounted by name stays."""
    for service in project.services.values():
        for path in sorted(service.files.keys() - service.copies.keys()):
            if detector.is_key(path, service.files[path].content):
                del service.files[path]
                note_withheld_key(project, service, path)


def note_withheld_key(project: Project, service: Service, path: str) -> None:
    message = f"{path} is not copied, as it has a private key; if the program reads it, mount that file"
    project.notes.append(service.part.get("volumes").problem(message))
