"""The files of a build, and their fingerprint. It is the same in each clone of a repository, whatever its dates are."""

import hashlib
import json
import os
import posixpath
import re
import stat
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import NamedTuple

from ...errors import InputError
from ...schema import brief
from ..compose import Build
from ._names import FINGERPRINT_DIGITS

_DOCKERFILES = ("Dockerfile", "dockerfile", "Containerfile")
_PATTERN_PIECE = re.compile(r"\*\*/?|\[[^\]]+\]|\\?.")
_WILDCARDS = {"**/": "(?:.*/)?", "**": "(?:.*/)?", "*": "[^/]*", "?": "[^/]"}
_MODE_BITS = 0o755  # the others depend on the umask of a clone


class _Rule(NamedTuple):
    pattern: re.Pattern[str]  # matches a path, and all below it
    is_exception: bool


class _IgnoreFile:
    """A ``.dockerignore``. Unlike in git, patterns begin at the top, and exceptions reach into ignored folders."""

    def __init__(self, path: Path) -> None:
        lines = os.fsdecode(path.read_bytes()).removeprefix("\ufeff").splitlines()
        self._rules = [_read_rule(line.strip(), path) for line in lines if line.strip() and not line.startswith("#")]
        self.has_exceptions = any(rule.is_exception for rule in self._rules)

    def ignores(self, name: str) -> bool:
        last = next((rule for rule in reversed(self._rules) if rule.pattern.fullmatch(name)), None)
        return last is not None and not last.is_exception


def _read_rule(line: str, file: Path) -> _Rule:
    pattern = posixpath.normpath(line.removeprefix("!").strip()).lstrip("/")
    if pattern.endswith("**") or re.fullmatch(r"\*\*[^/*?\[\\][^*?\[\\]*", pattern):
        pattern = "**/*".join(pattern.rsplit("**", 1))  # as in dist/** and **.log, it is also a part of a name
    expression = "".join(map(_translate, _PATTERN_PIECE.findall(pattern)))
    try:
        return _Rule(re.compile(f"{expression}(?:/.*)?", re.DOTALL), line.startswith("!"))
    except re.error as error:
        raise InputError(f'"{brief(line)}" in {file.name} is not a valid pattern') from error


def _translate(piece: str) -> str:
    if piece.startswith("["):
        return piece
    return _WILDCARDS.get(piece) or re.escape(piece[-1])


class Context:
    """The folder of a build, with its Dockerfile. ``project`` is the folder of the Compose file.

    Raises:
        InputError: the build is invalid, or its folder or Dockerfile is missing or outside the repository.
    """

    def __init__(self, build: Build, project: Path) -> None:
        InputError.raise_if_any(build.problems)
        self.build = build
        try:
            self._top = _find_top(project.resolve())
            self.folder = self._resolve(project, build.context)
            if not self.folder.is_dir():
                raise InputError(f"there is no folder {brief(build.context)}")
            self.dockerfile = self._find_dockerfile()
            beside = Path(f"{self.dockerfile}.dockerignore")
            self._settings = [beside, self.folder / ".dockerignore", self.folder / ".containerignore"]
            self._ignore_files = [_IgnoreFile(path) for path in self._settings if path.is_file()]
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
        names = [self.build.dockerfile] if self.build.dockerfile else _DOCKERFILES
        for name in names:
            if (path := self._resolve(self.folder, name)).is_file():
                return path
        missing = posixpath.normpath(posixpath.join(self.build.context, names[0]))
        raise InputError(f"there is no file {brief(missing)}; write it, or name another one with dockerfile")

    def has(self, name: str) -> bool:
        """Return whether the build can copy a file."""
        return (self.folder / name).is_file() and not self._ignores(name)

    def compute_fingerprint(self, architecture: str) -> str:
        """Return a digest of all that goes into the image, except for what the build downloads, and ``.git``."""
        settings = [_describe(path.resolve()) for path in (self.dockerfile, *self._settings)]
        files = {name: _describe(self.folder / name) for name in self._walk()}
        text = json.dumps([architecture, self.build.target, self.build.args, settings, files], sort_keys=True)
        return hashlib.sha256(text.encode()).hexdigest()[:FINGERPRINT_DIGITS]

    def _ignores(self, name: str) -> bool:
        """Docker and podman prefer different ignore files. So a file counts unless all of them leave it out."""
        return bool(self._ignore_files) and all(file.ignores(name) for file in self._ignore_files)

    def _walk(self) -> Iterator[str]:
        has_exceptions = any(file.has_exceptions for file in self._ignore_files)
        for parent, folders, files in os.walk(self.folder):
            inside = PurePosixPath(parent).relative_to(self.folder)
            entries = {*folders, *files} - {".git"}
            kept = {entry for entry in entries if not self._ignores(str(inside / entry))}
            yield from (str(inside / entry) for entry in kept)
            entered = entries if has_exceptions else kept
            folders[:] = entered.intersection(folders)


def _find_top(project: Path) -> Path:
    """Return the git repository around a project, or else its folder. A home folder in git does not count."""
    for folder in (project, *project.parents):
        if Path.home().resolve().is_relative_to(folder):
            break
        if (folder / ".git").exists():
            return folder
    return project


def _describe(path: Path) -> str:
    """Return what a copy of a file keeps. It is empty for an unreadable one, which a build may well not need."""
    try:
        mode = path.lstat().st_mode
        if stat.S_ISLNK(mode):
            return f"link to {path.readlink()}"
        if not stat.S_ISREG(mode):
            return f"{mode & _MODE_BITS:o}"
        with path.open("rb") as stream:
            return f"{mode & _MODE_BITS:o} {hashlib.file_digest(stream, 'sha256').hexdigest()}"
    except OSError:
        return ""
