"""Loads packages: checks the manifest, registers the models, imports the actors and starts them."""

import importlib
import importlib.util
import itertools
import logging
import re
import sys
import traceback
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from graphlib import CycleError, TopologicalSorter
from importlib.machinery import ModuleSpec, SourceFileLoader
from pathlib import Path
from typing import NamedTuple

from ..engine import CallActor, call_of
from ..errors import Conflict, Problem, SchemaError, WorkloadManagerError, in_words
from ..schema import Registry
from ._actor_classes import ActorClass, import_actors
from ._collections import is_host_collection
from ._discovery import PackageRecords, PackageStatus, Stage, discover
from ._manifest import Manifest, own_manifest

logger = logging.getLogger(__name__)

_IMPORT_PREFIX = "threebot_package_"
"""The prefix of the import names of packages that the program cannot import. Each start uses new names."""
_numbers = itertools.count(1)


class LoadedPackage(NamedTuple):
    """A 3Bot package whose manifest is checked, whose models are registered and whose actor classes are imported."""

    manifest: Manifest
    actors: Mapping[str, ActorClass]  # by the name of their call
    model_urls: tuple[str, ...] = ()

    @property
    def names(self) -> dict[str, str]:
        """The names and aliases of its calls, mapped to the name."""
        found: dict[str, str] = {}
        for name, actor_class in self.actors.items():
            aliases = call_of(actor_class).aliases if issubclass(actor_class, CallActor) else ()
            found |= dict.fromkeys((name, *aliases), name)
        return found


class Loader:
    """Loads 3Bot packages with their models and actors, one after another, and records the status of each."""

    def __init__(self, registry: Registry, left_out: Collection[str], attributes: Collection[str]) -> None:
        """Load this package, without some of its calls. No call can have the name of one of the ``attributes``."""
        own = own_manifest()
        self.registry = registry
        self.records = PackageRecords()
        self.packages: list[LoadedPackage] = []  # each after those that it needs; this package is the first
        self._attributes = attributes  # of the handle
        self._own_modules: set[str] = set()  # those that only this has imported; the next start loads their code anew
        self._owners: dict[str, str] = {}  # the packages of the models, by url
        self.records.found(own)
        self.own_model_urls = self._add_models(own)
        self._add(
            LoadedPackage(own, {name: actor for name, actor in import_actors(own).items() if name not in left_out})
        )

    def load(self, paths: Iterable[str | Path], start: Callable[[LoadedPackage], None]) -> None:
        """Load the installed packages and those in some folders, and start each with a function.

        A package that fails raises nothing; its record and the log say why.
        """
        for manifest in self._in_order(discover(paths, self.records)):
            self._load(manifest, start)
        for record in self.records.values():
            if record.status is PackageStatus.FAILED:
                logger.error("the package %s", record)

    def unload(self) -> None:
        """Remove the modules of the packages that are neither installed, nor imported by the program itself."""
        for loaded in self.packages:
            self._remove_modules(loaded.manifest)

    def _remove_modules(self, manifest: Manifest) -> None:
        """Do so for one package. Running code keeps its references."""
        if manifest.module in self._own_modules:
            for name in [name for name in list(sys.modules) if f"{name}.".startswith(f"{manifest.module}.")]:
                del sys.modules[name]

    def _in_order(self, manifests: dict[str, Manifest]) -> list[Manifest]:
        """Sort manifests so that each comes after those that it needs. Packages in a circular dependency fail."""
        while True:
            needs = {name: [need.name for need in each.packages] for name, each in manifests.items()}
            try:
                return [manifests[name] for name in TopologicalSorter(needs).static_order() if name in manifests]
            except CycleError as cycle:
                names = cycle.args[1][::-1]
                error = SchemaError(f"circular dependency: {' needs '.join(names)}")
                for manifest in [manifests.pop(name) for name in names[1:]]:
                    self.records.fail(manifest.name, manifest.root, Stage.REQUIREMENTS, error, manifest.version)

    def _load(self, manifest: Manifest, start: Callable[[LoadedPackage], None]) -> None:
        """Load a package, or record the stage at which it failed."""
        if not manifest.module:
            module = _find_import_name(manifest.root) or f"{_IMPORT_PREFIX}{manifest.name}_{next(_numbers)}"
            manifest = manifest._replace(module=module)
            if module not in sys.modules:
                self._own_modules.add(module)
        stage = Stage.MANIFEST
        try:
            with self.registry.all_or_nothing():
                self._check_collections(manifest)
                stage = Stage.REQUIREMENTS
                SchemaError.raise_if_any([*self._missing_packages(manifest), *_missing_distributions(manifest)])
                stage = Stage.MODELS
                model_urls = self._add_models(manifest)
                stage = Stage.ACTORS
                _import_package(manifest)
                loaded = LoadedPackage(manifest, import_actors(manifest), model_urls)
                self._check_names(loaded)
                stage = Stage.START
                start(loaded)
        except BaseException as error:
            self._remove_modules(manifest)
            if isinstance(error, KeyboardInterrupt):
                raise
            self.records.fail(manifest.name, manifest.root, stage, _error_of(error, manifest.root), manifest.version)
        else:
            self._add(loaded)

    def _add(self, loaded: LoadedPackage) -> None:
        self.packages.append(loaded)
        self.records.runs(loaded.manifest.name, loaded.actors)

    def _add_models(self, manifest: Manifest) -> tuple[str, ...]:
        """Register the models of a package, and return their urls. Refuse a url that has another schema already."""
        folder = manifest.models
        if folder is None:
            return ()
        problems = []
        for schema in Registry().add_folder(folder) if self.packages else ():
            known = self.registry.get(schema.url) if schema.url in self.registry else schema
            if known.md5 != schema.md5:
                owner = f" of the package {self._owners[schema.url]}" if schema.url in self._owners else ""
                message = f"{schema.url} is already the url of another schema, in {known.source}{owner}; choose another"
                problems.append(Problem(message, source=schema.source, line=schema.line))
        SchemaError.raise_if_any(problems)
        models = self.registry.add_folder(folder, all_ids=bool(self.packages))  # other packages can store each
        self.registry.resolve()
        self._owners.update({schema.url: manifest.name for schema in models})
        return tuple(schema.url for schema in models)

    def _check_collections(self, manifest: Manifest) -> None:
        """Refuse a bcdb collection that belongs to the host or to another package."""
        others = {name: loaded.manifest.name for loaded in self.packages for name in loaded.manifest.collections}
        for position, name in enumerate(manifest.collections):
            owner = "the host" if is_host_collection(name) else others.get(name)
            if owner:
                raise Conflict(f'the bcdb "{name}" belongs to {owner}', path=f"bcdbs[{position}].name")

    def _check_names(self, loaded: LoadedPackage) -> None:
        """Refuse a call whose name is taken by another package or by an attribute of the handle."""
        taken = {name: other.manifest.name for other in self.packages for name in other.names}
        for name in loaded.names:
            if name in taken:
                raise Conflict(f'the package {taken[name]} already has a call "{name}"', path=f"actors.{name}")
            if name in self._attributes:
                message = f'rename the call "{name}": the handle already has an attribute of this name'
                raise Conflict(message, path=f"actors.{name}")

    def _missing_packages(self, manifest: Manifest) -> Iterator[Problem]:
        for position, need in enumerate(manifest.packages):
            record = self.records.get(need.name)
            if record is None:
                why = "which was not found; add it by path"
            elif record.reason:
                why = f"which does not run: {record.reason}"
            else:
                why = "" if need.specifier.contains(record.version, prereleases=True) else f"and {record.version} runs"
            if why:
                yield Problem(f"it needs the package {need}, {why}", f"requires.packages[{position}]")


def _missing_distributions(manifest: Manifest) -> Iterator[Problem]:
    for position, need in enumerate(manifest.python):
        from importlib.metadata import PackageNotFoundError, version  # slow to import

        try:
            if need.marker is not None and not need.marker.evaluate():
                continue
            found = version(need.name)
            why = "" if need.specifier.contains(found, prereleases=True) else f"and {found} is installed"
        except ValueError:  # `packaging` cannot evaluate the marker
            why = "whose condition is invalid"
        except PackageNotFoundError:
            why = f'which is not installed; run pip install "{need}"'
        if why:
            yield Problem(f"it needs {need}, {why}", f"requires.python[{position}]")


def _find_import_name(root: Path) -> str:
    """Return the name by which the program imports a folder, if it can. So a patch in a test reaches the package."""
    importlib.invalidate_caches()  # the folder may be new
    if not root.name.isidentifier():
        return ""
    for name in (*(each for each in list(sys.modules) if each.endswith(f".{root.name}")), root.name):
        with suppress(ImportError, ValueError, KeyError, OSError):  # of a module that is only a stand-in
            spec = importlib.util.find_spec(name)
            folders = spec.submodule_search_locations if spec else None
            if {Path(folder).resolve() for folder in folders or ()} == {root.resolve()}:
                return name
    return ""


def _import_package(manifest: Manifest) -> None:
    """Import a package, without changing `sys.path`."""
    name = manifest.module
    init_file = manifest.root / "__init__.py"
    if not name.startswith(_IMPORT_PREFIX):
        importlib.import_module(name)
        return
    loader = SourceFileLoader(name, str(init_file)) if init_file.is_file() else None
    spec = ModuleSpec(name, loader, origin=str(init_file), is_package=True)
    spec.submodule_search_locations = [str(manifest.root)]
    sys.modules[name] = importlib.util.module_from_spec(spec)
    if loader is not None:
        loader.exec_module(sys.modules[name])


def _advise_import(module: str, importer: Path, root: Path) -> str:
    """Return how a file imports a module of its own package; nothing if the package has no such module."""
    advice = "; the folder of a package is not on sys.path, so import relatively: from"
    dots = ""
    for parent in importer.relative_to(root).parents:
        dots += "."
        if (root / parent / f"{module}.py").is_file() or (root / parent / module).is_dir():
            return f"{advice} {dots} import {module}"
    return f"{advice} {dots} import …" if module == root.name else ""


def _error_of(error: BaseException, root: Path) -> WorkloadManagerError:
    """Return the error for an exception in a package, with the last line of the traceback that is in its folder."""
    source = str(root)
    line = 0
    for frame in traceback.extract_tb(error.__traceback__):
        if Path(frame.filename).is_relative_to(root):
            source = frame.filename
            line = frame.lineno or 0
    if isinstance(error, WorkloadManagerError) and not line:
        return error  # raised by the host
    if isinstance(error, SyntaxError) and error.filename:
        source = error.filename
        line = error.lineno or 0
    reason = re.sub(rf"{_IMPORT_PREFIX}\w+\.", "", in_words(error))  # without the temporary import name
    if isinstance(error, ModuleNotFoundError) and error.name and line:
        reason += _advise_import(error.name, Path(source), root)
    return SchemaError.of([Problem(f"the import fails: {reason}", source=source, line=line)])
