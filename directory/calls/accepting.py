"""The calls that set a farm's accept rule, and show it with the other terms."""

from collections.abc import Callable, Collection
from itertools import chain

from msgspec.structs import asdict

from ...bcdb import Transaction
from ...engine import Role, check_numbers
from ...engine.transactions._accepting import accept_waiting
from ...engine.transactions._farmer_decisions import announce_refusal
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
prepaid = (B)      # whether a customer's balance starts what it covers
refused = (LI)     # the threebot ids of the customers who can order, extend and enlarge nothing
credit = (S)       # the amount that one trusted customer can owe; empty for no limit"""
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

    Reservations of trusted customers start on credit, up to ``credit``. Those of others start only if they cost
    nothing, are within the limits, and fit the node's free capacity. The rule also applies to waiting reservations.
    With ``prepaid``, whatever a balance covers is drawn from it first.

    A refused customer is no longer trusted, and her waiting reservations are declined. What runs goes on until its end.

    Errors: ``input`` for a number below 0, a customer in two lists, or more than 1024 customers; ``not_found`` if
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
    refuse = (LI)      # the threebot ids of customers to refuse
    admit = (LI)       # those of customers to refuse no longer
    credit = (S)       # the amount that one trusted customer can owe, as 50 or "50.00 EUR"; none for no limit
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
        refuse: list[int] | None = None,
        admit: list[int] | None = None,
        credit: str = "",
    ) -> object:
        farmer = self._directory.get_farm(farm_id).threebot_id
        self._check_owner(farmer, "farm_id")
        given = {"millicores": millicores, "memory": memory, "disk": disk, "seconds": seconds}
        limits = {name: limit for name, limit in given.items() if limit is not None}
        check_numbers(**limits)
        fields = dict[str, object](limits)
        if credit:
            fields["credit"] = self._read_credit(farm_id, credit)
        if everybody is not None:
            fields["everybody"] = everybody
        if prepaid is not None:
            fields["prepaid"] = prepaid
        add = add or []
        remove = remove or []
        refuse = refuse or []
        admit = admit or []
        self._check_customers("add", add, remove=remove)
        self._check_customers("refuse", refuse, add=add, admit=admit)
        if farmer in refuse:
            raise InputError("names the farmer herself; to close the farm, pause its nodes", path="refuse")

        def change(transaction: Transaction) -> tuple[AcceptRule, AcceptRule]:
            if self._directory.farms.existing(transaction, farm_id).threebot_id != farmer:
                raise Conflict(f"farm {farm_id} has just got another farmer", path="farm_id")
            before = TERMS.get(transaction, farm_id).rule
            customers = tuple(sorted({*before.customers, *add}.difference(remove, refuse)))
            if len(customers) > MAX_LIST_LENGTH:
                raise InputError(f"a farm trusts at most {MAX_LIST_LENGTH} customers, not {len(customers)}", path="add")
            refused = tuple(sorted({*before.refused, *refuse}.difference(admit, add)))
            if len(refused) > MAX_LIST_LENGTH:
                raise InputError(f"a farm refuses at most {MAX_LIST_LENGTH} customers", path="refuse")
            after = with_fields(before, customers=customers, refused=refused, **fields)
            change_terms(transaction, farm_id, rule=after)
            return before, after

        before, rule = self._context.store.write(change)
        started = self._apply_rule(farm_id, rule, {*refuse, *admit} | set(before.refused).intersection(add))
        return self._output.new(farm_id=farm_id, **_rule_fields(rule), started=started)

    def _apply_rule(self, farm_id: int, rule: AcceptRule, tids: Collection[int]) -> list[int]:
        """Tell some customers whether they are refused, and return the waiting reservations that the rule accepts."""
        node_ids = [node.node_id for node in self._directory.list_nodes(farm_id)]
        who = str(self._caller.tid or self._caller)
        for tid in sorted(tids):
            announce_refusal(self._context, tid, node_ids, who, is_refused=tid in rule.refused)
        return accept_waiting(self._context, node_ids)

    def _read_credit(self, farm_id: int, text: str) -> str:
        """Return a limit of credit as it is stored."""
        from ...common.amounts import amount_in  # slow to load

        if text.strip().lower() in ("none", "no", "unlimited"):
            return ""
        with self._context.store.read() as reader:
            tariff = tariff_of(self._directory.farms.existing(reader, farm_id), TERMS.get(reader, farm_id))
        if tariff is None:
            raise InputError("cannot be counted, as the farm has no prices; set those first", path="credit")
        amount = amount_in(text, tariff.currency, tariff.digits, path="credit")
        return f"{amount:.{tariff.digits}f}"

    def _check_customers(self, name: str, tids: list[int], **opposites: list[int]) -> None:
        """Refuse to list users who do not exist. Removed users can still be taken off a list."""
        lists = {name: tids, **opposites}
        refuse(chain.from_iterable(value_problems(field, listed, field) for field, listed in lists.items()))
        for position, tid in enumerate(tids):
            path = f"{name}[{position}]"
            for opposite, listed in opposites.items():
                if tid in listed:
                    raise InputError(f"{tid} is in {opposite}, too; give it in one of them", path=path)
            try:
                self._context.phonebook.get(tid)
            except NotFound as error:
                error.path = path
                raise


class FarmsTerms(EntryCall):
    """Return the prices of a farm, where to pay, its contact, and whose reservations start without a confirmation.

    Only the farmer and the operator see all trusted and refused customers; a user sees whether she is one of them.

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
        rule = _rule_fields(terms.rule, lambda tid: sees_all or tid == own)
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


def _rule_fields(rule: AcceptRule, is_visible: Callable[[int], bool] = lambda _: True) -> dict[str, object]:
    """Return a rule as fields of a reply, with the customers that the caller may see."""
    return {
        **asdict(rule),
        "customers": list(filter(is_visible, rule.customers)),
        "refused": list(filter(is_visible, rule.refused)),
    }
