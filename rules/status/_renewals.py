"""What commands and pages tell a signer about renewals before she signs."""

from ...words import DAY, date
from ..lifecycle._renewing import FOREVER, LEAD_TIME, PERIOD


def describe_consent(until: int) -> str:
    """Return what a standing signature with this latest end agrees to, as a sentence."""
    limit = "you turn that off" if until >= FOREVER else date(until)
    when = f"whenever it has {LEAD_TIME // DAY} days or less left"
    return f"It is extended by {PERIOD // DAY} days {when}, until {limit}."
