"""The true time, and a clock that can be wrong."""

from dataclasses import dataclass

from support.world import NOW

HOUR, DAY, YEAR = 3600, 86_400, 365 * 86_400


@dataclass
class Times:
    """The true time, and the manager's clock, which can be ahead of it."""

    now: int = NOW
    ahead: int = 0
    lag: int = 0  # by how much deadlines can be late: from the last poll before each outage until its end
    lost: int = 0  # the sum of these times, also of those before the operator confirmed the clock
    noted: tuple[int, int] = (NOW, 0)  # the time and the lag when a node polled last, or the clock was confirmed
    is_doubted: bool = False  # whether the manager compares it with what it stored, as it does with the system's clock

    def __call__(self):
        """Return what the manager's clock shows: until it is doubted, a time at which nothing has ended."""
        return self.shown() if self.is_doubted else NOW

    def shown(self):
        """Return what the clock shows, right or wrong."""
        return self.now + self.ahead

    @property
    def behind(self):
        """The seconds by which the clock is behind. The manager follows it, as it may have been set right."""
        return max(-self.ahead, 0)

    @property
    def late(self):
        """By how much deadlines can be late."""
        return self.lag + self.behind + HOUR

    def note(self):
        """Remember a moment at which the manager is known to be on."""
        self.noted = self.now, self.lag

    def pass_while_off(self, seconds):
        """Let time pass for which the manager is off."""
        self.now += seconds
        then, lag = self.noted
        self.lost += lag + self.now - then - self.lag
        self.lag = lag + self.now - then
