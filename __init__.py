"""Reservations and workloads of a decentralised grid, as a 3Bot package of Pykka actors.

`start` starts a workload manager in this process, and `package` does so as in a 3Bot: ``docs/embedding.md``. `connect`
connects to a server, and a `NodeAgent` does the work of a node: ``docs/reference/client.md``.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from workloadmanager.client import NodeAgent, connect
    from workloadmanager.threebot import package, start

    __version__: str

__all__ = ["NodeAgent", "connect", "package", "start"]

_HOMES = {"NodeAgent": "client", "connect": "client", "package": "threebot", "start": "threebot"}


if not TYPE_CHECKING:  # otherwise, type checkers accept every name

    def __getattr__(name: str) -> object:
        """Import a public name when it is first used, so that programs load only the parts that they need."""
        if name == "__version__":
            return import_module("importlib.metadata").version("workloadmanager")
        if name not in _HOMES:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        return globals().setdefault(name, getattr(import_module(f"workloadmanager.{_HOMES[name]}"), name))


def __dir__() -> list[str]:
    """Return the names of the module, including those that are not imported yet."""
    return sorted({*globals(), *__all__, "__version__"})
