"""The calls over the Redis protocol. ``docs/http.md`` describes it for users.

Start with `_connection`, which reads commands and answers them in order. `_commands` dispatches them.
"""

from ._connection import GedisConnection, GedisConnections
from ._own_calls import string_arguments
from ._resp import error_line

__all__ = ["GedisConnection", "GedisConnections", "error_line", "string_arguments"]
