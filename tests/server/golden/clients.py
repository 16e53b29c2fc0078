"""The nodes' client at its five dates: how it connects, what it sends, and what it makes of the replies."""

import json
from contextlib import contextmanager
from typing import TypeVar
from urllib.parse import urlsplit

from .decoding import Refused, error_of, list_of, structure
from .documents import farm, farm_id, node, reservation, workload, workloads
from .wire import Connection, argument, dial

T = TypeVar("T")

POOL = 5
IDLE = 60
"""Seconds after which an idle connection is closed."""
DOUBT = 10
"""Seconds after which an idle connection is tried with a PING before it is used again."""


class CallFailed(Exception):
    """The client's call failed: the server refused, or its reply is not what the client takes."""

    def __init__(self, reason, error=None):
        super().__init__(reason)
        self.error = error


class Client:
    """A client of one epoch, which keeps every connection it made, for their bytes to be looked at.

    Arguments:
        epoch: which of the five.
        address: the url of the server, as it is in a node's settings: ``tcp://[SECRET@]host:port`` or ``unix:///path``.
        clock: returns the time in seconds, by which connections grow old.
        source: the address it calls from; empty for any.
    """

    def __init__(self, epoch, address, *, clock, source=""):
        self.epoch = epoch
        self.connections = []
        self._url = address
        self._clock = clock
        self._source = source
        self._idle = []
        self._in_use = 0
        self.unasked = b""
        """What the server sent beside one reply for each command."""

    # The connection

    def open(self):
        """Dial, and say on every new connection what the client always says."""
        connection = Connection(dial(self._url, source=self._source))
        self.connections.append(connection)
        name = urlsplit(self._url).username
        try:
            if name:
                self._accepted(connection.ask("AUTH", name))
            self._accepted(connection.ask("config_format", "json"))
        except CallFailed:
            self._close(connection)
            raise
        return connection

    @contextmanager
    def connection(self):
        """Lend a connection: a new one at each time, or one of the pool."""
        if self._in_use == POOL:
            raise CallFailed("the pool is exhausted")
        connection = self._kept() or self.open()
        self._in_use += 1
        try:
            yield connection
        finally:
            self._in_use -= 1
            if self.epoch.pooled:
                self._idle.append((self._clock(), connection))
            else:
                self._close(connection)

    def close(self):
        """Close what is kept."""
        while self._idle:
            self._close(self._idle.pop()[1])

    def _kept(self):
        now = self._clock()
        while self._idle and self._idle[0][0] + IDLE < now:
            self._close(self._idle.pop(0)[1])
        if not self._idle:
            return None
        since, connection = self._idle.pop()
        if since + DOUBT < now and connection.ask("PING").text != "PONG":
            raise CallFailed("no PONG")
        return connection

    def _close(self, connection):
        self.unasked += connection.close()

    # The call

    def call(self, name, arguments):
        """Make a call that returns nothing: whatever is no error is success."""
        with self.connection() as connection:
            return self._accepted(connection.ask(name, argument(dict(arguments))))

    def fetch(self, name, arguments, read):
        """Make a call that returns a value: JSON in a bulk or simple string, decoded in full."""
        reply = self.call(name, arguments)
        if reply.text is None:
            raise CallFailed(f"unexpected reply {reply}")
        try:
            return read(json.loads(reply.text, parse_constant=_no_json))
        except ValueError as error:
            raise CallFailed(str(error)) from error

    @staticmethod
    def _accepted(reply):
        if reply.kind == "-":
            error = error_of(reply.value.decode())
            raise CallFailed(error.text, error)
        return reply

    # The calls on workloads

    def poll(self, node_id, cursor=0):
        """Ask what to run and what to delete."""
        return self._workloads("workloads_list", {"node_id": node_id, "cursor": cursor}, workloads(self.epoch))

    def get(self, gwid):
        """Ask for one workload."""
        return self._workloads("workload_get", {"gwid": gwid}, workload(self.epoch))

    def feedback(self, gwid, result):
        """Report the result of a workload."""
        name = f"{self.epoch.workloads}.set_workload_result"
        return self.call(name, {"global_workload_id": gwid, "result": result})

    def deleted(self, gwid):
        """Report that a workload is deleted, without saying who reports."""
        assert self.epoch.deletes, f"{self.epoch} never sends it"
        return self.call(f"{self.epoch.workloads}.workload_deleted", {"workload_id": gwid})

    def delete(self, reservation_id):
        """Ask for the deletion of a reservation, without a signature, its id a text."""
        assert self.epoch.deletes, f"{self.epoch} never sends it"
        return self.call(f"{self.epoch.workloads}.sign_delete", {"reservation_id": str(reservation_id)})

    def reserve(self, wanted):
        """Register a reservation; its id alone is used, but the reply is decoded in full."""
        found = self._workloads("reservation_register", {"reservation": wanted}, reservation(self.epoch))
        return found["id"]

    def _workloads(self, call, arguments, read):
        return self.fetch(f"{self.epoch.workloads}.{call}", arguments, read)

    # The calls on nodes and farms

    def call_as_node(self, method, **arguments):
        """Make a call about a node that returns nothing."""
        return self.call(f"{self.epoch.directory}.nodes.{method}", arguments)

    def add_node(self, entry):
        """Add a node."""
        return self._directory("nodes.add", {"node": entry}, node(self.epoch))

    def get_node(self, node_id):
        """Ask for a node."""
        return self._directory("nodes.get", {"node_id": node_id}, node(self.epoch))

    def list_nodes(self, *, farm_id=0, country="", city=""):
        """Ask for the nodes of a farm or of a place."""
        read = structure(nodes=list_of(node(self.epoch)))
        found = self._directory("nodes.list", {"farm_id": farm_id, "country": country, "city": city}, read)
        return found["nodes"]

    def register_farm(self, entry):
        """Register a farm."""
        return self._directory("farms.register", {"farm": entry}, farm_id)

    def get_farm(self, identity):
        """Ask for a farm."""
        return self._directory("farms.get", {"farm_id": identity}, farm)

    def list_farms(self, *, country="", city=""):
        """Ask for the farms of a place."""
        found = self._directory("farms.list", {"country": country, "city": city}, structure(farms=list_of(farm)))
        return found["farms"]

    def _directory(self, call, arguments, read):
        return self.fetch(f"{self.epoch.directory}.{call}", arguments, read)


class Poller:
    """How a node polls: from 0 at its boot, then from one above the highest reservation that it has seen.

    Arguments:
        client: the client.
        node_id: the node that polls.
    """

    def __init__(self, client, node_id):
        self.client = client
        self.node_id = node_id
        self.cursor = 0

    def poll(self):
        """Poll once; after a reply that does not decode, later clients go on by one.

        Raises:
            CallFailed: the call failed. The node tries again ten seconds later.
        """
        try:
            found = self.client.poll(self.node_id, self.cursor)
        except CallFailed as failure:
            if self.client.epoch.moves_on and isinstance(failure.__cause__, Refused):
                self.cursor += 1
            raise
        self.cursor = max([self.cursor, *(int(one.gwid.partition("-")[0]) + 1 for one in found)])
        return found


def _no_json(word):
    raise Refused(f"{word} is no JSON")
