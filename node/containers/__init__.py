"""Pulls images, and runs containers with podman.

Begin with `_lifecycle`. It gets the image from `_images`, waits for `_dependencies`, starts the container with
`_commands`, and passes it to `_watcher`. `_versions` decides what a container keeps across revisions.
"""

__all__: list[str] = []
