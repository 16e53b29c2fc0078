"""The review of an order before it is signed. Nothing is stored until the customer signs or keeps it."""

import re
from collections.abc import Iterable, Iterator, Sequence
from itertools import count
from secrets import token_urlsafe
from typing import NamedTuple

from starlette.datastructures import QueryParams

from .... import rules
from ....apps.operations._ordering import review_draft
from ....client.status._reach import describe_reach
from ....client.status._renewals import describe_consent
from ....client.web_names import label_from
from ....drafts import Version, compute_payment_deadline, dns_records
from ....drafts._new_order import add_default_renewal
from ....drafts.placement._duration import find_default_duration
from ....drafts.revisions._sharing import check_folders
from ....errors import Message
from ....models.manager import Manager
from ....models.replies import ReservationWithStatus, StatusSite
from ....rules import ReservationState
from ....rules.lifecycle._renewing import FOREVER
from ....rules.money._prices import compute_rates
from ..page._hints import sentence_of, word_remark
from ..page._labels import part_label
from ..page._money import sum_of
from ..page._sign_summary import afterwards, keep_in_mind, signing, summary_of, terms_of_order
from ..page._site import PageData, PageRequest, sign_path
from ..page._takeovers import TAKE_OVER, list_unasked_takeovers
from ..page._warnings import warnings_in
from ._farm_offers import FarmOffer
from ._form import OrderForm, person_of
from ._secrets import without_secrets

_NODE_ID = re.compile(r"(?P<noun>node |gateway )?(?P<id>\w{20,})")
_OWN = ("do", "json", "token", "tid")  # the fields of the review itself


class _Remarks(NamedTuple):
    """The messages on an order's review page: warnings, ignored Compose keys, and other remarks."""

    warnings: list[str]
    ignored: list[str]  # the keys of a Compose file that have no effect
    others: list[str]


def review(page: PageRequest, calls: Manager, form: OrderForm, offer: FarmOffer, seconds: int) -> PageData | None:
    """Make the draft, register it as a dry run, and return the data of its review; None after validation errors."""
    context = page.site.context
    now = page.deadline_time
    tid = page.caller.tid or person_of(context, form.once["customer"])
    more = form.signers(context, tid)
    name = _name_of(calls, form, tid)
    typed = " ".join(form.once["name"].split())
    if form.errors:
        return None
    if offer.is_private and not form.once["time"]:
        seconds = find_default_duration(calls, offer.nodes[0].farm_id)
    more |= {"description": "" if rules.is_name(typed) else typed, "expiration_reservation": now + seconds}
    if offer.price:
        more["expiration_provisioning"] = compute_payment_deadline(now, now + seconds)
    form.requirements.network = name
    form.requirements.nodes = [node.node_id for node in offer.nodes]  # the price is for these nodes
    draft = form.draft(tid, more, takes_names=all("options" in node.features for node in offer.nodes))
    with form.locating():
        checked, notes = review_draft(calls, tid, name, draft, form.own_copies)
    form.takeovers = list_unasked_takeovers(calls, tid, [site.name for site in checked.status.sites], form.given)
    if form.takeovers:
        form.errors["all"] = TAKE_OVER
        return None
    default_renewal = [] if form.once["time"] else add_default_renewal(calls, checked)
    made = checked.reservation
    case = _case_of(page, checked)
    text = rules.signed_bytes("bound", json=made.json, purpose=rules.Purpose.customer, reservation_id=0, tid=tid)
    notes += check_folders(calls, tid, Version.read(calls, made.json))
    secrets = form.secrets()
    others = [pair for pair in form.given.multi_items() if pair[0] not in _OWN and pair[0] not in secrets]
    fields = QueryParams([*others, *secrets.multi_items()])
    return {
        "template": "review",
        "id": 0,
        "title": name,
        "question": "Deploy this?" if offer.is_private else "Order this?",
        **_summarize(page, calls, form, checked, case, [*_limits(form, offer, case), *_worded(page, offer, notes)]),
        "total": "" if offer.asked else sum_of(case.terms.prices),
        "seconds": seconds,
        "renewal": None if offer.is_private else {"until": FOREVER, "text": describe_consent(FOREVER)},
        "default_renewal": default_renewal,
        "passwords": form.passwords,
        "button": "Sign and deploy" if offer.is_private else "Sign the order",
        **signing(page, rules.Purpose.customer, tid, text),
        "json": made.json,
        "token": token_urlsafe(),
        "access": draft.access,
        "typed": without_secrets(fields, str(page.caller), page.site.form_key),
    }


def _summarize(
    page: PageRequest,
    calls: Manager,
    form: OrderForm,
    checked: ReservationWithStatus,
    case: ReservationState,
    notes: Iterable[str],
) -> PageData:
    """Return what the review says: the lines to read first, its rows, and the notes that are folded away."""
    tid = case.reservation.customer_tid
    after = rules.with_signature(case, rules.Purpose.customer, tid, page.deadline_time)
    remarks = _sort_remarks(case, notes)
    terms = dict(terms_of_order(page, case))
    important = [
        *_describe_open_ports(case),
        *map(sentence_of, warnings_in(page, case) if checked.status.warnings else ()),
        *remarks.warnings,
        *form.list_data_risks(),
        *terms.pop("Privacy", ()),
        *_describe_backups(case),
    ]
    steps = list(afterwards(page, after, rules.Purpose.customer, tid))
    return {
        "important": important,
        "ignored": remarks.ignored,
        "summary": [
            *summary_of(page, case, is_whole=True),
            *_describe_mounts(case),
            *form.list_rows(),
            *_records(calls, checked.status.sites),
            *terms.items(),
            *keep_in_mind((), remarks.others),
            *([("Afterwards", steps)] if len(steps) > 1 else ()),  # the last step is that it starts
        ],
    }


def _describe_mounts(case: ReservationState) -> Iterator[tuple[str, list[str]]]:
    """Yield the row that says where each volume is mounted."""
    data = case.reservation.data_reservation
    lines = []
    for volume in data.volumes if data.containers else ():
        places = [
            f"{mount.mountpoint} in {part_label(case, container.workload_id)}"
            for container in data.containers
            for mount in container.volumes
            if mount.volume_id == f"-{volume.workload_id}"
        ]
        lines.append(f"{part_label(case, volume.workload_id)}: {', '.join(places) or 'no service uses it'}")
    if lines:
        yield "Mounted", lines


def _name_of(calls: Manager, form: OrderForm, tid: int) -> str:
    """Return the name of the app. A default name that is taken gets a number."""
    typed = form.once["name"].strip().lower()
    stem = typed if rules.is_name(typed) else label_from(typed) or form.usual_name

    def is_taken(name: str) -> bool:
        return bool(calls.reservation_list(customer_tid=tid, state=list(rules.LIVE), name=name).reservations)

    if not is_taken(stem):
        return stem
    if form.is_named and (label_from(typed) or not typed):
        form.errors["name"] = (
            f"You have an app named {stem} already. Change that one on its page, or type another name."
        )
        return stem
    # The steps grow, so that a few calls are enough for a customer with thousands of apps.
    numbers = (step if step < 10 else int(1.5**step) for step in count(2))
    return next(name for number in numbers if not is_taken(name := f"{stem[:48]}-{number}"))


def _records(calls: Manager, sites: Sequence[StatusSite]) -> Iterator[tuple[str, list[str]]]:
    """Yield the DNS records that own domains need."""
    lines = [
        f"{record.name} {record.type} {record.value or f'the address of {site.cname}'}"
        for site in sites
        for record in dns_records(calls, site)
    ]
    if lines:
        yield "DNS", ["Your domain answers once you have added this where you manage it:", *lines]


def _sort_remarks(case: ReservationState, lines: Iterable[str]) -> _Remarks:
    """Sort the remarks of an order by their weight, and leave out those that repeat other parts of its review."""
    reach = {sentence for options in case.options for sentence in describe_reach(options)}
    remarks = _Remarks([], [], [])
    for line in lines:
        code = Message(line).code
        if line in reach or code == "route":  # the rows "Where" and "Afterwards" say that
            continue
        if code == "warning":
            remarks.warnings.append(line)
        elif code == "ignored":
            remarks.ignored.append(line)
        else:
            remarks.others.append(line)
    return remarks


def _describe_open_ports(case: ReservationState) -> Iterator[str]:
    for options in case.options:
        yield from describe_reach(rules.WorkloadOptions(name=options.name, ports=options.ports))


def _describe_backups(case: ReservationState) -> Iterator[str]:
    """Yield that an order with disks has no backups."""
    data = case.reservation.data_reservation
    if data.volumes:
        later = " Its page can turn them on." if data.containers else ""
        yield f"No backups: its data has one copy, on its node.{later}"


def _limits(form: OrderForm, offer: FarmOffer, case: ReservationState) -> Iterator[str]:
    """Yield limits of the app that its customer may not expect."""
    is_reached = form.names or any(options.ports or options.shared_networks for options in case.options)
    if form.requirements.containers and not is_reached:
        yield "It has no public name: only the devices that you connect to it reach it."
    if form.requirements.containers and not all("change" in each.features for each in offer.nodes):
        yield "Its node has older software, so you cannot change what runs there."


def _worded(page: PageRequest, offer: FarmOffer, remarks: Iterable[str]) -> Iterator[str]:
    """Yield the remarks of a draft for the review. A node without a name is called by its farm."""
    node_ids = {*offer.route.gateways, *(each.node_id for each in offer.nodes)}

    def name_node(found: re.Match[str]) -> str:
        if found["id"] not in node_ids:
            return found[0]
        noun = found["noun"] or ("the node " if found.start() else "The node ")
        return f"{noun}at {page.location(found['id']).farm}"

    for remark in map(word_remark, remarks):
        yield Message(_NODE_ID.sub(name_node, remark).replace("the reservation", "the order"), code=remark.code)


def _case_of(page: PageRequest, checked: ReservationWithStatus) -> ReservationState:
    """Build a `ReservationState` from the reply of a dry run."""
    made = checked.reservation
    status = checked.status
    made.id = 0
    placements = rules.placements_of(made.data_reservation)
    owners = {placement.node_id: page.location(placement.node_id).farmer_tid for placement in placements}
    prices = tuple(
        rules.Price(price.farm_id, price.farmer_tid, price.amount, price.currency, price.account, price.monthly)
        for price in status.prices
    )
    free = tuple({payment.farmer_tid for payment in status.payments if payment.state == rules.PaymentState.free})
    terms = rules.Terms(
        owners=owners, prices=prices, priced_from=page.deadline_time, free=free, sites=rules.sites_of(made.json)
    )
    terms = rules.with_fields(terms, grace=status.grace, is_private=status.private)
    farmers = sorted(set(owners.values()))
    options = rules.options_of(made.json)
    reserved = rules.node_resources(rules.workloads_of(made.data_reservation, options))
    tariffs = page.site.context.parties((), owners).tariffs
    terms = rules.with_fields(terms, rates=compute_rates(reserved, tariffs, rules.names_by_node(terms.sites)))
    return rules.open_case(
        made, farmers=farmers, placements=placements, customer_signed=False, terms=terms, options=options
    ).case


def register(page: PageRequest, given: QueryParams) -> str:
    """Register the reviewed order, and return the path of the page that signs it. Idempotent."""
    tid = page.caller.tid or person_of(page.site.context, given.get("tid", ""))
    order = {"customer_tid": tid, "json": given.get("json", "")}
    made = page.calls.reservation_register(reservation=order, idempotency_key=given.get("token", ""))
    return sign_path(made.id, rules.Purpose.customer, tid)
