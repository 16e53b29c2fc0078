"""The dashboard (``docs/reference/dashboard.md``). The server adds its routes to those of the API.

Begin with `_routes`, which names the template and the function for each address. The functions are in ``order/``,
``app/``, ``change/``, ``backups/``, ``farm/`` and ``grid/``. ``page/`` has what they share.
"""

from ._routes import dashboard_routes, missing_page
from .page._site import Dashboard

__all__ = ["Dashboard", "dashboard_routes", "missing_page"]
