"""The errors of this package, and what they have for programs and for people (``docs/reference/errors.md``)."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any, ClassVar, Self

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


def split_advice(message: str) -> tuple[str, str]:
    """Return the cause in a message, and what to do about it. Messages have the form ``cause; advice``."""
    cause, _, advice = message.partition("; ")
    return cause, advice


def _shortened(sentence: str) -> str:
    """Make a sentence printable, and leave out its middle if it is too long. Idempotent."""
    if len(sentence) > 2 * _MAX_MESSAGE_LENGTH:  # escaping is slow
        sentence = sentence[:_MAX_MESSAGE_LENGTH] + sentence[-_MAX_MESSAGE_LENGTH:]
    shown = printable(sentence)
    half = _MAX_MESSAGE_LENGTH // 2
    return shown if len(shown) <= _MAX_MESSAGE_LENGTH else f"{shown[: half - 2]} … {shown[1 - half :]}"


@dataclass(frozen=True, slots=True)
class Problem:
    """One validation error in a message or a file."""

    message: str  # one sentence, without the path
    path: str = ""  # the field, as ``data_reservation.containers[0].node_id``; empty for the whole
    source: str = ""  # the file, by the name that the user gave; empty for a message
    line: int = 0  # the line in that file, counted from 1; 0 if there is none
    next_step: str = ""  # becomes the error's `next_step` if this is its only problem

    def __post_init__(self) -> None:
        object.__setattr__(self, "message", _shortened(self.message))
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
        self.message = message if self.errors else _shortened(message)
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
        return self.errors or (Problem(self.message, self.path),)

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
