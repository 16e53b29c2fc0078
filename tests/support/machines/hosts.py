"""Computers for tests, in an internet of their own that has no way out.

Each computer has its own network, processes, mounts and ``/run``, and shares the other files with this machine. So
several tests can run at once, a computer can lose its power, and nothing of it outlives the test.
"""

import os
import re
import secrets
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from ..waiting import TIMEOUT, until

NEAR, FAR = "198.51.100", "203.0.113"
"""Two networks that a router connects: nodes and customers are in the first one, servers in the second."""
RANGES = {NEAR: "2001:db8:a::", FAR: "2001:db8:b::"}
"""The beginnings of the IPv4 and IPv6 addresses in each network."""
HOME = "192.168.1"
"""The network behind each `public.HomeRouter`. It has no IPv6."""
NAMESERVER = f"{FAR}.53"
"""What all computers ask for names. It answers only after `Host.answer_names`, or as a `public.NameServer`."""
ROUTER_MAC = "02:00:00:00:00:fe"
"""Without one of its own, a bridge changes its MAC when a computer is added, and others lose their way for seconds."""
_EXIT_TIMEOUT = 2 * TIMEOUT
_NOT_INHERITED = re.compile("(?i).*_proxy$|CONTAINERS_|DOCKER_|REGISTRY_|WORKLOADMANAGER_|XDG_")

# The first process of a computer. It reaps orphans, and ends when its input does: also if pytest is killed.
_INIT = """
resolver=$(readlink -m /etc/resolv.conf)
mount -t tmpfs -o mode=755 run /run
mount -t tmpfs shm /dev/shm
[ -e "$resolver" ] || install -D /dev/null "$resolver"
mount --bind "$1" "$resolver"
mount --make-rshared /
ip link set lo up
echo 0 > /proc/sys/net/ipv4/ip_forward
echo up
cat
exit
"""
_NAMES = r"""
import socket, sys
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind((sys.argv[2], 53))
print("up", flush=True)
while True:
    query, client = server.recvfrom(512)
    question = query[12 : query.index(0, 12) + 5]
    found = b"\xc0\x0c\0\1\0\1\0\0\0\x3c\0\4" + socket.inet_aton(sys.argv[1]) if question[-3] == 1 else b""
    server.sendto(query[:2] + b"\x81\x80\0\1\0%c\0\0\0\0" % bool(found) + question + found, client)
"""


class Missing(Exception):
    """This machine lacks something that a test needs."""


def run(*argv, check=True, timeout=TIMEOUT, **options):
    """Run a program, and return what it printed."""
    done = subprocess.run([str(word) for word in argv], capture_output=True, text=True, timeout=timeout, **options)
    assert done.returncode == 0 or not check, f"{' '.join(map(str, argv))}: {done.stdout}{done.stderr}"
    return done.stdout.strip()


class Process(subprocess.Popen):
    """A program on another computer. It is the child of ``nsenter`` or ``unshare``, which pass no signals on."""

    @property
    def program(self):
        """The id of the program's process on this machine, or None once it has ended."""
        while self.poll() is None:
            with suppress(FileNotFoundError, ValueError):
                return int(Path(f"/proc/{self.pid}/task/{self.pid}/children").read_text())
            time.sleep(0.01)
        return None

    def send_signal(self, sig):
        """Send a signal to the program itself."""
        if program := self.program:
            with suppress(ProcessLookupError):
                os.kill(program, sig)

    def interrupt(self):
        """Press Ctrl-C once the program waits. Python overlooks a signal that comes just as it begins a system call."""
        status = Path(f"/proc/{self.program}/status")
        until(lambda: "State:\tS" in status.read_text(), "the program's wait")
        self.send_signal(signal.SIGINT)

    def __exit__(self, *_error):
        """Wait as ``Popen`` does, but kill a program that does not end. It would hold up all tests for good."""
        for pipe in filter(None, (self.stdout, self.stderr, self.stdin)):
            with suppress(BrokenPipeError):
                pipe.close()
        try:
            self.wait(_EXIT_TIMEOUT)
        except subprocess.TimeoutExpired:
            self.kill()
            raise


class Computer:
    """A computer without a network.

    Attributes:
        home: its own folder, and the home of its root.
        environment: the variables of its programs.
    """

    def __init__(self, home):
        self.home, self._processes = home, []
        home.mkdir(mode=0o755)
        (home / "resolv.conf").write_text(f"nameserver {NAMESERVER}\n")
        inherited = {name: value for name, value in os.environ.items() if not _NOT_INHERITED.match(name)}
        self.environment = {**inherited, "HOME": str(home)}
        self.boot()

    def boot(self):
        """Switch it on."""
        spaces = ("--net", "--mount", "--pid", "--fork", "--mount-proc")
        command = ["unshare", *spaces, "sh", "-ec", _INIT, "init", self.home / "resolv.conf"]
        self._init = Process(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd="/")
        assert self._init.stdout.readline() == b"up\n", "the computer does not start"
        self.pid = self._init.program

    def close(self):
        """Cut its power: all processes end at once, and its mounts, interfaces and rules go with them."""
        self._init.stdin.close()
        for process in (*self._processes, self._init):
            with process:  # which waits for it, and closes its pipes
                pass
        self._processes.clear()

    def command(self, *argv, cwd=None):
        """The command that runs a program on this computer; by default in its home."""
        spaces = ("--target", self.pid, "--net", "--mount", "--pid")
        return [str(word) for word in ("nsenter", *spaces, "env", "--chdir", cwd or self.home, *argv)]

    def run(self, *argv, cwd=None, **options):
        """Run a program on this computer, and return what it printed."""
        return run(*self.command(*argv, cwd=cwd), **{"env": self.environment, **options})

    def start(self, *argv, cwd=None, **options):
        """Start a program on this computer, and return its `Process`."""
        return self.adopt(Process(self.command(*argv, cwd=cwd), **{"env": self.environment, **options}))

    def adopt(self, process):
        """Wait for a process when the computer is switched off, and return it."""
        self._processes.append(process)
        return process

    def ip(self, *lines):
        """Run commands of ``ip``, and return what they print."""
        return self.run("ip", "-batch", "-", input="\n".join(lines))

    def mount_disk(self, mountpoint, size):
        """Mount a new file system of a size such as ``2G``. On this machine, it takes only the space that is used."""
        file = self.home / f"{secrets.token_hex(4)}.img"
        run("mkfs.ext4", "-q", "-m0", "-E", "lazy_itable_init=1,lazy_journal_init=1", file, size)
        self.run("mount", "--mkdir", "-o", "loop,noinit_itable", file, mountpoint)
        file.unlink()

    def path(self, path):
        """Where this process finds a file that the computer sees, also in its own mounts."""
        return Path(f"/proc/{self.pid}/root{path}")

    @contextmanager
    def network(self):
        """Move this thread into the computer's network. Sockets, threads and programs that begin there stay there."""
        with Path("/proc/thread-self/ns/net").open("rb") as home, Path(f"/proc/{self.pid}/ns/net").open("rb") as there:
            _enter(there)
            try:
                yield
            finally:
                _enter(home)

    def set(self, name, value):
        """Change a network setting of its kernel, such as ``ipv4/ip_forward``."""
        with self.network():
            Path("/proc/sys/net", name).write_text(str(value))

    def get(self, name):
        """A network setting of its kernel."""
        with self.network():
            return Path("/proc/sys/net", name).read_text().strip()


def _enter(namespace):
    os.setns(namespace, os.CLONE_NEWNET)


class Internet(Computer):
    """The router between `NEAR` and `FAR`. It knows no other network."""

    def __init__(self, folder):
        super().__init__(folder / "router")
        self.folder, self._hosts = folder, ExitStack()
        for network, six in RANGES.items():
            self.ip(
                f"link add {network} address {ROUTER_MAC} up type bridge",
                f"address add {network}.254/24 dev {network}",
                f"address add {six}254/64 dev {network} nodad",
            )
        for version in ("ipv4", "ipv6"):
            self.set(f"{version}/conf/all/forwarding", 1)
        self.set("ipv4/icmp_ratelimit", 0)  # so that nobody waits for an address that is not there

    def connect(self, host):
        """Connect a computer that has just started, with a veth pair."""
        veth = host.address
        # An unfinished connection keeps the network of before a reboot alive for minutes, at the same address.
        self.run("ip", "link", "delete", veth, check=False)
        run("ip", "link", "add", veth, "netns", self.pid, "type", "veth", "peer", "eth0", "netns", host.pid)
        self.ip(f"link set {veth} master {host.lan} up")

    def add(self, host):
        """Switch a computer off together with this one, and return it."""
        self._hosts.callback(host.close)
        return host

    def close(self):
        """Switch all computers off."""
        self._hosts.close()
        super().close()


class Host(Computer):
    """A computer in an `Internet`, with the address of its number in one of the networks."""

    def __init__(self, internet, number, network=NEAR):
        self.internet, self.lan, self._mac = internet, network, f"02:00:00:00:00:{number:02x}"
        self.address = f"{network}.{number}"
        self.address6 = f"{RANGES[network]}{number}" if network in RANGES else ""
        super().__init__(internet.folder / self.address)
        internet.add(self)

    def boot(self):
        """Switch it on, and connect it."""
        super().boot()
        self.internet.connect(self)
        self.ip(
            f"link set eth0 address {self._mac} up",
            f"address add {self.address}/24 dev eth0",
            f"route add default via {self.lan}.254",
        )
        if self.address6:
            self.ip(f"address add {self.address6}/64 dev eth0 nodad", f"route add default via {RANGES[self.lan]}254")

    def fetch(self, url, *options):
        """What a web server answers; empty if it does not answer."""
        return self.run("curl", "--noproxy", "*", "-sS", "--max-time", "5", *options, url, check=False)

    def serve(self, text):
        """Answer web requests at all of its addresses with a text."""
        pages = self.home / "pages"
        pages.mkdir(exist_ok=True)
        (pages / "index.html").write_text(f"{text}\n")
        self.run("busybox", "httpd", "-p", "80", "-h", pages)
        return self

    def answer_names(self, address, new_world=""):
        """Answer DNS queries for all names with one IPv4 address, at one or all of its own."""
        assert self.start(sys.executable, "-c", _NAMES, address, new_world, stdout=subprocess.PIPE).stdout.readline()
        return self
