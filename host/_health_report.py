"""What health checks report. Nodes and clients need these types, and none of the server's checks."""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, Self

import msgspec


class CheckState(StrEnum):
    """The result of a health check: ok, a warning, or wrong."""

    ok = "ok"
    warning = "warning"
    wrong = "wrong"


@dataclass(frozen=True, slots=True)
class Check:
    """The outcome of one health check of the server: its name, its state, a message, and what to do next."""

    name: str  # one word
    state: CheckState
    sentence: str  # what was found
    next: str = ""  # what to do; can be empty


@dataclass(frozen=True, slots=True)
class Health:
    """The health of a workload manager, with all checks."""

    alive: bool  # whether its threads run and its writer answers; if not, restart it
    ready: bool  # whether it accepts work; if not, the checks say why
    checks: tuple[Check, ...]

    @classmethod
    def of(cls, facts: Mapping[str, Any]) -> Self:
        """Return the health for the result of `as_dict`.

        Raises:
            ValueError: the argument has another form.
        """
        return msgspec.convert(facts, cls)

    def as_dict(self) -> dict[str, Any]:
        """Return it as plain data."""
        data: dict[str, Any] = msgspec.json.decode(msgspec.json.encode(self))
        return data
