"""Tasks: the work on each workload runs in a thread of its own.

`_task` has the task, `_phases` the table of its phases, and `_freeze_state` what it tells a backup.
"""

__all__: list[str] = []
