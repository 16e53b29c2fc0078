"""Typed access to the values of a Compose file. It interpolates them, enforces limits, and collects errors."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from copy import copy
from dataclasses import replace
from typing import NamedTuple

from ...common.amounts import truth_in
from ...common.text_files import text_of, unseen_near
from ...common.words import brief
from ...errors import InputError, Message, Problem
from ...schema import closest
from ._folder import Folder
from ._interpolation import SET_VARIABLE, InterpolatedValue, assignments, interpolated, raw_assignments
from ._keys import ComposeKeys
from ._project import DeployedProject, LocalDependency, Project, Sealed
from ._tree import MAX_FILE_SIZE, NOT_TEXT, SourceValue

_RESERVED_PREFIX = "WORKLOADMANAGER_"  # never read: such variables hold the customer's passphrase and logins
_MAX_TOTAL_LENGTH = 4 * 2**20  # characters of all values together, which anchors and variables can repeat
MAX_PROBLEMS = 99
PROJECT_NAME = "COMPOSE_PROJECT_NAME"


class VariableAdvice(NamedTuple):
    """The phrases that tell the customer how to set a Compose file's variables or profiles, for error messages.

    The ends of the messages that depend on where variables come from. The defaults are for a terminal.
    """

    set_variable: str = SET_VARIABLE
    is_unset: str = "is not set, neither in .env nor in the shell"
    choose_profile: str = ": neither --profile nor COMPOSE_PROFILES has one of these"


class LimitExceeded(Exception):
    """Raised when a Compose file passes a limit on size or count, to stop reading. Its argument is a `Problem`."""


def read_switch(text: str) -> bool | None:
    """Parse a boolean of the shell, which can also be 1 or 0; None for other strings."""
    return {"1": True, "t": True, "0": False, "f": False}.get(text.strip().lower(), truth_in(text))


class ComposeReader:
    """Reads typed values from one Compose file, interpolates their variables, and collects errors and notes.

    Values are interpolated on demand, so unused variables are not needed.

    Attributes:
        project: what was read so far.
        problems: the validation errors.
        dotenv: the variables of ``.env``.
        empty: the first use of each variable that is unset and has no default.
        uses: all uses of each variable, with the string before interpolation.
        advice: how messages about variables end.
        name: the name of the project, once it is known; it can be that of the folder.
        deployed: what its reservation has already.
        has_overlays: whether further files are merged into ``top``.
        has_env_files: whether other files take the place of ``.env``, or that is turned off.
    """

    def __init__(
        self,
        top: SourceValue,
        folder: Folder,
        shell: Mapping[str, str],
        *,
        may_keep: bool,
        max_length: int = _MAX_TOTAL_LENGTH,
    ) -> None:
        self.top = top
        self.folder = folder
        self._shell = shell
        self._may_keep = may_keep
        self.project = Project()
        self.problems = list[Problem]()
        self.dotenv = dict[str, InterpolatedValue]()
        self.empty = dict[str, SourceValue]()
        self.uses = dict[str, list[tuple[SourceValue, str]]]()
        self.advice = VariableAdvice()
        self.name = ""
        self.deployed = DeployedProject()
        self.has_overlays = False
        self.has_env_files = False
        self._total_length = 0
        self._max_length = max_length

    @property
    def app_name(self) -> str:
        """The name of its app. That of a pasted file can differ from the name of the project."""
        return self.deployed.name or self.name

    @contextmanager
    def at(self, part: SourceValue) -> Iterator[None]:
        """Record the error of a ``with`` block, and continue after it."""
        try:
            yield
        except InputError as error:
            self.problems += error.errors or [replace(part.problem(error.message), hints=error.hints)]

    @contextmanager
    def aside(self) -> Iterator[ComposeReader]:
        """Yield a reader that keeps its errors, notes and variables to itself, within the limits of this one."""
        own = copy(self)
        own.project = Project()
        own.problems = []
        own.empty = {}
        own.uses = {}
        yield own
        self._total_length = own._total_length  # noqa: SLF001 - of this class

    def refuse(self, part: SourceValue, message: str) -> None:
        """Record a validation error, and continue."""
        self.problems.append(part.problem(message))

    def note(self, part: SourceValue, message: str) -> None:
        """Record a difference from Docker."""
        self.project.notes.append(part.problem(message))

    def ignore(self, part: SourceValue, reason: str) -> None:
        """Record that a value has no effect."""
        self.note(part, Message(f"is ignored: {reason}", code="ignored"))

    def note_unset(self) -> None:
        """Record a note for each variable that is unset, unless it has a default or an error."""
        refused = {name for reading in self.project.readings if reading.refusal for name in reading.unset}
        for name, part in self.empty.items():
            if name not in refused:
                danger = ", so a password stays empty" if name in self.project.unset_passwords else ""
                self.note(part, f"the variable {brief(name)} {self.advice.is_unset}{danger}")

    def spend(self, part: SourceValue, amount: int) -> None:
        """Count characters towards the limit of a project."""
        self._total_length += amount
        if len(self.problems) > MAX_PROBLEMS:
            raise LimitExceeded(part.problem("the file is not read further, as it has too many errors"))
        if self._total_length > self._max_length:
            raise LimitExceeded(
                part.problem(f"the values up to here have more than {self._max_length / 2**20:g} MiB together")
            )

    def table(self, part: SourceValue, keys: ComposeKeys) -> dict[str, SourceValue]:
        """Return the fields of a mapping that are taken and have a value. Note or refuse the others."""
        taken = dict[str, SourceValue]()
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

    def _not_taken(self, part: SourceValue, note: str, refusal: str) -> None:
        if part.content and note:
            self.ignore(part, note)
        elif part.content and part.content != "false":
            self.refuse(part, refusal)

    def variable(self, name: str) -> InterpolatedValue | None:
        """Return a variable of the shell, or else of ``.env``. As in Compose, one variable has the project's name."""
        if name == PROJECT_NAME and self.name:
            return InterpolatedValue(self.name)
        if name in self._shell and not name.startswith(_RESERVED_PREFIX):
            return InterpolatedValue(self._shell[name], of_shell={name: None})
        return self.dotenv.get(name)

    def switch(self, name: str) -> bool | None:
        """Return a variable of Compose that turns something on or off; None if it is not set."""
        variable = self.variable(name)
        return read_switch(variable.text) if variable else None

    def passed_on(self, part: SourceValue, name: str) -> InterpolatedValue:
        """Return the value of a variable that the file names without a value."""
        variable = self.variable(name)
        value = InterpolatedValue(written=f"${{{name}}}")
        value.text = value.read(variable or InterpolatedValue(unset={name: True}))
        value.given |= {name: value.text} if variable else {}
        return self.used(part, value)

    def value(self, part: SourceValue) -> InterpolatedValue:
        """Interpolate a part. The caller has to handle its ``demand``."""
        typed = part.typed()
        try:
            return self.used(part, interpolated(typed, self.variable, self.advice.set_variable))
        except InputError as error:
            raise part.error(error.errors[0].message if error.errors else error.message) from error

    def used(self, part: SourceValue, value: InterpolatedValue) -> InterpolatedValue:
        """Record that a value goes into the reservation."""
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

    def text(self, part: SourceValue) -> str:
        """Return a string that will not be sealed, interpolated and stripped."""
        value = self.value(part)
        if value.demand:
            raise part.error(value.demand)
        return value.text.strip()

    def truth(self, part: SourceValue, *, default: bool = False) -> bool:
        """Return a boolean."""
        truth = truth_in(text) if (text := self.text(part)) else default
        if truth is None:
            raise part.error("must be true or false")
        return truth

    def read_whole_list(
        self, key: SourceValue, flag: str, given: Sequence[str]
    ) -> list[tuple[SourceValue, str]] | None:
        """Return the values of a flag, or else of its key: none for ``none``, and None if both are missing."""
        if not given and key.content is None:
            return None
        entries = list[tuple[SourceValue, str]]()
        with self.at(key):
            texts = [(SourceValue(None, flag), text) for text in given] or self._list_texts(key)
            entries = [(part, word) for part, text in texts for word in text.replace(",", " ").split()]
        self.spend(key, 1024 * len(entries))
        if given and not entries:
            self.refuse(SourceValue(None, flag), "is empty; for the empty list, write none")
        for part, word in entries:
            if word.lower() == "none":
                if len(entries) > 1:
                    self.refuse(part, "none cannot stand beside other values")
                return []
        return entries

    def _list_texts(self, part: SourceValue) -> list[tuple[SourceValue, str]]:
        """Return the strings of a list. YAML reads ``git: 22`` as a mapping, which counts as ``git:22``."""
        if isinstance(part.content, list):
            return [entry for item in part.content for entry in self._list_texts(item)]
        if isinstance(part.content, dict):
            fields = part.content.items()
            return [(item, f"{name}:{text}") for name, value in fields for item, text in self._list_texts(value)]
        return [(part, self.text(part))]

    def sealed(self, part: SourceValue, service: str, field: Sealed, value: InterpolatedValue, name: str = "") -> bool:
        """Record the variables that a sealed part of a service uses, and return whether there are any."""
        reading = LocalDependency(service, field, name, value.written, value.given, tuple(value.unset))
        if value.demand:
            self.lacks(reading, part.problem(value.demand))
        elif value.given or value.unset:
            self.project.readings.append(reading)
        return bool(value.given or value.unset)

    def lacks(self, reading: LocalDependency, refusal: Problem) -> None:
        """Record a missing variable or file: as an error, or for later if a reservation may have the value."""
        if self._may_keep:
            self.project.readings.append(replace(reading, refusal=refusal))
        else:
            self.problems.append(refusal)

    def text_file(self, name: str) -> str:
        """Return the content of a text file in the folder, in any Unicode encoding."""
        content = self.folder.read(name, MAX_FILE_SIZE).content
        if len(content) > MAX_FILE_SIZE:
            raise LimitExceeded(
                Problem(f"is larger than {MAX_FILE_SIZE // 1024} KiB, the maximum for such a file", source=name)
            )
        self.project.files.append(name)
        return text_of(content, name)

    def parse_variables(
        self,
        name: str,
        text: str,
        into: dict[str, InterpolatedValue],
        own: Mapping[str, InterpolatedValue] | None = None,
        *,
        is_raw: bool = False,
    ) -> list[str]:
        """Add the variables of a file to those before it. Return the names without a value.

        As in Compose, it can use those of the shell and ``.env``, then a service's ``own``, and then those before it.
        """
        whole = SourceValue(None, source=name)
        alone = []
        self.spend(whole, len(text) + len(into))

        def lookup(variable: str) -> InterpolatedValue | None:
            found = self.variable(variable) or (own or {}).get(variable) or into.get(variable)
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
                if self.variable(found[0]):  # which then replaces an earlier line
                    into.pop(found[0], None)
        return alone
