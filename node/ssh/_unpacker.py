"""A program that unpacks a tar archive from stdin into a container, with its owners and holes.

The archive is untrusted. Before it reads a byte, it joins the container's cgroups, makes the container's root its own,
and becomes the container's root user. So it reaches only what the container reaches, and needs nothing from the image.
Its arguments are a `Step`, the /proc folder of the container, its root or one of its volumes, the target folder in
that, the container's mount points as JSON, and the folders of the cgroups.
"""

import ctypes
import errno
import json
import os
import re
import shutil
import stat
import sys
import tarfile
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path, PurePosixPath
from typing import Literal

Step = Literal["merge", "stage", "swap", "discard", "resolve", "compare", "add", "fill"]
"""An import merges, or stages and swaps; a failed one discards. cp resolves, compares and adds. Moving in fills."""
Members = Iterator[tarfile.TarInfo]

_STAGING = Path(".workloadmanager-import")  # in the target folder, and in each volume below it
_NEW = _STAGING / "new"
_RECORD = ".workloadmanager-files"  # `RECORD_FOLDER`, which an import neither fills nor deletes
_EARLIER_OWNER = "(earlier owner)"  # the user name with which cp asks for the owner of what it replaces
_LOG_SUFFIXES = ("-wal", "-shm", "-journal", ".wal")  # these are played over whichever database has their name
_DATABASE_HEAD = re.compile(rb"SQLite format 3\0|.{8}DUCK", re.DOTALL)
_COPY_STAYS = "{} stays as it is, as it is a copied file of the service."
_KINDS = {stat.S_IFREG: "file", stat.S_IFDIR: "folder", stat.S_IFLNK: "link"}
_MAX_RECURSION = 10_000  # os and shutil call themselves for each nested folder
_SPARE_ROOM = 2**20  # bytes
_MAX_NAMED = 10  # files
_CLOCK_OF_FILES = 5  # CLOCK_REALTIME_COARSE
_LIBC = ctypes.CDLL(None, use_errno=True)
_CHUNK = 2**16  # bytes


def _confine(process: Path, root: str, cgroups: list[str]) -> None:
    """Enter a container. No module can be imported afterwards, as it would come from the customer's files."""
    for cgroup in cgroups:
        Path(cgroup, "cgroup.procs").write_text(str(os.getpid()), "ascii")
    users = os.open(process / "ns/user", os.O_RDONLY)
    sys.meta_path.clear()
    os.chdir(root)
    os.chroot(".")
    os.setgroups([])
    os.setns(users, os.CLONE_NEWUSER)
    os.close(users)
    os.setgid(0)
    os.setuid(0)


def _check_kinds(members: Members) -> Members:
    """Yield the members, and raise at one that would replace a file of another kind."""
    for member in members:
        kinds = {"folder": member.isdir(), "link": member.issym(), "special file": member.isdev()}
        new = next((kind for kind, applies in kinds.items() if applies), "file")
        with suppress(FileNotFoundError):
            old = _KINDS.get(stat.S_IFMT(os.lstat(member.name).st_mode), "special file")
            if old != new:
                raise ValueError(f"a {new} cannot replace this {old}; remove it, or copy to another path")
        yield member


def _inherit_owners(members: Members) -> Members:
    """Yield the members, each with the owner of the entry that it replaces if it asks for that.

    A log gets the owner and the mode of the database that is there, so that its program can write to both.
    """
    for member in members:
        if member.uname == _EARLIER_OWNER:
            database = Path(_name_database(member.name))
            is_log = member.isfile() and member.name.endswith(_LOG_SUFFIXES) and database.is_file()
            with suppress(FileNotFoundError):
                earlier = database.stat() if is_log else os.lstat(member.name)
                member.uid = earlier.st_uid
                member.gid = earlier.st_gid
                member.mode = earlier.st_mode & 0o666 if is_log else member.mode
        yield member


def _name_database(name: str) -> str:
    """Return the name of the file that a log belongs to. Any other name stays as it is."""
    return next((name.removesuffix(suffix) for suffix in _LOG_SUFFIXES if name.endswith(suffix)), name)


def _is_database(path: Path) -> bool:
    with path.open("rb") as file:
        return bool(_DATABASE_HEAD.match(file.read(_CHUNK)))


def _compare(members: Members) -> Members:
    """Check all members, and extract none."""
    for _ in _check_kinds(members):
        pass
    return iter(())


def _add(mounts: set[Path], check: Callable[[Members], Members] = iter) -> None:
    """Unpack the input among the files of the working folder."""
    waiting = dict[str, Path]()
    if _unpack(lambda members: _merge_members(mounts, waiting, check(members))):
        for log, staged in waiting.items():
            _put(staged, Path(log), mounts)
    _discard(mounts)


def _merge(mounts: set[Path]) -> None:
    """Add the input, and name the files that stay."""
    began = time.clock_gettime_ns(_CLOCK_OF_FILES)
    _add(mounts)
    others = list(islice(_iter_older_files(began, mounts), _MAX_NAMED + 1))
    if others:
        names = _list_some(others)
        _remark(f"These files stay, and are not in the archive: {names}. With --replace, they would be deleted.")


def _list_some(names: list[str]) -> str:
    more = " and more" if len(names) > _MAX_NAMED else ""
    return ", ".join(names[:_MAX_NAMED]) + more


def _merge_members(mounts: set[Path], waiting: dict[str, Path], members: Members) -> Members:
    """Yield the members to extract. A file takes the place of another once it is whole, and without its logs.

    ``waiting`` gets the staged logs by name, as long as the earlier database may still be there.
    """
    own_logs = set[str]()
    for number, member in enumerate(_skip_fixed_copies(members, mounts)):
        name = member.name
        is_log = name.endswith(_LOG_SUFFIXES)
        is_replacing = not member.isdir() and Path(_name_database(name)).is_file()
        logs = [name + suffix for suffix in _LOG_SUFFIXES] if is_replacing else []
        stale_logs = [log for log in logs if log in waiting or log not in own_logs]
        if is_log:
            own_logs.add(name)
        if member.islnk() and member.linkname in waiting:
            _put(waiting.pop(member.linkname), Path(member.linkname), mounts)
        staging = _find_staging(member, mounts) if is_replacing else None
        if staging is None:
            _remove_logs(stale_logs, mounts)
            if Path(name) not in mounts:
                _make_way(member)
            yield member
            if member.isfile() and not is_replacing:
                _remove_orphans(name, own_logs, mounts)
            continue
        staging.mkdir(parents=True, exist_ok=True)
        staged = staging / str(number)
        member.name = str(staged)
        yield member
        if is_log:
            waiting[name] = staged
            continue
        _remove_logs(stale_logs, mounts)
        _put(staged, Path(name), mounts)
        for log in waiting.keys() & logs:
            _put(waiting.pop(log), Path(log), mounts)
    if not waiting:
        _discard(mounts)  # before the folder gets its time


def _remove_orphans(name: str, own_logs: set[str], mounts: set[Path]) -> None:
    """If a new file is a database, remove the logs that an earlier one of its name has left."""
    orphans = [log for log in {name + suffix for suffix in _LOG_SUFFIXES} - own_logs if os.path.lexists(log)]
    if orphans and _is_database(Path(name)):
        _remove_logs(orphans, mounts)


def _skip_fixed_copies(members: Members, mounts: set[Path]) -> Members:
    """Leave out the members that cannot take the place of a copied file."""
    for member in members:
        path = Path(member.name)
        if path in mounts and path.is_file() and not (member.isfile() and os.access(path, os.W_OK)):
            _remark(_COPY_STAYS.format(path))
        else:
            yield member


def _find_staging(member: tarfile.TarInfo, mounts: set[Path]) -> Path | None:
    """Return a folder on the mount of the file that a member replaces, if that has room for both."""
    path = Path(member.name)
    path = path.parent.resolve() / path.name
    if not (member.isfile() and path.is_relative_to(Path.cwd())):
        return None
    top = next((parent for parent in path.relative_to(Path.cwd()).parents if parent in mounts), Path())
    has_room = os.access(top, os.W_OK) and shutil.disk_usage(top).free > member.size + _SPARE_ROOM
    return top / _NEW if has_room else None


def _remove_logs(names: Iterable[str], mounts: set[Path]) -> None:
    for log in map(Path, names):
        if log in mounts:
            log.write_bytes(b"")
        elif log.is_file():
            log.unlink()


def _iter_older_files(moment: int, mounts: set[Path]) -> Iterator[str]:
    """Yield the files in the working folder that nothing has touched since a moment. Other mounts are left out."""
    for parent, folders, files in os.walk("."):
        with suppress(OSError):  # a running program has removed it
            folders[:] = sorted(name for name in folders if Path(parent, name) not in mounts)
            paths = (Path(parent, name) for name in sorted(files))
            yield from (str(path) for path in paths if path.lstat().st_ctime_ns < moment)


def _stage(mounts: set[Path]) -> None:
    """Unpack all of the input beside the files of the working folder."""
    if folders := sorted(path for path in mounts if path.is_dir()):
        raise ValueError(f"{folders[0].absolute()} is a mount of its own; --replace takes one volume at a time")
    _NEW.mkdir(parents=True)
    _copy_status(Path().stat(), _NEW)
    os.chdir(_NEW)
    _fill()
    for copy in mounts:
        if copy.is_dir() or any(parent.is_symlink() or parent.is_file() for parent in copy.parents):
            raise ValueError(f"the archive leaves no place for {copy}, which is a copied file of the service")


def _fill() -> None:
    """Unpack all of the input into the working folder, which is empty."""
    devices = set[str]()
    if not _unpack(lambda members: _stage_members(members, devices)):
        raise tarfile.ReadError("the archive is cut off")
    if devices:
        _remark(f"These device files are left out, as containers cannot have their own: {_list_some(sorted(devices))}.")


def _stage_members(members: Members, devices: set[str]) -> Members:
    """Yield the members to extract. ``devices`` gets the names of those that no container can make."""
    for member in members:
        if member.ischr() or member.isblk() or (member.islnk() and member.linkname in devices):
            devices.add(member.name)
        else:
            _make_way(member)  # an archive can have a name twice
            yield member


def _swap(mounts: set[Path]) -> None:
    """Put what `_stage` has unpacked in the place of the earlier files. Those are deleted last."""
    status = _NEW.stat()
    trash = _STAGING / f"old-{time.time_ns()}"
    _swap_folder(Path(), trash, mounts)
    _sync_working_folder()
    shutil.rmtree(_STAGING)
    _copy_status(status, Path())


def _swap_folder(folder: Path, trash: Path, mounts: set[Path]) -> None:
    """Swap the entries of a folder. Copied files are mounts, so they and their folders stay in place."""
    staged = _NEW / folder
    staged.mkdir(exist_ok=True)
    (trash / folder).mkdir()
    for entry in sorted(folder.iterdir()):
        if entry in mounts:
            _swap_copy(entry, mounts)
        elif any(entry in mount.parents for mount in mounts):
            status = (_NEW / entry).stat() if (_NEW / entry).is_dir() else entry.stat()
            _swap_folder(entry, trash, mounts)
            _copy_status(status, entry)
        elif entry not in (_STAGING, Path(_RECORD)):
            _throw_away(entry, trash)
    for entry in sorted(staged.iterdir()):
        entry.rename(folder / entry.name)
    staged.rmdir()


def _swap_copy(copy: Path, mounts: set[Path]) -> None:
    staged = _NEW / copy
    is_writable = os.access(copy, os.W_OK)
    if is_writable and staged.is_file():
        _put(staged, copy, mounts)
    elif is_writable and copy.name.endswith(_LOG_SUFFIXES):
        copy.write_bytes(b"")
    else:
        staged.unlink(missing_ok=True)
        _remark(_COPY_STAYS.format(copy))


def _throw_away(entry: Path, trash: Path) -> None:
    try:
        entry.rename(trash / entry)
    except OSError as error:
        if error.errno != errno.EXDEV:  # a folder of the image
            raise
        shutil.rmtree(entry)


def _discard(mounts: set[Path]) -> None:
    """Remove what was unpacked and is not in place. Earlier files that a crash has left in the trash stay."""
    for top in (Path(), *mounts):
        shutil.rmtree(top / _NEW, ignore_errors=True)
        with suppress(OSError):
            (top / _STAGING).rmdir()


def _put(staged: Path, target: Path, mounts: set[Path]) -> None:
    """Move a file over another one, or write it into a copied file.

    That is a mount of another namespace. Renaming would detach it, and it would hide the new file at the next start.
    """
    if target not in mounts:
        staged.rename(target)
        return
    shutil.copyfile(staged, target)
    earlier = target.stat()
    has_other_writers = earlier.st_uid or earlier.st_mode & stat.S_IWOTH
    if staged.stat().st_uid or not has_other_writers:  # a file of root would lock them out
        _copy_status(staged.stat(), target)
    staged.unlink()


def _copy_status(status: os.stat_result, target: Path) -> None:
    os.chown(target, status.st_uid, status.st_gid)
    target.chmod(stat.S_IMODE(status.st_mode))
    os.utime(target, ns=(status.st_atime_ns, status.st_mtime_ns))


def _unpack(prepare: Callable[[Members], Members]) -> bool:
    """Extract the input into the working folder, and return whether it had the end of an archive."""
    with tarfile.open(fileobj=sys.stdin.buffer, mode="r|", bufsize=_CHUNK, errorlevel=2) as archive:
        archive.extraction_filter = lambda member, _: member  # the filters of tarfile drop owners and modes
        current = list[str]()
        try:
            archive.extractall(members=prepare(_read_members(archive, current)), numeric_owner=True)  # noqa: S202 - see `_confine`
        except Exception as error:
            name = current[0] if current else getattr(error.__cause__, "filename", ".")  # folders get their owners last
            error.add_note(str(Path(name).absolute()))
            raise
        while rest := archive.fileobj.read(_CHUNK):  # tarfile takes a damaged header for the end
            if any(rest):
                raise tarfile.ReadError("the archive is damaged")
        return archive.fileobj.tell() >= archive.offset + 2 * tarfile.BLOCKSIZE


def _read_members(archive: tarfile.TarFile, current: list[str]) -> Members:
    """Yield each member with a relative name. ``current`` has that name meanwhile."""
    while member := archive.next():
        archive.members.clear()  # type: ignore[attr-defined]  # or they all stay in memory
        member.name = _make_relative(member.name)
        if member.islnk():
            member.linkname = _make_relative(member.linkname)
        is_own_link = member.islnk() and member.linkname == member.name
        if not is_own_link and {_STAGING.name, _RECORD}.isdisjoint(Path(member.name).parts):
            current.append(member.name)
            yield member
            current.clear()


def _make_way(member: tarfile.TarInfo) -> None:
    """Remove the file that a member replaces."""
    try:
        Path(member.name).unlink(missing_ok=True)
    except IsADirectoryError:
        if not member.isdir():
            raise


def _make_relative(name: str) -> str:
    path = PurePosixPath(name.lstrip("/"))
    if ".." in path.parts:
        raise tarfile.ExtractError(f"{name} leads out of the folder")
    return str(path)


def _sync_working_folder() -> None:
    """Write its file system to the disk, as the customer may delete her archive once it is imported."""
    if _LIBC.syncfs(os.open(".", os.O_DIRECTORY)):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def _remark(text: str) -> None:
    sys.stdout.write(f"{text}\n")


def carry_out(step: str, folder: Path, mountpoints: set[Path]) -> None:
    """Do one `Step`."""
    if step == "resolve":
        sys.stdout.write(os.path.realpath(folder, strict=True))
    elif step != "compare":
        _change(step, folder, mountpoints)
    elif os.path.lexists(folder):
        os.chdir(folder)
        _unpack(_compare)


def _change(step: str, folder: Path, mountpoints: set[Path]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    os.chdir(folder)
    here = Path.cwd()
    mounts = {path.relative_to(here) for path in mountpoints if here in path.parents and path.name != _RECORD}
    if step != "swap":
        _discard(mounts)
    match step:
        case "merge":
            _merge(mounts)
        case "add":
            _add(mounts, lambda members: _inherit_owners(_check_kinds(members)))
        case "fill":
            _fill()
        case "stage":
            _stage(mounts)
        case "swap":
            _swap(mounts)
    _sync_working_folder()


def main(step: str, process: str, root: str, folder: str, mountpoints: str, *cgroups: str) -> str | None:
    """Do a step in a container, and return why that failed, if it did."""
    sys.setrecursionlimit(_MAX_RECURSION)
    try:
        _confine(Path(process), root, list(cgroups))
        carry_out(step, Path(folder), set(map(Path, json.loads(mountpoints))))
    except (OSError, ValueError, KeyError, OverflowError, RecursionError, tarfile.TarError) as error:
        return ": ".join([*getattr(error, "__notes__", ()), str(error)])
    return None


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
