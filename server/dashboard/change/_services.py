"""The changes that need no form, such as Update… and Stop…. Their links lead straight to the review."""

from typing import NamedTuple

from .... import apps
from ....errors import Conflict, NotFound
from ..page._site import PageData, PageRequest, Redirect
from ._page import changeable
from ._review import own_review

_FRESH = (
    "Volumes keep their data, and so do the folders that an image declares for its data. All other files start afresh."
)


class _Action(NamedTuple):
    """A button on an app's page that acts on its services, such as Stop, with its label and remarks."""

    name: apps.Action
    label: str
    remarks: tuple[str, ...]
    why_not: str  # if it would change nothing


_ACTIONS = {
    "update": _Action("update", "Update", (_FRESH,), "only an image with a tag and no digest can be updated"),
    "restart": _Action("restart", "Recreate", (_FRESH,), "what is stopped or done is not recreated"),
    "stop": _Action("stop", "Stop", ("Its files and its addresses stay.",), "it is stopped already"),
    "start": _Action("start", "Start", (), "it is not stopped"),
}


def services_page(page: PageRequest) -> PageData:
    """Return the review of an action for the services that the URL names, or else for all.

    Raises:
        Redirect: the page of the app, for the button "Back".
        Conflict: it would change nothing.
    """
    verb = page.request.query_params.get("do", "")
    if verb not in _ACTIONS:
        raise NotFound("services can only be updated, recreated, stopped or started")
    planner = changeable(page)
    present = planner.base
    if page.form is not None:
        raise Redirect(f"/reservations/{present.id}")
    action = _ACTIONS[verb]
    names = page.request.query_params.getlist("service")
    numbers = planner.find_services(action.name, names)
    plan = planner.plan_action(action.name, numbers, names)
    if not plan.text:
        reason = f"revision {present.waiting.number} waits for signatures" if present.waiting else action.why_not
        raise Conflict(f"there is nothing to sign: {reason}")
    remarks = action.remarks
    if verb == "stop" and page.shows_money:
        remarks = ("Its files, its addresses and its price stay.",)
    return own_review(page, plan, action.label, [], remarks=remarks, only=numbers if names else ())


def without_logs_page(page: PageRequest) -> PageData:
    """Return the review of another try of a change that has failed because it would lose the log of a database.

    Raises:
        Redirect: the page of the app, for the button "Back", or if no change has failed for that reason.
    """
    planner = changeable(page)
    plan = planner.plan_without_logs()
    if page.form is not None or not plan.text:
        raise Redirect(f"/reservations/{planner.base.id}")
    return own_review(page, plan, "Change", [])
