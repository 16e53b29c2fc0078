"""Compose's interpolation: ``$NAME``, ``${NAME:-default}`` and the like, and files such as ``.env``."""

import re
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from ...common.text_files import unseen_near
from ...common.words import brief
from ...errors import InputError, Problem

SET_VARIABLE = "set it in .env, or export it"

_DOLLAR = re.compile(r"\$(?:\$|(?P<name>[A-Za-z_]\w*)|\{)", re.ASCII)
_BRACED = re.compile(r"([A-Za-z_]\w*)(?:(:?)([-+?])(.*))?", re.ASCII | re.DOTALL)
_BRACE = re.compile("[{}]")
_MAX_DEPTH = 16  # defaults inside of defaults
_MAX_VALUE_LENGTH = 256 * 1024  # characters of a value; a few variables that repeat each other could fill the memory

_BLANK = re.compile(r"\s*(?:#.*\s*)*")
_ASSIGNMENT = re.compile(r"(?:export[ \t]+)?([\w.\[\]-]+)[ \t]*(?:(?P<sign>[=:])[ \t]*|(?=#|$))", re.MULTILINE)
_QUOTED = re.compile(r"""(?:'((?:\\.|[^'\\])*)'|"((?:\\.|[^"\\])*)")[ \t]*(?=#|$)""", re.DOTALL | re.MULTILINE)
_REST = re.compile(".*")
_ESCAPE = re.compile(r"\\(0[0-9]{0,3}|.)")
_ESCAPES = {
    "a": "\a",
    "b": "\b",
    "f": "\f",
    "n": "\n",
    "r": "\r",
    "t": "\t",
    "v": "\v",
    '"': '"',
    "\\": "\\",
    "$": "$$",
}


@dataclass
class InterpolatedValue:
    """A string of a Compose file after ``${NAME}`` is substituted, with the variables that were set and unset."""

    text: str = ""
    written: str = ""  # before interpolation
    given: dict[str, str] = field(default_factory=dict)  # the variables that it read, with their values
    unset: dict[str, bool] = field(default_factory=dict)  # those that are not set, and whether a default stands in
    of_shell: dict[str, None] = field(default_factory=dict)  # those that come from the shell
    demand: str = ""  # the error message, if ``${NAME:?}`` names an unset variable

    def read(self, other: InterpolatedValue) -> str:
        """Record the variables of a value that is embedded in this one, and return its string."""
        self.given |= other.given
        self.unset |= {name: has and self.unset.get(name, True) for name, has in other.unset.items()}
        self.of_shell |= other.of_shell
        self.demand = self.demand or other.demand
        return other.text


type Lookup = Callable[[str], InterpolatedValue | None]
"""Returns a variable; None if it is not set."""


def interpolated(text: str, lookup: Lookup, advice: str = SET_VARIABLE, depth: int = 0) -> InterpolatedValue:
    """Interpolate a string. Errors never quote it, since it can be a secret.

    ``advice`` ends the error about a required variable that is missing.
    """
    if depth > _MAX_DEPTH:
        raise InputError(f"has variables that are nested more than {_MAX_DEPTH} levels deep")
    value = InterpolatedValue(written=text)
    pieces = list[str]()
    at = 0
    length = 0
    while found := _DOLLAR.search(text, at):
        pieces.append(text[at : found.start()])
        inner = found["name"]
        at = found.end()
        if found[0] == "${":
            end = _closing_brace(text, at)
            inner = text[at:end]
            at = end + 1
        pieces.append("$" if inner is None else _replacement(inner, value, lookup, advice, depth))
        if (length := length + len(pieces[-1])) > _MAX_VALUE_LENGTH:
            raise InputError(f"has variables with more than {_MAX_VALUE_LENGTH // 1024} KiB together")
    value.text = "".join((*pieces, text[at:]))
    return value


def _closing_brace(text: str, start: int) -> int:
    """Return where a ``${`` ends: at the brace that matches, or else at the last one."""
    opened = 1
    end = -1
    for brace in _BRACE.finditer(text, start):
        opened, end = (opened + 1, end) if brace[0] == "{" else (opened - 1, brace.start())
        if not opened:
            break
    if end < 0:
        raise InputError("has a ${ that is not closed; write $$ for a dollar sign")
    return end


def _replacement(inner: str, value: InterpolatedValue, lookup: Lookup, advice: str, depth: int) -> str:
    """Return the replacement for ``${inner}``, and record its variables in ``value``."""
    if not (parts := _BRACED.fullmatch(inner)):
        raise InputError("has a ${ without a variable such as ${NAME} or ${NAME:-default}; write $$ for a dollar sign")
    name, colon, sign, other = parts.groups()
    variable = lookup(name)
    text = value.read(variable or InterpolatedValue(unset={name: bool(sign)}))
    if variable:
        value.given[name] = text
    is_set = bool(text if colon else variable)
    if sign == "?" and not is_set:
        demand = f"needs the variable {name}{f' ({brief(other, 100)})' if other else ''}"
        if variable and not variable.unset:
            raise InputError(f"{demand}, which is empty; {advice}")
        value.demand = value.demand or f"{demand}; {advice}"
    if sign == ("+" if is_set else "-"):
        return value.read(interpolated(other, lookup, advice, depth + 1))
    return "" if sign == "+" else text


def assignments(text: str, source: str, lookup: Lookup) -> Iterator[tuple[str, InterpolatedValue | None] | Problem]:
    """Yield the variables and the syntax errors of a file such as ``.env``. A bare name has the value None."""
    at = 0
    while (at := _end_of(_BLANK, text, at)) < len(text):
        try:
            name, value, end = _assignment(text, at, lookup)
        except InputError as error:
            line = text.count("\n", 0, at) + 1
            yield Problem(error.message + unseen_near(text, line), "", source, line)
            end = _end_of(_REST, text, at)
        else:
            yield name, value
        at = end


def _assignment(text: str, at: int, lookup: Lookup) -> tuple[str, InterpolatedValue | None, int]:
    """Return the name and the value of the line that begins at a position, and where it ends."""
    if not (head := _ASSIGNMENT.match(text, at)):
        raise InputError("is not NAME=VALUE; begin a comment with #")
    name = head[1]
    at = head.end()
    if not head["sign"]:
        return name, None, at
    if not text.startswith(("'", '"'), at):
        end = _end_of(_REST, text, at)
        return name, interpolated(text[at:end].partition(" #")[0].strip(), lookup), end
    if not (quoted := _QUOTED.match(text, at)):
        raise InputError(f"the quotation mark of {name} is not closed, or the line goes on after it")
    if quoted[1] is not None:
        return name, InterpolatedValue(quoted[1].replace("\\'", "'"), quoted[1]), quoted.end()
    return name, interpolated(_ESCAPE.sub(_unescape, quoted[2]), lookup), quoted.end()


def _unescape(escape: re.Match[str]) -> str:
    """Return the character of an escape in double quotes. After a zero, three digits are its number in octal."""
    if re.fullmatch("0[0-3][0-7]{2}", escape[1]):
        return chr(int(escape[1], 8))
    return _ESCAPES.get(escape[1], "\\" + escape[1].removeprefix("0"))  # Compose drops that zero in any case


def _end_of(pattern: re.Pattern[str], text: str, at: int) -> int:
    return found.end() if (found := pattern.match(text, at)) else at


def raw_assignments(text: str) -> Iterator[tuple[str, InterpolatedValue | None]]:
    """Yield the variables of a file in the format ``raw``, where quotes and dollar signs are literal."""
    for line in map(str.lstrip, text.split("\n")):
        if line and not line.startswith("#"):
            name, equals, value = line.partition("=")
            yield name.rstrip(), InterpolatedValue(value, value) if equals else None


def together(values: Iterable[InterpolatedValue]) -> InterpolatedValue:
    """Combine the variables that several values used, without their strings."""
    whole = InterpolatedValue()
    written = []
    for each in values:
        whole.read(each)
        written.append(each.written)
    whole.written = "\0".join(written)
    return whole
