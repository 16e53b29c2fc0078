"""Opens the firewall for a server that has no node to keep its rules."""

import sys

from ....common.private_files import replace_private_file
from ....errors import Unavailable, printable
from ....host import CheckState
from ....node.doctor._machine import check_firewall
from ....node.firewalls._openings import (
    SERVER_NEEDS,
    SERVER_UNIT,
    FirewallOpenings,
    RequiredTraffic,
    describe_blockages,
)
from ..._session import Session
from .._systemd import quote_value, systemctl
from ..farmer._node_firewall import ask_to_open, read_blockages
from ._server_files import read_shipped

_PYTHON = "/opt/workloadmanager/bin/python"  # as the unit names it
_RENEWAL_PORT = "TCP 80"


def open_server_ports(session: Session, *, choice: bool | None, yes: bool) -> str:
    """Add and keep the rules that are missing, with the operator's consent. Return what still keeps users out."""
    if SERVER_UNIT.exists():
        if choice is False:
            _remove_service()
        else:
            choice = True
    needs = SERVER_NEEDS.omit_taken_ports()
    if ask_to_open(session, needs, "May a service add and keep them?", choice=choice, yes=yes):
        for port in sorted(set(SERVER_NEEDS.tcp_ports).difference(needs.tcp_ports)):
            session.note(f"Warning: another program has TCP port {port}, so open that port yourself if it needs it.")
        unit = read_shipped(SERVER_UNIT.name).replace(_PYTHON, quote_value(sys.executable))
        replace_private_file(SERVER_UNIT, unit.encode())
        SERVER_UNIT.chmod(0o644)
        systemctl("enable", SERVER_UNIT.name)
        systemctl("restart", SERVER_UNIT.name)
    found = read_blockages(session, needs)
    if not found and (check := check_firewall(needs)).state is CheckState.warning:
        session.note(f"Warning: {check.sentence}; {check.next}")
    blockages = [blockage for blockage in found if blockage.label != _RENEWAL_PORT]
    if not blockages:
        return ""
    advice = "; --open-firewall adds the rules" if all(blockage.command for blockage in blockages) else ""
    return describe_blockages(blockages) + advice


def _remove_service() -> None:
    """Remove the service and all rules. A node on this machine adds its own again."""
    systemctl("stop", SERVER_UNIT.name)
    systemctl("disable", SERVER_UNIT.name)
    SERVER_UNIT.unlink()
    try:
        FirewallOpenings().sync(RequiredTraffic(has_containers=False))
    except RuntimeError as error:
        raise Unavailable(f"the firewall keeps its rules until a reboot: {printable(str(error))}") from error
