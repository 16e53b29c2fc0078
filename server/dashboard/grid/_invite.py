"""The page on which the operator invites somebody."""

from ....client.invitations import invite
from ....errors import Conflict, InputError, PermissionDenied
from ..page._farm_access import ask_to_log_in
from ..page._hints import sentence_of
from ..page._site import PageData, PageRequest


def invite_page(page: PageRequest) -> PageData:
    """Return the data of the form, or of the link. That is only in the response to a POST, so no cache has it."""
    ask_to_log_in(page)
    if not page.may_delete:
        raise PermissionDenied("only the operator can invite people")
    farms = page.calls.farms_list().farms
    private = [farm for farm in farms if page.calls.farms_terms(farm_id=farm.id).private]
    has_one_farmer = len({farm.threebot_id for farm in farms}) == 1  # else none is assumed to be the operator's
    ticked = private if has_one_farmer else []
    name = ""
    errors = dict[str, str]()
    if page.form is not None:
        name = page.form.get("name", "").strip()
        ticked = [farm for farm in private if str(farm.id) in page.form.getlist("farm")]
        try:
            invitation = invite(page.calls, name, str(page.request.base_url))
        except (InputError, Conflict) as error:
            errors["name"] = sentence_of(error)
        else:
            if invitation.link:
                for farm in ticked:
                    page.calls.farms_accept(farm_id=farm.id, add=[invitation.tid])
                return {"invitation": invitation, "ticked": ticked}
            errors["name"] = f"{invitation.name} has a key already, and needs no invitation. Nothing has changed."
    data = {"name": name, "farms": private, "ticked": ticked, "errors": errors, "is_sent": bool(errors)}
    return {"invitation": None, **data}
