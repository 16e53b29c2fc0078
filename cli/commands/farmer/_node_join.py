"""``workloadmanager node join``: from a token to an approved node that runs as a service."""

from __future__ import annotations

import socket
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from shlex import join
from typing import TYPE_CHECKING, Annotated

from typer import Argument

from ....errors import Unavailable, WorkloadManagerError, printable
from ..._command import command
from ..._connecting import CONNECT_TIMEOUT
from ..._lazy import address, client, host
from ..._option_groups import with_option_group
from ..._session import Session
from .._systemd import has_systemd, is_active, systemctl
from ._node_doctor import CONNECTION
from ._node_firewall import offer_to_open
from ._node_gateway import check_name_price, gateway_warnings
from ._node_options import NodeOptions
from ._node_run import key_in, refuse_machine, warn_of_nat
from ._node_shares import require_owner, require_shares, warn_of_unwritable
from ._node_unit import LOG, NAME, install_unit, last_lines, refuse_another_node
from ._sudo import as_root, own_program

if TYPE_CHECKING:
    from ....models.manager import Manager
    from ....models.replies import FoundNode, JoinedNode
    from ....node import MachineOptions

START_TIMEOUT = 180  # seconds until the node has to poll; it first makes a file system and starts a container
POLL_INTERVAL = 0.5  # seconds between two checks


@command(
    "node join",
    "https://grid.example TOKEN",
    "https://grid.example TOKEN --gateway-domain gw.example --memory 16GiB",
    shared=("as_json",),
)
@with_option_group
def join_farm(
    session: Session,
    url: Annotated[str, Argument(metavar="URL", help="The address of the dashboard, or that of the server.")],
    token: Annotated[str, Argument(metavar="TOKEN", help="From the dashboard, under Offer a machine.")],
    *,
    typed: NodeOptions,
) -> None:
    """Add this machine to your farm with a token, and start its node as a systemd service.

    It needs root. It checks the machine first, and uses the token only if nothing is wrong. The options are those of
    `node run`. After a failure, or to change them, run it again.
    """
    from ....directory.calls.tokens import token_in
    from ....node import problems
    from ....node.doctor._machine import check_firewall
    from ....node.firewalls._openings import RequiredTraffic

    token = token_in(token)
    typed.argv()  # which refuses what a unit cannot hold
    server = str(address.parse_address(address.server_beside(url.strip()), path="URL"))
    check_name_price(typed.name_price)
    typed.gateway()  # invalid options are reported before problems of the machine
    require_owner(typed.share, typed.owner_id)
    _refuse(problems(as_root=as_root()))
    require_shares(session, typed.share)
    options, _ = typed.checked()
    key = key_in(options.folder)
    if has_systemd():
        refuse_another_node(server, key.node_id)
    manager = session.with_resource(
        client.connect(server, role=f"node:{key.node_id}", key=key, connect_timeout=CONNECT_TIMEOUT)
    )
    _examine(session, manager, server, options)
    needs = RequiredTraffic.of_node(options).omit_taken_ports()
    typed = replace(typed, open_firewall=offer_to_open(session, needs, choice=typed.open_firewall))
    firewall = check_firewall(needs)
    warn_of_nat(session, typed)
    joined = _use_token(manager, key.node_id, token)
    typed = replace(typed, owner_id=typed.owner_id or _find_farmer(manager, joined.farm_id))
    run = node_command(server, joined.farm_id, typed.argv())
    result = {"node_id": key.node_id, "farm_id": joined.farm_id, "command": run, "polls": has_systemd()}
    said = f'This machine is node {key.node_id} of the farm "{joined.farm_name}"'
    if not has_systemd():
        session.say(result, f"{said}. There is no systemd here, so it does not run yet.")
        session.note("Let your init system run this command as root, or run it now.")
        session.note(f"Next: sudo {join(run)}")
        return
    session.note("The server has taken the token. Starting the node…")
    found = start_node(manager, server, key.node_id, options.folder, run)
    if firewall.state is host.CheckState.ok:
        session.say(result, f"{said}, and polls for workloads.")
    else:
        session.say(result | {"problem": firewall.sentence}, f"{said}, but {firewall.sentence}: {firewall.next}.")
    if options.gateway:
        for warning in gateway_warnings(manager, str(joined.farm_id), typed.name_price):
            session.note(f"Warning: {warning}")
    if found.paused or not found.approved:
        session.note(f"Warning: it gets no reservations until you {'resume' if found.approved else 'approve'} it.")
    session.note(f"The service {NAME} starts with the machine. Its log: sudo {LOG} --follow")
    session.note("Next: open Farm in the dashboard, where you see the node, and confirm payments.")


def _use_token(remote: client.Client, node_id: str, token: str) -> JoinedNode:
    return remote.nodes_join(node_id=node_id, token=token, hostname=socket.gethostname())


def _find_farmer(remote: client.Client, farm_id: int) -> int:
    """Return the user id of a farmer, or 0 if the server does not tell it."""
    with suppress(WorkloadManagerError):
        return remote.farms_get(farm_id=farm_id).threebot_id
    return 0


def _examine(session: Session, remote: client.Client, server: str, options: MachineOptions) -> None:
    """Refuse what ``node doctor`` finds wrong, and print its warnings."""
    from ....node import check_containers_once, examine
    from ....node.doctor._gateway import examine_gateway
    from ..operator._doctor_checks import check_server

    session.note("Checking this machine…")
    found = [check for check in check_server(remote, server) if check.name in CONNECTION]
    found += examine(options.folder, as_root=as_root(), ssh_port=options.ssh_port)
    found += examine_gateway(options.folder, options.gateway) if options.gateway else ()
    _refuse(check for check in found if check.state is host.CheckState.wrong)
    _refuse(check_containers_once(options.folder))  # as the node would at its start
    warn_of_unwritable(session, options.shares, options.folder, options.owner_id)
    for check in found:
        if check.state is host.CheckState.warning and check.name != "firewall":
            session.note(f"Warning: {check.sentence}; {check.next}")


def _refuse(wrong: Iterable[host.Check]) -> None:
    refuse_machine(list(wrong), "cannot join yet", "This has not used the token up.")


def node_command(server: str, farm_id: int, options: Sequence[str]) -> list[str]:
    """Return the command that runs a node."""
    return [*own_program(), "node", "run", f"--connect={server}", f"--farm={farm_id}", *options]


def start_node(manager: Manager, server: str, node_id: str, folder: Path, argv: Sequence[str]) -> FoundNode:
    """Start the service of a node, wait until it has reported to the server, and return its offer."""
    install_unit(server, node_id, folder, argv)
    begun = _restart_node()
    while (runs := is_active(NAME)) and time.monotonic() < begun + START_TIMEOUT:
        with suppress(WorkloadManagerError):  # the server may be unreachable for a moment
            if begun <= manager.nodes_get(node_id=node_id).uptime <= time.monotonic():
                for found in manager.nodes_find(node_id=node_id).nodes:
                    if found.kinds:
                        return found
        time.sleep(POLL_INTERVAL)
    what = f"has not reached the server in {START_TIMEOUT} seconds" if runs else "does not start"
    error = Unavailable(f"this machine has joined, but its node {what}; systemd keeps trying")
    for line in last_lines():
        error.add_note(f"  {printable(line)}")
    error.add_note(f"Next: read the log with sudo {LOG}; then run the same command again")
    raise error


def _restart_node() -> int:
    """Start the service anew. Return an uptime of the machine that the earlier agent cannot have reported."""
    try:
        if is_active(NAME):
            systemctl("stop", NAME)
            time.sleep(1)  # uptimes are whole seconds
        return int(time.monotonic())
    finally:  # Ctrl-C must not leave the node stopped
        systemctl("restart", NAME)
