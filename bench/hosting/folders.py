"""The benchmark of a mounted folder: ``up`` beside rsync over SSH, with a site of 50 MB and one of 500 MB."""

from __future__ import annotations

import os
import re
import shutil
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from hosting.real_nodes import TIMEOUT, BenchGrid, open_grid
from hosting.uploads import count_sent, make_laptop
from rows import Row, compared, compared_without_bar, mebibytes, within_budget
from support.machines.hosts import Missing, run
from support.machines.images import busybox
from support.machines.nodes import missing
from support.waiting import until

COMPOSE = "services: {web: {image: 'busybox:1', mem_limit: 128m, volumes: ['./public:/srv']}}"
SSHD = "/usr/sbin/sshd"
SSHD_OPTIONS = ("UsePAM=no", "StrictModes=no", "PidFile=none")
SSH = "ssh -q -F none -i key -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null"
SETTLING_TIME = 2.1  # seconds, after which `up` trusts the times of a file


class Cost(NamedTuple):
    """What one transfer has taken."""

    seconds: float
    sent: int  # bytes on the wire, with all headers


class Costs(NamedTuple):
    """Those of one site, as ours and as rsync's."""

    first: tuple[Cost, Cost]
    edit: tuple[Cost, Cost]
    memory: int  # the most bytes that the agent has had so far


class Sites:
    """A customer's computer, and a node that also runs sshd."""

    def __init__(self, grid: BenchGrid) -> None:
        self._grid = grid
        self._laptop = make_laptop(grid)
        key = self._laptop.home / "key"
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        options = [f"-o{option}" for option in (*SSHD_OPTIONS, f"AuthorizedKeysFile={key}.pub")]
        grid.node.run("mkdir", "-p", "/run/sshd")
        grid.node.start(SSHD, "-D", "-f", os.devnull, "-h", key, *options)
        until(lambda: grid.node.run("ss", "-Hltn", "sport = 22"), "the start of sshd")

    def measure(self, scale: int) -> Costs:
        """Send a new site with ``scale`` times 2,000 pages and 200 photos, and then an edit of one page."""
        project = self._laptop.home / "site"
        write_site(project / "public", scale)
        (project / "compose.yaml").write_text(COMPOSE)
        first = self._send(project)
        (project / "public/pages/1/1.html").write_text(os.urandom(2500).hex())
        edit = self._send(project)
        memory = self._read_peak_memory()
        self._type("down", project, "--volumes", "--delete-data", "all", "--yes")
        shutil.rmtree(project)
        self._grid.node.run("rm", "-r", self._grid.node.folder / "rsync")
        return Costs(first, edit, memory)

    def _send(self, project: Path) -> tuple[Cost, Cost]:
        node = self._grid.node
        for file in filter(Path.is_file, project.rglob("*")):
            file.read_bytes()  # or only the first side would pay for a cold cache and new access times
        os.sync()
        time.sleep(SETTLING_TIME)
        ours = self._time(lambda: self._type("up", project, "--yes", "--no-access", "--node", node.node_id))
        durable = f"""--rsync-path=sh -c 'rsync "$@" && sync -f {node.folder}' rsync"""
        copy = (
            "rsync",
            "-a",
            "--delete",
            "-e",
            SSH,
            durable,
            f"{project}/public/",
            f"{node.address}:{node.folder}/rsync",
        )
        return ours, self._time(lambda: self._laptop.run(*copy, timeout=TIMEOUT))

    def _type(self, *words: object) -> None:
        self._laptop.run(sys.executable, "-m", "workloadmanager.cli", *words, timeout=TIMEOUT)

    def _time(self, work) -> Cost:
        before = count_sent(self._laptop)
        begun = time.monotonic()
        work()
        return Cost(time.monotonic() - begun, count_sent(self._laptop) - before)

    def _read_peak_memory(self) -> int:
        node = self._grid.node
        pid = node.run("pgrep", "--oldest", "--full", "node run")
        return int(re.search(r"VmHWM:\s*(\d+)", node.run("cat", f"/proc/{pid}/status"))[1]) * 1024


def write_site(folder: Path, scale: int) -> None:
    """Write pages of 5 kB that compress to half of that, and photos of 200 kB that do not."""
    files = {f"pages/{number % (50 * scale)}/{number}.html": 0 for number in range(2000 * scale)}
    files |= {f"photos/{number}.jpg": 200_000 for number in range(200 * scale)}
    for name, size in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(os.urandom(size) or os.urandom(2500).hex().encode())


def measure_folders(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure the whole command, which also starts the container. Each round has a new agent."""
    if reason := missing() or (not (shutil.which("rsync") and shutil.which(SSHD)) and "it needs rsync and sshd"):
        raise Missing(reason)
    with open_grid(folder) as grid:
        grid.registry.push("library/busybox:1", busybox())
        sites = Sites(grid)
        found = []
        for _ in range(rounds):
            grid.start_node("--trial-time", "1")
            found.append((sites.measure(1), sites.measure(10)))
    for step, name in (("first", "the first upload"), ("edit", "an edit of one page")):
        pairs = [(getattr(small, step), getattr(large, step)) for small, large in found]
        for index, size in enumerate(("50 MB", "500 MB")):
            seconds = [(pair[index][0].seconds, pair[index][1].seconds) for pair in pairs]
            yield compared_without_bar(f"{name} with {size}, beside rsync", seconds)
        added = [tuple(b.seconds - a.seconds for a, b in zip(small, large, strict=True)) for small, large in pairs]
        yield compared(f"{name}: what the further 450 MB add, beside rsync", added, "≤ 2")
    sent = [(large.edit[0].sent, large.edit[1].sent) for _, large in found]
    yield compared("an edit of one page with 500 MB: bytes sent, beside rsync", sent, "≤ 2", unit=_kilobytes)
    more = [large.memory - small.memory for small, large in found]
    yield within_budget("the agent's peak memory: what the further 450 MB add", 50 * 2**20, more, unit=mebibytes)


def _kilobytes(size: float) -> str:
    return f"{size / 1000:,.0f} kB"
