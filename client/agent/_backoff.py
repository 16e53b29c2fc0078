"""The wait between the attempts to start a workload."""

from dataclasses import dataclass

# Seconds between restarts, doubled by each failure. A restarted workload counts as running only after this time.
_FIRST_BACKOFF = 10.0
_MAX_BACKOFF = 300.0

_BACKOFF_RESET = 3600.0  # seconds after which earlier failures no longer count


@dataclass(slots=True)
class RestartBackoff:
    """The exponential backoff between attempts to start a workload."""

    has_ended: bool = False  # whether the attempts follow an exit, rather than a failed start
    _since: float = 0.0  # the Unix time of the last attempt
    _delay: float = 0.0  # the seconds until the next one

    def record_attempt(self, now: float) -> None:
        """Double the delay, and start waiting."""
        self._since = now
        self._delay = min(max(2 * self._delay, _FIRST_BACKOFF), _MAX_BACKOFF)

    def is_waiting(self, now: float) -> bool:
        """Return whether it is too early for the next attempt. A clock that jumps back ends the wait."""
        return 0 <= now - self._since < self._delay

    def has_lasted(self, now: float) -> bool:
        """Return whether the last attempt is older than the shortest delay."""
        return now - self._since >= _FIRST_BACKOFF

    def is_at_maximum(self) -> bool:
        """Return whether the delay has reached its maximum. Further failures to start are then not reported."""
        return self._delay == _MAX_BACKOFF

    def reset_if_stable(self, now: float) -> None:
        """Reset the backoff of a workload that has run for an hour."""
        if now - self._since > _BACKOFF_RESET:
            self._delay = 0.0
