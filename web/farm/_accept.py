"""The page for a farm's accept rule: whose orders start without confirmation (``docs/money.md``)."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from ...amounts import duration_in, millicores_in, number_in, size_in
from ...drafts import user_of
from ...errors import InputError, NotFound
from ...rules import cores_of
from ...schema import NOT_SET
from ...words import DAY, EVERYBODY, NOBODY, as_sentence, count, size, span
from ..page._draft_manager import calls_of
from ..page._farm_access import own_farm
from ..page._labels import sentence_of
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


def describe_limits(terms: Any) -> str:  # noqa: ANN401 - the reply of a call
    """Describe the limits for one customer's free orders; empty without limits."""
    limits = (
        terms.millicores and count(cores_of(terms.millicores), "core"),
        terms.memory and f"{size(terms.memory, 'MiB')} of memory",
        terms.disk and f"{size(terms.disk, 'GiB')} of disk",
        terms.seconds and span(terms.seconds),
    )
    return ", ".join(filter(None, limits))


def accept_page(page: PageRequest) -> PageData:
    """Return the data of the page, or extend the rule: by a ``customer``, or to everybody within limits.

    Raises:
        Redirect: the farm, after the rule was changed.
    """
    farm = own_farm(page, page.path_id)
    form = page.form
    errors = dict[str, str]()
    terms = page.call("farms_terms", farm_id=farm.id)
    typed = {"customer": "", **_texts_of(terms)}
    if form is not None:
        typed |= {name: " ".join(text.split()) for name, text in form.items() if name in typed}
        if "customer" in form:
            _trust(page, farm.id, typed["customer"], errors)
        else:
            _accept_everybody(page, farm.id, typed, errors)
        if not errors:
            raise Redirect(f"/farms/{farm.id}")
    return {"farm": farm, "terms": terms, "typed": typed, "errors": errors, "is_sent": form is not None}


def _texts_of(terms: Any) -> dict[str, str]:  # noqa: ANN401 - as above
    """Return the limits as field values that parse back to the same numbers."""
    texts = {
        "millicores": f"{terms.millicores}m" if terms.millicores % 10 else f"{cores_of(terms.millicores)}",
        "memory": f"{terms.memory} MiB" if terms.memory % 1024 else f"{terms.memory // 1024}",
        "disk": f"{terms.disk}",
        "seconds": f"{terms.seconds} s" if terms.seconds % DAY else f"{terms.seconds // DAY}",
    }
    return {name: text if getattr(terms, name) else "" for name, text in texts.items()}


def _trust(page: PageRequest, farm_id: int, name: str, errors: dict[str, str]) -> None:
    if name.lower() in EVERYBODY | NOBODY:
        errors["customer"] = "Type the name or the id of one customer. The form below is for everybody."
        return
    try:
        page.call("farms_accept", farm_id=farm_id, add=[user_of(calls_of(page), name)])
    except (InputError, NotFound) as error:
        errors["customer"] = sentence_of(error.message)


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
        page.call("farms_accept", farm_id=farm_id, everybody=True, **limits)


def unaccept_page(page: PageRequest) -> PageData:
    """Remove a ``customer`` from the rule, or else the entry for everybody, if a form was submitted.

    Raises:
        Redirect: the farm.
    """
    farm = own_farm(page, page.path_id)
    tid = page.number("customer")
    if page.form is not None:
        page.call("farms_accept", farm_id=farm.id, **({"remove": [tid]} if tid else {"everybody": False}))
    raise Redirect(f"/farms/{farm.id}")
