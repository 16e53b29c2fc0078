"""What programs use to embed a workload manager, as in a 3Bot: its start, its handle, packages and health.

``docs/embedding.md`` shows how a program uses it, ``docs/reference/server.md`` how it is run. The code is in ``host/``
and ``launcher.py``.
"""

from ..directory import Directory, Phonebook
from ..host import Calls as Calls  # "as" marks the types of attributes, which the reference does not list
from ..host import (
    Check,
    Event,
    EventsMissed,
    Health,
    PackageContext,
    PackageRecord,
    PackageStatus,
    Stage,
    Subscription,
    WorkloadManager,
    default_path,
)
from ..host import State as State
from ..launcher import J, Package, Packages, j, package, start

__all__ = [
    "Check",
    "Directory",
    "Event",
    "EventsMissed",
    "Health",
    "J",
    "Package",
    "PackageContext",
    "PackageRecord",
    "PackageStatus",
    "Packages",
    "Phonebook",
    "Stage",
    "Subscription",
    "WorkloadManager",
    "default_path",
    "j",
    "package",
    "start",
]
