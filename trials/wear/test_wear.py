"""A real node takes hundreds of snapshots, checks, deploys, crashes and commands, and holds no more than before."""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.machines.backed_up import Writer, prepare_grid
from support.machines.images import busybox
from support.machines.node_grids import grid, podman
from support.machines.real_node import Revisions, shell
from support.waiting import until
from wear.counts import count_all, count_kinds, list_files, read_memory

from workloadmanager.client import SshConnection, ssh_protocol
from workloadmanager.signing import seal

__all__ = ["grid", "podman"]

pytestmark = [pytest.mark.node, pytest.mark.long]

WARM_UP = 4  # rounds, in which caches fill
SNAPSHOTS = 8  # in each round
WEB, ILL = 2, 3
SETTLE_TIME = 15  # seconds; the node removes what podman has left in each twelfth poll
LOOKS = 20  # at the least, also on a busy machine
BOUNDS = {"KiB of records": 256, "KiB of memory": 2048, "connections": 3}
"""By how much a count may grow after the warm-up. All others may not grow at all.

The node records up to 4,096 snapshots of an app. Databases and the heap keep their largest size. So does the pool of
connections to the server, in which each of the three kinds of work can need one more.
"""


class Shop(Revisions):
    """An app with a service that is changed, entered and killed, and one whose health check lacks its program."""

    def __init__(self, here):
        self.here = here
        (self.node,) = here.nodes
        check = {"test": ["CMD", "missing"], "start_period": 86_400}
        web = here.container(self.node, entrypoint=shell("trap exit TERM; sleep 86400 & wait"))
        ill = here.container(self.node, "10.10.1.3", options={"millicores": 100, "healthcheck": check})
        web["options"] = {"millicores": 100, "healthcheck": {"test": ["CMD", "true"]}}
        super().__init__(here, here.order(networks=[here.network(self.node)], containers=[web, ill]))
        until(self.is_up, "the start")

    def is_up(self):
        return self.here.status(self.reservation)[str(WEB)] == "ok"

    def deploy(self, number):
        """Give the service a new image and a new secret."""
        image = self.here.registry.push(f"example/shop:{number}", busybox({"/version": str(number)}))
        secret = seal(self.node.node_id, f"two\nlines {number}")
        self.sign({WEB: {"flist": image, "secret_environment": {"KEY": secret}}})
        runs = f"workload {self.id}-{WEB} runs revision {self.history().next - 1}\n"
        until(lambda: runs in self.node.log.read_text(), "the deploy", timeout=300)
        assert self.here.inside(self.reservation, WEB, "cat /version") == str(number)

    def crash(self):
        """Kill its program, and wait until the node has started it again."""
        self.here.podman(self.reservation, WEB, "kill")
        until(lambda: self.here.podman(self.reservation, WEB, "exec", "echo", "up", check=False), interval=1)
        until(self.is_up, "the restart")

    def enter(self):
        """Run commands that succeed, fail and are missing, and one that the customer leaves."""
        with self.here.laptop.network():
            hop = ssh_protocol.Hop(self.node.address, 2222, self.node.node_id, f"{self.id}-{ILL}")
            connection = SshConnection(self.world.alice.key, [[hop]])

        def leave(_):
            raise EOFError

        with connection:
            for program, status in ((b"true", 0), (b"false", 1), (b"missing", 127)) * 2:
                assert connection.run(ssh_protocol.Exec((program,)), len, len) == status
            with pytest.raises(EOFError):
                connection.run(ssh_protocol.Exec((b"sh", b"-c", b"echo here; sleep 600")), leave, len)


def visit(here):
    """Order an app with a network and a volume of its own, and delete it."""
    (node,) = here.nodes
    mounts = [{"volume_id": "-2", "mountpoint": "/data"}]
    connections = [{"network_id": "visit", "ipaddress": "10.10.1.2"}]
    options = {"millicores": 100, "stop_signal": "SIGKILL", "healthcheck": {"test": ["CMD", "true"]}}
    reservation = here.order(
        networks=[here.network(node, name="visit", ports=1)],
        volumes=[{"node_id": node.node_id, "size": 1}],
        containers=[here.container(node, volumes=mounts, network_connection=connections, options=options)],
    )
    here.delete(here.wait(reservation))


def wear(writer, shop, rounds):
    """Do all to the node in each round. The kinds of work go on side by side."""

    def back_up(number):
        for _ in range(SNAPSHOTS):
            writer.back_up()
        print(f"after {(number + 1) * SNAPSHOTS} snapshots: {read_memory(shop.node)} KiB", flush=True)

    def change(number):
        shop.deploy(number)
        shop.crash()

    def use(_):
        shop.enter()
        visit(shop.here)

    def repeat(work):
        for number in rounds:
            work(number)

    with ThreadPoolExecutor() as threads:
        list(threads.map(repeat, (back_up, change, use)))


def count_at_rest(node):
    """Return the least of each count over some time, as a check that runs has processes and files of its own."""
    looks = []
    end = time.monotonic() + SETTLE_TIME
    until(lambda: looks.append(count_all(node)) or (time.monotonic() > end and len(looks) >= LOOKS), timeout=600)
    return {name: min(look[name] for look in looks) for name in looks[0]}


def test_nothing_that_a_node_holds_grows_with_its_use(grid, amount):
    here = prepare_grid(grid, "2GiB")
    writer = Writer(here)
    writer.wait()
    shop = Shop(here)
    wear(writer, shop, range(WARM_UP))
    before = count_at_rest(shop.node)
    kinds_before = count_kinds(list_files(shop.node))
    wear(writer, shop, range(WARM_UP, WARM_UP + amount["wear_rounds"]))
    after = count_at_rest(shop.node)
    print(before, after, sep="\n")
    print("more files of these kinds:", dict(count_kinds(list_files(shop.node)) - kinds_before))
    grown = {name: after[name] - before[name] for name in before}
    assert {name: growth for name, growth in grown.items() if growth > BOUNDS.get(name, 0)} == {}
