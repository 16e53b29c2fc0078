"""``workloadmanager bcdb``: maintenance of the store."""

import sys
import time
from dataclasses import asdict
from pathlib import Path
from typing import Annotated

import typer
from typer import Argument, Option

from ....common.words import count as counted
from ....errors import InputError, printable
from ..._command import REFUSED, NewFile, command
from ..._files import STANDARD, open_input, open_output
from ..._lazy import bcdb, engine, models, rules, schema
from ..._session import Session
from ..._text import describe_mapping
from ._progress import show_progress
from ._recovery import AFTER_RESTORE

Archive = Annotated[str, Argument(metavar="FILE", help="An archive; - is stdin.")]
Source = Annotated[str, Argument(metavar="FROM", help="The source.")]
Target = Annotated[str, Argument(metavar="TO", help="The target; it is created if needed.")]
Replace = Annotated[bool, Option("--replace", help="Erase what only the target store has.")]
Folder = Annotated[str, Argument(metavar="FOLDER", help="A new folder.")]
Compact = Annotated[bool, Option("--compact", help="Leave out unused space.")]
LAST = "Back up into a new subfolder of FOLDER, and keep only N backups of the store there."
Last = Annotated[int | None, Option("--keep", metavar="N", min=1, help=LAST)]
NoVerify = Annotated[bool, Option("--no-verify", help="Do not check the copy.")]
Backups = Annotated[
    list[str], Argument(metavar="BACKUP...", help="An archive or a backup; of several backups, the newest is used.")
]
Keep = Annotated[str | None, Option(metavar="FOLDER", help="Keep the old version in this new folder.")]


@command("bcdb check")
def check(session: Session) -> None:
    """Check that all indexes, queues, counters, balances and earnings match the documents.

    The exit status is 1 if something does not match; `bcdb rebuild` repairs the indexes.
    """
    with session.store() as store, show_progress(session, "Checking") as progress:
        problems = store.check(progress) or _check_books(store)
    sentences = problems or ["The store is consistent."]
    session.result({"sound": not problems, "problems": problems}, "\n".join(map(printable, sentences)))
    if problems:
        raise typer.Exit(REFUSED)


def _check_books(store: bcdb.Store) -> list[str]:
    registry = schema.Registry()
    registry.add_folder(models.FOLDER)
    with store.read() as reader:
        return engine.check_books(engine.ReservationCodec(registry), reader)


@command("bcdb rebuild")
def rebuild(session: Session) -> None:
    """Rebuild all indexes in one transaction. Reserved capacity and earnings are rebuilt at their next use."""
    with session.store() as store, show_progress(session, "Rebuilding") as progress:
        count = store.rebuild(progress)
        store.write(engine.drop_derived_documents)
    session.say({"documents": count}, f"Rebuilt all indexes from {counted(count, 'document')}.")


@command("bcdb export", "backup.bcdb", "- | zstd > backup.zst")
def export(session: Session, file: NewFile) -> None:
    """Export the whole store to an archive, while it is in use.

    The archive is one consistent state. It contains every secret of the store, and only you can read the file.
    """
    if file == STANDARD and sys.stdout.isatty():
        raise InputError("an archive is binary data; name a file, or send it through a pipe")
    with session.store() as store, open_output(file) as stream, show_progress(session, "Exporting") as progress:
        count = store.export(stream, progress)
    if file != STANDARD:
        session.say({"entries": count, "file": file}, f"Exported {counted(count, 'entry', 'entries')} to {file}.")


@command("bcdb import", "backup.bcdb --store new", "zstd -dc backup.zst | workloadmanager bcdb import -")
def import_archive(session: Session, file: Archive, *, replace: Replace = False) -> None:
    """Import an archive into an empty store: all of it, or nothing.

    A store that holds anything needs --replace; stop its servers first.
    If the grid has been in use since the export, run `recovery begin` before you start the server.
    """
    if Path(file).is_dir():
        raise InputError(f"{file} is a folder, not an archive; use bcdb restore for a backup")
    with open_input(file) as stream, session.store(new=True) as store, show_progress(session, "Importing") as progress:
        count = store.load(stream, progress, replace=replace)
    session.say({"entries": count}, f"Imported {counted(count, 'entry', 'entries')}.")


@command("bcdb copy", "./grid postgresql://grid@db1,db2,db3/grid", shared=("as_json",))
def copy(session: Session, source: Source, target: Target, *, replace: Replace = False) -> None:
    """Copy a store to another one: a folder, or a database.

    Copy while the source is in use, then stop its servers and copy again: only differences are written. An
    interrupted copy continues where it stopped. At the end, both stores are compared. If TO holds anything that
    does not come from FROM, the copy needs --replace.
    """
    with session.store(source) as one, bcdb.open_store(target) as other:
        with show_progress(session, "Copying") as progress:
            copied = bcdb.copy_store(one, other, progress, replace=replace)
        with show_progress(session, "Comparing") as progress:
            left = bcdb.copy_store(one, other, progress, replace=replace).changed
        problems = other.check()
    document = {"entries": copied.entries, "changed": copied.changed, "changed_meanwhile": left, "problems": problems}
    way = " to ".join(map(bcdb.without_password, (source, target)))
    sentence = f"Copied {way}: {counted(copied.entries, 'entry', 'entries')}, of which {copied.changed:,} differed."
    if left:
        sentence += f" {left:,} changed meanwhile: stop the servers of the source, and copy again."
    session.say(document, " ".join([sentence, *problems]))
    if problems:
        raise typer.Exit(REFUSED)


@command("bcdb backup", "backups/monday", "backups/tuesday --compact", "backups --keep 7 --config serve.toml")
def backup(
    session: Session, folder: Folder, *, compact: Compact = False, no_verify: NoVerify = False, keep: Last = None
) -> None:
    """Copy the store into a new folder, while it is in use.

    The backup is one consistent state, and is checked before it gets its name. It contains every secret of the
    store, and only you can read it. `bcdb restore` makes a store from it.
    """
    parent = Path(folder).expanduser()
    if keep:
        folder = str(parent / time.strftime("%Y-%m-%dT%H%M%SZ", time.gmtime()))
    location = session.existing_location()
    target = Path(folder).expanduser()
    with show_progress(session, "Backing up") as progress:
        made = bcdb.back_up_store(location, target, compact=compact, verify=not no_verify, progress=progress)
    # The new one stays, even if a wrong clock gave others a later name.
    others = sorted(set(parent.glob("????-??-??T??????Z")) - {Path(folder)}, reverse=True)
    unnamed = bcdb.prune_backups(Path(folder), others, keep).unnamed if keep else []
    document = {name: getattr(made, name) for name in made.__struct_fields__ if name not in ("format", "version")}
    verified = "verified" if made.verified else "not verified"
    session.say(
        {"folder": folder, **document},
        f"Backed up {made.size:,} bytes to {folder}, {verified}: reservations {made.reservations:,}, "
        f"last id {made.last_id}, documents {made.documents:,}.",
    )
    if unnamed:
        left = f"{counted(len(unnamed), 'backup')} of an earlier version, such as {unnamed[-1]}"
        session.note(f"--keep leaves {left}: they do not name their store. Delete them when you need them no more.")


@command("bcdb restore", "backups/monday --store restored", "backups/20* --store restored", "all.bcdb --store restored")
def restore(session: Session, file: Backups, *, replace: Replace = False) -> None:
    """Make a new store from a backup or an archive, and check it. After an error, there is no new store.

    Restore into a new folder, stop the server, and swap the folders. An existing store needs --replace, and no
    process may have it open.
    """
    target = session.folder()
    sources = [Path(each).expanduser() for each in file]
    source = sources[0] if len(sources) == 1 else bcdb.newest_backup(sources)
    with show_progress(session, "Restoring") as progress:
        made = bcdb.restore_store(source, target, progress, replace=replace)
    chosen = f" from {source}, the newest of {len(sources)} backups" if len(sources) > 1 else ""
    session.say(
        {"store": str(target), "backup": str(source), **asdict(made)},
        f"Restored {target}{chosen}, verified: reservations {made.reservations:,}, last id {made.last_id}, "
        f"documents {made.documents:,}.",
    )
    if not session.as_json:
        sys.stderr.write(f"{AFTER_RESTORE} Start the server, and then run `workloadmanager recovery show`.\n")


@command("bcdb compact")
def compact(session: Session) -> None:
    """Shrink the file of the store to what is in use.

    No process may have the store open; one that opens it meanwhile waits. The old file stays until the new one is
    checked.
    """
    with show_progress(session, "Compacting") as progress:
        done = bcdb.compact_store(session.folder(), progress)
    freed = done.before - done.after
    sentence = f"Freed {freed:,} bytes; {done.after:,} remain." if freed else "The store has no unused space."
    session.say(asdict(done), sentence)


@command("bcdb upgrade", "--keep backups/before", "--store postgresql://grid@db1,db2,db3/grid")
def upgrade(session: Session, *, keep: Keep = None) -> None:
    """Upgrade a store to the current layout.

    No process may have the store open; one that opens it meanwhile waits. The old version stays until the new one
    is checked. A store in a database is upgraded in one transaction, or created if there is none.
    """
    location = session.location()
    with show_progress(session, "Upgrading") as progress:
        kept = None if keep is None else Path(keep).expanduser()
        done = bcdb.upgrade_store(
            location if bcdb.is_database(location) else session.folder(), keep=kept, progress=progress
        )
    if done.before == done.after:
        sentence = f"The store already has the current layout, {done.after}."
        keep = None
    else:
        what = f"Upgraded the store from layout {done.before} to" if done.before else "Created a store with layout"
        kept_in = f" The old version is in {keep}." if keep is not None else ""
        sentence = f"{what} {done.after}.{kept_in}"
    session.say({"before": done.before, "after": done.after, "kept": keep}, sentence)


@command("bcdb stats", "--json")
def stats(session: Session) -> None:
    """Show statistics of the store."""
    with session.store() as store:
        figures = store.statistics()
    states = {rules.NextAction(state).name: count for state, count in sorted(figures.reservations.items())}
    document = {
        "layout": session.obj.get("layout", figures.layout),
        "reservations": states,
        "pending": figures.pending,
        "collections": dict(figures.collections),
        "size": figures.size,
    }
    total = {"reservations": {**states, "total": sum(states.values())}, "size": f"{figures.size:,} bytes"}
    session.result(document, lambda: describe_mapping({**document, **total}))
