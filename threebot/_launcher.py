"""Starts a workload manager in this process: by `start`, or by the name of a package, as in the original shell."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any

from ..bcdb import is_folder
from ..engine import Directory, Phonebook
from ..errors import Conflict, Unavailable
from ..host import (
    PackageRecord,
    PackageRecords,
    PackageStatus,
    WorkloadManager,
    folder_at,
    folders_of,
    read_manifest,
    start_host,
)
from ..host._instances import find_caller, find_inherited, find_running, list_running
from ..host._js_sdk import find_added_package, read_outage
from ..host._start import resolve_folders
from ..schema import near_miss

if TYPE_CHECKING:
    from ..server import Gedis, Http


def start(
    path: str | Path | None = None,
    *,
    phonebook: Phonebook | None = None,
    directory: Directory | None = None,
    clock: Callable[[], float] | None = None,
    packages: Iterable[str | Path] | None = (),
    timeout: float | None = None,
    map_size: int | None = None,
    gedis: str | Iterable[str] | Gedis | None = None,
    http: str | Iterable[str] | Http | None = None,
    migrate_models: bool = True,
    **settings: object,
) -> WorkloadManager:
    """Start the workload manager, with every package that is installed or named.

    Several can run in one process, each on its own store. The end of the process stops them.

    Arguments:
        path: the folder of the store, which is created if missing; ``:memory:`` for a temporary store; or the address
            of a database. The default is in the user's data directory, unless this program has used another store.
        phonebook: a host's own phonebook; the one in the store by default.
        directory: a host's own directory; the one in the store by default.
        clock: returns the current time in Unix time, and is always right; the system's by default.
        packages: folders of further packages. ``packages`` of the handle says whether each one runs. None suits a
            program that makes a few calls and ends: it loads no other package, starts each actor at its first call,
            and opens a store for reading if this user cannot write to it.
        timeout: how many seconds a call waits for its answer; a setting, 60 by default.
        map_size: the maximum size of the store in bytes; a setting, 1 TiB by default, which uses only address space.
        gedis: where to serve the calls to other processes, as ``tcp://127.0.0.1:8901``: one address or several, or a
            `workloadmanager.server.Gedis` with further options; nowhere by default.
        http: where to serve them over HTTP, as ``127.0.0.1:8900`` or ``https://grid.example:8900``: one address or
            several, or a `workloadmanager.server.Http` with further options; nowhere by default.
        migrate_models: whether to bring stored objects to a changed model. Otherwise its package does not run.
        settings: the operator's other settings, instead of those in package.toml (``docs/reference/server.md``).

    Raises:
        InputError: an argument or a setting is invalid; all errors at once.
        SchemaError: this package itself cannot be loaded.
        Conflict: the store is already open in this process; an address is in use; or ``path`` is missing, and this
            program has used another store than the default one.
        Unavailable: the store cannot be opened, or an actor or a server does not start. Nothing keeps running.
    """
    start_server = None
    if gedis is not None or http is not None:
        from ..server._service import server_starter  # here, so that programs without a server start faster

        start_server = server_starter(gedis, http)
    named = {"timeout": timeout, "map_size": map_size}
    settings |= {name: value for name, value in named.items() if value is not None}
    return start_host(
        path,
        settings,
        packages=packages,
        start_server=start_server,
        phonebook=phonebook,
        directory=directory,
        clock=clock,
        migrate_models=migrate_models,
    )


class Packages:
    """The registry behind ``j.threebot.package``, which lists, adds and starts the 3Bot packages of a process.

    The packages of this process, each found by its name as an attribute.

    One workload manager runs for all of them. The first ``start()`` of any package starts it, with every package that
    is installed or was added by then. Without arguments, it also finds one that was started in another way.
    """

    def __init__(self) -> None:
        self._added: list[Path] = []
        self._handle: WorkloadManager | None = None
        self._arguments: dict[str, Any] = {}  # those of the last `start`, with absolute paths
        self._lock = threading.RLock()

    def __repr__(self) -> str:
        return repr(self._records())

    def __getattr__(self, name: str) -> Package:
        found = [] if name.startswith("_") else [record.name for record in self.list()]
        if name not in found:
            raise AttributeError(f'there is no package "{name}"{near_miss(name, found)}')
        setattr(self, name, package := Package(self, name))  # the search reads all installed distributions
        return package

    def __dir__(self) -> Iterator[str]:
        return iter({*super().__dir__(), *(record.name for record in self.list())})

    def add(self, path: str | Path) -> Package:
        """Add the package in a folder. It runs after the next start.

        Raises:
            InputError: the path is invalid.
            SchemaError: the folder has no manifest, or an invalid one; all errors at once.
            Conflict: another package has its name.
        """
        root = folder_at(path)
        manifest = read_manifest(root)
        with self._lock:
            self._records().found(manifest)
            self._added.append(root)
        return Package(self, manifest.name)

    def list(self) -> list[PackageRecord]:
        """Return a record of each package, with its status."""
        return list(self._records().values())

    def start(self, name: str, path: str | Path | None = None, **options: Any) -> WorkloadManager:  # noqa: ANN401
        """Start the workload manager for a package, or return the one that runs; see `Package.start`."""
        is_bare = path is None and not options
        if is_bare and (handle := find_running(self._handle)):  # no lock, as a start or a stop can wait for the caller
            return _check_package(handle, name)
        if (caller := find_caller()) and not (caller.has_started.is_set() and caller.handle.running):
            raise Conflict("this package is starting or stopping; call start() without arguments for its handle")
        with self._lock:
            if is_bare and not self._running and not find_inherited(self._handle):
                self._start_in_3bot()
            running = find_running(self._handle) if is_bare else self._running
            if running and not self._was_started_with(path, options):
                raise Conflict("the workload manager is already running; stop it before a start with other options")
            if running:
                return _check_package(running, name)
            self._handle = self._start_new(path, options)
            try:
                return _check_package(self._handle, name)
            except Unavailable:
                self._handle.stop()
                raise

    def get_handle(self, name: str) -> WorkloadManager:
        """Return the workload manager in which a package runs; see `Package.get_handle`."""
        handle = find_running(self._handle)
        if handle is None:
            advice = "call start() instead" if find_inherited(self._handle) else "call start() with your store first"
            raise Unavailable(read_outage() or f"no workload manager runs in this process; {advice}")
        return _check_package(handle, name)

    def stop(self) -> None:
        """Stop the workload manager, if it runs."""
        with self._lock:
            if self._handle is not None:
                self._handle.stop()
                self._handle = None

    def _start_in_3bot(self) -> None:
        """Start the workload manager of the 3Bot that this process runs, so that no neighbour gets another store."""
        if added := find_added_package():
            added.start()
            if self._running is None:
                raise Unavailable(read_outage())

    def _start_new(self, path: str | Path | None, options: dict[str, Any]) -> WorkloadManager:
        """Start a workload manager. Without arguments, a forked process uses those of its parent."""
        if path is None and not options and (inherited := find_inherited(self._handle)):
            return inherited.start_again()
        folders = folders_of(options.get("packages", ()))
        others = {name: value for name, value in options.items() if name != "packages"}
        handle = start(path, packages=[*self._added, *folders], **others)
        self._arguments = _resolve_paths({**options, "path": path, "packages": folders})
        return handle

    def _was_started_with(self, path: str | Path | None, options: dict[str, Any]) -> bool:
        """Return whether the last start had each of these arguments, as when a notebook runs a cell again."""
        given = _resolve_paths(options if path is None else {**options, "path": path})
        return all(self._arguments.get(name) == value for name, value in given.items())

    def _records(self) -> PackageRecords:
        records = PackageRecords.of(self._added.copy())
        caller = find_caller()
        handle = caller.handle if caller else self._running
        for each in [handle] if handle else [instance.handle for instance in list_running()]:
            for record in list(each.packages.values()):
                records.keep(record)
        return records

    @property
    def _running(self) -> WorkloadManager | None:
        handle = self._handle  # read once, because another thread can stop it
        return handle if handle is not None and handle.running else None


def _check_package(handle: WorkloadManager, name: str) -> WorkloadManager:
    """Return a handle, unless it lacks a package."""
    record = handle.packages.get(name)
    if record is None:
        raise Conflict(f'"{name}" was added after the start: stop the workload manager, and start it again')
    if record.status is PackageStatus.FAILED:
        raise Unavailable(f'the package "{name}" does not run ({record.stage}): {record.reason}')
    return handle


def _resolve_paths(arguments: dict[str, Any]) -> dict[str, Any]:
    """Return arguments of `start` that mean the same in any working directory."""
    resolved = dict(arguments)
    path = arguments.get("path")
    if isinstance(path, str | Path) and is_folder(path):
        resolved["path"] = folder_at(path)
    if "packages" in arguments:
        resolved["packages"] = resolve_folders(folders_of(arguments["packages"]))
    return resolved


class Package:
    """A handle on one 3Bot package of this process, by its name, which starts and stops the workload manager."""

    def __init__(self, packages: Packages, name: str) -> None:
        self._packages = packages
        self._name = name

    def __repr__(self) -> str:
        return repr(self.record)

    @property
    def record(self) -> PackageRecord:
        """Its record, with its status."""
        return next(record for record in self._packages.list() if record.name == self._name)

    def start(self, path: str | Path | None = None, **options: Any) -> WorkloadManager:  # noqa: ANN401 - those of `start`
        """Start the workload manager with all packages; if it runs already, return its handle.

        After a fork, this starts one for the new process. Without arguments, it has the store and the settings of the
        parent's, but no server. In a 3Bot to which the workload manager was added, it has the options of that package.

        Arguments:
            path: the folder of the store, or ``:memory:``; a folder of the user's own data by default.
            options: the other arguments of `workloadmanager.start`.

        Raises:
            Conflict: it runs already with other arguments; this package was added after its start; or ``path`` is
                missing, and this program has another store than the default one, or runs several.
            Unavailable: this package does not run; the message says why.
            WorkloadManagerError: whatever `workloadmanager.start` raises.
        """
        return self._packages.start(self._name, path, **options)

    def get_handle(self) -> WorkloadManager:
        """Return the handle of the workload manager that runs in this process. Unlike `start`, this never starts one.

        Raises:
            Conflict: this package was added after its start, or several run and nothing says which is meant.
            Unavailable: none runs, or this package does not; the message says why.
        """
        return self._packages.get_handle(self._name)

    def stop(self) -> None:
        """Stop the workload manager, if it runs, and with it all packages."""
        self._packages.stop()


class Threebot(SimpleNamespace):
    """The namespace that imitates ``j.threebot`` of the JumpScale shell, and holds the 3Bot packages."""

    package: Packages


class J:
    """The object ``j`` of the JumpScale shell, as in ``j.threebot.package``, which leads to the packages."""

    def __init__(self, packages: Packages) -> None:
        self.threebot = Threebot(package=packages)

    def __repr__(self) -> str:
        return "<j: threebot>"


package = Packages()
"""The packages of this process: ``package.workloadmanager.start()``."""

j = J(package)
"""The same from the root of the original shell: ``j.threebot.package.workloadmanager.start()``."""
