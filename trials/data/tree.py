"""A folder beside the records, with the kinds of files that copies get wrong. It is compared by checksums."""

from support.machines.hosts import run

_PLANT = r"""
rm -rf tree; mkdir -p new/many new/empty; cd new
head -c 6000000 /dev/urandom > large
head -c 9000000 /dev/urandom > growing; ln growing growing-link
echo small > small; ln small many/small-link
truncate -s 40M sparse; echo end >> sparse
ln -s large symlink; ln -s /nowhere dangling; mkfifo pipe; : > nothing
for name in 'two words' '-rf' '*[a]?' 'back\slash' 'Grüße' "$(printf 'not\377utf8')" "$(printf 'new\nline')"; do
    echo "$name" > "./$name"
done
for number in $(seq 500); do echo $number > many/$number; done
echo private > owned; chown 1234:56 owned empty; chmod 4750 owned
cd ..; mv new tree; sync -f .
"""
_CHANGE = """
dd if=/dev/urandom of=large bs=4096 count=8 seek={number} conv=notrunc 2>&1
echo {number} | dd of=sparse conv=notrunc 2>&1
echo {number} >> small
if [ -e many/{number} ]; then rm many/{number}; else echo new > many/{number}; fi
"""
# A ledger is a copied file. Its links are not counted, as a node moves it by linking it below its own mount.
_DESCRIBE = """
cd tree
{
    find . -type f ! -name 'growing*' -exec md5sum {} +
    find . ! -type d ! -name 'ledger-*' -exec stat -c '%N %F %u:%g %a %h' {} +
    find . -name 'ledger-*' -exec stat -c '%N %F %u:%g %a' {} +
    find . -type d -exec stat -c '%n %u:%g %a' {} +
    echo "$(head -c 9000000 growing | md5sum) start of growing"
    echo "$(($(du -m sparse | cut -f1) < 10)) sparse has holes"
} | cat -v
"""


class Tree:
    """The writer appends to its file ``growing`` all the time, so that one also changes in the middle of a move.

    Attributes:
        expected: a line for each fact that has to hold.
    """

    def __init__(self, run_beside_records):
        self._run = run_beside_records
        self.expected = set()

    def plant(self):
        self._run(_PLANT)
        self.expected = self._describe()

    def change(self, random):
        """Change a part of its large files, and add or delete a small one."""
        self.edit(_CHANGE.format(number=random.randrange(1000)))

    def edit(self, script):
        """Run a script in it, and expect what that leaves."""
        self._run(f"cd tree\n{script}\nsync -f .")
        self.expected = self._describe()

    def check(self):
        differences = sorted(self._describe() ^ self.expected)
        assert not differences, f"the tree is not as it was saved: {differences[:6]}"

    def _describe(self):
        return set(self._run(_DESCRIBE).splitlines())


class SharedTree(Tree):
    """Such a folder on the machine of the nodes, which share it. Nothing may ever change it."""

    def __init__(self, folder):
        folder.mkdir()
        super().__init__(lambda script: run("busybox", "sh", "-ec", script, cwd=folder))
        self.folder = folder
        self.plant()
