"""The page on which users choose what they are told, and where (``docs/notifications.md``)."""

from ..directory import KINDS
from ..errors import InputError, PermissionDenied
from ._site import Facts, Redirect, Visit


def notify_page(visit: Visit) -> Facts:
    """Return the data of the page, or store what the user chose.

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
