"""A real node that shares a folder with its owner."""

import os
import shlex

from support.machines.forks import COMMAND
from support.machines.real_node import pool_of
from support.waiting import until

SERVICE = '  {name}: {{image: "busybox:1", command: sleep 9999, init: true, user: "{user}", volumes: {mounts}}}\n'


class Server:
    """Alice's node, which shares ``media``. That has films and shows of user 1000, and a database in one file."""

    def __init__(self, grid, program=None):
        self.grid = grid
        self.type = grid.type_as_alice
        self.media = grid.folder / "media"
        for name, text in {"films/a": "film", "tv/b": "show", "notes.db": "alice"}.items():
            (self.media / name).parent.mkdir(parents=True, exist_ok=True)
            (self.media / name).write_text(f"{text}\n")
        for path in (self.media, *self.media.rglob("*")):
            os.chown(path, 1000, 1000)
        manager = grid.world.manager
        self.owner = ("--owner-id", grid.world.alice.tid)
        manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
        self.node = grid.add_node("--trial-time", "1", sizes=pool_of("1GiB"))
        if program:  # an earlier release, which has no shares
            self.node.program = program
            self.node.start_agent()
        else:
            self.node.start_agent(*self.owner, "--share", self.media)
        grid.wait_for_offers()
        grid.give_laptop_to_alice()

    def restart(self, *options):
        self.node.program = COMMAND
        self.node.restart_agent(*self.owner, "--share", self.media, *options)

    def write(self, user=0, **mounts):
        """Write a file with some services. ``@`` in their mounts stands for the share."""
        text = "".join(SERVICE.format(name=name, user=user, mounts=listed) for name, listed in mounts.items())
        compose = f"name: choir\nservices:\n{text}volumes: {{files: }}\n".replace("@", str(self.media))
        (self.grid.laptop.home / "compose.yaml").write_text(compose)

    def up(self, options="", status=0):
        return self.type(f"up --yes --share {self.media} {options}", status)

    def inside(self, service, script, status=0):
        return self.type(f"exec choir/{service} -- sh -ec {shlex.quote(script)}", status).strip()

    def await_text(self, service, path, text):
        until(lambda: self.grid.try_as_alice(f"exec choir/{service} -- cat {path}") == (0, f"{text}\n"), path)

    def await_status(self, words):
        until(lambda: words in " ".join(self.grid.try_as_alice("ps")[1].split()), words)

    def list_tree(self):
        return self.node.run("sh", "-c", f"find {self.media} -printf '%p %U:%G %m %s %T@\\n' | sort")

    def mount_mergerfs(self, options="cache.files=partial"):
        """Put the share on mergerfs, unless it is there, and mount that. Return the branch that has the files."""
        branch = self.grid.folder / "branch"
        if not branch.exists():
            self.media.rename(branch)
            self.media.mkdir()
        self.node.run("mergerfs", "-o", f"allow_other,use_ino,nonempty,minfreespace=1M,{options}", branch, self.media)
        return branch

    def find_processes(self, pattern):
        """The ids of the node's processes whose command matches."""
        return self.node.run("pgrep", "--full", pattern, check=False).split()
