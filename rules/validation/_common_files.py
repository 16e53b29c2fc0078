"""Finds the mounted files that two services write at the same time, each with a log of its own.

SQLite keeps its log beside the mount point. Unless services share that folder, they overwrite each other's rows.
"""

import posixpath
from collections.abc import Iterator, Mapping, Sequence
from functools import cache, partial
from itertools import combinations
from typing import NamedTuple

from ...common.words import brief
from ...errors import Conflict, printable
from ..hosting._data_layout import find_mountpoint, has_database_name
from ..reservation._formats import read_local_id
from ..reservation._options import WorkloadOptions
from ..reservation._state import WorkloadRef

_COMPLETED = "service_completed_successfully"
_OTHER_DATABASES = (".db3", ".s3db", ".duckdb")
_MAX_WRITERS = 32  # of one file; the server compares all pairs of them for each status


class _FileWriter(NamedTuple):
    """A service that can write to a mounted database file, in the check for services that would corrupt it."""

    service: str
    path: str
    source: str  # the id of the file's volume, or its path on the node
    log: tuple[str, str]  # the home of its log, and the path there
    is_database: bool  # otherwise its name does not tell


class ConflictingWriters(NamedTuple):
    """Two services that write one mounted database file, each with a write-ahead log of its own."""

    first: _FileWriter
    second: _FileWriter

    @property
    def is_database(self) -> bool:
        return self.first.is_database or self.second.is_database

    @property
    def key(self) -> tuple[str, str, str]:
        """Is the same in each revision."""
        return self.first.service, self.second.service, self.first.source

    def __str__(self) -> str:
        """Return the risk and its remedy."""
        path = printable(brief(self.first.path, 200))
        risk = f"{'' if self.is_database else 'if it is SQLite '}in WAL mode, they overwrite each other's rows"
        advice = "keep this mount, and in each of them also mount one named volume at the folder of the file"
        return f"{self.first.service} and {self.second.service} both write to {path}: {risk}; {advice}"


def list_awaited_jobs(name: str, needs: Mapping[str, Mapping[str, str]]) -> set[str]:
    """Return the jobs that a service waits for, also through others. ``needs`` has each service's ``depends_on``."""
    jobs = set()
    seen = {name}
    unvisited = [name]
    while unvisited:
        conditions = needs.get(unvisited.pop(), {})
        jobs |= {other for other, condition in conditions.items() if condition == _COMPLETED}
        unvisited += conditions.keys() - seen
        seen |= conditions.keys()
    return jobs


def list_rivals(workloads: Sequence[WorkloadRef]) -> Iterator[ConflictingWriters]:
    """Yield the services with a file in common that is, or may be, a database. One that waits for a job is no rival."""
    options = {ref.workload_id: ref.options for ref in workloads if ref.options}
    services = [(ref, ref.options) for ref in workloads if ref.is_service and ref.options]
    by_source = dict[str, list[_FileWriter]]()
    for ref, own in services:
        for writer in _list_writers(ref, own, options):
            by_source.setdefault(writer.source, []).append(writer)
    list_jobs = cache(partial(list_awaited_jobs, needs={own.name: own.depends_on for _, own in services}))
    for writers in by_source.values():
        for first, second in combinations(sorted(writers)[:_MAX_WRITERS], 2):
            take_turns = first.service in list_jobs(second.service) or second.service in list_jobs(first.service)
            if first.service != second.service and first.log != second.log and not take_turns:
                yield ConflictingWriters(first, second)


def refuse_new_rivals(workloads: Sequence[WorkloadRef], running: Sequence[WorkloadRef] = ()) -> None:
    """Raise `Conflict` if two services could lose rows of a database, unless they are ``running`` so already."""
    known = {rivals.key for rivals in list_rivals(running)}
    for rivals in list_rivals(workloads):
        if rivals.key not in known:
            error = Conflict(str(rivals))
            error.add_note("That folder must not have the program, as in [./app.db:/data/app.db, logs:/data].")
            error.add_note(f"If one of them is a job, let the other depend on it with the condition {_COMPLETED}.")
            if not rivals.is_database:
                error.add_note("If it is no database, let only one of them write it, and give the other :ro.")
            raise error


def _list_writers(
    ref: WorkloadRef, own: WorkloadOptions, options: Mapping[int, WorkloadOptions]
) -> Iterator[_FileWriter]:
    """Yield the writable files of a service, without those whose extensions are of no database."""
    if not (own.single_files or own.folders):
        return
    homes = {**{mount.mountpoint: mount.volume_id for mount in ref.container.volumes}, **own.folders}
    for path, source in homes.items():
        if path in own.read_only or not (path in own.single_files or path in own.folders):
            continue
        volume = options.get(read_local_id(source) or 0, WorkloadOptions())
        names = (path, source if path in own.folders else volume.name.removesuffix(".folder"))
        is_database = any(has_database_name(name) or name.endswith(_OTHER_DATABASES) for name in names)
        is_database = is_database or (path in own.single_files and path in own.filled)  # only a database is sent so
        if is_database or (path in own.single_files and "." not in posixpath.basename(path)):
            home = find_mountpoint(homes, posixpath.dirname(path))
            log = (homes[home], path.removeprefix(home)) if home else ("", own.name)
            yield _FileWriter(own.name, path, source, log, is_database)
