"""The HTTP API under ``/api/v2`` (``docs/http.md``).

Start with `_table`, which maps routes to calls. `_calls` answers them, and `_web` puts API and dashboard together.
"""

from ._web import Web, http_app

__all__ = ["Web", "http_app"]
