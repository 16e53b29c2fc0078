"""A real node: runs workloads on this machine with podman, WireGuard and nftables (``docs/nodes.md``).

**A container is started in** `_container_lifecycle`. A workload gets there in these steps::

    _node                  polls the server (a `NodeAgent`), and reports the machine's capacity
    _trust                 verifies the customer's signature
    _machine, _tasks       give each workload a task in its own thread
    _container_lifecycle   pulls the image, waits for dependencies, creates and starts the container
    _container_podman      runs ``podman create`` and ``podman start``, with `_container_arguments`
    _container_watcher     runs health checks until the container exits

The other modules, by topic::

    _container_*                                dependencies, probes, revisions, and containers of version 0.2
    _images, _registries, _podman_storage       pulling and storing images
    _volume_*, _loop_disks                      volumes: mounting, growing, populating from the image
    _networks, _wireguard*, _firewall, _lan     customer networks
    _gateway*                                   publishing containers over HTTPS with Caddy
    _logs, _log_server, ssh/                    logs, and the customer's tools: exec, export, import, forward
    _doctor*, _capacity                         the checks of ``node doctor``, and what the machine can offer
    _zdb                                        0-db
    _workload, _podman, _process                shared: a workload's files, and running programs

Names that are imported ``as`` themselves are only for the command line.
"""

from ._capacity import capacity_of, default_root_size
from ._machine import Machine, Options
from ._node import Node
from .doctor._gateway import examine_gateway as examine_gateway
from .doctor._machine import check_containers_once, examine, problems
from .gateway._caddy import GatewayOptions
from .system._podman_storage import run_podman
from .trust._verify import known_customer as known_customer
from .trust._verify import trust_key as trust_key

__all__ = ["Machine", "Node", "Options", "capacity_of", "check_containers_once", "default_root_size", "examine"]
__all__ += ["GatewayOptions", "problems", "run_podman"]
