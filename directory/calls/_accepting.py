"""The calls that set a farm's accept rule, and show it with the other terms."""

from collections.abc import Iterable
from itertools import chain

from msgspec.structs import asdict

from ...actors import Role, accept_waiting, check_numbers
from ...bcdb import Transaction
from ...errors import Conflict, InputError, NotFound
from ...rules import AcceptRule, with_fields
from ...schema import NOT_SET
from .._checks import MAX_LIST_LENGTH, refuse, value_problems
from .._terms import TERMS, bank_account_of, change_terms, tariff_of
from ._base import EntryCall

_RULE = """\
farm_id = (I)      # the farm
customers = (LI)   # the threebot ids of the trusted customers, whose reservations start on credit
everybody = (B)    # whether anybody's reservations start if they cost nothing, within these limits; 0 is no limit
millicores = (I)   # the thousandths of cores that one customer can have in all such reservations together
memory = (I)       # the MiB of memory, likewise
disk = (I)         # the GiB of disk, likewise
seconds = (I)      # how far in the future such a reservation can expire
prepaid = (B)      # whether a customer's balance starts what it covers"""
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
maximum_duration = (I)   # the seconds from now to the latest expiry that the server allows
iban = (S)         # of the account; can be empty
holder = (S)       # of the account, as the bank has the name"""


class FarmsAccept(EntryCall):
    """Set whose reservations start at a farm without its farmer's confirmation. Omitted arguments stay unchanged.

    Reservations of trusted customers start on credit, whatever they cost. Those of others start only if they cost
    nothing, are within the limits, and fit the node's free capacity. The rule also applies to waiting reservations.
    With ``prepaid``, whatever a balance covers is drawn from it first.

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
    prepaid = (B)      # whether a customer's balance starts what it covers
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
        prepaid: bool | None = None,
    ) -> object:
        farmer = self._directory.get_farm(farm_id).threebot_id
        self._check_owner(farmer, "farm_id")
        given = {"millicores": millicores, "memory": memory, "disk": disk, "seconds": seconds}
        fields = {name: limit for name, limit in given.items() if limit is not None}
        check_numbers(**fields)
        if everybody is not None:
            fields["everybody"] = everybody
        if prepaid is not None:
            fields["prepaid"] = prepaid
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
        iban, holder = bank_account_of(farm, terms)
        return self._output.new(
            farm_id=farm_id,
            **rule,
            **price,
            account=account,
            contact=terms.contact,
            grace=terms.grace,
            iban=iban,
            holder=holder,
            private=terms.rule.is_private(farm.threebot_id, tariff),
            maximum_duration=min(self._context.settings.maximum_duration, NOT_SET - 1),
        )


def _rule_fields(rule: AcceptRule, customers: Iterable[int]) -> dict[str, object]:
    """Return a rule as fields of a reply, with the customers that the caller may see."""
    return {**asdict(rule), "customers": list(customers)}
