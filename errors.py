"""The errors of this package, and what they have for programs and for people (``docs/reference/errors.md``)."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from string.templatelib import Template
from typing import Any, ClassVar, Literal, NamedTuple, Self

__all__ = [
    "Conflict",
    "InputError",
    "Internal",
    "NotFound",
    "Overloaded",
    "PermissionDenied",
    "Problem",
    "SchemaError",
    "Unavailable",
    "WorkloadManagerError",
]

_MAX_PROBLEMS = 100
_MAX_MESSAGE_LENGTH = 600  # characters of a message, which can quote what was sent


def printable(text: str) -> str:
    """Escape all characters of a string that cannot be printed, or encoded as UTF-8.

    Zero-width joiners inside words stay, as Persian, Sinhala and emoji are spelled with them.
    """
    if text.isprintable():
        return text
    return "".join(
        c if c.isprintable() or _joins_letters(text, at) else c.encode("unicode_escape", "surrogatepass").decode()
        for at, c in enumerate(text)
    )


def _joins_letters(text: str, at: int) -> bool:
    """Return whether a character is a zero-width joiner or non-joiner after a letter or a symbol that is not ASCII."""
    return text[at] in "\u200c\u200d" and at > 0 and not text[at - 1].isascii() and text[at - 1].isprintable()


def in_words(error: BaseException) -> str:
    """Return the type and the message of any error in one line."""
    try:
        text = _shortened(str(error))
    except Exception:  # noqa: BLE001 - str() of a foreign error can fail in any way
        text = ""
    return f"{type(error).__name__}: {text}" if text else type(error).__name__


Code = Literal["", "warning", "ignored", "route", "index", "login", "no_call", "stranger_limit"]
"""What a front end can know of a message without reading it.

A ``warning`` has to be read before signing, ``ignored`` is about a key of a Compose file that has no effect, ``route``
says which gateway an order uses, and ``index`` is a problem of a store that a rebuild repairs. A server refuses with
``login`` what needs one, with ``no_call`` a call that it lacks, and with ``stranger_limit`` what callers without a
login have asked too much of.
"""


class Hint(NamedTuple):
    """A remedy that an error message suggests, worded both as a command-line flag and as a key for a form."""

    flag: str  # what works in a terminal; the message has these words
    key: str | None = None  # what works in a form, usually a key of a Compose file; None if it needs a terminal

    @classmethod
    def listing(cls, name: str, values: Iterable[str], *, command: str = "") -> Self:
        """Return the hint for a flag that can be repeated, and has a list of the same name in a Compose file."""
        values = list(values)
        flags = [command, *(f"--{name} {value}" for value in values)]
        return cls(" ".join(flags).lstrip(), f"x-workloadmanager: {{{name}: [{', '.join(values)}]}}")

    def __str__(self) -> str:
        return self.flag


UP = Hint("up")
"""The command, for a message whose advice no form can follow."""


class Message(str):
    """The string of an error or a note, which also carries a code, a suggestion and hints for other front ends.

    A template can hold hints and other messages. A ``suggestion`` says what to do, and is added after a semicolon.
    """

    code: Code
    hints: tuple[Hint, ...]
    suggestion: str

    def __new__(
        cls, text: str | Template, suggestion: str | Template = "", *, code: Code = "", hints: tuple[Hint, ...] = ()
    ) -> Self:
        if isinstance(text, cls) and not (suggestion or code or hints):
            return text
        cause, first_hints = _render(text)
        suggested, last_hints = _render(suggestion)
        message = super().__new__(cls, f"{cause}; {suggested}" if suggested else cause)
        message.code = code
        message.hints = hints + first_hints + last_hints
        message.suggestion = suggested
        return message

    @property
    def cause(self) -> str:
        """The sentence without its suggestion."""
        return self.removesuffix(f"; {self.suggestion}") if self.suggestion else str(self)


def as_warning(text: str | Template) -> Message:
    """Return a remark that the customer has to read before signing."""
    return Message(t"Warning: {Message(text)}", code="warning")


def _render(text: str | Template) -> tuple[str, tuple[Hint, ...]]:
    """Return a text as a printable string, and its hints."""
    words = []
    hints = list[Hint]()
    for part in text if isinstance(text, Template) else [text]:
        value, form = (part, "") if isinstance(part, str) else (part.value, part.format_spec)
        words.append(format(value, form))
        hints += [value] if isinstance(value, Hint) else value.hints if isinstance(value, Message) else []
    return printable("".join(words)), tuple(hints)


def _shortened(sentence: str) -> str:
    """Make a sentence printable, and leave out its middle if it is too long. Idempotent."""
    if len(sentence) > 2 * _MAX_MESSAGE_LENGTH:  # escaping is slow
        sentence = sentence[:_MAX_MESSAGE_LENGTH] + sentence[-_MAX_MESSAGE_LENGTH:]
    shown = printable(sentence)
    half = _MAX_MESSAGE_LENGTH // 2
    return shown if len(shown) <= _MAX_MESSAGE_LENGTH else f"{shown[: half - 2]} … {shown[1 - half :]}"


@dataclass(frozen=True, slots=True)
class Problem:
    """One validation error in a request or a file: what is wrong, and at which field or line."""

    message: str  # one sentence, without the path
    path: str = ""  # the field, as ``data_reservation.containers[0].node_id``; empty for the whole
    source: str = ""  # the file, by the name that the user gave; empty for a message
    line: int = 0  # the line in that file, counted from 1; 0 if there is none
    next_step: str = ""  # becomes the error's `next_step` if this is its only problem
    # A `Message` brings these along.
    code: Code = field(default="", compare=False, repr=False)
    hints: tuple[Hint, ...] = field(default=(), compare=False, repr=False)

    def __post_init__(self) -> None:
        if isinstance(self.message, Message):
            object.__setattr__(self, "code", self.message.code or self.code)
            object.__setattr__(self, "hints", self.message.hints + self.hints)
        object.__setattr__(self, "message", str(_shortened(self.message)))
        object.__setattr__(self, "path", _shortened(self.path))

    @property
    def place(self) -> str:
        """The file and the line, as ``file:line``, as far as they are known."""
        return f"{self.source}:{self.line}" if self.source and self.line else self.source

    def __str__(self) -> str:
        """Return ``file:line: path: message`` with the parts that are known."""
        return ": ".join(part for part in (self.place, self.path, self.message) if part)

    def as_dict(self) -> dict[str, Any]:
        """Return the parts that are known as plain data."""
        return _known({"message": self.message, "path": self.path, "source": self.source, "line": self.line})


class WorkloadManagerError(Exception):
    """The base of every error of this package. ``docs/reference/errors.md`` describes its attributes."""

    kind: ClassVar[str] = "internal"

    def __init__(
        self,
        message: str,
        *,
        path: str = "",
        call: str = "",
        errors: Iterable[Problem] = (),
        next_step: str = "",
        advice: str = "",
    ) -> None:
        self.errors: tuple[Problem, ...] = tuple(errors)
        self.message = str(message if self.errors else _shortened(message))
        self._message = message if isinstance(message, Message) else None
        super().__init__(self.message)
        self.path = _shortened(path)
        self.call = call
        self.next_step = printable(next_step)
        self.advice = advice

    def __reduce__(self) -> tuple[object, ...]:
        """Copy and pickle it without its constructor, as those of subclasses take other arguments."""
        return Exception.__new__, (type(self), *self.args), self.__getstate__()

    def __str__(self) -> str:
        """Return the path, if there is one, and the sentence."""
        return f"{self.path}: {self.message}" if self.path else self.message

    @property
    def problems(self) -> tuple[Problem, ...]:
        """All problems: those in ``errors``, or else the error itself as the only one."""
        return self.errors or (Problem(self.message, self.path, hints=self.hints),)

    @property
    def hints(self) -> tuple[Hint, ...]:
        """Those of its message, and of all its problems."""
        own = self._message.hints if self._message else ()
        return own + tuple(hint for problem in self.errors for hint in problem.hints)

    @property
    def code(self) -> Code:
        """That of its message, if that is a `Message`."""
        return self._message.code if self._message else ""

    @property
    def suggestion(self) -> str:
        """The end of its message that says what to do, if that is a `Message` with one."""
        return self._message.suggestion if self._message else ""

    @property
    def cause(self) -> str:
        """Its message without the `suggestion`."""
        return self._message.cause if self._message and self.suggestion else self.message

    def as_dict(self) -> dict[str, Any]:
        """Return the parts that are known as plain data: kind, message, path, call, errors."""
        errors = [problem.as_dict() for problem in self.errors]
        return _known(
            {"kind": self.kind, "message": self.message, "path": self.path, "call": self.call, "errors": errors}
        )


def _known(parts: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in parts.items() if value}


class InputError(WorkloadManagerError):
    """A value is missing, unknown, of the wrong type or out of range."""

    kind = "input"

    @classmethod
    def of(cls, problems: Iterable[Problem], *, call: str = "") -> Self:
        """Make one error from several problems, in order. It has the first hundred."""
        all_problems = tuple(problems)
        if not all_problems:
            raise ValueError("an error needs at least one problem")
        if len(all_problems) == 1:
            (only,) = all_problems
            message = f"{only.place}: {only.message}" if only.place else only.message
            return cls(message, path=only.path, call=call, errors=all_problems, next_step=only.next_step)
        listed = all_problems[:_MAX_PROBLEMS]
        if listed != all_problems:
            listed += (Problem(f"these are the first {_MAX_PROBLEMS} of {len(all_problems):,} mistakes"),)
        return cls(f"{len(all_problems):,} mistakes: {'; '.join(map(str, listed))}", call=call, errors=listed)

    @classmethod
    def raise_if_any(cls, problems: Iterable[Problem]) -> None:
        """Raise one error for all problems, unless there are none."""
        if all_problems := tuple(problems):
            raise cls.of(all_problems)


class SchemaError(InputError):
    """A model, a manifest or a docstring block does not follow the schema language."""


class NotFound(WorkloadManagerError):
    """There is no reservation, workload, user, farm or node with that id."""

    kind = "not_found"


class PermissionDenied(WorkloadManagerError):
    """The signature does not verify, or the sender is not allowed to do this."""

    kind = "permission"


class Conflict(WorkloadManagerError):
    """The state does not allow it: a wrong step, a replayed signature, a name that is taken."""

    kind = "conflict"


class Overloaded(WorkloadManagerError):
    """Too many messages are waiting; try again in a moment."""

    kind = "overloaded"


class Unavailable(WorkloadManagerError):
    """A needed part does not run or answer. It is unknown whether anything was stored."""

    kind = "unavailable"


class Internal(WorkloadManagerError):
    """A bug in this package; the log of the host has the details."""

    kind = "internal"
    request = ""  # its name in the log

    @classmethod
    def logged(cls, request: str) -> Self:
        """Return the error for an exception that was logged with the id of a request."""
        where = f"the log of the host has the details, under request {request}"
        error = cls(f"a fault in the package, not in what was sent; {where}")
        error.request = request
        return error
