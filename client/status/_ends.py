"""How a deployed app ends. Pages and notifications only word it."""

from enum import Enum, auto
from typing import NamedTuple

from ...rules.lifecycle._expiring import compute_data_deadline, ends_gateway_first
from ...rules.lifecycle._states import next_deadline, next_stop
from ...rules.reservation._state import ReservationState
from ...rules.reservation._suspensions import is_wholly_suspended, list_expired_farmers


class EndKind(Enum):
    """The stage of an app's expiry: still ahead, only its gateway, partly or fully expired, or suspended."""

    AHEAD = auto()  # nothing has expired
    GATEWAY = auto()  # only its gateway ends next, or has expired; no data is at stake
    PART_EXPIRED = auto()
    EXPIRED = auto()
    SUSPENDED = auto()  # all of it, so that no extension starts it again


class AppEnd(NamedTuple):
    """The Unix times of an app's expiry: until when it is paid, when it stops, and when its data is deleted."""

    kind: EndKind
    paid_until: int
    stops: int  # later than that while an answer is awaited, and earlier if its node retires
    deleted: int  # when its first data goes; for `EndKind.GATEWAY`, when that does
    expired: list[int]  # the farmers whose part an extension would start again


def decide_end(case: ReservationState) -> AppEnd:
    """Return how and when a deployed app ends, unless it is extended or resumed."""
    expired = list_expired_farmers(case)
    if is_wholly_suspended(case):
        kind = EndKind.SUSPENDED
    elif ends_gateway_first(case):
        kind = EndKind.GATEWAY
    elif expired:
        kind = EndKind.EXPIRED if case.has_expired else EndKind.PART_EXPIRED
    else:
        kind = EndKind.AHEAD
    deleted = next_deadline(case) if kind is EndKind.GATEWAY else compute_data_deadline(case)
    return AppEnd(kind, case.ends, next_stop(case), deleted, expired)
