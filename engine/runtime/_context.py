"""The context of all calls: the store, the models, the phonebook, the directory and the clock."""

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Protocol, cast

from msgspec.structs import replace

from ...bcdb import Store, Timekeeper
from ...errors import NotFound, WorkloadManagerError
from ...models.documents import Farm, Node, User
from ...rules import AcceptRule, Availability, Hardware, KnownEntries, Settings, Tariff, node_key
from ...schema import Registry
from ._access import OWN_NAMESPACE
from ._documents import Documents
from ._metrics import Feed, Meters
from ._past_payments import PastPayments
from ._tasks import Tasks

NAMED = frozenset({"node_id", "farm_id", "tid", "customer_tid"})
"""The arguments that hold the id of a user, a farm or a node."""

_NUMBER = re.compile(r"-?[0-9]{1,18}")


class Phonebook(Protocol):
    """Threebots by their ids."""

    def get(self, tid: int, /) -> User:
        """Return the user with a threebot id; raise `NotFound` if nobody has it."""


class ManyUsers(Phonebook, Protocol):
    """A phonebook that can look up many users at once. Others are asked for each user."""

    def keys_of(self, tids: Iterable[int], /) -> Mapping[int, str]:
        """Return the public keys of the users that exist, as 64 hex digits, by threebot id."""


class Directory(Protocol):
    """Nodes and farms by their ids."""

    def get_node(self, node_id: str, /) -> Node:
        """Return the node with an id; raise `NotFound` if there is none."""

    def get_farm(self, farm_id: int, /) -> Farm:
        """Return the farm with an id; raise `NotFound` if there is none."""


class ManyNodes(Directory, Protocol):
    """A directory that can look up many nodes at once. Others are asked for each node."""

    def farmers_of(self, node_ids: Iterable[str], /) -> Mapping[str, int]:
        """Return the threebot ids of the farmers of the nodes that exist, by node id."""

    def hardware_of(self, node_ids: Iterable[str], /) -> Mapping[str, Hardware]:
        """Return the capacity of the nodes by node id, if known."""

    def availability_of(self, node_ids: Iterable[str], /) -> Mapping[str, Availability]:
        """Return what the nodes accept, by node id. Nodes that accept everything can be absent."""

    def tariffs_of(self, node_ids: Iterable[str], /) -> Mapping[str, Tariff]:
        """Return the prices of the nodes' farms, by node id. Free nodes are absent."""


@dataclass(slots=True)
class Context:
    """What the host provides to all calls. All actors share one context, from many threads."""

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
    documents: Documents = field(init=False)
    tasks: Tasks = field(init=False, repr=False)
    past_payments: PastPayments = field(init=False, repr=False, default_factory=PastPayments)

    def __post_init__(self) -> None:
        self.documents = Documents(self.registry)
        self.tasks = Tasks(self.documents)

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
        key = self.keys_of((tid,)).get(tid)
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

    def keys_of(self, tids: Iterable[int]) -> Mapping[int, str]:
        """Return the public keys of the users that exist, as hex text, by threebot id."""
        if hasattr(self.phonebook, "keys_of"):
            return cast("ManyUsers", self.phonebook).keys_of(tids)
        return {tid: user.pubkey for tid, user in _found(self.phonebook.get, tids).items()}

    def node_key_of(self, node_id: str) -> bytes | None:
        """Return the public key of a node, from its id or the directory; None if neither has it."""
        if (key := node_key(node_id)) is not None:
            return key
        nodes = _found(self.directory.get_node, (node_id,))
        return _key_bytes(nodes[node_id].public_key_hex) or None if nodes else None

    def farmer_of(self, node_id: str) -> int | None:
        """Return the threebot id of a node's farmer; None if the directory does not know it."""
        return self.farmers_of((node_id,)).get(node_id)

    def farmers_of(self, node_ids: Collection[str]) -> Mapping[str, int]:
        """Return the threebot ids of the farmers of the nodes that exist, by node id."""
        if hasattr(self.directory, "farmers_of"):
            return cast("ManyNodes", self.directory).farmers_of(node_ids)
        nodes = _found(self.directory.get_node, node_ids)
        farms = _found(self.directory.get_farm, {node.farm_id for node in nodes.values()})
        return {node_id: farms[node.farm_id].threebot_id for node_id, node in nodes.items() if node.farm_id in farms}

    def hardware_of(self, node_ids: Collection[str]) -> Mapping[str, Hardware]:
        """Return the capacity of nodes by node id, if the directory knows it."""
        return self._optional("hardware_of", node_ids)

    def availability_of(self, node_ids: Collection[str]) -> Mapping[str, Availability]:
        """Return what nodes accept, by node id. Those that accept everything can be absent."""
        return self._optional("availability_of", node_ids)

    def names_of(self, node_ids: Collection[str]) -> Mapping[str, str]:
        """Return the names of nodes by node id, if the directory knows them."""
        return self._optional("names_of", node_ids)

    def accept_rules_of(self, node_ids: Collection[str]) -> Mapping[str, AcceptRule]:
        """Return the accept rules of the nodes' farms, by node id, if the directory has them."""
        return self._optional("accept_rules_of", node_ids)

    def last_polls(self, node_ids: Collection[str]) -> Mapping[str, int]:
        """Return when nodes last polled, by node id, if the directory knows it."""
        return self._optional("last_polls", node_ids)

    def last_seen(self, node_ids: Collection[str]) -> Mapping[str, int]:
        """Return when nodes last polled or reported, by node id, if the directory knows it."""
        return self._optional("last_seen" if hasattr(self.directory, "last_seen") else "last_polls", node_ids)

    def farm_of(self, node_id: str) -> int:
        """Return the id of a node's farm; 0 if the directory does not know the node."""
        if hasattr(self.directory, "farms_of"):
            return int(self.directory.farms_of([node_id]).get(node_id, 0))
        try:
            return self.directory.get_node(node_id).farm_id
        except NotFound:
            return 0

    def account_of(self, farm_id: int, farmer_tid: int) -> str | None:
        """Return where a farm is paid now; None if it is gone, or belongs to another farmer."""
        try:
            farm: Any = self.directory.get_farm(farm_id)
        except NotFound:
            return None
        if farm.threebot_id != farmer_tid or not hasattr(farm, "wallet_addresses"):
            return None
        return str(next(iter(farm.wallet_addresses), ""))

    def _optional(self, method: str, node_ids: Collection[str]) -> Mapping[str, Any]:
        """Return what an optional method of the directory returns, or nothing for a directory without it."""
        return getattr(self.directory, method, lambda _: {})(node_ids)

    def parties(self, tids: Collection[int], node_ids: Collection[str]) -> KnownEntries:
        """Return the entries of users and nodes, with one query if phonebook and directory are in the store."""
        known: KnownEntries
        if hasattr(self.directory, "known_entries"):
            known, documents = self.directory.known_entries(node_ids, tids)
        else:
            documents = None
            known = KnownEntries(
                farmers=self.farmers_of(node_ids),
                hardware=self.hardware_of(node_ids),
                availability=self.availability_of(node_ids),
                tariffs=self._optional("tariffs_of", node_ids),
            )
        among = getattr(self.phonebook, "keys_among", None)
        keys = among(documents) if documents and among else self.keys_of(tids)
        return replace(known, keys={tid: _key_bytes(key) for tid, key in keys.items()})


def id_of(context: Context, argument: str, given: Any) -> object:  # noqa: ANN401 - what a client sent
    """Return the id for an argument that is an id or a name. Names need a phonebook and a directory that support them.

    Raises:
        InputError: several node ids begin with it.
        NotFound: there is no such user, farm or node.
    """
    phonebook: Any = context.phonebook
    directory: Any = context.directory
    try:
        if argument == "farm_id":
            return _number_of(given, directory.get_farm, getattr(directory, "find_farm", None))
        if argument != "node_id":
            return _number_of(given, phonebook.get, getattr(phonebook, "find", None))
        if hasattr(directory, "find_node"):
            return directory.find_node(given, declared=context.settings.unknown_nodes == "declared")
    except WorkloadManagerError as error:
        error.path = argument
        raise
    return given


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


def _found[K, T](get: Callable[[K], T], keys: Iterable[K]) -> dict[K, T]:
    entries = {}
    for key in keys:
        with suppress(NotFound):
            entries[key] = get(key)
    return entries
