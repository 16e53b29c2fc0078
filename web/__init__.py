"""The dashboard (``docs/dashboard.md``). The server adds its routes to those of the API."""

from ._app import NameRoute as NameRoute
from ._app import dashboard_routes, missing_page
from ._history import revisions_in as revisions_in
from ._person import FREE_TASK_WORDS as FREE_TASK_WORDS
from ._person import TASK_WORDS as TASK_WORDS  # for the server alone
from ._person import WENT_BACK as WENT_BACK
from ._site import Site
from ._site import task_path as task_path

__all__ = ["Site", "dashboard_routes", "missing_page"]
