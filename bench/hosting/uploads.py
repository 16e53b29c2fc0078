"""The benchmark of a one-line edit: ``up`` with an upload to the node, beside ``up`` with a registry."""

import json
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from hosting.real_nodes import TIMEOUT, BenchGrid, open_grid
from rows import Row, compared
from support.machines import applications
from support.machines.hosts import FAR, Missing
from support.machines.nodes import PodmanHost, missing

COMPOSE = "services: {web: {build: ., mem_limit: 128m, stop_signal: SIGKILL}}"
DOCKERFILE = """\
FROM docker.io/library/python:3
ENTRYPOINT ["python3", "-m", "http.server", "--directory", "/code"]
COPY . /code
"""
REGISTRY = f"{FAR}.5:5000/alice"  # that of the grid
WHAT = "a one-line edit goes live without a registry, and with one"


class Cost(NamedTuple):
    """What one ``up`` has taken."""

    seconds: float
    sent: int  # bytes on the wire, with all headers. The server has a Unix socket, so its calls do not count


def measure_uploads(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure the whole command, with the build. The first round, which sends all layers, does not count."""
    if reason := missing():
        raise Missing(reason)
    with open_grid(folder) as grid:
        grid.registry.push("library/python:3", applications.guestbook())
        grid.start_node("--trial-time", "1")
        laptop = make_laptop(grid)
        found = []
        for version in range(rounds + 1):
            uploaded = _deploy(grid, laptop, "uploaded", "none", version)
            pushed = _deploy(grid, laptop, "pushed", REGISTRY, version)
            found.append((uploaded, pushed))
    sent = [(uploaded.sent, pushed.sent) for uploaded, pushed in found[1:]]
    seconds = [(uploaded.seconds, pushed.seconds) for uploaded, pushed in found[1:]]
    yield compared(f"{WHAT}: bytes sent", sent, "≤ 2", unit=lambda size: f"{size / 1000:.1f} kB", table="growth")
    yield compared(f"{WHAT}: time", seconds, "≤ 1.5", table="growth")


def make_laptop(grid: BenchGrid) -> PodmanHost:
    """Return the computer of a customer who owns the farm."""
    laptop = PodmanHost(grid.node.internet, 200)
    laptop.environment |= {
        "WORKLOADMANAGER_CONNECT": grid.wm.addresses[0],
        "WORKLOADMANAGER_ROLE": f"user:{grid.world.customer_tid}",
        "WORKLOADMANAGER_KEY": grid.world.customer.seed_hex(),
        "WORKLOADMANAGER_BUILDER": "podman",
    }
    grid.wm.farms_edit(farm_id=grid.world.farm_id, farmer_tid=grid.world.customer_tid)
    return laptop


def _deploy(grid: BenchGrid, laptop: PodmanHost, name: str, registry: str, version: int) -> Cost:
    project = laptop.home / name
    project.mkdir(exist_ok=True)
    code = (applications.FILES / "guestbook").read_text()
    (project / "compose.yaml").write_text(COMPOSE)
    (project / "Dockerfile").write_text(DOCKERFILE)
    (project / "app.py").write_text(f"{code}VERSION = '{name} {version}'\n")  # so neither finds the other's build
    options = ("--yes", "--no-access", "--node", grid.node.node_id, "--registry", registry)
    before = count_sent(laptop)
    begun = time.monotonic()
    laptop.run(sys.executable, "-m", "workloadmanager.cli", "up", project, *options, timeout=TIMEOUT)
    return Cost(time.monotonic() - begun, count_sent(laptop) - before)


def count_sent(laptop: PodmanHost) -> int:
    (link,) = json.loads(laptop.run("ip", "-json", "-statistics", "link", "show", "eth0"))
    return int(link["stats64"]["tx"]["bytes"])
