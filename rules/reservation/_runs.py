"""What a node reports of the starts and exits of a container (``docs/logs.md``, "Exits and restarts")."""

import heapq
from typing import Annotated

import msgspec

from ...models.documents import Result

RUNS_FIELD = "runs"
"""The field with the `RunHistory` in the ``data_json`` of a container's result."""

MAX_EXITS = 10
KILLED = 137  # the exit code of a program that got SIGKILL

_Number = Annotated[int, msgspec.Meta(ge=0, lt=2**32)]


class Exit(msgspec.Struct, frozen=True, omit_defaults=True):
    """The record of an exit of a container's program that nobody asked for: its time, code and cause."""

    time: _Number
    code: Annotated[int, msgspec.Meta(ge=0, le=255)] | None = None  # None if its machine went down
    out_of_memory: bool = False
    memory: _Number = 0  # its limit then, in MiB; 0 for none
    revision: _Number = 1  # the one that had last changed the container
    on_trial: bool = False  # whether this exit made that revision fail
    ran_on: bool = False  # whether only one of its processes ended


class RunHistory(msgspec.Struct, frozen=True, omit_defaults=True):
    """The starts and exits of a container, across its revisions. Nodes store it as JSON, too."""

    started: _Number = 0  # when its program started; 0 if that does not run
    restarts: _Number = 0  # how many starts followed an exit
    exits: tuple[Exit, ...] = ()  # the last `MAX_EXITS`, oldest first
    has_exited: bool = False  # whether it has not been started since the last of them
    kills: tuple[Exit, ...] = ()  # the last processes that were killed for memory while it ran on; one a minute
    killed: _Number = 0  # the kernel's count of those since its start, at the last record

    def list_ends(self) -> list[Exit]:
        """Return its exits and kills, oldest first."""
        return list(heapq.merge(self.kills, self.exits, key=lambda ended: ended.time))


class _ResultData(msgspec.Struct):
    """A node's result ``data_json``, parsed only for the starts and exits of the container."""

    runs: RunHistory | None = msgspec.field(default=None, name=RUNS_FIELD)


_decode = msgspec.json.Decoder(_ResultData).decode


def parse_runs(data_json: str) -> RunHistory | None:
    """Return the runs in the data of a result; None if they are missing or malformed."""
    try:
        runs = _decode(data_json or "{}").runs
    except ValueError, RecursionError:
        return None
    return runs and msgspec.structs.replace(runs, exits=runs.exits[-MAX_EXITS:], kills=runs.kills[-MAX_EXITS:])


def read_runs(result: Result | None) -> RunHistory | None:
    """Return the runs in a result, if there is one."""
    return parse_runs(result.data_json) if result else None


def find_last_crash(runs: RunHistory | None) -> Exit | None:
    """Return the latest kill, or exit that was neither a reboot nor the failure of a new revision."""
    exits = runs.list_ends() if runs else ()
    return next((each for each in reversed(exits) if each.code is not None and not each.on_trial), None)
