"""What the plan of a revision by `up` says about sealed values, and about what the file cannot change."""

from collections.abc import Iterator

from ..common.words import date
from ._plan import PlannedData
from .inputs._spec import Spec
from .revisions._base import RevisionBase
from .revisions._propose import Change


def select_remarks(made: PlannedData, change: Change) -> list[str]:
    """Return those remarks of a plan that concern its revision. What was sealed before needs no second mention."""
    if not change.text:
        return []
    seals_more = any(box in change.text and box not in change.present.current.text for box in made.plaintexts)
    return [remark for remark in made.remarks if seals_more or remark != made.sealing]


def describe_kept(spec: Spec, present: RevisionBase, kept: list[str]) -> Iterator[str]:
    """Yield what stays as it is: the values that this computer lacks, and the end."""
    if kept:
        yield f"This computer lacks {', '.join(kept)}: the reservation keeps what it has."
        if variables := [name for name in kept if name.isidentifier()]:
            yield f"To drop the value of a variable, and get its default, set it to nothing: {variables[0]}="
    end = spec.terms.get("expiration_reservation")
    first = present.current.data["expiration_reservation"]
    if isinstance(end, int) and end not in (first, present.reply.status.ends):
        yield f"It runs until {date(present.reply.status.ends)}: only reservation extend moves its end."


def describe_resealing(made: PlannedData, kept: list[str], *, has_compared: bool) -> Iterator[str]:
    """Yield what follows for a revision that is written without the customer's key."""
    if made.plaintexts and not has_compared:
        yield "The server cannot compare sealed values, so all that you have pasted or typed count as changed."
    if kept:
        yield f"What reads {', '.join(kept)} stays as it is, even if you have changed that line of the file."
