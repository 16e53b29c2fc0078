"""Processes, disks, podman and tasks on this machine."""

__all__: list[str] = []
