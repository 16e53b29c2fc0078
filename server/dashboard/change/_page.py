"""The pages on which a customer changes an app, or rolls it back. Nothing is stored before she signs."""

from collections.abc import Iterator

from starlette.datastructures import QueryParams

from .... import apps, drafts, rules
from ....drafts import RevisionBase
from ....drafts.revisions._endings import list_reruns
from ....engine import Role
from ....errors import Conflict, PermissionDenied, WorkloadManagerError, as_warning
from ....models.manager import Manager
from ....rules import NextAction
from ..page._draft_manager import calls_of
from ..page._hints import sentence_of
from ..page._labels import title_of
from ..page._site import PageData, PageRequest
from ..page._takeovers import TAKE_OVER, list_unasked_takeovers
from ._diff import in_short, name_of
from ._form import ChangeForm
from ._review import own_review

_MAX_VERSIONS = 20
_OUTCOMES = {"ok": "ran", "reverted": "failed, and went back", "failed": "failed", "unfinished": "was not finished"}
"""The label for each outcome of a revision that took effect."""


def may_change(page: PageRequest) -> bool:
    """Return whether the user is the app's customer, or a guest, who may hold the customer's key."""
    return page.caller.role is Role.guest or page.caller.tid == page.case.reservation.customer_tid


def changeable(page: PageRequest) -> apps.Planner:
    """Return the planner of the app, for a page that changes it.

    Raises:
        PermissionDenied: the user is not its customer.
        Conflict: it has not started, or has ended.
    """
    case = page.case
    if not may_change(page):
        raise PermissionDenied(f"only {page.person(case.reservation.customer_tid)} can change this app")
    if case.state < NextAction.deploy:
        raise Conflict("this app can change once it is signed and paid; until then, cancel it and order it again")
    if case.state > NextAction.deploy:
        raise Conflict("this app has ended, so it cannot change")
    return make_planner(page)


def make_planner(page: PageRequest) -> apps.Planner:
    """Return the planner of the app, which makes its calls as the user of the page."""
    manager = calls_of(page)
    return apps.Planner(manager, drafts.read_present(manager, page.case.reservation.id, None), page.now)


def about(page: PageRequest) -> PageData:
    """Return the template variables that all forms for a change share."""
    case = page.case
    return {"id": case.reservation.id, "title": title_of(case), "waiting": case.proposal and case.proposal.number}


def change_page(page: PageRequest) -> PageData:
    """Return the data of the form, or of the review if the submitted form is valid."""
    planner = changeable(page)
    present = planner.base
    given = page.form or QueryParams()
    shown = str(present.current.number)
    is_stale = given.get("version", shown) != shown
    form = ChangeForm(planner.manager, present, QueryParams() if is_stale else given)
    is_sent = given.get("do") == "review"
    holders = dict[str, str]()
    if is_stale:
        form.errors["all"] = f"The app was changed meanwhile. The form has revision {shown}: type your change again."
    elif is_sent:
        try:
            edits = form.edits()
            if not form.errors and (plan := planner.plan_edits(edits)).text:
                names = {site.name for site in rules.sites_of(plan.text)} - {
                    site.name for site in present.latest_sites()
                }
                holders = list_unasked_takeovers(planner.manager, page.case.reservation.customer_tid, names, given)
                if not holders:
                    typed = [*form.values.items(), ("version", shown)]
                    remarks = [*plan.change.remarks, *_describe_moves(edits, plan.change)]
                    return own_review(page, plan, "Change", typed, remarks=remarks)
                form.errors["all"] = TAKE_OVER
        except WorkloadManagerError as error:
            form.note(error)
        if not form.errors:
            same = f"Revision {present.waiting.number} says the same" if present.waiting else "Nothing differs"
            form.errors["all"] = (
                f"{same}, so there is nothing to sign. For a newer image with the same tag, use Update…"
            )
    statuses = {rules.parse_gwid(each.workload_id).workload_id: each for each in present.reply.status.workloads}
    return {
        **about(page),
        "form": form,
        "holders": holders,
        "version": shown,
        "errors": form.errors,
        "is_sent": is_sent,
        "names": {number: name_of(page.case, number) for number in (*form.services, *form.disks)},
        "failures": {number: statuses[number] for number in present.list_retried()},
        "domains": _domains(page),
        "stopped": present.current.stopped,
        "ended": list_reruns(present, present.current.services),
        "disk_names": _name_disks(page, present),
    }


def _name_disks(page: PageRequest, present: RevisionBase) -> dict[str, str]:
    """Return the names of the disks, by the ids that mounts can have for them."""
    return {
        volume_id: name_of(page.case, number)
        for number in present.current.of("volumes")
        for volume_id in (f"-{number}", rules.format_gwid(present.id, number))
    }


def _describe_moves(edits: drafts.Edits, change: drafts.Change) -> Iterator[str]:
    """Yield what becomes of the files at the folders that get a disk."""
    for number, edit in edits.containers.items():
        planned = {folder.path for folder in change.data if folder.workload_id == number}
        for old, new in edit.moved_mounts.items():
            yield (
                f"What is on the volume appears in {new} instead of {old}. If data has to move onto it "
                "while it has files of its own, the change fails, and both stay as they are."
            )
        for folder in (*edit.moved_mounts.values(), *edit.new_volumes):
            if folder not in planned:
                yield (
                    as_warning(
                        f"the image does not declare {folder} for its data. Files that were written there "
                        "without a volume are lost, unless this page says that they move. Save them first."
                    )
                )


def _domains(page: PageRequest) -> list[str]:
    """Return the domains of the gateways in the networks of an app."""
    networks = page.case.reservation.data_reservation.networks
    known = page.site.context.parties((), {each.node_id for one in networks for each in one.network_resources})
    return sorted({each.gateway for each in known.availability.values()} - {""})


def rollback_page(page: PageRequest) -> PageData:
    """Return the list of earlier revisions, or the review of a rollback to one of them."""
    planner = changeable(page)
    versions = list(_versions(planner.manager, planner.base))
    to = page.number("to", page.form)
    problem = ""
    if page.form and page.form.get("do") == "review":
        try:
            problem = "Choose one of these revisions."
            if any(each["number"] == to for each in versions):
                plan = planner.plan_rollback(to)
                if plan.text:
                    typed = [("to", str(to))]
                    return own_review(page, plan, "Roll back", typed, back_to=to, remarks=plan.change.remarks)
                problem = f"The services of revision {to} run or wait already, so there is nothing to sign."
        except WorkloadManagerError as error:
            problem = " ".join(sentence_of(each) for each in error.problems)
            if any(each.path == drafts.DELETE_DATA for each in error.problems):
                problem = f"Revision {to} lacks a service that keeps data now. Going back would delete that data."
    numbers = [each["number"] for each in sorted(versions, key=lambda each: not each["has_run"])]
    chosen = to if to in numbers else next(iter(numbers), 0)
    return {**about(page), "versions": versions, "chosen": chosen, "problem": problem, "version": page.case.revision}


def _versions(manager: Manager, present: RevisionBase) -> Iterator[PageData]:
    """Yield the earlier revisions that took effect, newest first."""
    found = manager.reservation_revisions(reservation_id=present.id).revisions
    earlier = [
        revision
        for revision in found
        if revision.number < present.current.number and (revision.since or revision.number == 1)
    ]
    for revision in reversed([*earlier[:1], *earlier[1:][-_MAX_VERSIONS:]]):
        lines = [in_short(step.kind, step.text, step.fields) for step in revision.plan]
        if not lines and revision.number == 1:
            lines = ["the order"]
        yield {
            "number": revision.number,
            "at": revision.epoch,
            "has_run": revision.outcome == "ok",
            "outcome": _OUTCOMES.get(revision.outcome, ""),
            "lines": lines,
        }
