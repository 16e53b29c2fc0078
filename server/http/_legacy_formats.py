"""Converts users, farms, nodes and results from and to the JSON of the successor system."""

import json
from collections.abc import Mapping
from typing import Any

import msgspec

from ...models.documents import FarmEntry, NodeEntry, Reservation, UserEntry

_DEFAULT_ASSET = "TFT"


def format_user(user: UserEntry) -> dict[str, Any]:
    """Return a user, whose address these clients call host."""
    shown: dict[str, Any] = msgspec.to_builtins(user)
    shown["host"] = shown.pop("ipaddr")
    return shown


def read_user(sent: Mapping[str, Any]) -> str:
    """Return a phonebook entry as JSON text."""
    fields = {"name": "name", "email": "email", "pubkey": "pubkey", "ipaddr": "host", "description": "description"}
    return json.dumps({name: sent.get(theirs) or "" for name, theirs in fields.items()})


def format_farm(farm: FarmEntry) -> dict[str, Any]:
    """Return a farm, with the asset of each wallet."""
    return {**msgspec.to_builtins(farm), "wallet_addresses": [_format_wallet(text) for text in farm.wallet_addresses]}


def read_farm(farm: dict[str, Any]) -> dict[str, Any]:
    """Return a farm that was sent, with its wallets as they are stored."""
    wallets = farm.get("wallet_addresses")
    return {**farm, "wallet_addresses": [_read_wallet(each) for each in wallets]} if isinstance(wallets, list) else farm


def _format_wallet(text: str) -> dict[str, str]:
    asset, _, address = text.rpartition(":")
    return {"asset": asset or _DEFAULT_ASSET, "address": address}


def _read_wallet(wallet: object) -> object:
    """Return the address of a wallet, with the asset as a prefix unless it is the default."""
    match wallet:
        case {"asset": str(asset), "address": str(address)}:
            return address if asset in ("", _DEFAULT_ASSET) else f"{asset}:{address}"
    return wallet


def format_node(node: NodeEntry) -> dict[str, Any]:
    """Return a node. Clients treat it as public unless ``public_config`` is null."""
    shown: dict[str, Any] = msgspec.to_builtins(node)
    public = shown["public_config"]
    return {**shown, "public_config": public if any(public[name] for name in ("master", "ipv4", "ipv6")) else None}


def read_node(node: dict[str, object]) -> object:
    """Return a node that was sent, with its resources in whole units."""
    return node | {name: read_resources(node[name]) for name in ("total_resources", "used_resources") if name in node}


def read_resources(resources: object) -> object:
    """Return resources in whole units. Nodes report memory with a fraction."""
    if not isinstance(resources, dict):
        return resources
    return {name: int(amount) if isinstance(amount, float) else amount for name, amount in resources.items()}


def format_registration(made: Reservation) -> dict[str, Any]:
    """Return the id of a new reservation. There are no payment details, as farmers sign that they were paid."""
    return {"reservation_id": made.id, "escrow_information": {"address": "", "asset": "", "details": None}}


def format_result_data(text: str) -> object:
    """Return the data of a result as raw JSON, byte for byte, since nodes signed it. Other data stays a string."""
    try:
        msgspec.json.decode(text)
    except ValueError, RecursionError:
        return text
    return msgspec.Raw(text.encode())
