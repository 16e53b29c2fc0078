"""A world whose people are notified when a test wants it."""

import threading

from support.world import World

from workloadmanager.server import Http
from workloadmanager.server.notifying._notifier import Notifier  # private: tests decide when it checks

GRID = "https://grid.example/north"


class NotifiedWorld(World):
    """A world whose people are notified."""

    def notifier(self, **services):
        """Return the notifier of a server with these services."""
        context = self.manager._runtime.context
        context.services = services
        return Notifier(context, Http(url=GRID, notify=services, title="North"))

    def subscribe(self, person, service="mail", address="someone@example.org", about=(), caller=None):
        """Set a user's notification preferences; without a caller, as the operator does."""
        preferences = {"service": service, "address": address, "about": list(about)}
        return self.call("users_set_notifications", caller=caller, tid=person.tid, **preferences)


def check(*notifiers):
    """Let notifiers check at the same time, and wait until all messages are sent."""
    threads = [threading.Thread(target=notifier.check) for notifier in notifiers]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for thread in [each for notifier in notifiers for each in notifier.threads.values()]:
        thread.join()
