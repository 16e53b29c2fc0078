"""The base classes of the calls that report on a workload."""

from ... import rules
from ...errors import printable
from ..runtime._access import reports_unsigned
from ..runtime._declaration import Access
from ._changes import ChangingCall, case_of

ASSUMED = "deletion_assumed"
"""The call in the history if the server reports for an old node, which does not report deletions."""
_MAX_LINE_LENGTH = 200  # the maximum length of a message or a reason; longer ones are cut


class StateCall(ChangingCall):
    """The base of the API actors that change a reservation, and reply with only its state (``next_action``)."""

    _access = Access.session
    _blocks = {  # noqa: RUF012 - as the base has it
        "out": 'next_action = "create,sign,pay,deploy,delete,invalid,deleted" (E)   # the state of the reservation'
    }

    def _state(self, case: rules.ReservationState) -> object:
        return self._output.new(next_action=int(case.state))


class ReportingCall(StateCall):
    """The base of the actors that take a node's report on a workload; it finds the reservation and that node."""

    def _find_reporter(
        self, gwid: rules.Gwid, node_id: str, *, path: str, report: rules.SignedReport | None = None
    ) -> tuple[rules.ReservationState, str]:
        """Return the reservation of a workload, and the node that reports on it, or refuse as `reporter_of` does.

        ``path`` is the argument with the id of the workload. Raises `NotFound` if there is no such workload.
        """
        context = self._context
        caller = self._caller
        with context.store.read() as reader:
            case = case_of(context, reader, gwid, path=path)
        nodes = {placement.node_id for placement in case.placements if placement.workload_id == gwid.workload_id}
        return case, rules.reporter_of(
            case,
            gwid.workload_id,
            report=report,
            node_id=node_id,
            likely=caller.nodes,
            node_keys={name: context.node_key_of(name) for name in nodes},
            unsigned=context.settings.unsigned_results and reports_unsigned(caller),
        )


def stored_line(message: str) -> str:
    """Return a message as one printable line of limited length."""
    words = message.split(maxsplit=_MAX_LINE_LENGTH)
    line = printable(" ".join(words)[: _MAX_LINE_LENGTH + 1])
    return line if len(line) <= _MAX_LINE_LENGTH else f"{line[: _MAX_LINE_LENGTH - 1]}…"
