"""The calls about farms: their entries, their prices, and their accept rules."""

from collections.abc import Iterable, Mapping
from concurrent.futures import Future
from itertools import chain
from typing import Any, cast

from msgspec.structs import asdict

from ...actors import Page, Role, accept_waiting, check_numbers, is_outsider
from ...bcdb import Transaction
from ...errors import Conflict, InputError, NotFound, Problem
from ...models.documents import FarmEntry, Location, Price
from ...rules import MAX_GRACE, AcceptRule, with_fields
from ...schema import NOT_SET, schema_of, to_dict
from ...words import DAY
from .._checks import MAX_LIST_LENGTH, name_problems, refuse, value_problems
from .._currencies import MODEL_CURRENCIES, digits_of
from .._entries import check_farm_name, without_unset_values
from .._finding import is_located
from .._terms import NO_RULE, TERMS, OtherPrice, change_terms, tariff_of
from ._base import EntryCall, first_few

_RULE = """\
farm_id = (I)      # the farm
customers = (LI)   # the threebot ids of the trusted customers, whose reservations start on credit
everybody = (B)    # whether anybody's reservations start if they cost nothing, within these limits; 0 is no limit
millicores = (I)   # the thousandths of cores that one customer can have in all such reservations together
memory = (I)       # the MiB of memory, likewise
disk = (I)         # the GiB of disk, likewise
seconds = (I)      # how far in the future such a reservation can expire"""
_PRICE = """\
currency = (S)     # of the prices, as CHF; empty for a farm without prices
digits = (I)       # after the decimal point, in amounts of this currency
cru = (F)          # the price of a core for 30 days
mru = (F)          # of a GiB of memory
hru = (F)          # of a GiB of hard disk
sru = (F)          # of a GiB of solid-state disk
account = (S)      # where to pay, in the farmer's words; can be empty
contact = (S)      # how customers reach the farmer, in her words; can be empty
grace = (I)        # the seconds for which the farm keeps the data of an expired reservation
private = (B)      # whether it charges nothing, and accepts only listed customers, among them its farmer
maximum_duration = (I)   # the seconds from now to the latest expiry that the server allows"""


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
        page = Page(limit, self._request.page_bytes)
        farms = self._directory.farms.list(
            page, after=max(cursor - 1, 0), fits=lambda farm: is_located(farm.location, city, country)
        )
        return self._output.type(farms=farms)


def _check_grace(seconds: int | None) -> list[Problem]:
    if seconds is None or 0 <= seconds <= MAX_GRACE:
        return []
    return [Problem(f"must be from 0 to {MAX_GRACE // DAY} days", "grace")]


class FarmsEdit(EntryCall):
    """Change the name, the farmer, the location, the prices, the accounts, the contact or the grace of a farm.

    Existing reservations keep their farmers, prices and grace. A new farmer begins without a contact, and without a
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
        other = None
        strict = not self._is_operator
        if currency:
            changed["resource_prices"], other = self._in_currency(resource_prices or [], currency.strip().upper())

        def change(transaction: Transaction) -> FarmEntry:
            farm = self._directory.farms.existing(transaction, farm_id)
            if farmer_tid not in (None, farm.threebot_id):
                change_terms(transaction, farm_id, rule=NO_RULE, contact="")
            if contact is not None:
                change_terms(transaction, farm_id, contact=contact)
            if grace is not None:
                change_terms(transaction, farm_id, grace=grace)
            if resource_prices is not None:
                change_terms(transaction, farm_id, price=other)
            edited = with_fields(farm, name=name or farm.name, threebot_id=farmer_tid or farm.threebot_id, **changed)
            if name:
                check_farm_name(transaction, self._directory.farms, edited, "name", strict=strict)
            return self._directory.farms.put(transaction, farm_id, edited)

        return self._write(change)

    def _in_currency(self, prices: list[Price], currency: str) -> tuple[list[Price], OtherPrice | None]:
        """Return one price in a currency: for the entry if its model has that currency, else as an `OtherPrice`."""
        digits = digits_of(currency, "currency")
        if len(prices) != 1:
            raise InputError(f"needs exactly one price in resource_prices, not {len(prices)}", path="currency")
        (price,) = prices
        if currency in MODEL_CURRENCIES:
            return [cast("Price", schema_of(price).convert({**to_dict(price), "currency": currency}))], None
        return [], OtherPrice(currency, digits, price.cru, price.mru, price.hru, price.sru)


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


class FarmsAccept(EntryCall):
    """Set whose reservations start at a farm without its farmer's confirmation. Omitted arguments stay unchanged.

    Reservations of trusted customers start on credit, whatever they cost. Those of others start only if they cost
    nothing, are within the limits, and fit the node's free capacity. The rule also applies to waiting reservations.

    Errors: ``input`` for a number below 0, a customer in both lists, or more than 1024 customers; ``not_found`` if
    there is no such farm or customer; ``permission`` for everyone except the operator and the farmer.

    ```in
    farm_id = (I)      # the farm
    add = (LI)         # the threebot ids of customers to trust
    remove = (LI)      # those of customers to trust no longer; what has started goes on
    everybody = (B)    # whether anybody's reservations start if they cost nothing
    millicores = (I)   # the thousandths of cores that one customer can have in all such reservations; 0 for no limit
    memory = (I)       # the MiB of memory, likewise
    disk = (I)         # the GiB of disk, likewise
    seconds = (I)      # how far in the future such a reservation can expire; 0 for no limit
    ```
    """

    _blocks = {"out": f"{_RULE}\nstarted = (LI)     # the waiting reservations that it has accepted now"}  # noqa: RUF012 - as the base has it

    def farms_accept(
        self,
        *,
        farm_id: int,
        add: list[int] | None = None,
        remove: list[int] | None = None,
        everybody: bool | None = None,
        millicores: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
        seconds: int | None = None,
    ) -> object:
        farmer = self._directory.get_farm(farm_id).threebot_id
        self._check_owner(farmer, "farm_id")
        given = {"millicores": millicores, "memory": memory, "disk": disk, "seconds": seconds}
        fields = {name: limit for name, limit in given.items() if limit is not None}
        check_numbers(**fields)
        if everybody is not None:
            fields["everybody"] = everybody
        add = add or []
        remove = remove or []
        self._check_customers(add, remove)

        def change(transaction: Transaction) -> AcceptRule:
            if self._directory.farms.existing(transaction, farm_id).threebot_id != farmer:
                raise Conflict(f"farm {farm_id} has just got another farmer", path="farm_id")
            before = TERMS.get(transaction, farm_id).rule
            customers = tuple(sorted({*before.customers, *add}.difference(remove)))
            if len(customers) > MAX_LIST_LENGTH:
                raise InputError(f"a farm trusts at most {MAX_LIST_LENGTH} customers, not {len(customers)}", path="add")
            return change_terms(transaction, farm_id, rule=with_fields(before, customers=customers, **fields)).rule

        rule = self._context.store.write(change)
        started = accept_waiting(self._context, [node.node_id for node in self._directory.list_nodes(farm_id)])
        return self._output.new(farm_id=farm_id, **_rule_fields(rule, rule.customers), started=started)

    def _check_customers(self, add: list[int], remove: list[int]) -> None:
        """Refuse to trust users who do not exist. Removed users can still be taken off the list."""
        refuse(chain(value_problems("add", add, "add"), value_problems("remove", remove, "remove")))
        for position, tid in enumerate(add):
            if tid in remove:
                raise InputError(f"{tid} is in remove, too; give it in one of them", path=f"add[{position}]")
            try:
                self._context.phonebook.get(tid)
            except NotFound as error:
                error.path = f"add[{position}]"
                raise


class FarmsTerms(EntryCall):
    """Return the prices of a farm, where to pay, its contact, and whose reservations start without a confirmation.

    Only the farmer and the operator see all trusted customers; a user sees whether she is one of them.

    Errors: ``not_found`` if there is no such farm.

    ```in
    farm_id = (I)   # the farm
    ```
    """

    _blocks = {"out": f"{_RULE}\n{_PRICE}"}  # noqa: RUF012 - as the base has it

    def farms_terms(self, *, farm_id: int) -> object:
        with self._context.store.read() as reader:
            farm = self._directory.farms.existing(reader, farm_id)
            terms = TERMS.get(reader, farm_id)
        own = self._caller.tid if self._caller.role is Role.user else None
        sees_all = self._is_operator or own == farm.threebot_id
        rule = _rule_fields(terms.rule, (tid for tid in terms.rule.customers if sees_all or tid == own))
        price: dict[str, object] = {"digits": 0}
        if tariff := tariff_of(farm, terms):
            price = {name: float(getattr(tariff, name)) for name in ("cru", "mru", "hru", "sru")}
            price |= {"currency": tariff.currency, "digits": tariff.digits}
        account = next(iter(farm.wallet_addresses), "")
        return self._output.new(
            farm_id=farm_id,
            **rule,
            **price,
            account=account,
            contact=terms.contact,
            grace=terms.grace,
            private=terms.rule.is_private(farm.threebot_id, tariff),
            maximum_duration=min(self._context.settings.maximum_duration, NOT_SET - 1),
        )


def _rule_fields(rule: AcceptRule, customers: Iterable[int]) -> dict[str, object]:
    """Return a rule as fields of a reply, with the customers that the caller may see."""
    return {**asdict(rule), "customers": list(customers)}
