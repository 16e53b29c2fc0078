"""The calls over the Redis protocol. ``docs/gedis.md`` describes it for users."""

from ._connection import Connection, Connections
from ._own_calls import texts_of
from ._resp import error_line

__all__ = ["Connection", "Connections", "error_line", "texts_of"]
