"""``workloadmanager user``: the users in the phonebook."""

from __future__ import annotations

import json
from shlex import quote
from typing import TYPE_CHECKING, Annotated, Literal, TypedDict

from typer import Argument, Option

from ...common.words import date
from ...errors import Conflict, InputError, NotFound, PermissionDenied
from .._command import NoPassphrase, command
from .._entries import refuse_nothing
from .._lazy import address, drafts, signing
from .._session import Session
from .._text import USER_COLUMNS
from ..reservations._backups import hand_over_secrets

if TYPE_CHECKING:
    from ...models.documents import UserEntry

User = Annotated[str, Argument(metavar="TID|NAME", help="The user's id or name.")]
SIGNER = "The user's current key, which signs the change; the operator needs none."
SignWith = Annotated[str, Option(metavar="KEY", help=SIGNER)]


@command("user add", "alice", "bob --public-key 3b6a27bc…")
def add_user(
    session: Session,
    name: Annotated[str, Argument(metavar="NAME", help="The user's name.")],
    *,
    key: Annotated[str, Option(metavar="KEY", help="The user's key, if it has another name.")] = "",
    public_key: Annotated[str, Option(metavar="HEX", help="The user's public key, if it is none of yours.")] = "",
    tid: Annotated[int | None, Option(metavar="TID", min=1, help="The threebot id; by default a new one.")] = None,
    no_passphrase: NoPassphrase = False,
) -> None:
    """Add a user. Adding the same one again changes nothing.

    The user signs with your key of the same name, which is created if it is missing. At a server, you can add
    yourself without being the operator: your key signs the entry.
    """
    if key and public_key:
        raise InputError("use --key for one of your keys, or --public-key, but not both")
    if key or public_key:
        session.result(_add(session, name, tid, key, public_key))
    else:
        session.result(_add_with_own_key(session, name, tid, no_passphrase=no_passphrase))
    if session.role == "operator":
        session.next_step(f"farm add {quote(f'{name}-farm')} --farmer {quote(name)}")
    elif not public_key:
        server = address.parse_address(str(session.server))  # without a secret
        session.next_step(f"login {quote(str(server))} --user {quote(name)} --key {quote(key or name)}")


def _add(session: Session, name: str, tid: int | None, key: str, public_key: str = "") -> UserEntry:
    """Add a user as the operator. If a server refuses that, users add themselves with their key."""
    public_key = public_key or session.key_file(key).public_key
    try:
        return session.manager.phonebook.add(name=name, public_key=public_key, tid=tid)
    except PermissionDenied:
        if not key or session.server is None:
            raise
        return session.client.phonebook.add(name=name, tid=tid, key=session.key(key))


def _add_with_own_key(session: Session, name: str, tid: int | None, *, no_passphrase: bool) -> UserEntry:
    """Add a user with the key of the same name. A new key is removed again if the user is refused."""
    keyring = session.keyring()
    try:
        path = keyring.path(name)
    except InputError as error:
        raise InputError(f"{error.message}; create one with another name, and name it with --key") from error
    if not keyring.ensure(name, no_passphrase=no_passphrase):
        return _add(session, name, tid, name)
    try:
        return _add(session, name, tid, name)
    except (Conflict, InputError, PermissionDenied) as error:
        keyring.remove(name)
        if isinstance(error, Conflict) and _exists(session, name):  # the key was probably lost
            error.next_step = f"user edit {quote(name)} --key NEW" if session.role == "operator" else ""
            if not error.next_step:
                error.add_note("Is it you? Log in with your key file. If it is lost, ask the operator to replace it.")
        raise
    finally:
        if path.exists():  # also after an error that leaves open whether the user was added
            session.note(f"The new key {name} is in {path}; keep a copy of it.")


def _exists(session: Session, name: str) -> bool:
    """Return whether a user has a name, rather than one that looks like it. True if a server does not tell."""
    try:
        session.manager.phonebook.find(name)
    except (NotFound, PermissionDenied) as error:
        return isinstance(error, PermissionDenied)
    return True


@command("user invite", "sudo workloadmanager user invite bob", "bob --farm home --url https://grid.example")
def invite_user(
    session: Session,
    name: Annotated[str, Argument(metavar="NAME", help="The user's name.")],
    *,
    farm: Annotated[
        str, Option(metavar="FARM", help="The farm that accepts her apps; by default your private one.")
    ] = "",
    url: Annotated[str, Option(metavar="ADDRESS", help="The dashboard; by default that of the server.")] = "",
) -> None:
    """Print a link with which a new user joins. It works once, for a day.

    Run this with sudo on the server, or log in as the operator. Inviting somebody again replaces an unused link, and
    never a key.
    """
    from . import _invitations  # slow to load

    _invitations.invite_user(session, name, farm, url)


@command("user list")
def list_users(session: Session) -> None:
    """List the users."""
    found = session.manager.phonebook.list()
    columns = USER_COLUMNS
    session.rows({"users": found}, found, columns=columns, empty="There are no users yet.", next_step="user add NAME")


@command("user show", "alice")
def show_user(session: Session, user: User) -> None:
    """Show a user."""
    session.result(session.manager.phonebook.get(drafts.user_of(session.manager, user)))


@command("user edit", "alice --key new-key", "bob --email bob@example.org")
def edit_user(
    session: Session,
    user: User,
    *,
    name: Annotated[str | None, Option(metavar="NAME", help="The new name.")] = None,
    key: Annotated[str, Option(metavar="KEY", help="The new key, one of yours.")] = "",
    public_key: Annotated[str | None, Option(metavar="HEX", help="The new public key, if it is none of yours.")] = None,
    email: Annotated[str | None, Option(metavar="ADDRESS", help="The new email address; '' removes it.")] = None,
    description: Annotated[str | None, Option(metavar="TEXT", help="The new description.")] = None,
    sign_with: SignWith = "",
) -> None:
    """Change a user. What you leave out stays as it is."""
    if key:
        public_key = session.key_file(key).public_key
    given = {"name": name, "pubkey": public_key, "email": email, "description": description}
    fields = {name: value for name, value in given.items() if value is not None}
    refuse_nothing(*fields)
    text = json.dumps(fields, ensure_ascii=False)
    tid = drafts.user_of(session.manager, user)
    proof = _proof(session, tid, text, "edit", sign_with)
    old_public_key = session.manager.phonebook.get(tid).pubkey if key else ""
    is_own_login = session.role == f"user:{tid}" and bool(session.option("login"))
    session.result(session.manager.users_edit(tid=tid, json=text, **proof))
    if key and old_public_key != public_key:
        if is_own_login:
            session.log_in_again(key)
        hand_over_secrets(session, tid, sign_with or session.keyring().name_of(old_public_key) or "", key)


@command("user notify", "alice", "alice --service mail --address alice@example.org", "alice --stop")
def notify_user(
    session: Session,
    user: User,
    *,
    service: Annotated[str, Option(metavar="NAME", help="A service of the server, as mail.")] = "",
    address: Annotated[str, Option(metavar="ADDRESS", help="The address there; by default the user's email.")] = "",
    about: Annotated[
        list[str] | None, Option(metavar="WORD", help="waits, fails or ends; can be repeated. By default all.")
    ] = None,
    stop: Annotated[bool, Option("--stop", help="Send no messages any more.")] = False,
) -> None:
    """Choose where a user is told what waits, runs, fails or ends. Without options, show it.

    A new address first gets a link to confirm it, unless the operator enters it.
    """
    if (service and stop) or (not service and (address or about)):
        raise InputError("give --service, or --stop alone")
    tid = drafts.user_of(session.manager, user)
    if service or stop:
        found = session.manager.users_set_notifications(tid=tid, service=service, address=address, about=about or [])
    else:
        found = session.manager.users_get_notifications(tid=tid)
    where = f"{user} is told what {', '.join(found.about)}: by {found.service}, at {found.address}."
    others = f"{user} gets no messages. Services of this server: {', '.join(found.services) or 'none'}."
    session.say(found, where if found.service in found.services else others)
    if found.service in found.services and found.unconfirmed:
        sent = f"was sent there on {date(found.asked)}" if found.asked else "is on its way"
        session.note(f"Messages begin once the address is confirmed. A link for that {sent}.")


@command("user confirm", "7 3f9c0a51d2e84b7c96a1f0e5b8d47c23 --connect tcp://127.0.0.1:8901")
def confirm_address(
    session: Session,
    tid: Annotated[int, Argument(metavar="TID", min=1, help="The user's id, as in the message.")],
    token: Annotated[str, Argument(metavar="TOKEN", help="The token in the message.")],
) -> None:
    """Confirm that an address wants a user's messages, as the link in the first message does. It needs no login."""
    found = session.manager.users_confirm_notifications(tid=tid, token=token)
    session.say(found, f"User {tid} now gets messages by {found.service}, at {found.address}.")


@command("user remove", "bob")
def remove_user(session: Session, user: User, *, sign_with: SignWith = "") -> None:
    """Remove a user who has no farm and no unfinished reservation.

    Her ended reservations stay, with all that she wrote into them.
    """
    tid = drafts.user_of(session.manager, user)
    removed = session.manager.users_remove(tid=tid, **_proof(session, tid, "", "remove", sign_with))
    session.say(removed, f"User {removed.id} ({removed.name}) is removed; nobody else gets this id.")
    session.note("Her ended reservations stay as the record of payments, with their texts and unsealed variables.")
    session.note("Backups of the store keep her entry, and nodes that she used keep her name and public key.")


class SignedChange(TypedDict, total=False):
    """The counter and signature that authorize a change or removal of a user, for `users_edit` and `users_remove`."""

    counter: int
    signature: str


def _proof(session: Session, tid: int, text: str, purpose: Literal["edit", "remove"], key: str) -> SignedChange:
    """Return the counter and signature of a change that the user signs; empty without a key."""
    if not key:
        return {}
    counter = session.manager.users_counter(tid=tid).counter + 1
    signature = signing.sign_user(session.key(key), text, tid=tid, counter=counter, purpose=purpose)
    return {"counter": counter, "signature": signature}
