"""Processes that are killed at random moments lose no acknowledged change."""

import pytest
from crash.journal import Journal
from crash.operations import OPERATIONS, STEPS_FILE
from crash.people import BEGINNING
from crash.processes import KILLED, CrashingProcess
from crash.workers import chance

from workloadmanager.bcdb import open_store

KINDS = {"one process": 1, "two processes": 2, "deadlines": 1}
"""The kinds of load, with the number of processes at once."""

MAX_START_TIME, MAX_WORK_TIME = 0.06, 0.4
"""The latest second at which a process is killed, from its start or from the begin of its work."""

LATER = 1.1
"""After each kill, the next one can be this factor later, so that some processes finish at any speed."""


@pytest.mark.parametrize("name", KINDS)
def test_nothing_acknowledged_is_lost(name, amount, seed, tmp_path):
    """Every acknowledged change is stored. Each other one is stored completely, or not at all."""
    random = chance(seed, name)
    killed = lives = answers = 0
    known = set()
    while killed < amount["kills"] // 6:
        journal, processes = tmp_path / f"journal {lives}", []
        journal.touch()
        for number in range(KINDS[name]):
            working = bool(random.randrange(4))
            moment = random.uniform(0, MAX_WORK_TIME if working else MAX_START_TIME)
            work = {"path": str(tmp_path / "store"), "journal": str(journal), "seed": seed}
            if name == "deadlines":
                work |= {"deadlines": True, "now": BEGINNING + 100_000 * lives}
            processes.append(CrashingProcess(moment, working=working, name=f"{lives}.{number}", **work))
        killed += sum(each.end()[0] == KILLED for each in sorted(processes, key=lambda each: each.moment))
        lines = journal.read_bytes().splitlines(keepends=True)
        acknowledged = Journal(enumerate(line for line in lines if line.endswith(b"\n")))
        with open_store(tmp_path / "store") as store:
            found = acknowledged.verify(store, known=known)
        assert known <= found, "reservations of an earlier process are lost"
        known, lives, answers = found, lives + 1, answers + acknowledged.answers
    print(f"{name}: {killed} kills, {len(known)} reservations, {answers} answers")


@pytest.mark.parametrize("name", OPERATIONS)
def test_an_operation_that_is_killed_is_done_or_not(name, amount, seed, tmp_path):
    """The store is as before the operation, or as after it."""
    random, operation = chance(seed, name), OPERATIONS[name]
    killed = lives = 0
    latest = 0.0
    while killed < max(1, amount["kills"] // 20):
        folder = tmp_path / f"{name} {lives}"
        folder.mkdir()
        operation.prepare(folder, random)
        # The first one finishes, to measure its time. Most others are killed late, near the decisive step.
        moment = random.triangular(0, latest, latest) if latest else 60.0
        code, seconds = CrashingProcess(moment, operation=name, folder=str(folder)).end()
        latest = LATER * latest if code == KILLED else seconds
        operation.verify(
            folder, (folder / STEPS_FILE).read_text().splitlines() if (folder / STEPS_FILE).exists() else []
        )
        killed += code == KILLED
        lives += 1
    print(f"{name}: {killed} kills in {lives} lives")
