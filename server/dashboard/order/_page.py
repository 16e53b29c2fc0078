"""The page on which people order an app: from one image, or from a Compose file.

Each button submits the whole form, so the page also works without JavaScript.
"""

from starlette.datastructures import QueryParams

from ....common.words import DAY, HOUR, count
from ....drafts import DURATION
from ....errors import WorkloadManagerError
from ....models.manager import Manager
from ..page._draft_manager import calls_of
from ..page._site import PageData, PageRequest, Redirect
from ._again import EarlierOrder
from ._compose import ComposeForm
from ._farm_offers import FarmOffers
from ._form import OrderForm
from ._image import ImageForm
from ._review import register, review
from ._secrets import boxed, is_secret, names_only, with_secrets
from ._suggestions import Suggestions


def order_page(page: PageRequest) -> PageData:
    """Return the data of the form or of the review, or register the order that was reviewed.

    Raises:
        Redirect: the page to sign the order.
    """
    calls = calls_of(page)
    owner = str(page.caller)
    form, earlier = _form_of(page, calls, owner)
    does = form.given.get("do", "") if page.form else ""
    added = _change_parts(page, form)
    gateways = [node for node in calls.nodes_find(gateways=True).nodes if node.approved]
    suggestions = Suggestions(page, form.given, gateways)
    _fill_in(form, suggestions, added)
    if isinstance(form, ComposeForm) and page.caller.tid:
        form.follow_neighbours(page.caller.tid)
    seconds = _read_duration(form)
    places = FarmOffers(page, calls, form, seconds)
    try:
        if does == "keep":
            form.errors["all"] = "Nothing was ordered."
            raise Redirect(register(page, form.given))
        may_review = does == "review" and not form.errors
        if may_review and places.chosen and (data := review(page, calls, form, places.chosen, seconds)):
            return data
    except WorkloadManagerError as error:
        form.note(error)
    kept = boxed(form.secrets(), owner, page.site.form_key)
    is_compose = isinstance(form, ComposeForm)
    shows_errors = does or (earlier and page.form is None)  # not during live updates of the prices
    unit, length = ("hour", HOUR) if form.once["unit"] == "hours" else ("day", DAY)
    return {
        "template": "order_compose" if is_compose else "order_image",
        "may_store": not (kept or form.once.get("file")),
        "form": form,
        "owner": owner,
        "kept": kept,
        "names_only": names_only,
        "again": earlier.id if earlier else 0,
        "left_out": list(earlier.left_out()) if earlier else [],
        "added": added if page.form else "",
        "is_sent": does == "review",
        "errors": form.errors if shows_errors else {"farm": form.errors.get("farm")},
        "places": places,
        "chosen": places.chosen or next(iter(places.listed), None),
        "how_long": count(round(seconds / length, 2) if seconds % length else seconds // length, unit),
        "has_gateways": bool(gateways),
        "suggested": suggestions.last,
    }


def _read_duration(form: OrderForm) -> int:
    """Return the seconds that prices are for. The customer can leave the duration to the place."""
    if not form.given.get("time", "").strip():
        form.once |= {"time": "", "unit": "days"}
        return DURATION
    return form.seconds()


def _fill_in(form: OrderForm, suggestions: Suggestions, added: str) -> None:
    """Read the form, with what it suggests for the fields that the customer has left alone."""
    form.read()
    if added == "container" and isinstance(form, ImageForm):
        form.suggest_image()
        form.read()
    form.suggest(suggestions)
    if suggestions.has_changed:
        form.read()


def _form_of(page: PageRequest, calls: Manager, owner: str) -> tuple[OrderForm, EarlierOrder | None]:
    """Return the form as it was submitted, or filled in from the URL or from an earlier reservation."""
    query = page.request.query_params
    if page.form is None:  # URLs end up in logs, so secrets in them are ignored
        given = QueryParams([pair for pair in query.multi_items() if not is_secret(pair[0])])
    else:
        given = with_secrets(page.form, owner, page.site.form_key)
    if "compose" in given:
        return ComposeForm(given, calls, page.deadline_time, is_pooled=page.has_only_pools), None
    earlier = EarlierOrder(page, again) if (again := page.number("again", given)) else None
    given = earlier.fields() if earlier and page.form is None else given
    return ImageForm(given, calls, page.deadline_time, earlier, is_pooled=page.has_only_pools), earlier


def _change_parts(page: PageRequest, form: OrderForm) -> str:
    """Add or remove the part of the order whose button was pressed. Return the kind that was added."""
    added = form.given.get("add", "")
    kind, _, number = form.given.get("drop", "").partition("-")
    if page.form is None and not any(parts for kind, parts in form.parts.items() if kind != "computer"):
        added = "container"
    if kind in form.PARTS and number in map(str, range(1, len(form.parts[kind]) + 1)):
        form.remove_part(kind, int(number))
    if added not in form.PARTS:
        return ""
    form.parts[added].append(form.make_part(added))
    return added
