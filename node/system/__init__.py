"""What the other parts of a node use on this machine: processes, podman, disks and log files.

Begin with `_workload`, a workload with its files. `_process` runs programs, `_podman` and `_podman_storage` run podman
on the node's own storage, and `_loop_disks` makes file systems.
`_disks` gives a workload one of those, or a folder of the `_pool`.
"""

__all__: list[str] = []
