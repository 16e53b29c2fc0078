"""Finds packages, by their entry points and by path, and reads their manifests."""

from __future__ import annotations

import importlib.util
import keyword
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import StrEnum
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, Self, TypeAlias

from ..errors import Conflict, InputError, Problem, SchemaError, WorkloadManagerError, in_words
from ..schema import brief, shown
from ._toml_file import TomlFile

if TYPE_CHECKING:
    from packaging.requirements import Requirement

MANIFEST = "package.toml"
_GROUP = "threebot.packages"  # the entry points of installed packages
OWN = Path(__file__).resolve().parent.parent
"""The folder of this package itself."""

Setting: TypeAlias = str | int | float | bool
"""The value of one setting of an operator."""

_TABLES = ("source", "actor", "bcdbs", "models", "actors", "requires", "settings")
_BCDB = ("name", "namespace", "type", "instance")
_NAME = re.compile(r"[a-z][a-z0-9_]*")
_CALL = re.compile(r"[A-Za-z_]\w*(\.[A-Za-z_]\w*)*:[A-Za-z_]\w*")
_TAKEN = ("add", "list", "start", "stop")
"""Attributes of `threebot.package`, which a package cannot be named after."""
_NAME_RULE = "lower-case letters, digits and _, beginning with a letter"


class Manifest(NamedTuple):
    """The checked manifest of a package."""

    name: str  # the package's name, as in `package.<name>`
    threebot: str  # the 3Bot that the package belongs to
    version: str  # its version
    root: Path  # its folder
    description: str  # one line for people
    collections: tuple[str, ...]  # its own bcdb collections
    models: Path | None  # the folder of its models, or None
    actors: Path | None  # the folder of its actors; None if it has none, or names them one by one
    calls: Mapping[str, str]  # its actors by call name as ``module:Class``, if it names them one by one
    python: tuple[Requirement, ...]  # the Python distributions that it needs
    packages: tuple[Requirement, ...]  # the 3Bot packages that it needs, with their versions
    settings: Mapping[str, Setting]  # its settings with their defaults
    module: str = ""  # the import name of its folder, if it is installed


def read_manifest(root: Path) -> Manifest:
    """Read the manifest of the package in a folder. No path in it can lead out of the folder.

    Raises:
        SchemaError: every mistake of the file, each with file, line and path.
    """
    file = root / MANIFEST
    if not file.exists():
        message = f"there is no {MANIFEST}; a package is a folder with one"
        raise SchemaError.of([Problem(message, source=str(file), next_step="package new NAME")])
    try:
        return _ManifestFile.read(file, "manifest").manifest(root.resolve())
    except InputError as error:
        raise SchemaError.of(error.errors) from error


@cache
def own_manifest() -> Manifest:
    """Return the manifest of this package."""
    return read_manifest(OWN)._replace(module=__name__.partition(".")[0])


class _ManifestFile(TomlFile):
    """The file of a manifest. Each method returns a part of it, and records mistakes."""

    def manifest(self, root: Path) -> Manifest:
        is_own = root == OWN  # its requirements are installed, so they are not read
        self.check_keys(self.tables, _TABLES)
        self.table("actor", ("namespace",))  # original manifests have it; calls are found by their names here
        source = self.table("source", ("name", "threebot", "version", "description"))
        actors = self.table("actors", ("folder", "calls"))
        requires = {} if is_own else self.table("requires", ("python", "packages"))
        settings = self.table("settings")
        if "calls" in actors and "folder" in actors:
            self.refuse("give a folder or a table of calls, not both", "actors.calls")
        name_rule = f"{_NAME_RULE}; not a keyword of Python, add, list, start or stop"
        manifest = Manifest(
            name=self._source(source, "name", is_package_name, name_rule),
            threebot=self._source(source, "threebot", str.strip, "a text that is not empty"),
            version=self._source(source, "version", str if is_own else _is_version, 'a version, as "1.0.0"'),
            description=self.text(source, "description", "source"),
            root=root,
            collections=tuple(self._collections()),
            models=self._folder(root, "models", self.table("models", ("folder",))),
            actors=None if "calls" in actors else self._folder(root, "actors", actors),
            calls=self._calls(actors),
            python=tuple(self._requirements(requires, "python")),
            packages=tuple(self._requirements(requires, "packages")),
            settings=settings,
        )
        for key, value in settings.items():
            if not isinstance(value, str | int | float | bool):
                self.refuse("a setting is a text, a number, true or false", f"settings.{key}")
        SchemaError.raise_if_any(self.problems)
        return manifest

    def _source(self, source: Mapping[str, Any], key: str, fits: Callable[[str], object], rule: str) -> str:
        """Return a required text of ``[source]`` that has to follow a rule."""
        value = source.get(key)
        if isinstance(value, str) and fits(value):
            return value
        mistake = f"{shown(value)} is invalid" if key in source else f"{key} is missing"
        self.refuse(f"{mistake}: give {rule}", f"source.{key}")
        return ""

    def _collections(self) -> Iterator[str]:
        """Yield the names of the bcdb tables."""
        tables = self.tables.get("bcdbs", [])
        if not isinstance(tables, list) or not all(isinstance(table, dict) for table in tables):
            self.refuse("write each bcdb as a separate table: [[bcdbs]]", "bcdbs")
            return
        for position, table in enumerate(tables):
            path = f"bcdbs[{position}]"
            self.check_keys(table, _BCDB, path)
            name = self.text(table, "name", path) or self.text(table, "namespace", path)
            if not 1 <= len(name.encode()) <= 64:
                self.refuse("give the bcdb a name of 1 to 64 bytes", path)
            yield name

    def _folder(self, root: Path, path: str, table: Mapping[str, Any]) -> Path | None:
        """Return the folder that a table names, or the default one if it exists."""
        named = self.text(table, "folder", path)
        try:
            folder = (root / (named or path)).resolve()
            is_there = folder.is_dir()
        except (OSError, ValueError):  # the name is invalid
            folder, is_there = root, False
        if not folder.is_relative_to(root):
            message = f'"{brief(named or path)}" is outside the package; name a folder inside it'
            self.refuse(message, f"{path}.folder")
        elif named and not is_there:
            self.refuse(f'there is no folder "{brief(named)}" in the package', f"{path}.folder")
        return folder if is_there else None

    def _calls(self, actors: Mapping[str, Any]) -> dict[str, str]:
        calls = actors.get("calls", {})
        if not isinstance(calls, dict):
            self.refuse('this is a table of calls: name = "module:Class"', "actors.calls")
            return {}
        for name, target in calls.items():
            if not _NAME.fullmatch(name):
                self.refuse(f"a call's name is made of {_NAME_RULE}", f"actors.calls.{name}")
            if not isinstance(target, str) or not _CALL.fullmatch(target):
                self.refuse(f'{shown(target)} is not an actor: write "module:Class"', f"actors.calls.{name}")
        return calls

    def _requirements(self, requires: Mapping[str, Any], key: str) -> Iterator[Requirement]:
        wanted = requires.get(key, [])
        if not isinstance(wanted, list):
            self.refuse('this has to be a list of texts, as ["name >= 1.0"]', f"requires.{key}")
            return
        for position, text in enumerate(wanted):
            requirement = _requirement(text)
            is_plain = requirement and not (requirement.marker or requirement.extras or requirement.url)
            if requirement is None or (key == "packages" and not is_plain):
                message = f'{shown(text)} is not a requirement: write a name and versions, as "name >= 1.0"'
                self.refuse(message, f"requires.{key}[{position}]")
            else:
                yield requirement


def is_package_name(name: str) -> bool:
    """Return whether a package can have this name."""
    return bool(_NAME.fullmatch(name)) and not keyword.iskeyword(name) and name not in _TAKEN


def _is_version(text: str) -> bool:
    from packaging.version import Version  # here, because this package can start without it

    try:
        Version(text)
    except ValueError:  # not a version, or a number with more digits than Python can read
        return False
    return True


def _requirement(text: object) -> Requirement | None:
    from packaging.requirements import InvalidRequirement, Requirement  # as above

    try:
        return Requirement(text)  # type: ignore[arg-type]  # it raises `TypeError` if this is not a text
    except (InvalidRequirement, TypeError, RecursionError):  # the last if it has too many parentheses
        return None


class PackageStatus(StrEnum):
    """Whether a package runs: ``found`` before the start, then ``running`` or ``failed``."""

    FOUND = "found"
    RUNNING = "running"
    FAILED = "failed"


class Stage(StrEnum):
    """The stages of a package's start: ``manifest``, ``requirements``, ``models``, ``actors``, ``start``."""

    MANIFEST = "manifest"
    REQUIREMENTS = "requirements"
    MODELS = "models"
    ACTORS = "actors"
    START = "start"


class PackageRecord(NamedTuple):
    """A package that was found, and its status."""

    name: str  # the name of its folder if its manifest cannot be read, or its name is taken
    root: Path  # its folder
    status: PackageStatus
    stage: Stage  # the last stage that it reached; if it failed, the one at which it did
    reason: str = ""  # why it does not run, in one sentence
    errors: tuple[Problem, ...] = ()  # every mistake that was found, each with its place
    version: str = ""  # empty if its manifest cannot be read
    calls: tuple[str, ...] = ()  # the names of the actors that it adds

    def __repr__(self) -> str:
        return f"<package {self}>"

    def __str__(self) -> str:
        title = f"{self.name} {self.version}".strip()
        return f"{title}: {self.status}" + (f" ({self.stage}): {self.reason}" if self.reason else "")


class Records(dict[str, PackageRecord]):
    """The records by name. If two packages have the same name, the second is listed by its path."""

    @classmethod
    def of(cls, paths: Iterable[str | Path]) -> Self:
        """Return the records of this package, of the installed ones and of those in some folders, before a start."""
        records = cls()
        records.found(own_manifest())
        discover(paths, records)
        return records

    def __repr__(self) -> str:
        return f"<packages: {'; '.join(map(str, self.values()))}>"

    def keep(self, record: PackageRecord) -> None:
        """Add a record. It replaces an earlier one of the same package."""
        is_taken = record.name in self and self[record.name].root != record.root
        self[str(record.root) if is_taken else record.name] = record

    def found(self, manifest: Manifest) -> None:
        """Record that a package was found, unless another one has its name."""
        name, root = manifest.name, manifest.root
        if name in self and self[name].root != root:
            raise Conflict(f'the package in {self[name].root} already has the name "{name}"')
        self[name] = PackageRecord(name, root, PackageStatus.FOUND, Stage.MANIFEST, version=manifest.version)

    def runs(self, name: str, calls: Iterable[str]) -> None:
        """Record that a package runs."""
        self[name] = self[name]._replace(status=PackageStatus.RUNNING, stage=Stage.START, calls=tuple(calls))

    def fail(self, name: str, root: Path, stage: Stage, error: WorkloadManagerError, version: str = "") -> None:
        """Record that a package failed, with the error that stopped it."""
        self.keep(PackageRecord(name, root, PackageStatus.FAILED, stage, str(error), error.problems, version))


def discover(paths: Iterable[str | Path], records: Records) -> dict[str, Manifest]:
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
            place = root.absolute()
            records.fail(place.name, place, Stage.MANIFEST, error)
    return found


def folders_of(packages: object) -> tuple[str | Path, ...]:
    """Return a list of package folders as a tuple. Refuse anything else."""
    if isinstance(packages, Iterable) and not isinstance(packages, str):
        folders = tuple(packages)
        if all(isinstance(folder, str | Path) for folder in folders):
            return folders
    raise InputError(f"give a list of folders, each a text or a Path, not {shown(packages)}", path="packages")


def folder_at(path: str | Path) -> Path:
    """Return the absolute path of a folder; a leading ``~`` is the user's home. Refuse an invalid path."""
    try:
        return Path(path).expanduser().resolve()
    except (OSError, RuntimeError, ValueError) as error:
        raise InputError(f'"{brief(str(path))}" is not a valid path: {error}', path="path") from error


def _installed(records: Records) -> Iterator[tuple[Path, str]]:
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
            spec, problem = None, f'the entry point "{value}" cannot be imported: {in_words(error)}'
        if spec is not None and spec.submodule_search_locations:
            yield Path(spec.submodule_search_locations[0]), module
        else:
            records.fail(name, Path(value), Stage.MANIFEST, SchemaError(problem))
