"""A gateway's Caddy as a systemd service, which serves the farmer's own sites even if the agent does not start."""

from pathlib import Path

from ._caddy import UID, UNIT_FILE, Caddy, names_folder
from ._caddyfile import GatewayOptions


class CaddyService:
    """Describes a gateway's Caddy as a systemd service, for an installer to write the unit and start it first.

    Attributes:
        folder: the folder of the gateway.
        unit_file: if this file has the name of a unit, the node starts and stops Caddy through systemd.
        uid: the user and the group of Caddy.
        home: Caddy's working folder, with its certificates and its log.
        command: starts Caddy, as root.
        environment: the variables for that command.
    """

    def __init__(self, node_folder: Path, node_id: str) -> None:
        self.folder = node_folder.resolve() / "gateway"
        self._caddy = Caddy(self.folder, names_folder(node_id))
        self.unit_file = self.folder / UNIT_FILE
        self.uid = UID
        self.home = self._caddy.home
        self.command = self._caddy.command()
        self.environment = self._caddy.environment()

    def restart(self, options: GatewayOptions) -> None:
        """Start Caddy anew, so that it asks for missing certificates at once. The node must not be running."""
        self._caddy.stop()
        self._caddy.configure(options)

    def restart_if_stuck(self) -> None:
        """Start Caddy anew if it has given up on a certificate. A node that runs does that by itself."""
        self._caddy.stop_if_stuck()
        self._caddy.ensure_running()

    def find_refusal(self, name: str, since: float) -> str:
        """Return the latest reason that the authority gave against a certificate after a Unix time, or ""."""
        return self._caddy.log.find_refusal(name, since)
