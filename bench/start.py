"""The benchmark of starts: the import, a workload manager, and a command."""

import resource
import subprocess
import sys
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

from measuring import take_turns
from peer.manager import Manager
from peer.tables import users
from rows import Row, compared, within_budget, without_budget
from servers import COMMAND, HERE
from sqlalchemy import insert
from world import World, fill

import workloadmanager


def measure_start(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Compare start times with limits in seconds, and a command with a plain one that prints the same."""
    store = folder / "store"
    plain = f"sqlite:///{folder}/users.db"
    with workloadmanager.start(path=store) as wm:
        world = World(wm)
        fill(lambda order: wm.reservation_register(reservation=order), world, min(stored, 1000))
    manager = Manager(plain)
    with manager.engine.begin() as rows:
        rows.execute(insert(users), [{"tid": 1, "public_key": world.customer.public_key}])
    manager.close()
    lines = {
        "`import workloadmanager`": ("import workloadmanager", 0.050),
        "`start()` on an existing store": (f"wm = workloadmanager.start(path={str(store)!r})", 0.150),
    }
    for what, (line, limit) in lines.items():
        script = f"import time; begun = time.perf_counter(); {line}; print(time.perf_counter() - begun)"
        if "start" in line:
            script = f"import workloadmanager; workloadmanager.start; {script}"
        yield within_budget(what, limit, [float(_run_command(sys.executable, "-c", script)) for _ in range(rounds)])

    first_call = f"import workloadmanager; workloadmanager.start(path={str(store)!r}).reservation_get(reservation_id=1)"
    yield without_budget("from a new process to its first answer", [_time_script(first_call) for _ in range(rounds)])

    tests = HERE.parent / "tests"
    loaded = int(_run_command(sys.executable, "-P", str(tests / "host/eleven_calls.py"), str(tests)))
    yield within_budget("lines of the package that the eleven calls load", 34_000, [loaded], unit="{:,.0f}".format)

    def time_command(*arguments: str) -> float:
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        _run_command(*arguments)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime

    ours = (str(COMMAND), "--store", str(store), "user", "list")
    theirs = (sys.executable, str(HERE / "peer/command.py"), plain)
    found = take_turns(rounds, partial(time_command, *ours), partial(time_command, *theirs))
    yield compared("`workloadmanager user list`, processor time", found, "≤ 0.50")


def _time_script(script: str) -> float:
    """Return the seconds from the start of a Python until a script has run."""
    begun = time.monotonic()
    return float(_run_command(sys.executable, "-c", f"{script}; import time; print(time.monotonic())")) - begun


def _run_command(*command: str) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout
