"""What a revision does to one workload, as it is stored with the revision."""

from typing import Literal

import msgspec

from ..reservation._state import QueueRow


class WorkloadDiff(msgspec.Struct, frozen=True):
    """What a revision does to one workload. It names variables and files, and never has their values."""

    workload_id: int
    kind: str
    name: str  # empty if it has none
    action: Literal["add", "change", "remove"]
    fields: tuple[str, ...] = ()  # that change, as ``flist``, ``environment.TOKEN`` or ``publish.NAME``
    details: str = ""  # the same, for people
    node_ids: tuple[str, ...] = ()  # the nodes that have to do it

    @property
    def rows(self) -> list[QueueRow]:
        """Its rows in the queues of its nodes."""
        return [(node_id, self.workload_id) for node_id in self.node_ids]

    def __str__(self) -> str:
        """Return a line such as ``change container web: image nginx:1.27 → nginx:1.28``."""
        line = f"{self.action} {self.kind} {self.name or self.workload_id}"
        return f"{line}: {self.details}" if self.details else line
