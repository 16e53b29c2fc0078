"""Reads a TOML file, such as a manifest or a configuration, and collects validation errors with their lines."""

import os
import re
import stat
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Any, Self

from ..common.text_files import text_of
from ..common.words import shown
from ..errors import InputError, Problem
from ..schema import near_miss
from ..schema._draft import TomlText

_MAX_FILE_BYTES = 2**18

Guard = Callable[[os.stat_result, Path], Problem | None]


class TomlFile(TomlText):
    """A parsed TOML file, such as a manifest or a configuration, that collects its validation errors."""

    def __init__(self, text: str, source: str, *, quote: bool = True) -> None:
        super().__init__(text, source, quote=quote)
        self.problems: list[Problem] = []
        self.tables_of: dict[str, str] = {}  # the table that each key belongs to, to report misplaced keys

    @classmethod
    def read(cls, file: Path, title: str, *, guard: Guard | None = None, quote: bool = True) -> Self:
        """Read a file of at most 256 KiB.

        Arguments:
            file: its path.
            title: its content in one word, for errors.
            guard: returns a problem if the file is not acceptable by its `os.stat_result`.
            quote: as in `TomlText`.
        """
        try:
            if not stat.S_ISREG(file.stat().st_mode):  # opening a pipe would block until it has a writer
                raise InputError.of([Problem("this is not a regular file", source=str(file))])
            with file.open("rb") as stream:
                status = os.fstat(stream.fileno())
                if guard is not None and (problem := guard(status, file)) is not None:
                    raise InputError.of([problem])
                if status.st_size > _MAX_FILE_BYTES:
                    raise InputError.of([Problem(f"this is larger than {_MAX_FILE_BYTES} bytes", source=str(file))])
                return cls(text_of(stream.read(), str(file)), str(file), quote=quote)
        except (OSError, ValueError) as error:  # `ValueError` if the path has a null character
            reason = error.strerror if isinstance(error, OSError) else error
            raise InputError.of([Problem(f"the {title} cannot be read: {reason}", source=str(file))]) from error

    def problem(self, message: str, path: str = "") -> Problem:
        """Return a problem at a path of this file, with its line if it is known."""
        line = self.line(path) or self.line(re.sub(r"\[\d+\]$", "", path))  # an entry of a list has no line
        return Problem(message, path=path, source=self.source, line=line)

    def refuse(self, message: str, path: str = "") -> None:
        """Record a validation error."""
        self.problems.append(self.problem(message, path))

    def table(self, name: str, known: Collection[str] = ()) -> dict[str, Any]:
        """Return the known keys of a table, and refuse the others. If ``known`` is empty, return all."""
        table = self.tables.get(name, {})
        if not isinstance(table, dict):
            self.refuse(f"this must be a table: write [{name}] on a separate line, and its keys below it", name)
            return {}
        self.check_keys(table, known, name)
        return {key: value for key, value in table.items() if not known or key in known}

    def check_keys(self, table: Mapping[str, Any], known: Collection[str], path: str = "") -> None:
        """Refuse the unknown keys of a table. If ``known`` is empty, accept all."""
        for key in table:
            if known and key not in known:
                home = self.tables_of.get(key)
                message = f"this key belongs below [{home}]" if home else f"unknown key{near_miss(key, known)}"
                self.refuse(message, f"{path}.{key}" if path else key)

    def text(self, table: Mapping[str, Any], key: str, path: str) -> str:
        """Return a string from a table; empty if it is missing."""
        value = table.get(key, "")
        if isinstance(value, str):
            return value
        self.refuse(f"must be a string, not {shown(value)}", f"{path}.{key}")
        return ""
