"""A real node on this machine: it runs workloads with podman, WireGuard and nftables (``docs/nodes.md``).

Begin with `_machine`, which gives each workload a task in a thread. `_supervisor` has the life of a container, and
`_gateway` publishes containers. The names that are imported ``as`` themselves are for the command line alone.
"""

from ._caddy import GatewayOptions
from ._checks import capacity_of, check_containers_once, default_root_size, examine, problems
from ._gateway_checks import examine_gateway as examine_gateway
from ._machine import Machine, Options
from ._node import Node
from ._storage import run_podman
from ._trust import known_customer as known_customer
from ._trust import trust_key as trust_key

__all__ = ["Machine", "Node", "Options", "capacity_of", "check_containers_once", "default_root_size", "examine"]
__all__ += ["GatewayOptions", "problems", "run_podman"]
