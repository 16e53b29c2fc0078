"""A small fixed grid on a store in memory: users, a farm, nodes, and a reservation in each state."""

import io
from pathlib import Path

from workloadmanager import directory
from workloadmanager.actors import Context
from workloadmanager.bcdb import open_store
from workloadmanager.host.own_calls import ALL_CALLS
from workloadmanager.models import FOLDER
from workloadmanager.rules import Settings
from workloadmanager.schema import Registry

__all__ = ["ALL_CALLS", "NOW", "SECONDS", "FuzzedManager"]

NOW = 1_700_000_000
SECONDS = 20
"""Seconds after which a missing answer is a failure."""

"""The actor of every call, by the name of the call."""

ARCHIVE = (Path(__file__).parent / "grid.archive").read_bytes()
REGISTRY = Registry()
REGISTRY.add_folder(FOLDER)


class Actors(dict):
    """The actors of the calls, each started on first use."""

    def __init__(self, context):
        super().__init__()
        self._context = context

    def __missing__(self, name):
        self[name] = ALL_CALLS[name].start(self._context)
        return self[name]


class FuzzedManager:
    """The store and the actors.

    Users 1 to 4 are a customer, a farmer, a co-signer, and an unrelated user. Revision 2 of reservation 4, which runs,
    waits for its co-signer and adds room.
    """

    def __init__(self):
        self.store = open_store(":memory:")
        self.store.load(io.BytesIO(ARCHIVE))
        users = directory.Phonebook(self.store, REGISTRY)
        nodes = directory.Directory(self.store, REGISTRY, users, lambda: NOW)
        self.context = Context(self.store, REGISTRY, users, nodes, lambda: NOW, Settings())
        self.actors = Actors(self.context)
        self.before = self.content()

    def ask(self, name, message):
        """Ask the actor of a call."""
        return self.actors[name].ask(message, timeout=SECONDS)

    def content(self):
        """Return all that is stored."""
        stream = io.BytesIO()
        self.store.export(stream)
        return stream.getvalue()

    def stop(self):
        """Stop the actors, and close the store."""
        while self.actors:
            self.actors.popitem()[1].stop(timeout=SECONDS)
        self.store.close()
