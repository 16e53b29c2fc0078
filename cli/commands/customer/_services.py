"""Finds the app and the services that the arguments of ``ps``, ``logs``, ``exec``, ``stop`` and their like mean."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, NamedTuple

from typer import Argument

from ....errors import InputError, NotFound, printable
from ..._file_option import get_files
from ..._lazy import apps, drafts, rules
from ..._session import Session
from ...reservations._customer import find_numeric_name, find_reservation_id
from ._up_files import CustomerLookup, find_reservation, list_services_here, open_app

if TYPE_CHECKING:
    from ....models.documents import Container
    from ....models.replies import ReservationWithStatus, StatusWorkload

SERVICES = "Services of the Compose file in this folder, or an app, or its services as choir/web. By default this app."
Services = Annotated[list[str] | None, Argument(metavar="SERVICE|APP...", help=SERVICES)]
SERVICE = "A service of the Compose file in this folder; or of any app, as choir/web, 7/web or 7-2."
OneService = Annotated[str, Argument(metavar="SERVICE", help=SERVICE)]


class ServiceSelection(NamedTuple):
    """The app and the services that the arguments of a command such as ``ps`` or ``logs`` select."""

    reservation_id: int
    services: Sequence[str]  # their names or numbers as typed; empty for all

    @property
    def workloads(self) -> list[str]:
        """The named services, as ``7/web``."""
        return [f"{self.reservation_id}/{service}" for service in self.services]

    def find_gwid(self, session: Session) -> str:
        """Return the global id of the first named service."""
        return drafts.gwid_of(session.manager, self.workloads[0])


class ServiceWithStatus(NamedTuple):
    """A container of an app's current revision with its status, running or not, for commands such as ``ps``."""

    container: Container
    status: StatusWorkload

    @property
    def name(self) -> str:
        """Its name, or else its global id."""
        return self.status.name or self.status.workload_id


def select_services(
    owner: CustomerLookup, typed: Sequence[str], name: str, *, needs_service: bool = False
) -> ServiceSelection:
    """Return what the arguments and ``--name`` mean. As in Compose, a service of this folder's file wins over an app.

    With ``needs_service``, a single word is never an app.
    """
    session = owner.session
    may_be_app = len(typed) == 1 and not needs_service
    words = [_respell_gwid(owner, word.strip(), may_be_app=may_be_app) for word in typed]
    for word in words:
        if not all(word.split("/")):  # as from a variable that is not set
            raise InputError(f'"{printable(word)}" lacks a name; examples: db, choir, choir/db')
    has_app = any("/" in word for word in words)
    if needs_service and get_files(session) and (has_app or name):
        session.fail("The app is named, so -f has no use; if it belongs to your command, put -- before that")
    if has_app:
        return _select_in_app(owner, words, name)
    if len(words) == 1 and not name and not needs_service:
        services_here = list_services_here(owner)
        if words[0].lower() not in services_here:
            return _select_app(owner, words[0], services_here)
    _, reservation = find_reservation(session, owner, open_app(session, owner, "", name))
    return ServiceSelection(reservation.id, words)


def select_service(owner: CustomerLookup, typed: str, name: str) -> str:
    """Return the global id of the one service that an argument and ``--name`` mean."""
    return select_services(owner, [typed], name, needs_service=True).find_gwid(owner.session)


def read_services(
    session: Session, selection: ServiceSelection
) -> tuple[ReservationWithStatus, list[ServiceWithStatus]]:
    """Return the reservation of a selection with its status, and the selected services in the order of its file."""
    reservation_id = selection.reservation_id
    reply = session.current_calls.reservation_get(reservation_id=reservation_id, status=True)
    statuses = {workload.workload_id: workload for workload in reply.status.workloads}
    services = {}
    for container in reply.reservation.data_reservation.containers:
        gwid = rules.format_gwid(reservation_id, container.workload_id)
        if gwid in statuses:
            services[gwid] = ServiceWithStatus(container, statuses[gwid])
    label = apps.AppLabel.of(reply)
    if not services:
        raise NotFound(f"{label} has no containers", next_step=label.status_command)
    named = {drafts.gwid_of(session.manager, workload): workload for workload in selection.workloads}
    for gwid, workload in named.items():
        if gwid not in services:
            known = ", ".join(service.name for service in services.values())
            raise NotFound(f"{printable(label.name_workload(workload))} is no service; {label} has {known}")
    return reply, [service for gwid, service in services.items() if gwid in named or not named]


def _respell_gwid(owner: CustomerLookup, word: str, *, may_be_app: bool) -> str:
    """Return ``+7/2`` for ``7-2``, unless that is the name of an app. Other words stay as they are."""
    gwid = re.fullmatch(r"\+?([0-9]+)-([0-9]+)", word)
    if gwid is None or (may_be_app and find_numeric_name(owner.session, owner.key, word)):
        return word
    return f"+{gwid[1]}/{gwid[2]}"


def _select_in_app(owner: CustomerLookup, words: Sequence[str], name: str) -> ServiceSelection:
    named = {word.partition("/")[0].lower() for word in words}
    if name or len({app.removeprefix("+") for app in named}) > 1:
        raise InputError("name one app, and in one way: choir/web choir/db, or --name choir web db")
    services = [word.partition("/")[2] for word in words]
    reservation_id = find_reservation_id(owner.session, owner.key, min(named, key=len))  # 7 can be a name, unlike +7
    return ServiceSelection(reservation_id, services if all(services) else ())


def _select_app(owner: CustomerLookup, app: str, services_here: Sequence[str]) -> ServiceSelection:
    try:
        return ServiceSelection(find_reservation_id(owner.session, owner.key, app), ())
    except NotFound as error:
        if services_here:
            error.add_note(f"The services of this folder are {', '.join(services_here)}.")
        raise
