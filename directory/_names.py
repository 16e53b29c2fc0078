"""The names of users, farms and nodes: unique, and without look-alikes (``docs/reference/directory.md``, "Names")."""

import hashlib
import re
import unicodedata
from collections.abc import Callable, Iterator
from contextlib import suppress
from itertools import islice, takewhile
from typing import Protocol

from ..bcdb import Key, Reader, Transaction
from ..errors import Conflict, InputError
from ..rules import node_key
from ._checks import MAX_NODE_ID_LENGTH, name_problems, plain_spaces, refuse, same_name
from ._skeletons import first_invisible, skeleton_version, skeletons

MIN_PREFIX_LENGTH = 6
_HOLDERS = {"user": "threebot id {}", "farm": "farm {}", "node_name": 'node "{}"'}
"""The owner of a name in errors, by collection."""
_INDEXED = "name_skeleton"
"""The collection that has, for each collection with names, the version of the skeletons in its indexes."""
_INDEXES = ("skeleton", "skeleton_as_written")
_NUMBER = re.compile(r"[+-]?\d+")
_ASCII = re.compile(r"[ -~]+")


class NamedCollection(Protocol):
    """The protocol of a database collection whose entries have unique names: users, farms or nodes."""

    @property
    def collection(self) -> str:
        """The name of the collection."""

    def name_of(self, reader: Reader, key: Key) -> str:
        """Return the name of a document; empty if there is none."""

    def reindex(self, transaction: Transaction, key: Key) -> None:
        """Store a document as it is, with the current indexes."""


def holder_of(reader: Reader, collection: str, name: str) -> Key | None:
    """Return the id that has a name in a collection, ignoring case, or None."""
    return next(iter(reader.lookup(collection, "name", same_name(name))), None)


def resolve_name(reader: Reader, collection: str, typed: str) -> Key | None:
    """Return the id that has a name, or None. It also tries the NFKC form, for names typed in full-width letters."""
    holder = holder_of(reader, collection, typed)
    return holder_of(reader, collection, unicodedata.normalize("NFKC", typed)) if holder is None else holder


def skeleton_indexes(name: str) -> dict[str, Key]:
    """Return the index values that find the look-alikes of a name. They are digests, as skeletons can be long."""
    digests = (hashlib.sha256(each.encode()).hexdigest() for each in skeletons(name))
    return dict(zip(_INDEXES, digests, strict=True))


def check_name(
    transaction: Transaction,
    named: NamedCollection,
    name: str,
    path: str,
    *,
    own: Key | None = None,
    guards: Callable[[Key], bool] = lambda _: False,
) -> None:
    """Refuse a name that is taken, or a new name that has invisible characters or looks like another name or an id.

    ``own`` is the id that gets the name; it can keep its stored name, whatever that looks like. Programs generate
    ASCII look-alikes such as ``rack-1`` and ``rack-l``, so these are refused only if ``guards(other id)`` is true.
    """
    collection = named.collection
    holder = holder_of(transaction, named.collection, name)
    if holder not in (None, own):
        raise _taken(collection, holder, f'already has the name "{name}"', path)
    if holder is not None and named.name_of(transaction, holder) == plain_spaces(name):
        return
    _check_looks(transaction, name, path)
    for key in _look_alikes(transaction, named, name):
        other = named.name_of(transaction, key)
        if key != own and (_beyond_ascii(other) != _beyond_ascii(name) or guards(key)):
            odd = next((f" with {_title(each)}" for each in name if not each.isascii() and each not in other), "")
            advice = "choose one that is easier to tell apart"
            raise _taken(collection, key, f'has the name "{other}", which looks like "{name}"{odd}; {advice}', path)


def _title(character: str) -> str:
    return f"U+{ord(character):04X} {unicodedata.name(character, '')}"


def _taken(collection: str, holder: Key | None, message: str, path: str) -> Conflict:
    next_step = f"{collection} show {holder}" if isinstance(holder, int) else ""
    return Conflict(f"{_HOLDERS[collection].format(holder)} {message}", path=path, next_step=next_step)


def _check_looks(reader: Reader, name: str, path: str) -> None:
    """Refuse a name that has invisible characters, or looks like an id."""
    if character := first_invisible(name):
        message = f"has the invisible character {_title(character)}; type the name instead of pasting it"
        raise InputError(message, path=path)
    if all(unicodedata.category(each)[0] in "MZC" for each in name):
        raise InputError("has only marks; use a name with a letter", path=path)
    if _NUMBER.fullmatch(same_name(name)):
        raise InputError("looks like an id; use a name with a letter", path=path)
    if node_key(name) is not None:
        raise InputError("looks like a node id, as it is base58 of 32 bytes", path=path)
    if reader.document("node", name) is not None:
        raise Conflict(f'"{name}" is already the id of a node', path=path)


def _look_alikes(transaction: Transaction, named: NamedCollection, name: str) -> Iterator[Key]:
    """Yield the ids whose names share a skeleton with a name. An outdated skeleton index is rebuilt first."""
    collection = named.collection
    version = skeleton_version().encode()
    if transaction.document(_INDEXED, collection) != version:
        for key in [key for key, _ in transaction.documents(collection)]:
            named.reindex(transaction, key)
        transaction.put_document(_INDEXED, collection, version)
    for digest in dict.fromkeys(skeleton_indexes(name).values()):
        for index in _INDEXES:
            yield from transaction.lookup(collection, index, digest)


def _beyond_ascii(name: str) -> str:
    """Return a name with one space for each run of ASCII."""
    return _ASCII.sub(" ", unicodedata.normalize("NFC", name).lower())


class _NodeNames:
    """The database collection that holds the unique name of each node, by node id."""

    collection = "node_name"

    def name_of(self, reader: Reader, key: Key) -> str:
        return (reader.document(self.collection, key) or b"").decode()

    def reindex(self, transaction: Transaction, key: Key) -> None:
        self.put(transaction, key, self.name_of(transaction, key))

    def put(self, transaction: Transaction, key: Key, name: str) -> None:
        unique = {"name": same_name(name)}
        transaction.put_document(self.collection, key, name.encode(), unique=unique, indexed=skeleton_indexes(name))


def name_node(transaction: Transaction, node_id: str, name: str, *, again: bool) -> None:
    """Name a node. Only ``again`` allows changing an existing name."""
    names = _NodeNames()
    if (known := names.name_of(transaction, node_id)) and not again:
        if same_name(known) != same_name(name):
            raise Conflict(f'node "{node_id}" already has the name "{known}"', path="name")
        return
    refuse(name_problems(name))
    check_name(transaction, names, name, "name", own=node_id)
    names.put(transaction, node_id, plain_spaces(name))


def name_after_host(transaction: Transaction, node_id: str, hostname: str) -> None:
    """Give a node without a name that of its host. Many hosts have the same, so a part of its id can follow."""
    label = hostname.strip().partition(".")[0]
    if label in ("", "localhost"):
        return
    for name in (label, f"{label}-{node_id[:4]}"):
        with suppress(Conflict, InputError):
            name_node(transaction, node_id, name, again=False)
            return


def nodes_with_prefix(reader: Reader, text: str) -> list[str]:
    """Return up to two nodes whose ids begin with ``text``, which is not an id itself."""
    if len(text) < MIN_PREFIX_LENGTH or len(text.encode(errors="replace")) > MAX_NODE_ID_LENGTH:
        return []
    following = (str(node_id) for node_id, _ in reader.documents("node", after=text))
    return list(islice(takewhile(lambda node_id: node_id.startswith(text), following), 2))
