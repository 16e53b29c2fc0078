"""The call `workload_get`."""

from ..engine.runtime._access import Role, handed_out
from ..engine.runtime._call import CallActor
from ..engine.runtime._declaration import Access
from ..engine.transactions._changes import case_of
from ..engine.transactions._reading import reading
from ..rules import Workload, envelope, parse_gwid


class WorkloadGet(CallActor):
    """Return one workload, in any state of its reservation.

    For logged-in users, workloads of other people's reservations have no secrets, environment, options and signature.

    Errors: ``input`` if the id does not look like ``12-3``; ``not_found`` if there is no such workload;
    ``permission`` for a node if the workload is not on it.

    ```in
    gwid = (S)   # the global workload id, <reservation id>-<workload id>
    ```

    ```out
    !tfgrid.workloads.reservation.workload.1
    ```
    """

    _positional = ("gwid",)
    _access = Access.session

    def workload_get(self, *, gwid: str) -> Workload:
        parsed = parse_gwid(gwid)
        context = self._context
        caller = self._caller
        with reading(context) as reader:
            case = case_of(context, reader, parsed, path="gwid")
        if caller.role is Role.node:
            case.check_placed(parsed.workload_id, caller.node_id, path="gwid")
        visible = handed_out(caller, case)
        return envelope(visible, parsed.workload_id, context.documents.workload, node_id=caller.node_id)
