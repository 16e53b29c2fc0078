"""One signature, two processes: whoever comes second finds that it was used."""

import subprocess
import sys
import time

import pytest
from support.world import Clock, World

from workloadmanager.errors import Conflict

pytestmark = pytest.mark.process

ROUNDS = 8
OTHER = """
import sys

import workloadmanager
from workloadmanager.errors import Conflict

with workloadmanager.start(sys.argv[1]) as manager:
    print("ready", flush=True)
    for line in sys.stdin:
        number, tid, signature = line.split()
        try:
            manager.sign_delete(reservation_id=int(number), tid=int(tid), signature=signature)
            print("counted", flush=True)
        except Conflict as error:
            print(error.path, flush=True)
"""


@pytest.mark.parametrize("form", ["plain", "id-bound"])
def test_one_signature_in_two_processes_counts_for_one_purpose(tmp_path, form):
    """Both use it at the same moment, one for provision and one for delete; exactly one of the two is a replay."""
    command = [sys.executable, "-c", OTHER, str(tmp_path)]
    with (
        World(path=str(tmp_path), clock=Clock(int(time.time()))) as world,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as other,
    ):
        assert other.stdin is not None
        assert other.stdout is not None
        assert other.stdout.readline() == "ready\n"
        for _ in range(ROUNDS):
            one = world.register()
            other.stdin.write(f"{one.id} {world.bob.tid} {world.bob.sign(one, 'provision', form)}\n")
            other.stdin.flush()
            try:
                mine = "counted" if world.sign(one, "provision", world.bob, form=form) else ""
            except Conflict as error:
                mine = error.path
            assert {mine, other.stdout.readline().strip()} == {"counted", "signature"}
        other.stdin.close()
        assert other.wait(60) == 0
        assert world.manager.store.check() == []
