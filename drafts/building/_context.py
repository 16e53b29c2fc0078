"""The files of a build, and their fingerprint. It is the same in each clone of a repository, whatever its dates are.

A builder's cache cannot tell unchanged code: a CI job has none, and each build there has another digest. So we read
``.dockerignore`` ourselves, and a test compares that with podman. Libraries for ``.gitignore`` have other rules, and
the one in Docker's SDK is not public.

The builder gets a copy of the context. So the fingerprint describes what was built, and secrets stay out in the same
way with docker and podman. The price is the time and the space for that copy.
"""

import hashlib
import json
import os
import posixpath
import shutil
import stat
from collections.abc import Collection, Iterable, Iterator
from contextlib import suppress
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from ...common.paths import path_exists
from ...common.text_files import read_small_file
from ...common.words import brief
from ...errors import InputError, Unavailable
from ..compose import Build
from ..compose._folder import ENV_FILES, GIT
from ._dockerfile import DOCKERFILES, Dockerfile
from ._ignore_file import IGNORE_FILES, IgnoreFile
from ._key_files import KeyDetector
from ._names import FINGERPRINT_DIGITS

_FINDER_FILE = ".DS_Store"  # a Mac writes it into each folder that its user looks at
_MODE_BITS = 0o755  # the others depend on the umask of a clone


class BuildSnapshot(NamedTuple):
    """A copy of an image's build context and Dockerfile, which edits during the build cannot change."""

    folder: Path
    dockerfile: Path
    fingerprint: str


class BuildContext:
    """The context folder and Dockerfile of a container image's build. ``project`` is the Compose file's folder.

    ``secret_files`` are as in `Project`.

    Raises:
        InputError: the build is invalid, or its folder or Dockerfile is missing or outside the repository.
    """

    def __init__(self, build: Build, project: Path, secret_files: Collection[str], detector: KeyDetector) -> None:
        InputError.raise_if_any(build.problems)
        self.build = build
        self._project = project
        self._secret_files = secret_files
        self._detector = detector
        try:
            self._top = _find_top(project.resolve())
            self.folder = self._resolve(project, build.context)
            if not (path_exists(self.folder) and self.folder.is_dir()):
                raise InputError(f"there is no folder {brief(build.context)}")
            self.dockerfile = self._find_dockerfile()
            self.instructions = Dockerfile(read_small_file(self.dockerfile))
            beside = Path(f"{self.dockerfile}.dockerignore")
            self._settings = [beside, *(self.folder / name for name in IGNORE_FILES)]
            present = filter(Path.is_file, self._settings)
            self._ignore_files = [IgnoreFile(path.name, read_small_file(path)) for path in present]
        except InputError as error:
            raise build.part.error(error.message) from error
        except (OSError, RuntimeError) as error:  # also links that make a loop
            raise build.part.error(f"its files cannot be read: {error}") from error

    def _resolve(self, start: Path, written: str) -> Path:
        path = (start / written).resolve()
        if not path.is_relative_to(self._top):
            raise InputError(f"{brief(written)} is outside the project's folder and its git repository; move it there")
        return path

    def _find_dockerfile(self) -> Path:
        names = [self.build.dockerfile] if self.build.dockerfile else DOCKERFILES
        for name in names:
            if (path := self._resolve(self.folder, name)).is_file():
                return path
        missing = posixpath.normpath(posixpath.join(self.build.context, names[0]))
        raise InputError(f"there is no file {brief(missing)}; write it, or name another one with dockerfile")

    @cached_property
    def omitted(self) -> set[str]:
        """The files with secrets that the builder does not get, as neither Dockerfile nor ignore file names them."""
        secrets = set(self._find_inside([*self._secret_files, *(str(self.folder / name) for name in ENV_FILES)]))
        if path_exists(self.folder / GIT) and not self._ignores(GIT):
            secrets.add(GIT)
        secrets.update(name for name in self._walk({GIT}) if self._detector.is_key_file(self.folder / name))
        return {name for name in secrets if not self._is_asked_for(name)}

    def list_exposed(self, files: Iterable[str]) -> list[str]:
        """Return those of some files of the project that the Dockerfile can copy, and that no exception allows."""
        names = set(self._find_inside(files)) - self.omitted
        return sorted(name for name in names if self.instructions.may_read(name) and not self._has_exception(name))

    def _find_inside(self, files: Iterable[str]) -> Iterator[str]:
        """Yield the names that some files of the project have in the context, unless they are ignored."""
        for file in filter(Path.is_file, map(self._project.joinpath, files)):
            path = file.resolve()
            if path.is_relative_to(self.folder):
                name = path.relative_to(self.folder).as_posix()
                if not self._ignores(name):
                    yield name

    def _is_asked_for(self, name: str) -> bool:
        return self.instructions.names(name) or self._has_exception(name)

    def _has_exception(self, name: str) -> bool:
        return any(file.asks_for(name) for file in self._ignore_files)

    def compute_fingerprint(self, architecture: str) -> str:
        """Return a digest of all that goes into the image, except for what the build downloads, and ``.git``."""
        files = {name: _describe(self.folder / name) for name in self._list_files({GIT})}
        return self._digest(architecture, [self.dockerfile, *self._settings], files)

    def take_snapshot(self, empty_folder: Path, architecture: str) -> BuildSnapshot:
        """Copy the files of the build to a folder. The fingerprint is that of the copy, whatever changes meanwhile."""
        top = empty_folder / self._top.name
        folder = top / self.folder.relative_to(self._top)
        settings = {path: top / path.relative_to(self._top) for path in (self.dockerfile, *self._settings)}
        names = self._list_files(() if self._is_asked_for(GIT) else {GIT})
        try:
            for name in sorted(names, reverse=True):  # a folder gets its mode after its files
                self._copy_entry(name, folder)
            files = {name: _describe(folder / name) for name in names if GIT not in name.split("/")}
            for path, copy in settings.items():
                if path.is_file() and not copy.is_file():  # it is ignored, outside the context, or a link to such
                    copy.unlink(missing_ok=True)
                    _copy(path.resolve(), copy)
            _copy(self.folder, folder)
        except OSError as error:
            message = f"the files of the build cannot be copied to {empty_folder.parent}: {error.strerror}"
            raise Unavailable(f"{message}; add large ones to .dockerignore, or set TMPDIR to another folder") from error
        return BuildSnapshot(folder, settings[self.dockerfile], self._digest(architecture, settings.values(), files))

    def _copy_entry(self, name: str, folder: Path) -> None:
        source = self.folder / name
        if source.is_symlink() or os.access(source, os.R_OK):
            _copy(source, folder / name)
        elif source.exists() and self.instructions.may_read(name):
            raise self.build.part.error(f"{brief(name, 200)} cannot be read; add it to .dockerignore")

    def _digest(self, architecture: str, setting_files: Iterable[Path], files: dict[str, str]) -> str:
        settings = [_describe(path.resolve()) for path in setting_files]
        text = json.dumps([architecture, self.build.target, self.build.args, settings, files], sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:FINGERPRINT_DIGITS]

    def _list_files(self, skipped: Collection[str]) -> set[str]:
        """Return the files and folders of the build. A folder that has only omitted files is in no other clone."""
        names = set(self._walk(skipped)) - self.omitted
        emptied = set(map(posixpath.dirname, self.omitted)) - set(map(posixpath.dirname, names))
        return names - emptied

    def _ignores(self, name: str) -> bool:
        """Docker and podman prefer different ignore files. So a file counts unless all of them leave it out."""
        return bool(self._ignore_files) and all(file.ignores(name) for file in self._ignore_files)

    def _walk(self, skipped: Collection[str]) -> Iterator[str]:
        for parent, folders, files in os.walk(self.folder):
            inside = PurePosixPath(parent).relative_to(self.folder)
            entries = {*folders, *files} - {*skipped, _FINDER_FILE}
            kept = {entry for entry in entries if not self._ignores(str(inside / entry))}
            yield from (str(inside / entry) for entry in kept)
            folders[:] = [
                name for name in entries.intersection(folders) if name in kept or self._may_keep(inside / name)
            ]

    def _may_keep(self, ignored_folder: PurePosixPath) -> bool:
        return any(file.has_exception_below(ignored_folder.parts) for file in self._ignore_files)


def _find_top(project: Path) -> Path:
    """Return the git repository around a project, or else its folder. A home folder in git does not count."""
    for folder in (project, *project.parents):
        if Path.home().resolve().is_relative_to(folder):
            break
        if (folder / ".git").exists():
            return folder
    return project


def _copy(source: Path, target: Path) -> None:
    """Copy a file, a link, a pipe, or a folder without its content. Skip one that has just been deleted."""
    with suppress(FileNotFoundError):
        mode = source.lstat().st_mode
        target.parent.mkdir(parents=True, exist_ok=True)
        if stat.S_ISDIR(mode):
            target.mkdir(exist_ok=True)
            shutil.copystat(source, target)
        elif stat.S_ISFIFO(mode):
            os.mkfifo(target)
            shutil.copystat(source, target)
        elif stat.S_ISREG(mode) or stat.S_ISLNK(mode):
            shutil.copy2(source, target, follow_symlinks=False)


def _describe(path: Path) -> str:
    """Return what a copy of a file keeps. It is empty for an unreadable one, which a build may well not need."""
    try:
        mode = path.lstat().st_mode
        if stat.S_ISLNK(mode):
            return f"link to {path.readlink()}"
        if stat.S_ISSOCK(mode) or not os.access(path, os.R_OK):
            return ""
        if not stat.S_ISREG(mode):
            return f"{mode & _MODE_BITS:o}"
        with path.open("rb") as stream:
            return f"{mode & _MODE_BITS:o} {hashlib.file_digest(stream, 'sha256').hexdigest()}"
    except OSError:
        return ""
