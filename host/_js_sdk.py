"""Finds the workload manager's package in the 3Bot of js-sdk that this process runs, if there is one.

That package is ``threebot/js-sdk/workloads``. This module imports nothing of js-sdk.
"""

import sys
from typing import Any, Protocol

_PACKAGE = "workloads"
_FACTORY = "jumpscale.servers.threebot.threebot"  # is loaded once a program uses a 3Bot


class AddedPackage(Protocol):
    """The protocol of the workload manager's package object in a js-sdk 3Bot: its saved options, and ``start``."""

    kwargs: dict[str, object]  # the options that the 3Bot has saved

    def start(self) -> None:
        """Start it with those options. If that fails, `read_outage` says why."""


def find_added_package() -> AddedPackage | None:
    """Return the package that runs the workload manager inside the 3Bot, if its owner has added that."""
    factory = _find_factory()
    if factory is None:
        return None
    server = factory.get()
    if not hasattr(server, "mainapp"):  # it has not begun to start in this process
        return None
    added: AddedPackage | None = server.packages.get(_PACKAGE)
    return added if added and "store" in added.kwargs else None


def read_outage() -> str:
    """Return why the workload manager of the 3Bot does not run; empty outside of a 3Bot."""
    return str(getattr(_find_factory(), "workload_manager_outage", ""))


def _find_factory() -> Any:  # noqa: ANN401 - ``j.servers.threebot``
    return sys.modules["jumpscale.loader"].j.servers.threebot if _FACTORY in sys.modules else None
