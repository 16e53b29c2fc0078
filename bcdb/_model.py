"""Stores the objects of a package's model (``docs/packages.md``, "Store objects").

Each object is a document under its id, with the values of its marked fields. So indexes, checks, backups and archives
are those of all documents.
"""

import hashlib
from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from itertools import islice
from typing import Any, TypeAlias

import msgspec
from msgspec.structs import replace

from ..errors import Conflict, InputError, Internal, NotFound
from ..schema import Registry, brief
from ._store import Store
from .tables._reader import Reader
from .tables._records import HOST_PREFIX, MAXIMUM_NUMBER, Document, Key, T, check_range
from .tables._transaction import Transaction
from .tables._writer import Change

Object: TypeAlias = Any
"""An object of a schema. Its type is only known at run time."""

_VERSIONS = f"{HOST_PREFIX}model_version"  # for each collection, the version of the model that has indexed it
_MAX_NAME_BYTES = 64
_MAX_VALUE_BYTES = 255
_PAGE_SIZE = 100  # objects in one query
_ADDRESSES = ("ipaddr", "iprange", "ipport")  # the types whose defaults only look like values


class _Layout:
    """How the objects of a model become documents."""

    def __init__(self, registry: Registry, url: str, package: str) -> None:
        self.schema = registry.get(url)
        self.url = self.schema.url
        if not self.schema.has_id:
            raise InputError(f"{self.url} has no ids, as it is a part of another model; give yours another url")
        self.collection = _shorten(f"{HOST_PREFIX}{package}/{self.url}".encode(), _MAX_NAME_BYTES)
        self.marked = {field.name: field for field in self.schema.properties if field.index}
        schemas = [self.schema]
        for schema in schemas:  # which grows meanwhile
            inner = [registry.get(field.reference) for field in schema.properties if field.reference]
            schemas += [each for each in inner if each not in schemas]
        self.version = "".join(schema.md5 for schema in schemas).encode()

    def make_document(self, obj: Object, body: bytes) -> Document:
        """Return a document with the indexed values of an object. A value that is not set is never unique."""
        document = Document(body)
        for name, field in self.marked.items():
            value = getattr(obj, name)
            is_empty = field.kind.shows(value) in (None, "", [], {})
            is_unset = field.kind.name in _ADDRESSES and value == field.kind.unset
            values = document.unique if field.index == "&" and not (is_empty or is_unset) else document.indexed
            values[name] = _encode_value(value)
        return document

    def encode(self, obj: Object) -> Document:
        return self.make_document(obj, self.schema.encode(replace(obj, id=msgspec.UNSET)))

    def decode(self, key: Key, body: bytes) -> Object:
        try:
            return replace(self.schema.decode(body), id=key)
        except InputError as error:
            raise self._refuse_type(key, error.path) from error

    def _refuse_type(self, key: Key, path: str) -> Conflict:
        message = f"the stored object {key} of {self.url} has another type here; undo that, and add a new field"
        return Conflict(message, path=path)

    def _adopt(self, key: Key, body: bytes) -> Document:
        """Return the document of an object that another version has stored. It gains a value for each new ``guid``."""
        stored = self.decode(key, body)
        try:
            checked = self.schema.convert(stored)
        except InputError as error:
            raise self._refuse_type(key, error.path) from error
        drawn = {}
        for field in self.schema.properties:
            value = getattr(stored, field.name)
            if field.kind.draws and not value:
                drawn[field.name] = getattr(checked, field.name)
            elif field.index and not field.reference and value != getattr(checked, field.name):
                raise self._refuse_type(key, field.name)  # no search would find it
        if drawn:
            body = msgspec.msgpack.encode(msgspec.msgpack.decode(body) | drawn)
        return self.make_document(self.decode(key, body), body)

    def put(self, transaction: Transaction, key: Key, document: Document) -> None:
        try:
            transaction.put_document(
                self.collection, key, document.body, unique=document.unique, indexed=document.indexed
            )
        except Conflict as error:  # its message quotes the value, which can be secret
            holders = transaction.lookup(self.collection, error.path, document.unique[error.path])
            message = f"must be unique, and object {next(holders)} of {self.url} has the same value"
            raise Conflict(message, path=error.path) from None

    def is_outdated(self, reader: Reader) -> bool:
        """Return whether another version of the model has indexed the objects."""
        return reader.document(_VERSIONS, self.collection) not in (None, self.version)

    def check_version(self, reader: Reader) -> None:
        if self.is_outdated(reader):
            raise Conflict(f"another process has started with another version of {self.url}; restart this one")

    def reindex(self, transaction: Transaction) -> None:
        """Index the objects as this version marks them. They keep the data of removed fields."""
        changed = {}
        for key, stored in transaction._scan_documents(self.collection):  # noqa: SLF001 - only for this folder
            document = self._adopt(key, stored.body)
            if document != stored:
                changed[key] = document
        for key in changed:  # first, so that no outdated value is taken for a duplicate
            transaction.delete_document(self.collection, key)
        for key, document in changed.items():
            self.put(transaction, key, document)
        transaction.put_document(_VERSIONS, self.collection, self.version)

    def save(self, transaction: Transaction, given: Object, checked: Object, document: Document) -> Object:
        """Store the checked copy of an object. A new one keeps its id only if the transaction is committed."""
        self.check_version(transaction)
        key = getattr(given, "id", checked.id)  # an earlier save can have given it one meanwhile, or taken it back
        if checked.id and key != checked.id:
            raise Conflict("has changed while this save was waiting; save the object again", path="id")
        if key:
            self.read(transaction, key)
            self.put(transaction, key, document)
            return replace(checked, id=key)
        key = transaction.number(self.collection) + 1
        self.put(transaction, key, document)
        transaction.next_number(self.collection)
        if key == 1:
            transaction.put_document(_VERSIONS, self.collection, self.version)
        if not isinstance(given, Mapping):
            given.id = key
            transaction.on_rollback.append(lambda: setattr(given, "id", None))
        return replace(checked, id=key)

    def read(self, reader: Reader, key: int) -> bytes:
        _check_id(key)
        body = reader.document(self.collection, key)
        if body is None:
            raise NotFound(f"there is no object {key} of {self.url}", path="id")
        return body

    def find(self, reader: Reader, fields: Mapping[str, object], limit: int, after: int) -> list[Object]:
        check_range(limit, 0, MAXIMUM_NUMBER, "the limit")
        check_range(after, 0, MAXIMUM_NUMBER, "the position")
        if fields:
            found = self._search(reader, self._convert_wanted(fields), after)
        else:
            found = (self.decode(*row) for row in reader.documents(self.collection, after=after))
        return list(islice(found, limit or None))

    def _convert_wanted(self, fields: Mapping[str, object]) -> dict[str, str]:
        """Return the values to search for, as the indexes have them."""
        for name in fields:
            if name not in self.marked:
                marked = ", ".join(self.marked) or "none"
                message = f"is not a marked field of {self.url}, which has: {marked}; find needs a marker such as **"
                raise InputError(message, path=brief(str(name)))
        example = self.schema.convert(fields)
        return {name: _encode_value(getattr(example, name)) for name in fields}

    def _search(self, reader: Reader, wanted: Mapping[str, str], after: int) -> Iterator[Object]:
        """Yield the objects with all wanted values. A unique field chooses the index, or else the first one."""
        self.check_version(reader)
        index = min(wanted, key=lambda name: self.marked[name].index != "&")
        keys = reader.lookup(self.collection, index, wanted[index], after=after)
        while page := list(islice(keys, _PAGE_SIZE)):
            for key, body in reader.get_documents(self.collection, page).items():
                obj = self.decode(key, body)
                if all(_encode_value(getattr(obj, name)) == value for name, value in wanted.items()):
                    yield obj


class Model:
    """The stored objects of one model of a package. `PackageContext.model` returns it. All methods are thread-safe."""

    def __init__(self, store: Store, registry: Registry, url: str, *, package: str) -> None:
        self._store = store
        self._layout = _Layout(registry, url, package)

    def __repr__(self) -> str:
        return f"<Model {self._layout.url}>"

    def new(self, /, **fields: object) -> Object:
        """Return an object that is not stored yet. A wrong type or an unknown field is an `InputError`."""
        return self._layout.schema.new(**fields)

    def save(self, obj: Object) -> Future[Object]:
        """Store an object as it is now. A new one gets its ``id``, and one with an id replaces the stored one.

        The future has the stored object once it is durable, so return it from a call, or wait for its ``result()``.
        It fails with `Conflict` if a unique value is taken, and with `NotFound` if the object was deleted.
        """
        checked = self._layout.schema.convert(obj)
        document = self._layout.encode(checked)
        return self._submit(lambda transaction: self._layout.save(transaction, obj, checked, document))

    def get(self, object_id: int, /) -> Object:
        """Return the object with an id, or raise `NotFound`."""
        with self._store.read() as reader:
            return self._layout.decode(object_id, self._layout.read(reader, object_id))

    def find(
        self, wanted: Mapping[str, object] = {}, /, *, limit: int = 0, after: int = 0, **fields: object
    ) -> list[Object]:
        """Return the objects whose marked fields have some values, or all objects, in the order of their ids.

        It returns at most ``limit`` of them, unless that is 0. To go on, pass the id of the last one as ``after``.
        The fields can also be given as a mapping, as one with the name ``limit`` has to be.
        """
        with self._store.read() as reader:
            return self._layout.find(reader, {**wanted, **fields}, limit, after)

    def delete(self, object_id: int, /) -> Future[Object]:
        """Delete the object with an id. The future has that object once this is durable, or fails with `NotFound`."""
        return self._submit(lambda transaction: self.within(transaction).delete(object_id))

    def within(self, transaction: Transaction) -> "ModelTransaction":
        """Return the same objects inside a change of `Store.submit`, whose writes are stored together or not at all."""
        return ModelTransaction(self._layout, transaction)

    def _submit(self, change: Change[T]) -> Future[T]:
        if self._store.is_inside_change():
            raise Internal("inside a change, save and delete through model.within(transaction)")
        return self._store.submit(change)


class ModelTransaction:
    """A `Model` inside a transaction. It sees the transaction's own writes, and returns objects in place of futures."""

    def __init__(self, layout: _Layout, transaction: Transaction) -> None:
        self._layout = layout
        self._transaction = transaction

    def new(self, /, **fields: object) -> Object:
        """Return an object that is not stored yet, as `Model.new` does."""
        return self._layout.schema.new(**fields)

    def save(self, obj: Object) -> Object:
        """Store an object, as `Model.save` does."""
        checked = self._layout.schema.convert(obj)
        return self._layout.save(self._transaction, obj, checked, self._layout.encode(checked))

    def get(self, object_id: int, /) -> Object:
        """Return the object with an id, or raise `NotFound`."""
        return self._layout.decode(object_id, self._layout.read(self._transaction, object_id))

    def find(
        self, wanted: Mapping[str, object] = {}, /, *, limit: int = 0, after: int = 0, **fields: object
    ) -> list[Object]:
        """Return objects, as `Model.find` does."""
        return self._layout.find(self._transaction, {**wanted, **fields}, limit, after)

    def delete(self, object_id: int, /) -> Object:
        """Delete the object with an id and return it, or raise `NotFound`."""
        obj = self.get(object_id)
        self._transaction.delete_document(self._layout.collection, object_id)
        return obj


def reindex_models(store: Store, registry: Registry, urls: tuple[str, ...], *, package: str) -> None:
    """Index the objects of those models of a package that have changed, in one transaction.

    Raises:
        Conflict: a stored object does not fit its model any more. Nothing has changed then.
    """
    layouts = [_Layout(registry, url, package) for url in urls if registry.get(url).has_id]

    def reindex(transaction: Transaction) -> None:
        for layout in layouts:
            if layout.is_outdated(transaction):
                layout.reindex(transaction)

    with store.read() as reader:
        has_changes = any(layout.is_outdated(reader) for layout in layouts)
    if has_changes:
        store.write(reindex)


def _check_id(key: object) -> None:
    if isinstance(key, bool) or not isinstance(key, int):
        raise InputError(f"must be the id of a stored object, not {type(key).__name__}", path="id")


def _encode_value(value: object) -> str:
    """Return a value of any type for an index. Equal values have the same text."""
    if isinstance(value, float):
        return value.hex() if value else "0"  # also for -0.0
    return _shorten(msgspec.json.encode(value, order="sorted"), _MAX_VALUE_BYTES)


def _shorten(text: bytes, max_bytes: int) -> str:
    """Return a text that fits a key. The end of a long one is replaced by a digest."""
    if len(text) <= max_bytes:
        return text.decode()
    digest = hashlib.blake2b(text, digest_size=16).hexdigest()
    return text[: max_bytes - len(digest)].decode(errors="ignore") + digest
