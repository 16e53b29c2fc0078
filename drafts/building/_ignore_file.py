"""Reads which files a ``.dockerignore`` keeps out of a build."""

import os
import posixpath
import re
from collections.abc import Sequence
from fnmatch import fnmatchcase
from typing import NamedTuple

from ...common.words import brief
from ...errors import InputError

IGNORE_FILES = (".dockerignore", ".containerignore")

_PATTERN_PIECE = re.compile(r"\*\*/?|\[[^\]]+\]|\\?.")
_WILDCARDS = {"**/": "(?:.*/)?", "**": "(?:.*/)?", "*": "[^/]*", "?": "[^/]"}


class _Rule(NamedTuple):
    """One pattern of a ``.dockerignore``."""

    pattern: re.Pattern[str]  # matches a path, and all below it
    is_exception: bool
    text: str


class IgnoreFile:
    """A ``.dockerignore``. Unlike in git, patterns begin at the top, and exceptions reach into ignored folders."""

    def __init__(self, name: str, content: bytes) -> None:
        lines = os.fsdecode(content).removeprefix("\ufeff").splitlines()
        self._rules = [_read_rule(line.strip(), name) for line in lines if line.strip() and not line.startswith("#")]

    def ignores(self, name: str) -> bool:
        last = next((rule for rule in reversed(self._rules) if rule.pattern.fullmatch(name)), None)
        return last is not None and not last.is_exception

    def has_exception_below(self, folder: Sequence[str]) -> bool:
        """Return whether an exception can match something in a folder, which is given as the parts of its path."""
        return any(rule.is_exception and _can_reach(rule.text, folder) for rule in self._rules)

    def asks_for(self, name: str) -> bool:
        """Return whether an exception has the very name of a file, or names something in such a folder."""
        return any(rule.is_exception and f"{rule.text}/".startswith(f"{name}/") for rule in self._rules)


def _can_reach(pattern: str, folder: Sequence[str]) -> bool:
    parts = pattern.split("/")
    for part, name in zip(parts, folder, strict=False):
        if "**" in part or "[" in part or "\\" in part:  # each of these can stand for a slash
            return True
        if not fnmatchcase(name, part):
            return False
    return len(parts) > len(folder)


def _read_rule(line: str, file_name: str) -> _Rule:
    pattern = posixpath.normpath(line.removeprefix("!").strip()).lstrip("/")
    if pattern.endswith("**") or re.fullmatch(r"\*\*[^/*?\[\\][^*?\[\\]*", pattern):
        pattern = "**/*".join(pattern.rsplit("**", 1))  # as in dist/** and **.log, it is also a part of a name
    expression = "".join(map(_translate, _PATTERN_PIECE.findall(pattern)))
    try:
        return _Rule(re.compile(f"{expression}(?:/.*)?", re.DOTALL), line.startswith("!"), pattern)
    except re.error as error:
        raise InputError(f'"{brief(line)}" in {file_name} is not a valid pattern') from error


def _translate(piece: str) -> str:
    if piece.startswith("["):
        return piece
    return _WILDCARDS.get(piece) or re.escape(piece[-1])
