"""Reads the settings of backups, as flags and ``x-workloadmanager`` have them (``docs/backups.md``)."""

import math
from dataclasses import dataclass, field, replace

from ...common.amounts import duration_in, seconds_in, size_in, truth_in
from ...common.words import DAY, HOUR
from ...errors import InputError, printable
from ._requirements import image_address

_PERIODS = {"hourly": HOUR, "hour": HOUR, "daily": DAY, "day": DAY, "weekly": 7 * DAY, "week": 7 * DAY}


@dataclass(frozen=True)
class BackupSettings:
    """The backup settings of an app, as the customer gave them in flags or in ``x-workloadmanager``.

    A setting that is 0 or empty stays as it is, or gets its default.
    """

    to: str = field(default="", repr=False)  # the name of a store, a URL that can have a login, or none
    every: int = 0  # seconds
    max_pause: float = 0  # seconds
    image: str = ""  # its full address
    keep_days: int = 0
    memory: int = 0  # MiB

    @property
    def is_off(self) -> bool:
        """Whether it asks for no backups."""
        return bool(self.to) and (self.to.lower() == "none" or truth_in(self.to) is False)

    def with_setting(self, name: str, text: str) -> BackupSettings:
        """Return them with one more, as it was typed, or raise `InputError`."""
        text = text.strip()
        if not text:
            return self
        match name:
            case "every":
                return replace(self, every=_PERIODS.get(text.lower()) or round(_read_seconds(text, "1h, 15min")))
            case "max_pause":
                return replace(self, max_pause=_read_seconds(text, "30s, 2min"))
            case "keep":
                return replace(self, keep_days=_read_days(text))
            case "memory":
                return replace(self, memory=size_in(text, "MiB"))
            case "image":
                return replace(self, image=image_address(text))
        return replace(self, to=text)


def _read_days(text: str) -> int:
    seconds = duration_in(text) or 0
    if seconds < DAY:
        raise InputError(f'"{printable(text)}" is not a duration of some days; examples: 90d, "6 months"')
    return math.ceil(seconds / DAY)


def _read_seconds(text: str, examples: str) -> float:
    """Read a duration as Compose writes it, where ``m`` is a minute, or in words."""
    try:
        seconds = seconds_in(text)
    except InputError:
        seconds = duration_in(text) or 0
    if seconds < 1:
        raise InputError(f'"{printable(text)}" is not a duration of a second or more; examples: {examples}')
    return seconds
