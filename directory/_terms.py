"""What is stored beside the entry of a farm: accept rule, contact, grace, a price in another currency, former nodes."""

import hashlib
from decimal import Decimal

import msgspec

from ..bcdb import Filter, Reader, Transaction
from ..models.documents import FarmEntry
from ..rules import DEFAULT_GRACE, OPEN, AcceptRule, Availability, Tariff, with_fields
from ..rules.money._bank import group_in_fours
from ._entries import SideCollection

NO_RULE = AcceptRule()
_FORMER_NODES = "farm_former_nodes"


class OtherCurrencyPrice(msgspec.Struct, frozen=True):
    """A farm's resource prices in a currency that the farm model lacks; the farm's own entry then has no prices."""

    currency: str
    digits: int  # after the decimal point, in amounts of the currency
    cru: float
    mru: float
    hru: float
    sru: float


class FarmTerms(msgspec.Struct, frozen=True, omit_defaults=True):
    """A farm's settings that its model lacks, such as whom it accepts automatically, its contact and grace period."""

    rule: AcceptRule = NO_RULE
    price: OtherCurrencyPrice | None = None
    contact: str = ""  # how customers reach the farmer, in her words
    grace: int = DEFAULT_GRACE  # the seconds for which it keeps the data of expired reservations
    iban: str = ""  # for QR codes, without spaces
    holder: str = ""  # of that account

    @property
    def bank_account(self) -> str:
        """The IBAN and its holder, as the first account of the farm's entry has them."""
        return f"{group_in_fours(self.iban)} ({self.holder})"


NO_TERMS = FarmTerms()
TERMS = SideCollection("farm_terms", NO_TERMS)
"""The terms of each farm that has some."""


def change_terms(transaction: Transaction, farm_id: int, **fields: object) -> FarmTerms:
    """Change some fields of the terms of a farm, and return them."""
    before = TERMS.get(transaction, farm_id)
    after = with_fields(before, **fields)
    if after == NO_TERMS:
        transaction.delete_document(TERMS.collection, farm_id)
    elif after != before:
        TERMS.put(transaction, farm_id, after)
    return after


def tariff_of(farm: FarmEntry, terms: FarmTerms) -> Tariff | None:
    """Return the tariff of a farm: its first prices, to be paid to its first account. None if it has no prices."""
    price = farm.resource_prices[0] if farm.resource_prices else terms.price
    if price is None:
        return None
    cru, mru, hru, sru = (Decimal(str(each)) for each in (price.cru, price.mru, price.hru, price.sru))
    account = next(iter(farm.wallet_addresses), "")
    tariff = Tariff(farm.id, farm.threebot_id, str(price.currency), account, cru, mru, hru, sru)
    return tariff._replace(digits=price.digits) if isinstance(price, OtherCurrencyPrice) else tariff


def bank_account_of(farm: FarmEntry, terms: FarmTerms) -> tuple[str, str]:
    """Return the IBAN of a farm and its holder. They are empty once the farm is paid at another account."""
    if terms.bank_account in farm.wallet_addresses[:1]:
        return terms.iban, terms.holder
    return "", ""


def with_name_price(tariff: Tariff, offer: Availability | None) -> Tariff:
    """Return the tariff of one node of a farm."""
    return tariff._replace(name=Decimal(offer.name_price)) if offer and offer.name_price else tariff


def note_former_node(transaction: Transaction, farm_id: int, node_id: str) -> None:
    """Store that a node has left a farm. Doing so again changes nothing."""
    transaction.put_document(_FORMER_NODES, _key(farm_id, node_id), node_id.encode(), indexed={"farm_id": farm_id})
    transaction.put_document(_FORMER_NODES, _key("last", node_id), str(farm_id).encode())


def last_farm(reader: Reader, node_id: str) -> int | None:
    """Return the farm that a node has left last, if there are open reservations on the node."""
    farm_id = reader.document(_FORMER_NODES, _key("last", node_id))
    return int(farm_id) if farm_id and any(reader.find_ids(Filter(node_id=node_id, states=OPEN))) else None


def former_nodes(reader: Reader, farm_id: int) -> list[str]:
    """Return the ids of the nodes that have left a farm, sorted."""
    found = reader.get_documents(_FORMER_NODES, list(reader.lookup(_FORMER_NODES, "farm_id", farm_id)))
    return sorted(node_id.decode() for node_id in found.values())


def _key(prefix: object, node_id: str) -> str:
    """Return the key of a document about a former node. The id itself can be as long as a whole key."""
    return f"{prefix} {hashlib.sha256(node_id.encode(errors='replace')).hexdigest()}"
