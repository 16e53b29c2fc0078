"""``workloadmanager node doctor``: what this machine lacks to be a node."""

from __future__ import annotations

import os

from ..._command import NO_SETTINGS, command
from ..._lazy import host
from ..._session import Session
from ._node_gateway import Domain, Listen, gateway_options
from ._node_options import NODE_FOLDER, SSH_PORT, NodeFolder, SshPort, find_server_port
from ._sudo import as_root, use_files_of_caller

CONNECTION = ("server", "login", "version", "clock", "folder", "rights", "owner", "opening", "layout")
"""The checks of a server or a store that are about reaching it, not about its content."""


@command(
    "node doctor", "", "--gateway-domain gw.example", "--connect tcp://grid.example.org:8901 --json", shared=NO_SETTINGS
)
def diagnose(
    session: Session,
    *,
    folder: NodeFolder = NODE_FOLDER,
    gateway_domain: Domain = "",
    gateway_listen: Listen = "",
    ssh_port: SshPort = SSH_PORT,
) -> None:
    """Find what this machine lacks to be a node, and how to get it.

    This starts a small container and removes it, and changes nothing else. The exit status is 1 if something is wrong.
    For a node that runs as a gateway, or with --gateway-domain, it also checks Caddy, the ports and DNS.
    """
    from ....node import examine
    from ....node.doctor._gateway import examine_gateway
    from ....node.doctor._machine import check_mail
    from ....node.doctor._name_servers import check_name_servers
    from ....node.network._resolvers import read_chosen_resolver
    from ..operator._doctor_checks import check_manager, report

    gateway = gateway_options(gateway_domain, gateway_listen)
    has_named_store = session.option("store") is not None
    use_files_of_caller(session)
    if session.server is None and not has_named_store and not os.path.lexists(session.location()):
        advice = (
            "workloadmanager node join URL TOKEN, with the token from https://HOST/offer; --connect checks a server"
        )
        manager = [
            host.Check("server", host.CheckState.ok, "no server is named, so only this machine is checked", advice)
        ]
    else:
        manager = [check for check in check_manager(session) if check.name in CONNECTION]
    report(
        session,
        [
            *examine(folder, as_root=as_root(), ssh_port=ssh_port, server_port=find_server_port()),
            *check_mail(folder),
            *check_name_servers(read_chosen_resolver(folder)),
            *examine_gateway(folder, gateway),
            *manager,
        ],
    )
