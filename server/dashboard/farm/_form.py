"""The form for a farm's name, location, prices, account, contact and grace."""

import re
from collections.abc import Mapping
from contextlib import suppress
from decimal import Decimal
from typing import TypedDict

from ....common.amounts import amount_in, currency_in, parse_grace
from ....common.words import DAY, span
from ....directory import FarmEntry
from ....directory._checks import MAX_TEXT_LENGTH
from ....directory._currencies import MODEL_CURRENCIES, digits_of
from ....errors import Conflict, InputError
from ....rules import DEFAULT_GRACE, MAX_GRACE, Resources, Tariff, prices_of
from ....schema import to_dict
from ..page._farm_access import own_farm, town_of, unit_price
from ..page._hints import sentence_of
from ..page._site import PageData, PageRequest, Redirect
from ._accept import describe_limits

_PRICES = ("cru", "mru", "sru", "hru")
_FIELDS = ("name", "town", "currency", *_PRICES, "account", "contact", "grace", "no_account", "free")
_FIELD_OF = {"name": "name", "location": "town", "wallet_addresses": "account", "contact": "contact"}
"""The form field for each argument of the calls."""
_EXAMPLE = Resources(cpu=1, memory=1024, ssd=5)
_LIKE_THOUSANDS = re.compile(r"[1-9][0-9]*\.[0-9]{3}")


class _FarmChanges(TypedDict, total=False):
    """The changes to a farm's details and prices from the dashboard's farm form, as arguments of `farms_edit`."""

    name: str
    location: Mapping[str, str]
    resource_prices: list[Mapping[str, object]]
    wallet_addresses: list[str]
    contact: str
    grace: int


class FarmForm:
    """The submitted values for a new or an existing farm, and their validation errors.

    Attributes:
        typed: the text of each field, in one line.
        errors: the validation errors by field name; that of the whole form has the key ``""``.
    """

    def __init__(self, page: PageRequest, farm: FarmEntry | None = None) -> None:
        self._page = page
        stored = _format_fields(page, farm) if farm else {"currency": "EUR", "grace": span(DEFAULT_GRACE)}
        sent: Mapping[str, str] = stored if page.form is None else page.form
        self.typed = {name: " ".join(sent.get(name, "").split()) for name in _FIELDS}
        self.errors: dict[str, str] = {}
        self.is_sent = page.form is not None and page.form.get("do") != "look"
        self._may_lack_prices = farm is not None and not stored.get("cru")
        terms = page.calls.farms_terms(farm_id=farm.id) if farm else None
        self._is_open_to_all = bool(terms and terms.everybody and not describe_limits(terms))
        self._tariff = self._read_tariff()
        self._grace = None if self.typed["grace"] in ("", stored["grace"]) else self._read_grace()

    def page_data(self) -> PageData:
        """Return what the template ``farm_fields.html`` needs."""
        tariff = self._tariff
        example = prices_of([("", _EXAMPLE)], {"": tariff}, 30 * DAY) if tariff else ()
        return {
            "typed": self.typed,
            "errors": self.errors if self.is_sent else {},
            "is_sent": self.is_sent,
            "example": "".join(f"{each.amount} {each.currency}" for each in example) or ("nothing" if tariff else ""),
            "asks_for_account": self.is_sent and self._lacks_account,
            "may_lack_prices": self._may_lack_prices,
            "is_open_to_all": self._is_open_to_all,
        }

    @property
    def has_price(self) -> bool:
        """Whether any price is above 0."""
        return bool(self._tariff and any(self._tariff.units))

    @property
    def _lacks_account(self) -> bool:
        return self.has_price and not self.typed["account"]

    def _read_tariff(self) -> Tariff | None:
        """Return the prices; None if there are none, or they are invalid."""
        if self._may_lack_prices and not any(self.typed[name] for name in _PRICES):
            return None
        currency = currency_in(self.typed["currency"])
        amounts = dict[str, Decimal]()
        digits = 2
        try:
            digits = digits_of(currency, "currency")
        except InputError as error:
            self.errors["currency"] = sentence_of(error, "this ")
        for name in _PRICES if self.typed["hru"] else _PRICES[:-1]:
            try:
                amounts[name] = _amount(self.typed[name], currency, digits)
            except InputError as error:
                self.errors[name] = sentence_of(error)
        if self.errors:
            return None
        hard_disk = amounts.get("hru", amounts["sru"])
        return Tariff(0, 0, currency, "", amounts["cru"], amounts["mru"], hard_disk, amounts["sru"], digits)

    def _read_grace(self) -> int | None:
        """Return the seconds of grace; None if they are invalid."""
        with suppress(InputError):
            if (seconds := parse_grace(self.typed["grace"])) <= MAX_GRACE:
                return seconds
        self.errors["grace"] = f"Type a time of up to {span(MAX_GRACE)}, such as 7 days, or 0."
        return None

    def overwrites(self, farm: FarmEntry) -> bool:
        """Return whether saving would replace anything that a farm has. The same form, sent twice, does not."""
        stored = _format_fields(self._page, farm)
        has_other_texts = any(stored[name] not in ("", self.typed[name]) for name in ("town", "account", "contact"))
        if has_other_texts or "cru" not in stored:
            return has_other_texts
        tariff = self._tariff
        if tariff is None or tariff.currency != stored["currency"]:
            return True
        has_other_grace = (DEFAULT_GRACE if self._grace is None else self._grace) != parse_grace(stored["grace"])
        return has_other_grace or any(
            Decimal(stored.get(name, stored["sru"])) != getattr(tariff, name) for name in _PRICES
        )

    def save(self, farm: FarmEntry | None) -> int:
        """Update a farm, or create one for the user. Return its id, or 0 after validation errors."""
        typed = self.typed
        page = self._page
        if not typed["name"]:
            self.errors["name"] = "Give the farm a name."
        for name in ("town", "account", "contact"):
            if len(typed[name]) > MAX_TEXT_LENGTH or not typed[name].isprintable():
                self.errors[name] = f"Type at most {MAX_TEXT_LENGTH} characters, and no invisible ones."
        if self._lacks_account and not typed["no_account"]:
            self.errors["account"] = "With prices and no account, your customers cannot see where to pay."
        if self.errors:
            return 0
        try:
            if farm is None:
                new = {"name": typed["name"], "threebot_id": page.caller.tid}
                farm = own_farm(page, page.calls.farms_register(farm=new).farm_id)
            page.calls.farms_edit(farm_id=farm.id, **self._changes(farm))
        except (InputError, Conflict) as error:
            self._note(error)
            return 0
        return farm.id

    def _changes(self, farm: FarmEntry) -> _FarmChanges:
        """Return the arguments of `farms_edit`. Further accounts and prices, which the form does not show, are kept."""
        typed = self.typed
        tariff = self._tariff
        accounts = [typed["account"], *farm.wallet_addresses[1:]] if typed["account"] else []
        changes: _FarmChanges = {"contact": typed["contact"], "wallet_addresses": accounts}
        if self._grace is not None:
            changes["grace"] = self._grace
        if typed["name"] != farm.name:
            changes["name"] = typed["name"]
        if typed["town"] != town_of(farm):
            city, _, country = typed["town"].rpartition(",") if "," in typed["town"] else (typed["town"], "", "")
            changes["location"] = {"city": city.strip(), "country": country.strip()}
        if tariff:
            price = {"currency": tariff.currency, **{name: float(getattr(tariff, name)) for name in _PRICES}}
            others = [to_dict(other) for other in farm.resource_prices[1:] if str(other.currency) != tariff.currency]
            changes["resource_prices"] = [price, *others] if tariff.currency in MODEL_CURRENCIES else [price]
        return changes

    def _note(self, error: InputError | Conflict) -> None:
        """Record the problems of a refused call at their fields.

        The message for a taken name is replaced, because it suggests a command of the operator.
        """
        for problem in error.problems:
            field = _FIELD_OF.get(re.split(r"[.\[]", problem.path.removeprefix("farm."))[0], "")
            self.errors[field] = sentence_of(problem)
            if field == "name" and isinstance(error, Conflict):
                self.errors[field] = "This name is taken, or looks like one that is. Choose another one."


def _format_fields(page: PageRequest, farm: FarmEntry) -> dict[str, str]:
    """Return the field values for a stored farm."""
    terms = page.calls.farms_terms(farm_id=farm.id)
    texts = {"name": farm.name, "town": town_of(farm), "account": terms.account, "contact": terms.contact}
    texts["grace"] = span(terms.grace) if terms.grace else "0"
    amounts = {"cru": terms.cru, "mru": terms.mru, "sru": terms.sru}
    if terms.hru != terms.sru:
        amounts["hru"] = terms.hru
    for name, amount in amounts.items() if terms.currency else ():
        price = unit_price(amount, terms.digits)
        texts[name] = f"{price}0" if _LIKE_THOUSANDS.fullmatch(price) and terms.digits < 3 else price
    return texts | {"currency": terms.currency or "EUR"}


def _amount(text: str, currency: str, digits: int) -> Decimal:
    if not text:
        raise InputError("type a price, or 0")
    return amount_in(text, currency, digits)


def edit_page(page: PageRequest) -> PageData:
    """Return the data of the page on which a farmer edits her farm, or store it.

    Raises:
        Redirect: the farm, after it was stored.
    """
    farm = own_farm(page, page.path_id)
    form = FarmForm(page, farm)
    if form.is_sent and form.save(farm):
        raise Redirect(f"/farms/{farm.id}")
    return {"farm": farm, **form.page_data()}
