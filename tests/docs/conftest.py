"""The first steps are tried with a real node."""

from support.machines.node_grids import grid, podman

__all__ = ["grid", "podman"]
