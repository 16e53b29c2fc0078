"""Whose orders start at a farm without its farmer's confirmation (``docs/money.md``, "Orders that start by rule")."""

import msgspec


class AcceptRule(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a farmer accepts at one farm. By default, nothing."""

    customers: tuple[int, ...] = ()  # the threebot ids of those who are trusted, whatever they order
    everybody: bool = False  # whether orders that cost nothing start, within these limits; 0 is no limit
    millicores: int = 0  # that one customer has in such orders together
    memory: int = 0  # MiB, likewise
    disk: int = 0  # GiB, likewise
    seconds: int = 0  # from now to the end of such an order
