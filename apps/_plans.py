"""Plans: what an operation would do, before anything is signed."""

import threading
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from typing import Any

from .. import drafts
from ..errors import Conflict
from ..models.replies import StatusPrice
from ._app import App
from ._context import OperationContext
from ._events import Event, OnEvent


@dataclass(kw_only=True, repr=False)
class Plan[Result]:
    """The base of all plans: a preview of an operation on an app, which the customer reviews and then applies.

    Its guards have run, and nothing is signed before `apply`.
    """

    summary: str  # what it is about, in one line
    reservation_id: int = 0  # 0 for a new reservation
    warnings: list[str] = field(default_factory=list)  # what the customer should know before she signs
    prices: Sequence[StatusPrice] = ()  # what the customer will have to pay, by farm
    text: str = ""  # the JSON of the reservation or revision to sign; empty if there is none
    needs_confirmation: bool = True  # whether to ask a person first; False, for example, if nothing differs
    built: Mapping[str, str] | None = None  # the new images by service; None if no service has ``build``
    objection: Conflict | None = None  # why the customer has to consent first; see `ConsentNeeded`
    renews_until: int = 0  # if it also agrees to renewals, their latest end in Unix time
    _execution: tuple[OperationContext, Callable[[OperationContext], Result]] | None = field(default=None, init=False)

    def __repr__(self) -> str:
        return f"<{type(self).__name__}: {self.summary}>"

    def apply(
        self, *, on_event: OnEvent | None = None, timeout: float | None = None, cancel: threading.Event | None = None
    ) -> Result:
        """Sign the plan, and wait until the nodes have carried it out.

        ``on_event`` and ``timeout`` replace those of the `Client`. Any thread can set ``cancel``.

        Raises:
            Cancelled: ``cancel`` is set.
            SignaturesNeeded: others have to sign. An up, a move or a restore then goes on with its next plan.
            WorkloadsFailed: a node could not run it.
            Conflict: the app has changed since the plan was made.
            Unavailable: the timeout has passed. What is signed stays signed.
        """
        if self.objection:
            raise self.objection
        if self._execution is None:
            raise Conflict("this plan can only be read, as it was made for a dry run or without a key")
        context, steps = self._execution
        context = replace(context, on_event=on_event or context.on_event, warned=list(self.warnings))
        if timeout is not None:
            context = replace(context, timeout=timeout)
        if cancel is not None:
            context = replace(context, cancel=cancel)
        context.check_cancelled()
        return steps(context)


class ConsentNeeded(Conflict):
    """Raised when a planned operation on an app is risky, and the customer has not agreed to the risk.

    A plan would lose data or is likely a mistake. The message names the argument with which to go on.

    Attributes:
        plan: that plan, to be shown. It cannot be applied.
    """

    def __init__[Result](self, plan: Plan[Result], objection: Conflict) -> None:
        super().__init__(objection.message, next_step=objection.next_step)
        self.plan = plan
        for note in getattr(objection, "__notes__", ()):
            self.add_note(note)

    def __getstate__(self) -> dict[str, Any]:
        """Pickle only what all plans have. The rest of a plan can refer to its connection."""
        shown = {part.name: getattr(self.plan, part.name) for part in fields(Plan) if part.init}
        return {**vars(self), "plan": Plan(**shown)}


def attach_steps[Result](
    plan: Plan[Result], context: OperationContext, steps: Callable[[OperationContext], Result]
) -> Plan[Result]:
    """Give a plan the steps that `Plan.apply` runs, and the warnings that came up while it was made.

    Raises:
        ConsentNeeded: the plan has an objection.
    """
    plan.warnings = list(dict.fromkeys(map(str, [*context.warned, *plan.warnings])))
    if plan.objection:
        raise ConsentNeeded(plan, plan.objection)
    if not context.dry_run:
        plan._execution = (context, steps)  # noqa: SLF001 - a method for this would be public
    return plan


@dataclass(kw_only=True, repr=False)
class OrderPlan(Plan[App]):
    """The plan to order a new reservation, which the customer reviews before signing."""

    order: drafts.NewOrder  # its ``dry_run`` has the reservation, and the status that it would get
    replaced: App | None = None  # the live app that it takes over from, in a move or a restore


@dataclass(kw_only=True, repr=False)
class ChangePlan(Plan[App]):
    """The plan to change an existing app by a new revision, which the customer reviews before signing."""

    change: drafts.Change  # its ``dry_run`` has a step for each workload that changes
    reach: Sequence[str] = ()  # those of its warnings that are about open ports, shared networks and shared folders


@dataclass(kw_only=True, repr=False)
class DeletionPlan(Plan[App]):
    """The plan to delete an app with its data."""

    app: App


@dataclass(kw_only=True, repr=False)
class ExtensionPlan(Plan[App]):
    """The plan to extend an app's reservation, so that the app expires later."""

    app: App
    until: int  # Unix time


@dataclass(frozen=True)
class FurtherPlan(Event):
    """An event with the preview of an extra revision that a running operation on an app could not show at first."""

    plan: ChangePlan
