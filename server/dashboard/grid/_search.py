"""The search: for whatever a list or a payment shows of an app, a person, a farm or a node."""

import re
from contextlib import suppress
from itertools import islice
from urllib.parse import quote

from ....bcdb import Filter
from ....engine import id_of
from ....errors import InputError, NotFound
from ....rules import OPEN, ReservationState
from ....rules.money._bank import is_reference, read_reference
from ..page._labels import one_line, title_of
from ..page._site import PageData, PageRequest, Redirect
from ._reservation_list import row_of

_MAX_APPS = 50
_MAX_TITLE_LENGTH = 10_000
_RESERVATION = re.compile(r"#?\s*([0-9]{1,18})(?:-[0-9]{1,9})?")
_PAYMENT = re.compile(r"order ([0-9]{1,18})(?: (?:extension|revision|farm) [0-9]+)*", re.IGNORECASE)


def find(page: PageRequest) -> PageData:
    """Redirect to what matches the search, keeping the chosen state. Return the apps if none or several match.

    Raises:
        Redirect: the page of the match.
    """
    text, state = (page.request.query_params.get(name, "").strip(' “”"\u2068\u2069') for name in ("q", "state"))
    text = " ".join(text.split())
    lists = f"/reservations?{f'state={quote(state)}&' if state else ''}"
    if not text:
        raise Redirect(lists.rstrip("?&"))
    if match := _RESERVATION.fullmatch(text.replace(",", "")) or _PAYMENT.fullmatch(text):
        raise Redirect(f"/reservations/{int(match[1])}")
    if tid := _find_person(page, text):
        raise Redirect(f"{lists}customer={tid}" if state else f"/people/{tid}")
    for farm in page.calls.farms_list().farms:
        if farm.name.casefold() == text.casefold():
            raise Redirect(f"/nodes?farm={farm.id}")
    with suppress(NotFound):
        node_id = quote(page.calls.nodes_resolve(name=_without_short_end(text)).node_id, safe="")
        raise Redirect(f"{lists}node={node_id}" if state else f"/nodes/{node_id}")
    if "." in text:
        with suppress(InputError):
            for reservation in page.calls.reservation_list(site=text, state="deploy", order="newest").reservations:
                raise Redirect(f"/reservations/{reservation.id}")
    apps = _find_apps(page, text)
    if len(apps) == 1:
        raise Redirect(f"/reservations/{apps[0].reservation.id}")
    return {"text": text, "rows": [row_of(page, case) for case in apps[:_MAX_APPS]], "has_more": len(apps) > _MAX_APPS}


def _without_short_end(text: str) -> str:
    """Return the beginning of a node id that a page has shortened, as ``abcdef…wxyz``."""
    return text.partition("…")[0] if re.fullmatch(r"\S{6}…\S{4}", text) else text


def _find_person(page: PageRequest, text: str) -> int:
    """Return the id of a user, given her name or the reference of her transfers; 0 for nobody."""
    with suppress(InputError, NotFound, ValueError):
        if is_reference(text):
            return read_reference(text)[1]
        return int(str(id_of(page.site.context, "customer_tid", text)))
    return next((user.id for user in page.calls.users_list(name=text).users), 0)


def _find_apps(page: PageRequest, text: str) -> list[ReservationState]:
    """Return the newest reservations with a title, those that are not over first. Lists end a long one with "…"."""
    beginning = text.removesuffix("…")
    word = max(beginning.split(), key=len, default="…").encode().lower()

    def has_title(case: ReservationState) -> bool:
        title = one_line(title_of(case), _MAX_TITLE_LENGTH).casefold()
        return title == text.casefold() or (beginning != text and title.startswith(beginning.casefold()))

    context = page.site.context
    with context.store.read() as reader:
        likely = (record for record in reader.find(Filter(newest=True)) if word in record.body.lower())  # is quick
        cases = filter(has_title, filter(None, map(context.documents.readable, likely)))
        ids = [case.reservation.id for case in islice(cases, _MAX_APPS + 1)]
    return sorted(page.cases(ids), key=lambda case: case.state not in OPEN)
