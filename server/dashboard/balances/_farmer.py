"""The pages on which a farmer offers balances, and signs deposits."""

from decimal import Decimal
from shlex import quote

from .... import apps
from ....common.words import date
from ....directory import FarmEntry
from ....engine.balances._book import find_receipt
from ....errors import Conflict, InputError, NotFound
from ....rules.money._bank import group_in_fours
from ....rules.money._deposits import Deposit, deposit_bytes
from ..page._draft_manager import calls_of
from ..page._farm_access import own_farm
from ..page._hints import sentence_of
from ..page._labels import isolated
from ..page._site import PageData, PageRequest, Redirect

_CANNOT_EMPTY = {
    "iban": "This is the account of the farm. Type another IBAN, or change the account under “Prices and account”.",
    "holder": "An IBAN needs the name of its holder.",
}


def prepaid_page(page: PageRequest) -> PageData:
    """Return the data of the form that offers balances, or store it.

    Raises:
        Redirect: the farm, after it was stored.
    """
    farm = own_farm(page, page.path_id)
    terms = page.calls.farms_terms(farm_id=farm.id)
    typed = {"iban": group_in_fours(terms.iban), "holder": terms.holder}
    errors = {}
    if page.form is not None:
        typed = {name: page.form.get(name, "").strip() for name in typed}
        emptied = [name for name in typed if getattr(terms, name) and not typed[name] and "stop" not in page.form]
        errors = {name: _CANNOT_EMPTY[name] for name in emptied}
        try:
            if not errors:
                page.calls.farms_edit(farm_id=farm.id, iban=typed["iban"], holder=typed["holder"])
        except InputError as error:
            errors[error.path] = sentence_of(error, "this ")
        if not errors:
            page.calls.farms_accept(farm_id=farm.id, prepaid="stop" not in page.form)
            raise Redirect(f"/farms/{farm.id}")
    return {"farm": farm, "terms": terms, "typed": typed, "errors": errors, "is_sent": page.form is not None}


def deposit_page(page: PageRequest) -> PageData:
    """Return the data of the form for a deposit, or of the page that signs the submitted one."""
    farm = own_farm(page, page.path_id)
    given = page.request.query_params if page.form is None else page.form
    typed = {name: given.get(name, "") for name in ("customer", "amount", "source", "back")}
    errors = {}
    if page.form is not None:
        try:
            deposit = apps.draft_deposit(
                calls_of(page),
                farm.threebot_id,
                str(farm.id),
                typed["customer"],
                typed["amount"],
                source=typed["source"],
                back=bool(typed["back"]),
            )
            _refuse_known_source(page, deposit)
        except (InputError, NotFound, Conflict) as error:
            errors[error.path if error.path in typed else "customer"] = sentence_of(error)
        else:
            return _signing_data(page, farm, deposit)
    return {"farm": farm, "typed": typed, "errors": errors, "is_sent": page.form is not None}


def _refuse_known_source(page: PageRequest, deposit: Deposit) -> None:
    with page.site.context.store.read() as reader:
        known = find_receipt(reader, deposit)
    if known:
        first = known.deposit
        money = f"{known.amount:f} {first.currency} of {page.person(first.customer_tid)}"
        advice = "For another transfer or a correction, give another source"
        raise Conflict(f"this has counted already, on {date(known.epoch)}, as {money}. {advice}", path="source")


def _read_balance(page: PageRequest, deposit: Deposit) -> Decimal:
    """Return the balance that a deposit changes."""
    balances = apps.list_balances(page.calls, farmer_tid=deposit.farmer_tid, customer_tid=deposit.customer_tid)
    return sum((Decimal(balance.amount) for balance in balances if balance.currency == deposit.currency), Decimal(0))


def _signing_data(page: PageRequest, farm: FarmEntry, deposit: Deposit) -> PageData:
    amount = f"{deposit.amount.removeprefix('-')} {deposit.currency}"
    command = f"farm deposit {farm.id} {deposit.reference} {quote(amount)} --source={quote(deposit.source)}"
    question = "Have you received this money?"
    afterwards = "The customer's apps are paid from it, without your confirmation. You owe what they do not use."
    if deposit.is_return:
        command += " --back"
        question = "Have you returned this money?"
        afterwards = "It is taken out of the balance, and the customer is told."
    text = deposit_bytes(deposit.encode())
    farmer = deposit.farmer_tid
    before = _read_balance(page, deposit)
    after = before + Decimal(deposit.amount)
    overdraws = deposit.is_return and after < 0
    return {
        "template": "deposit_sign",
        "id": 0,
        "title": farm.name,
        "question": question,
        "summary": [
            ("Customer", [page.person(deposit.customer_tid), group_in_fours(deposit.reference)]),
            ("Amount", [amount]),
            ("Balance", [f"{before:f} {deposit.currency} now, and {after:f} {deposit.currency} with this"]),
            ("Source", [isolated(deposit.source)]),
            ("Afterwards", [afterwards]),
        ],
        "important": ["This is more than the balance has. Check the amount."] if overdraws else [],
        "debt": f"{-after:f} {deposit.currency}" if overdraws else "",
        "signer": {"name": page.person(farmer), "key": page.key(farmer)},
        "text": text.decode(),
        "bytes": text.hex(),
        "statement": f"balances/entries?farmer={farmer}&customer={deposit.customer_tid}",
        **page.command(command, farmer),
    }
