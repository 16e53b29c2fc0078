"""Reads and writes the entries of a collection: users, farms, nodes or proofs."""

import builtins
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, cast

import msgspec

from ..bcdb import Key, Reader, Store, Transaction
from ..common.words import brief, shown
from ..engine import PageBudget
from ..errors import NotFound
from ..models.documents import Amount, FarmEntry
from ..rules import AVAILABLE, with_fields
from ..schema import NOT_SET, Registry, schema_of
from ._checks import checked, plain_spaces, same_name
from ._names import check_name, holder_of, resolve_name, skeleton_indexes


class SideCollection[T]:
    """A database collection for the extra data of users, farms or nodes that their models have no fields for.

    Extra data of users, farms or nodes that their models have no fields for. A missing document has the default.
    """

    def __init__(self, collection: str, default: T) -> None:
        self.collection = collection
        self._default = default
        self._decode = msgspec.msgpack.Decoder(type(default)).decode

    def get(self, reader: Reader, key: Key) -> T:
        """Return the document with a key, or the default."""
        stored = reader.document(self.collection, key)
        return self._default if stored is None else self._decode(stored)

    def among(self, found: Iterable[tuple[Key, bytes]]) -> dict[Any, T]:
        """Return some stored documents by their keys."""
        return {key: self._decode(stored) for key, stored in found}

    def put(self, transaction: Transaction, key: Key, document: T) -> None:
        """Store a document."""
        transaction.put_document(self.collection, key, msgspec.msgpack.encode(document))


AVAILABILITY = SideCollection("node_availability", AVAILABLE)
"""Which reservations each node takes."""
FARMS_LEFT = SideCollection("node_moved", frozenset[int]())
"""The farms that each node was moved from. The node keeps reporting them."""


def change_availability(transaction: Transaction, node_id: str, **fields: object) -> None:
    """Change some fields of the availability of a node."""
    before = AVAILABILITY.get(transaction, node_id)
    if (after := with_fields(before, **fields)) != before:
        AVAILABILITY.put(transaction, node_id, after)


class EntrySummary(msgspec.Struct, gc=False):
    """The few fields of a stored user, farm or node that a new reservation needs; they decode ten times as fast."""

    pubkey: str = ""
    threebot_id: int = 0
    farm_id: int = 0
    updated: int = 0
    wg_ports: list[int] = []
    total_resources: Amount = msgspec.field(default_factory=Amount)
    free_to_use: bool = False
    resource_prices: list[object] = []


_decode_summary = msgspec.msgpack.Decoder(EntrySummary).decode


def summaries_of(found: Mapping[Key, bytes]) -> dict[Key, EntrySummary]:
    """Decode stored entries to their summaries, by key."""
    return {key: _decode_summary(body) for key, body in found.items()}


@dataclass
class Entries[E]:
    """Reads and writes one collection of users, farms, nodes or hardware proofs, as objects of its model."""

    store: Store
    registry: Registry
    url: str  # the model, which gives the collection: ``node_proof`` for ``tfgrid.directory.node.proof.1``
    key: type = int  # the type of the keys
    index: str = ""  # a field with an index, besides the name
    path: str = ""  # the argument with the key, for errors; by default, such as ``farm_id``
    title: str = ""  # the label before a key in errors; by default, the collection

    def __post_init__(self) -> None:
        _, self._section, *kind, _ = self.url.split(".")
        self.collection = "_".join(kind)
        self._schema = self.registry.get(self.url)

    def new(self, **fields: object) -> E:
        """Return a new entry. Other fields are empty."""
        return without_unset_values(cast("E", self._schema.new(**fields)))

    def get(self, key: Key) -> E:
        """Return the entry with a key; raise `NotFound` if there is none."""
        with self.store.read() as reader:
            return self.existing(reader, key)

    def find(self, name: str) -> E:
        """Return the entry with a name, ignoring case; raise `NotFound` if there is none."""
        with self.store.read() as reader:
            key = resolve_name(reader, self.collection, checked(name, str, "name"))
            entry = None if key is None else self.read(reader, key)
        if entry is None:
            message = f'there is no {self.collection} "{brief(name)}" in the {self._section}; add it first'
            raise NotFound(message, path="name", next_step=f"{self.collection} list")
        return entry

    def read(self, reader: Reader, key: Key) -> E | None:
        """Return the entry with a key, or None if there is none."""
        body = reader.document(self.collection, key)
        return None if body is None else self.decode(body)

    def existing(self, reader: Reader, key: Key, path: str = "") -> E:
        """Return the entry with a key, or raise `NotFound`. ``path`` is the argument that has it."""
        path = path or self.path or f"{self.collection}_id"
        entry = self.read(reader, checked(key, self.key, path))
        if entry is None:
            quoted = f'"{brief(key)}"' if isinstance(key, str) else shown(key)
            message = f"there is no {self.title or self.collection} {quoted} in the {self._section}; add it first"
            raise NotFound(message, path=path, next_step=f"{self.collection} list")
        return entry

    def named(self, reader: Reader, name: str) -> E | None:
        """Return the entry with a name, ignoring case, or None if there is none."""
        key = holder_of(reader, self.collection, name)
        return None if key is None else self.read(reader, key)

    def having(self, reader: Reader, index: str, value: Key) -> dict[Key, E]:
        """Return the entries with a value in an index, by key and in that order."""
        keys = list(reader.lookup(self.collection, index, value))
        return {key: entry for key in keys if (entry := self.read(reader, key)) is not None}

    def each(self, reader: Reader) -> Iterator[E]:
        """Yield all entries in the order of their keys."""
        return (self.decode(body) for _, body in reader.documents(self.collection))

    def list(
        self,
        page: PageBudget | None = None,
        *,
        where: tuple[str, Key] | None = None,
        after: Key | None = None,
        fits: Callable[[E], bool] = lambda _: True,
    ) -> builtins.list[E]:
        """Return entries in the order of their keys: one page, or all.

        ``where`` is an index and the value to look up in it. ``after`` is the last key of the previous page.
        """
        entries = []
        page = page or PageBudget(0, 0)
        with self.store.read() as reader:
            if where:
                keys = reader.lookup(self.collection, *where, after=after)
                bodies = (reader.document(self.collection, key) or b"" for key in keys)
            else:
                bodies = (body for _, body in reader.documents(self.collection, after=after))
            found = ((self.decode(body), len(body)) for body in bodies if body)
            for entry, size in page.filled_from(each for each in found if fits(each[0])):
                entries.append(entry)
                page.take(1, size)
        return entries

    def put(self, transaction: Transaction, key: Key, entry: E, **indexed: Key) -> E:
        """Store an entry, with additional index values, and return it. Its name must be unique, ignoring case."""
        name = getattr(entry, "name", "")
        value = getattr(entry, self.index, None)
        if value:
            indexed[self.index] = same_name(value) if isinstance(value, str) else value
        unique = {}
        if name:
            entry = with_fields(entry, name=plain_spaces(name))
            unique["name"] = same_name(name)
            indexed |= skeleton_indexes(name)
        body = self._schema.encode(cast("Any", entry))
        transaction.put_document(self.collection, key, body, unique=unique, indexed=indexed)
        return entry

    def name_of(self, reader: Reader, key: Key) -> str:
        """Return the name of an entry; empty if there is none."""
        return getattr(self.read(reader, key), "name", "")

    def reindex(self, transaction: Transaction, key: Key) -> None:
        """Store an entry as it is, with the current indexes."""
        self.edit(transaction, key)

    def edit(self, transaction: Transaction, key: Key, /, **fields: object) -> E:
        """Change some fields of an entry, and return it. Raise `NotFound` if there is none."""
        return self.put(transaction, key, with_fields(self.existing(transaction, key), **fields))

    def decode(self, body: bytes) -> E:
        """Return a stored entry."""
        return cast("E", self._schema.decode(body))


def check_farm_name(
    transaction: Transaction, farms: Entries[FarmEntry], farm: FarmEntry, path: str, *, strict: bool
) -> None:
    """Check the name of a farm. ``strict`` guards the farms of other farmers against look-alikes in plain ASCII."""

    def guards(other: Key) -> bool:
        return strict and farms.existing(transaction, other).threebot_id != farm.threebot_id

    check_name(transaction, farms, farm.name, path, own=farm.id, guards=guards)


_UNSET: Mapping[str, object] = {"I": NOT_SET, "iprange": "::/128", "ipaddr": "0.0.0.0"}  # noqa: S104 - nothing listens on it
"""The values for "not set" in the schema language, by type."""


def without_unset_values[T](value: T, kind: str = "") -> T:
    """Return an object or a list with 0 for unset numbers, and with empty strings for unset addresses.

    Nodes do not know the values for "not set": they would wait for a version of their public interface above
    2147483647, and set their address to ``::/128``.
    """
    if isinstance(value, list):
        unset = _UNSET.get(kind.removeprefix("L"))
        return cast("T", [without_unset_values(item) for item in value if item != unset])
    if isinstance(value, msgspec.Struct):
        fields = schema_of(value).properties
        return with_fields(
            value, **{each.name: without_unset_values(getattr(value, each.name), each.kind.name) for each in fields}
        )
    return type(value)() if kind in _UNSET and value == _UNSET[kind] else value
