"""An app whose text has ``"awaits_data": true`` is stopped until a revision says false.

Only meanwhile does its node let the customer fill its volumes, and it takes no snapshot of them.
"""

from collections.abc import Sequence

from ...errors import Problem
from ..hosting._signed_text import AWAITS_DATA, read_awaits_data
from ..reservation._enums import WorkloadKind
from ..reservation._state import WorkloadRef

FILL_FEATURE = "fill"
NOT_FILLED = "it has not got all of its data from Docker yet; repeat up --from-docker, or delete it with down -v"


def check_awaited_data(current_text: str, text: str, workloads: Sequence[WorkloadRef]) -> list[Problem]:
    """Refuse a revision that could start an app on half of its data, or open one for filling that may have run."""
    awaits = read_awaits_data(text)
    path = f"json.{AWAITS_DATA}"
    if not read_awaits_data(current_text):
        return [Problem("is only for a new reservation, as its volumes are overwritten", path)] if awaits else []
    services = [ref for ref in workloads if ref.kind is WorkloadKind.container and not ref.is_backup]
    if awaits is None or (awaits and not all(ref.options and ref.options.stopped for ref in services)):
        return [Problem(NOT_FILLED, path)]
    return []
