"""Keeps the ports of a server open. ``setup`` installs this as a service where no node does that."""

import logging
import threading

from ._monitor import ChangeMonitor
from ._openings import SERVER_NEEDS, FirewallOpenings, is_of_server


def _open_ports() -> None:
    FirewallOpenings(is_of_server).sync(SERVER_NEEDS.omit_taken_ports())


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    ChangeMonitor().repeat([_open_ports], threading.Event())
