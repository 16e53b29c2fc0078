"""What the people of a market know for themselves, without asking the server."""

from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any, NamedTuple

CENTS_PER_GIB = 11
CENTS_PER_NAME = 50


class Part(NamedTuple):
    """Where an app has its data or its gateway, and with whom that was agreed."""

    node: Any
    farmer: int
    currency: str


@dataclass
class App:
    """An app with a volume on one node, and a public name at another farmer."""

    id: int
    name: str
    host: Part
    gateway: Part
    ordered: int
    sizes: list[int]  # all that its customer has asked for
    renews: bool
    ran: int  # when it was last seen running
    is_deleted: bool = False  # by its customer
    ended: int = 0  # when its data went, or its node fell silent for good
    notices: list[tuple[int, int]] = field(default_factory=list)  # when a mail came, and the deletion that it named

    def list_rates(self, part):
        """Return the cents for 30 days that a part can cost."""
        cents = [size * CENTS_PER_GIB for size in self.sizes] if part is self.host else [CENTS_PER_NAME]
        return list(map(Fraction, cents))


@dataclass
class Decisions:
    """What the farmers have decided. They repeat none of it after a restore, so it goes back with the store."""

    farmers: dict[int, int]  # by farm
    currencies: dict[int, str]  # by farm
    refusing: set[int] = field(default_factory=set)  # farms
    suspended: set[tuple[int, int]] = field(default_factory=set)  # reservation and farmer
    retirements: dict[str, int] = field(default_factory=dict)  # by the name of the node

    def has_retired(self, node, now):
        """Return whether the time of a node is over."""
        return self.retirements.get(node.name, now + 1) <= now

    def is_suspended(self, app, part):
        """Return whether the farmer of a part has suspended it."""
        return (app.id, part.farmer) in self.suspended

    def allow(self, app, part, now):
        """Return whether no decision stands against a part."""
        farm_id = part.node.farm_id
        if self.farmers[farm_id] != part.farmer or farm_id in self.refusing:
            return False
        return not (self.is_suspended(app, part) or self.has_retired(part.node, now))
