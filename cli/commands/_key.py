"""``workloadmanager key``: keys, and secrets for logging in."""

from collections.abc import Sequence
from typing import Annotated, Any
from urllib.parse import urlencode

from msgspec.structs import replace
from typer import Argument, Option

from ...client.key_files import KeyFile, key_of
from ...common.text_files import read_bounded
from ...errors import InputError, WorkloadManagerError
from .._command import NewFile, NoPassphrase, command
from .._files import STANDARD, json_file, open_input, open_output
from .._key_files import choose_passphrase
from .._lazy import server, signing
from .._session import Session
from .._text import Column, describe_mapping, draw_qr_code, time_text

Name = Annotated[str, Argument(metavar="NAME", help="A name for the key.")]
Known = Annotated[str, Argument(metavar="KEY", help="The name of one of your keys.")]
COLUMNS: Sequence[Column[dict[str, Any]]] = (
    Column("key", lambda key: key["name"]),
    Column("public key", lambda key: key["public_key"] or key["problem"], folds=True),
    Column("locked", lambda key: {True: "yes", False: "no", None: ""}[key["encrypted"]]),
)
Exported = Annotated[str, Argument(metavar="FILE", help="An exported key, or a seed in hex; - is stdin.")]
Plain = Annotated[bool, Option("--plain", help="Write the unencrypted seed in hex instead.")]
KeyOrPath = Annotated[str, Argument(metavar="KEY", help="The key, or the path of its file.")]
Message = Annotated[str, Argument(metavar="FILE", help="What to sign; - is stdin.")]
Yes = Annotated[bool, Option("--yes", help="Confirm that the key may be lost forever.")]
Role = Annotated[str, Argument(metavar="[ROLE]", help="operator, node:NODE_ID or user:TID.")]


@command("key new", "alice")
def new(session: Session, name: Name, *, no_passphrase: NoPassphrase = False) -> None:
    """Create a key.

    It is encrypted with a passphrase, which is read from the terminal or from WORKLOADMANAGER_PASSPHRASE.
    """
    session.keyring().add_new(name, signing.Key.generate(), no_passphrase=no_passphrase)
    show(session, name)


@command("key list")
def list_keys(session: Session) -> None:
    """List your keys."""
    keyring = session.keyring()
    keys = []
    for name in keyring.names():
        try:
            keys.append(_summary(name, keyring.get(name)))
        except WorkloadManagerError as error:  # one bad file does not break the list
            unknown = {"public_key": "", "encrypted": None, "created": 0}
            keys.append({"name": name, **unknown, "problem": error.message})
    session.rows({"keys": keys}, keys, columns=COLUMNS, empty="There are no keys yet.", next_step="key new NAME")


@command("key show", "alice", "alice --qr", "alice --qr --web https://grid.example")
def show(
    session: Session,
    name: Known,
    *,
    qr: Annotated[bool, Option("--qr", help="Show the private key as a code, for the dashboard on a phone.")] = False,
    web: Annotated[str, Option(metavar="ADDRESS", help="The dashboard that the phone opens with the code.")] = "",
) -> None:
    """Show a key: its public key, and the id that a node with this key has."""
    if qr:
        # The fragment of a link is not sent to the server. Without an address, only the dashboard's camera takes it.
        target = f"{web.rstrip('/')}/login" if web else "workloadmanager:"
        link = f"{target}#{urlencode({'key': session.key(name).seed_hex(), 'name': name})}"
        session.result({"name": name, "link": link}, lambda: _code_of(link))
        return
    keyring = session.keyring()
    key = keyring.get(name)
    summary = {**_summary(name, key), "node_id": key.node_id, "file": str(keyring.path(name))}
    session.result(summary, lambda: describe_mapping({**summary, "created": f"{time_text(key.created)} UTC"}))


@command("key import", "alice alice.key", "node-1 - < seed.hex")
def import_key(session: Session, name: Name, file: Exported, *, no_passphrase: NoPassphrase = False) -> None:
    """Import an exported key, which keeps its passphrase, or a seed of 64 hex digits, which gets a new one."""
    session.keyring().require_free(name)
    with open_input(file) as stream:
        key = key_of(read_bounded(stream, file), file)
    if key.created:
        session.keyring().add(replace(key, name=name))
    else:  # a seed, which has no date
        session.keyring().add_new(name, session.key_chain.open(key, name), no_passphrase=no_passphrase)
    show(session, name)


@command("key export", "alice alice.key", "node-1 - --plain")
def export_key(session: Session, name: Known, file: NewFile, *, plain: Plain = False) -> None:
    """Export a key as it is stored, to use it on another machine."""
    text = f"{session.key(name).seed_hex()}\n".encode() if plain else json_file(session.keyring().get(name))
    with open_output(file) as stream:
        stream.write(text)
    if file != STANDARD:
        session.say({"name": name, "file": file}, f"Exported the key {name} to {file}.")


@command("key sign", "alice login.txt", 'printf %s "$TEXT" | workloadmanager key sign alice -')
def sign(session: Session, name: KeyOrPath, file: Message) -> None:
    """Sign the bytes of a file, and print the signature as 128 hex digits.

    Check the file first: this also signs a reservation or a login that somebody else wrote.
    """
    with open_input(file) as stream:
        message = stream.read()
    signature = session.key(name).sign_bytes(message).hex()
    session.say({"signature": signature}, signature)


@command("key passphrase", "alice")
def change_passphrase(session: Session, name: Known, *, no_passphrase: NoPassphrase = False) -> None:
    """Change the passphrase of a key.

    The current one is read from the terminal or from WORKLOADMANAGER_PASSPHRASE, the new one from the terminal or
    from WORKLOADMANAGER_NEW_PASSPHRASE. Older copies of the key file keep the old passphrase.
    """
    created = session.keyring().get(name).created
    key = session.key(name)
    passphrase = "" if no_passphrase else choose_passphrase(name, again=True)
    session.keyring().add(KeyFile.of(name, key, created=created, passphrase=passphrase), replace=True)
    show(session, name)


@command("key remove", "alice --yes")
def remove(session: Session, name: Known, *, yes: Yes = False) -> None:
    """Delete a key from this machine. Without a copy, it is lost forever."""
    keyring = session.keyring()
    if not yes:
        message = f"this deletes {keyring.path(name)}; without a copy, the key is lost forever: confirm with --yes"
        raise InputError(message, path="--yes")
    keyring.remove(name)
    session.say({"name": name}, f"The key {name} is removed.")


@command("key secret", "", "operator >> secrets.toml")
def secret(session: Session, role: Role = "") -> None:
    """Create a secret for logging in at a server: 256 random bits, which are printed and stored nowhere.

    With a role, this prints a line for the server's file of secrets.
    """
    if role:
        server.require_role(role)
    made = server.new_secret()
    session.say({"role": role, "secret": made}, f'"{role}" = "{made}"' if role else made)


def _code_of(text: str) -> str:
    import segno

    return draw_qr_code(segno.make(text, error="L"))


def _summary(name: str, key: KeyFile) -> dict[str, Any]:
    return {"name": name, "public_key": key.public_key, "encrypted": key.lock is not None, "created": key.created}
