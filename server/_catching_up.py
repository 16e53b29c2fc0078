"""Reads changes as they come, so that no page of the dashboard has to read many reservations."""

import logging

import pykka

from ..actors import Context, RateLimit, catch_up
from ..errors import WorkloadManagerError

logger = logging.getLogger(__name__)


class CatchUp(pykka.ThreadingActor):
    """Catches up with each message. The first time, it reads all open reservations."""

    def __init__(self, context: Context) -> None:
        super().__init__()
        self._context = context
        self._warnings = RateLimit(60)

    def on_receive(self, _message: object) -> None:
        """Catch up. The message is ignored."""
        try:
            catch_up(self._context)
        except WorkloadManagerError as error:
            if self._warnings.take() is not None:
                logger.warning("the dashboard cannot follow the changes, trying again: %s", error)
