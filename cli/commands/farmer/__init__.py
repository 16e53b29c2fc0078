"""The commands of farmers: ``farm`` and ``node``.

Begin with ``_farm.py`` and ``_node.py``, which manage the entries of the directory. ``_node_run.py`` and
``_node_join.py`` make this machine a real node. The other modules have their options, output and systemd unit.
"""

__all__: list[str] = []
