"""Records which program has proven itself on the data of a container (``docs/deploy.md``).

Any other program may migrate that data. The record is in the container's folder, so it outlives each version.
"""

import logging

import msgspec
from msgspec.structs import replace

from ...client.status._updates import select_versions
from ...common.private_files import replace_private_file
from ...errors import in_words
from ._process import short_hash
from ._workload import LocalWorkload, VersionRecord

logger = logging.getLogger(__name__)

_FILE = "migrations.json"


class MigrationRecord(msgspec.Struct, frozen=True, omit_defaults=True):
    """The record of which revisions of a container have run on its data, and may have migrated that data.

    Stored as JSON: do not rename its fields.
    """

    proven: str = ""  # the last program that has become ready
    started: int = 0  # the highest revision that has started it
    unproven: int = 0  # the last revision that has started another program, unless one has become ready since


def identify_program(workload: LocalWorkload) -> str:
    """Return a value that differs between two versions of a container if the later one is an update."""
    image = (workload.load_record() or VersionRecord()).image
    versions = select_versions(workload.spec)
    return short_hash(image.id if image else "", *sorted(versions.items()))


def load_migrations(workload: LocalWorkload) -> MigrationRecord:
    """Return the record of a container. A missing or damaged one begins anew."""
    try:
        return msgspec.json.decode((workload.folder / _FILE).read_bytes(), type=MigrationRecord)
    except OSError, ValueError:
        return MigrationRecord()


def may_migrate(workload: LocalWorkload, *, is_on_trial: bool) -> bool:
    """Return whether a version has another program than the one that the data of its container is known to fit."""
    proven = load_migrations(workload).proven
    return proven != identify_program(workload) if proven else is_on_trial


def note_start(workload: LocalWorkload) -> None:
    """Record that the program of a version runs. Idempotent."""
    if workload.revision == 1:
        return
    known = load_migrations(workload)
    changed = replace(known, started=max(known.started, workload.revision))
    if known.proven != identify_program(workload):
        changed = replace(changed, unproven=max(known.unproven, workload.revision))
    if changed != known:
        _save(workload, changed)


def note_success(workload: LocalWorkload) -> None:
    """Record that a version is ready, or has completed. If it has the earlier program, the update stays unproven."""
    known = load_migrations(workload)
    program = identify_program(workload)
    if program != known.proven:
        _save(workload, MigrationRecord(program, known.started))


def _save(workload: LocalWorkload, migrations: MigrationRecord) -> None:
    try:
        replace_private_file(workload.folder / _FILE, msgspec.json.encode(migrations))
    except OSError as error:  # a full disk must not keep a container from running
        logger.warning("the update of workload %s could not be recorded: %s", workload.gwid, in_words(error))
