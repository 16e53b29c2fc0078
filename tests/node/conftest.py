"""Real nodes: they run where root has podman and WireGuard."""

from support.machines.node_grids import container, grid, here, launch, order, podman, shared_grid

__all__ = ["container", "grid", "here", "launch", "order", "podman", "shared_grid"]
