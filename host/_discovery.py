"""Finds packages, by entry point and by path, and records the status of each."""

import importlib.util
from collections.abc import Iterable, Iterator
from enum import StrEnum
from pathlib import Path
from typing import NamedTuple, Self

from ..errors import Conflict, Problem, SchemaError, WorkloadManagerError, in_words
from ._manifest import OWN, Manifest, folder_at, own_manifest, read_manifest

_GROUP = "threebot.packages"  # the entry points of installed packages


class PackageStatus(StrEnum):
    """Whether a 3Bot package runs: ``found`` before its start, then ``running`` or ``failed``."""

    FOUND = "found"
    RUNNING = "running"
    FAILED = "failed"


class Stage(StrEnum):
    """A step in a 3Bot package's start: ``manifest``, ``requirements``, ``models``, ``actors`` or ``start``."""

    MANIFEST = "manifest"
    REQUIREMENTS = "requirements"
    MODELS = "models"
    ACTORS = "actors"
    START = "start"


class PackageRecord(NamedTuple):
    """The loader's record of a 3Bot package that it found: whether the package runs, and if not, why."""

    name: str  # the name of its folder if its manifest cannot be read, or its name is taken
    root: Path  # its folder
    status: PackageStatus
    stage: Stage  # the last stage that it reached; if it failed, the one at which it did
    reason: str = ""  # why it does not run, in one sentence
    errors: tuple[Problem, ...] = ()  # every validation error, each with its file and line
    version: str = ""  # empty if its manifest cannot be read
    calls: tuple[str, ...] = ()  # the names of the actors that it adds

    def __repr__(self) -> str:
        return f"<package {self}>"

    def __str__(self) -> str:
        title = f"{self.name} {self.version}".strip()
        return f"{title}: {self.status}" + (f" ({self.stage}): {self.reason}" if self.reason else "")


class PackageRecords(dict[str, PackageRecord]):
    """A dictionary of the 3Bot packages that the loader has found, each with its status.

    If two packages have the same name, the second is listed by its path.
    """

    @classmethod
    def of(cls, paths: Iterable[str | Path]) -> Self:
        """Return the records of this package, of the installed ones and of those in some folders, before a start."""
        records = cls()
        records.found(own_manifest())
        discover(paths, records)
        return records

    def __repr__(self) -> str:
        return f"<packages: {'; '.join(map(str, self.values()))}>"

    def describe_failures(self, *, has_reasons: bool = True) -> str:
        """Return a clause for each package that has failed, to follow the message that a call is unknown.

        Reasons can have paths and data, so they are not for clients.
        """
        clauses = []
        for record in list(self.values()):
            if record.status is PackageStatus.FAILED:
                reason = record.reason if has_reasons else "the log of the server says why"
                clauses.append(f"; the package {record.name} has failed to start: {reason}")
        return "".join(clauses)

    def keep(self, record: PackageRecord) -> None:
        """Add a record. It replaces an earlier one of the same package."""
        is_taken = record.name in self and self[record.name].root != record.root
        self[str(record.root) if is_taken else record.name] = record

    def found(self, manifest: Manifest) -> None:
        """Record that a package was found, unless another one has its name."""
        name = manifest.name
        root = manifest.root
        if name in self and self[name].root != root:
            raise Conflict(f'the package in {self[name].root} already has the name "{name}"')
        self[name] = PackageRecord(name, root, PackageStatus.FOUND, Stage.MANIFEST, version=manifest.version)

    def runs(self, name: str, calls: Iterable[str]) -> None:
        """Record that a package runs."""
        self[name] = self[name]._replace(status=PackageStatus.RUNNING, stage=Stage.START, calls=tuple(calls))

    def fail(self, name: str, root: Path, stage: Stage, error: WorkloadManagerError, version: str = "") -> None:
        """Record that a package failed, with the error that stopped it."""
        self.keep(PackageRecord(name, root, PackageStatus.FAILED, stage, str(error), error.problems, version))


def discover(paths: Iterable[str | Path], records: PackageRecords) -> dict[str, Manifest]:
    """Return the manifests of the other packages by name: the installed ones, sorted, then those in some folders.

    Each package gets a record, even if its manifest cannot be read. No package is imported.
    """
    found: dict[str, Manifest] = {}
    for root, module in [*_installed(records), *((Path(path), "") for path in paths)]:
        try:
            manifest = read_manifest(folder_at(root))._replace(module=module)
            if manifest.root != OWN:
                records.found(manifest)
                found.setdefault(manifest.name, manifest)
        except WorkloadManagerError as error:
            folder = root.absolute()
            records.fail(folder.name, folder, Stage.MANIFEST, error)
    return found


def _installed(records: PackageRecords) -> Iterator[tuple[Path, str]]:
    """Yield the folder and the import name of each installed package, without importing it."""
    from importlib.metadata import entry_points  # here, because it is slow to import and only a start needs it

    for name, value in sorted({(each.name, each.value) for each in entry_points(group=_GROUP)}):
        problem = f'the entry point "{value}" is not an importable folder; reinstall the package'
        module = value.partition(":")[0].strip()
        try:
            spec = importlib.util.find_spec(module)
        except KeyboardInterrupt:
            raise
        except BaseException as error:  # noqa: BLE001 - a dotted name imports its parents, which can raise anything
            spec = None
            problem = f'the entry point "{value}" cannot be imported: {in_words(error)}'
        if spec is not None and spec.submodule_search_locations:
            yield Path(spec.submodule_search_locations[0]), module
        else:
            records.fail(name, Path(value), Stage.MANIFEST, SchemaError(problem))
