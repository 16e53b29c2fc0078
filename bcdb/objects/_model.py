"""Stores the objects of a package's model (``docs/packages.md``, "Store objects")."""

from collections.abc import Iterator, Mapping
from concurrent.futures import Future
from itertools import cycle, islice

from msgspec.structs import replace

from ...common.words import brief
from ...errors import Conflict, InputError, Internal, NotFound
from ...schema import Registry
from ...schema._structs import read_origin, set_origin
from .._restored import read_restored_id
from .._store import Store
from ..tables._reader import Reader
from ..tables._records import MAXIMUM_NUMBER, Document, Key, check_range
from ..tables._transaction import Transaction
from ..tables._writer import Change
from ._layout import Layout, Object, encode_value, is_unset, normalize_value
from ._migration import Migration

_PAGE_SIZE = 100  # objects in one query
_MAX_STEPS = 16  # rows of an index to step over; a longer way takes a new lookup


class _Objects(Layout):
    """Implements saving, loading and searching the objects of a package's data model in a given transaction."""

    def check(self, obj: Object) -> Object:
        """Return a checked copy of an object that is to be saved."""
        checked = self.schema.convert(obj)
        origin = read_origin(checked)
        if checked.id and origin not in ("", self.package):
            message = f"is that of an object of the package {origin}; to store a copy here, set it to None"
            raise InputError(message, path="id")
        return checked

    def save(self, transaction: Transaction, given: Object, checked: Object, document: Document) -> Object:
        """Store the checked copy of an object. A new one keeps its id only if the transaction is committed."""
        if not self._is_migrated(transaction):
            Migration(self).run(transaction)
        key = getattr(given, "id", checked.id)  # an earlier save can have given it one meanwhile, or taken it back
        if (checked.id and key != checked.id) or read_origin(given) not in ("", self.package):
            raise Conflict("has changed while this save was waiting; save the object again", path="id")
        if key:
            self.read(transaction, key)
            self._put(transaction, key, document)
            return self.identify(checked, key)
        # A restored store can have forgotten all objects of a model, and their counter.
        key = (transaction.number(self.collection) or read_restored_id(transaction)) + 1
        self._put(transaction, key, document)
        transaction.raise_number(self.collection, key)
        if not isinstance(given, Mapping):
            given.id = key
            set_origin(given, self.package)
            transaction.on_rollback.append(lambda: setattr(given, "id", None))
        return self.identify(checked, key)

    def read(self, reader: Reader, key: int) -> bytes:
        _check_id(key)
        body = reader.document(self.collection, key)
        if body is None:
            raise NotFound(f"there is no object {key} of {self.url}", path="id")
        return body

    def find(self, reader: Reader, fields: Mapping[str, object], limit: int, after: int) -> list[Object]:
        _check_page(limit, after)
        rows = self._fetch(reader, fields, limit, after) if fields else reader.documents(self.collection, after=after)
        return [self.decode(key, body) for key, body in islice(rows, limit or None)]

    def count(self, reader: Reader, fields: Mapping[str, object], limit: int, after: int) -> int:
        _check_page(limit, after)
        found = self._search(reader, fields, after) if fields else reader.documents(self.collection, after=after)
        return sum(1 for _ in islice(found, limit or None))

    def _put(self, transaction: Transaction, key: Key, document: Document) -> None:
        try:
            transaction.put_document(
                self.collection, key, document.body, unique=document.unique, indexed=document.indexed
            )
        except Conflict as error:  # its message quotes the value
            holders = transaction.lookup(self.collection, error.path, document.unique[error.path])
            raise self.refuse_duplicate(next(holder for holder in holders if holder != key), error.path) from None

    def _is_migrated(self, reader: Reader) -> bool:
        """Return whether the store has a record of the fields. Raises `Conflict` if it has another version."""
        version, record = self.read_version(reader)
        if version not in (b"", self.version):
            raise Conflict(f"another process has started with another version of {self.url}; restart this one")
        return bool(record)

    def _fetch(
        self, reader: Reader, fields: Mapping[str, object], limit: int, after: int
    ) -> Iterator[tuple[Key, bytes]]:
        keys = self._search(reader, fields, after)
        while page := list(islice(keys, min(limit or _PAGE_SIZE, _PAGE_SIZE))):
            yield from reader.get_documents(self.collection, page).items()

    def _search(self, reader: Reader, fields: Mapping[str, object], after: int) -> Iterator[Key]:
        """Yield the ids of the objects with all wanted values. This reads only indexes."""
        for name in fields:
            if name not in self.marked:
                marked = ", ".join(self.marked) or "none"
                message = f"is not a marked field of {self.url}, which has: {marked}; find needs a marker such as **"
                raise InputError(message, path=brief(str(name)))
        unset = {name: self._find_unset(name) for name, value in fields.items() if value is None}
        example = replace(self.schema.convert(fields), **unset)
        is_migrated = self._is_migrated(reader)
        wanted: dict[str, str] = {}
        for name in sorted(fields):
            value = getattr(example, name)
            if is_migrated:
                value = normalize_value(self.marked[name], value)
            wanted[self.indexes[name]] = encode_value(value)
        if len(wanted) == 1:
            return reader.lookup(self.collection, *wanted.popitem(), after=after)
        return self._intersect(reader, wanted, after)

    def _find_unset(self, name: str) -> object:
        """Return what a search for None looks for in a field. That is "not set", and never another default."""
        field = self.marked[name]
        if field.reference or is_unset(field, field.kind.unset):
            return field.kind.empty()
        message = f"cannot be None, as each object of {self.url} has a value here; give one, or leave the field out"
        raise InputError(message, path=name)

    def _intersect(self, reader: Reader, wanted: Mapping[str, str], after: int) -> Iterator[Key]:
        """Yield the ids that each index has under its wanted value.

        Each index in turn skips to the highest id that another one has reached, so the rarest value sets the cost.
        """
        cursors: dict[str, Iterator[Key]] = {index: iter(()) for index in wanted}
        candidate = after + 1
        matches = 0
        for index in cycle(wanted):
            found = next((key for key in islice(cursors[index], _MAX_STEPS) if int(key) >= candidate), None)
            if found is None:
                cursors[index] = reader.lookup(self.collection, index, wanted[index], after=candidate - 1)
                found = next(cursors[index], None)
            if found is None:
                return
            matches = matches + 1 if found == candidate else 1
            candidate = int(found)
            if matches == len(wanted):
                yield candidate
                candidate += 1
                matches = 0


class Model:
    """Saves and finds the objects of a package's data model. `PackageContext.model` returns it. It is thread-safe."""

    def __init__(self, store: Store, registry: Registry, url: str, *, package: str) -> None:
        self._store = store
        self._objects = _Objects(registry, url, package)

    def __repr__(self) -> str:
        return f"<Model {self._objects.url}>"

    def new(self, /, **fields: object) -> Object:
        """Return an object that is not stored yet. A wrong type or an unknown field is an `InputError`."""
        return self._objects.schema.new(**fields)

    def save(self, obj: Object) -> Future[Object]:
        """Store an object as it is now. A new one gets its ``id``, and one with an id replaces the stored one.

        The future has the stored object once it is durable, so return it from a call, or wait for its ``result()``.
        It fails with `Conflict` if a unique value is taken, and with `NotFound` if the object was deleted.
        """
        checked = self._objects.check(obj)
        document = self._objects.encode(checked)
        return self._submit(lambda transaction: self._objects.save(transaction, obj, checked, document))

    def get(self, object_id: int, /) -> Object:
        """Return the object with an id, or raise `NotFound`."""
        with self._store.read() as reader:
            return self._objects.decode(object_id, self._objects.read(reader, object_id))

    def find(
        self, wanted: Mapping[str, object] = {}, /, *, limit: int = 0, after: int = 0, **fields: object
    ) -> list[Object]:
        """Return the objects whose marked fields have some values, or all objects, in the order of their ids.

        It returns at most ``limit`` of them, unless that is 0. To go on, pass the id of the last one as ``after``.
        The fields can also be given as a mapping, as one with the name ``limit`` has to be. None finds the objects in
        which a field is not set.
        """
        with self._store.read() as reader:
            return self._objects.find(reader, {**wanted, **fields}, limit, after)

    def count(self, wanted: Mapping[str, object] = {}, /, *, limit: int = 0, after: int = 0, **fields: object) -> int:
        """Return how many objects `find` would return, without loading them."""
        with self._store.read() as reader:
            return self._objects.count(reader, {**wanted, **fields}, limit, after)

    def delete(self, object_id: int, /) -> Future[Object]:
        """Delete the object with an id. The future has that object once this is durable, or fails with `NotFound`."""
        return self._submit(lambda transaction: self.within(transaction).delete(object_id))

    def within(self, transaction: Transaction) -> ModelTransaction:
        """Return the same objects inside a change of `Store.submit`, whose writes are stored together or not at all."""
        return ModelTransaction(self._objects, transaction)

    def _submit[T](self, change: Change[T]) -> Future[T]:
        if self._store.is_inside_change():
            raise Internal("inside a change, save and delete through model.within(transaction)")
        return self._store.submit(change)


class ModelTransaction:
    """Saves and finds a data model's objects in one transaction. It sees its own writes, and returns no futures."""

    def __init__(self, layout: _Objects, transaction: Transaction) -> None:
        self._objects = layout
        self._transaction = transaction

    def new(self, /, **fields: object) -> Object:
        """Return an object that is not stored yet, as `Model.new` does."""
        return self._objects.schema.new(**fields)

    def save(self, obj: Object) -> Object:
        """Store an object, as `Model.save` does."""
        checked = self._objects.check(obj)
        return self._objects.save(self._transaction, obj, checked, self._objects.encode(checked))

    def get(self, object_id: int, /) -> Object:
        """Return the object with an id, or raise `NotFound`."""
        return self._objects.decode(object_id, self._objects.read(self._transaction, object_id))

    def find(
        self, wanted: Mapping[str, object] = {}, /, *, limit: int = 0, after: int = 0, **fields: object
    ) -> list[Object]:
        """Return objects, as `Model.find` does."""
        return self._objects.find(self._transaction, {**wanted, **fields}, limit, after)

    def count(self, wanted: Mapping[str, object] = {}, /, *, limit: int = 0, after: int = 0, **fields: object) -> int:
        """Count objects, as `Model.count` does."""
        return self._objects.count(self._transaction, {**wanted, **fields}, limit, after)

    def delete(self, object_id: int, /) -> Object:
        """Delete the object with an id and return it, or raise `NotFound`."""
        obj = self.get(object_id)
        self._transaction.delete_document(self._objects.collection, object_id)
        return obj


def _check_page(limit: int, after: int) -> None:
    check_range(limit, 0, MAXIMUM_NUMBER, "the limit")
    check_range(after, 0, MAXIMUM_NUMBER, "the position")


def _check_id(key: object) -> None:
    if isinstance(key, bool) or not isinstance(key, int):
        raise InputError(f"must be the id of a stored object, not {type(key).__name__}", path="id")
