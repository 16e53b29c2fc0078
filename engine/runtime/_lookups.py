"""The phonebook and the directory as the calls use them, whether they are the built-in ones or a host's own.

A host's own needs only ``get``, or ``get_node`` and ``get_farm`` (``docs/embedding.md``). Each is wrapped once, at the
start. Where it has one of the further methods, that takes the place of the one here.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from functools import partial
from types import FunctionType
from typing import Protocol

from ...bcdb import Key, Transaction
from ...errors import InputError, NotFound
from ...models.documents import Farm, Node, NodeEntry, User
from ...rules import AcceptRule, Availability, Hardware, KnownEntries, Tariff

type StoredEntries = Mapping[str, Mapping[Key, bytes]]


class Phonebook(Protocol):
    """The protocol for an embedding program's own register of users, which returns each by its threebot id."""

    def get(self, tid: int, /) -> User:
        """Return the user with a threebot id; raise `NotFound` if nobody has it."""


class Directory(Protocol):
    """The protocol for an embedding program's own register of nodes and farms, which returns each by its id."""

    def get_node(self, node_id: str, /) -> Node:
        """Return the node with an id; raise `NotFound` if there is none."""

    def get_farm(self, farm_id: int, /) -> Farm:
        """Return the farm with an id; raise `NotFound` if there is none."""


class SignedKeyChange(Protocol):
    """The protocol of a change of a user's public key, as a phonebook returns it: old key, signed text, signature."""

    @property
    def old_key(self) -> str: ...

    @property
    def signed(self) -> str: ...

    @property
    def signature(self) -> str: ...


class UserLookup:
    """The interface through which the calls look up users' public keys and key changes in any phonebook."""

    def __init__(self, phonebook: Phonebook) -> None:
        self._phonebook = phonebook
        self.find: Callable[[str], User] | None = getattr(phonebook, "find", None)  # by name
        _take_methods(self, phonebook)

    def keys_of(self, tids: Iterable[int], /) -> Mapping[int, str]:
        """Return the public keys of the users that exist, as 64 hex digits, by threebot id."""
        return {tid: user.pubkey for tid, user in find_each(self._phonebook.get, tids).items()}

    def keys_among(self, _found: StoredEntries, /) -> Mapping[int, str] | None:
        """Return the keys of the users that the directory has read along; None if they are not in its store."""
        return None

    def key_changes(self, _tid: int, /) -> Sequence[SignedKeyChange]:
        """Return the changes of a user's key, oldest first."""
        return ()

    def find_first_key(self, _tid: int, /) -> str:
        """Return the key that a user had before any change; empty if there was none."""
        return ""


class NodeLookup:
    """The interface through which the calls look up the farms, hardware and prices of nodes.

    A directory with all the methods that the calls use. Mappings are by node id, and lack unknown nodes.
    """

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self.find_farm: Callable[[str], Farm] | None = getattr(directory, "find_farm", None)  # by name
        _take_methods(self, directory)

    def farms_of(self, node_ids: Iterable[str], /) -> Mapping[str, int]:
        """Return the ids of the nodes' farms."""
        return {node_id: node.farm_id for node_id, node in find_each(self._directory.get_node, node_ids).items()}

    def farmers_of(self, node_ids: Collection[str], /) -> Mapping[str, int]:
        """Return the threebot ids of the nodes' farmers."""
        farm_ids = self.farms_of(node_ids)
        farms = find_each(self._directory.get_farm, set(farm_ids.values()))
        return {node_id: farms[farm_id].threebot_id for node_id, farm_id in farm_ids.items() if farm_id in farms}

    def hardware_of(self, _node_ids: Collection[str], /) -> Mapping[str, Hardware]:
        """Return the capacity of the nodes for which it is known."""
        return {}

    def availability_of(self, _node_ids: Collection[str], /) -> Mapping[str, Availability]:
        """Return what the nodes accept. Those that accept everything can be absent."""
        return {}

    def tariffs_of(self, _node_ids: Collection[str], /) -> Mapping[str, Tariff]:
        """Return the prices of the nodes' farms. Free nodes are absent."""
        return {}

    def names_of(self, _node_ids: Collection[str], /) -> Mapping[str, str]:
        """Return the names of the nodes that have one."""
        return {}

    def accept_rules_of(self, _node_ids: Collection[str], /) -> Mapping[str, AcceptRule]:
        """Return the accept rules of the nodes' farms."""
        return {}

    def last_polls(self, _node_ids: Collection[str], /) -> Mapping[str, int]:
        """Return when the nodes last polled, in Unix time."""
        return {}

    def last_seen(self, node_ids: Collection[str], /) -> Mapping[str, int]:
        """Return when the nodes last polled or reported, in Unix time."""
        return self.last_polls(node_ids)

    def known_entries(self, node_ids: Collection[str], _tids: Iterable[int], /) -> tuple[KnownEntries, StoredEntries]:
        """Return what a registration needs about nodes, and the entries of users that were read along."""
        known = KnownEntries(
            farmers=self.farmers_of(node_ids),
            hardware=self.hardware_of(node_ids),
            availability=self.availability_of(node_ids),
            tariffs=self.tariffs_of(node_ids),
        )
        return known, {}

    def find_node(self, text: str, /, *, declared: bool) -> str:  # noqa: ARG002 - the built-in directory's signature
        """Return the id of a node by its name, or by the beginning of its id."""
        return text

    def list_nodes(self, _farm_id: int, /) -> Sequence[NodeEntry]:
        """Return the nodes of a farm."""
        raise InputError("the directory of this server does not list the nodes of a farm", path="farm_id")

    def former_nodes(self, _farm_id: int, /) -> Sequence[str]:
        """Return the ids of the nodes that have left a farm."""
        return ()

    def note_former_node(self, _transaction: Transaction, _farm_id: int, _node_id: str, /) -> None:
        """Store that a node has left a farm."""

    def note_poll(self, _node_id: str, /) -> None:
        """Store that a node has polled."""


def find_each[K, T](get: Callable[[K], T], keys: Iterable[K]) -> dict[K, T]:
    """Return the entries that exist, by their keys."""
    entries = {}
    for key in keys:
        with suppress(NotFound):
            entries[key] = get(key)
    return entries


def _take_methods(lookup: object, source: object) -> None:
    """Put each method that a source has in the place of a lookup's own."""
    for name, default in vars(type(lookup)).items():
        if isinstance(default, FunctionType) and not name.startswith("_") and hasattr(source, name):
            setattr(lookup, name, partial(_call, source, name))


def _call(source: object, name: str, /, *arguments: object, **keywords: object) -> object:
    return getattr(source, name)(*arguments, **keywords)
