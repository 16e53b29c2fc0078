"""What commands and pages say about renewals."""

from ...common.words import DAY, date
from ...rules.lifecycle._renewing import FOREVER, LEAD_TIME, PERIOD

DEFAULT_RENEWAL = (
    f"If your balance pays for it, it renews itself by {PERIOD // DAY} days at a time while that balance lasts, "
    "until you turn that off."
)
"""What an order agrees to that names no end, at a farm with balances."""


def describe_consent(until: int) -> str:
    """Return what a standing signature with this latest end agrees to, as a sentence."""
    limit = "you turn that off" if until >= FOREVER else date(until)
    when = f"whenever it has {LEAD_TIME // DAY} days or less left"
    return f"It is extended by {PERIOD // DAY} days {when}, until {limit}."


def describe_renewals(until: int, needs: str, *, is_default: bool) -> str:
    """Return that an app renews itself, without a full stop. ``needs`` is what its next renewal will wait for."""
    if is_default and not needs:
        return "It renews itself while the balance lasts"
    limit = f" until {date(until)}" if until < FOREVER else ""
    return f"Renewals are on{limit}, but the next one needs {needs}" if needs else f"It renews itself{limit}"
