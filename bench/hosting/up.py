"""Benchmarks with an app of five services: how long ``up`` takes, and how much memory a single host then needs."""

import io
import json
import re
import shutil
import statistics
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import closing, redirect_stdout
from pathlib import Path

from hosting.real_nodes import TIMEOUT, BenchGrid, open_grid
from rows import Row, beside_podman, mebibytes, within_budget, without_budget
from support.machines import applications, public
from support.machines.hosts import FAR, Host, Internet, Missing
from support.machines.joining import RentedServer
from support.machines.nodes import missing
from support.machines.public import Authority, NameServer
from support.machines.registries import Registry
from support.machines.terminals import Terminal
from support.waiting import until

PROJECT = Path(__file__).resolve().parents[2] / "tests/node/orders"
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

HOST = "grid.example"
MEMORY_BUDGET = 200 * 2**20
IDLE_SECONDS = 20
"""How long nothing is asked of the host before each reading."""
PROGRAMS = {"server": "workloadmanager.* serve ", "agent": "workloadmanager.* node run ", "Caddy": "caddy run "}
LISTENER = r"workloadmanager\.node\.ssh\._listener"


def measure_up(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure from the command until the app answers through nginx. The first round, which pulls, does not count."""
    if reason := missing():
        raise Missing(reason)
    with open_grid(folder) as grid:
        images = _push_images(grid.registry)
        grid.start_node()
        laptop = _laptop(grid)
        _keep_images(grid, laptop, images)
        shutil.copy(PROJECT / "site.conf", grid.node.home)
        found = [(_ordered(grid, laptop), _by_hand(grid)) for _ in range(rounds + 1)][1:]
    yield beside_podman("five services until the first answer, images present", found, EXTRA)


def _push_images(registry: Registry) -> list[str]:
    """Push the images of `PROJECT`, and return their names."""
    images = {"library/nginx:stable": applications.nginx(), "library/postgres:15": applications.postgres()}
    images |= {"library/redis:7": applications.redis(), "example/guestbook:1": applications.guestbook()}
    for name, image in images.items():
        registry.push(name, image)
    return list(images)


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


def measure_single_host(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Set up a single host, publish an app there, and read the resident memory of its programs while it is idle."""
    if reason := missing() or public.missing():
        raise Missing(reason)
    if not shutil.which("systemd-analyze"):
        raise Missing("it needs systemd-analyze")
    folder.chmod(0o711)  # users of containers have to pass through
    readings = []
    with redirect_stdout(io.StringIO()), closing(Internet(folder)) as internet:  # the logs are not for the table
        server, laptop = _set_up_host(internet)
        _use_host(laptop)
        for _ in range(rounds):
            time.sleep(IDLE_SECONDS)
            readings.append({name: _read_memory(server, pattern) for name, pattern in PROGRAMS.items()})
        listener = _read_memory(server, LISTENER)
    parts = [f"{name} {mebibytes(statistics.median(reading[name] for reading in readings))}" for name in PROGRAMS]
    totals = [sum(reading.values()) for reading in readings]
    yield within_budget(f"memory of an idle single host: {', '.join(parts)}", MEMORY_BUDGET, totals, unit=mebibytes)
    yield without_budget("its SSH listener, from the first connection on", [listener], unit=mebibytes)


def _set_up_host(internet: Internet) -> tuple[RentedServer, Terminal]:
    """Return a single host, and the computer of its owner, who has logged in."""
    dns = NameServer(internet).records
    authority = Authority(internet)
    _push_images(Registry(Host(internet, 5, FAR)))
    server = RentedServer(internet, 2)
    server.mount_disk(server.folder, "37G")
    dns.update(dict.fromkeys((HOST, f"*.{HOST}"), server.address))
    options = ("--single-host", "--owner", "alice", "--acme", authority.url, "--data-dir", server.folder)
    printed = server.set_up(HOST, *options, "--pool", "4GiB", SSL_CERT_FILE=str(authority.bundle))
    laptop = Terminal(internet, 200, FAR)
    laptop.timeout = TIMEOUT
    laptop.environment |= dict.fromkeys(("SSL_CERT_FILE", "CURL_CA_BUNDLE"), str(authority.bundle))
    laptop.type("login", re.findall(r"https://\S+#invitation=[^'\s]+", printed)[0], "--no-passphrase")
    return server, laptop


def _use_host(laptop: Terminal) -> None:
    """Publish an app, visit it and the dashboard, and run a command in it. The programs load their code on demand."""
    shutil.copytree(PROJECT, laptop.home, dirs_exist_ok=True)
    laptop.environment |= {"PASSWORD": PASSWORD, "WORKLOADMANAGER_CHECK_IMAGES": "no"}
    laptop.type("up", "--yes", "--publish", "web:80", "--volume-size", "files=1GiB")
    until(lambda: laptop.fetch(f"https://guestbook.{HOST}") == "guestbook 1", "an answer of the app")
    until(lambda: laptop.fetch(f"https://{HOST}", "--location", "--fail"), "a page of the dashboard")
    laptop.type("exec", "web", "--", "true")


def _read_memory(server: RentedServer, pattern: str) -> int:
    """Return the resident bytes of the one process whose command line has a pattern."""
    (process,) = (
        line for line in server.run("ps", "-eww", "-o", "rss=,args=").splitlines() if re.search(pattern, line)
    )
    return int(process.split()[0]) * 1024
