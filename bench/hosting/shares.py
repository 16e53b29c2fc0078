"""The benchmark of a share on mergerfs: a large file through it, beside a plain mount of the same folder."""

import io
import shutil
from collections.abc import Callable, Iterator
from contextlib import redirect_stdout
from functools import partial
from pathlib import Path

from measuring import take_turns
from rows import Row, compared_without_bar
from support.machines import nodes
from support.machines.hosts import Missing
from support.machines.real_node import RealGrid
from support.steps.sharing import Server

MEBIBYTES = 512
SCRIPT = f"""
cut -d ' ' -f 1 /proc/uptime
dd if=/dev/zero of=/data/film bs=1M count={MEBIBYTES} conv=fsync
dd if=/data/film of=/dev/null bs=1M
cut -d ' ' -f 1 /proc/uptime
rm /data/film
"""


def measure_shares(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure how long a container takes to write a large file to mergerfs, and to read it."""
    if reason := nodes.missing():
        raise Missing(reason)
    if not (shutil.which("mergerfs") and shutil.which("bindfs")):
        raise Missing("it needs mergerfs and bindfs")
    folder.chmod(0o711)  # users of containers have to pass through
    with redirect_stdout(io.StringIO()), RealGrid(folder, 0) as grid:  # the logs of the node are not for the table
        server = Server(grid)
        server.mount_mergerfs("cache.files=off")
        server.write(1000, web=["@:/data"])
        server.up()
        shared = partial(server.node.podman, "exec", server.node.podman("ps", "--quiet"))
        options = ("--rm", "--network=none", "--user=1000", f"-v{server.media}:/data")
        plain = partial(server.node.run, "podman", "run", *options, "docker.io/library/busybox:1")
        seconds = take_turns(rounds, partial(_time_file, shared), partial(_time_file, plain))
    yield compared_without_bar(f"write and read {MEBIBYTES} MiB in a share on mergerfs, beside a plain mount", seconds)


def _time_file(run: Callable[..., str]) -> float:
    begun, ended = map(float, run("sh", "-ec", SCRIPT).split())
    return ended - begun
