"""The benchmark of ``up --from-docker``, beside ``docker cp`` that is piped into ``tar`` over OpenSSH."""

import io
import re
import shutil
import time
from collections.abc import Iterator
from contextlib import redirect_stdout, suppress
from pathlib import Path

from measuring import take_turns
from rows import Row, compared, mebibytes, within_budget
from support.machines import nodes
from support.machines.hosts import Missing
from support.machines.ledger import PATIENCE
from support.machines.old_host import OldHost
from support.machines.real_node import RealGrid, pool_of

COMPOSE = """\
name: album
services: {web: {image: "busybox:1", init: true, volumes: ["./photos:/srv"]}}
"""
MAKE_PHOTOS = "head -c 2GB /dev/urandom | split --bytes 2MB - photos/"
SAMPLE_INTERVAL = 0.05  # seconds between two looks at the memory of the command


def measure_moving_in(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Measure the time that 2 GB add to moving in, and the memory of the command."""
    if reason := nodes.missing():
        raise Missing(reason)
    if not all(map(shutil.which, ("dockerd", "sshd"))):
        raise Missing("this needs the packages docker.io and openssh-server")
    folder.chmod(0o711)  # users of containers have to pass through
    with redirect_stdout(io.StringIO()), RealGrid(folder, 0) as grid:  # the logs of the node are not for the table
        bench = _Bench(grid)
        empty = take_turns(rounds, bench.move_in, bench.copy_by_hand)
        grid.laptop.run("sh", "-ec", f"{MAKE_PHOTOS}; sync", timeout=PATIENCE)
        full = take_turns(rounds, bench.move_in, bench.copy_by_hand)
    added = [(after[0] - before[0], after[1] - before[1]) for before, after in zip(empty, full, strict=True)]
    yield compared("`up --from-docker`: the time that 2 GB add", added, "≤ 1.5")
    peaks = bench.peaks[-rounds:]
    yield within_budget("memory of `up --from-docker` with 2 GB", 150 * 2**20, peaks, unit=mebibytes, slowest=True)


class _Bench:
    """A stopped container of Docker, and a node with a pool and with OpenSSH.

    Attributes:
        peaks: the most bytes that each command had in memory.
    """

    def __init__(self, grid: RealGrid) -> None:
        self.peaks: list[int] = []
        self._grid = grid
        self._node = grid.add_node(sizes=pool_of("3GiB")).start_agent()
        grid.accept_alice()
        grid.wait_for_offers()
        grid.give_laptop_to_alice()
        (grid.laptop.home / "compose.yaml").write_text(COMPOSE)
        (grid.laptop.home / "photos").mkdir()
        old = OldHost(grid, "docker", "album")
        old.start("web", "library/busybox:1", f"-v{old.home}/photos:/srv")
        old.kill()
        self._start_openssh()

    def _start_openssh(self) -> None:
        key = self._grid.laptop.home / "key"
        self._node.run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
        self._node.run("mkdir", "/run/sshd")
        settings = (f"-oAuthorizedKeysFile={key}.pub", "-oStrictModes=no", "-oUsePAM=yes")
        self._node.run(shutil.which("sshd"), "-f", "/dev/null", "-h", key, *settings)

    def move_in(self) -> float:
        """Return the seconds of the whole command, and delete the app again."""
        begun = time.monotonic()
        process = self._grid.start_as_alice("up --from-docker --yes")
        peak = 0
        while pid := process.program:
            with suppress(OSError):  # it has just ended
                if line := re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{pid}/status").read_text()):
                    peak = int(line[1]) * 1024
            time.sleep(SAMPLE_INTERVAL)
        seconds = time.monotonic() - begun
        printed = process.communicate()[0]
        if process.returncode:
            raise RuntimeError(printed.decode())
        self.peaks.append(peak)
        self._grid.type_as_alice("down -v --delete-data all --yes")
        return seconds

    def copy_by_hand(self) -> float:
        """Return the seconds until the same files are on the disk of the node."""
        target = self._node.home / "photos"
        target.mkdir()
        ssh = f"ssh -F none -i key -oStrictHostKeyChecking=no -oUserKnownHostsFile=/dev/null {self._node.address}"
        script = f"docker cp web:/srv/. - | {ssh} 'tar -x -C {target} && sync --file-system {target}'"
        begun = time.monotonic()
        self._grid.laptop.run("bash", "-o", "pipefail", "-c", script, timeout=PATIENCE)
        seconds = time.monotonic() - begun
        shutil.rmtree(target)
        return seconds
