"""Real nodes: they run where root has podman and WireGuard."""

from support.machines.node_grids import container, grid, here, launch, order, podman, shared_grid
from support.machines.releases import earlier_server

__all__ = ["container", "earlier_server", "grid", "here", "launch", "order", "podman", "shared_grid"]
