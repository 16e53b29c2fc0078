"""The types that a node agent shares with its callbacks, and helpers for them."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, Protocol, Self, cast

from ...common.words import brief
from ...rules import embedded_text, parse_gwid
from ...schema import Enumeration

MAX_MESSAGE_LENGTH = 1000  # characters in the message of a result
_WITHOUT_REVISION = {"number": 1, "since": 0, "current": 0}  # until the first change, the server sends none


class Workload(Protocol):
    """A workload as a node gets it: an object of ``tfgrid.workloads.reservation.workload.1``."""

    workload_id: str
    user: str
    type: Enumeration
    content: Any
    created: int
    duration: int
    to_delete: bool


Changes = Sequence[tuple[Workload | None, Workload]]
"""The new versions of a reservation's services, each after the version that has run, if any."""


class NodeMessage(str):
    """A node's message to the customer, with the ``facts`` that programs get as fields, so that none reads its words.

    It stays whole as the argument of an exception.
    """

    facts: Mapping[str, object]

    def __new__(cls, text: str, **facts: object) -> Self:
        message = super().__new__(cls, text)
        message.facts = facts
        return message

    def __str__(self) -> Self:
        return self


def facts_of(message: str) -> dict[str, object]:
    """Return the facts of a `NodeMessage`. Any other text has none."""
    return dict(message.facts) if isinstance(message, NodeMessage) else {}


def split_facts(message: str) -> tuple[str, dict[str, Any]]:
    """Return a message as an ordinary string, which can be stored or sent, and its facts."""
    return str.__str__(message), facts_of(message)


def reword(message: str, text: str) -> str:
    """Return a text with the facts of a message."""
    return NodeMessage(text, **message.facts) if isinstance(message, NodeMessage) else text


class InProgress(Exception):
    """Raised by a node agent's callback whose work is not finished yet.

    Raised by `deploy`, `change` or `delete` to be called again in the next round. The customer sees the text.
    """


class AwaitsUpload(InProgress):
    """Raised by a node agent's callback while it waits for the customer to upload an image."""


class Late(InProgress):
    """Raised by the ``change`` callback when a workload's update is overdue, but must not be rolled back."""


class NotRunning(InProgress):
    """Raised by a node agent's ``deploy`` callback for a restart that is not done, to report the workload as down."""


class StartFailed(RuntimeError):
    """Raised when a workload's new version fails, and there is no earlier version to roll back to.

    Raised by `change` for a failed version that has nothing to go back to. It is retried, as a new workload is.
    """


class WorkloadPhase(Enum):
    """A workload's phase in the node agent, in memory only. An update's steps are journaled, to survive restarts."""

    NEW = auto()  # the first attempt of its version has no outcome yet
    RESTORING = auto()  # it ran before an agent restart, a revision or one of many exits; it has not failed yet
    SWITCHING = auto()  # it is being suspended, or started again after that
    RUNNING = auto()
    DOWN = auto()  # it failed, and waits for the next attempt
    STARTING = auto()  # it failed, and an attempt is in progress
    RECOVERING = auto()  # it exited and runs again, but not yet for a whole backoff


@dataclass(slots=True)
class Round:
    """What a node agent has done in one round of polling, deploying and reporting."""

    deployed: list[str] = field(default_factory=list)  # the global ids of the workloads that were deployed
    failed: list[str] = field(default_factory=list)  # those that could not be deployed
    deleted: list[str] = field(default_factory=list)
    reported: int = 0  # how many reports the server accepted
    waiting: int = 0  # how many reports wait for the next round
    in_progress: list[str] = field(default_factory=list)  # those that need more time
    changed: list[str] = field(default_factory=list)  # those that run a new version
    reverted: list[str] = field(default_factory=list)  # those whose new version failed, or was refused


@dataclass(frozen=True, slots=True)
class Callbacks:
    """The functions that a node agent calls to deploy and manage workloads (``docs/reference/client.md``)."""

    deploy: Callable[[Workload], object]
    delete: Callable[[Workload], object]
    check: Callable[[Workload], str] | None
    replace: Callable[[Workload], object]
    describe: Callable[[Workload], object]
    change: Callable[[Workload, Workload], object] | None
    refresh: Callable[[Workload], object]
    verify: Callable[[Workload], Workload]
    prepare: Callable[[Workload | None, Workload], object] | None
    before_changes: Callable[[Changes], None]


def reservation_of(gwid: str) -> int:
    """Return the reservation id in a global workload id."""
    return parse_gwid(gwid).reservation_id


def revision_of(content: Mapping[str, Any], name: str = "since") -> int:
    """Return ``since``, ``number`` or ``current`` of the revision in the content of a workload."""
    revision = content.get("revision")
    value = revision.get(name) if isinstance(revision, Mapping) else None
    return value if type(value) is int else _WITHOUT_REVISION[name]


def workload_from(data: Mapping[str, Any]) -> Workload:
    """Return a workload of the journal as an object."""
    from .._calls import REGISTRY  # slow to load

    return cast("Workload", REGISTRY.get("tfgrid.workloads.reservation.workload.1").convert(data))


def one_line(text: str, max_length: int = MAX_MESSAGE_LENGTH) -> str:
    return reword(text, brief(" ".join(text.split()), max_length))


def error_message(error: Exception) -> str:
    """Return the message of an error on one line, or its type if it has none."""
    try:
        text = one_line(str(error))
    except Exception:  # noqa: BLE001 - the __str__ of a foreign error can fail
        text = ""
    return text or type(error).__name__


def check_data(data: object) -> object:
    """Return the data of a result; raise if JSON cannot hold it."""
    embedded_text(data)
    return data
