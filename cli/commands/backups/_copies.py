"""What ``restore`` and ``move`` share: the options for the new reservation, and the last word about the old one."""

from __future__ import annotations

from typing import Annotated

from typer import Option

from ..._lazy import apps, rules
from ...reservations._changing import CommandRun

DURATION = """How long the new reservation runs; by default as long as the old one, and at least 30d. At a private farm
it gets years, and after leaving one 30d. With balances 30d, or what they cover, but at least 3d."""
NewDuration = Annotated[str, Option("--for", metavar="TIME", help=DURATION)]
NewNode = Annotated[str, Option("--node", metavar="NODE", help="The new node.")]
NewFarm = Annotated[str, Option("--farm", metavar="ID|NAME", help="The new farm, with any of its nodes.")]
GATEWAY = "Another gateway for its public names. By default they stay at theirs, if that works."
NewGateway = Annotated[str, Option("--gateway", metavar="NODE", help=GATEWAY)]
BACKUP = "The store or the URL for the backups of the new reservation; by default the same."
NewBackup = Annotated[str, Option("--backup", metavar="STORE|URL", help=BACKUP)]


def carry_out(run: CommandRun, plan: apps.Plan[apps.App], question: str) -> None:
    """Review and apply a plan, and say what is left of the app that it replaces."""
    session = run.session
    if isinstance(plan, apps.OrderPlan):
        run.access = ""
    app = run.carry_out(plan, question)
    old_id = app.status.replaces if app else 0
    if old_id and session.manager.reservation_get(reservation_id=old_id).next_action in rules.LIVE:
        command = session.command_line(f"down -v {old_id}")
        session.note(f"Once you have checked it, delete the old one: {command}", "")
