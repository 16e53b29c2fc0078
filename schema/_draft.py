"""Reads schemas from TOML and from the original text form, without parsing their properties.

`tomllib` drops line numbers and comments, so this module finds them with regular expressions.
"""

from __future__ import annotations

import re
import tomllib
from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cached_property, lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec

from ..common.text_files import read_bounded, text_of, unseen_near
from ..errors import InputError, Problem, SchemaError
from ._conversion import field_name

if TYPE_CHECKING:
    from importlib.resources.abc import Traversable

_URL = re.compile(r"@url\s*=\s*(.*)", re.IGNORECASE)
_MAX_TOML_LENGTH = 2**18  # characters
_MAX_DOTS = 100
_STRINGS = re.compile(
    r"""#[^\n]*|\"{3}(?:[^\\]|\\[\s\S])*?\"{3}|'{3}[\s\S]*?'{3}|"(?:[^"\\\n]|\\.)*"|'[^'\n]*'"""  # and comments
)
_PARTS = re.compile(r""""(?:[^"\\]|\\.)*"|'[^']*'|[\w-]+""")
_NAMED = re.compile(
    rf"\s*(?P<opens>\[{{0,2}})\s*(?P<key>(?:{_PARTS.pattern})(?:\s*\.\s*(?:{_PARTS.pattern}))*)\s*(?:=|\]{{1,2}}\s*(?:#|$))"
)
_ERROR_POSITION = re.compile(r" \(at (?:line (\d+), column \d+|end of document)\)$")
_NO_TABLE = 'a model file holds one table per schema, with its url in quotes: ["some.url.1"]'
_NO_STRING = "the value is the text of an expression, such as '(I)' or '\"\" (S)'"


class SchemaLine(msgspec.Struct, frozen=True):
    """One line of a schema: a property, or a directive such as ``@acl = false``."""

    key: str
    value: str  # in the text form with its comment
    help: str  # the comments that are not in the value
    line: int


class UnparsedSchema(msgspec.Struct, eq=False):
    """A data schema as read from its source file: its url, its help text and its lines, which are not parsed yet."""

    url_text: str  # as written, for the md5
    source: str
    line: int
    help: str
    entries: list[SchemaLine] = []

    @property
    def url(self) -> str:
        """The url in lower case, without quotes and comment."""
        return self.url_text.partition("#")[0].strip().strip("\"'").strip().lower()


Read = tuple[list[UnparsedSchema], list[Problem]]


def read_folder(folder: Traversable | Path) -> tuple[list[tuple[str, str]], list[Problem]]:
    """Return the texts of a folder's model files with their names, and a problem for each that cannot be read."""
    texts = []
    problems = []
    try:
        files = list(_model_files(folder))
    except OSError as error:
        raise SchemaError(f"the folder of models '{folder.name}' cannot be read: {error.strerror}") from error
    for name, file in files:
        try:
            if isinstance(file, Path) and file.exists() and not file.is_file():  # such as a pipe, which may never end
                problems.append(Problem("is not a regular file", source=name))
            else:
                with file.open("rb") as stream:
                    texts.append((text_of(read_bounded(stream, name), name), name))
        except OSError as error:
            problems.append(Problem(f"cannot be read: {error.strerror}", source=name))
        except InputError as error:
            problems += error.errors
    return texts, problems


def _model_files(
    folder: Traversable | Path, prefix: str = "", above: frozenset[Path] = frozenset()
) -> Iterator[tuple[str, Traversable | Path]]:
    """Yield the model files of a folder and its folders with their paths; names with a leading ``_`` are skipped."""
    if isinstance(folder, Path):
        if folder.resolve() in above:  # a link to a parent folder
            return
        above |= {folder.resolve()}
    for entry in sorted(folder.iterdir(), key=lambda entry: entry.name):
        if entry.name.startswith("_"):
            continue
        if entry.is_dir():
            yield from _model_files(entry, f"{prefix}{entry.name}/", above)
        elif entry.name.lower().endswith(".toml"):
            yield f"{prefix}{entry.name}", entry


def read_text_form(text: str, source: str, *, url: str = "", lines_before: int = 0) -> Read:
    """Read the original text form: ``@url = …`` lines, each followed by a line per property."""
    lines = text.split("\n")
    drafts = [UnparsedSchema(url, source, lines_before + 1, "")] if url else []
    problems = []
    for number, line in enumerate(map(str.strip, lines), 1):
        source_line = lines_before + number
        path = ""
        key, equals, value = map(str.strip, line.partition("="))
        if not line or line.startswith("#"):
            continue
        if named := _URL.fullmatch(line):
            comments = comments_at(lines, number, named[1].partition("#")[2])
            drafts.append(UnparsedSchema(named[1], source, source_line, comments))
            continue
        if key.lower().startswith("@url"):
            message = "write an @url line as: @url = some.url.1"
        elif not equals:
            message = f"'{line}' is not a property; write: name = (TYPE)  # help"
        elif not drafts:
            message = "is before the first @url line"
            path = field_name(key)
        else:
            drafts[-1].entries.append(SchemaLine(key, value, comments_at(lines, number), source_line))
            continue
        problems.append(Problem(message, path, source, source_line))
    return drafts[1:] if url and len(drafts) > 1 and not drafts[0].entries else drafts, problems


def comments_at(lines: Sequence[str], number: int, beside: str = "") -> str:
    """Return the comments right above a line, and the one beside it, as one string."""
    first = number - 1
    while first > 0 and lines[first - 1].lstrip().startswith("#"):
        first -= 1
    parts = [part.strip().lstrip("#").strip() for part in (*lines[first : number - 1], beside)]
    return " ".join(filter(None, parts))


class TomlText:
    """A parsed TOML document: its ``tables``, with line numbers and comments. Raises `SchemaError` if it is invalid.

    ``source`` is its name in messages. ``quote`` lets messages quote the document; unset it for files with secrets.
    """

    def __init__(self, text: str, source: str, *, quote: bool = True) -> None:
        if len(text) > _MAX_TOML_LENGTH:
            message = f"has more than {_MAX_TOML_LENGTH} characters; split it into several files"
            raise SchemaError.of([Problem(message, source=source)])
        self.source = source
        self._text = text
        self._lines = text.split("\n")
        reason = "it is nested too deeply"
        line = _too_deep(text)
        try:
            self.tables: dict[str, Any] = {} if line else tomllib.loads(text)
        except tomllib.TOMLDecodeError as error:
            position = _ERROR_POSITION.search(str(error))
            reason = _ERROR_POSITION.sub("", str(error))
            line = int(position[1]) if position and position[1] else text.count("\n") + 1
        except RecursionError:
            line = 1
        if line:
            if not quote:
                reason = 'write each line as "name" = "text", with each name once'
            reason += unseen_near(text, line)
            raise SchemaError.of([Problem(f"this is not TOML: {reason}", source=source, line=line)])

    def line(self, path: str) -> int:
        """Return the line of a table or a key, as ``table.key`` or ``tables[0].key``; 0 if it is not known."""
        return self._positions.get(path, (0, ""))[0]

    def comments(self, path: str) -> str:
        """Return the comments at a table or a key."""
        line, beside = self._positions.get(path, (0, ""))
        return comments_at(self._lines, line, beside) if line else ""

    @cached_property
    def _positions(self) -> dict[str, tuple[int, str]]:
        """The line of each table and key, and the comment beside it."""
        found = dict[str, tuple[int, str]]()
        table = ""
        latest = dict[str, str]()  # the latest entry of each list of tables
        numbers = Counter[str]()  # the length of each list of tables
        text = _STRINGS.sub(lambda each: "\n" * each[0].count("\n") or each[0], self._text)  # blank multiline strings
        for number, line in enumerate(text.split("\n"), 1):
            if named := _NAMED.match(line):
                position = number, next((each[0] for each in _STRINGS.finditer(line) if each[0][0] == "#"), "")
                path = "" if named["opens"] else table
                for part in _PARTS.findall(named["key"]):
                    path = ".".join(filter(None, (latest.get(path, path), part.strip("\"'"))))
                    found.setdefault(path, position)
                if named["opens"] == "[[":
                    latest[path] = f"{path}[{numbers[path]}]"
                    numbers[path] += 1
                if named["opens"]:
                    table = latest.get(path, path)
                    found.setdefault(table, position)
        return found


@lru_cache(maxsize=64)
def read_schemas(text: str, source: str) -> Read:
    """Return the drafts of a text in either form, and its syntax errors. The result is cached."""
    first = next((line for line in map(str.strip, text.split("\n")) if line and not line.startswith("#")), "")
    return read_text_form(text, source) if first.startswith("@") else _read_toml(text, source)


def read_tables(text: str, *, source: str) -> dict[str, Any]:
    """Read a TOML text into plain data. Messages name its source."""
    return TomlText(text, source).tables


def _read_toml(text: str, source: str) -> Read:
    try:
        toml = TomlText(text, source)
    except SchemaError as error:
        return [], list(error.errors)
    drafts: list[UnparsedSchema] = []
    problems: list[Problem] = []
    for url, table in toml.tables.items():
        if not isinstance(table, dict) or ("." not in url and any(isinstance(each, dict) for each in table.values())):
            problems.append(Problem(_NO_TABLE, field_name(url), source, toml.line(url)))
            continue
        entries = []
        for key, value in table.items():
            path = f"{url}.{key}"
            if isinstance(value, str):
                entries.append(SchemaLine(key, value, toml.comments(path), toml.line(path)))
            else:
                problems.append(Problem(_NO_STRING, f"{field_name(url)}.{field_name(key)}", source, toml.line(path)))
        drafts.append(UnparsedSchema(url, source, toml.line(url), toml.comments(url), entries))
    return drafts, problems


def _too_deep(text: str) -> int:
    """Return the first line with a key of very many parts, or 0. Such a key would take the parser hours."""
    dotted = ((number, line) for number, line in enumerate(text.split("\n"), 1) if line.count(".") > _MAX_DOTS)
    return next((number for number, line in dotted if _STRINGS.sub("", line).count(".") > _MAX_DOTS), 0)
