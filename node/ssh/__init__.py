"""The node's SSH server, through which customers reach the inside of their containers (``docs/tools.md``).

::

    customer ── SSH ── listener ── `_messages` ── agent (root) ── keeper (root) ── podman exec, tar
                       no rights                  decides         outlives the agent, to tidy up
                          └──────────── pipes ──────────────────────────────────────┘

Begin with `_server`, the agent's side. `_listener` and `_keeper` are programs of their own. Only the listener loads
asyncssh.
"""

from ._inside import Inside
from ._ports import Ports, check_port
from ._server import SshServer

__all__ = ["Inside", "Ports", "SshServer", "check_port"]
