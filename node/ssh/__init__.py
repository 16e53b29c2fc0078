"""The node's SSH server, which gives customers logs, commands, archives and port forwarding.

See ``docs/logs.md``.

::

    customer ── SSH ── listener ── `_messages` ── agent (root) ── keeper (root) ── podman exec, tar
                       unprivileged               authorises      outlives the agent, to clean up
                          └──────────── pipes ──────────────────────────────────────┘

Begin with `_server`, the agent's side. `_listener`, `_keeper` and `_unpacker` are separate programs. Only the listener
imports asyncssh.
"""

from typing import TYPE_CHECKING

from ...common.lazy_names import import_on_use

if TYPE_CHECKING:
    from ._ports import SshSockets, check_port
    from ._server import SshServer
    from ._workload_access import WorkloadAccess
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = ["SshServer", "SshSockets", "WorkloadAccess", "check_port"]
