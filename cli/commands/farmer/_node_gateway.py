"""The options of ``node run`` and ``node doctor`` that make a node a gateway (``docs/reference/gateways.md``)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Address
from shlex import quote
from typing import TYPE_CHECKING, Annotated

from typer import Option

from ....common.amounts import address_in, money_in
from ....errors import InputError, NotFound, Unavailable, printable
from ..._lazy import client, drafts, rules

if TYPE_CHECKING:
    from ....models.manager import Manager
    from ....node import GatewayOptions

_DOMAIN = "Be a gateway, which publishes containers below this domain. *.DOMAIN has to lead to this machine."
_LISTEN = "The IPv4 address at which the gateway listens; by default all addresses."
_ACME = "The ACME directory of the gateway's certificate authority; by default Let's Encrypt."
_PRICE = "What the gateway asks for one name and 30 days, in the currency of the farm; by default 0."

Domain = Annotated[str, Option("--gateway-domain", metavar="DOMAIN", help=_DOMAIN)]
Listen = Annotated[str, Option("--gateway-listen", metavar="ADDRESS", help=_LISTEN)]
Acme = Annotated[str, Option("--acme", metavar="URL", help=_ACME)]
NamePrice = Annotated[str, Option("--name-price", metavar="AMOUNT", help=_PRICE)]

_URL = re.compile(r"(?i:https)://([A-Za-z0-9.-]+|\[[0-9A-Fa-f:]+\])(:[0-9]{1,5})?(/[A-Za-z0-9._~%/=&?+-]*)?")
_MAX_DOMAIN = 200  # characters; it leaves room for a label
_MAX_PRICE = 10**12
_ALL_DIGITS = 9  # an installed service has to start with any price that an earlier version took, also with 1.250
_USUAL_DIGITS = 2


def gateway_options(domain: str, listen: str, acme: str = "", name_price: str = "") -> GatewayOptions | None:
    """Return what somebody typed as checked options; None for a node that is no gateway."""
    from ....node import GatewayOptions

    if not domain.strip():
        for option, text in (("--gateway-listen", listen), ("--acme", acme), ("--name-price", name_price)):
            if text:
                raise InputError("is for a gateway; add --gateway-domain DOMAIN", path=option)
        return None
    more = {"acme": _url(acme)} if acme else {}
    return GatewayOptions(_domain(domain), _address(listen), name_price=_price(name_price), **more)


def check_name_price(text: str) -> None:
    """Refuse an ambiguous price that somebody has just typed."""
    money_in(text or "0", _USUAL_DIGITS, path="--name-price")


def gateway_warnings(manager: Manager, farm: str, name_price: str) -> Iterator[str]:
    """Yield warnings for a gateway that has published its offer: a price without effect."""
    with suppress(Unavailable, NotFound):  # the server is unreachable
        farm_id = drafts.farm_of(manager, farm)
        amount, typed = money_in(name_price or "0", _ALL_DIGITS)
        currency = manager.farms_terms(farm_id=farm_id).currency if amount else typed
        if amount and not currency:
            command = f"workloadmanager farm edit {quote(farm)} --price EUR:cru=3,mru=2"
            yield f"--name-price has no effect, as the farm has no prices. Set them, as with: {command}"
        elif typed not in ("", currency):
            yield f"the farm's currency is {currency}, so a name costs {amount:f} {currency}, and not {typed}."


def _domain(text: str) -> str:
    try:
        domain = client.web_name(re.sub(r"^\s*\*\.", "", text))
    except InputError:
        domain = ""
    if not rules.is_host_name(domain) or len(domain) > _MAX_DOMAIN:
        raise InputError(f'"{printable(text)}" is not a domain; example: gw.example.org', path="--gateway-domain")
    return domain


def _address(text: str) -> str:
    wanted = "an IPv4 address without a port; example: 192.0.2.7"
    address = address_in(text, IPv4Address, wanted, path="--gateway-listen") if text else None
    return "" if address is None or address.is_unspecified else str(address)


def _url(text: str) -> str:
    if not _URL.fullmatch(url := text.strip()):
        example = "https://ca.example.org/acme/directory"
        raise InputError(f'"{printable(text)}" is not an https URL; example: {example}', path="--acme")
    return f"https{url[len('https') :]}"


def _price(text: str) -> str:
    amount, _ = money_in(text or "0", _ALL_DIGITS, path="--name-price")
    if amount >= _MAX_PRICE:
        raise InputError(f"must be less than {_MAX_PRICE}", path="--name-price")
    return f"{amount:f}" if amount else ""
