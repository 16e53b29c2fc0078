"""The client of a workload manager, and the agent of a node (``docs/reference/client.md``).

::

    _connect, _client, _calls, _connections   `connect` and `Client`: calls, pages and retries
    agent/                                    `NodeAgent`: polls, calls a node's callbacks, and reports
    invitations                               the links with which invited users choose their keys
    status/                                   what people are told about an app, given its status
    key_files, web_names, image_registry      key files, typed host names, and the API of registries
    _registry_origin                          where that API is
    _ssh, ssh_protocol, _node_logs            a customer's direct connections to a node: tools and logs
    _tunnel                                   whether this computer is in the network of a reservation
"""

from typing import TYPE_CHECKING

from ..common.lazy_names import import_on_use

if TYPE_CHECKING:
    from . import ssh_protocol as ssh_protocol
    from ._client import Client
    from ._connect import connect
    from ._node_logs import read_logs as read_logs
    from ._ssh import SshConnection as SshConnection
    from ._tunnel import is_connected as is_connected
    from ._tunnel import source_address as source_address
    from .agent._agent import NodeAgent
    from .agent._types import InProgress, Round, Workload
    from .web_names import web_name as web_name
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = ["Client", "InProgress", "NodeAgent", "Round", "Workload", "connect"]
