"""``workloadmanager node traffic``: which apps of this machine have sent how much, and where to."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import asdict
from typing import TYPE_CHECKING, Annotated, NamedTuple

from typer import Option

from ....common.words import format_bytes
from ....errors import printable
from ..._command import command
from ..._session import Session
from ..._text import Column, time_text
from ._node_options import NODE_FOLDER, NodeFolder
from ._sudo import needing_root

if TYPE_CHECKING:
    from ....node import AppTraffic, TrafficDestination

TO = "List who has connected to this IP address or CIDR range."
MAX_SHOWN = 3  # destinations of each app


class _TrafficMatch(NamedTuple):
    """A result of ``node traffic``: an app that has sent traffic to the address that the farmer asks about."""

    app: AppTraffic
    destination: TrafficDestination


@command("node traffic", "", "--to 203.0.113.9", shared=("as_json",))
def traffic(
    session: Session, *, to: Annotated[str, Option(metavar="ADDRESS", help=TO)] = "", folder: NodeFolder = NODE_FOLDER
) -> None:
    """List the apps of this machine with their customers, bytes and destinations of the last 14 days.

    It needs root, and no server. The node saves the traffic each minute, and also keeps that of deleted apps.
    """
    from ....node import read_traffic

    with needing_root("see the traffic of a node"):
        apps = read_traffic(folder, to)
    document = {"apps": [asdict(app) for app in apps]} if session.as_json else {}
    if to:
        matches = [_TrafficMatch(app, destination) for app in apps for destination in app.destinations]
        empty = f"The node has saved no connection to {printable(to.strip())}. Give the address that was called."
        session.rows(document, matches, columns=_MATCH_COLUMNS, empty=empty)
    else:
        session.rows(document, apps, columns=_APP_COLUMNS, empty="The node has saved no traffic yet.")
    for app in apps:
        if not app.is_complete:
            session.note(f"Warning: app {_label_app(app)} had more destinations than the node keeps; some are missing.")
    callers = [app.reservation_id for app in apps if app.destinations]
    if to and callers:
        number = callers[0] if len(callers) == 1 else "ID"
        session.note(f"To stop an app, as its farmer: workloadmanager reservation suspend {number} --reason TEXT")


def _label_app(app: AppTraffic) -> str:
    return f"{app.reservation_id} {printable(app.name)}".strip()


def _label_customer(app: AppTraffic) -> str:
    return f"{printable(app.customer)} ({app.customer_tid})".strip()


def _format_port(destination: TrafficDestination) -> str:
    return f"{destination.port}/{destination.protocol}" if destination.port else destination.protocol


def _list_addresses(app: AppTraffic) -> str:
    addresses = list(dict.fromkeys(destination.address for destination in app.destinations))
    shown = ", ".join(addresses[:MAX_SHOWN])
    if len(addresses) > MAX_SHOWN:
        return f"{shown} and {len(addresses) - MAX_SHOWN:,} more"
    return shown


_APP_COLUMNS: Sequence[Column[AppTraffic]] = (
    Column("app", _label_app),
    Column("customer", _label_customer),
    Column("sent", lambda app: format_bytes(app.sent), right=True),
    Column("received", lambda app: format_bytes(app.received), right=True),
    Column("tunnel", lambda app: format_bytes(app.tunnel_sent + app.tunnel_received), right=True),
    Column("destinations", _list_addresses, folds=True),
)
_MATCH_COLUMNS: Sequence[Column[_TrafficMatch]] = (
    Column("app", lambda match: _label_app(match.app)),
    Column("customer", lambda match: _label_customer(match.app)),
    Column("service", lambda match: printable(match.destination.service)),
    Column("address", lambda match: match.destination.address),
    Column("port", lambda match: _format_port(match.destination)),
    Column("packets", lambda match: f"{match.destination.packets:,}", right=True),
    Column("sent", lambda match: format_bytes(match.destination.sent), right=True),
    Column("first (UTC)", lambda match: time_text(match.destination.first)),
    Column("last (UTC)", lambda match: time_text(match.destination.last)),
)
