"""Runs a gateway's Caddy: one unprivileged process for all names, which outlives the agent."""

import errno
import json
import logging
import os
import signal
import socket
import subprocess
import time
from contextlib import suppress
from pathlib import Path
from shutil import which
from typing import NamedTuple

import msgspec

from ...common.private_files import replace_private_file
from ...errors import Unavailable
from ..system._loop_disks import make_traversable
from ..system._proc import open_pidfd, send_signal, wait_for_exit
from ..system._process import run, short_hash
from ._caddy_log import CaddyLog
from ._caddyfile import CADDYFILE, GatewayOptions, adapt, hosts_in

logger = logging.getLogger(__name__)

PORTS = (80, 443)
REFUSAL_PAUSE = 1800.0  # seconds without a request for a name that the authority has refused
INSTALL = "apt-get install caddy && systemctl disable --now caddy"
FREE_PORTS = (
    "stop it (for Debian's own Caddy: systemctl disable --now caddy), or name a second address with --gateway-listen"
)

UID = 2**30 - 1  # unused on the host, and below the UIDs of customers
UNIT_FILE = "unit"  # in the gateway's folder: the name of the systemd unit that runs Caddy, if there is one

_ASK_PORTS = range(2020, 2120)  # for Caddy's `ask` endpoint, which allows certificates on demand
_START_TIMEOUT = 30.0  # seconds
_STOP_TIMEOUT = 10.0  # seconds
_PANIC_PAUSES = (10, 60, 300, 1800)  # seconds until the first restart of a day, the second, and so on
_DAY = 86_400  # seconds
_GO_TUNING = {"GOGC": "400", "GOMEMLIMIT": "512MiB"}
"""Caddy's heap is small, so with Go's defaults it spends much of its time on garbage collection."""
_INHERITED_VARIABLES = ("SSL_CERT_FILE", "SSL_CERT_DIR")
_REMOVE_EMPTIED = (
    'for file in "$0"/certificates/*/*/* "$0"/acme/*/users/*/* "$0"/locks/*; do '
    'if [ -f "$file" ] && [ ! -s "$file" ]; then rm -r "$(dirname "$file")"; fi; '
    'done; exec "$@"'
)
"""Caddy does not sync its files. If a power cut empties one, Caddy replaces it only when its whole folder is gone."""


class CaddySetup(NamedTuple):
    """The settings with which a gateway's Caddy web server was last started."""

    options: GatewayOptions
    ask_port: int
    digest: str  # of all settings whose change needs a restart
    names: str = ""  # the folder of the published names


def names_folder(node_id: str) -> Path:
    """Return the folder in which Caddy looks up the names of a node."""
    return Path("/run/workloadmanager", f"names-{short_hash(node_id)}")


def read_setup(folder: Path) -> CaddySetup | None:
    """Return the setup in a gateway's folder, or None if the node is not a gateway."""
    with suppress(FileNotFoundError, ValueError):
        return msgspec.json.decode((folder / "setup.json").read_bytes(), type=CaddySetup)
    return None


def find_caddy(folder: Path) -> int | None:
    """Return the PID of the gateway's Caddy if it runs. After a reboot, the PID file can name another process."""
    with suppress(OSError, ValueError):
        pid = int((folder / "caddy.pid").read_text("ascii"))
        if os.fsencode(folder / "caddy.json") in Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0"):
            return pid
    return None


def port_problem(address: str, port: int) -> str:
    """Return why Caddy could not listen at a TCP port, or an empty string."""
    is_dual = not address and socket.has_dualstack_ipv6()
    try:
        family = socket.AF_INET6 if is_dual else socket.AF_INET
        socket.create_server((address, port), family=family, dualstack_ipv6=is_dual).close()
    except OSError as error:
        is_taken = error.errno == errno.EADDRINUSE
        return f"another program has TCP port {port}" if is_taken else f"TCP port {port} cannot be opened: {error}"
    return ""


def is_own_address(address: str) -> bool:
    family = socket.AF_INET6 if ":" in address else socket.AF_INET
    with suppress(OSError), socket.socket(family) as probe:
        probe.bind((address, 0))
        return True
    return False


def accepts(address: str, port: int, timeout: float = 2) -> bool:
    """Return whether a TCP port accepts connections."""
    with suppress(OSError), socket.create_connection((address, port), timeout):
        return True
    return False


class Caddy:
    """Starts, finds and stops a gateway's Caddy. Only `log` and `has_certificate` are for other threads."""

    def __init__(self, folder: Path, names: Path) -> None:
        self._folder = folder
        self._names = names
        self.home = folder / "caddy"
        self._child: subprocess.Popen[bytes] | None = None  # None if systemd or an earlier agent started it
        self.hosts: frozenset[str] = frozenset()  # of the farmer's own sites; they can have wildcards
        self.log = CaddyLog(self.home)
        self._program_time = 0.0  # of the file that it was last configured for
        self._restarts: list[float] = []  # after panics, by `time.monotonic`

    def configure(self, options: GatewayOptions) -> None:
        """Make Caddy run with these options. It is restarted only if its configuration changes.

        Raises:
            Unavailable: Caddy cannot run. If the farmer's sites are invalid, a running Caddy is left alone.
        """
        if not (program := which("caddy")):
            raise _refusal("caddy is not installed", INSTALL)
        if options.listen and not is_own_address(options.listen):
            raise _refusal(f"{options.listen} is no address of this machine", "correct --gateway-listen")
        make_traversable(self._folder)
        (self._folder / "sites").mkdir(exist_ok=True)
        sites = [(path.name, path.read_bytes()) for path in sorted(self._folder.glob("sites/*.caddy"))]
        settings = CADDYFILE.template, options.listen, options.acme, self._names, sites, _environment()
        self._program_time = Path(program).stat().st_mtime
        digest = short_hash(*settings, self._program_time)
        setup = read_setup(self._folder)
        if setup and setup.digest == digest and find_caddy(self._folder):
            setup = setup._replace(options=options)
        else:
            ask_port = next(port for port in _ASK_PORTS if not port_problem("127.0.0.1", port))
            setup = CaddySetup(options, ask_port, digest, str(self._names))
            self._replace_configuration(setup)
        replace_private_file(self._folder / "setup.json", msgspec.json.encode(setup))
        self.hosts = frozenset(hosts_in(json.loads((self._folder / "caddy.json").read_bytes())))
        self.ensure_running()

    def ensure_running(self) -> None:
        """Start Caddy unless it runs. Raise `Unavailable` if it cannot."""
        if find_caddy(self._folder) or not (setup := read_setup(self._folder)):
            return
        if unit := self._read_unit():
            self._start_unit(unit, setup)
        else:
            self._start_child(setup)

    def follow_upgrade(self, options: GatewayOptions) -> None:
        """Start the new Caddy if its package was upgraded. That upgrade restarts only Debian's own service."""
        program = which("caddy")
        if program and Path(program).stat().st_mtime != self._program_time:
            self.configure(options)

    def stop_if_stuck(self) -> None:
        """End a Caddy that has panicked over a busy authority: it would never ask for that certificate again."""
        panic = self.log.find_last_panic()
        if not find_caddy(self._folder) or panic < (self._folder / "caddy.pid").stat().st_mtime:
            return
        self._restarts = [restart for restart in self._restarts if time.monotonic() - restart < _DAY]
        if time.time() - panic < _PANIC_PAUSES[min(len(self._restarts), len(_PANIC_PAUSES) - 1)]:
            return
        if any(self.log.find_refusal(host, since=time.time() - REFUSAL_PAUSE) for host in self.hosts):
            return  # a new Caddy would ask for these at once, and the authority allows only a few failures in an hour
        logger.warning("restarting Caddy, which has given up on a certificate")
        self._restarts.append(time.monotonic())
        self._end_process()

    def command(self) -> list[str]:
        """Return the command with which root starts Caddy, in its `home`."""
        # The process writes its own PID file, so the next agent finds it even if this one crashes now.
        write_pid = ("sh", "-c", 'echo $$ > "$0" && exec "$@"', str(self._folder / "caddy.pid"))
        user = ("setpriv", f"--reuid={UID}", f"--regid={UID}", "--clear-groups", "--no-new-privs")
        capabilities = (f"--{kind}=-all,+net_bind_service" for kind in ("inh-caps", "ambient-caps", "bounding-set"))
        clean_up = ("sh", "-c", _REMOVE_EMPTIED, str(self.home))
        caddy = ("caddy", "run", "--config", str(self._folder / "caddy.json"))
        return [*write_pid, *user, *capabilities, *clean_up, *caddy]

    def environment(self) -> dict[str, str]:
        """Return the variables for `command`."""
        return _environment() | {"HOME": str(self.home)}

    def wait(self, seconds: float) -> None:
        """Sleep for some seconds, or until Caddy exits."""
        if pid := find_caddy(self._folder):
            _has_ended(pid, seconds)
        else:
            time.sleep(seconds)

    def stop(self) -> None:
        """Stop Caddy if it runs. Its certificates are kept."""
        self._end_process()
        for name in ("caddy.pid", "setup.json"):
            (self._folder / name).unlink(missing_ok=True)

    def _end_process(self) -> None:
        if unit := self._read_unit():
            _systemctl("stop", unit)
        if (pid := find_caddy(self._folder)) and not _has_ended(pid, _STOP_TIMEOUT, signal.SIGTERM):
            _has_ended(pid, _STOP_TIMEOUT, signal.SIGKILL)

    def has_certificate(self, name: str) -> bool:
        return any(self.home.glob(f"certificates/*/{name}/{name}.crt"))

    def _replace_configuration(self, setup: CaddySetup) -> None:
        try:
            text = adapt(self._folder, setup.options, self._names, setup.ask_port)
        except RuntimeError as error:
            raise _refusal(f"caddy refuses its configuration: {error}", f"correct {self._folder}/sites") from error
        self.stop()
        configuration = json.loads(text) | {"storage": {"module": "file_system", "root": str(self.home)}}
        replace_private_file(file := self._folder / "caddy.json", json.dumps(configuration).encode())
        os.chown(file, 0, UID)
        file.chmod(0o640)
        self.home.mkdir(exist_ok=True, mode=0o700)
        os.chown(self.home, UID, UID)

    def _read_unit(self) -> str:
        with suppress(FileNotFoundError):
            return (self._folder / UNIT_FILE).read_text("utf-8").strip()
        return ""

    def _start_unit(self, unit: str, setup: CaddySetup) -> None:
        _systemctl("start", unit)
        if not _wait_for_ports(setup) or not find_caddy(self._folder):
            raise _refusal("caddy does not start", f"read journalctl --unit {unit}, and {self.home / 'caddy.log'}")

    def _start_child(self, setup: CaddySetup) -> None:
        if self._child:
            self._child.wait(_STOP_TIMEOUT)  # its ports are free only when its last thread has ended
        for port in PORTS:
            if problem := port_problem(setup.options.listen, port):
                raise _refusal(problem, FREE_PORTS)
        self._child = self._spawn()
        if not _wait_for_ports(setup, self._child):
            self._child.kill()
            last = (self._folder / "start.log").read_text("utf-8", "replace").strip().rpartition("\n")[2]
            raise _refusal(f"caddy does not start: {last[-300:]}", f"read {self.home / 'caddy.log'}")

    def _spawn(self) -> subprocess.Popen[bytes]:
        with (self._folder / "start.log").open("wb") as log:
            return subprocess.Popen(  # noqa: S603
                self.command(),
                env=self.environment() | {"PATH": os.environ.get("PATH", os.defpath)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self.home,
                start_new_session=True,
            )


def _systemctl(verb: str, unit: str) -> None:
    try:
        run("systemctl", verb, unit)
    except RuntimeError as error:
        raise _refusal(f"systemctl {verb} {unit} fails: {error}", f"read journalctl --unit {unit}") from error


def _wait_for_ports(setup: CaddySetup, child: subprocess.Popen[bytes] | None = None) -> bool:
    """Wait until Caddy listens. Return False if that takes too long, or if its process ends."""
    deadline = time.monotonic() + _START_TIMEOUT
    address = setup.options.listen or "127.0.0.1"
    while not (accepts("127.0.0.1", setup.ask_port) and all(accepts(address, port) for port in PORTS)):
        if time.monotonic() > deadline or (child and child.poll() is not None):
            return False
        time.sleep(0.05)
    return True


def _environment() -> dict[str, str]:
    """Return Caddy's environment. Other variables of the agent can contain secrets."""
    return _GO_TUNING | {name: os.environ[name] for name in _INHERITED_VARIABLES if name in os.environ}


def _has_ended(pid: int, timeout: float, number: int = 0) -> bool:
    """Send the signal ``number``, if any, and return whether the process exits within the timeout."""
    with suppress(ProcessLookupError), open(open_pidfd(pid), "rb", buffering=0) as pidfd:  # noqa: PTH123
        send_signal(pidfd.fileno(), number)
        return wait_for_exit(pidfd.fileno(), timeout)
    return True


def _refusal(reason: str, advice: str) -> Unavailable:
    error = Unavailable(f"this machine cannot be a gateway: {reason}")
    error.add_note(f"Next: {advice}")
    return error
