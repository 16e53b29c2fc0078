"""``workloadmanager top`` and ``stats``: the processes of an app's services, and what they use."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from time import sleep
from typing import Annotated

import msgspec
from typer import Option

from ....common.words import format_bytes
from ....errors import Conflict
from ..._command import command
from ..._lazy import apps, client
from ..._session import Session
from ..._text import Column
from ...reservations._customer import OwnKey
from ..customer._connection import WorkloadArgument
from ..customer._services import Services, read_services, select_services
from ..customer._up_files import CustomerLookup, Name

_INTERVAL = 2.0  # seconds between two tables of stats


@command("top", "", "db", "choir --json")
def list_processes(session: Session, services: Services = None, *, key: OwnKey = "", name: Name = "") -> None:
    """The ids of processes and users are those in the container. Its image needs no ps."""
    protocol = client.ssh_protocol
    with _connect(CustomerLookup(session, key), services, name) as connections:
        found = {
            service: apps.ask_node(connection, protocol.Top(), list[client.ssh_protocol.Process])
            for service, connection in connections.items()
        }
    columns: list[Column[tuple[str, client.ssh_protocol.Process]]] = [
        Column("service", lambda row: row[0]),
        Column("pid", lambda row: str(row[1].pid), right=True),
        Column("uid", lambda row: str(row[1].uid), right=True),
        Column("memory", lambda row: format_bytes(row[1].memory), right=True),
        Column("command", lambda row: row[1].command, folds=True),
    ]
    rows = [(service, process) for service, processes in found.items() for process in processes]
    session.rows({"services": msgspec.to_builtins(found)}, rows, columns=columns, empty="No process runs.")


@command("stats", "", "db --no-stream")
def print_stats(
    session: Session,
    services: Services = None,
    *,
    no_stream: Annotated[bool, Option("--no-stream", help="Measure only once, as --json does.")] = False,
    key: OwnKey = "",
    name: Name = "",
) -> None:
    """It prints a table every few seconds, until Ctrl-C."""
    with _connect(CustomerLookup(session, key), services, name) as connections:
        _print_usage(session, connections)
        while not (no_stream or session.as_json):
            sleep(_INTERVAL)
            session.show("")
            _print_usage(session, connections)


def _print_usage(session: Session, connections: Mapping[str, client.SshConnection]) -> None:
    reports = {
        service: apps.ask_node(connection, client.ssh_protocol.Usage(), client.ssh_protocol.UsageReport)
        for service, connection in connections.items()
    }

    def describe_disks(service: str) -> str:
        return ", ".join(f"{path} {_describe_share(amount)}" for path, amount in reports[service].disks.items())

    columns: list[Column[str]] = [
        Column("service", lambda service: service),
        Column("cores", lambda service: _describe_cores(reports[service].cores)),
        Column("memory", lambda service: _describe_share(reports[service].memory)),
        Column("disks", describe_disks, folds=True),
    ]
    session.rows({"services": msgspec.to_builtins(reports)}, list(reports), columns=columns, empty="")


def _describe_cores(cores: client.ssh_protocol.UsageAmount) -> str:
    return f"{cores.used:.2f}" if cores.shared else f"{cores.used:.2f} of {cores.limit:g}"


def _describe_share(amount: client.ssh_protocol.UsageAmount) -> str:
    if amount.shared:
        return format_bytes(amount.used)
    return f"{format_bytes(amount.used)} of {format_bytes(amount.limit)}"


@contextmanager
def _connect(owner: CustomerLookup, typed: list[str] | None, name: str) -> Iterator[dict[str, client.SshConnection]]:
    """Yield connections to the selected services that are neither stopped nor done, by their names."""
    session = owner.session
    selection = select_services(owner, typed or (), name)
    connections = {}
    with ExitStack() as stack:
        with session.handle_or_client:  # closed before the tool, which can take days
            reply, services = read_services(session, selection)
            for service in services:
                if not (service.status.stopped or service.status.done):
                    target = WorkloadArgument(session, service.status.workload_id, owner.key)
                    connections[service.name] = stack.enter_context(target.connect())
        if not connections:
            raise Conflict("none of these services runs", next_step=f"ps {apps.AppLabel.of(reply).selection}")
        yield connections
