"""Under podman, what a program writes through a mount stays. The same programs do the same here, on real nodes.

One app has a mount of each shape: what the customer has at the source, times what the image has at the target.
"""

import itertools
import json
import re
import shlex
import shutil
import sqlite3
from contextlib import closing
from dataclasses import dataclass, field

import pytest
from support.machines.home.two_servers import TwoServers
from support.machines.hosts import run
from support.machines.images import busybox, folder
from support.machines.nodes import COMMAND
from support.machines.releases import install_release

pytestmark = [pytest.mark.node, pytest.mark.long]

FOLDERS = {
    "missing": None,
    "empty": [],
    "keep": [".gitkeep"],
    "settings": ["settings.js"],
    "data": ["users.json"],
    "nested": ["conf/app.ini"],
    "two": ["a/app.ini", "b/app.ini"],
    "database": ["app.db"],
}
"""The files in each kind of the customer's folders."""
IN_IMAGE = ("nothing", "folder", "sample", "volume")
DATA_FILES = ("empty.json", "rows.db")
SETTINGS_FILES = ("config.json", "config.yaml", "settings.js", "app.conf")
"""Mounted alone, these stay copies, which are in no backup."""

APPEND = 'echo "$word" >> "$path"'
RENAME = '{ cat "$path" 2> /dev/null; echo "$word"; } > "$path.new" && mv -f "$path.new" "$path"'
JOB = """mkdir -p /work/made; line="version-$(cat /version)"
for path in /work/log /work/made/log; do grep -qs $line $path || echo $line >> $path; done"""
"""It notes each version of its image once."""


@dataclass
class Service:
    """A container, with the paths that it writes to, and further ones that it only reads."""

    user: str = "0"
    writing: str = APPEND
    mounts: list = field(default_factory=list)
    written: list = field(default_factory=list)
    watched: list = field(default_factory=list)
    image_files: dict = field(default_factory=dict)
    image_volumes: dict = field(default_factory=dict)

    def make_image(self):
        return busybox(self.image_files, Volumes=self.image_volumes, Cmd=["sleep", "9999"])

    def write(self, word):
        """The script that adds a line to each file. A file that it cannot write shows in the comparison."""
        each = f'mkdir -p "${{path%/*}}"; {self.writing}'
        return f"word={word}; for path in {shlex.join(self.written)}; do {each}; done 2> /dev/null; true"

    def read(self):
        """The script that prints the size and the last lines of each file."""
        each = 'echo "$path" $(cat "$path" | wc -c) $(strings -n 1 "$path" | tail -n 9)'
        return f"for path in {shlex.join(self.written + self.watched)}; do {each}; done 2> /dev/null"


WORK = Service(mounts=["./work:/work"])
"""The container of the job."""


class Project:
    """The customer's files in a folder, and the image and the services that mount them."""

    def __init__(self, home, share):
        self.home = home
        self.share = share
        self.services = {"root": Service(), "user": Service("1000"), "renamer": Service("1000", RENAME)}
        for source, in_image in itertools.product(FOLDERS, IN_IMAGE):
            self._add_folder("root", source, in_image)
        for name, in_image in itertools.product(DATA_FILES + SETTINGS_FILES, ("nothing", "sample")):
            self._add_file("root", name, in_image)
        for service, source in itertools.product(("user", "renamer"), ("empty", "settings", "nested", "database")):
            self._add_folder(service, source, "nothing" if service == "user" else "volume")
        for name in DATA_FILES:
            self._add_file("user", name, "nothing")
        self._add_common_folders()
        self._add_share()
        self._put("work/log")
        self.services["root"].mounts.append("./work:/work")
        self.services["root"].watched += ["/work/log", "/work/made/log"]

    def _put(self, name):
        file = self.home / name
        file.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix == ".db":
            with closing(sqlite3.connect(file, isolation_level=None)) as database:
                database.execute("create table rows (number)")
        else:
            file.write_text("" if file.name in (".gitkeep", "empty.json") else "hers\n")

    def _add_folder(self, service, source, in_image):
        name = f"{service}-{source}-{in_image}"
        target = f"/folders/{name}"
        if FOLDERS[source] is not None:
            (self.home / name).mkdir()
        for file in FOLDERS[source] or ():
            self._put(f"{name}/{file}")
        if in_image != "nothing":
            self.services[service].image_files[target] = folder()
        if in_image == "sample":
            self.services[service].image_files[f"{target}/sample"] = "sample\n"
        if in_image == "volume":
            self.services[service].image_volumes[target] = {}
        self.services[service].mounts.append(f"./{name}:{target}")
        self.services[service].written += [f"{target}/{file}" for file in ("new", "made/new", *(FOLDERS[source] or ()))]

    def _add_file(self, service, name, in_image):
        path = f"{service}-{in_image}/{name}"
        self._put(path)
        if in_image == "sample":
            self.services[service].image_files[f"/files/{path}"] = "sample\n"
        self.services[service].mounts.append(f"./{path}:/files/{path}")
        self.services[service].written.append(f"/files/{path}")

    def _add_common_folders(self):
        """Two services write to the same files, each at a path of its own, and the third has them read-only."""
        (self.home / "common-empty").mkdir()
        self._put("common-data/users.json")
        for source, (name, service) in itertools.product(("common-empty", "common-data"), self.services.items()):
            target = f"/{name}s/{source}"
            paths = [f"{target}/users.json", f"{target}/made/new"]
            if name == "root":
                service.mounts.append(f"./{source}:{target}:ro")
                service.watched += paths
            else:
                service.mounts.append(f"./{source}:{target}")
                service.written += paths

    def _add_share(self):
        """A folder of the node is mounted inside of one with the customer's files."""
        self._put("library/settings.js")
        self.services["user"].mounts += ["./library:/library", f"{self.share}:/library/shared"]
        self.services["user"].written += ["/library/settings.js", "/library/new", "/library/shared/new"]

    def describe(self, tag):
        """The text of the customer's Compose file."""
        services = {
            name: {"image": f"example/{name}:{tag}", "user": service.user, "volumes": service.mounts}
            for name, service in self.services.items()
        }
        job = ["sh", "-c", JOB.replace("$", "$$")]
        services["job"] = {"image": f"example/job:{tag}", "command": job, "restart": "no", "volumes": WORK.mounts}
        services["root"]["depends_on"] = {"job": {"condition": "service_completed_successfully"}}
        return json.dumps({"name": "shapes", "services": services})


class UnderPodman:
    """The same project on the customer's computer. User 1000 owns its files; each script gets a new container."""

    def __init__(self, laptop, share):
        self._laptop = laptop
        self.project = Project(make_folder(laptop.home / "under-podman"), share)
        for in_image in IN_IMAGE:
            (self.project.home / f"root-missing-{in_image}").mkdir()  # as Docker does
        run("chown", "-R", "1000:1000", self.project.home)
        self._tag = None

    def up(self, tag):
        self._tag = tag
        self._run("job", WORK, JOB)

    def run(self, name, script):
        return self._run(name, self.project.services[name], script)

    def _run(self, name, service, script):
        options = ["--rm", "--quiet", "--network=none", f"--user={service.user}"]
        options += [f"--volume={mount}" for mount in service.mounts]
        image = f"docker.io/example/{name}:{self._tag}"
        return self._laptop.run("podman", "run", *options, image, "sh", "-c", script, cwd=self.project.home)

    def back_up(self):
        run("cp", "--archive", self.project.home, self._laptop.home / "saved")

    def restore(self):
        shutil.rmtree(self.project.home)
        (self._laptop.home / "saved").rename(self.project.home)


class Comparison:
    """The app on the customer's servers, and its twin under podman. Each has a shared folder of its own."""

    def __init__(self, grid, program=COMMAND):
        self.share = make_folder(grid.folder / "share")
        self.servers = TwoServers(grid, "--share", self.share, program=program)
        self.project = Project(self.servers.home, self.share)
        for name, service in (self.project.services | {"job": WORK}).items():
            self.servers.publish(f"example/{name}", service.make_image())
        self.podman = UnderPodman(grid.laptop, make_folder(grid.folder / "share-of-podman"))

    def up(self, tag, options=""):
        self.servers.write({"compose.yaml": self.project.describe(tag)})
        self.servers.up(f"--share {self.share} {options}")
        self.podman.up(tag)
        assert self.run("root", "cat /version") == tag

    def run(self, name, script):
        return self.servers.type(f"exec shapes/{name} -- sh -c {shlex.quote(script)}")

    def write(self, word):
        """Let all services add a word to all their files, on both sides."""
        for name, service in self.project.services.items():
            self.run(name, service.write(word))
            self.podman.run(name, service.write(word))

    def list_differences(self):
        """What is in each file here and under podman, where that is not the same."""
        differences = {}
        for name, service in self.project.services.items():
            here = parse(self.run(name, service.read()))
            there = parse(self.podman.run(name, service.read()))
            assert [path for path, content in there.items() if content == "0"] == [], "podman has not written these"
            differences |= {path: (here[path], there[path]) for path in there if here[path] != there[path]}
        return differences

    def list_differences_of_data(self):
        """The same, without the single files of settings."""
        copies = {f"/files/root-{in_image}/{name}" for in_image in IN_IMAGE for name in SETTINGS_FILES}
        return {path: contents for path, contents in self.list_differences().items() if path not in copies}


def make_folder(path):
    path.mkdir()
    shutil.chown(path, 1000, 1000)
    return path


def parse(printed):
    return dict(line.split(maxsplit=1) for line in printed.splitlines())


def test_all_that_podman_keeps_stays_through_an_update_a_rollback_a_restore_and_a_move(grid):
    both = Comparison(grid(0))
    servers = both.servers
    both.up("1")
    both.write("first")
    assert both.list_differences() == {}

    both.up("2")
    both.write("updated")
    assert both.list_differences() == {}

    servers.sign("rollback")
    both.podman.up("1")
    assert both.run("root", "cat /version") == "1"
    both.write("rolled-back")
    assert both.list_differences() == {}

    snapshot = servers.back_up("shapes")
    both.podman.back_up()
    both.write("undone")
    servers.sign(f"restore shapes --at {snapshot}")
    both.podman.restore()
    both.write("restored")
    assert both.list_differences_of_data() == {}

    both.up("2")
    servers.move("shapes", "--hide-data root")  # for its single files of settings
    servers.up(f"--share {both.share}")
    servers.sign("start shapes")
    both.write("moved")
    assert both.list_differences_of_data() == {}

    both.up("1")
    assert both.list_differences_of_data() == {}
    assert [file.name for file in both.share.iterdir()] == ["new"]


@pytest.mark.usefixtures("earlier_server")
def test_the_comparison_finds_what_release_0_21_loses(grid, tmp_path):
    here = grid(0)
    released = install_release("16fa12a0", tmp_path)
    here.laptop.environment["PYTHONPATH"] = str(tmp_path)  # the customer runs that release, too
    both = Comparison(here, released)
    both.up("1")
    both.write("first")
    unwritten = both.list_differences().keys()
    assert {"/folders/renamer-settings-volume/settings.js", "/roots/common-data/users.json"} <= unwritten

    both.servers.write({"compose.yaml": both.project.describe("2")})
    named = re.findall(r"The data of (\w+) in (\S+) is lost", both.servers.up(status=1))
    both.up("2", " ".join(f"--delete-data {service}:{path}" for service, path in named))
    lost = both.list_differences().keys() - unwritten
    lost_in_silence = {path for path in lost if not path.startswith(tuple(f"{each}/" for _, each in named))}
    assert "/folders/root-settings-nothing/new" in lost - lost_in_silence
    assert "/folders/root-nested-folder/made/new" in lost_in_silence
    assert [path for path in lost if "-empty-" in path] == []
