"""The page for a farm's accept rule: whose orders start without confirmation (``docs/prices.md``)."""

from collections.abc import Callable, Mapping
from functools import partial

from ....common.amounts import duration_in, millicores_in, number_in, size_in
from ....common.words import DAY, EVERYBODY, NOBODY, as_sentence, count, size, span
from ....drafts import user_of
from ....errors import InputError, NotFound
from ....models.replies import FarmTerms
from ....rules import cores_of
from ....schema import NOT_SET
from ..page._draft_manager import calls_of
from ..page._farm_access import own_farm
from ..page._hints import sentence_of
from ..page._site import PageData, PageRequest, Redirect


def _mebibytes_in(text: str) -> int:
    return size_in(f"{text}GiB" if text[-1].isdigit() else text, "MiB")


def _seconds_in(text: str) -> int:
    seconds = duration_in(text) if (days := number_in(text)) is None else days * DAY
    if seconds is None:
        raise InputError("type a whole number of days, such as 30")
    return seconds


_LIMITS: Mapping[str, Callable[[str], int]] = {
    "millicores": millicores_in,
    "memory": _mebibytes_in,
    "disk": partial(size_in, unit="GiB"),
    "seconds": _seconds_in,
}
"""The parser for each limit of `farms_accept`."""


def describe_limits(terms: FarmTerms) -> str:
    """Describe the limits for one customer's free orders; empty without limits."""
    limits = []
    if terms.millicores:
        limits.append(count(cores_of(terms.millicores), "core"))
    if terms.memory:
        limits.append(f"{size(terms.memory, 'MiB')} of memory")
    if terms.disk:
        limits.append(f"{size(terms.disk, 'GiB')} of disk")
    if terms.seconds:
        limits.append(span(terms.seconds))
    return ", ".join(limits)


def accept_page(page: PageRequest) -> PageData:
    """Return the data of the page, or extend the rule: by a ``customer``, or to everybody within limits.

    Raises:
        Redirect: the farm, after the rule was changed.
    """
    farm = own_farm(page, page.path_id)
    form = page.form
    errors = dict[str, str]()
    terms = page.calls.farms_terms(farm_id=farm.id)
    typed = {"customer": "", "credit": terms.credit, **_format_limits(terms)}
    if form is not None:
        typed |= {name: " ".join(text.split()) for name, text in form.items() if name in typed}
        if "customer" in form:
            _trust(page, farm.id, typed["customer"], errors)
        elif "credit" in form:
            _limit_credit(page, farm.id, typed["credit"], errors)
        else:
            _accept_everybody(page, farm.id, typed, errors)
        if not errors:
            raise Redirect(f"/farms/{farm.id}")
    return {"farm": farm, "terms": terms, "typed": typed, "errors": errors, "is_sent": form is not None}


def _format_limits(terms: FarmTerms) -> dict[str, str]:
    """Return the limits as field values that parse back to the same numbers."""
    cores = f"{terms.millicores}m" if terms.millicores % 10 else f"{cores_of(terms.millicores)}"
    memory = f"{terms.memory} MiB" if terms.memory % 1024 else f"{terms.memory // 1024}"
    duration = f"{terms.seconds} s" if terms.seconds % DAY else f"{terms.seconds // DAY}"
    return {
        "millicores": cores if terms.millicores else "",
        "memory": memory if terms.memory else "",
        "disk": f"{terms.disk}" if terms.disk else "",
        "seconds": duration if terms.seconds else "",
    }


def _trust(page: PageRequest, farm_id: int, name: str, errors: dict[str, str]) -> None:
    if name.lower() in EVERYBODY | NOBODY:
        errors["customer"] = "Type the name or the id of one customer. The form below is for everybody."
        return
    try:
        page.calls.farms_accept(farm_id=farm_id, add=[user_of(calls_of(page), name)])
    except (InputError, NotFound) as error:
        errors["customer"] = sentence_of(error)


def _limit_credit(page: PageRequest, farm_id: int, amount: str, errors: dict[str, str]) -> None:
    try:
        page.calls.farms_accept(farm_id=farm_id, credit=amount or "none")
    except InputError as error:
        errors["credit"] = as_sentence(error.message)


def _accept_everybody(page: PageRequest, farm_id: int, typed: Mapping[str, str], errors: dict[str, str]) -> None:
    limits = dict.fromkeys(_LIMITS, 0)
    for name, read in _LIMITS.items():
        try:
            limits[name] = read(typed[name]) if typed[name] else 0
        except InputError as error:
            errors[name] = as_sentence(error.message)
        if limits[name] >= NOT_SET:
            errors[name] = "This is too much. For no limit, leave it empty."
    if not errors:
        page.calls.farms_accept(
            farm_id=farm_id,
            everybody=True,
            millicores=limits["millicores"],
            memory=limits["memory"],
            disk=limits["disk"],
            seconds=limits["seconds"],
        )


def unaccept_page(page: PageRequest) -> PageData:
    """Remove a ``customer`` from the rule, or else the entry for everybody, if a form was submitted.

    Raises:
        Redirect: the farm.
    """
    farm = own_farm(page, page.path_id)
    tid = page.number("customer")
    if page.form is not None:
        if tid:
            page.calls.farms_accept(farm_id=farm.id, remove=[tid])
        else:
            page.calls.farms_accept(farm_id=farm.id, everybody=False)
    raise Redirect(f"/farms/{farm.id}")


def refuse_page(page: PageRequest) -> PageData:
    """Return the data of the page that refuses a ``customer``, or do that. The parameter ``admit`` undoes it.

    Raises:
        Redirect: the farm, after the change.
    """
    farm = own_farm(page, page.path_id)
    typed = page.form.get("customer", "").strip() if page.form else ""
    errors = {}
    if page.form is not None:
        try:
            if tid := page.number("admit"):
                page.calls.farms_accept(farm_id=farm.id, admit=[tid])
            else:
                page.calls.farms_accept(farm_id=farm.id, refuse=[user_of(calls_of(page), typed)])
        except (InputError, NotFound) as error:
            errors["customer"] = sentence_of(error)
        else:
            raise Redirect(f"/farms/{farm.id}")
    return {"farm": farm, "typed": typed, "errors": errors, "is_sent": bool(errors)}
