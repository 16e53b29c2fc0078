"""What programs use to embed a workload manager, as in a 3Bot: its start, its handle, packages and health.

``docs/embedding.md`` shows how a program uses it, ``docs/reference/server.md`` how it is run. `_launcher` has
`start`, which joins the host and the server.
"""

from typing import TYPE_CHECKING

from ..common.lazy_names import import_on_use
from ..directory import Directory, Phonebook
from ..host import (
    CallDispatcher as CallDispatcher,
)  # "as" marks the types of attributes, which the reference does not list
from ..host import (
    Event,
    EventsMissed,
    PackageContext,
    PackageRecord,
    PackageStatus,
    Stage,
    Subscription,
    WorkloadManager,
    default_path,
)
from ._launcher import J, Package, Packages, j, package, start

if TYPE_CHECKING:
    from ..host import Check, Health
    from ..host import CheckState as CheckState
else:
    __getattr__, __dir__ = import_on_use(__name__)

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
