"""The node agent: it polls for workloads, calls a node's callbacks, and reports the results.

Begin with `NodeAgent.run_once` in `_agent`. `_reconciler` compares each poll with the `_journal`, `_workload` has the
states of one workload, and `_reports` sends the results. `_long_poll` waits between two rounds.
"""

__all__: list[str] = []
