"""The client of a workload manager, and the agent of a node (``docs/client.md``)."""

from typing import TYPE_CHECKING

from ._agent_parts import InProgress, Round, Workload
from ._connect import connect
from ._node_agent import NodeAgent
from ._node_api import read_logs as read_logs  # for the command line alone

if TYPE_CHECKING:
    from ._client import Client

__all__ = ["Client", "InProgress", "NodeAgent", "Round", "Workload", "connect"]


def __getattr__(name: str) -> object:
    """Import the client when it is first used: it needs redis-py, and `connect` says how to install that."""
    if name != "Client":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from ._client import Client

    return Client
