"""Keeps an outage of the server from using up grace periods (``docs/reference/expiry.md``)."""

from ...bcdb import Filter
from ...rules import ClockConfirmed, NextAction
from ..runtime._context import Context
from ._changes import Cause, change_each, expire_due


def postpone_grace_periods(context: Context, gap: int, who: str) -> None:
    """Let the running grace periods keep the time that they have left, before deadlines skip ``gap`` seconds."""
    if gap <= 0:
        return
    expire_due(context)
    with context.store.read() as reader:
        records = reader.find(Filter(states=(int(NextAction.deploy),)))
        suspended_ids = [record.id for record in records if context.documents.read_terms(record).suspended]
    cause = Cause(ClockConfirmed.name, who, context.clock(), context.deadline_time())
    change_each(context, suspended_ids, ClockConfirmed(gap), cause)
