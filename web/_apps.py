"""Apps: what waits for a user, and her apps. Users begin here."""

from itertools import islice

from ..bcdb import Filter
from ..rules import SIGNING, Case, NextAction, ends_soon
from ._site import PageData, PageRequest, Redirect
from ._state import CHANGING, RUNNING, app_state
from ._waiting import waiting_for
from ._words import title_of

_PAGE = 50
_MAX_ADDRESSES = 3
_ENDED = tuple(map(int, (NextAction.delete, NextAction.deleted, NextAction.invalid)))
_PRESENT = tuple(map(int, (*SIGNING, NextAction.deploy)))


def start_of(visit: PageRequest) -> str:
    """Return the path at which a user begins: her apps, or her farm if she has a farm and no apps."""
    return "/farm" if visit.is_farmer and not _ids(visit, _PRESENT, 1) else "/apps"


def apps_page(visit: PageRequest) -> PageData:
    """Return the data of the page; with the parameter ``ended``, of the apps that have ended.

    Raises:
        Redirect: the login for a guest; all reservations for others who are no users.
    """
    if not (tid := visit.caller.tid):
        raise Redirect("/login?next=/apps" if visit.caller.role == "guest" else "/reservations")
    is_ended = "ended" in visit.request.query_params
    ids = _ids(visit, _ENDED if is_ended else _PRESENT, _PAGE + 1, visit.number("cursor"))
    return {
        "is_ended": is_ended,
        "waiting": None if is_ended else waiting_for(visit, tid, of_farm=False),
        "apps": [_row(visit, case) for case in visit.cases(ids[:_PAGE])],
        "older": ids[_PAGE] if len(ids) > _PAGE else 0,
        "has_ended": bool(_ids(visit, _ENDED, 1)),
        "offers_mail": bool(visit.site.context.services) and not visit.call("users_get_notifications", tid=tid).service,
    }


def _ids(visit: PageRequest, states: tuple[int, ...], most: int, first: int = 0) -> list[int]:
    """Return the ids of the user's newest apps in some states."""
    wanted = Filter(customer_tid=visit.caller.tid, states=states, to_id=first, newest=True)
    with visit.site.context.store.read() as reader:
        return list(islice(reader.find_ids(wanted), most))


def _row(visit: PageRequest, case: Case) -> PageData:
    state, runs = app_state(visit, case), case.state is NextAction.deploy
    names = list(dict.fromkeys(each.name for each in case.terms.sites)) if case.state in _PRESENT else []
    ending = ends_soon(case.reservation.customer_tid, case.reservation.epoch, case.ends)
    return {
        "id": case.reservation.id,
        "name": title_of(case),
        "state": state,
        "addresses": names[:_MAX_ADDRESSES],
        "more": max(len(names) - _MAX_ADDRESSES, 0),
        "answers": state.word in (RUNNING, CHANGING),
        "has_services": bool(case.reservation.data_reservation.containers),
        "ends": case.ends if runs else 0,
        "ends_soon": runs and ending.begins <= visit.deadline_time,
    }
