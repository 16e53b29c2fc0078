"""The pages for notification preferences, and for confirming an address (``docs/reference/notifications.md``)."""

from starlette.datastructures import QueryParams

from ....common.words import as_sentence
from ....directory._preferences import KINDS
from ....engine import Caller, Request, Role
from ....errors import InputError, PermissionDenied, WorkloadManagerError
from ....models.manager import CallProxy
from ..page._site import Dashboard, PageData, PageRequest, Redirect, is_number


def notify_page(page: PageRequest) -> PageData:
    """Return the data of the form for notification preferences, or store them.

    Raises:
        PermissionDenied: only users have messages.
        Redirect: this page, after it was stored.
    """
    tid = page.caller.tid
    form = page.form
    if not tid:
        raise PermissionDenied("messages are for users; log in as one")
    preferences = page.calls.users_get_notifications(tid=tid)
    if form is not None:
        about = [kind for kind in KINDS if kind in form]
        service = form.get("service", "") if about else ""
        address = form.get("address", "").strip()
        try:
            if address not in ("", preferences.address) and not service:
                raise InputError("is saved only with a way to send messages, and one kind of them; choose those")
            page.calls.users_set_notifications(tid=tid, about=about, service=service, address=address)
        except InputError as error:
            typed = {
                "service": form.get("service", ""),
                "address": address,
                "about": about,
                "services": preferences.services,
            }
            return {"preferences": typed, "problem": f"The address {error.message}."}
        raise Redirect("/notifications")
    return {"preferences": preferences, "problem": ""}


def confirm_page(site: Dashboard, link: QueryParams, *, is_pressed: bool) -> PageData:
    """Return the data of the page behind a confirmation link. It needs no login.

    Only the button confirms the address, because mail scanners follow links.
    """
    tid = link.get("tid", "").strip()
    token = link.get("token", "")
    data: PageData = {"tid": tid, "token": token, "problem": "", "confirmed": None}
    if not (is_number(tid) and token):
        return data | {"problem": "This link is incomplete. Copy all of it from the message."}
    if not is_pressed:
        return data
    calls = CallProxy(lambda name, arguments: site.ask(name, Request(arguments, Caller(Role.stranger))))
    try:
        return data | {"confirmed": calls.users_confirm_notifications(tid=int(tid), token=token)}
    except WorkloadManagerError as error:
        return data | {"problem": as_sentence(error.message)}
