"""What Alice and her farmers do on the grid of three nodes."""

from support.money import DAY
from support.waiting import until

from workloadmanager.signing import Key

from ..conftest import ALICE

ROWS = "/var/lib/postgresql/data"
OTHER = "rest:https://other.example/alice"
MOVE = "move choir --node south"
SIGNATURES = 6  # the store's login, the order as customer and farmer, the preload, the stop, the start
WITH_BOB = """\
data_reservation:
  signing_request_provision: {signers: [bob]}
  volumes: [{name: rows, size: 1}]
  containers: [{name: db, flist: "docker://docker.io/library/postgres:15", volumes: [{mountpoint: /rows}]}]
"""


def deploy(grid, options=""):
    grid.sign(f"up --node north {options}")


def write_postgres_18(grid):
    grid.north.loose["db"] = [ROWS]
    deploy(grid)
    grid.edit("postgres:15", "postgres:18")


def pass_days(grid, days):
    """Let time pass a day at a time, while the nodes poll."""
    with grid.round:
        for _ in range(days):
            grid.clock.now += DAY
            for node in grid.nodes:
                if node.is_on:
                    node.agent.run_once()


def stop_with_snapshot(grid, number):
    grid.sign(f"stop {number}")
    until(lambda: grid.status(number).backup.snapshots[-1].stopped, "the last snapshot")
    grid.clock.now += 60


def interrupt(grid, monkeypatch, signatures):
    """Begin the move, and press Ctrl-C after some of its signatures."""
    sign_bytes = Key.sign_bytes
    left = iter(range(signatures))

    def sign_or_stop(key, message):
        if key == ALICE and next(left, None) is None:
            raise KeyboardInterrupt
        return sign_bytes(key, message)

    with monkeypatch.context() as patch:
        patch.setattr(Key, "sign_bytes", sign_or_stop)
        grid.sign(MOVE, status=130)


def sell_south(grid):
    grid.manager.farms_edit(farm_id=3, resource_prices=[{"currency": "EUR", "sru": 1}], wallet_addresses=["BE68"])
    grid.run("farm edit south-farm --farmer farmer")
