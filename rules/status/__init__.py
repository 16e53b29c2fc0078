"""How workloads and public names are doing, computed from the results of their nodes.

Begin with `statuses_of` in `_workloads`. From these statuses, `_states` decides how an app is doing, `_sites` how its
public names are, and `_endpoints` who can reach it. `_nodes` says when a node is offline.
"""

__all__: list[str] = []
