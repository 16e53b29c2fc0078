"""Keeps the ports of a server open. ``setup`` installs this as a service where no node does that."""

import logging
import threading

from ._monitor import ChangeMonitor
from ._openings import SERVER_NEEDS, find_blockages, open_blockages


def _open_ports() -> None:
    open_blockages(find_blockages(SERVER_NEEDS))


if __name__ == "__main__":
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    ChangeMonitor().repeat([_open_ports], threading.Event())
