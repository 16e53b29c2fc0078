"""WireGuard access for the customer's device: its ``wg-quick`` file, and the command that connects it."""

from __future__ import annotations

import base64
import os
import re
import socket
from collections.abc import Iterator
from itertools import chain, count
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ...common.private_files import read_private
from ...errors import InputError, WorkloadManagerError
from .._files import open_output, refuse_existing
from .._lazy import rules
from .._session import Session

if TYPE_CHECKING:
    from ...models.documents import Data

SUFFIX = ".conf"
MAX_INTERFACE_LENGTH = 15
"""The maximum length of an interface name. wg-quick names the interface after the file."""
NAME = re.compile(rf"[A-Za-z0-9_=+.-]{{1,{MAX_INTERFACE_LENGTH}}}")
ACCESS = "Write the WireGuard configuration for your computer to this new file; by default beside your keys."
Access = Annotated[str, Option(metavar="FILE", help=ACCESS)]
NoAccess = Annotated[bool, Option("--no-access", help="Keep your own computer out of the network.")]


def access_folder_problem(session: Session) -> str:
    """Return why a wg-quick file cannot be written to the folder of the keys; empty if it can."""
    keyring = session.keyring()
    try:
        folder = keyring.make_folder()
    except OSError as error:
        return f"{keyring.folder}: {error.strerror}"
    except WorkloadManagerError as error:
        return error.message
    return "" if os.access(folder, os.W_OK) else f"{folder} cannot be written"


def check_access_file(file: str, *, no_access: bool) -> None:
    """Refuse the file of ``--access`` if it cannot be written, or wg-quick would not take it."""
    if file and no_access:
        raise InputError("contradicts --no-access; leave out one of them", path="--access")
    if file and (Path(file).suffix != SUFFIX or not NAME.fullmatch(Path(file).stem)):
        raise InputError("wg-quick needs a name of at most 15 letters before .conf, as in laptop.conf", path="--access")
    refuse_existing(file)


def access_file_of(session: Session, data: Data) -> Path | None:
    """Return the wg-quick file for a reservation's network, if the folder of the keys has one."""
    public_keys = {peer.public_key for peer in rules.client_peers(data)}
    return next((path for path, _, public_key in access_files(session) if public_key in public_keys), None)


def write_access_file(session: Session, file: str, network: str, configuration: str) -> str:
    """Write the file for wg-quick, by default beside the keys, and return a sentence on how to use it."""
    path = Path(file) if file else _new_access_file(session, network)
    with open_output(str(path)) as stream:
        stream.write(configuration.encode())
    return f"Once it runs, connect your computer to its network: {connect_command(path)}"


def _new_access_file(session: Session, network: str) -> Path:
    """Return the path of a new file beside the keys, named after the network as far as wg-quick accepts it."""
    name = re.sub("[^A-Za-z0-9_-]+", "-", network).strip("-") or "network"
    interfaces = {interface for _, interface in socket.if_nameindex()}
    names = chain(
        [name[:MAX_INTERFACE_LENGTH]],
        (f"{name[: MAX_INTERFACE_LENGTH - len(end)]}{end}" for end in (f"-{number}" for number in count(2))),
    )
    paths = (session.keyring().folder / f"{name}{SUFFIX}" for name in names if name not in interfaces)
    return next(path for path in paths if not path.exists())


def connect_command(path: Path) -> str:
    """Return the command that connects this computer to the network."""
    return f"sudo wg-quick up {quote(str(path.resolve()))}"


def access_files(session: Session) -> Iterator[tuple[Path, str, str]]:
    """Yield the path, the content and the public key of each wg-quick file in the folder of the keys."""
    for path in sorted(session.keyring().folder.glob(f"*{SUFFIX}")):
        from nacl.public import PrivateKey

        try:
            text = read_private(path).decode()
            private_key = PrivateKey(base64.b64decode(re.findall(r"(?m)^PrivateKey *= *(\S+)", text)[0]))
        except WorkloadManagerError, ValueError, TypeError, IndexError:  # one bad file hides no other
            continue
        yield path, text, base64.b64encode(bytes(private_key.public_key)).decode()


def connect_hint(session: Session, data: Data) -> str:
    """Return the command that connects this computer to a reservation's network; empty if that has no client peer."""
    if path := access_file_of(session, data):
        return connect_command(path)
    return "sudo wg-quick up FILE, with the file that you got when you ordered" if rules.client_peers(data) else ""
