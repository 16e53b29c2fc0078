"""Type aliases that the modules of this folder share."""

from typing import Any, TypeAlias

Manager: TypeAlias = Any
"""A workload manager, a client, or another object with the calls as methods and a ``directory``."""
FoundNode: TypeAlias = Any
"""A node as `nodes_find` returns it. Fields that an older server does not send have their defaults."""
Fields: TypeAlias = dict[str, Any]
"""A reservation, or a part of one, as plain data."""
