"""The calls about farms: their entries and their prices."""

from collections.abc import Mapping
from concurrent.futures import Future
from itertools import chain
from typing import Any, cast

from ...bcdb import Transaction
from ...common.words import DAY
from ...engine import PageBudget, check_numbers
from ...engine.runtime._admission import is_outsider
from ...errors import Conflict, InputError, Problem
from ...models.documents import FarmEntry, Location, Price
from ...rules import MAX_GRACE, with_fields
from ...rules.money._bank import MAX_HOLDER_LENGTH, read_iban
from ...schema import schema_of, to_dict
from .._checks import is_located, name_problems, refuse, text_problems, value_problems
from .._currencies import MODEL_CURRENCIES, digits_of
from .._entries import check_farm_name, without_unset_values
from .._terms import NO_RULE, TERMS, OtherCurrencyPrice, bank_account_of, change_terms
from ._base import EntryCall, first_few


class FarmsRegister(EntryCall):
    """Add a farm, or update the farmer's farm of that name.

    Errors: ``input`` with all invalid fields at once; ``not_found`` if the phonebook does not know the farmer;
    ``conflict`` if another farmer's farm has the name, and beyond ``maximum_farms``; ``permission`` for nodes, and for
    users who are not the farmer.

    ```in
    farm = (O) !tfgrid.directory.farm.1   # the farm, with its name and threebot_id, the farmer
    ```

    ```out
    farm_id = (I)   # the id of the farm
    ```
    """

    _unknown = "ignore"

    def farms_register(self, *, farm: FarmEntry) -> Future[object]:
        self._check_owner(farm.threebot_id, "farm.threebot_id", guests=True)
        change = self._directory.farm_change(farm, limits=self._limits)
        return self._write(change, lambda stored: self._output.type(farm_id=stored.id))


class FarmsGet(EntryCall):
    """Return a farm by its id or by its name.

    At a grid without newcomers, a node that is not approved gets only the id.

    Errors: ``input`` if neither or both are given; ``not_found`` if there is no such farm.

    ```in
    farm_id = (I)   # the farm
    name = (S)      # or its name, ignoring case
    ```

    ```out
    !tfgrid.directory.farm.1
    ```
    """

    def farms_get(self, *, farm_id: int | None = None, name: str = "") -> FarmEntry:
        if (farm_id is None) == (name == ""):
            raise InputError("give either farm_id or name", path="farm_id")
        farm = self._directory.find_farm(name) if farm_id is None else self._directory.get_farm(farm_id)
        if is_outsider(self._context, self._caller):
            return self._directory.farms.new(id=farm.id)
        return farm


class FarmsList(EntryCall):
    """Return the farms in a city or a country, sorted by id.

    For the next page, set ``cursor`` to the last id + 1, until a page is empty.

    Errors: ``input`` for a negative number.

    ```in
    city = (S)      # only in this city, ignoring case
    country = (S)   # only in this country, ignoring case
    cursor = (I)    # only with this id or a higher one
    limit = (I)     # the maximum number; 0 for all
    ```

    ```out
    farms = (LO) !tfgrid.directory.farm.1
    ```
    """

    def farms_list(self, *, city: str = "", country: str = "", cursor: int = 0, limit: int = 0) -> object:
        check_numbers(cursor=cursor, limit=limit)
        page = PageBudget.of(self._request, limit)
        farms = self._directory.farms.list(
            page, after=max(cursor - 1, 0), fits=lambda farm: is_located(farm.location, city, country)
        )
        return self._output.type(farms=farms)


def _check_grace(seconds: int | None) -> list[Problem]:
    if seconds is None or 0 <= seconds <= MAX_GRACE:
        return []
    return [Problem(f"must be from 0 to {MAX_GRACE // DAY} days", "grace")]


def _set_bank_account(transaction: Transaction, farm: FarmEntry, iban: str, holder: str) -> FarmEntry:
    """Store a new IBAN, a new holder or both, and return the farm with that as its first account."""
    old_iban, old_holder = bank_account_of(farm, TERMS.get(transaction, farm.id))
    terms = change_terms(transaction, farm.id, iban=iban or old_iban, holder=holder or old_holder)
    if not (terms.iban and terms.holder):
        raise InputError("is missing; banks need both the IBAN and its holder", path="holder" if iban else "iban")
    return with_fields(farm, wallet_addresses=[terms.bank_account, *farm.wallet_addresses[1:]])


class FarmsEdit(EntryCall):
    """Change the name, the farmer, the location, the prices, the accounts, the contact or the grace of a farm.

    Existing reservations keep their farmers, prices and grace. A new farmer begins without an account, a contact and a
    rule of `farms_accept`.

    The entry of a farm can name only EUR, USD, TFT, AED and GBP. In any other ``currency``, a farm has one price, which
    `farms_terms` returns, and its entry has none.

    Errors: ``input`` with all invalid fields at once; ``not_found`` if there is no such farm or farmer;
    ``conflict`` if another farm has the name or a look-alike; ``permission`` for everyone except the operator and the
    farmer, and for a farmer who gives the farm away.

    ```in
    farm_id = (I)             # the farm
    name = (S)                # its new name
    farmer_tid = (I)          # its new farmer, which only the operator can set
    # all its prices, for 30 days; the first one applies; with an empty list, the price is agreed elsewhere
    resource_prices = (LO) !tfgrid.directory.node.resource.price.1
    wallet_addresses = (LS)   # all its accounts, in the farmer's words; customers pay to the first one
    currency = (S)            # the ISO 4217 code for the only one of resource_prices, as CHF, instead of its own
    contact = (S)             # how customers reach the farmer, as plain text, which `farms_terms` returns; "" for none
    location = (O) !tfgrid.directory.location.1   # where it is
    grace = (I)               # the seconds for which it keeps the data of an expired reservation; at most 90 days
    iban = (S)                # becomes its first account, and gives transfers in EUR a QR code; it needs a holder
    holder = (S)              # of that account, as the bank has the name; at most 70 characters
    ```

    ```out
    !tfgrid.directory.farm.1
    ```
    """

    def _prepare(self, message: Mapping[str, Any]) -> Mapping[str, Any]:
        """Move a currency that the model does not have from the price to the argument ``currency``."""
        if message.get("contact") == "":  # an empty string would count as left out
            message = {**message, "contact": " "}
        match message:
            case {"resource_prices": [{"currency": str(code), **amounts}]} if not message.get("currency"):
                if code.upper() not in MODEL_CURRENCIES and code.isalpha():
                    digits_of(code.upper(), "resource_prices[0].currency")
                    return {**message, "resource_prices": [amounts], "currency": code}
        return message

    def farms_edit(
        self,
        *,
        farm_id: int,
        name: str = "",
        farmer_tid: int | None = None,
        resource_prices: list[Price] | None = None,
        wallet_addresses: list[str] | None = None,
        currency: str = "",
        contact: str | None = None,
        location: Location | None = None,
        grace: int | None = None,
        iban: str = "",
        holder: str = "",
    ) -> Future[object]:
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id")
        if farmer_tid is not None:
            self._check_owner(farmer_tid, "farmer_tid")
            self._context.phonebook.get(farmer_tid)
        given = {"resource_prices": without_unset_values(resource_prices), "wallet_addresses": wallet_addresses}
        changed: dict[str, object] = {field: value for field, value in given.items() if value is not None}
        changed |= {} if location is None else {"location": location}
        contact = contact and " ".join(contact.split())
        problems = (value_problems(field, value, field) for field, value in (changed | {"contact": contact}).items())
        refuse(chain(name_problems(name) if name else (), *problems, _check_grace(grace)))
        iban = iban and read_iban(iban)
        holder = " ".join(holder.split())
        refuse(text_problems(holder, "holder", MAX_HOLDER_LENGTH))
        other = None
        strict = not self._is_operator
        if currency:
            changed["resource_prices"], other = self._in_currency(resource_prices or [], currency.strip().upper())

        def change(transaction: Transaction) -> FarmEntry:
            farm = self._directory.farms.existing(transaction, farm_id)
            if farmer_tid not in (None, farm.threebot_id):
                change_terms(transaction, farm_id, rule=NO_RULE, contact="", iban="", holder="")
                farm = with_fields(farm, wallet_addresses=[])
            if contact is not None:
                change_terms(transaction, farm_id, contact=contact)
            if grace is not None:
                change_terms(transaction, farm_id, grace=grace)
            if resource_prices is not None:
                change_terms(transaction, farm_id, price=other)
            edited = with_fields(farm, name=name or farm.name, threebot_id=farmer_tid or farm.threebot_id, **changed)
            if iban or holder:
                edited = _set_bank_account(transaction, edited, iban, holder)
            if name:
                check_farm_name(transaction, self._directory.farms, edited, "name", strict=strict)
            return self._directory.farms.put(transaction, farm_id, edited)

        return self._write(change)

    def _in_currency(self, prices: list[Price], currency: str) -> tuple[list[Price], OtherCurrencyPrice | None]:
        """Return one price in a currency: for the entry if its model has that currency, else to keep beside it."""
        digits = digits_of(currency, "currency")
        if len(prices) != 1:
            raise InputError(f"needs exactly one price in resource_prices, not {len(prices)}", path="currency")
        (price,) = prices
        if currency in MODEL_CURRENCIES:
            return [cast("Price", schema_of(price).convert({**to_dict(price), "currency": currency}))], None
        return [], OtherCurrencyPrice(currency, digits, price.cru, price.mru, price.hru, price.sru)


class FarmsRemove(EntryCall):
    """Remove a farm that has no nodes. Its id is never reused.

    Errors: ``not_found`` if there is no such farm; ``conflict`` if it has nodes; ``permission`` for everyone except the
    operator and the farmer.

    ```in
    farm_id = (I)   # the farm
    ```

    ```out
    !tfgrid.directory.farm.1   # the farm as it was
    ```
    """

    def farms_remove(self, *, farm_id: int) -> Future[object]:
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id")

        def change(transaction: Transaction) -> FarmEntry:
            farm = self._directory.farms.existing(transaction, farm_id)
            if few := first_few(transaction.lookup("node", "farm_id", farm_id)):
                advice = "move or remove them first: workloadmanager node edit NODE --farm FARM"
                raise Conflict(f"farm {farm_id} has nodes: {few}; {advice}", path="farm_id")
            for collection in ("farm", TERMS.collection):
                transaction.delete_document(collection, farm_id)
            return farm

        return self._write(change)
