"""Keeps an outage or a restore of the server from using up grace periods (``docs/paying.md``)."""

from contextlib import suppress
from functools import partial

from ...bcdb import Filter, Transaction
from ...errors import Internal
from ...rules import NextAction, Transition
from ...rules.lifecycle._events import ClockConfirmed
from ...rules.lifecycle._recovering import give_notice
from ..runtime._context import Context
from ._changes import ChangeCause, change_each, current_case, expire_due, in_parts, record_of, write_step


def postpone_grace_periods(context: Context, gap: int, who: str) -> None:
    """Let the running grace periods keep the time that they have left, before deadlines skip ``gap`` seconds."""
    if gap <= 0:
        return
    expire_due(context)
    with context.store.read() as reader:
        records = reader.find(Filter(states=(int(NextAction.deploy),)))
        suspended_ids = [record.id for record in records if context.documents.read_terms(record).suspended]
    cause = ChangeCause(ClockConfirmed.name, who, context.clock(), context.deadline_time())
    change_each(context, suspended_ids, ClockConfirmed(gap), cause)


def announce_restore(context: Context, last_id: int, cause: ChangeCause) -> None:
    """Note a restore in the deployed reservations from before it, whose customers are then told, and get time."""
    now = cause.deadline_time

    def change(reservation_ids: list[int], transaction: Transaction) -> None:
        for reservation_id in reservation_ids:
            with suppress(Internal):  # it is damaged
                case = current_case(context, transaction, record_of(transaction, reservation_id), now)
                write_step(context, transaction, Transition(give_notice(case, now)), cause, before=case)

    with context.store.read() as reader:
        deployed = list(reader.find_ids(Filter(states=(int(NextAction.deploy),), to_id=last_id)))
    for part in in_parts(deployed):
        context.store.write(partial(change, part))
