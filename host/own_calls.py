"""The calls of the workload manager itself, as the loader finds them in the folders of ``package.toml``."""

from collections.abc import Mapping
from types import MappingProxyType

from ..engine import CallActor, call_of
from ._actor_classes import import_actors
from ._manifest import own_manifest

__all__ = ["ALL_CALLS", "CALLS", "DIRECTORY_CALLS", "PHONEBOOK_CALLS"]

ALL_CALLS = MappingProxyType(
    {name: actor for name, actor in import_actors(own_manifest()).items() if issubclass(actor, CallActor)}
)
"""The actor of each call, by its name."""


def _select(service: str) -> Mapping[str, type[CallActor]]:
    return MappingProxyType({name: actor for name, actor in ALL_CALLS.items() if call_of(actor).service == service})


CALLS = _select("workloads")
"""Those about reservations."""
DIRECTORY_CALLS = _select("directory")
PHONEBOOK_CALLS = _select("phonebook")
