"""The context of all calls: the store, the models, the phonebook, the directory and the clock."""

import re
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from ...bcdb import Store, Timekeeper
from ...errors import NotFound, WorkloadManagerError
from ...rules import KnownEntries, Settings, node_key
from ...schema import Registry
from ._declaration import OWN_NAMESPACE
from ._documents import ReservationCodec
from ._lookups import Directory, NodeLookup, Phonebook, UserLookup, find_each
from ._metrics import Feed, Meters
from ._past_payments import PastPayments
from ._tasks import TaskIndex

NAMED = frozenset({"node_id", "farm_id", "tid", "customer_tid"})
"""The arguments that hold the id of a user, a farm or a node."""

_NUMBER = re.compile(r"-?[0-9]{1,18}")


@dataclass(slots=True)
class Context:
    """The services that all actors of calls share, from many threads: database, phonebook, directory, clock."""

    store: Store
    registry: Registry
    phonebook: Phonebook
    directory: Directory
    clock: Callable[[], int]  # returns the current Unix time
    settings: Settings = field(default_factory=Settings)
    timekeeper: Timekeeper | None = None  # follows the system's clock; None for a clock that is always right
    meters: Meters = field(default_factory=Meters)
    feed: Feed = field(default_factory=Feed)  # the host connects it to the store
    services: Mapping[str, str] = field(default_factory=dict, repr=False)  # URLs that send notifications, by name
    users: UserLookup = field(init=False, repr=False)
    nodes: NodeLookup = field(init=False, repr=False)
    documents: ReservationCodec = field(init=False)
    tasks: TaskIndex = field(init=False, repr=False)
    past_payments: PastPayments = field(init=False, repr=False, default_factory=PastPayments)

    def __post_init__(self) -> None:
        self.users = UserLookup(self.phonebook)
        self.nodes = NodeLookup(self.directory)
        self.documents = ReservationCodec(self.registry)
        self.tasks = TaskIndex(self.documents)

    @property
    def namespace(self) -> str:
        """Author and package. The urls of the schemas of the calls begin with them."""
        return OWN_NAMESPACE

    def deadline_time(self) -> int:
        """Return the time that deadlines follow: the clock, unless it jumped.

        See ``docs/reference/server.md``, "The clock".
        """
        return self.timekeeper.deadline_time() if self.timekeeper else self.clock()

    def key_of(self, tid: int, *, path: str = "tid") -> bytes:
        """Return the public key of a threebot. Raise `NotFound` with the given path if there is none."""
        key = self.users.keys_of((tid,)).get(tid)
        if key is None:
            message = f"there is no user with threebot id {tid} in the phonebook"
            raise NotFound(message, path=path, next_step="user list")
        return _key_bytes(key)

    def name_of(self, tid: int) -> str:
        """Return the name of a user; ``threebot 7`` for one who is not in the phonebook."""
        try:
            return self.phonebook.get(tid).name
        except NotFound:
            return f"threebot {tid}"

    def node_key_of(self, node_id: str) -> bytes | None:
        """Return the public key of a node, from its id or the directory; None if neither has it."""
        if (key := node_key(node_id)) is not None:
            return key
        nodes = find_each(self.directory.get_node, (node_id,))
        return _key_bytes(nodes[node_id].public_key_hex) or None if nodes else None

    def farm_of(self, node_id: str) -> int:
        """Return the id of a node's farm; 0 if the directory does not know the node."""
        return self.nodes.farms_of([node_id]).get(node_id, 0)

    def account_of(self, farm_id: int, farmer_tid: int) -> str | None:
        """Return where a farm is paid now; None if it is gone, or belongs to another farmer."""
        try:
            farm: Any = self.directory.get_farm(farm_id)
        except NotFound:
            return None
        accounts = getattr(farm, "wallet_addresses", None)  # the farms of a host's own directory need none
        return None if farm.threebot_id != farmer_tid or accounts is None else str(next(iter(accounts), ""))

    def parties(self, tids: Collection[int], node_ids: Collection[str]) -> KnownEntries:
        """Return the entries of users and nodes, with one query if phonebook and directory are in the store."""
        known, stored = self.nodes.known_entries(node_ids, tids)
        keys = self.users.keys_among(stored) if stored else None
        if keys is None:
            keys = self.users.keys_of(tids)
        return replace(known, keys={tid: _key_bytes(key) for tid, key in keys.items()})


def id_of(context: Context, argument: str, given: Any) -> object:  # noqa: ANN401 - what a client sent
    """Return the id for an argument that is an id or a name. Names need a phonebook and a directory that support them.

    Raises:
        InputError: several node ids begin with it.
        NotFound: there is no such user, farm or node.
    """
    try:
        if argument == "farm_id":
            return _number_of(given, context.directory.get_farm, context.nodes.find_farm)
        if argument != "node_id":
            return _number_of(given, context.phonebook.get, context.users.find)
        return context.nodes.find_node(given, declared=context.settings.unknown_nodes == "declared")
    except WorkloadManagerError as error:
        error.path = argument
        raise


def _number_of(given: object, get: Callable[[int], Any], find: Callable[[str], Any] | None) -> object:
    """Return the id of an entry. Try a number as an id first, then as a name, as some old names are numbers."""
    text = str(given)
    if not _NUMBER.fullmatch(text):
        return find(text).id if find else given
    try:
        get(int(text))
    except NotFound:
        with suppress(NotFound):
            if find:
                return find(text).id
        raise
    return int(text)


def _key_bytes(text: str) -> bytes:
    """Return the bytes of a public key. Invalid hex text is an empty key, which verifies nothing."""
    try:
        return bytes.fromhex(text)
    except ValueError:
        return b""
