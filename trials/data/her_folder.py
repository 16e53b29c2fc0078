"""A mounted folder whose files the customer edits on her computer, and the program changes on the node."""

import shutil
import sqlite3
from contextlib import closing
from copy import deepcopy
from dataclasses import dataclass, field

SOURCE = "settings"
TARGET = "/settings"
DATABASE = "users.db"
BULK = "bulk"
"""A folder that the customer always has, and that only she writes. Each line of each file has the same word."""
_EDITED = ("app.ini", "flows.json", ".env", "conf/site.conf", "conf/deep/rules", "themes/dark.css", DATABASE)
HERS = (*_EDITED, BULK)
"""The paths at which the customer can have a file. Each version of a file is one word that no other has."""
_WRITTEN = (*_EDITED, "log", "conf/written", "uploads/picture")
"""Those to which the program can write."""
PATHS = (*_WRITTEN, BULK)
_READ = f"""
cd {TARGET}
for path in {" ".join(PATHS)}; do
    if [ ! -e $path ]; then
        continue
    elif [ $path = {DATABASE} ]; then
        echo $path $(sqlite3 $path 'select word from words')
    elif [ $path = {BULK} ]; then
        echo $path $(ls $path | wc -l)-$(cat $path/* | sort -u)
    else
        echo $path $(cat $path)
    fi
done
"""  # noqa: S608 - of constants


def save_files(home, files):
    """Let the folder on the customer's computer have just these files."""
    shutil.rmtree(home / SOURCE, ignore_errors=True)
    (home / SOURCE).mkdir()
    for path, word in files.items():
        file = home / SOURCE / path
        file.parent.mkdir(parents=True, exist_ok=True)
        if path == DATABASE:
            with closing(sqlite3.connect(file, isolation_level=None)) as database:
                database.execute("create table words as select ? as word", [word])
        elif path == BULK:
            file.mkdir()
            count, _, text = word.partition("-")
            for number in range(int(count)):
                (file / str(number)).write_text(f"{text}\n" * (number + 1))
        else:
            file.write_text(word)


@dataclass
class Volume:
    """What the node has to have. Each mapping has a word for each path, or None for no file."""

    deployed: dict = field(default_factory=dict)  # the customer's files in the revision that runs
    placed: dict = field(default_factory=dict)  # those of the customer's versions that were last written
    visible: dict = field(default_factory=dict)  # what the program sees
    aside: dict = field(default_factory=dict)  # the program's last versions, by path and the customer's version
    deleted: set = field(default_factory=set)  # the customer's earlier versions that the program had deleted


class HerFolder:
    """It follows the rule of ``docs/reference/compose-keys.md``, "Your files in a volume".

    Attributes:
        conflicts: the files that both had changed at the customer's last deploy.
    """

    def __init__(self, run_beside_records, random, counts):
        self._run = run_beside_records
        self._random = random
        self._counts = counts
        self._volume = Volume()
        self.conflicts = []

    def edit(self, files, *, is_large=False):
        """Return the customer's files with some added, changed and removed. Now and then, they need an upload."""
        edited = dict(files)
        if is_large or BULK not in files or self._random.random() < 0.5:
            count = self._random.randrange(150, 300) if is_large or self._random.random() < 0.3 else 1
            edited[BULK] = f"{count}-{self._make_word('hers')}"
            self._counts["large folders"] += count > 1
        for path in self._random.sample(_EDITED, 4):
            if path in files and self._random.random() < 0.4:
                del edited[path]
            else:
                edited[path] = self._make_word("hers")
        return edited

    def write_as_program(self):
        """Write to some files, in place or by renaming, and delete others."""
        lines = [f"cd {TARGET}"]
        for path in self._random.sample(_WRITTEN, 4):
            word = self._make_word("written")
            if path == DATABASE:
                lines.append(
                    f"sqlite3 {path} \"drop table if exists words; create table words as select '{word}' word\""
                )
            elif self._random.random() < 0.25:
                word = None
                lines.append(f"rm -f {path}")
            else:
                ways = (f"echo {word} > {path}", f"echo {word} > {path}.new; mv {path}.new {path}")
                lines += [f"mkdir -p $(dirname {path})", self._random.choice(ways)]
            self._volume.visible[path] = word
        self._run("\n".join([*lines, "sync -f ."]))

    def list_clashes(self, files):
        """Return the paths in the container for which `up` has to ask before it deploys some files."""
        volume = self._volume
        new = [path for path in files if files[path] not in (volume.deployed.get(path), volume.placed.get(path))]
        written = [path for path in new if volume.visible.get(path) not in (None, volume.placed.get(path))]
        return {f"{TARGET}/{path}" for path in written if path != DATABASE}

    def expect_deployed(self, files, *, is_rollback):
        """Take note that a revision with these files of the customer runs now."""
        volume = self._volume
        self.conflicts = []
        for path in HERS:
            if files.get(path) not in (volume.deployed.get(path), volume.placed.get(path)):
                self._counts[self._apply_edit(path, files.get(path), is_rollback)] += 1
        volume.deployed = dict(files)

    def expect_undone(self, files):
        """Take note that an update with these files has failed. It changes no file, but has left two versions."""
        volume = self._volume
        for path in HERS:
            if files.get(path) not in (volume.deployed.get(path), volume.placed.get(path)):
                volume.aside.pop((path, volume.deployed.get(path)), None)
                volume.aside.pop((path, files.get(path)), None)

    def _apply_edit(self, path, word, is_rollback):
        """Expect what follows from the customer's new version of a file, and return the name of that case."""
        volume = self._volume
        is_changed = volume.visible.get(path) not in (None, volume.placed.get(path))
        comes_back = is_rollback and volume.aside.get((path, word))
        if is_changed and path == DATABASE:
            return "written databases that stay"
        volume.aside.pop((path, volume.deployed.get(path)), None)
        was_deleted = word in volume.deleted
        volume.deleted.discard(word)
        if volume.placed.get(path) and not volume.visible.get(path):
            volume.deleted.add(volume.placed[path])
        if is_rollback and was_deleted and not is_changed:
            volume.placed[path] = word
            volume.visible[path] = None
            return "files that are deleted again"
        if is_changed and not (word or comes_back):
            return "changed files that stay although she has removed them"
        case = "files that she has written" if word else "files that she has removed"
        if is_changed:
            case = "files that both have changed"
            volume.aside[path, volume.deployed.get(path)] = volume.visible[path]
            self.conflicts.append(path)
        volume.placed[path] = volume.visible[path] = word
        if comes_back:
            case = "files that have come back"
            volume.visible[path] = volume.aside.pop((path, word))
        return case

    def save(self):
        """Return what a snapshot has of it."""
        return deepcopy(self._volume)

    def expect_restored(self, saved):
        self._volume = deepcopy(saved)

    def check(self):
        found = dict(line.partition(" ")[::2] for line in self._run(_READ).splitlines())
        expected = self._volume.visible
        wrong = [
            f"{path} has {found.get(path)}, and not {expected.get(path)}"
            for path in PATHS
            if found.get(path) != expected.get(path)
        ]
        assert not wrong, f"her folder is not as she and the program have left it: {wrong}; {self._volume}"

    def _make_word(self, author):
        return f"{author}-{self._random.randrange(10**9)}"
