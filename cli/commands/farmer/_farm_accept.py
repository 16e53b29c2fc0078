"""A farm's acceptance rule, by which reservations start without confirmation: its options and its description."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Annotated, TypedDict

from typer import Option

from ....common.amounts import duration_in, millicores_in, size_in
from ....common.words import EVERYBODY, NOBODY, duration, size
from ....errors import InputError, NotFound, printable
from ..._lazy import drafts, rules
from ..._session import Session
from ..._text import NOT_SET
from ._farm_prices import costs_something

if TYPE_CHECKING:
    from ....models.replies import FarmTerms

ACCEPT = "A customer whose reservations start on credit, without your confirmation; can be repeated. Or the word \
everybody, for all reservations that cost nothing; or nobody, to remove the accept rule."
NO_ACCEPT = "Undo --accept for a customer, or for everybody; can be repeated."
_LIMIT = "With --accept everybody: {}; none removes the limit."
_DISK = _LIMIT.format("the disk space of one customer, as 50GiB")
_TIME = _LIMIT.format("how far ahead a reservation can end, as 7d")
NoAccept = Annotated[list[str] | None, Option("--no-accept", metavar="TID|NAME", help=NO_ACCEPT)]
CREDIT = "What a trusted customer can owe you; none removes the limit."
PREPAID = "Offer balances: what a customer's deposits cover starts without your confirmation."
REFUSE = "A customer who can no longer order, extend or enlarge anything here; can be repeated."
Refuse = Annotated[list[str] | None, Option(metavar="TID|NAME", help=REFUSE)]
NoRefuse = Annotated[list[str] | None, Option("--no-refuse", metavar="TID|NAME", help="Undo --refuse.")]

_NO_LIMIT = frozenset({"none", "no", "unlimited", "0"})


@dataclass(frozen=True, kw_only=True)
class RuleFlags:
    """The command-line options for a farm's rule on which reservations start without the farmer's confirmation.

    The options of ``farm add`` and ``farm edit`` that set the rule, as they were typed.
    """

    prepaid: Annotated[bool | None, Option("--prepaid/--no-prepaid", help=PREPAID, show_default=False)] = None
    accept: Annotated[list[str] | None, Option(metavar="TID|NAME", help=ACCEPT)] = None
    max_cpu: Annotated[str, Option(metavar="CORES", help=_LIMIT.format("the cores of one customer, as 2 or 0.5"))] = ""
    max_memory: Annotated[str, Option(metavar="SIZE", help=_LIMIT.format("the memory of one customer, as 4GiB"))] = ""
    max_disk: Annotated[str, Option(metavar="SIZE", help=_DISK)] = ""
    max_time: Annotated[str, Option(metavar="DURATION", help=_TIME)] = ""
    max_credit: Annotated[str, Option(metavar="AMOUNT", help=CREDIT)] = ""


class RuleChanges(TypedDict, total=False):
    """The changes to a farm's rule on which reservations start without the farmer's confirmation.

    The arguments of `farms_accept` that the options give.
    """

    add: list[int]
    remove: list[int]
    everybody: bool
    prepaid: bool
    millicores: int
    memory: int
    disk: int
    seconds: int
    credit: str
    refuse: list[int]
    admit: list[int]


def limit_arguments(typed: RuleFlags) -> RuleChanges:
    """Return the arguments of `farms_accept` for the limits that are given."""
    limits = RuleChanges()
    if typed.max_cpu:
        limits["millicores"] = _read_limit(typed.max_cpu, "--max-cpu", millicores_in)
    if typed.max_memory:
        limits["memory"] = _read_limit(typed.max_memory, "--max-memory", partial(size_in, unit="MiB"))
    if typed.max_disk:
        limits["disk"] = _read_limit(typed.max_disk, "--max-disk", partial(size_in, unit="GiB"))
    if typed.max_time:
        limits["seconds"] = _read_limit(typed.max_time, "--max-time", _seconds_in)
    if typed.max_credit:
        limits["credit"] = typed.max_credit
    if typed.prepaid is not None:
        limits["prepaid"] = typed.prepaid
    return limits


def _read_limit(text: str, option: str, parse: Callable[..., int]) -> int:
    """Return the limit that an option gives; 0 for none."""
    limit = 0 if text.strip().lower() in _NO_LIMIT else parse(text, path=option)
    if limit >= NOT_SET:
        raise InputError(f'"{printable(text)}" is too much; for no limit, write none', path=option)
    return limit


def _seconds_in(text: str, *, path: str) -> int:
    try:
        seconds = duration_in(text)
    except InputError as error:
        raise InputError(error.message, path=path) from error
    if seconds is None:
        raise InputError(f'"{printable(text)}" is not a duration; examples: 12h, 7d, "3 months"', path=path)
    return seconds


def customer_arguments(
    session: Session, accept: Sequence[str], no_accept: Sequence[str] = (), farm_id: int = 0
) -> RuleChanges:
    """Return the arguments of `farms_accept` for ``--accept`` and ``--no-accept``, at a farm or a new one."""
    wanted = {text.strip().lower() for text in accept}
    unwanted = {text.strip().lower() for text in no_accept}
    trusted = session.manager.farms_terms(farm_id=farm_id).customers if farm_id and (accept or no_accept) else []
    add = [_customer(session, text, "--accept") for text in _names(accept)]
    gone = {str(tid): tid for tid in trusted}  # a user who was removed has only her id
    remove = [gone.get(text) or _customer(session, text, "--no-accept") for text in _names(no_accept)]
    if set(add) & set(remove) or (wanted & EVERYBODY and unwanted & EVERYBODY):
        raise InputError("names somebody whom --accept names, too; give only one of them", path="--no-accept")
    if unwanted & NOBODY:
        raise InputError("needs a customer, or everybody; --accept nobody takes all of it back", path="--no-accept")
    if wanted & NOBODY:
        remove += [tid for tid in trusted if tid not in add]
    arguments = RuleChanges()
    if add:
        arguments["add"] = add
    if remove:
        arguments["remove"] = remove
    if wanted & (EVERYBODY | NOBODY) or unwanted & EVERYBODY:
        arguments["everybody"] = bool(wanted & EVERYBODY)
    return arguments


def refusal_arguments(session: Session, refuse: Sequence[str], no_refuse: Sequence[str]) -> RuleChanges:
    """Return the arguments of `farms_accept` for ``--refuse`` and ``--no-refuse``."""
    arguments = RuleChanges()
    if refuse:
        arguments["refuse"] = [_customer(session, text.strip(), "--refuse") for text in refuse]
    if no_refuse:  # a user who was removed has only her id
        texts = [text.strip() for text in no_refuse]
        arguments["admit"] = [
            int(text) if text.isdecimal() else _customer(session, text, "--no-refuse") for text in texts
        ]
    return arguments


def describe_refused(session: Session, terms: FarmTerms) -> str:
    """Return the names of the customers whom a farm refuses."""
    return ", ".join(_name_of(session, tid) for tid in terms.refused)


def refusal_notes(session: Session, terms: FarmTerms, given: RuleChanges) -> Iterator[str]:
    """Yield what a changed rule does not keep a customer from."""
    for tid in given.get("refuse", ()):
        command = session.command_line(f"reservation list --farm {terms.farm_id} --customer {tid} --state deploy")
        yield f"The apps of {_name_of(session, tid)} run until their ends, unless you suspend them; see {command}"
    if terms.everybody and (given.get("everybody") or given.get("refuse")):
        yield "As you accept everybody, a customer whom you refuse can come back under another name."
    for tid in given.get("remove", ()):
        if (terms.everybody or terms.prepaid) and tid not in terms.refused:
            command = session.command_line(f"farm edit {terms.farm_id} --refuse {tid}")
            yield f"{_name_of(session, tid)} is still accepted like everybody else. To change that: {command}"


def _names(texts: Sequence[str]) -> list[str]:
    return [text.strip() for text in texts if text.strip().lower() not in EVERYBODY | NOBODY]


def _customer(session: Session, text: str, option: str) -> int:
    try:
        return drafts.user_of(session.manager, text)
    except NotFound as error:
        advice = "; repeat the option for each customer" if "," in text else ""
        raise NotFound(f"{error.message}{advice}", path=option, next_step="user list") from error


def describe_rule(session: Session, terms: FarmTerms) -> dict[str, str] | str:
    """Describe whose reservations a farm accepts automatically."""
    parts = {}
    if terms.customers:
        label = "privately" if terms.private else "on credit"
        if terms.credit and not terms.private:
            label += f", each up to {terms.credit} {terms.currency}"
        parts[label] = ", ".join(_name_of(session, tid) for tid in terms.customers)
    if terms.prepaid:
        parts["if a balance covers them"] = "everybody"
    if terms.everybody:
        limits = ", ".join(filter(None, _limits(terms).values()))
        parts["if they cost nothing"] = f"everybody, up to {limits}" if limits else "everybody, without limits"
    return parts or "none"


def rule_notes(terms: FarmTerms, given: RuleChanges) -> Iterator[str]:
    """Yield notes on an acceptance rule that was just changed with the ``given`` arguments."""
    limits = _limits(terms)
    if terms.private:
        yield "The farm is private: the apps of these customers start at once, and run for years."
    elif given.get("add") and not terms.credit:
        yield "Reservations of trusted customers start whatever they cost; you confirm their payments when they arrive."
        yield "--max-credit limits what each of them can owe."
    if given.get("remove") or given.get("everybody") is False:
        yield "What has started goes on until its end."
    yield from _note_balances(terms, given)
    if not terms.everybody:
        if any(given.get(name) for name in ("millicores", "memory", "disk", "seconds")):
            yield "The limits count only with --accept everybody; trusted customers have none."
        return
    if not terms.currency:
        yield "The farm has no prices, so anybody's reservation starts for free, while the node has capacity."
    elif costs_something(terms):
        yield "Everybody's reservations start only if they cost nothing, as on a node with --free-to-use."
    missing = [option for option, limit in limits.items() if not limit]
    if len(missing) == len(limits):
        yield f"Without limits, one customer can take the whole farm; set them with {', '.join(missing)}."
    elif missing:
        yield f"Without {', '.join(missing)}, one customer can take as much of that as she likes."


def _note_balances(terms: FarmTerms, given: RuleChanges) -> Iterator[str]:
    if given.get("prepaid") and not (terms.currency and costs_something(terms)):
        yield "A balance pays only for what has a price; set yours with --price."
    if given.get("prepaid") is False:
        yield "Renewals wait for your confirmation again. Return what is left of the balances with farm deposit --back."


def _limits(terms: FarmTerms) -> dict[str, str]:
    """Return the limits for everybody in words, by their options; empty for none."""
    cores = rules.cores_of(terms.millicores)
    return {
        "--max-cpu": f"{cores:g} {'core' if cores == 1 else 'cores'}" if cores else "",
        "--max-memory": f"{size(terms.memory, 'MiB')} of memory" if terms.memory else "",
        "--max-disk": f"{size(terms.disk, 'GiB')} of disk" if terms.disk else "",
        "--max-time": duration(terms.seconds) if terms.seconds else "",
    }


def _name_of(session: Session, tid: int) -> str:
    with suppress(NotFound):
        return session.manager.phonebook.get(tid).name
    return f"{tid} (removed)"
