"""The page "Apps", where users begin: a user's tasks, and the list of her apps."""

from itertools import islice

from .... import apps
from ....bcdb import Filter
from ....engine.balances._book import iter_balances
from ....engine.transactions._endpoints import read_entrances_of
from ....models.replies import Balance
from ....rules import SIGNING, NextAction, ReservationState, build_backup_status, describe_last_backup, ends_soon
from ..page._labels import title_of
from ..page._namesakes import describe_twin
from ..page._pools import describe_usage
from ..page._site import PageData, PageRequest, Redirect
from ..page._state import app_ending, app_state
from ..page._waiting import waiting_for

_PAGE_SIZE = 50
_MAX_ADDRESSES = 3
_ENDED = tuple(map(int, (NextAction.delete, NextAction.deleted, NextAction.invalid)))
_PRESENT = tuple(map(int, (*SIGNING, NextAction.deploy)))


def start_of(page: PageRequest) -> str:
    """Return the path of a user's home page: Apps, or Farm for a farmer without apps who has no pool for them."""
    return "/farm" if page.is_farmer and not page.has_only_pools and not _ids(page, _PRESENT, 1) else "/apps"


def apps_page(page: PageRequest) -> PageData:
    """Return the data of the page. With the parameter ``ended``, it lists the apps that have ended.

    Raises:
        Redirect: to the login for a guest, and to the list of all reservations for the operator.
    """
    if not (tid := page.caller.tid):
        raise Redirect("/login?next=/apps" if page.caller.role == "guest" else "/reservations")
    is_ended = "ended" in page.request.query_params
    ids = _ids(page, _ENDED if is_ended else _PRESENT, _PAGE_SIZE + 1, page.number("cursor"))
    cases = page.cases(ids[:_PAGE_SIZE])
    return {
        "is_ended": is_ended,
        "waiting": None if is_ended else waiting_for(page, tid, of_farm=False),
        "apps": [_row(page, case) | {"twin": describe_twin(case, cases)} for case in cases],
        "balances": _list_balances(page),
        "reach_of": apps.describe_reach,
        "older": ids[_PAGE_SIZE] if len(ids) > _PAGE_SIZE else 0,
        "has_ended": bool(_ids(page, _ENDED, 1)),
        "offers_mail": bool(page.site.context.services) and not page.calls.users_get_notifications(tid=tid).service,
    }


def _list_balances(page: PageRequest) -> list[Balance]:
    with page.site.context.store.read() as reader:
        has_any = any(iter_balances(reader, page.caller.tid))  # a host's own directory has no call for them
    return apps.list_balances(page.calls, customer_tid=page.caller.tid) if has_any else []


def _ids(page: PageRequest, states: tuple[int, ...], limit: int, first: int = 0) -> list[int]:
    """Return the ids of the user's newest apps in some states."""
    wanted = Filter(customer_tid=page.caller.tid, states=states, to_id=first, newest=True)
    with page.site.context.store.read() as reader:
        return list(islice(reader.find_ids(wanted), limit))


def _row(page: PageRequest, case: ReservationState) -> PageData:
    runs = case.state is NextAction.deploy
    entrances = read_entrances_of(page.site.context, case, page.states(case).statuses)
    names = list({name.site.name: name for name in entrances.names}.values())
    open_ports = [port.locate() for port in entrances.ports if not port.is_lost]
    ending = ends_soon(case.reservation.customer_tid, case.reservation.epoch, case.ends)
    backup = build_backup_status(case, page.deadline_time)
    data = case.reservation.data_reservation
    needs_backups = data.containers and (data.volumes or case.backup_id)
    return {
        "id": case.reservation.id,
        "name": title_of(case),
        "state": app_state(page, case),
        "names": names[:_MAX_ADDRESSES],
        "more": max(len(names) - _MAX_ADDRESSES, 0),
        "is_private": bool(data.containers) and not entrances.is_public,
        "open_to_all": open_ports + [address.text for address in entrances.public],
        "lost_ports": [port.locate() for port in entrances.ports if port.is_lost],
        "ending": app_ending(page, case),
        "usage": describe_usage(page, case) if runs else "",
        "last_backup": describe_last_backup(backup, page.now) if runs and needs_backups else "",
        "is_backup_wrong": backup.overdue or bool(backup.failure),
        "ends_soon": runs and ending.begins <= page.deadline_time,
    }
