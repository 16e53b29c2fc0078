"""The page that tells a customer how to pay into her balance."""

from markupsafe import Markup

from .... import apps
from ....errors import InputError, PermissionDenied
from ....rules.money._bank import group_in_fours
from ..page._draft_manager import calls_of
from ..page._farm_access import ask_to_log_in
from ..page._hints import sentence_of
from ..page._site import PageData, PageRequest


def transfer_page(page: PageRequest) -> PageData:
    """Return the account of a farm, the user's reference, and a QR code for an ``amount``."""
    ask_to_log_in(page)
    if not page.caller.tid:
        raise PermissionDenied("only a user has balances; log in with your key")
    typed = page.request.query_params.get("amount", "")
    farm = str(page.path_id)
    errors = {}
    try:
        transfer = apps.draft_transfer(calls_of(page), page.caller.tid, farm, typed)
    except InputError as error:
        errors["amount"] = sentence_of(error)
        transfer = apps.draft_transfer(calls_of(page), page.caller.tid, farm)
    code = transfer.make_qr_code()
    picture = code.svg_inline(omitsize=True, light="#fff", svgclass=None) if code else ""
    return {
        "farm": page.calls.farms_get(farm_id=page.path_id),
        "transfer": transfer,
        "reference": group_in_fours(transfer.reference),
        "picture": Markup(picture),  # noqa: S704 - it has only paths, and none of the user's text
        "typed": typed,
        "errors": errors,
        "is_sent": bool(typed),
    }
