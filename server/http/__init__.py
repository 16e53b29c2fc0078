"""The HTTP API under ``/api/v2`` (``docs/http.md``)."""

from ._web import Web, http_app

__all__ = ["Web", "http_app"]
