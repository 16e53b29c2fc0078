"""What a node with a pool has and uses. Nothing is reserved or sold there (``docs/reference/nodes.md``, "Pool")."""

from collections import Counter
from collections.abc import Sequence
from operator import attrgetter
from typing import Literal

import msgspec

from ...common.words import size
from ...errors import printable
from ...models import replies

MAX_POOL_APPS = 100
"""The apps that a report lists."""
_NAMED_APPS = 3


class PoolApp(msgspec.Struct, frozen=True):
    """The MiB of disk and memory that one app uses in the pool of its node."""

    reservation_id: int
    name: str
    memory: int
    disk: int


class PoolUsage(msgspec.Struct, frozen=True):
    """What the apps use of a node's shared pool of disk and memory, in MiB. ``models/_replies.toml`` has its fields."""

    cores: int
    memory: int
    used_memory: int
    disk: int
    used_disk: int
    apps: tuple[PoolApp, ...] = ()


def label_app(app: PoolApp | replies.PoolApp) -> str:
    """Return the name of an app with its id, as ``choir (7)``."""
    return f"{printable(app.name)} ({app.reservation_id})" if app.name else f"reservation {app.reservation_id}"


def name_largest(apps: Sequence[PoolApp | replies.PoolApp], resource: Literal["disk", "memory"]) -> str:
    """Return a sentence that names the apps which use most of a resource; empty if there are none."""
    get_amount = attrgetter(resource)
    largest = sorted(filter(get_amount, apps), key=get_amount, reverse=True)[:_NAMED_APPS]
    names = Counter(app.name for app in apps)
    parts = []
    for app in largest:
        label = printable(app.name) if app.name and names[app.name] == 1 else label_app(app)
        parts.append(f"{label} with {size(get_amount(app), 'MiB')}")
    return f"The largest apps: {', '.join(parts)}." if parts else ""
