"""Network, process and mount namespaces for a 3Bot, which calls outside services and ends processes by their names."""

import json
import shutil
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from support.waiting import TIMEOUT

_PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
_PROGRAMS = ("nginx", "redis-server", "tmux", "git", "curl", "ip")
# The first process hides the sockets of this machine, and keeps the home folder, which may be below /tmp.
_FIRST_PROCESS = """
ip link set lo up
for folder in /run /tmp /var/log /var/lib/nginx; do
    mount -t tmpfs none $folder
done
mkdir -p /var/log/nginx "$HOME"
mount --no-canonicalize --bind . "$HOME"
echo ready
read
"""


class Sandbox:
    """All its processes end when it is closed, or when the tests die."""

    def __init__(self, home):
        missing = [name for name in _PROGRAMS if not shutil.which(name, path=_PATH)]
        assert not missing, f"install {missing}, as CONTRIBUTING.md says"
        self.home = home
        path = f"{home}/3bot/bin:{_PATH}"
        self._environment = {"HOME": str(home), "PATH": path, "LANG": "C.UTF-8", "TERM": "xterm", "SHELL": "/bin/bash"}
        self._prepare_home(path)
        unshare = ["unshare", "--net", "--pid", "--mount", "--fork", "--mount-proc", "--kill-child"]
        self._first = self._spawn([*unshare, "bash", "-ec", _FIRST_PROCESS], stdin=subprocess.PIPE)
        assert self._first.stdout.readline() == "ready\n", "namespaces need root"
        self._namespaces = f"/proc/{self._first.pid}/ns"
        for kind in ("net", "pid", "mnt"):
            link = Path("/proc/self/ns", kind)
            assert self.run("readlink", link).strip() != str(link.readlink())
        assert [link["ifname"] for link in json.loads(self.run("ip", "-json", "link", "show", "up")) if link] == ["lo"]

    def close(self):
        self._first.communicate(timeout=TIMEOUT)

    def start(self, *command, **options):
        """Start a program inside, in the folder of the clone."""
        folder = self._namespaces
        nsenter = ["nsenter", f"--net={folder}/net", f"--mount={folder}/mnt", f"--pid={folder}/pid_for_children"]
        return self._spawn([*nsenter, "env", f"--chdir={self.home}/workloadmanager", *command], **options)

    def run(self, *command):
        """Run a program inside, and return its output."""
        process = self.start(*command)
        output, _ = process.communicate(timeout=TIMEOUT)
        assert process.returncode == 0, command
        return output

    def post(self, url, **arguments):
        """Return the status and the text of the answer. The 3Bot signs its own certificate."""
        curl = ["curl", "--no-progress-meter", "--insecure", "--write-out", "\n%{http_code}"]
        text, _, status = self.run(*curl, "--json", json.dumps(arguments), url).rpartition("\n")
        return int(status), text

    @contextmanager
    def serving(self, store, *options):
        """Run the installed ``workloadmanager serve`` in this network for a block."""
        serve = [sys.executable, "-P", "-m", "workloadmanager", "serve", "--json", "--store", store, *options]
        with self._spawn(["nsenter", f"--net={self._namespaces}/net", *serve]) as server:
            try:
                assert server.stdout.readline(), "the server did not start"
                yield
            finally:
                server.terminate()

    def _spawn(self, command, stdout=subprocess.PIPE, **options):
        return subprocess.Popen(command, cwd=self.home, env=self._environment, text=True, stdout=stdout, **options)

    def _prepare_home(self, path):
        for name in (".git", "static"):  # the 3Bot would clone these files of its own pages at its first start
            (self.home / "sandbox/code/github/jumpscaleX_weblibs" / name).mkdir(parents=True)
        (self.home / ".bash_profile").write_text(f"export PATH='{path}'\n")  # for the login shells of its tmux
        certbot = self.home / ".config/letsencrypt"
        certbot.mkdir(parents=True)
        (certbot / "cli.ini").write_text("".join(f"{kind}-dir={certbot}\n" for kind in ("config", "work", "logs")))
