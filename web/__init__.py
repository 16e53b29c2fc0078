"""The dashboard (``docs/reference/dashboard.md``). The server adds its routes to those of the API.

Begin with `_routes`, which names the template and the function for each address. The functions are in ``order/``,
``app/``, ``change/``, ``backups/``, ``farm/`` and ``grid/``. ``page/`` has what they share.
"""

from ._routes import NameRoute as NameRoute
from ._routes import compile_templates as compile_templates
from ._routes import dashboard_routes, missing_page
from .page._history import revisions_in as revisions_in
from .page._site import Site
from .page._site import task_path as task_path
from .page._waiting import FREE_TASK_LABELS as FREE_TASK_LABELS
from .page._waiting import TASK_LABELS as TASK_LABELS  # for the server alone
from .page._waiting import WENT_BACK as WENT_BACK

__all__ = ["Site", "dashboard_routes", "missing_page"]
