"""A program that makes the eleven calls, and prints how many lines of the package that has loaded.

Its argument is the folder of the tests.
"""

import sys
from pathlib import Path

sys.path.append(sys.argv[1])
from support.world import World

with World({"packages": ()}) as world:
    world.report(f"{world.bring('deploy').id}-1", world.north)
    world.manager.workload_get("1-1")
    world.bring("deleted")
    world.manager.reservation_list()
files = {vars(module).get("__file__") for name, module in sys.modules.items() if name.startswith("workloadmanager")}
sys.stdout.write(str(sum(Path(file).read_bytes().count(b"\n") for file in files if file)))
