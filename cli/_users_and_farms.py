"""``workloadmanager user`` and ``farm``: the users in the phonebook, and the farms that they own."""

import json
import re
from collections.abc import Iterator
from shlex import quote
from typing import Annotated, Any, Literal, TypeAlias

from typer import Argument, Option

from ..errors import Conflict, InputError, PermissionDenied, printable
from ._command import NoPassphrase, command
from ._entries import KEPT, refuse_nothing
from ._lazy import drafts, signing
from ._session import Session
from ._text import COLUMNS, Record

User = Annotated[str, Argument(metavar="TID|NAME", help="The user's id or name.")]
SIGNER = "The user's current key, which signs the change; the operator needs none."
SignWith = Annotated[str, Option(metavar="KEY", help=SIGNER)]

PRICE = "What 30 days cost, as EUR:cru=3,mru=2,hru=0.05,sru=0.1 (a core, a GiB of memory, of hard disk, of SSD). \
Orders cost the first one."
WALLET = "Where to pay, as customers should read it; they see the first one."
Prices: TypeAlias = Annotated[list[str] | None, Option(metavar="PRICE", help=PRICE)]
Wallets: TypeAlias = Annotated[list[str] | None, Option("--wallet", metavar="TEXT", help=WALLET)]

_RESOURCES = {
    "cru": ("cru", "cpu", "core", "cores"),
    "mru": ("mru", "memory", "ram"),
    "hru": ("hru", "hdd"),
    "sru": ("sru", "ssd"),
}
"""The fields of a price, with the names that people use."""
_PRICE = re.compile(r"\s*([a-z]+)\s*[:,;\s]\s*(.+)", re.IGNORECASE | re.DOTALL)
_PART = re.compile(r"([a-z]+)\s*[=:]\s*([0-9]+)(?:[.,]([0-9]+))?(?:\s*[,;]\s*|\s+|$)", re.IGNORECASE)
Farm = Annotated[str, Argument(metavar="ID|NAME", help="The farm's id or name.")]
Name = Annotated[str, Argument(metavar="NAME", help="The farm's name.")]
Farmer = Annotated[str, Option(metavar="TID|NAME", help="The user who owns the farm.")]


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
    session.next_step(f"farm add {quote(f'{name}-farm')} --farmer {quote(name)}")


def _add(session: Session, name: str, tid: int | None, key: str, public_key: str = "") -> Record:
    """Add a user as the operator. If a server refuses that, users add themselves with their key."""
    public_key = public_key or session.key_file(key).public_key
    try:
        return session.manager.phonebook.add(name=name, public_key=public_key, tid=tid)
    except PermissionDenied:
        if not key or session.server is None:
            raise
        return session.client.phonebook.add(name=name, tid=tid, key=session.key(key))


def _add_with_own_key(session: Session, name: str, tid: int | None, *, no_passphrase: bool) -> Record:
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
        if isinstance(error, Conflict):  # the user is there, and the key was probably lost
            error.next_step = f"user edit {quote(name)} --key NEW"
        raise
    finally:
        if path.exists():  # also after an error that leaves open whether the user was added
            session.note(f"The new key {name} is in {path}; keep a copy of it.")


@command("user list")
def list_users(session: Session) -> None:
    """List the users."""
    found = session.manager.phonebook.list()
    columns = COLUMNS["tfgrid.phonebook.user.1"]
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
    session.result(session.manager.users_edit(tid=tid, json=text, **proof))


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
    """Choose where a user is told what waits, fails or ends soon. Without options, show it."""
    if (service and stop) or (not service and (address or about)):
        raise InputError("give --service, or --stop alone")
    tid = drafts.user_of(session.manager, user)
    if service or stop:
        wishes = {"service": service, "address": address, "about": about or []}
        found = session.manager.users_set_notifications(tid=tid, **wishes)
    else:
        found = session.manager.users_get_notifications(tid=tid)
    where = f"{user} is told what {', '.join(found.about)}: by {found.service}, at {found.address}."
    others = f"{user} gets no messages. Services of this server: {', '.join(found.services) or 'none'}."
    session.said(found, where if found.service in found.services else others)


@command("user remove", "bob")
def remove_user(session: Session, user: User, *, sign_with: SignWith = "") -> None:
    """Remove a user who has no farm and no unfinished reservation."""
    tid = drafts.user_of(session.manager, user)
    removed = session.manager.users_remove(tid=tid, **_proof(session, tid, "", "remove", sign_with))
    session.said(removed, f"User {removed.id} ({removed.name}) is removed; nobody else gets this id.")


def _proof(session: Session, tid: int, text: str, purpose: Literal["edit", "remove"], key: str) -> dict[str, Any]:
    """Return the counter and signature of a change that the user signs; empty without a key."""
    if not key:
        return {}
    counter = session.manager.users_counter(tid=tid).counter + 1
    signature = signing.sign_user(session.key(key), text, tid=tid, counter=counter, purpose=purpose)
    return {"counter": counter, "signature": signature}


@command("farm add", "green-valley --farmer bob", 'green-valley --farmer bob --price EUR:cru=3,mru=2 --wallet "BE68 …"')
def add_farm(session: Session, name: Name, *, farmer: Farmer, price: Prices = None, wallet: Wallets = None) -> None:
    """Add a farm. Adding the same one again changes nothing but its prices and accounts."""
    lists = _lists(session, price, wallet)
    farm = session.manager.directory.add_farm(name=name, farmer_tid=drafts.user_of(session.manager, farmer))
    session.result(session.manager.farms_edit(farm_id=farm.id, **lists) if lists else farm)
    session.next_step(f"node run --farm {quote(name)}")


@command("farm list")
def list_farms(session: Session) -> None:
    """List the farms."""
    found, columns = session.manager.directory.list_farms(), COLUMNS["tfgrid.directory.farm.1"]
    following = "farm add NAME --farmer NAME"
    session.rows({"farms": found}, found, columns=columns, empty="There are no farms yet.", next_step=following)


@command("farm show", "green-valley")
def show_farm(session: Session, farm: Farm) -> None:
    """Show a farm."""
    session.result(session.manager.directory.get_farm(drafts.farm_of(session.manager, farm)))


@command("farm edit", "green-valley --name green-hill", "1 --farmer alice", "1 --price EUR:cru=3,mru=2,hru=0.05")
def edit_farm(
    session: Session,
    farm: Farm,
    *,
    name: Annotated[str, Option(metavar="NAME", help="The new name.")] = "",
    farmer: Annotated[str, Option(metavar="TID|NAME", help="The new farmer; only the operator can change it.")] = "",
    price: Prices = None,
    wallet: Wallets = None,
) -> None:
    """Rename a farm, give it to another farmer, or set its prices and accounts.

    New prices and accounts replace the old ones; an empty text ("") removes them. Existing orders keep their prices.
    """
    refuse_nothing(name, farmer, price, wallet)
    manager = session.manager
    lists, farmer_tid = _lists(session, price, wallet), drafts.user_of(manager, farmer) if farmer else None
    session.result(manager.farms_edit(farm_id=drafts.farm_of(manager, farm), name=name, farmer_tid=farmer_tid, **lists))
    if farmer:
        session.note(KEPT)


@command("farm remove", "green-hill")
def remove_farm(session: Session, farm: Farm) -> None:
    """Remove a farm that has no nodes."""
    removed = session.manager.farms_remove(farm_id=drafts.farm_of(session.manager, farm))
    session.said(removed, f"Farm {removed.id} ({removed.name}) is removed.")


def _lists(session: Session, prices: list[str] | None, wallets: list[str] | None) -> dict[str, Any]:
    """Return the arguments of `farms_edit` for the options that are given."""
    model = session.manager.registry.get("tfgrid.directory.node.resource.price.1")
    given = {
        "resource_prices": prices and [model.convert(dict(_price(text)), path="--price") for text in prices if text],
        "wallet_addresses": wallets and [text for text in wallets if text],
    }
    return {name: value for name, value in given.items() if value is not None}


def _price(text: str) -> Iterator[tuple[str, object]]:
    """Yield the fields of a price that somebody typed: ``EUR:cru=3,mru=2``, also as ``eur cpu=3 memory=2,50``."""
    whole, seen = _PRICE.fullmatch(text), set[str]()
    if whole is None:
        raise InputError(f'"{printable(text)}" is not clear; write it as EUR:cru=3,mru=2,hru=0.05', path="--price")
    yield "currency", whole[1].upper()
    position = 0
    while position < len(whole[2]):
        part = _PART.match(whole[2], position)
        name = next((name for name, names in _RESOURCES.items() if part and part[1].lower() in names), "")
        if part is None or not name or name in seen:
            rest = printable(whole[2][position:])
            raise InputError(f'"{rest}" is not clear; write it as cru=3,mru=2,hru=0.05,sru=0.1', path="--price")
        if part[2] != "0" and len(part[3] or "") == 3:
            wanted = f"{part[2]}{part[3]} or {part[2]}.{part[3]}0"
            raise InputError(f'"{part[0]}" is ambiguous: write {wanted}', path="--price")
        yield name, float(f"{part[2]}.{part[3] or 0}")
        seen.add(name)
        position = part.end()
