"""The files of a single host: its server is behind the gateway's Caddy, and uses a copy of Caddy's certificate."""

import os
from dataclasses import asdict, fields, replace
from importlib.metadata import version
from pathlib import Path
from shlex import quote
from typing import Any

import msgspec
import tomlkit

from ....errors import Conflict, InputError
from ....node._capacity import default_pool_size
from ....node.gateway._service import CaddyService
from ..._files import CONFIGURATION, SINGLE_HOST
from .._systemd import UNITS, authority_variables, format_command, format_environment, quote_value
from ..farmer._node_options import RATIONS, NodeOptions
from ..farmer._node_unit import NAME as NODE
from ._server_files import SERVICE, ServerInstallation, read_shipped
from ._single_host_options import SingleHostOptions

GATEWAY = "workloadmanager-gateway.service"
CERTIFICATE_TIMER = "workloadmanager-certificate.timer"
COPY_CERTIFICATE = CONFIGURATION.with_name("copy-certificate")
TLS_GROUP = "workloadmanager-tls"
HTTP_PORT = 8900
LOCAL_PORT = 8902
LOCAL_SERVER = f"tcp://127.0.0.1:{LOCAL_PORT}"
"""The node connects here, so it needs neither DNS nor a certificate."""

# On one's own server, a limit is a cap and not a reservation. Small roots leave the disk to volumes.
_NODE_DEFAULTS = NodeOptions(**asdict(SingleHostOptions()))  # so that `argv` compares with the defaults of `node run`
_CERTIFICATE = CONFIGURATION.with_name("tls.pem")
_CERTIFICATE_SERVICE = "workloadmanager-certificate.service"
_REPLACED = "# workloadmanager setup replaces this file."
_SITE = """# workloadmanager setup replaces this file.
{host} {{
\treverse_proxy 127.0.0.1:{port}
}}
"""
_OF_SERVICE = f"""\
# The server reads its certificate through this group, and reloads it after a renewal.
SupplementaryGroups={TLS_GROUP}
# If memory runs out, the kernel ends other processes first.
OOMScoreAdjust=-900

[Unit]
# Never give up restarting it.
StartLimitIntervalSec=0
"""
_GATEWAY_UNIT = """# workloadmanager setup replaces this file. Make your own changes with systemctl edit.

[Unit]
Description=Workload manager gateway: Caddy, for the dashboard and for apps
After=network-online.target
Wants=network-online.target
RequiresMountsFor={mount}
StartLimitIntervalSec=0

[Service]
Type=exec
WorkingDirectory={home}
{environment}\
ExecStart=:{command}
Restart=always
RestartSec=2
OOMScoreAdjust=-900

[Install]
WantedBy=multi-user.target
"""


class SingleHostChoices(msgspec.Struct, forbid_unknown_fields=True):
    """The options that ``setup --single-host``, which puts a grid on one machine, saves for its next run."""

    version: str = ""  # of the package, at the last setup
    node: dict[str, Any] = {}  # the options of the node that were given, by their names in `NodeOptions`
    environment: dict[str, str] = {}  # names a private certificate authority


class SingleHost(ServerInstallation):
    """Writes the configuration files for ``setup --single-host``: a server and a gateway node on one machine.

    The files of a whole grid on this machine, with what an earlier setup wrote.

    Raises:
        Conflict: the machine has a server that is not behind Caddy.
    """

    def __init__(self, host: str) -> None:
        super().__init__(host, Path("/"))
        if LOCAL_SERVER not in self._options.get("serve", {}).get("listen", ()):
            error = Conflict(f"{CONFIGURATION} is not that of a single host, as it does not listen at {LOCAL_SERVER}")
            error.add_note("Move it away, and run this command again. The store and the secrets stay.")
            error.add_note(f"Next: sudo systemctl stop {SERVICE} && sudo mv {CONFIGURATION} {CONFIGURATION}.before")
            raise error
        self._choices = _read_choices()
        self._choices.environment |= authority_variables()
        os.environ.update(self._choices.environment)

    @property
    def secret(self) -> str:
        """The secret of the operator."""
        return str(self._secrets["operator"])

    @property
    def is_upgrade(self) -> bool:
        """Whether another version of the package has made the last setup."""
        return self._choices.version not in ("", version("workloadmanager"))

    def choose_node_options(self, given: dict[str, Any]) -> NodeOptions:
        """Return the options of the node: those that are given now, those of earlier setups, and the defaults."""
        had_pool = NodeOptions(**self._choices.node).has_pool
        self._choices.node |= given
        options = replace(_NODE_DEFAULTS, **self._choices.node)
        if options.has_pool:
            self._choices.node = {name: value for name, value in self._choices.node.items() if name not in RATIONS}
            options = NodeOptions(**self._choices.node)
        elif had_pool:
            raise InputError("this host has a pool, and keeps it: the data of its apps is there", path="--pool")
        folder = Path(options.data_dir).absolute()
        self._choices.node["data_dir"] = str(folder)
        return replace(options, data_dir=folder, gateway_domain=options.gateway_domain.strip() or self.host)

    def add_default_pool(self, options: NodeOptions) -> NodeOptions:
        """Return the options with a pool for a new host, unless its owner has sized that or anything else herself."""
        is_new = not self._choices.version and not any(options.data_dir.glob("workloads/*"))
        if not is_new or not self._choices.node.keys().isdisjoint(("pool", *RATIONS)):
            return options
        checked, _ = options.checked()
        return self.choose_node_options({"pool": default_pool_size(checked.folder, checked.image_space)})

    def write_gateway(self, caddy: CaddyService) -> list[Path]:
        """Write all that Caddy needs to get the dashboard's certificate, and return the files."""
        self._choices.version = version("workloadmanager")
        choices = f"{_REPLACED} It has the options of {NODE}.\n{tomlkit.dumps(msgspec.to_builtins(self._choices))}"
        unit = _GATEWAY_UNIT.format(
            mount=quote_value(str(caddy.folder)),
            home=str(caddy.home).replace("%", "%%"),
            environment=format_environment(caddy.environment),
            command=format_command(caddy.command),
        )
        files = {
            SINGLE_HOST: (choices, 0o644),
            COPY_CERTIFICATE: (read_shipped("copy-certificate.sh"), 0o755),
            COPY_CERTIFICATE.with_suffix(".conf"): (self._format_copy_settings(caddy), 0o644),
            UNITS / GATEWAY: (unit, 0o644),
            UNITS / CERTIFICATE_TIMER: (read_shipped(CERTIFICATE_TIMER), 0o644),
            UNITS / _CERTIFICATE_SERVICE: (read_shipped(_CERTIFICATE_SERVICE), 0o644),
            caddy.folder / "sites/dashboard.caddy": (_SITE.format(host=self.host, port=HTTP_PORT), 0o644),
            caddy.unit_file: (f"{GATEWAY}\n", 0o644),
        }
        return self._write_files(files)

    def _format_copy_settings(self, caddy: CaddyService) -> str:
        """Return the variables that the script `COPY_CERTIFICATE` reads."""
        variables = {
            "HOST": self.host,
            "CADDY_HOME": caddy.home,
            "CADDY_UID": caddy.uid,
            "TARGET": _CERTIFICATE,
            "TARGET_GROUP": TLS_GROUP,
        }
        assignments = "".join(f"{name}={quote(str(value))}\n" for name, value in variables.items())
        return f"{_REPLACED}\n{assignments}"

    def _first_options(self) -> Any:  # noqa: ANN401 - tables of any depth
        options = super()._first_options()
        options["serve"]["listen"].append(LOCAL_SERVER)
        options["serve"]["http"] = [f"127.0.0.1:{HTTP_PORT}"]
        options["serve"]["tls_certificate"] = _CERTIFICATE.name
        options["web"]["proxies"] = ["127.0.0.1"]
        options["settings"] = {"newcomers": False}
        return options

    def _service_settings(self) -> str:
        return _OF_SERVICE


def read_node_options() -> NodeOptions:
    """Return the options that earlier setups were given for the node."""
    return NodeOptions(**_read_choices().node)


def _read_choices() -> SingleHostChoices:
    if not SINGLE_HOST.exists():
        return SingleHostChoices()
    try:
        choices = msgspec.toml.decode(SINGLE_HOST.read_bytes(), type=SingleHostChoices)
    except ValueError as error:
        raise InputError(f"{SINGLE_HOST} is damaged: {error}; correct it, or remove it and give all options") from error
    known = {field.name for field in fields(NodeOptions)}  # a later version may have written more
    choices.node = {name: value for name, value in choices.node.items() if name in known}
    return choices
