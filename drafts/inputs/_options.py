"""Reads the options of a container in an order file, which use Compose's syntax (``docs/reference/order-files.md``).

Limits, and whether options fit together, are checked by `workloadmanager.rules`.
"""

import re
import stat
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

from ...common.amounts import bytes_in, seconds_in, truth_in
from ...common.words import brief
from ...errors import InputError, Problem
from ...rules import MAX_FILES_BYTES, EmbeddedFile, Healthcheck, RegistryLogin
from ...schema import near_miss
from ._variables import interpolate, split_command, variables_in

type ReadFile = Callable[[str], EmbeddedFile]
"""Returns a local file by its name in the order file, or raises `InputError`."""

CONDITIONS = ("service_started", "service_healthy", "service_completed_successfully")
_RESTARTS = {"always": "always", "unless-stopped": "always", "no": "no", "false": "no", "on-failure": "on-failure"}
_RESTARTS |= {"unless-done": "unless-done"}
_TEST_KINDS = ("CMD", "CMD-SHELL", "NONE")
_INTERVALS = tuple(name for name in Healthcheck.__struct_fields__ if name not in ("test", "retries"))


def folded(name: str) -> str:
    """Return the name of a field as the models spell it."""
    return name.strip().lower().replace("-", "_").replace(" ", "_")


def no_files(_name: str) -> EmbeddedFile:
    """Refuse to read local files, for input that has no folder."""
    raise InputError("local files cannot be read here; write the text itself, as {content: …}")


def files_in(folder: Path) -> ReadFile:
    """Return a reader that is confined to a folder, so that a downloaded file cannot send other files to a farmer."""

    def read(name: str) -> EmbeddedFile:
        try:
            path = (folder / name).resolve()
            if name.startswith("~") or not path.is_relative_to(folder.resolve()):
                raise InputError(f"{brief(name)} is outside the folder of this file; copy it there")
            mode = path.stat().st_mode
            if not stat.S_ISREG(mode):
                raise InputError(f"{brief(name)} is not a regular file; of a folder, name each file")
            with path.open("rb") as stream:
                content = stream.read(MAX_FILES_BYTES + 1)
        except (OSError, ValueError, RuntimeError) as error:  # also a zero byte, and links that make a loop
            reason = getattr(error, "strerror", "") or "it is not a valid path"
            raise InputError(f"{brief(name)} cannot be read: {reason}") from error
        if len(content) > MAX_FILES_BYTES:
            raise InputError(f"{brief(name)} is larger than {MAX_FILES_BYTES // 1024} KiB; put it into the image")
        return EmbeddedFile(content, 0o755 if mode & stat.S_IXUSR else 0o644)

    return read


@dataclass
class WrittenOptions:
    """The options of one workload as a dictionary, as an order file or a Compose file gives them."""

    public: dict[str, Any] = field(default_factory=dict)
    secret: dict[str, Any] = field(default_factory=dict)  # what is sealed to its node
    outline: dict[str, Any] = field(default_factory=dict)  # the same without the values of variables and files
    sends_login: bool | None = None  # whether the customer's stored login is sent; None if the image decides
    variables: list[str] = field(default_factory=list)  # the names of the variables that it uses
    files: list[str] = field(default_factory=list)  # the local files that it uses

    @property
    def is_empty(self) -> bool:
        """Whether the workload has no options."""
        return not (self.public or self.outline)


def read_written_options(
    typed: Mapping[str, Any], path: str, variables: Mapping[str, str], read_file: ReadFile
) -> tuple[WrittenOptions, list[Problem]]:
    """Read the options of the workload at ``path``. Return the valid ones, and all errors."""
    reader = _Reader(variables, read_file)
    for name, value in typed.items():
        if value is not None:
            with reader.at(f"{path}.{name}"):
                reader.read(name, value, f"{path}.{name}")
    return reader.options, reader.problems


class _Reader:
    """Parses the Compose-style options of one workload in an order file, and collects their errors."""

    def __init__(self, variables: Mapping[str, str], read_file: ReadFile) -> None:
        self._variables = variables
        self._read_file = read_file
        self.options = WrittenOptions()
        self.problems = list[Problem]()

    @contextmanager
    def at(self, path: str) -> Iterator[None]:
        """Record the error of a ``with`` block, and continue after it."""
        try:
            yield
        except InputError as error:
            self.problems.append(Problem(error.message, path))

    def read(self, name: str, value: object, path: str) -> None:
        match name:
            case "command" | "entrypoint":
                arguments = split_command(value) if isinstance(value, str) else _strings(value)
                self._add(name, arguments, self._interpolated(arguments), arguments)
            case "healthcheck":
                check = self._healthcheck(value, path)
                self._add(name, check, {**check, "test": self._interpolated(check["test"])}, check["test"])
            case "files":
                self._files(value, path)
            case "registry_login":
                self._login(value, path)
            case "depends_on":
                self._depends_on(value, path)
            case _:
                if (read := _PLAIN[name](value)) not in ("", [], False) and (name, read) != ("restart", "always"):
                    self.options.public[name] = read

    def _interpolated(self, texts: list[str], *, is_command: bool = True) -> list[str]:
        """Interpolate each argument by itself, so that a value with spaces or quotes stays one argument."""
        self.options.variables += [name for text in texts for name in variables_in(text)]
        return [interpolate(text, self._variables, is_command=is_command) for text in texts]

    def _add(self, name: str, written: object, value: object, texts: list[str]) -> None:
        """Store an option; as a secret if it uses a variable."""
        if any(map(variables_in, texts)):
            self.options.secret[name] = value
            self.options.outline[name] = written
        else:
            self.options.public[name] = value

    def _table(self, value: object, known: tuple[str, ...], path: str) -> dict[str, Any]:
        """Return the known fields of a table, and refuse the others."""
        given = {}
        for name, part in _mapping(value, f"the fields {', '.join(known)}").items():
            if folded(name) not in known:
                advice = near_miss(name, known) or f"; there are {', '.join(known)}"
                self.problems.append(Problem(f"is not a field here{advice}", f"{path}.{name}"))
            elif part is not None:
                given[folded(name)] = part
        return given

    def _healthcheck(self, value: object, path: str) -> dict[str, Any]:
        if not isinstance(value, Mapping):
            return {"test": _test(value)}
        readers: dict[str, Callable[[Any], object]] = {"test": _test, "retries": whole_number, "disable": _truth}
        readers |= dict.fromkeys(_INTERVALS, lambda part: seconds_in(_string(part)))
        check: dict[str, Any] = {"test": []}
        for name, part in self._table(value, tuple(readers), path).items():
            with self.at(f"{path}.{name}"):
                check[name] = readers[name](part)
        return {"test": ["NONE"]} if check.pop("disable", False) else check

    def _depends_on(self, value: object, path: str) -> None:
        conditions = {}
        for name, part in value.items() if isinstance(value, Mapping) else dict.fromkeys(_strings(value)).items():
            with self.at(f"{path}.{name}"):
                table = self._table(part, ("condition",), f"{path}.{name}") if isinstance(part, Mapping) else None
                condition = part if table is None else table.get("condition")
                conditions[name] = _one_of(condition or CONDITIONS[0], {each: each for each in CONDITIONS})
        if conditions:
            self.options.public["depends_on"] = conditions

    def _files(self, value: object, path: str) -> None:
        files = {}
        for target, source in _mapping(value, "paths with local files, as /etc/app.conf: ./app.conf").items():
            with self.at(f"{path}.{target}"):
                if isinstance(source, Mapping):
                    table = self._table(source, ("content", "mode"), f"{path}.{target}")
                    content = _string(table.get("content")).encode(errors="replace")
                    files[target] = EmbeddedFile(content, _mode(table.get("mode", 0o644)))
                else:
                    files[target] = self._read_file(_string(source))
                    self.options.files.append(source)
        if files:
            self.options.secret["files"] = files
            self.options.outline["files"] = {target: file.mode for target, file in files.items()}

    def _login(self, value: object, path: str) -> None:
        if not isinstance(value, Mapping):
            if (truth := truth_in(str(value))) is None:
                raise InputError("must be yes, no, or {username: NAME, password: '${VARIABLE}'}")
            self.options.sends_login = self.options.outline["registry_login"] = truth
            return
        table = self._table(value, ("username", "password"), path)
        written = [_string(table.get(name, "")) for name in ("username", "password")]
        if not variables_in(written[1]):
            raise InputError("needs a password from a variable, as ${REGISTRY_TOKEN}, which keeps it out of the file")
        login = RegistryLogin(*self._interpolated(written, is_command=False))
        self._add("registry_login", written[0], login, written)


def _string(value: object) -> str:
    """Return a string. TOML and JSON can have a number where one is meant, as ``user = 1000``."""
    if isinstance(value, bool) or not isinstance(value, str | int | float):
        raise InputError("is missing" if value is None else "must be a string")
    return str(value)


def _strings(value: object) -> list[str]:
    """Return a list of strings; a single one needs no brackets."""
    items = value if isinstance(value, list) else [value]
    if any(isinstance(each, Mapping | list | bool | None) for each in items):
        raise InputError("must be a list of strings; put each in quotes if it has a colon, or is null or true")
    return list(map(_string, items))


def _mapping(value: object, wanted: str) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        raise InputError(f"must contain {wanted}")
    return value


def _truth(value: object) -> bool:
    if (truth := truth_in(str(value))) is None:
        raise InputError("must be yes or no")
    return truth


def whole_number(value: object) -> int:
    """Return a non-negative integer, or raise `InputError`."""
    if not re.fullmatch("[0-9]{1,9}", text := _string(value).strip()):
        raise InputError("must be a whole number")
    return int(text)


def signal_in(text: str) -> str:
    """Return a signal as the options spell it: ``SIGINT`` for ``int``, and a number as it is."""
    name = text.strip().upper()
    if not name or name.isdecimal() or name.startswith("SIG"):
        return name
    return f"SIG{name}"


def _mode(value: object) -> int:
    """Return the permissions of a file. A string is octal, as for chmod."""
    if isinstance(value, int) and not isinstance(value, bool):
        return value
    if not re.fullmatch("(0o?)?[0-7]{3}", text := _string(value).strip()):
        raise InputError("has a mode that is not octal, as 644 or 755")
    return int(text, 8)


def _one_of(value: object, meanings: Mapping[str, str]) -> str:
    word = str(value).strip().lower()
    if word not in meanings:
        *others, last = (each for each in meanings if each != "false")  # what JSON and TOML make of YAML's no
        raise InputError(f'"{brief(str(value), 40)}" is none of {", ".join(others)} and {last}')
    return meanings[word]


def _test(value: object) -> list[str]:
    """Return the test of a health check. A string runs in a shell; a list does not, unless it says so."""
    if value is False or (isinstance(value, str) and value.strip().lower() in ("no", "none", "off")):
        return ["NONE"]
    if isinstance(value, str):
        return ["CMD-SHELL", value]
    test = _strings(value)
    return test if not test or test[0] in _TEST_KINDS else ["CMD", *test]


_PLAIN: Mapping[str, Callable[[Any], object]] = {
    **dict.fromkeys(("name", "user", "working_dir", "hostname"), lambda value: _string(value).strip()),
    **dict.fromkeys(("aliases", "tmpfs", "read_only", "group_add"), _strings),
    "init": _truth,
    "no_new_privileges": _truth,
    "shm_size": lambda value: bytes_in(_string(value)),
    "stop_grace_period": lambda value: seconds_in(_string(value)),
    "stop_signal": lambda value: signal_in(_string(value)),
    "restart": partial(_one_of, meanings=_RESTARTS),
    "max_restarts": lambda value: whole_number(_string(value)),
    "millicores": int,  # which the reader of files takes from capacity.cpu
}
"""The parsers of the simple options, which are never secret."""
