"""The phases of a task, and the table of the events that lead from one to the next."""

from collections.abc import Mapping
from enum import StrEnum, auto
from typing import Final


class TaskPhase(StrEnum):
    """The internal phase of a node's work on one workload, such as preparing, running or stopping.

    What it tells the customer is its `TaskStatus`.
    """

    PREPARING = auto()  # pulls, mounts, deletes, or waits for other tasks
    STOPPING = auto()  # waits for the program of its container to end
    CREATED = auto()  # its network is set up, or its container exists and has populated its volumes
    RUNNING = auto()  # the program of its container was started
    COMPLETED = auto()  # that program has ended for good
    HELD = auto()  # its container runs without its program, for a command of the customer
    PAUSED = auto()  # its container is stopped until a volume has grown
    DRAIN_REQUESTED = auto()  # its volume can grow only after the containers that mount it have stopped
    DRAINING = auto()  # the agent has told those containers to stop
    FINISHED = auto()  # its thread has ended


class TaskEvent(StrEnum):
    """An event, such as start or stop, that moves a node's task for a workload from one phase to the next."""

    STOP = auto()
    STOPPED = auto()
    CREATE = auto()
    START = auto()
    RESTART = auto()
    COMPLETE = auto()
    HOLD = auto()
    RELEASE = auto()
    PAUSE = auto()
    RESUME = auto()
    REQUEST_DRAIN = auto()
    DRAIN = auto()
    DRAINED = auto()
    RETRY = auto()  # podman has hung, and the work begins again
    FINISH = auto()


_LIVE: Final = tuple(phase for phase in TaskPhase if phase is not TaskPhase.FINISHED)

_ROWS: Final = (
    # A container. One that is found running is started without being created, and a backup container more than once.
    (TaskEvent.STOP, (TaskPhase.PREPARING, TaskPhase.CREATED), TaskPhase.STOPPING),
    (TaskEvent.STOPPED, (TaskPhase.STOPPING,), TaskPhase.PREPARING),
    (TaskEvent.CREATE, (TaskPhase.PREPARING, TaskPhase.CREATED), TaskPhase.CREATED),
    (TaskEvent.START, (TaskPhase.PREPARING, TaskPhase.CREATED, TaskPhase.RUNNING), TaskPhase.RUNNING),
    (TaskEvent.RESTART, (TaskPhase.RUNNING,), TaskPhase.PREPARING),
    (TaskEvent.COMPLETE, (TaskPhase.PREPARING, TaskPhase.CREATED, TaskPhase.RUNNING), TaskPhase.COMPLETED),
    (TaskEvent.HOLD, (TaskPhase.CREATED,), TaskPhase.HELD),
    (TaskEvent.RELEASE, (TaskPhase.HELD,), TaskPhase.PREPARING),
    (TaskEvent.PAUSE, (TaskPhase.PREPARING,), TaskPhase.PAUSED),
    (TaskEvent.RESUME, (TaskPhase.PAUSED,), TaskPhase.PREPARING),
    # A volume. The agent's thread sends DRAIN in each round, so that can come late.
    (TaskEvent.REQUEST_DRAIN, (TaskPhase.PREPARING,), TaskPhase.DRAIN_REQUESTED),
    (TaskEvent.DRAIN, (TaskPhase.DRAIN_REQUESTED, TaskPhase.DRAINING), TaskPhase.DRAINING),
    (TaskEvent.DRAIN, (TaskPhase.PREPARING,), TaskPhase.PREPARING),
    (TaskEvent.DRAIN, (TaskPhase.FINISHED,), TaskPhase.FINISHED),
    (TaskEvent.DRAINED, (TaskPhase.DRAIN_REQUESTED, TaskPhase.DRAINING), TaskPhase.PREPARING),
    # Any workload.
    (TaskEvent.RETRY, _LIVE, TaskPhase.PREPARING),
    (TaskEvent.FINISH, _LIVE, TaskPhase.FINISHED),
)

TRANSITIONS: Final[Mapping[tuple[TaskPhase, TaskEvent], TaskPhase]] = {
    (before, event): after for event, phases, after in _ROWS for before in phases
}
"""The phase after each event. A pair that is missing is a mistake of the node's own code."""
