"""Variables in order files, ``${NAME}``, and commands that are written as in a shell.

See ``docs/reference/order-files.md``.
"""

import re
import shlex
from collections.abc import Mapping

from ...errors import InputError

_REFERENCE = re.compile(r"\$\$|\$\{(?P<name>[A-Za-z_]\w*)(?:(?P<sign>:?[-?])(?P<rest>[^${}]*))?\}|\$\{", re.ASCII)
_QUOTED = re.compile(r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.""", re.DOTALL)
_OPERATOR = re.compile(r"&&|(?<!\S)(?:\|\|?|[12]?>>?|[<&](?!\S))|;(?!\S)")
_MAX_COMMAND_LENGTH = 128 * 1024  # with its quotes; `shlex` takes quadratic time
_ESCAPED = re.compile(r"(\\\\)|\\([$`])|\\\n")
_PASSWORD = re.compile("(?i)pass(word|wd|phrase)|secret|token|salt|credential|(pass|keys?|pw|_pwd)(?![a-z])|auth$")


def variables_in(text: str) -> list[str]:
    """Return the names of the variables that a string uses."""
    return [found["name"] for found in _REFERENCE.finditer(text) if found["name"]]


def interpolate(text: str, variables: Mapping[str, str], *, is_command: bool = False) -> str:
    """Replace ``${NAME}`` and ``${NAME:-default}`` by values, and ``$$`` by ``$``.

    ``$NAME`` stays, for the shell in the container. Errors never quote the string, which can be a secret.
    """
    missing = list[str]()

    def replacement(found: re.Match[str]) -> str:
        if found[0] == "$$":
            return "$"
        if not found["name"]:
            raise InputError("has ${ without a variable such as ${NAME} or ${NAME:-default}; write $${ to keep it")
        value = variables.get(found["name"])
        sign = found["sign"] or ""
        if value is not None and (value or ":" not in sign):
            return value
        if not sign.endswith("-"):
            missing.append(found["name"])
        return found["rest"] or ""

    result = _REFERENCE.sub(replacement, text)
    if missing:
        names = list(dict.fromkeys(missing))
        first = missing[0]
        what = f"variable {first} is" if len(names) == 1 else f"variables {', '.join(names)} are"
        advice = f"export {first}=…"
        if is_command:
            advice += f", or write $${{{first}}} to leave it to the shell in the container"
        raise InputError(f"the {what} not set: {advice}")
    if re.search("[\ud800-\udfff]", result):
        raise InputError("has a value that is not UTF-8")
    return result


def split_command(text: str) -> list[str]:
    """Split a command into arguments, as a shell does. No shell runs it, so what only a shell can do is refused."""
    if len(text) > _MAX_COMMAND_LENGTH:
        raise InputError(f"has {len(text)} characters; the most is {_MAX_COMMAND_LENGTH}")
    if found := _OPERATOR.search(_QUOTED.sub("x", text)):
        raise InputError(f"has {found[0]}, which only a shell understands; write it as sh -c '…'")
    try:
        return shlex.split(_QUOTED.sub(_unescaped, text))
    except ValueError as error:
        raise InputError("has a quotation mark that is not closed, or ends with a backslash") from error


def _unescaped(part: re.Match[str]) -> str:
    r"""Remove the backslashes that a shell removes and `shlex` keeps: in ``"\$"``, and at the end of a line."""
    return part[0] if part[0].startswith("'") else _ESCAPED.sub(r"\1\2", part[0])


def is_password_name(name: str) -> bool:
    """Guess by its name whether a variable holds a password or another secret."""
    return bool(_PASSWORD.search(name))
