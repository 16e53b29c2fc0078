"""Runs a gateway's Caddy: one unprivileged process for all names, which outlives the agent."""

import errno
import json
import os
import select
import signal
import socket
import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from shutil import which
from string import Template
from typing import Any, NamedTuple

import msgspec

from ...errors import Unavailable
from ...private_files import replace_private_file
from ..system._loop_disks import make_traversable
from ..system._process import run, short_hash

LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory"
PORTS = (80, 443)
INSTALL = "apt-get install caddy && systemctl disable --now caddy"
FREE_PORTS = (
    "stop it (for Debian's own Caddy: systemctl disable --now caddy), or name a second address with --gateway-listen"
)

_UID = 2**30 - 1  # unused on the host, and below the UIDs of customers
_ASK_PORTS = range(2020, 2120)  # for Caddy's `ask` endpoint, which allows certificates on demand
_START_TIMEOUT = 30.0  # seconds
_STOP_TIMEOUT = 10.0  # seconds
_NO_IDLE_TIMEOUTS = "read_body_idle -1s\nwrite_idle -1s"  # uploads and streams can pause for any time
_ACME_ERROR = "urn:ietf:params:acme:error:"
_MAX_REASON_LENGTH = 300  # characters
_GO_TUNING = {"GOGC": "400", "GOMEMLIMIT": "512MiB"}
"""Caddy's heap is small, so with Go's defaults it spends much of its time on garbage collection."""
_INHERITED_VARIABLES = ("SSL_CERT_FILE", "SSL_CERT_DIR")

# A reload would close all WebSockets, so the configuration has no names: each request looks up NAME/ADDRESS:PORT.
# That file name is dialled as it is, which saves a regular expression and a nested route per request.
_CADDYFILE = Template(r"""
{
    admin off
    auto_https disable_redirects
    grace_period 5s
    $bind
    log {
        output file caddy.log {
            roll_size 5MiB
            roll_keep 1
        }
    }
    on_demand_tls {
        ask http://127.0.0.1:$ask/
    }
    cert_issuer acme {
        dir $acme
    }
    servers {
        protocols h1 h2
        max_header_size 1MiB
        timeouts {
            read_header 10s
            $idle
        }
    }
    servers $listen:443 {
        protocols h1 h2
        max_header_size 1MiB
        strict_sni_host on
        timeouts {
            read_header 10s
            $idle
        }
    }
}

http://127.0.0.1:$ask {
    bind 127.0.0.1
    @published {
        vars_regexp {query.domain} ^[a-z0-9][a-z0-9.-]*$$
        file {
            root $names
            try_files /{query.domain}/* /{query.domain}/*
        }
    }
    respond @published 200
    respond 404
}

http:// {
    redir https://{host}{uri} 308
}

https:// {
    tls {
        on_demand
    }
    # The name becomes a path. It equals Host, and Caddy cannot list the folder, so only a slash could do harm.
    @path header Host */*
    error @path 404
    @published file {
        root $names/{http.request.tls.server_name}
        # Twice, as the file can be renamed during a lookup.
        try_files /* /* =404
    }
    reverse_proxy @published tcp{file_match.relative} {
        header_up X-Real-IP {remote_host}
        header_up -Forwarded
        # Some servers read X_Real_IP as X-Real-IP.
        header_up -*_*
        transport http {
            dial_timeout 3s
            compression off
        }
    }
    handle_errors {
        @down expression {http.error.status_code} >= 500
        header @down Retry-After 10
        respond @down "This site does not answer at the moment. Please try again soon." 503
        respond "Nothing is published under this name." {http.error.status_code}
    }
}

import /proc/self/cwd/sites/*.caddy
""")


class GatewayOptions(msgspec.Struct, frozen=True):
    """The farmer's choices for a gateway. They go into Caddy's configuration as they are."""

    domain: str  # names are published below it
    listen: str = ""  # the IPv4 address to listen at; by default all addresses
    acme: str = LETS_ENCRYPT  # the ACME directory of the certificate authority
    name_price: str = ""  # of a name for 30 days, in the currency of the farm


class _IssuerError(msgspec.Struct):
    """A line of Caddy's log about a certificate that it did not get."""

    ts: float
    identifier: str
    error: str


class Setup(NamedTuple):
    """What Caddy was last started with."""

    options: GatewayOptions
    ask_port: int
    digest: str  # of all settings whose change needs a restart


def read_setup(folder: Path) -> Setup | None:
    """Return the setup in a gateway's folder, or None if the node is not a gateway."""
    with suppress(FileNotFoundError, ValueError):
        return msgspec.json.decode((folder / "setup.json").read_bytes(), type=Setup)
    return None


def find_caddy(folder: Path) -> int | None:
    """Return the PID of the gateway's Caddy if it runs. After a reboot, the PID file can name another process."""
    with suppress(OSError, ValueError):
        pid = int((folder / "caddy.pid").read_text("ascii"))
        if os.fsencode(folder / "caddy.json") in Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0"):
            return pid
    return None


def adapt(folder: Path, options: GatewayOptions, names: Path, ask_port: int) -> str:
    """Return Caddy's JSON configuration, with the farmer's own sites. Raise `RuntimeError` if they are invalid."""
    bind = options.listen and f"default_bind {options.listen}"
    write = partial(
        _CADDYFILE.substitute, bind=bind, listen=options.listen, acme=options.acme, names=names, ask=ask_port
    )
    convert = partial(run, "env", "--chdir", folder, "caddy", "adapt", "--adapter=caddyfile", "--config=/dev/stdin")
    with suppress(RuntimeError):  # an older Caddy has neither these timeouts nor their options
        return convert(stdin=write(idle=_NO_IDLE_TIMEOUTS))
    try:
        return convert(stdin=write(idle=""))
    except RuntimeError as error:
        raise RuntimeError(str(error).replace("/proc/self/cwd", str(folder))) from error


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
    """Starts, finds and stops a gateway's Caddy. Call `configure`, `ensure_running` and `stop` from one thread."""

    def __init__(self, folder: Path, names: Path) -> None:
        self._folder = folder
        self._names = names
        self._home = folder / "caddy"
        self._child: subprocess.Popen[bytes] | None = None  # None if an earlier agent started it
        self.hosts: frozenset[str] = frozenset()  # of the farmer's own sites; they can have wildcards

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
        settings = _CADDYFILE.template, options.listen, options.acme, self._names, sites, _environment()
        digest = short_hash(*settings, Path(program).stat().st_mtime)
        setup = read_setup(self._folder)
        if setup and setup.digest == digest and find_caddy(self._folder):
            setup = setup._replace(options=options)
        else:
            setup = Setup(options, next(port for port in _ASK_PORTS if not port_problem("127.0.0.1", port)), digest)
            self._replace_configuration(setup)
        replace_private_file(self._folder / "setup.json", msgspec.json.encode(setup))
        self.hosts = frozenset(_hosts_in(json.loads((self._folder / "caddy.json").read_bytes())))
        self.ensure_running()

    def ensure_running(self) -> None:
        """Start Caddy unless it runs. Raise `Unavailable` if it cannot."""
        if find_caddy(self._folder) or not (setup := read_setup(self._folder)):
            return
        if self._child:
            self._child.wait(_STOP_TIMEOUT)  # its ports are free only when its last thread has ended
        for port in PORTS:
            if problem := port_problem(setup.options.listen, port):
                raise _refusal(problem, FREE_PORTS)
        child = self._child = self._spawn()
        deadline = time.monotonic() + _START_TIMEOUT
        address = setup.options.listen or "127.0.0.1"
        while not (accepts("127.0.0.1", setup.ask_port) and all(accepts(address, port) for port in PORTS)):
            if child.poll() is not None or time.monotonic() > deadline:
                child.kill()
                last = (self._folder / "start.log").read_text("utf-8", "replace").strip().rpartition("\n")[2]
                raise _refusal(f"caddy does not start: {last[-300:]}", f"read {self._home / 'caddy.log'}")
            time.sleep(0.05)

    def wait(self, seconds: float) -> None:
        """Sleep for some seconds, or until Caddy exits."""
        if pid := find_caddy(self._folder):
            _has_ended(pid, seconds)
        else:
            time.sleep(seconds)

    def stop(self) -> None:
        """Stop Caddy if it runs. Its certificates are kept."""
        if (pid := find_caddy(self._folder)) and not _has_ended(pid, _STOP_TIMEOUT, signal.SIGTERM):
            _has_ended(pid, _STOP_TIMEOUT, signal.SIGKILL)
        for name in ("caddy.pid", "setup.json"):
            (self._folder / name).unlink(missing_ok=True)

    def has_certificate(self, name: str) -> bool:
        return any(self._home.glob(f"certificates/*/{name}/{name}.crt"))

    def find_refusal(self, name: str, since: float) -> str:
        """Return the latest reason that the authority gave against a certificate after a Unix time, or ""."""
        try:
            lines = (self._home / "caddy.log").read_bytes().splitlines()
        except FileNotFoundError:
            return ""
        for line in (each for each in reversed(lines) if _ACME_ERROR.encode() in each):
            with suppress(ValueError):  # it is of another kind, or still being written
                entry = msgspec.json.decode(line, type=_IssuerError)
                if entry.identifier == name and entry.ts >= since and _ACME_ERROR in entry.error:
                    return entry.error.partition(_ACME_ERROR)[2][:_MAX_REASON_LENGTH]
        return ""

    def _replace_configuration(self, setup: Setup) -> None:
        try:
            text = adapt(self._folder, setup.options, self._names, setup.ask_port)
        except RuntimeError as error:
            raise _refusal(f"caddy refuses its configuration: {error}", f"correct {self._folder}/sites") from error
        self.stop()
        configuration = json.loads(text) | {"storage": {"module": "file_system", "root": str(self._home)}}
        replace_private_file(file := self._folder / "caddy.json", json.dumps(configuration).encode())
        os.chown(file, 0, _UID)
        file.chmod(0o640)
        self._home.mkdir(exist_ok=True, mode=0o700)
        os.chown(self._home, _UID, _UID)

    def _spawn(self) -> subprocess.Popen[bytes]:
        # The process writes its own PID file, so the next agent finds it even if this one crashes now.
        write_pid = ("sh", "-c", 'echo $$ > "$0" && exec "$@"', self._folder / "caddy.pid")
        user = ("setpriv", f"--reuid={_UID}", f"--regid={_UID}", "--clear-groups", "--no-new-privs")
        capabilities = (f"--{kind}=-all,+net_bind_service" for kind in ("inh-caps", "ambient-caps", "bounding-set"))
        command = (*write_pid, *user, *capabilities, "caddy", "run", "--config", self._folder / "caddy.json")
        with (self._folder / "start.log").open("wb") as log:
            return subprocess.Popen(  # noqa: S603
                list(map(str, command)),
                env=_environment() | {"HOME": str(self._home), "PATH": os.environ.get("PATH", os.defpath)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self._home,
                start_new_session=True,
            )


def _environment() -> dict[str, str]:
    """Return Caddy's environment. Other variables of the agent can contain secrets."""
    return _GO_TUNING | {name: os.environ[name] for name in _INHERITED_VARIABLES if name in os.environ}


def _has_ended(pid: int, timeout: float, number: int = 0) -> bool:
    """Send the signal ``number``, if any, and return whether the process exits within the timeout."""
    with suppress(ProcessLookupError), open(os.pidfd_open(pid), "rb", buffering=0) as pidfd:  # noqa: PTH123
        signal.pidfd_send_signal(pidfd.fileno(), number)
        poll = select.poll()
        poll.register(pidfd, select.POLLIN)
        return bool(poll.poll(timeout * 1000))
    return True


def _hosts_in(configuration: dict[str, Any]) -> Iterator[str]:
    for server in configuration["apps"]["http"]["servers"].values():
        for route in server.get("routes", ()) if any(each.endswith(":443") for each in server["listen"]) else ():
            yield from (host.lower() for match in route.get("match", ()) for host in match.get("host", ()))


def _refusal(reason: str, advice: str) -> Unavailable:
    error = Unavailable(f"this machine cannot be a gateway: {reason}")
    error.add_note(f"Next: {advice}")
    return error
