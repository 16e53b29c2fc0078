"""How ``setup`` and ``node join`` ask to open the firewalls that a machine already has."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from typing import TYPE_CHECKING

import typer

from ....errors import Unavailable, printable
from ..._session import Session

if TYPE_CHECKING:
    from ....node.firewalls._openings import RequiredTraffic
    from ....node.firewalls._rules import Blockage


def read_blockages(session: Session, needs: RequiredTraffic) -> list[Blockage]:
    """Return what the firewalls block. If they cannot be read, only warn of that."""
    from ....node.firewalls._openings import find_blockages

    try:
        return find_blockages(needs)
    except RuntimeError as error:
        session.note(f"Warning: the rules of the firewall cannot be read: {printable(str(error))}")
        return []


def _show_rules(session: Session, blockages: Sequence[Blockage]) -> None:
    """Print the commands that would open the firewall."""
    if commands := [blockage.command for blockage in blockages if blockage.command]:
        session.note("The firewall of this machine needs these rules:")
        for command in commands:
            session.note(f"  {shlex.join(command)}")


def offer_to_open(session: Session, needs: RequiredTraffic, *, choice: bool | None, yes: bool = False) -> bool | None:
    """Do as `ask_to_open` does, for a node."""
    from ....node.firewalls._openings import has_openings

    if choice is None and has_openings():  # nothing is blocked now, but it would be after a reboot
        choice = True
    question = "May the node add and keep them, and one for each WireGuard tunnel and each port that you open?"
    return ask_to_open(session, needs, question, choice=choice, yes=yes)


def ask_to_open(
    session: Session, needs: RequiredTraffic, question: str, *, choice: bool | None, yes: bool
) -> bool | None:
    """Show the rules that are missing, and add them with the user's consent. Return the value for --open-firewall."""
    from ....node.firewalls._openings import open_blockages

    blockages = [blockage for blockage in read_blockages(session, needs) if blockage.command]
    if not blockages:
        return choice
    _show_rules(session, blockages)
    if choice is None and (yes or (session.can_ask and typer.confirm(question, default=True, err=True))):
        choice = True
    if choice:
        try:
            open_blockages(read_blockages(session, needs))  # rules can have moved while the question was open
        except RuntimeError as error:
            raise Unavailable(f"the firewall cannot be opened: {printable(str(error))}") from error
        session.note("They are added, and come back after each reboot.")
    return choice
