"""How messages name a reservation. At a private farm, it is an app with a name; on the market, it has its id."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Self

from ...models.documents import Reservation
from ...models.replies import ReservationWithStatus, Status
from ...rules.reservation._enums import LIVE, OPEN
from ...rules.reservation._formats import format_gwid

_LIKE_AN_ID = re.compile("[0-9]+(-[0-9]+)?")


def is_incoming(reservation: Reservation, status: Status) -> bool:
    """Return whether an app has yet to move to a reservation. Until then, its name means the old one."""
    return bool(status.backup.preloading or (status.replaces and str(reservation.next_action) == "create"))


@dataclass(frozen=True)
class AppLabel:
    """The name of a reservation in messages to people, printed as ``app choir`` or as ``reservation 7``."""

    id: int
    name: str = ""
    is_app: bool = False  # whether it goes by its name
    is_live: bool = False  # if not, commands can take its name for that of a newer app
    services: Mapping[str, str] = field(default_factory=dict)  # their names, by global id
    parts: Mapping[str, str] = field(default_factory=dict)  # the same for all workloads; a network's name is empty

    @classmethod
    def of(cls, reply: ReservationWithStatus) -> Self:
        """Return the label of the reservation in a reply."""
        return cls.make(reply.reservation, reply.status)

    @classmethod
    def make(cls, reservation: Reservation, status: Status) -> Self:
        """Return the label of a reservation. It keeps its id if co-signers need that, or its name means another one."""
        data = reservation.data_reservation
        has_cosigners = data.signing_request_provision.signers or data.signing_request_delete.signers
        has_namesake = status.replaced_by or is_incoming(reservation, status) or reservation.next_action not in OPEN
        if not (status.private and status.name) or has_cosigners or has_namesake or _LIKE_AN_ID.fullmatch(status.name):
            return cls(reservation.id, status.name)
        names = {workload.workload_id: workload.name for workload in status.workloads if workload.name}
        containers = [format_gwid(reservation.id, container.workload_id) for container in data.containers]
        networks = [format_gwid(reservation.id, network.workload_id) for network in data.networks]
        return cls(
            reservation.id,
            status.name,
            is_app=True,
            is_live=reservation.next_action in LIVE,
            services={gwid: names.get(gwid, "") for gwid in containers},
            parts=names | dict.fromkeys(networks, ""),
        )

    def __str__(self) -> str:
        return f"app {self.name}" if self.is_app else f"reservation {self.id}"

    @property
    def title(self) -> str:
        """The same at the beginning of a sentence."""
        return f"App {self.name}" if self.is_app else f"Reservation {self.id}"

    @property
    def with_name(self) -> str:
        """The same, but with the name after an id: ``reservation 7 (choir)``."""
        return f"{self} ({self.name})" if self.name and not self.is_app else str(self)

    @property
    def argument(self) -> str:
        """What a command that takes an app calls it: ``choir``, or ``7``."""
        return self.name if self.is_live else str(self.id)

    @property
    def selection(self) -> str:
        """The same for a command that also takes services. There, a service wins over an app of the same name."""
        if self.is_live and self.name in map(str.lower, self.services.values()):
            return f"--name {self.name}"
        return self.argument

    @property
    def status_command(self) -> str:
        """The command that shows how it is doing."""
        if self.is_live and self.services:
            return f"ps {self.selection}"
        return f"reservation get {self.argument}"

    def name_workload(self, workload: str) -> str:
        """Return ``choir/web`` for ``7-2`` or ``7/web``, and ``choir`` for its network; or else the same text."""
        if not self.is_app:
            return workload
        if name := workload.partition("/")[2] or self.parts.get(workload):
            return f"{self.name}/{name}"
        return self.name if workload in self.parts else workload
