"""An asyncio program that starts the package and awaits its calls, while its loop continues with other work.

python examples/asyncio_host.py
"""

import asyncio
import time

from example_grid import CUSTOMER, NODES, fill

import workloadmanager
from workloadmanager.errors import NotFound
from workloadmanager.threebot import WorkloadManager

RESERVATIONS = 200


class LoopMonitor:
    """Counts how often the loop runs it, and measures the longest pause."""

    def __init__(self) -> None:
        self.runs = 0
        self.longest_pause = 0.0

    async def run(self) -> None:
        """Run until it is cancelled."""
        before = time.perf_counter()
        while True:
            await asyncio.sleep(0.001)
            now = time.perf_counter()
            self.longest_pause = max(self.longest_pause, now - before)
            self.runs += 1
            before = now


async def order_volume(manager: WorkloadManager, size: int) -> int:
    """Register a reservation of one volume and return its id."""
    data = {
        "description": f"a volume of {size} GiB",
        "volumes": [{"workload_id": 1, "node_id": NODES[0].key.node_id, "size": size, "type": "ssd"}],
        "expiration_provisioning": "+1h",
        "expiration_reservation": "+30d",
    }
    wanted = {"customer_tid": CUSTOMER.tid, "data_reservation": data}
    reservation = await manager.acall("reservation_register", reservation=wanted)
    return int(reservation.id)


async def main() -> None:
    """Order many volumes at once, list them, and check that the loop was never blocked."""
    # `start` blocks while it opens the store and starts the actors, so it runs in a thread.
    manager = await asyncio.to_thread(workloadmanager.start, path=":memory:")
    try:
        fill(manager)
        monitor = LoopMonitor()
        monitoring = asyncio.create_task(monitor.run())

        ids = await asyncio.gather(*(order_volume(manager, size) for size in range(1, RESERVATIONS + 1)))
        print(f"{len(ids)} orders registered at once, ids {min(ids)} to {max(ids)}")

        listed = await manager.acall("reservation_list", node_id=NODES[0].key.node_id, state="create")
        print(f"{len(listed.reservations)} of them wait for their customer's signature")

        try:
            await manager.acall("workload_get", gwid="999-1")
        except NotFound as error:
            print(f"refused: {error}")

        monitoring.cancel()
        print(f"meanwhile, the loop ran {monitor.runs} times; longest pause: {monitor.longest_pause * 1000:.0f} ms")
    finally:
        await asyncio.to_thread(manager.stop)


if __name__ == "__main__":
    asyncio.run(main())
