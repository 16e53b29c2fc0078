"""Lists the processes of a container from the node's /proc, so that its image needs no program for that."""

import os
from contextlib import suppress
from pathlib import Path

from ...client import ssh_protocol as protocol
from ..system._proc import find_proc_folder
from ..tasks._task import Task
from ._workload_access import process_of, runs

_MAX_COMMAND = 512  # bytes


def list_processes(task: Task) -> list[protocol.Process]:
    """Return the processes in the PID namespace of a container; none if it does not run."""
    if not runs(task):
        return []
    processes = []
    with process_of(task) as (first, _), (first / "ns/pid").open("rb") as namespace:
        for folder in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):  # it has ended
                if process := _read_process(folder, os.fstat(namespace.fileno()), task.workload.uid_base):
                    processes.append(process)
    return sorted(processes, key=lambda process: process.pid)


def _read_process(folder: Path, namespace: os.stat_result, uid_base: int) -> protocol.Process | None:
    descriptor = os.open(folder, os.O_DIRECTORY)  # another customer's process may get its PID meanwhile
    try:
        held = Path(f"/proc/self/fd/{descriptor}")
        if not os.path.samestat((held / "ns/pid").stat(), namespace):
            return None
        thread = held / find_proc_folder(int(folder.name)).relative_to(folder)
        lines = [line.partition(b":") for line in (thread / "status").read_bytes().split(b"\n")]
        with (thread / "cmdline").open("rb") as file:
            command = file.read(_MAX_COMMAND).replace(b"\0", b" ").strip()
    finally:
        os.close(descriptor)
    status = {name: value.split() for name, _, value in lines}
    return protocol.Process(
        pid=int(status[b"NStgid"][-1]),
        uid=int(status[b"Uid"][1]) - uid_base,
        memory=int(status.get(b"VmRSS", [b"0"])[0]) * 1024,
        command=(command or b" ".join(status[b"Name"])).decode(errors="replace"),
    )
