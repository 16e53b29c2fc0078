"""What the offer of a node says about the traffic of its apps (``docs/reference/traffic.md``)."""

from collections.abc import Collection

TRAFFIC_FEATURE = "traffic"
"""The feature of a node that records the destinations of its apps, and closes port 25 unless it has `MAIL_FEATURE`."""
MAIL_FEATURE = "mail"
TRAFFIC_DAYS = 14
"""For how many days a node keeps destinations."""
MAX_BANDWIDTH = 10**8  # kbit/s


def describe_traffic(features: Collection[str], bandwidth: int) -> str:
    """Return what customers have to know about the traffic of a node, if anything. ``bandwidth`` is in kbit/s."""
    if TRAFFIC_FEATURE not in features:
        return ""
    sentences = [f"The node records the addresses that apps connect to, and keeps them for {TRAFFIC_DAYS} days."]
    if MAIL_FEATURE in features:
        sentences.append("Port 25 is open for outgoing mail.")
    else:
        sentences.append("Port 25 is closed, so send mail through port 465 or 587.")
    if 0 < bandwidth <= MAX_BANDWIDTH:
        sentences.append(f"Each network is limited to {bandwidth / 1000:g} Mbit/s.")
    return " ".join(sentences)
