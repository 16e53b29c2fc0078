"""How a deployed app ends. Pages and notifications only word it."""

from enum import Enum, auto
from typing import NamedTuple

from ...rules.lifecycle._expiring import compute_data_deadline, ends_gateway_first
from ...rules.lifecycle._states import next_deadline, next_stop
from ...rules.reservation._state import ReservationState
from ...rules.reservation._suspensions import is_wholly_suspended, list_expired_farmers


class ExpiryStage(Enum):
    """How far an app has expired: not yet, only its HTTPS gateway, in part, in full, or up to its suspension."""

    AHEAD = auto()  # nothing has expired
    GATEWAY = auto()  # only its gateway ends next, or has expired; no data is at stake
    PART_EXPIRED = auto()
    EXPIRED = auto()
    SUSPENDED = auto()  # all of it, so that no extension starts it again


class AppExpiry(NamedTuple):
    """The Unix times of an app's expiry: until when it is paid, when it stops, and when its data is deleted."""

    kind: ExpiryStage
    paid_until: int
    stops: int  # later than that while an answer is awaited, and earlier if its node retires
    deleted: int  # when its first data goes; for `ExpiryStage.GATEWAY`, when that does
    expired: list[int]  # the farmers whose part an extension would start again


def decide_end(case: ReservationState) -> AppExpiry:
    """Return how and when a deployed app ends, unless it is extended or resumed."""
    expired = list_expired_farmers(case)
    if is_wholly_suspended(case):
        kind = ExpiryStage.SUSPENDED
    elif ends_gateway_first(case):
        kind = ExpiryStage.GATEWAY
    elif expired:
        kind = ExpiryStage.EXPIRED if case.has_expired else ExpiryStage.PART_EXPIRED
    else:
        kind = ExpiryStage.AHEAD
    deleted = next_deadline(case) if kind is ExpiryStage.GATEWAY else compute_data_deadline(case)
    return AppExpiry(kind, case.ends, next_stop(case), deleted, expired)
