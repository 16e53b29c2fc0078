"""What an operation tells its caller while it works."""

from collections.abc import Callable
from dataclasses import dataclass

from ..errors import printable
from ..models.replies import SigningProgress
from ._app import App


@dataclass(frozen=True)
class Event:
    """The base of the events that an operation such as ``up`` reports to its caller. Each prints as one line."""

    text: str

    def __str__(self) -> str:
        return printable(self.text)


class Step(Event):
    """An event that tells the caller of an operation on an app, such as ``up``, that a major step begins or is done."""


class Progress(Event):
    """An event with a detail of a running operation such as ``up``: what a node does, or a line of build output."""


class Notice(Event):
    """An event with a warning or a note for the customer, from a running operation on an app, such as ``up``."""


@dataclass(frozen=True)
class Question(Event):
    """An event that asks the caller whether an operation on an app may go on with an unplanned step.

    The operation is about to do something that its plan could not show. Raise an exception to stop it.
    """

    refusal: str = "nothing is signed"  # how things stand if it is stopped


@dataclass(frozen=True)
class Signed(Event):
    """An event that tells the caller of an operation such as ``up`` that the server has the customer's signature."""

    app: App
    signatures: SigningProgress | None = None  # who has signed a deletion or an extension


OnEvent = Callable[[Event], object]
