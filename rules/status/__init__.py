"""How workloads and public names are doing, computed from the results of their nodes.

Begin with `statuses_of` in `_workloads`. From these statuses, `_sites` derives those of public names, and `_addresses`
where workloads can be reached. `_nodes` says when a node is offline.
"""

__all__: list[str] = []
