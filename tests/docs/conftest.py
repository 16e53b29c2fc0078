"""The README is tried with a real node."""

from support.node_grids import grid, podman

__all__ = ["grid", "podman"]
