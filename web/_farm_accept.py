"""The page on which a farmer says whose orders start without her confirmation (``docs/money.md``)."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from ..amounts import duration_in, millicores_in, number_in, size_in
from ..drafts import user_of
from ..errors import InputError, NotFound
from ..rules import cores_of
from ..schema import NOT_SET
from ..words import DAY, EVERYBODY, NOBODY, as_sentence, count, size, span
from ._calls import calls_of
from ._farms import own_farm
from ._site import PageData, PageRequest, Redirect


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
"""How each limit of `farms_accept` is read."""


def limit_words(terms: Any) -> str:  # noqa: ANN401 - the reply of a call
    """Return what one customer can have in orders that cost nothing; empty without limits."""
    limits = (
        terms.millicores and count(cores_of(terms.millicores), "core"),
        terms.memory and f"{size(terms.memory, 'MiB')} of memory",
        terms.disk and f"{size(terms.disk, 'GiB')} of disk",
        terms.seconds and span(terms.seconds),
    )
    return ", ".join(filter(None, limits))


def accept_page(visit: PageRequest) -> PageData:
    """Return the data of the page, or add to the rule: a ``customer``, or else everybody within limits.

    Raises:
        Redirect: the farm, after the rule was changed.
    """
    farm, form, wrong = own_farm(visit, visit.path_id), visit.form, dict[str, str]()
    terms = visit.call("farms_terms", farm_id=farm.id)
    typed = {"customer": "", **_texts_of(terms)}
    if form is not None:
        typed |= {name: " ".join(text.split()) for name, text in form.items() if name in typed}
        if "customer" in form:
            _trust(visit, farm.id, typed["customer"], wrong)
        else:
            _accept_everybody(visit, farm.id, typed, wrong)
        if not wrong:
            raise Redirect(f"/farms/{farm.id}")
    return {"farm": farm, "terms": terms, "typed": typed, "wrong": wrong, "is_sent": form is not None}


def _texts_of(terms: Any) -> dict[str, str]:  # noqa: ANN401 - as above
    """Return the limits as their fields have them, which are read as the same numbers."""
    texts = {
        "millicores": f"{terms.millicores}m" if terms.millicores % 10 else f"{cores_of(terms.millicores)}",
        "memory": f"{terms.memory} MiB" if terms.memory % 1024 else f"{terms.memory // 1024}",
        "disk": f"{terms.disk}",
        "seconds": f"{terms.seconds} s" if terms.seconds % DAY else f"{terms.seconds // DAY}",
    }
    return {name: text if getattr(terms, name) else "" for name, text in texts.items()}


def _trust(visit: PageRequest, farm_id: int, name: str, wrong: dict[str, str]) -> None:
    if name.lower() in EVERYBODY | NOBODY:
        wrong["customer"] = "Type the name or the id of one customer. The form below is for everybody."
        return
    try:
        visit.call("farms_accept", farm_id=farm_id, add=[user_of(calls_of(visit), name)])
    except (InputError, NotFound) as error:
        wrong["customer"] = as_sentence(error.message).replace("?.", "?")


def _accept_everybody(visit: PageRequest, farm_id: int, typed: Mapping[str, str], wrong: dict[str, str]) -> None:
    limits = dict.fromkeys(_LIMITS, 0)
    for name, read in _LIMITS.items():
        try:
            limits[name] = read(typed[name]) if typed[name] else 0
        except InputError as error:
            wrong[name] = as_sentence(error.message)
        if limits[name] >= NOT_SET:
            wrong[name] = "This is too much. For no limit, leave it empty."
    if not wrong:
        visit.call("farms_accept", farm_id=farm_id, everybody=True, **limits)


def unaccept_page(visit: PageRequest) -> PageData:
    """Take a ``customer`` out of the rule, or else everybody, if a form was sent.

    Raises:
        Redirect: the farm.
    """
    farm, tid = own_farm(visit, visit.path_id), visit.number("customer")
    if visit.form is not None:
        visit.call("farms_accept", farm_id=farm.id, **({"remove": [tid]} if tid else {"everybody": False}))
    raise Redirect(f"/farms/{farm.id}")
