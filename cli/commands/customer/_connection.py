"""Resolves the name of a workload, logs in at its node with the key that the options mean, and runs its tools."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from typing import Annotated

from typer import Argument, Option

from ....errors import InputError, Unavailable, printable
from ..._lazy import apps, client, drafts
from ..._session import Session
from ...reservations._customer import find_customer, find_reservation_id
from ...reservations._waiting import adding_advice
from ._streams import Write, complain, escaping_writer_of

NAMED = "The workload, by its global id or by names: 12-3, 12/db, or choir/db for your reservation choir."
CLONED = "two machines answer as its node, so this may reach a copy with other data; ask its farmer"
Gwid = Annotated[str, Argument(metavar="GWID", help=NAMED)]
Live = Annotated[bool, Option("--live", help="Write under the running program, and do not stop it.")]


def gwid_of(session: Session, text: str) -> str:
    """Return the global id of a workload, also for ``choir/db``, to a command that has no ``--key``."""
    try:
        return WorkloadArgument(session, text).gwid
    except InputError as error:
        if error.path != "--key":
            raise
        reason = f'you have the keys of several users, so it is not clear whose "{printable(text)}" is'
        raise InputError(f"{reason}; give the id of its reservation; examples: 7-2, 7/db") from error


@dataclass
class WorkloadArgument:
    """A command-line argument that names a workload, and resolves to its global id and an SSH connection.

    A workload as it was typed, with the value of ``--key``. Each part is looked up at its first use.
    """

    session: Session
    text: str
    key: str = ""

    @cached_property
    def gwid(self) -> str:
        """Its global id."""
        name, slash, rest = self.text.strip().partition("/")
        if slash and name:
            name = str(find_reservation_id(self.session, self.key, name))
        return drafts.gwid_of(self.session.manager, f"{name}{slash}{rest}")

    @cached_property
    def remote(self) -> apps.RemoteWorkload:
        """Its status, its networks, and the routes to its node."""
        if not re.fullmatch("[0-9]+-[0-9]+", self.gwid):
            raise InputError(f'"{printable(self.text)}" is not a workload; examples: 7-2, 7/db, choir/db')
        return apps.RemoteWorkload(self.session.manager, self.gwid)

    def connect(self) -> client.SshConnection:
        """Log in at its node as its customer. The server is not used after this."""
        _ = self.remote.routes  # if there are none, nobody is asked for a passphrase
        if self.remote.is_node_cloned:
            complain(CLONED)  # stdout can be an archive, or the output of a program
        customer = find_customer(self.session, self.key, self.remote.app.reservation.customer_tid)
        with adding_advice(self.session):
            return self.remote.connect(customer)


@contextmanager
def open_connection(
    session: Session, gwid: str, key: str, *, has_to_run: bool = False
) -> Iterator[client.SshConnection]:
    """Log in at the node of a workload, for a command that needs the server no more."""
    with session.handle_or_client:  # closed before the tool, which can take days
        target = WorkloadArgument(session, gwid, key)
        if has_to_run and apps.find_suspension(target.remote.app):  # its node knows neither the reason nor the way out
            apps.refuse_expired(target.remote.app)
        connection = target.connect()
    with connection:
        yield connection


def run_tool(
    connection: client.SshConnection,
    request: client.ssh_protocol.Request,
    write: Write | None = None,
    stdin: Iterable[bytes] = (),
) -> None:
    """Run a built-in tool of the node. Its diagnostics go to stderr."""
    remarks = escaping_writer_of(sys.stderr)
    if status := connection.run(request, write or remarks, remarks, stdin=stdin):
        raise Unavailable(f"the node of {connection.label} has answered with status {status}")
