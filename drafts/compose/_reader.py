"""What all parts of a Compose file are read with: its variables, its folder, and the lists of refusals and notes."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import replace

from ...amounts import truth_in
from ...errors import InputError, Problem
from ...schema import brief, closest
from ...text_files import text_of, unseen_near
from ._folder import Folder
from ._interpolation import Value, assignments, interpolated, raw_assignments
from ._keys import Keys
from ._project import Project, Reading, Sealed
from ._tree import MAX_FILE_SIZE, NOT_TEXT, Part

_OWN = "WORKLOADMANAGER_"  # the beginning of variables with the customer's passphrase and logins
_MAX_WORK = 4 * 2**20  # characters of all values together, which anchors and variables can repeat
MAX_PROBLEMS = 99


class PastLimit(Exception):
    """Ends the reading at once. Its argument is the `Problem`."""


class Reader:
    """Reads values. Only those that are used read variables, so no other variable of the shell is listed or needed.

    Attributes:
        project: what was read so far.
        problems: the refusals.
        dotenv: the variables of ``.env``.
        empty: the first place of each variable that is used, not set, and without a default.
        uses: the places of each variable that is used, with what is written there.
    """

    def __init__(self, top: Part, folder: Folder, shell: Mapping[str, str], *, may_keep: bool) -> None:
        self.top, self.folder, self._shell, self._may_keep = top, folder, shell, may_keep
        self.project, self.problems = Project(), list[Problem]()
        self.dotenv, self.empty = dict[str, Value](), dict[str, Part]()
        self.uses = dict[str, list[tuple[Part, str]]]()
        self._work = 0

    @contextmanager
    def at(self, part: Part) -> Iterator[None]:
        """Note the refusal of a ``with`` block, and go on after it."""
        try:
            yield
        except InputError as error:
            self.problems += error.errors or [part.problem(error.message)]

    def refuse(self, part: Part, message: str) -> None:
        """Refuse the project for a part, and go on."""
        self.problems.append(part.problem(message))

    def note(self, part: Part, message: str) -> None:
        """Say that a part works otherwise than in Docker."""
        self.project.notes.append(part.problem(message))

    def spend(self, part: Part, amount: int) -> None:
        """Count characters towards the limit of a project."""
        self._work += amount
        if len(self.problems) > MAX_PROBLEMS:
            raise PastLimit(part.problem("the file is not read further, as it has so many mistakes"))
        if self._work > _MAX_WORK:
            raise PastLimit(part.problem(f"the values up to here have more than {_MAX_WORK // 2**20} MiB together"))

    def table(self, part: Part, keys: Keys) -> dict[str, Part]:
        """Return the fields of a mapping that are taken and have a value. Note or refuse the others."""
        taken = dict[str, Part]()
        for key, each in part.fields().items():
            self.spend(each, 256)
            if key in keys.taken:
                taken |= {} if each.content is None else {key: each}
            elif key in keys.ignored or key in keys.refused:
                self._not_taken(each, keys.ignored.get(key, ""), keys.refused.get(key, ""))
            elif not key.startswith("x-"):
                guess = closest(key, (*keys.taken, *keys.ignored, *keys.refused), cutoff=0.7)
                advice = f"did you mean {guess}?" if guess else "check its indentation, or leave it out"
                self.refuse(each, f"is not a key here; {advice}{unseen_near(key, 1)}")
        return taken

    def _not_taken(self, part: Part, note: str, refusal: str) -> None:
        if part.content and note:
            self.note(part, f"is ignored: {note}")
        elif part.content and part.content != "false":
            self.refuse(part, refusal)

    def variable(self, name: str) -> Value | None:
        """Return a variable of the shell, or else of ``.env``."""
        if name in self._shell and not name.startswith(_OWN):
            return Value(self._shell[name], of_shell={name: None})
        return self.dotenv.get(name)

    def passed_on(self, part: Part, name: str) -> Value:
        """Return the value of a variable that a file only names."""
        variable, value = self.variable(name), Value(written=f"${{{name}}}")
        value.text = value.read(variable or Value(unset={name: True}))
        value.given |= {name: value.text} if variable else {}
        return self.used(part, value)

    def value(self, part: Part) -> Value:
        """Return a text with what it reads. The caller sees to its ``demand``."""
        typed = part.typed()
        try:
            return self.used(part, interpolated(typed, self.variable))
        except InputError as error:
            raise part.error(error.errors[0].message if error.errors else error.message) from error

    def used(self, part: Part, value: Value) -> Value:
        """Note that a value goes into the reservation."""
        self.spend(part, 16 + len(value.text) + len(value.written) + len(value.given) + len(value.unset))
        if NOT_TEXT.search(value.text):
            raise part.error("has a zero byte, or a value that is not UTF-8")
        self.project.shell_variables += value.of_shell
        for name in (*value.given, *value.unset):
            self.uses.setdefault(name, []).append((part, value.written))
        for name, has_default in value.unset.items():
            if not has_default:
                self.empty.setdefault(name, part)
        return value

    def text(self, part: Part) -> str:
        """Return a text that is not sealed, without spaces around it."""
        value = self.value(part)
        if value.demand:
            raise part.error(value.demand)
        return value.text.strip()

    def truth(self, part: Part, *, default: bool = False) -> bool:
        """Return yes or no."""
        truth = truth_in(text) if (text := self.text(part)) else default
        if truth is None:
            raise part.error("must be true or false")
        return truth

    def sealed(self, part: Part, service: str, field: Sealed, value: Value, name: str = "") -> bool:
        """Note what a sealed part of a service reads, and tell whether that is any variable."""
        reading = Reading(service, field, name, value.written, value.given, tuple(value.unset))
        if value.demand:
            self.lacks(reading, part.problem(value.demand))
        elif value.given or value.unset:
            self.project.readings.append(reading)
        return bool(value.given or value.unset)

    def lacks(self, reading: Reading, refusal: Problem) -> None:
        """Refuse the project for what this computer lacks, unless a reservation may have it."""
        if self._may_keep:
            self.project.readings.append(replace(reading, refusal=refusal))
        else:
            self.problems.append(refusal)

    def text_file(self, name: str) -> str:
        """Return a text of the folder, in any Unicode encoding."""
        content = self.folder.read(name, MAX_FILE_SIZE).content
        if len(content) > MAX_FILE_SIZE:
            raise PastLimit(
                Problem(f"is larger than {MAX_FILE_SIZE // 1024} KiB, the most for such a file", source=name)
            )
        self.project.files.append(name)
        return text_of(content, name)

    def read_variables(self, name: str, into: dict[str, Value], *, is_raw: bool = False) -> list[str]:
        """Add the variables of a file to those before it, which it can use. Return the names without a value."""
        text, whole, alone = self.text_file(name), Part(None, source=name), []
        self.spend(whole, len(text) + len(into))

        def lookup(variable: str) -> Value | None:
            found = self.variable(variable) or into.get(variable)
            self.spend(whole, len(found.text) + len(found.given) + len(found.unset) if found else 0)
            return found

        for found in raw_assignments(text) if is_raw else assignments(text, brief(name), lookup):
            self.spend(whole, 16)
            if isinstance(found, Problem):
                self.problems.append(found)
            elif found[1]:
                into[found[0]] = found[1]
            else:
                alone.append(found[0])
        return alone
