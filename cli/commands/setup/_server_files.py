"""The files that make a machine the server of a grid, and their start by systemd."""

import socket
import ssl
import sys
import sysconfig
from contextlib import closing
from dataclasses import replace
from http.client import HTTPException, HTTPSConnection
from importlib import resources
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

import tomlkit

from ....common.address import DEFAULT_PORT
from ....common.extras import INSTALL_ON_SERVER
from ....common.private_files import replace_private_file
from ....common.text_files import text_of
from ....common.tls import make_client_context
from ....errors import Conflict, InputError, NotFound, Unavailable
from ..._files import CONFIGURATION, SECRETS
from ..._lazy import server
from .._systemd import UNITS, has_systemd, systemctl

STATE = Path("/var/lib/workloadmanager")
MAIL_PASSWORD = "MAIL_PASSWORD"  # noqa: S105 - its name, in the file of secrets and in the environment

SERVICE = "workloadmanager.service"
BACKUP = "workloadmanager-backup.service"
TIMER = "workloadmanager-backup.timer"

_CERTBOT = Path("/etc/letsencrypt")
_PROGRAM = "/opt/workloadmanager/bin/workloadmanager"  # as the units name it, so that they also work if copied by hand

_FIRST = """# The configuration of the grid. After a change: systemctl restart workloadmanager

store = "/var/lib/workloadmanager/bcdb"

[serve]
listen = {listen}
http = {http}
closed = true
secrets = "secrets.toml"

[web]
url = "https://{host}"
title = "{host}"
"""
_OF_BOTH = f"""# workloadmanager setup replaces this file. Make your own changes with systemctl edit.

[Service]
# The configuration names the store.
UnsetEnvironment=WORKLOADMANAGER_STORE
Environment=WORKLOADMANAGER_CONFIG={CONFIGURATION}
"""
_CREDENTIALS = """# Only root can read the certificate's key. The service gets copies at each start.
LoadCredential=certificate.pem:{certificate}
LoadCredential=key.pem:{key}
Environment=WORKLOADMANAGER_TLS_CERTIFICATE=%d/certificate.pem WORKLOADMANAGER_TLS_KEY=%d/key.pem
# Port 443 needs this capability, which does not count in a namespace of users.
CapabilityBoundingSet=CAP_NET_BIND_SERVICE
AmbientCapabilities=CAP_NET_BIND_SERVICE
PrivateUsers=no
"""
_OF_SERVICE = """\
# systemd deletes this folder at each stop, and a node on this machine keeps its state in /run/workloadmanager.
RuntimeDirectory=
RuntimeDirectory=workloadmanager-server
"""
_HOOK = f"""#!/bin/sh
# certbot runs this after a renewal. The server gets the new certificate when it starts.
case " $RENEWED_DOMAINS " in *" {{host}} "*) exec systemctl try-restart {SERVICE} ;; esac
"""


class ServerInstallation:
    """Checks and writes the files that make a machine the server of a grid, and starts the server with systemd.

    The server of a grid below a root folder, with what an earlier setup wrote there. Only `write` changes files.

    Raises:
        InputError: a file of an earlier setup cannot be read.
        Conflict: it is for another address.
    """

    def __init__(self, host: str, root: Path) -> None:
        self.host = host
        self.root = root
        self.url = f"https://{host}"
        self.is_here = root == Path("/")
        self._has_new_mail = False
        if self.path_of(CONFIGURATION).exists():
            earlier, problems = server.read_configuration(self.path_of(CONFIGURATION))
            InputError.raise_if_any(problems)
            if earlier.url.rstrip("/") != self.url:
                advice = "to give the grid this new name, change url in that file, and run this command again"
                raise Conflict(f"{self.path_of(CONFIGURATION)} is for another address than {self.url}: {advice}")
        if self.path_of(SECRETS).exists():
            server.read_secrets(self.path_of(SECRETS))
        self._options = self._read(CONFIGURATION) or self._first_options()
        self._secrets = self._read(SECRETS)
        if "operator" not in self._secrets:
            self._secrets["operator"] = server.new_secret()

    @property
    def notifies(self) -> bool:
        """Whether it has a service for notifications."""
        return bool(self._options.get("notify"))

    def path_of(self, path: Path | str) -> Path:
        """Return the path of a file below the root. A relative one is in the folder of the configuration."""
        return self.root / CONFIGURATION.parent.joinpath(path).relative_to("/")

    def describe(self, **texts: str | None) -> None:
        """Set the dashboard's title, operator and contact, as far as they are given."""
        self._options["web"].update({name: text.strip() for name, text in texts.items() if text is not None})

    def use_certificate(self, certificate: str, key: str) -> None:
        """Use these files; without them the earlier ones, or those of certbot."""
        serve = self._options.setdefault("serve", {})
        live = _CERTBOT / "live" / self.host
        if certificate:
            files = (Path(name).expanduser().absolute() for name in (certificate, key or certificate))
            serve["tls_certificate"], serve["tls_key"] = map(str, files)
        elif "tls_certificate" not in serve:
            if not self.path_of(live).exists():
                advice = f"sudo certbot certonly --standalone -d {self.host}"
                raise NotFound(f"there is no certificate yet; name yours with --tls-certificate, or get one: {advice}")
            serve["tls_certificate"] = str(live / "fullchain.pem")
            serve["tls_key"] = str(live / "privkey.pem")

    def use_mail(self, url: str, password: str) -> None:
        """Send mail with a service."""
        self._options.setdefault("notify", {})["mail"] = url
        self._secrets.setdefault("notify", {})[MAIL_PASSWORD] = password
        self._has_new_mail = True

    def check(self) -> None:
        """Refuse what the server would refuse at its start, and send a test mail if the service for mail is new."""
        if self.is_here and (path := find_unreachable_path()):
            raise Conflict(f"the service cannot reach {path}: install it with {INSTALL_ON_SERVER}")
        if self.is_here and not has_systemd():
            raise Unavailable("this machine does not run systemd; --root FOLDER only writes the files")
        certificate, key = map(self.path_of, self._certificate())
        with TemporaryDirectory() as name:
            file = Path(name, CONFIGURATION.name)
            secrets = Path(name, SECRETS.name)
            replace_private_file(file, tomlkit.dumps(self._options).encode())
            replace_private_file(secrets, tomlkit.dumps(self._secrets).encode())
            given = {"store": ":memory:", "secrets": secrets, "tls_certificate": certificate, "tls_key": key}
            configuration = server.read_configuration(file)[0].with_options(given)
            checked = server.check(replace(configuration, places={}))
        if self._has_new_mail:
            server.send_test_message(checked.http, "mail")

    def write(self) -> list[Path]:
        """Write all files, and return them."""
        certificate, _ = self._certificate()
        files = {
            CONFIGURATION: (tomlkit.dumps(self._options), 0o644),
            SECRETS: (tomlkit.dumps(self._secrets), 0o600),
            **{UNITS / name: (_make_unit(name), 0o644) for name in (SERVICE, BACKUP, TIMER)},
            UNITS / f"{SERVICE}.d/setup.conf": (_OF_BOTH + _OF_SERVICE + self._service_settings(), 0o644),
            UNITS / f"{BACKUP}.d/setup.conf": (_OF_BOTH, 0o644),
        }
        if certificate.is_relative_to(_CERTBOT):
            files[_CERTBOT / "renewal-hooks/deploy/workloadmanager"] = (_HOOK.format(host=self.host), 0o755)
        return self._write_files(files)

    def enable(self) -> None:
        """Let the server and its backups start with the machine."""
        if self.is_here:
            systemctl("enable", SERVICE, TIMER)  # which also lets systemd read the units again
            return
        for name, target in ((SERVICE, "multi-user"), (TIMER, "timers")):
            link = self.path_of(UNITS / f"{target}.target.wants" / name)
            link.parent.mkdir(exist_ok=True)
            link.unlink(missing_ok=True)
            link.symlink_to(Path("..", name))

    def start(self) -> str:
        """Start the server, or start it again, and make a first backup. Return why its address does not answer."""
        systemctl("restart", SERVICE, TIMER)
        systemctl("start", BACKUP)
        return self.find_problem()

    def find_problem(self) -> str:
        """Return why the address of the grid does not answer, or an empty string."""
        try:
            with closing(HTTPSConnection(self.host, timeout=10, context=make_client_context())) as connection:
                connection.request("GET", "/ready")
                status = connection.getresponse().status
        except ssl.SSLCertVerificationError as error:
            return f"its certificate is not trusted: {error.verify_message.rstrip('.')}"
        except (OSError, HTTPException) as error:
            return str(getattr(error, "strerror", None) or error).lower()
        return "" if status == 200 else f"its status is {status}"

    def _first_options(self) -> Any:  # noqa: ANN401 - tables of any depth
        """Return the configuration of a new server."""
        anywhere = ["0.0.0.0", "[::]"] if _has_ipv6() else ["0.0.0.0"]  # noqa: S104 - it serves the public
        listen = [f"tls://{at}:{DEFAULT_PORT}" for at in anywhere]
        http = [f"https://{at}:443" for at in anywhere]
        first = _FIRST.format(
            host=self.host, listen=tomlkit.item(listen).as_string(), http=tomlkit.item(http).as_string()
        )
        return tomlkit.parse(first)

    def _service_settings(self) -> str:
        """Return the lines of the server's unit that depend on how it gets its certificate."""
        certificate, key = (str(path).replace("%", "%%") for path in self._certificate())
        return _CREDENTIALS.format(certificate=certificate, key=key)

    def _write_files(self, files: dict[Path, tuple[str, int]]) -> list[Path]:
        """Write files, each with its text and its mode."""
        for path, (text, mode) in files.items():
            self.path_of(path).parent.mkdir(parents=True, exist_ok=True)
            replace_private_file(self.path_of(path), text.encode())
            self.path_of(path).chmod(mode)
        folder = self.path_of(CONFIGURATION).parent
        folder.chmod(folder.stat().st_mode | 0o011)  # the user of the service has to reach the configuration
        return list(map(self.path_of, files))

    def _read(self, path: Path) -> Any:  # noqa: ANN401 - tables of any depth
        file = self.path_of(path)
        return tomlkit.parse(text_of(file.read_bytes(), str(file)) if file.exists() else "")

    def _certificate(self) -> tuple[Path, Path]:
        """Return the files of the certificate and of its key."""
        certificate = self._options["serve"]["tls_certificate"]
        return CONFIGURATION.parent / certificate, CONFIGURATION.parent / self._options["serve"].get(
            "tls_key", certificate
        )


def find_unreachable_path() -> Path | None:
    """Return the path of this program or of its Python, if that is in a folder that systemd hides from the service."""
    paths = (_program(), Path(sys.base_prefix).resolve())
    return next((path for path in paths if any(map(path.is_relative_to, ("/home", "/root", "/tmp")))), None)  # noqa: S108


def read_shipped(name: str) -> str:
    """Return a unit or a script of the folder ``files``."""
    return (resources.files(__package__) / "files" / name).read_text(encoding="utf-8")


def _make_unit(name: str) -> str:
    """Return a unit for the program of this installation."""
    return read_shipped(name).replace(f"ExecStart={_PROGRAM}", f'ExecStart="{_program()}"')


def _program() -> Path:
    return Path(sysconfig.get_path("scripts"), "workloadmanager")


def _has_ipv6() -> bool:
    try:
        socket.socket(socket.AF_INET6).close()
    except OSError:
        return False
    return True
