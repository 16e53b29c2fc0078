"""The pages on which a customer changes an app, or rolls it back. The server stores nothing before she signs."""

from collections.abc import Iterator
from typing import Any

from starlette.datastructures import QueryParams

from .. import drafts, rules
from ..actors import Role
from ..drafts import Present
from ..errors import Conflict, PermissionDenied, WorkloadManagerError
from ..rules import NextAction
from ..words import as_sentence
from ._calls import calls_of
from ._change_form import ChangeForm
from ._revision_words import in_short, name_of
from ._sign_revision import own_review
from ._site import PageData, PageRequest
from ._words import title_of

_MAX_VERSIONS = 20
_OUTCOMES = {"ok": "ran", "reverted": "failed, and went back", "failed": "failed", "unfinished": "was not finished"}
"""The words for the outcomes of versions that counted."""


def may_change(visit: PageRequest) -> bool:
    """Return whether the user is the customer of the app, or a guest, who may be."""
    return visit.caller.role is Role.guest or visit.caller.tid == visit.case.reservation.customer_tid


def changeable(visit: PageRequest) -> tuple[Any, Present]:
    """Return the calls for drafts, and the app as it is.

    Raises:
        PermissionDenied: the user is not its customer.
        Conflict: it has not started, or has ended.
    """
    case, manager = visit.case, calls_of(visit)
    if not may_change(visit):
        raise PermissionDenied(f"only {visit.person(case.reservation.customer_tid)} can change this app")
    if case.state < NextAction.deploy:
        raise Conflict("this app can change once it is signed and paid; until then, cancel it and order it again")
    if case.state > NextAction.deploy:
        raise Conflict("this app has ended, so it cannot change")
    return manager, drafts.read_present(manager, case.reservation.id, None)


def about(visit: PageRequest) -> PageData:
    """Return what each form says about its app."""
    case = visit.case
    return {"id": case.reservation.id, "title": title_of(case), "waiting": case.proposal and case.proposal.number}


def change_page(visit: PageRequest) -> PageData:
    """Return the data of the form, or of the review of what was typed into it."""
    manager, present = changeable(visit)
    given, shown = visit.form or QueryParams(), str(present.counting.number)
    is_stale = given.get("version", shown) != shown
    form, is_sent = ChangeForm(manager, present, QueryParams() if is_stale else given), given.get("do") == "review"
    if is_stale:
        form.wrong["all"] = f"The app was changed meanwhile. The form now has version {shown}: type your change again."
    elif is_sent:
        try:
            edits = form.edits()
            if not form.wrong and (change := drafts.edit(manager, present, edits, visit.now)).text:
                return own_review(visit, change, "Change", [*form.values.items(), ("version", shown)])
        except WorkloadManagerError as error:
            form.note(error)
        if not form.wrong:
            same = f"Version {present.waiting.number} says the same" if present.waiting else "Nothing differs"
            form.wrong["all"] = f"{same}, so there is nothing to sign."
    statuses = {rules.parse_gwid(each.workload_id).workload_id: each for each in present.reply.status.workloads}
    return {
        **about(visit),
        "form": form,
        "version": shown,
        "wrong": form.wrong,
        "is_sent": is_sent,
        "names": {number: name_of(visit.case, number) for number in (*form.services, *form.disks)},
        "failures": {number: statuses[number] for number in present.unsuccessful()},
        "domains": _domains(visit),
    }


def _domains(visit: PageRequest) -> list[str]:
    """Return the domains of the gateways in the networks of an app."""
    networks = visit.case.reservation.data_reservation.networks
    known = visit.site.context.parties((), {each.node_id for one in networks for each in one.network_resources})
    return sorted({each.gateway for each in known.availability.values()} - {""})


def rollback_page(visit: PageRequest) -> PageData:
    """Return the versions to choose from, or the review of going back to one."""
    manager, present = changeable(visit)
    versions, to, problem = list(_versions(manager, present)), visit.number("to", visit.form), ""
    if visit.form and visit.form.get("do") == "review":
        try:
            problem = "Choose one of these versions."
            if any(each["number"] == to for each in versions):
                _, change = drafts.rollback(manager, present, None, visit.now, to=to)
                if change.text:
                    return own_review(visit, change, "Roll back", [("to", str(to))], back_to=to)
                problem = f"The services of version {to} run or wait already, so there is nothing to sign."
        except WorkloadManagerError as error:
            problem = " ".join(as_sentence(each.message) for each in error.problems)
            if any(each.path == drafts.DELETE_DATA for each in error.problems):
                problem = f"Version {to} lacks a service that keeps data now. Going back would delete that data."
    numbers = [each["number"] for each in sorted(versions, key=lambda each: each["outcome"] != "ran")]
    chosen = to if to in numbers else next(iter(numbers), 0)
    return {**about(visit), "versions": versions, "chosen": chosen, "problem": problem, "version": visit.case.revision}


def _versions(manager: Any, present: Present) -> Iterator[PageData]:  # noqa: ANN401 - as drafts take it
    """Yield the earlier versions that counted, the latest first."""
    found = manager.reservation_revisions(reservation_id=present.id).revisions
    earlier = [each for each in found if each.number < present.counting.number and (each.since or each.number == 1)]
    for each in reversed([*earlier[:1], *earlier[1:][-_MAX_VERSIONS:]]):
        lines = [in_short(step.kind, step.text, step.fields) for step in each.plan] or ["the order"] * (
            each.number == 1
        )
        yield {"number": each.number, "at": each.epoch, "outcome": _OUTCOMES.get(each.outcome, ""), "lines": lines}
