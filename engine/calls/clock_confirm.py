"""The call `clock_confirm`, and the warning that asks for it."""

from ...common.words import count, date
from ...rules import LIVE
from ..runtime._call import CallActor
from ..runtime._context import Context
from ..transactions._outages import postpone_grace_periods


class ClockConfirm(CallActor):
    """Confirm that the server's clock is right after it jumped, or after the server was off for more than an hour.

    From then on, deadlines follow the clock again, so reservations can end at once. No grace period gets shorter.

    Errors: ``permission`` for everybody but the operator.

    ```in
    ```

    ```out
    gap = (I)   # by how many seconds deadlines were behind the clock; negative if the clock was set back
    ```
    """

    def clock_confirm(self) -> object:
        keeper = self._context.timekeeper
        if keeper is None:  # the clock of the host is always right
            return self._output.new(gap=0)
        _, skipped = keeper.look()
        postpone_grace_periods(self._context, skipped, str(self._caller))
        return keeper.confirm(lambda gap: self._output.new(gap=gap))


def clock_warning(context: Context) -> str:
    """Return a warning if the clock jumped, with both times and the number of affected reservations; else empty."""
    now, gap = context.timekeeper.look() if context.timekeeper else (0, 0)
    if not gap:
        return ""
    with context.store.read() as reader:
        totals = reader.totals()
    affected = sum(totals.get(state, 0) for state in LIVE)
    late = f"reservations that end {count(abs(gap) // 3600, 'hour')} later"
    if gap < 0:
        back = f"the clock was set back from {date(now - gap)} to {date(now)}, but deadlines follow it"
        return f"{back}, as it may be right now; {late} if it is not: {affected}"
    waiting = f"the clock shows {date(now)}, but deadlines follow {date(now - gap)}"
    return f"{waiting}, as it jumped or the manager was off; {late}: {affected}"
