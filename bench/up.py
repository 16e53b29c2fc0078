"""The benchmark of ``up``: five services from one Compose file, beside a script that starts them with podman."""

from __future__ import annotations

import json
import shutil
import sys
import time
from collections.abc import Iterable, Iterator
from pathlib import Path

from real_nodes import TIMEOUT, BenchGrid, open_grid
from rows import Row, beside_podman
from support.machines import applications
from support.machines.hosts import Host, Missing
from support.machines.nodes import missing
from support.waiting import until

PROJECT = Path(__file__).resolve().parent.parent / "tests/node/orders"
EXTRA = 5.0
"""The seconds that it may take longer than the script."""
PASSWORD = "correct horse"  # noqa: S105 - it protects nothing

SCRIPT = f"""
run="podman run --network host --add-host db:127.0.0.1 --add-host cache:127.0.0.1 --add-host app:127.0.0.1 --cpus 1"
database="-e PGHOST=db -e PGUSER=postgres -e PGPASSWORD -e REDIS_HOST=cache"
export PGPASSWORD='{PASSWORD}' POSTGRES_PASSWORD='{PASSWORD}'
$run -d --name db -m 512m -e POSTGRES_PASSWORD -v rows:/var/lib/postgresql/data docker.io/library/postgres:15
$run -d --name cache -m 128m -v counts:/data docker.io/library/redis:7 redis-server --appendonly yes
until podman exec db pg_isready -h 127.0.0.1 -U postgres; do sleep 1; done
$run --name migrate -m 256m $database docker.io/example/guestbook:1 migrate
$run -d --name app -m 256m $database -v files:/data docker.io/example/guestbook:1
until podman exec app bash -c ': < /dev/tcp/127.0.0.1/8000'; do sleep 1; done
$run -d --name web -m 128m -v ./site.conf:/etc/nginx/conf.d/default.conf:ro docker.io/library/nginx:stable
"""
"""What the Compose file says, with its health checks and their interval. It makes no network."""


def measure_up(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure from the command until the app answers through nginx. The first round, which pulls, does not count."""
    if reason := missing():
        raise Missing(reason)
    images = {"library/nginx:stable": applications.nginx(), "library/postgres:15": applications.postgres()}
    images |= {"library/redis:7": applications.redis(), "example/guestbook:1": applications.guestbook()}
    with open_grid(folder) as grid:
        for name, image in images.items():
            grid.registry.push(name, image)
        grid.start_node()
        laptop = _laptop(grid)
        _keep_images(grid, laptop, images)
        shutil.copy(PROJECT / "site.conf", grid.node.home)
        found = [(_ordered(grid, laptop), _by_hand(grid)) for _ in range(rounds + 1)][1:]
    yield beside_podman("five services until the first answer, images present", found, EXTRA)


def _laptop(grid: BenchGrid) -> Host:
    """Return the computer of a customer who owns the farm, with her key and the project."""
    laptop = Host(grid.node.internet, 200)
    shutil.copytree(PROJECT, laptop.home, dirs_exist_ok=True)
    (laptop.home / "seed").touch(mode=0o600)
    (laptop.home / "seed").write_text(grid.world.customer.seed_hex())
    laptop.environment |= {"WORKLOADMANAGER_CONNECT": grid.wm.addresses[0], "PASSWORD": PASSWORD}
    laptop.environment["WORKLOADMANAGER_CHECK_IMAGES"] = "no"  # as the script asks no registry
    grid.wm.farms_edit(farm_id=grid.world.farm_id, farmer_tid=grid.world.customer_tid)
    return laptop


def _keep_images(grid: BenchGrid, laptop: Host, images: Iterable[str]) -> None:
    """Order an idle container of each image, as a node removes the images that nothing uses."""
    idle = {"entrypoint": "sleep infinity", "cpus": 0.01, "mem_limit": "32m", "healthcheck": {"disable": True}}
    services = {f"idle{number}": {"image": image, **idle} for number, image in enumerate(images)}
    (laptop.home / "idle.json").write_text(json.dumps({"name": "idle", "services": services}))
    _type(laptop, "up", "idle.json", "--yes", "--key", "./seed", "--node", grid.node.node_id, "--no-access")


def _type(laptop: Host, *arguments: str) -> str:
    return str(laptop.run(sys.executable, "-m", "workloadmanager.cli", *arguments, timeout=TIMEOUT))


def _ordered(grid: BenchGrid, laptop: Host) -> float:
    begun = time.monotonic()
    printed = _type(
        laptop, "up", "--yes", "--key", "./seed", "--node", grid.node.node_id, "--volume-size", "files=1GiB"
    )
    connect, places = printed.splitlines()[-2:]
    tunnel = connect.rpartition(" ")[2]
    address = places.partition(" (web)")[0].rpartition(" ")[2]
    laptop.run("wg-quick", "up", tunnel)
    until(lambda: laptop.fetch(address) == "guestbook 1", "an answer")
    seconds = time.monotonic() - begun
    laptop.run("wg-quick", "down", tunnel)
    grid.delete(grid.wm.reservation_list(state="deploy").reservations[-1])
    return seconds


def _by_hand(grid: BenchGrid) -> float:
    begun = time.monotonic()
    grid.node.run("sh", "-ec", SCRIPT, timeout=TIMEOUT)
    until(lambda: grid.node.fetch("http://127.0.0.1") == "guestbook 1", "an answer")
    seconds = time.monotonic() - begun
    grid.node.run("sh", "-ec", "podman rm --all --force --time 0; podman volume rm --all")
    return seconds
