"""The page on which people order: a form, and the whole order in words before they sign it.

Each button of the form sends everything that was typed, so it also works without JavaScript. The server makes the
draft, and stores nothing before the customer agrees.
"""

from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from decimal import Decimal
from functools import partial, reduce
from math import ceil
from secrets import token_urlsafe
from types import SimpleNamespace
from typing import Any, NamedTuple

from msgspec.structs import asdict
from starlette.datastructures import QueryParams

from ..directory import nodes_with_room
from ..drafts import DATA, PAYING, Container, Wish, complete, default_image, draft_of, farms_with_room
from ..errors import InputError, WorkloadManagerError
from ..rules import (
    AcceptRule,
    Case,
    KnownEntries,
    PaymentState,
    Price,
    Purpose,
    Room,
    Terms,
    cores_of,
    open_case,
    options_of,
    placements_of,
    prices_of,
    signed_bytes,
    with_signature,
)
from ._order_again import Earlier
from ._order_form import PARTS, OrderForm, person_of
from ._sign_words import afterwards, keep_in_mind, signing, terms_of_order, words_of
from ._site import Facts, Redirect, Visit, sign_path
from ._words import title_of

_SIZES = {"image", "cpu", "memory", "disk", "size", "room", "machines", "time"}
"""The fields that decide where there is room, and what it costs."""

_MOST = 8
"""The places to choose from, and the nodes that are looked at in each. Others can be found by country."""


class Offer(NamedTuple):
    """A farm that can run the order, or several together."""

    farm_id: str  # 0 for several, or for the nodes that the customer named
    name: str
    town: str
    country: str
    price: str  # empty if there is nothing to pay, or the price is agreed elsewhere
    is_free: bool


def order_page(visit: Visit) -> Facts:
    """Return the data of the form or of the review, or register the order that was reviewed.

    Raises:
        Redirect: the page to sign the order.
    """
    given = visit.request.query_params if visit.form is None else visit.form
    again = visit.number("again", given)
    earlier = Earlier(visit, again) if again else None
    is_filled = earlier is not None and visit.form is None
    given = earlier.fields() if earlier and is_filled else given
    form, does = OrderForm(given, earlier), given.get("do", "") if visit.form else ""
    added = _change_parts(visit, form, given)
    wish, seconds = form.wish(), form.seconds()
    is_right = not any(name.partition("-")[0] in _SIZES for name in form.wrong)
    places = list[Offer]()
    with form.field("farm"):
        places += _places(visit, wish, seconds) if is_right else []
    near = [each for each in places if form.once["country"] == each.country] or places
    is_any = wish.nodes or form.once["farm"] in ("", "0")
    chosen = next((each for each in near if is_any or form.once["farm"] == each.farm_id), None)
    if near and not chosen:
        form.wrong["farm"] = "There is no room for this where you chose. This is the next place."
    try:
        if does == "keep":
            form.wrong["all"] = "Nothing was ordered."
            raise Redirect(_register(visit, given))
        if does == "review" and chosen and not form.wrong:
            return _review(visit, given, form, wish, chosen, seconds)
    except WorkloadManagerError as error:
        form.note(error)
    listed = near[:_MOST]
    return {
        "may_store": not any(each["secrets"] for each in form.parts["container"]),
        "form": form,
        "again": again,
        "left_out": list(earlier.left_out()) if earlier else [],
        "added": added,
        "is_sent": does == "review",
        "wrong": form.wrong if does or is_filled else {"farm": form.wrong.get("farm")},  # not while somebody types
        "is_right": is_right,
        "countries": sorted({each.country for each in places} - {""}),
        "places": [*listed, *([chosen] if chosen and chosen not in listed else [])],
        "more": len(near) - _MOST,
        "chosen": chosen or next(iter(near), None),
    }


def _change_parts(visit: Visit, form: OrderForm, given: QueryParams) -> str:
    """Add or remove the part of the order whose button was pressed. Return the kind that was added."""
    added, (kind, _, number) = given.get("add", ""), given.get("drop", "").partition("-")
    if visit.form is None and not any(parts for kind, parts in form.parts.items() if kind != "computer"):
        added = "container"
    if kind in PARTS:
        form.parts[kind] = [each for place, each in enumerate(form.parts[kind], 1) if str(place) != number]
    if added not in PARTS:
        return ""
    new = dict(PARTS[added])
    if added == "container":
        with suppress(WorkloadManagerError):  # there is no node yet
            new["image"] = default_image(_calls(visit), Wish(containers=[Container()]))
    form.parts[added].append(new)
    return added if visit.form else ""


def _calls(visit: Visit) -> Any:  # noqa: ANN401 - what drafts need of a workload manager
    """Return the calls that make a draft, made as the user."""
    calls = {name: partial(visit.call, name) for name in ("nodes_resolve", "reservation_list")}
    return SimpleNamespace(directory=visit.site.context.directory, nodes_find=partial(_nodes_find, visit), **calls)


def _nodes_find(
    visit: Visit,
    *,
    farm_id: int = 0,
    country: str = "",
    millicores: int = 0,
    containers: int = 0,
    gateways: bool = False,
    **room: int,
) -> SimpleNamespace:
    """Do what the call of this name does, in a tenth of its time: of several farms, with a few nodes of each."""
    nodes, numbers = [], Counter[int]()
    wanted = Room(**room)._replace(cpu=cores_of(millicores)) if millicores else Room(**room)
    for node in nodes_with_room(visit.site.context, wanted, farm_id, country=country, containers=containers):
        numbers[node.farm_id] += 1
        if node.availability.gateway or (not gateways and (farm_id or numbers[node.farm_id] <= _MOST)):
            offer, free = node.availability, Room._make(max(amount, 0) for amount in node.total.minus(node.reserved))
            facts = asdict(offer) | {"approved": not offer.waits, "seen": node.seen}
            facts |= {"node_id": node.node_id, "farm_id": node.farm_id, "location": node.location}
            nodes.append(SimpleNamespace(known=any(node.total), total=node.total, free=free, **facts))
    return SimpleNamespace(nodes=nodes)


def _places(visit: Visit, wish: Wish, seconds: int) -> list[Offer]:
    """Return the farms that can run an order, the free and the cheapest first, and those without a price last.

    Prices in different currencies cannot be compared, so the currency of most farms comes first.
    """
    farms = farms_with_room(_calls(visit), wish) if wish.parts() else {}
    known = visit.site.context.parties((), {node.node_id for rooms in farms.values() for node, _ in rooms})
    tariffs = known.tariffs
    currencies = Counter(each.currency for each in {each.farm_id: each for each in tariffs.values()}.values())
    found = []
    for farm_id, rooms in farms.items():
        prices = prices_of([(node.node_id, room) for node, room in rooms], tariffs, seconds)  # one for each farm
        price, text = next(iter(prices), None), " and ".join(f"{each.amount} {each.currency}" for each in prices)
        rank = (-currencies[price.currency], price.currency, Decimal(price.amount)) if price else (1, "", Decimal(0))
        if is_free := not prices and _is_free(known, rooms, visit.caller.tid, seconds):
            rank = (-currencies.total() - 1, "", Decimal(0))
        names = {node.farm_id: visit.place(node.node_id).farm for node, _ in rooms}
        name = " and ".join(names[each] for each in sorted(names))
        towns = {(node.location.city, node.location.country) for node, _ in rooms}
        town, country = min(towns) if farm_id or len(towns) == 1 else ("", "")
        found.append((rank, Offer(str(farm_id), name, town, country, text, is_free)))
    return [place for _, place in sorted(found)]


def _is_free(known: KnownEntries, rooms: Sequence[tuple[Any, Room]], tid: int, seconds: int) -> bool:
    """Return whether room that has no price costs nothing, rather than what is agreed with its farmer."""
    whole = reduce(Room.plus, (room for _, room in rooms))
    rules = [
        known.accept_rules.get(node.node_id, AcceptRule())
        for node, _ in rooms
        if node.node_id not in known.tariffs and node.node_id not in known.free_nodes
    ]
    return all(tid in rule.customers or rule.allows(whole, seconds) for rule in rules)


def _review(visit: Visit, given: QueryParams, form: OrderForm, wish: Wish, place: Offer, seconds: int) -> Facts:
    """Make the draft, check that it can be registered, and return the data of the page that shows it."""
    context, now = visit.site.context, visit.deadline_time
    tid = visit.caller.tid or person_of(context, form.once["customer"])
    signers = form.signers(context, tid)
    if form.wrong:
        raise InputError("correct who has to sign first")
    wish.farm_id = int(place.farm_id)
    draft = draft_of(_calls(visit), tid, wish)
    data = {"description": form.once["description"], "expiration_reservation": now + seconds, **draft.data}
    if place.price:
        data["expiration_provisioning"] = now + min(PAYING, seconds)
    for container in data.get("containers", ()):  # a fraction of a core is one of its options
        container["capacity"]["cpu"] = ceil(container["capacity"]["cpu"])
    order = complete(context.registry, {"customer_tid": tid, DATA: data | signers}, now)
    unlike = form.earlier.copy(order[DATA], form.copies, tid) if form.earlier else []
    checked = visit.call("reservation_register", reservation=order, dry_run=True, status=True)
    made, case = checked.reservation, _case_of(visit, checked)
    after = with_signature(case, Purpose.customer, tid, now)
    text = signed_bytes("bound", json=made.json, purpose=Purpose.customer, reservation_id=0, tid=tid)
    return {
        "template": "review",
        "id": 0,
        "title": title_of(case),
        "question": "Order this?",
        "words": [
            *words_of(visit, case, is_whole=True),
            *terms_of_order(visit, case),
            *keep_in_mind(checked.status.warnings, [*draft.remarks, *unlike]),
            ("Afterwards", afterwards(visit, after, Purpose.customer, tid)),
        ],
        "button": "Sign the order",
        **signing(visit, Purpose.customer, tid, text),
        "json": made.json,
        "token": token_urlsafe(),
        "access": draft.access,
        "typed": [(name, value) for name, value in given.multi_items() if name not in ("do", "json", "token", "tid")],
    }


def _case_of(visit: Visit, checked: Any) -> Case:  # noqa: ANN401 - the reply of a call
    """Return the reservation of a dry run, with the terms that its status tells."""
    made, status = checked.reservation, checked.status
    made.id = 0
    placements = placements_of(made.data_reservation)
    owners = {each.node_id: visit.place(each.node_id).farmer_tid for each in placements}
    prices = [Price(*[getattr(each, name) for name in Price.__struct_fields__]) for each in status.prices]
    free = {each.farmer_tid for each in status.payments if each.state == PaymentState.free}
    terms = Terms(owners=owners, prices=tuple(prices), priced=visit.deadline_time, free=tuple(free))
    farmers, options = sorted(set(owners.values())), options_of(made.json)
    return open_case(
        made, farmers=farmers, placements=placements, customer_signed=False, terms=terms, options=options
    ).case


def _register(visit: Visit, given: QueryParams) -> str:
    """Register an order as it was shown, once, and return the path on which the customer signs it."""
    tid = visit.caller.tid or person_of(visit.site.context, given.get("tid", ""))
    order = {"customer_tid": tid, "json": given.get("json", "")}
    made = visit.call("reservation_register", reservation=order, idempotency_key=given.get("token", ""))
    return sign_path(made.id, Purpose.customer, tid)
