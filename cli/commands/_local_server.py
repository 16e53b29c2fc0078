"""Lets the operator's commands find the server that ``setup`` has installed on this machine."""

import os

from .._files import find_server_configuration
from .._session import LOCAL, Session


def use_local_server(session: Session) -> bool:
    """Use this machine's server, unless an option or the operator's login names a grid.

    Return whether the session now has a grid in one of these ways.
    """
    if any(session.given(name) for name in (*LOCAL, "connect", "role", "secret")):
        return True
    if session.grid.get("role") == "operator":
        return True
    configuration = find_server_configuration()
    if configuration is None or not os.access(configuration, os.W_OK):
        return False
    session.obj["config"] = str(configuration)
    return True
