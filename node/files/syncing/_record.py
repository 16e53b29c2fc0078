"""What a volume remembers of a customer's files. It lies in the volume, so it is true after each restore and move."""

import msgspec

from ....rules.reservation._options import ConflictCause

ABSENT = ""
"""The digest of a file that the project does not have."""


class RecordedConflict(msgspec.Struct, frozen=True):
    """The stored record of a file in a volume that both the customer's deploy and the running app have changed."""

    path: str
    cause: ConflictCause
    service: str
    version: str  # of that service, when it met the file
    aside: str = ""  # where the other version is now
    base: str = ABSENT  # the digest of the project's file, from which the program had made that
    is_undone: bool = False  # whether an earlier file of the program has come back, and not the project's
    is_superseded: bool = False  # whether the project has had that file again since, so that no rollback takes this one
    is_silent: bool = False  # whether the project's version has all that was in this one

    @property
    def reported_cause(self) -> str:
        return "rollback" if self.is_undone else self.cause

    def is_made_of(self, path: str, digest: str) -> bool:
        """Return whether the version that was set aside is the program's edit of this file of the project."""
        return (self.path, self.cause, self.base) == (path, "edit", digest)


class MergeStep(msgspec.Struct, frozen=True):
    """One recorded step of merging the customer's files into a volume, which renames or deletes at one path."""

    path: str
    source: str  # takes its place; empty to remove it
    aside: str  # where the present file goes; empty if it has no data of its own
    base: str  # the digest of the project's earlier file


class VolumeRecord(msgspec.Struct, omit_defaults=True):
    """The record, stored in a volume, of which files from the customer's project were merged into the volume.

    The content of ``record.json``. Snapshots have it: do not rename its fields.
    """

    placed: dict[str, str] = {}  # the digest of the project's version of each file
    brought: dict[str, dict[str, str]] = {}  # the same by service, so that the restart of one undoes nothing
    removed: set[str] = set()  # the files that the project has lost, and that stay, as the program has changed them
    deleted: list[tuple[str, str]] = []  # the project's earlier files that the program had deleted, with their digests
    versions: list[str] = []  # those of all services that have been here; one that comes again is a rollback
    conflicts: list[RecordedConflict] = []
    steps: list[MergeStep] = []  # what is decided, and may not be done
    folders: dict[str, list[str]] = {}  # the project's empty ones by service, so that each is made only once
    modes: dict[str, dict[str, int]] = {}  # those of ``brought`` that are not 644, by service
    found: set[str] = set()  # the project's files that were here before it had them, so that they outlast a rollback
    uploads: dict[str, str] = {}  # the digest of the uploaded folder that each service has brought
    owners: dict[str, int] = {}  # the user to whom those files were given, likewise
    late: set[str] = set()  # the services that have run on this volume before they brought files
