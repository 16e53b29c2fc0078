"""How long a new reservation runs if its customer names no duration (``docs/prices.md``, "Private farms")."""

from ...common.words import DAY
from ...models.manager import Manager

DURATION = 30 * DAY
"""The default, except at private farms."""

_CLOCK_MARGIN = DAY  # the customer's clock can be ahead of the server's


def find_default_duration(manager: Manager, farm_id: int) -> int:
    """Return the seconds for which a reservation runs at a farm: at a private one, as long as the server allows."""
    terms = manager.farms_terms(farm_id=farm_id)
    return max(terms.maximum_duration - _CLOCK_MARGIN, DURATION) if terms.private else DURATION


def find_grid_duration(manager: Manager) -> int:
    """Return the default before a farm is chosen. It is the long one only if all farms are private."""
    seconds = DURATION
    for farm in manager.directory.list_farms():
        seconds = find_default_duration(manager, farm.id)
        if seconds == DURATION:
            break
    return seconds
