"""``workloadmanager farm``: the farms in the directory, and what they ask for."""

import re
from collections.abc import Iterator
from shlex import quote
from typing import Annotated, Any, TypeAlias

from typer import Argument, Option

from ..errors import InputError, printable
from ._command import command
from ._entries import KEPT, refuse_nothing
from ._lazy import drafts
from ._session import Session
from ._text import COLUMNS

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
