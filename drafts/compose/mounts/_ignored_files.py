"""What git ignores may exist on only one computer (``docs/reference/compose-keys.md``, "Your files in a volume").

So such a file is not added to the volume of a running app unasked, and is not deleted because a clone lacks it.
"""

import posixpath
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import PurePosixPath
from shlex import quote

from ....common.words import brief
from ....errors import InputError, printable
from ....rules import find_mountpoint
from ....rules.hosting._data_layout import is_within
from .._folder import joined
from .._git import list_ignored, select_ignored
from .._reader import ComposeReader
from ._bind import BindMount
from ._volumes import VolumeCollector

_MAX_NAMED = 4


class IgnoredFiles:
    """Decides which git-ignored files in a Compose project's bind mounts are sent to the node.

    Decides on these files for some ``binds``. ``skipped`` has the names under ``skip_mounts``.
    """

    def __init__(
        self, reader: ComposeReader, volumes: VolumeCollector, binds: Sequence[BindMount], skipped: Collection[str]
    ) -> None:
        self._reader = reader
        self._folder = reader.folder
        self._volumes = volumes
        self._binds = [bind for bind in binds if bind.name]
        self._skipped = skipped
        self._given_up = {name for bind in self._binds for name in self._list_given_up(bind)}
        for bind in self._binds:
            bind.service.overwrites.update(self._list_overwritten(bind))

    def _list_given_up(self, bind: BindMount) -> Iterator[str]:
        """Yield the names in the project that ``--delete-data SERVICE:PATH`` means in a mount."""
        for text in self._reader.deployed.given_up:
            label, _, path = text.strip().partition(":")
            is_own = label.rpartition("/")[2].lower() == bind.service.name.lower()
            path = posixpath.normpath(path)
            is_code = path in self._reader.deployed.code_folders.get(bind.service.name, ())  # that has another meaning
            if is_own and is_within(path, bind.target) and not is_code:
                yield bind.find_name(path)

    def _list_overwritten(self, bind: BindMount) -> Iterator[str]:
        """Yield those paths for a mount. They count for all services, as any of them may start first."""
        source = bind.name or ""
        for name in self._given_up:
            if _lies_in(name, source):
                yield joined(bind.target, posixpath.relpath(name, source))
            elif _lies_in(source, name):
                yield bind.target

    def screen(self) -> set[str]:
        """Hide the new files that stay on this computer, and note them. Return the ``skipped`` names among them."""
        folders = [bind for bind in self._binds if bind.find_kind(self._folder) == "folder"]
        running = {bind.name or "": bind for bind in folders if self._find_volume(bind)}
        used = set[str]()
        for name, bind in running.items():
            others = {other.name or "" for other in self._binds if other.name != name and self._find_volume(other)}
            with self._reader.at(bind.part):
                used.update(self._screen(bind, {other for other in others if _lies_in(other, name)}))
        for bind in {bind.name: bind for bind in folders if bind.name not in running and not bind.sent}.values():
            self._announce(list_ignored(self._folder, bind.name or "") or ())
        return used

    def _screen(self, bind: BindMount, inner: Collection[str]) -> set[str]:
        """Do so for a folder that has a volume. The ``inner`` sources have their own."""
        name = bind.name or ""
        volume = self._find_volume(bind)
        if volume in self._reader.deployed.filled_volumes and not any(self._reader.deployed.find_mount(volume)):
            return set()  # nothing tells what it has got, and its node would delete what is left out
        sent = self._list_sent(bind)
        ignored = list_ignored(self._folder, name)
        unsure = (set() if sent else {name}) if ignored is None else ignored
        if not (sent or self._is_readable(name)):  # as the data of a container on this computer is
            unsure = {name}
        known = {*sent, *inner, *self._given_up}
        new = list(self._find_unsent(sorted(unsure), known, _list_parents({*known, *self._skipped})))
        skipped = {each for each in new if each in self._skipped}
        self._folder.hide(skipped)
        new = [each for each in new if each not in skipped]
        if not new:
            return skipped
        if not unsure.isdisjoint({*sent, *_list_parents(sent)}):
            self._check_further(bind, new)
        elif reason := self._explain_staying(bind, has_git=ignored is not None, has_got_files=bool(sent)):
            self._folder.hide(new)
            note = f"{_join(new)} stays on this computer, as {reason}; {self._write_flags(bind, new)} sends it"
            self._reader.note(bind.part, printable(note))
        elif ignored is not None:
            self._announce(new)
        return skipped

    def _check_further(self, bind: BindMount, new: Sequence[str]) -> None:
        """Object to more ignored files for a folder that has got some, if the app has data there."""
        files = self._reader.deployed.survey(self._find_volume(bind))
        if files and files.has_data and self._is_writable(bind):
            fact = f"the app has files in {brief(bind.target)}, and git ignores {_join(new)}, which may be test data"
            skip = f"otherwise remove it, or list it under x-workloadmanager: {{skip_mounts: [./{brief(new[0], 200)}]}}"
            message = f"{fact}; to send it, give {self._write_flags(bind, new)}; {skip}"
            self._reader.project.objections.append(bind.part.problem(printable(message)))

    def _explain_staying(self, bind: BindMount, *, has_git: bool, has_got_files: bool) -> str:
        """Return why a running app does not get its first ignored files in a folder; empty if it does."""
        volume = self._find_volume(bind)
        files = self._reader.deployed.survey(volume)
        reason = "git ignores it" if has_git else "the app has files there"
        if files and files.has_data and not has_got_files:
            return reason
        is_signed = not has_got_files and self._reader.deployed.find_upload("", "", volume)  # its upload was cut off
        if is_signed or not self._is_writable(bind):
            return ""
        if has_git:
            return reason
        return "" if files else "its node does not tell whether the app has files there"

    def _is_writable(self, bind: BindMount) -> bool:
        """Return whether any service can write to the source of a mount."""
        return any(not other.is_read_only and _lies_in(bind.name or "", other.name or "") for other in self._binds)

    def _announce(self, ignored: Iterable[str]) -> None:
        """Record the ignored files that a folder gets for the first time."""
        self._reader.project.ignored_files += self._find_unsent(sorted(ignored), (), ())

    def _write_flags(self, bind: BindMount, names: Sequence[str]) -> str:
        """Return the options by which the customer lets this computer decide on some names in a mount."""
        paths = [joined(bind.target, posixpath.relpath(name, bind.name or "")) for name in names[: _MAX_NAMED + 1]]
        labels = [f"{bind.service.name}:{path}" for path in (paths if len(paths) <= _MAX_NAMED else [bind.target])]
        return " ".join(f"--delete-data {quote(label)}" for label in labels)

    def _find_unsent(self, names: Iterable[str], known: Collection[str], parents: Collection[str]) -> Iterator[str]:
        """Yield the topmost entries among some names that have files, and nothing that is ``known``."""
        for name in names:
            if name in known or not self._folder.is_sendable(name) or find_mountpoint(self._given_up, name):
                continue
            if name in parents and self._folder.kind(name) == "folder":
                yield from self._find_unsent(self._folder.list_entries(name), known, parents)
            elif not self._is_readable(name) or self._folder.list_below(name).files:
                yield name

    def _is_readable(self, name: str) -> bool:
        with suppress(InputError):
            self._folder.list_below(name)
            return True
        return False

    def _find_volume(self, bind: BindMount) -> str:
        return self._volumes.find_present(bind.service, bind.target, bind.written)

    def _list_sent(self, bind: BindMount) -> set[str]:
        """Return the names of the files that the volume of a folder has got."""
        deployed = self._reader.deployed
        volume = self._find_volume(bind)
        service, target = deployed.find_mount(volume)
        start = "" if bind.name == "." else f"{bind.name}/"
        if deployed.find_upload(service, target, volume):
            files = deployed.survey(volume)
            return {start + path for path in (files.sent if files else ())}
        paths = [path for path in deployed.filled.get(service, {}).get(target, ()) if not path.endswith("/")]
        return {start + path.removeprefix(f"{target}/") for path in paths}

    def select_kept(self, bind: BindMount, names: Collection[str]) -> list[str]:
        """Return those of some sent files that stay, although this computer lacks them, and note them.

        Git ignores them, but not the folder around them that is here. So no clone has them.
        """
        folder = self._folder
        missing = [name for name in names if not find_mountpoint(self._given_up, name) and self._is_missing(name)]
        if not missing:
            return []
        parents = {name: self._find_present_parent(name) for name in missing}
        ignored = select_ignored(folder, {*missing, *parents.values()} - {"."})
        kept = sorted(name for name in missing if name in ignored and parents[name] not in ignored)
        if kept:
            fact = f"this computer lacks {_join(kept)}, which git ignores, so the app keeps it"
            self._reader.note(bind.part, printable(f"{fact}; {self._write_flags(bind, kept)} deletes it"))
        return kept

    def _is_missing(self, name: str) -> bool:
        with suppress(InputError):
            return self._folder.kind(name) == "missing"
        return False

    def _find_present_parent(self, name: str) -> str:
        return next(parent for parent in map(str, PurePosixPath(name).parents) if not self._is_missing(parent))


def _lies_in(name: str, folder: str) -> bool:
    return folder == "." or is_within(name, folder)


def _list_parents(names: Iterable[str]) -> set[str]:
    folders = map(PurePosixPath, {posixpath.dirname(name) for name in names})
    return {str(each) for folder in folders for each in (folder, *folder.parents)}


def _join(names: Sequence[str]) -> str:
    return brief(", ".join(f"./{name}".removesuffix("/.") for name in names), 200)
