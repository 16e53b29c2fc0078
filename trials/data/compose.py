"""A customer whose app comes from a Compose file, which she edits."""

import re
import shutil
from dataclasses import dataclass, replace
from itertools import chain, pairwise

import yaml
from data.customer import FILES, KEY, PATIENCE, ROWS, SIGNED, Customer
from data.database import FILE as DATABASE
from data.database import Database
from data.her_folder import SOURCE, TARGET, HerFolder, save_files
from support.machines.hosts import FAR

WHOLE = ("/data", ROWS)
"""Where a volume has all records."""
MOUNTPOINTS = (*WHOLE, f"{ROWS}/part")
BUILT = "built"
"""In place of a tag, it stands for the image of the customer's own Dockerfile."""
REGISTRY = f"{FAR}.5:5000/alice"
MOUNTED = {"notes.db": DATABASE, "pictures": "/pictures"}
_FLAG = re.compile(r"(--hide-data|--delete-data) ([a-z0-9-]+(?::/[^\s,;]+)?)")
_LOSS = re.compile(r"The data of \S+ in (\S+) .*(?:out of sight:|deleted for good)")


@dataclass(frozen=True)
class Project:
    """What the customer's Compose file says."""

    service: str = "writer"
    image: str = "1"
    mountpoint: str = ""  # of its one volume; empty if that is not mounted
    size: int = 1  # GiB
    registry: str = REGISTRY  # for the customer's own image
    mode: str = "first"  # a variable of the writer
    copied: str = ""  # a folder of the customer that is mounted in place of the volume
    has_worker: bool = False  # a second service, with the customer's own image
    home: str = ""  # the customer's folder, if the writer mounts a file and a folder in it by absolute paths
    journal: str = ""  # the journal mode of the database in that file
    share: str = ""  # a folder of the node that the writer mounts
    files: dict | None = None  # those of `HerFolder`, if the writer mounts that

    def as_compose(self, witness):
        """The text of the file."""
        variables = {"WITNESS": witness.url, "MODE": self.mode}
        service = {"image": f"example/writer:{self.image}", "environment": variables, "mem_limit": "64m"}
        settings = {"registry": self.registry}
        file = {"name": "notes", "services": {self.service: service}, "x-workloadmanager": settings}
        if self.image == BUILT:
            del service["image"]
            service["build"] = "code"
        if self.mode in ("slow-migration", "listening-migration"):  # a node waits for six times its trial time
            service["healthcheck"] = {"test": "test -e /tmp/ready", "interval": "2s", "retries": 1}
        if self.has_worker:
            file["services"]["worker"] = {"build": "code", "command": "httpd -f", "mem_limit": "64m"}
        if self.copied:
            service["volumes"] = [f"./{self.copied}:{ROWS}"]
        if self.mountpoint:
            service["volumes"] = [f"rows:{self.mountpoint}"]
            file["volumes"] = {"rows": None}
            settings["volume_size"] = {"rows": f"{self.size}GiB"}
        if self.home:
            variables["JOURNAL"] = self.journal
            service.setdefault("volumes", []).extend(f"{self.home}/{name}:{path}" for name, path in MOUNTED.items())
            settings.setdefault("volume_size", {})["pictures.folder"] = "1GiB"
        if self.files is not None:
            service.setdefault("volumes", []).append(f"./{SOURCE}:{TARGET}")
        if self.share:
            service.setdefault("volumes", []).append(f"{self.share}:/shared")
        return yaml.safe_dump(file)


class ComposeCustomer(Customer):
    """A customer whose further steps change the Compose file, and run ``up``."""

    def __init__(self, grid, random):
        super().__init__(grid, random)
        self.project = Project()
        self._revisions = {}
        self._note = ""

    def order(self):
        assert self.up(self.project)

    def mount_her_files(self, journal="wal"):
        """Give the customer's first order a single-file database and a folder, which are compared after each step."""
        self.project = replace(self.project, home=str(self.grid.laptop.home), journal=journal)
        self.database = Database(self.run_beside_records, self.witness, PATIENCE)

    def mount_her_folder(self, *, is_large=False):
        """Let the customer's first order have a folder with files, which she edits with most of her changes."""
        self.folder = HerFolder(self.run_beside_records, self.random, self.counts)
        self.project = replace(self.project, files=self.folder.edit({}, is_large=is_large))

    def edit_files(self):
        """Return the customer's project with further edits in that folder, if she has it."""
        return replace(self.project, files=self.folder.edit(self.project.files)) if self.folder else self.project

    def begin(self):
        super().begin()
        if self.project.home:
            self._write_mounted()

    def check_data(self):
        super().check_data()
        if self.project.home:
            found = self.run_beside_records(f"cat /pictures/latest; stat -c %u:%a {DATABASE}").split()
            assert found == [self._note, "1234:600"], "a mounted file or folder has lost its data"

    def _write_mounted(self):
        self._note = f"note-{self.random.randrange(10**6)}"
        write = f"echo {self._note} > /pictures/latest; chown 1234 {DATABASE}; chmod 600 {DATABASE}"
        self.run_beside_records(f"{write}; sync {DATABASE} /pictures/latest")

    def set_backups(self, url):
        assert self.up(self.project, "--backup", url or "none")

    @property
    def has_records_on_volume(self):
        return self.project.mountpoint in WHOLE

    def put_records_on_volume(self):
        if not self.has_records_on_volume:
            self.change(mountpoint=self.random.choice(WHOLE), may_lose=bool(self.project.mountpoint))

    def deploy_again(self):
        mode = f"mode-{self.random.randrange(10**6)}"
        assert self.up(replace(self.project, mode=mode))
        assert mode in self.read_version()

    def bring_up(self):
        assert self.up(self.project)

    def fail_to_deploy(self, mode, *options):
        return self.fail(*self.prepare_up(replace(self.project, mode=mode)), *options)

    def forget_revisions(self):
        self._revisions = {self.get_status().revision: self.project}

    # The steps

    def step_new_image(self):
        self.change(image="2" if self.project.image == "1" else "1")

    def step_down_edit_and_up(self):
        """As users of Compose deploy. The change can move the data."""
        self.take_down()
        image = "2" if self.project.image == "1" else "1"
        self.change(image=image, mountpoint=self.project.mountpoint or self.random.choice(("", *MOUNTPOINTS)))

    def step_down_and_up_with_a_broken_image(self):
        self.take_down()
        assert not self.up(replace(self.project, image="broken"))
        self.has_failed_update = True
        assert self.up(self.project)

    def step_broken_image(self):
        mountpoint = self.project.mountpoint or self.random.choice(("", *MOUNTPOINTS))
        assert not self.up(replace(self.edit_files(), image="broken", mountpoint=mountpoint))
        self.has_failed_update = True
        if self.folder:
            self.wait_for_records()
            self.folder.check()
        assert self.up(self.project)

    def step_add_or_take_out_volume(self):
        self.change(mountpoint="" if self.project.mountpoint else self.random.choice(MOUNTPOINTS))

    def step_move_volume(self):
        self.change(mountpoint=self.random.choice(MOUNTPOINTS), may_lose=bool(self.project.mountpoint))

    def step_grow_volume(self):
        self.change(size=2, mountpoint=self.project.mountpoint or ROWS)

    def step_rename_service(self):
        self.change(service=f"writer-{self.random.randrange(1000)}", may_lose=not self.has_records_on_volume)

    def step_rollback(self):
        plain = [number for number, project in self._revisions.items() if not (project.copied or project.share)]
        number = self.random.choice(plain)
        earlier = replace(self._revisions[number], size=self.project.size)
        is_moved = earlier.mountpoint and self.project.mountpoint not in ("", earlier.mountpoint)
        command = ("rollback", "notes", "--to", number, *SIGNED, "--timeout", PATIENCE)
        if not self._revise(earlier, command, may_lose=bool(is_moved) or earlier.service != self.project.service):
            assert self.up(self.project)

    def step_edit_her_files_and_roll_back(self):
        earlier = self.project
        assert self.up(self.edit_files())
        self.check()
        for path in self.folder.conflicts:
            assert f"{TARGET}/{path}" in self.type("ps", self.app, *KEY), (
                "it does not name a file that both have changed"
            )
        self.change_files()
        assert self._revise(earlier, ("rollback", self.app, *SIGNED, "--timeout", PATIENCE))

    def step_edit_her_files_and_restore(self):
        """The restore undoes the customer's edits, and her next deploy brings them again."""
        if self.back_up_all():
            with self._going_back() as snapshot:
                assert self.up(self.edit_files())
                self.sign("restore", self.app, "--at", snapshot)
            self.check()
            assert self.up(self.project)

    def step_deploy_from_another_folder(self):
        home = self.grid.laptop.home
        project = replace(self.project, mode=f"mode-{self.random.randrange(10**6)}")
        command = self.prepare_up(project)
        (home / "elsewhere").mkdir(exist_ok=True)
        shutil.copy(home / "compose.yaml", home / "elsewhere")
        if project.image == BUILT:
            shutil.copytree(home / "code", home / "elsewhere/code", dirs_exist_ok=True)
        assert self._revise(project, (*command, "-f", "elsewhere/compose.yaml"))
        assert project.mode in self.read_version()

    def step_restore_a_mounted_file(self):
        if self.back_up_all():
            self._write_mounted()
            with self._going_back() as snapshot:
                self.run_beside_records("echo later > /pictures/latest")
                self.sign("restore", self.app, "--at", snapshot)

    def step_restore_and_reboot_with_a_shared_folder(self):
        if not self.back_up_all():
            return
        assert self.up(replace(self.project, share=str(self.share.folder)), "--share", self.share.folder)
        with self._going_back() as snapshot:
            printed = self.sign("restore", self.app, "--at", snapshot)
        assert str(self.share.folder) in printed, "it does not name the share, which does not go back"
        self.step_reboot()
        self.wait_for_writer()
        assert self.run_beside_records("cat /shared/tree/small") == "small"
        assert self.up(replace(self.project, share=""), "--share", "none")

    def step_take_a_shared_folder_to_another_node(self):
        """An app moved or restored there must not run until the customer has said what becomes of its share."""
        if not self.back_up_all():
            return
        folder = self.share.folder
        assert self.up(replace(self.project, share=str(folder)), "--share", folder)
        app = self.app
        old = self._reservation()
        is_move = self.random.random() < 0.5
        if not is_move:
            self._back_up_and_delete()
        self._go_to_other_node("move" if is_move else "restore", app)
        for command in self.random.sample([("start", app, *SIGNED), self.prepare_up(self.project)], 2):
            status, printed = self.run(command)
            assert status, f"{command[0]} lets the app go on without its share"
            assert "--share" in printed
        self._check_lives(running=0)
        assert self.up(self.project, "--share", folder)
        if self.get_writer().stopped:
            self.sign("start", app)
        if is_move:
            self._delete(old)
        self.check()
        assert self.run_beside_records("cat /shared/tree/small") == "small"
        assert self.up(replace(self.project, share=""), "--share", "none")
        self.forget_revisions()

    def step_rebuild_and_push(self):
        self._rebuild(REGISTRY)

    def step_rebuild_and_upload(self):
        self._rebuild("none")

    def _rebuild(self, registry):
        version = self.write_code()
        assert self.up(replace(self.project, image=BUILT, registry=registry))
        assert self.run_beside_records("cat /version") == version

    def write_code(self, size=0):
        """Write a new version of the customer's code, with a file of some bytes, and return its name."""
        code = self.grid.laptop.home / "code"
        code.mkdir(exist_ok=True)
        version = str(self.random.random())
        (code / "Dockerfile").write_text("FROM docker.io/example/writer:1\nCOPY version assets /\n")
        (code / "version").write_text(version)
        (code / "assets").write_bytes(self.random.randbytes(size))
        return version

    def step_kill_agent(self):
        """Kill the agent in the middle of a revision that moves data."""
        node = self.node
        mountpoint = "" if self.project.mountpoint else self.random.choice(MOUNTPOINTS)
        records = self.random.randrange(2, 12)

        def kill(_):
            self.wait_for_records(records + 1)
            node.restart_agent()

        self.change(mountpoint=mountpoint, meanwhile=kill)

    # Commands

    def change(self, *, may_lose=False, meanwhile=None, **fields):
        if not self.up(replace(self.edit_files(), **fields), may_lose=may_lose, meanwhile=meanwhile):
            assert self.up(self.project)

    def up(self, project, *options, **how):
        self.project = replace(self.project, size=project.size)  # a volume grows whatever its container does
        return self._revise(project, (*self.prepare_up(project), *options), **how)

    def prepare_up(self, project):
        """Write the customer's Compose file, and return the command that deploys it."""
        (self.grid.laptop.home / "compose.yaml").write_text(project.as_compose(self.witness))
        if self.folder:
            save_files(self.grid.laptop.home, project.files)
        return ("up", *SIGNED, "--no-access", "--node", self.node.node_id, "--timeout", PATIENCE)

    def _revise(self, project, command, *, may_lose=False, meanwhile=None):
        """Run a command, again with the flags that it asks for, and return whether the app is now as it should be.

        Records can go only in a step that ``may_lose`` them, and only from the folders that its plan has named.
        """
        status, printed = self._run_with_flags(project, command, meanwhile)
        if status and "rollback" in command and "it keeps up to" in printed:
            self.counts["rollbacks to an upload that is gone"] += 1
            return False
        if status:
            is_conflict = "has data both" in printed
            assert project.image == "broken" or is_conflict, printed
            self.counts["conflicts"] += is_conflict
            if self.folder and not is_conflict:
                self.folder.expect_undone(project.files)
            return False
        self.project = project
        if self.folder:
            self.folder.expect_deployed(project.files, is_rollback="rollback" in command)
        history = self.grid.world.call("reservation_revisions", reservation_id=self._reservation().id)
        self._revisions[history.next - 1] = project
        named = tuple(f"{folder}/" for folder in _LOSS.findall(printed))
        if may_lose and named:
            self.wait_for_writer()
            for file in FILES:
                if file.startswith(named):
                    self._excused[file] |= self._list_lost_records(file)
            if FILES[0].startswith(named):
                self.tree.plant()
            self.counts["losses that a plan named"] += 1
        return True

    def _run_with_flags(self, project, command, meanwhile):
        """Run a command until it asks for no flag. It has to ask for just those files that both have changed."""
        clashes = self.folder.list_clashes(project.files) if self.folder and "rollback" not in command else set()
        asked = set(clashes) if meanwhile else set()  # which has to happen during the update
        command = (*command, *(f"--delete-data={project.service}:{path}" for path in asked))
        status, printed = self.run(command, meanwhile)
        while status and (flags := _FLAG.findall(printed.splitlines()[-1])):
            assert not set(flags) & set(pairwise(command)), printed
            self.counts["flags asked for"] += 1
            asked |= {label.partition(":")[2] for _, label in flags if f":{TARGET}/" in label}
            command = (*command, *chain(*flags))
            status, printed = self.run(command)
        assert asked == clashes or (status and "has data both" in printed), f"it has to ask for {clashes}: {printed}"
        return status, printed
