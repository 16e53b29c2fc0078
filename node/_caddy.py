"""The Caddy of a gateway: one unprivileged process for all names, which outlives the agent."""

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
from pathlib import Path
from shutil import which
from string import Template
from typing import Any, NamedTuple

import msgspec

from ..errors import Unavailable
from ..private_files import replace_private_file
from ._disks import make_passable
from ._process import run, short_hash

LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory"
PORTS = (80, 443)
INSTALL = "apt-get install caddy && systemctl disable --now caddy"
FREE_PORTS = (
    "stop it (for Debian's own Caddy: systemctl disable --now caddy), or name a second address with --gateway-listen"
)

_UID = 2**30 - 1  # of no user of the machine, and below those of customers
_ASK_PORTS = range(2020, 2120)  # at one of them, Caddy asks itself whether a name may get a certificate
_START_TIMEOUT, _STOP_TIMEOUT = 30.0, 10.0  # seconds
_TUNING = {"GOGC": "400", "GOMEMLIMIT": "512MiB"}
"""Caddy's heap is small, so by default it spends much of its time collecting what each request leaves."""
_INHERITED = ("SSL_CERT_FILE", "SSL_CERT_DIR")

# A reload would close all WebSockets, so this knows no names: each request looks for the file NAME/ADDRESS:PORT.
# The name of that file is dialled as it is, which saves each request a regular expression and a nested route.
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
        timeouts {
            read_header 10s
        }
    }
    servers $listen:443 {
        protocols h1 h2
        strict_sni_host on
        timeouts {
            read_header 10s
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

    domain: str  # below which it publishes names
    listen: str = ""  # the IPv4 address at which it takes visitors; by default all addresses
    acme: str = LETS_ENCRYPT  # the directory of the certificate authority
    name_price: str = ""  # of a name for 30 days, in the currency of the farm


class Setup(NamedTuple):
    """What Caddy was last started with."""

    options: GatewayOptions
    ask_port: int
    digest: str  # of all that needs a restart when it changes


def read_setup(folder: Path) -> Setup | None:
    """Return the setup in the folder of a gateway; None if the node is no gateway."""
    with suppress(FileNotFoundError, ValueError):
        return msgspec.json.decode((folder / "setup.json").read_bytes(), type=Setup)
    return None


def find_caddy(folder: Path) -> int | None:
    """Return the process id of the gateway's Caddy. After a restart of the machine, its file names another process."""
    with suppress(OSError, ValueError):
        pid = int((folder / "caddy.pid").read_text("ascii"))
        if os.fsencode(folder / "caddy.json") in Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0"):
            return pid
    return None


def adapt(folder: Path, options: GatewayOptions, names: Path, ask_port: int) -> str:
    """Return Caddy's configuration as JSON, with the farmer's own sites. Raise `RuntimeError` for a mistake in them."""
    bind = options.listen and f"default_bind {options.listen}"
    text = _CADDYFILE.substitute(bind=bind, listen=options.listen, acme=options.acme, names=names, ask=ask_port)
    try:
        return run("env", "--chdir", folder, "caddy", "adapt", "--adapter=caddyfile", "--config=/dev/stdin", stdin=text)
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
    with suppress(OSError), socket.socket() as probe:
        probe.bind((address, 0))
        return True
    return False


def accepts(address: str, port: int) -> bool:
    """Return whether a TCP port accepts connections."""
    with suppress(OSError), socket.create_connection((address, port), 2):
        return True
    return False


class Caddy:
    """Starts, finds and ends the Caddy of a gateway's folder. Call `configure`, `revive` and `stop` from one thread."""

    def __init__(self, folder: Path, names: Path) -> None:
        self._folder, self._names, self._home = folder, names, folder / "caddy"
        self._child: subprocess.Popen[bytes] | None = None  # unless an earlier agent has started it
        self.hosts: frozenset[str] = frozenset()  # of the farmer's own sites; they can have wildcards

    def configure(self, options: GatewayOptions) -> None:
        """Let Caddy run with these options. One that does so already is left alone; one with others is restarted.

        Raises:
            Unavailable: it cannot run. If the reason is a mistake in the farmer's sites, the one that runs goes on.
        """
        if not (program := which("caddy")):
            raise _refusal("caddy is not installed", INSTALL)
        if options.listen and not is_own_address(options.listen):
            raise _refusal(f"{options.listen} is no address of this machine", "correct --gateway-listen")
        make_passable(self._folder)
        (self._folder / "sites").mkdir(exist_ok=True)
        sites = [(path.name, path.read_bytes()) for path in sorted(self._folder.glob("sites/*.caddy"))]
        settings = _CADDYFILE.template, options.listen, options.acme, self._names, sites, _inherited()
        digest, setup = short_hash(*settings, Path(program).stat().st_mtime), read_setup(self._folder)
        if setup and setup.digest == digest and find_caddy(self._folder):
            setup = setup._replace(options=options)
        else:
            setup = Setup(options, next(port for port in _ASK_PORTS if not port_problem("127.0.0.1", port)), digest)
            self._replace_configuration(setup)
        replace_private_file(self._folder / "setup.json", msgspec.json.encode(setup))
        self.hosts = frozenset(_hosts_in(json.loads((self._folder / "caddy.json").read_bytes())))
        self.revive()

    def revive(self) -> None:
        """Start Caddy unless it runs. Raise `Unavailable` if it cannot."""
        if find_caddy(self._folder) or not (setup := read_setup(self._folder)):
            return
        if self._child:
            self._child.wait(_STOP_TIMEOUT)  # its ports are free only when its last thread has ended
        for port in PORTS:
            if problem := port_problem(setup.options.listen, port):
                raise _refusal(problem, FREE_PORTS)
        child = self._child = self._spawn()
        deadline, address = time.monotonic() + _START_TIMEOUT, setup.options.listen or "127.0.0.1"
        while not (accepts("127.0.0.1", setup.ask_port) and all(accepts(address, port) for port in PORTS)):
            if child.poll() is not None or time.monotonic() > deadline:
                child.kill()
                last = (self._folder / "start.log").read_text("utf-8", "replace").strip().rpartition("\n")[2]
                raise _refusal(f"caddy does not start: {last[-300:]}", f"read {self._home / 'caddy.log'}")
            time.sleep(0.05)

    def wait(self, seconds: float) -> None:
        """Return after some seconds, or as soon as Caddy has ended."""
        if pid := find_caddy(self._folder):
            _has_ended(pid, seconds)
        else:
            time.sleep(seconds)

    def stop(self) -> None:
        """End Caddy, if it runs. Certificates stay."""
        if (pid := find_caddy(self._folder)) and not _has_ended(pid, _STOP_TIMEOUT, signal.SIGTERM):
            _has_ended(pid, _STOP_TIMEOUT, signal.SIGKILL)
        for name in ("caddy.pid", "setup.json"):
            (self._folder / name).unlink(missing_ok=True)

    def has_certificate(self, name: str) -> bool:
        return any(self._home.glob(f"certificates/*/{name}/{name}.crt"))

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
        # The process notes its own id, so no crash of the agent leaves a Caddy that the next one does not find.
        noting = ("sh", "-c", 'echo $$ > "$0" && exec "$@"', self._folder / "caddy.pid")
        user = ("setpriv", f"--reuid={_UID}", f"--regid={_UID}", "--clear-groups", "--no-new-privs")
        rights = (f"--{kind}=-all,+net_bind_service" for kind in ("inh-caps", "ambient-caps", "bounding-set"))
        command = (*noting, *user, *rights, "caddy", "run", "--config", self._folder / "caddy.json")
        with (self._folder / "start.log").open("wb") as log:
            return subprocess.Popen(  # noqa: S603
                list(map(str, command)),
                env=_inherited() | {"HOME": str(self._home), "PATH": os.environ.get("PATH", os.defpath)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=self._home,
                start_new_session=True,
            )


def _inherited() -> dict[str, str]:
    """Return the variables that Caddy gets. The others can have the node's secrets."""
    return _TUNING | {name: os.environ[name] for name in _INHERITED if name in os.environ}


def _has_ended(pid: int, timeout: float, number: int = 0) -> bool:
    """Send a signal, if one is given, and return whether the process ends in time."""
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
