"""An app with a mounted folder, on a real node."""

import json
import shlex
import subprocess
from contextlib import suppress

from ...waiting import until
from ..forks import COMMAND
from ..images import USERS, busybox
from ..real_node import pool_of
from ..releases import install_release

RECORD = ".workloadmanager-files"
SLEEP = {"command": "sleep 9999", "init": True}
POOL = pool_of("1GiB")


class App:
    """The project of Alice, with the folder ``data``. One of its images has a sample there, and one a ``VOLUME``.

    With ``released``, a folder for that, her commands and her node are those of a ``release``.
    """

    def __init__(self, grid, released=None, sizes=POOL, release="16fa12a0"):
        self.grid = grid
        manager = grid.world.manager
        manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=grid.world.alice.tid)
        self.node = grid.add_node("--trial-time", "1", sizes=sizes)
        if released:
            self.node.program = install_release(release, released)
            grid.laptop.environment["PYTHONPATH"] = str(released)  # Alice runs that release, too
        self.node.start_agent()
        grid.registry.push("example/sample:1", busybox({"/data/sample": "image", "/etc/passwd": USERS}))
        grid.registry.push("example/volume:1", busybox({"/data/sample": "image"}, Volumes={"/data": {}}))
        grid.wait_for_offers()
        grid.give_laptop_to_alice()
        self.services = {}
        self.extension = {}  # the key ``x-workloadmanager`` of Alice's Compose file

    def put(self, **texts):
        """Write Alice's files. Two underscores in a name are a slash, and None removes a file."""
        for name, text in texts.items():
            file = self.grid.laptop.home / "data" / name.replace("__", "/")
            file.parent.mkdir(parents=True, exist_ok=True)
            file.unlink(missing_ok=True)
            if text is not None:
                file.write_text(f"{text}\n")

    def make_folders(self, *paths):
        for path in paths:
            (self.grid.laptop.home / "data" / path).mkdir(parents=True)

    def list_folders(self):
        return self.inside(f"cd /data; find * -type d ! -name {RECORD} | sort").split()

    def write(self, **services):
        """Change some services in Alice's Compose file."""
        for name, fields in services.items():
            usual = {"image": "example/sample:1", "volumes": ["./data:/data"], **SLEEP}
            self.services[name] = self.services.get(name, usual) | fields
        project = {"name": "shop", "services": self.services, "x-workloadmanager": self.extension}
        (self.grid.laptop.home / "compose.yaml").write_text(json.dumps(project))

    def up(self, status=0, options="", **services):
        self.write(**services)
        return self.type(f"up --yes {options}", status)

    def use_git(self, *ignored):
        """Make Alice's folder a repository that ignores some patterns."""
        subprocess.run(["git", "init", "--quiet", self.grid.laptop.home], check=True)
        (self.grid.laptop.home / ".gitignore").write_text("\n".join(ignored))

    def type(self, line, status=0):
        return " ".join(self.grid.type_as_alice(line, status).split())

    def inside(self, script, service="web"):
        return self.type(f"exec shop/{service} -- sh -c {shlex.quote(script)}")

    def read(self, service="web"):
        """The words of each file that a service sees in its folder."""
        script = "cd /data; for file in $(find . -type f ! -path './many/*'); do echo $file $(cat $file)';'; done"
        entries = (entry.split() for entry in self.inside(script, service).split(";") if entry)
        return {path.removeprefix("./"): " ".join(words) for path, *words in entries}

    def upgrade(self):
        del self.grid.laptop.environment["PYTHONPATH"]
        self.node.program = COMMAND
        self.node.restart_agent()
        until(lambda: self.grid.world.manager.nodes_find(features=["sync"]).nodes, "the new offer")

    def has_on_a_volume(self, pattern):
        with suppress(OSError):
            return any(self.node.path(self.node.folder).glob(f"workloads/*/disk/{pattern}"))
        return False
