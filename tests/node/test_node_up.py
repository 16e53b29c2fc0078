"""Five services from one Compose file on a real node, and the changes that `up` makes to them."""

import shutil
import tarfile
from pathlib import Path

import pytest
from support.machines.forks import type_command
from support.machines.node_grids import application
from support.waiting import until

pytestmark = pytest.mark.node

ORDERS = Path(__file__).with_name("orders")
START = 600
"""Seconds for pulling the images, and for the first start of a database, on a busy machine."""


@pytest.fixture
def here(grid):
    """A node of alice, and her computer with the Compose file."""
    found = grid(1, "--cpu", "2", "--image-space", "3GiB", "--trial-time", "2")
    for name, image in (("nginx:stable", "nginx"), ("postgres:15", "postgres"), ("redis:7", "redis")):
        found.registry.push(f"library/{name}", application(image))
    for version in (1, 2):
        found.registry.push(f"example/guestbook:{version}", application("guestbook", version))
    broken = application("guestbook", 3).but({"/app/guestbook": "#!/bin/sh\necho no such table; exit 4\n"})
    found.registry.push("example/guestbook:3", broken)
    found.wait_for_offers()
    manager = found.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(found.farm).id, farmer_tid=found.world.alice.tid)
    found.give_laptop_to_alice()
    found.laptop.environment["PASSWORD"] = "correct horse"  # noqa: S105 - it protects nothing
    shutil.copytree(ORDERS, found.laptop.home, dirs_exist_ok=True)
    return found


def typed(here, command, status=0):
    """What a command prints that alice types."""
    found, printed = type_command(here.laptop, command.split(), START + 10)
    assert found == status, printed
    return printed


def up(here, options="", status=0):
    return typed(here, f"up --key ./alice.seed --yes --timeout {START} {options}", status)


def expire_for_a_day(here, reservation):
    """Let the app expire, and extend it a day later. Meanwhile its node restarts, and its customer copies her files."""
    (node,) = here.nodes

    def count_suspended():
        return sum(workload.suspended for workload in here.world.status(reservation).workloads)

    assert here.inside(reservation, 2, "echo kept > /var/tmp/note; cat /var/tmp/note") == "kept"
    here.world.clock.now = here.world.status(reservation).ends
    until(lambda: count_suspended() == 5, "the suspension")
    assert node.podman("ps", "--quiet") == ""
    assert "database system is shut down" in typed(here, "logs db --key ./alice.seed").splitlines()[-1]
    assert "has expired" in typed(here, "run db --key ./alice.seed -- true", status=1)
    typed(here, "workload export 1/app /data files.tar --key ./alice.seed")
    with tarfile.open(here.laptop.home / "files.tar") as archive:
        assert any(member.isfile() for member in archive)

    here.world.clock.now += 86_400
    node.reboot().start_agent()
    until(lambda: len(node.disks()) >= 8, "the disks of images, volumes and containers")
    assert node.podman("ps", "--quiet") == ""
    typed(here, "reservation extend 1 --for 30d --key ./alice.seed")
    typed(here, "reservation extend 1 --key ./alice.seed")  # as its farmer
    until(lambda: set(here.status(reservation).values()) == {"ok"}, "the start")
    assert count_suspended() == 0
    assert here.inside(reservation, 2, "cat /var/tmp/note") == "kept"


@pytest.mark.long
def test_five_services_keep_their_data_through_changes_a_stop_their_expiry_and_down(here):
    connect, places = up(here, "--volume-size files=1GiB").splitlines()[-2:]
    here.laptop.run("wg-quick", "up", connect.rpartition(" ")[2])
    address = places.partition(" (web)")[0].rpartition(" ")[2]
    reservation = here.world.call("reservation_get", reservation_id=1)

    def visit(version):
        until(lambda: here.laptop.fetch(address) == f"guestbook {version}", "an answer")
        return here.laptop.fetch(f"{address}/visit", "--max-time", "60").removeprefix(f"guestbook {version} ")

    def others():
        lines = here.nodes[0].podman("ps", "--format", "{{.Names}} {{.Pid}}").splitlines()
        return sorted(each for each in lines if not each.startswith("wm-1-2-"))

    assert visit(1) == "migrations=1 postgres=1 redis=1 file=1"
    before = others()
    del here.laptop.environment["PASSWORD"]
    up(here, "--image app=example/guestbook:2")
    assert visit(2) == "migrations=1 postgres=2 redis=2 file=2"

    printed = up(here, "--image app=example/guestbook:3", status=1)
    assert ("1/app went back" in printed, "no such table" in printed) == (True, True), printed
    assert visit(2) == "migrations=1 postgres=3 redis=3 file=3"

    up(here, "--image app=example/guestbook:2 --volume-size files=2GiB")
    assert visit(2) == "migrations=1 postgres=4 redis=4 file=4"
    assert int(here.inside(reservation, 2, "df --output=size -m /data | tail -1")) > 1500

    typed(here, f"rollback 1 --to 1 --key ./alice.seed --yes --timeout {START}")
    assert visit(1) == "migrations=1 postgres=5 redis=5 file=5"
    assert others() == before

    assert "Reservation 1 is stopped" in typed(here, f"stop --key ./alice.seed --yes --timeout {START}")
    assert here.nodes[0].podman("ps", "--quiet") == ""
    assert "shut down" in typed(here, "run db --key ./alice.seed -- pg_controldata")
    typed(here, f"start web --key ./alice.seed --yes --timeout {START}")
    assert visit(1) == "migrations=1 postgres=6 redis=6 file=6"

    up(here, "--image app=example/guestbook:3", status=1)  # so an earlier version than the signed one expires
    expire_for_a_day(here, reservation)
    assert visit(1) == "migrations=1 postgres=7 redis=7 file=7"

    up(here, "--image app=example/guestbook:1")
    typed(here, "down --key ./alice.seed --yes")
    assert here.nodes[0].podman("ps", "--quiet") == ""
    here.nodes[0].reboot().start_agent()
    up(here)
    assert visit(1) == "migrations=1 postgres=8 redis=8 file=8"

    typed(here, "down -v --key ./alice.seed --yes")
    typed(here, "reservation watch 1 --until deleted --timeout 80")
    assert here.traces() == []
