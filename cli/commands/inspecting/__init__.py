"""The commands of Docker Compose that only look at an app.

Begin with ``_project.py``, which asks the file and the server. ``_containers.py`` asks the node.
"""

__all__: list[str] = []
