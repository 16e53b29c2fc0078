"""The node's SSH server, which gives customers logs, commands, archives and port forwarding.

See ``docs/reference/tools.md``.

::

    customer ── SSH ── listener ── `_messages` ── agent (root) ── keeper (root) ── podman exec, tar
                       unprivileged               authorises      outlives the agent, to clean up
                          └──────────── pipes ──────────────────────────────────────┘

Begin with `_server`, the agent's side. `_listener`, `_keeper` and `_unpacker` are separate programs. Only the listener
imports asyncssh.
"""

from ._inside import Inside
from ._ports import Ports, check_port
from ._server import SshServer

__all__ = ["Inside", "Ports", "SshServer", "check_port"]
