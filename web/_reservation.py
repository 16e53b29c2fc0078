"""The page of one reservation: what it waits for, its nodes and workloads, signatures and history."""

from collections.abc import Iterable, Sequence
from itertools import combinations
from typing import Any, NamedTuple

from .. import rules
from ..actors import sees_secrets
from ..rules import PURPOSE_OF, SIGNING, Answer, Case, Found, NextAction, Purpose, WorkloadKind, WorkloadStatus
from ..schema import NOT_SET
from ..words import as_sentence, count, date, span
from ._history import lines_of, together
from ._money import as_ordered, costs_nothing, foreseen, state_word, without_proposal
from ._output import framed, outputs_of
from ._payments import payment_facts
from ._reservations import Standing, can_extend, standing_of
from ._revisions import revision_facts, revision_signings
from ._site import CHANGING, LATER, PAYMENTS, Facts, Visit, sign_path, task_path
from ._words import ACTS, STATES, contents_of, image_of, in_a_line, kinds_of, noun_of, title_of

_MOST_IMAGE = 60  # characters in the list of parts
_MOST_ARCS = 3
"""With more nodes, the lines between them would be confusing."""

_WORDS = {
    "waiting": ("open", "not deployed yet"),
    "pending": ("wait", "no report yet"),
    "working": ("wait", "in progress"),
    "ok": ("ok", "running"),
    "done": ("ok", "done"),
    "error": ("bad", "failed"),
    "reverted": ("bad", "went back"),
    "deleted": ("ok", "removed"),
    "silent": ("wait", "last seen running"),
    "leaving": ("wait", "not removed yet"),
    "never": ("open", "not deployed"),
    "lost": ("wait", "node given up"),
}
"""The mark and the words for each status of a workload, and for cases that the statuses do not tell apart."""
_TITLES = {
    Purpose.customer: "Order",
    Purpose.provision: "Others who agree",
    Purpose.farmer: "Payment",
    Purpose.extend: "Later end",
    Purpose.extend_paid: "Payment of the later end",
    Purpose.delete: "Deletion",
}
_UNPAID_TITLES = {Purpose.farmer: "Acceptance", Purpose.extend_paid: "Acceptance of the later end"}


class Item(NamedTuple):
    """A workload on one node."""

    id: str
    kind: str
    what: str
    address: str
    node_id: str
    look: str  # a key of `_WORDS`
    message: str
    name: str  # empty if its options give it none

    @property
    def mark(self) -> str:
        """The symbol of its status."""
        return _WORDS[self.look][0]

    @property
    def word(self) -> str:
        """Its status in words."""
        return _WORDS[self.look][1]

    @property
    def title(self) -> str:
        """Its kind and its name, as ``container db``."""
        return f"{noun_of(self.kind)} {self.name}".rstrip()

    @property
    def label(self) -> str:
        """Its id and its name, as ``7-2 (db)``."""
        return f"{self.id} ({self.name})" if self.name else self.id


class Host(NamedTuple):
    """A node with the workloads of a reservation."""

    node_id: str
    subnet: str
    items: Sequence[Item]


def reservation_page(visit: Visit) -> Facts:
    """Return the data of the page."""
    case, reservation_id = visit.case, visit.case.reservation.id
    reply = visit.call("reservation_get", reservation_id=reservation_id, history=True, status=True)
    ended_from = {each.from_state for each in reply.history if each.to_state in ("invalid", "deleted")}
    never_ran = bool(ended_from & {state.name for state in SIGNING})
    data, ahead = case.reservation.data_reservation, case if rules.awaited_farmers(case) else foreseen(visit, case)
    lines, items = lines_of(visit, case, reply.history), items_of(visit, case, never_ran=never_ran)
    standing, hosts = standing_of(visit, case), _hosts(items)
    headline, note = _waits(visit, case, standing, items)
    looks, outputs = {each.look for each in items}, outputs_of(visit, case)
    hidden = [] if data.signing_request_provision.signers else [Purpose.provision, Purpose.extend]  # nobody co-signs
    hidden += [] if rules.quorum(case, Purpose.extend_paid).needed else LATER  # nobody asked for a later end
    signings = [_signing(visit, case, ahead, purpose, reply.history) for purpose in _TITLES if purpose not in hidden]
    return {
        "id": reservation_id,
        "title": title_of(case),
        "customer": (case.reservation.customer_tid, visit.person(case.reservation.customer_tid)),
        "kinds": f"{kinds_of(case)} on {count(len(hosts), 'node')}",
        "state": case.state.name,
        "steps": _steps(visit, ahead, reply.history),
        "is_urgent": reservation_id in visit.urgent or standing.is_stuck,
        "headline": headline,
        "note": note,
        "failed": next((each for each in items if each.look == "error"), None),
        "reverted": [each for each in items if each.look == "reverted"],
        "late": next((each for each in items if each.mark == "wait"), None),
        **_asked(visit, case),
        "case": case,
        **payment_facts(visit, case, ahead),
        **revision_facts(visit, case, ahead),
        "networks": [each.iprange for each in data.networks],
        "answers_at": rules.answers_at(data, reply.status.workloads),
        "sites": reply.status.sites if case.state <= NextAction.deploy else [],
        "warnings": [as_sentence(each) for each in reply.status.warnings],
        **_contents(visit, case, reply.status.workloads),
        "outputs": outputs,
        "frames": framed(visit, case, outputs),
        "has_guests": bool(rules.guests_of(data)),
        "hosts": hosts,
        "arcs": _arcs(hosts),
        "items": items,
        "same": items[0].word if len(looks) == 1 else "",
        "standing": standing,
        "signings": [*revision_signings(visit, case, ahead), *signings],
        "lines": together(lines)[::-1],
        "never_ran": never_ran,
    }


def _contents(visit: Visit, case: Case, statuses: Iterable[WorkloadStatus]) -> Facts:
    """Return the image of each container and all that it runs, by its id. Only parties see them."""
    digests = {each.workload_id: each.image_digest for each in statuses if not _is_earlier(each)}
    containers = {
        rules.format_gwid(case.reservation.id, found.workload.workload_id): found
        for found in rules.workloads_of(case.reservation.data_reservation, case.options)
        if found.kind is WorkloadKind.container and sees_secrets(visit.caller, case)
    }
    return {
        "images": {gwid: in_a_line(image_of(found), _MOST_IMAGE) for gwid, found in containers.items()},
        "contents": {gwid: contents_of(found, digests.get(gwid, "")) for gwid, found in containers.items()},
    }


def _is_earlier(status: WorkloadStatus) -> bool:
    """Return whether what a node has reported is about an earlier version of a workload."""
    return status.reverted or (status.revision > 1 and status.status == "pending")


def _steps(visit: Visit, case: Case, history: Sequence[Any]) -> list[Facts]:
    """Return the states as steps: done with the time, now, or later with what happens there."""
    entered = {entry.to_state: entry.epoch for entry in history if entry.to_state != entry.from_state}
    now = STATES.index(case.state.name) if case.state.name in STATES else len(STATES)
    steps: list[Facts] = []
    for place, name in enumerate(STATES):
        if place == now:
            note, look, at = f"for {span(visit.now - entered.get(name, visit.now))}", "now", 0
        elif name in entered:
            note, look, at = "", "done", entered[name]
        elif place < now and case.state.name in STATES:
            note, look, at = "not needed", "done", 0
        else:
            note, look, at = ACTS[name] if now < len(STATES) else "skipped", "later", 0
        if name == NextAction.pay.name and look == "later" and now < len(STATES):
            note = (
                "by a rule"
                if not rules.quorum(case, Purpose.farmer).needed
                else "it is accepted"
                if costs_nothing(case)
                else note
            )
        steps.append({"name": state_word(case, name), "look": look, "note": note, "at": at})
    return steps


def _waits(visit: Visit, case: Case, standing: Standing, items: Sequence[Item]) -> tuple[str, str]:
    """Return two sentences: what the reservation waits for, and what happens next."""
    left = visit.left(rules.next_deadline(case))
    if case.state in SIGNING:
        return f"Waits for {standing.waits_for}", f"Otherwise it becomes invalid in {left}."
    if case.state is NextAction.invalid:
        reason = rules.why_invalid(case, visit.person)
        reason = f"it {reason}" if reason else "not everybody signed in time"
        return f"It became invalid: {reason}", "It will not run. You can order it again."
    if case.state is NextAction.deleted:
        return "It is deleted", _what_is_left(visit, items)
    if case.state is NextAction.delete:
        return f"Waits for {standing.waits_for}", "It stays in this state until every node has reported."
    running = sum(each.look in ("ok", "done", "reverted") for each in items)
    runs = f"{running} of {count(len(items), 'part')} run{'s' * (running == 1)}"
    if (first := first_failure(items)) and first.look == "error":
        reason = first.message.rstrip().removesuffix(".") or "The node gave no reason"
        note = f"{reason}\n{runs}." if "\n" in reason else f"{reason}. {runs}."  # it can end with lines of a log
        return f"The {noun_of(first.kind)} {first.label} failed", note
    note = next((f"{each.label}: {each.message}. " for each in items if each.look == "working"), "")
    note += "".join(f"The part at {visit.person(tid)} ended on {date(at)}. " for tid, at in case.terms.stopped.items())
    headline = (
        "Everything runs" if standing.all_run else f"Waits for {standing.waits_for}" if standing.waits_for else runs
    )
    headline = f"{runs}, but not as revision {case.revision} says" if first else headline
    if case.ends > visit.deadline_time:
        return headline, f"{note}Ends in {visit.left(case.ends)}, on {date(case.ends)}."
    awaited = "an answer" if costs_nothing(case) else "the payment"
    return headline, f"{note}Its end has passed. Without {awaited}, it is deleted in {left}."


def first_failure(items: Sequence[Item]) -> Item | None:
    """Return the first workload that failed, or else the first that went back to its earlier version."""
    return next((each for look in ("error", "reverted") for each in items if each.look == look), None)


def _what_is_left(visit: Visit, items: Sequence[Item]) -> str:
    """Return what nodes may still have of a deleted reservation."""
    if lost := dict.fromkeys(visit.node(each.node_id) for each in items if each.look == "lost"):
        return f"Its data may still be on what was given up, and never confirmed the removal: node {', '.join(lost)}."
    return "Nothing of it is left on any node."


def signatures_wanted(case: Case) -> list[tuple[int, Purpose]]:
    """Return who is asked to sign now, and for what."""
    return [(int(task.who), PURPOSE_OF[task.does]) for task in rules.tasks_of(case) if task.does in PURPOSE_OF]


def _asked(visit: Visit, case: Case) -> Facts:
    """Return who can sign here now, whether others can be reminded, and where this user can delete."""
    tid, number, asked = visit.caller.tid, case.reservation.id, signatures_wanted(case)
    signers = rules.can_sign(case, Purpose.delete, visit.deadline_time)
    delete = ""
    if signers and visit.may_delete:
        delete = f"/reservations/{number}/delete"
    elif signers and tid in (0, *signers):
        delete = sign_path(number, Purpose.delete, tid or signers[0])
    return {
        "is_own": tid in (0, case.reservation.customer_tid),
        **_buttons(visit, case, [each for each in asked if each[1] not in CHANGING]),
        "of_revision": _buttons(visit, case, [each for each in asked if each[1] in CHANGING]),
        "answers": rules.who_signs(without_proposal(case), visit.person) if case.state is NextAction.deploy else "",
        "can_extend": can_extend(case),
        "delete": delete,
    }


def _buttons(visit: Visit, case: Case, asked: Sequence[tuple[int, Purpose]]) -> Facts:
    """Return which of some signatures can be made here, and whether others can be reminded of theirs."""
    own = [each for each in asked if visit.caller.tid in (0, each[0])]  # the browsers of others may have several keys
    return {
        "own": [(visit.person(tid), visit.key(tid), task_path(case, purpose, tid)) for tid, purpose in own],
        "remind": any(tid != visit.caller.tid for tid, _ in asked),
    }


def items_of(visit: Visit, case: Case, *, never_ran: bool = False) -> list[Item]:
    """Return every workload on each of its nodes, with its status there."""
    workloads = rules.workloads_of(case.reservation.data_reservation, case.options)
    found = {each.workload.workload_id: each for each in workloads}
    pairs = sorted(zip(case.placements, rules.statuses_of(case), strict=True), key=lambda pair: pair[0].workload_id)
    renamed = {"deleted": "never"} if never_ran else {"pending": "leaving"} if case.state is NextAction.delete else {}
    items = []
    for placement, status in pairs:
        is_leaving = status.status == "pending" and placement.workload_id in case.removed
        look = "leaving" if is_leaving else renamed.get(status.status, status.status)
        items.append(_item(visit, found[placement.workload_id], status, look))
    return items


def _item(visit: Visit, found: Found, status: WorkloadStatus, look: str) -> Item:
    """Return a workload on one node. ``look`` is a key of `_WORDS`."""
    workload, kind, address = found.workload, found.kind, status.address
    if kind is WorkloadKind.network:
        what = next(each.iprange for each in workload.network_resources if each.node_id == status.node_id)
    elif kind is WorkloadKind.container:
        capacity, millicores = workload.capacity, found.options.millicores if found.options else 0
        cpu = rules.cores_of(millicores) or capacity.cpu
        cores = count(cpu, "core") if 0 < cpu < NOT_SET else ""
        memory = _memory(capacity.memory) if 0 < capacity.memory < NOT_SET else ""
        what = ", ".join(filter(None, (cores, memory)))
        address = next((each.ipaddress for each in workload.network_connection), "")  # also beside a public one
    elif kind is WorkloadKind.kubernetes:
        what = f"{'worker' if workload.master_ips else 'master'}, size {workload.size}"
    else:
        what = f"{workload.size:,} GiB"
    if status.reverted:
        look = "reverted"
    elif status.done:
        look = "done"
    elif look == "ok" and visit.silence(status.node_id):
        look = "silent"
    elif look == "pending" and status.message:
        look = "working"
    return Item(status.workload_id, kind.name, what, address, status.node_id, look, status.message, status.name)


def _memory(mebibytes: int) -> str:
    return f"{mebibytes:,} MiB" if mebibytes % 1024 else f"{mebibytes // 1024:,} GiB"


def _hosts(items: Sequence[Item]) -> list[Host]:
    """Return the nodes of a reservation with their workloads."""
    hosts = []
    for node_id in dict.fromkeys(each.node_id for each in items):
        on_it = [each for each in items if each.node_id == node_id]
        subnet = next((each.what for each in on_it if each.kind == "network"), "")
        others = [each for each in on_it if each.kind != "network"]
        hosts.append(Host(node_id, subnet, others))
    return hosts


def _arcs(hosts: Sequence[Host]) -> list[tuple[float, float]]:
    """Return the start and end of the lines between nodes of a network, in thousandths of the width."""
    places = [(place + 0.5) * 1000 / len(hosts) for place, host in enumerate(hosts) if host.subnet]
    return list(combinations(places, 2)) if len(hosts) <= _MOST_ARCS else []


def _signing(visit: Visit, case: Case, ahead: Case, purpose: Purpose, history: Sequence[Any]) -> Facts:
    """Return the signers for a purpose, and who of them has signed. ``ahead`` has what rules will accept."""
    counted, asked = rules.quorum(ahead if purpose in PAYMENTS else case, purpose), signatures_wanted(case)
    reservation, terms = case.reservation, case.terms
    if purpose in LATER:
        answers: Sequence[Answer] = terms.agreed if purpose is Purpose.extend else terms.paid
        when = {each.tid: each.epoch for each in answers}
    elif purpose is Purpose.customer:
        when = {reservation.customer_tid: next((each.epoch for each in history if each.call == "sign_customer"), 0)}
    else:
        when = {each.tid: each.epoch for each in getattr(reservation, f"signatures_{purpose}")}
    number = len(terms.requests) if purpose is Purpose.extend_paid else 0
    by_rule = {each.tid for each in ahead.terms.accepted if purpose in PAYMENTS and each.number == number}
    signers = [
        {
            "name": visit.person(tid),
            "mark": "ok" if tid in counted.signed else "wait" if (tid, purpose) in asked else "open",
            "by_rule": tid in by_rule and tid not in counted.signed,
            "at": when.get(tid, 0) if tid in counted.signed else 0,
        }
        for tid in rules.signers_of(case, purpose)
    ]
    done = f"{min(len(counted.signed), counted.needed)} of {counted.needed}"
    is_unpaid = costs_nothing(as_ordered(ahead) if purpose is Purpose.farmer else without_proposal(ahead))
    is_unpaid = is_unpaid or (bool(by_rule) and not counted.needed)
    title = _UNPAID_TITLES.get(purpose, _TITLES[purpose]) if is_unpaid else _TITLES[purpose]
    return {"title": title, "counted": done if counted.needed or not by_rule else "", "signers": signers}
