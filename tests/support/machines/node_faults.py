"""Faults of a machine for tests with real nodes: programs that fail or hang, and an agent that is killed."""

import shutil

from support.machines.nodes import RealNode

PROGRAMS = ("fallocate", "ip", "mkfs.ext4", "mount", "nft", "podman", "umount", "wg", "wireguard-go")

_SCRIPT = """#!/bin/sh
[ "$1" = --version ] && exec {real} "$@"
echo "{name} $*" >> {folder}/calls
number=$(wc -l < {folder}/calls)
. {folder}/fault
exec {real} "$@"
"""


class Programs:
    """The programs that a node runs from its next start on, each with a script that counts calls and can do harm."""

    def __init__(self, node: RealNode) -> None:
        self._folder = folder = node.home / "programs"
        (folder / "bin").mkdir(parents=True, exist_ok=True)
        self.repair()
        for name in PROGRAMS:
            if real := shutil.which(name, path=node.environment["PATH"]):
                script = folder / "bin" / name
                script.write_text(_SCRIPT.format(name=name, real=real, folder=folder))
                script.chmod(0o755)
        node.agent_environment["PATH"] = f"{folder}/bin:{node.environment['PATH']}"

    @property
    def calls(self) -> list[str]:
        """The command lines since the last fault was planted."""
        return (self._folder / "calls").read_text().splitlines()

    def plant(self, fault: str) -> None:
        """Run a piece of shell script before each program from now on. ``$number`` counts their calls."""
        (self._folder / "calls").write_text("")
        new = self._folder / "fault.new"
        new.write_text(fault)
        new.rename(self._folder / "fault")

    def repair(self) -> None:
        """Let the programs work."""
        self.plant("")

    def kill_agent_at_each(self, number: int) -> None:
        """Kill the agent before or during each n-th program that it runs with new arguments."""
        seen = self._folder / "seen"
        seen.write_text("")
        self.plant(f"""
line="$0 $*"
if ! grep -qxF -- "$line" {seen}; then
    echo "$line" >> {seen}
    count=$(wc -l < {seen})
    if [ $((count % {number})) = 0 ]; then
        [ $((count / {number} % 2)) = 1 ] && kill -9 $PPID
        (sleep 0.0$((count % 7)); kill -9 $PPID) > /dev/null 2>&1 &
    fi
fi""")
