"""A world whose people are notified when a test wants it."""

import threading

from support.world import World

from workloadmanager.server import Http
from workloadmanager.server._notifier import Notifier  # what is behind the doorway, to look when the test wants it

GRID = "https://grid.example/north"


class NotifiedWorld(World):
    """A world whose people are notified."""

    def notifier(self, **services):
        """Return what a server with these services has to notify people."""
        context = self.manager._runtime.context
        context.services = services
        return Notifier(context, Http(url=GRID, notify=services, title="North"))

    def wish(self, person, service="mail", address="someone@example.org", about=(), caller=None):
        """Choose what somebody is told, and where; without a caller, as the operator does."""
        wishes = {"service": service, "address": address, "about": list(about)}
        return self.call("users_set_notifications", caller=caller, tid=person.tid, **wishes)


def look(*notifiers):
    """Let servers look at the same time, and wait until they have told everybody."""
    looking = [threading.Thread(target=notifier.look) for notifier in notifiers]
    for thread in looking:
        thread.start()
    for thread in looking:
        thread.join()
    for thread in [each for notifier in notifiers for each in notifier.threads.values()]:
        thread.join()
