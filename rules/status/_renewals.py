"""What commands and pages tell a signer about renewals before she signs."""

from ...words import date
from ..lifecycle._renewing import FOREVER


def describe_consent(until: int) -> str:
    """Return what a standing signature with this latest end agrees to, as a sentence."""
    limit = "you turn that off" if until >= FOREVER else date(until)
    return f"It is extended by 30 days whenever it has 7 days or less left, until {limit}."
