"""The pages on which users choose their messages, and an address agrees to them (``docs/notifications.md``)."""

from starlette.datastructures import QueryParams

from ..actors import Caller, Request, Role
from ..directory import KINDS
from ..errors import InputError, PermissionDenied, WorkloadManagerError
from ..words import as_sentence
from ._site import PageData, PageRequest, Redirect, Site, is_number


def notify_page(visit: PageRequest) -> PageData:
    """Return the data of the page on which users choose their messages, or store it.

    Raises:
        PermissionDenied: only users have messages.
        Redirect: this page, after it was stored.
    """
    tid, form, problem = visit.caller.tid, visit.form, ""
    if not tid:
        raise PermissionDenied("messages are for users; log in as one")
    wishes = visit.call("users_get_notifications", tid=tid)
    if form is not None:
        about = [kind for kind in KINDS if kind in form]
        chosen = {"service": form.get("service", "") if about else "", "address": form.get("address", "").strip()}
        try:
            visit.call("users_set_notifications", tid=tid, about=about, **chosen)
        except InputError as error:
            wishes = {**chosen, "about": about, "services": wishes.services}
            problem = f"The address {error.message}."
        else:
            raise Redirect("/notifications")
    return {"wishes": wishes, "problem": problem}


def confirm_page(site: Site, link: QueryParams, *, is_pressed: bool) -> PageData:
    """Return the data of the page behind the link in a first message. It needs no login.

    Only its button confirms the address, as mail scanners follow links.
    """
    tid, token = link.get("tid", "").strip(), link.get("token", "")
    facts: PageData = {"tid": tid, "token": token, "problem": "", "confirmed": None}
    if not (is_number(tid) and token):
        return facts | {"problem": "This link is incomplete. Copy all of it from the message."}
    if not is_pressed:
        return facts
    try:
        request = Request({"tid": int(tid), "token": token}, Caller(Role.stranger))
        return facts | {"confirmed": site.ask("users_confirm_notifications", request)}
    except WorkloadManagerError as error:
        return facts | {"problem": as_sentence(error.message)}
