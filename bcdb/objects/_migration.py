"""Brings stored objects to the running version of their model (``docs/reference/schema.md``, "Changing a model")."""

# ruff: noqa: SLF001 - the private methods of a transaction are for this folder

import logging
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial

import msgspec

from ...errors import Conflict, InputError, Overloaded, Unavailable
from ...schema import Registry
from .._store import Store
from ..tables._reader import Reader
from ..tables._records import MODEL_VERSIONS, Document, Key
from ..tables._transaction import Transaction
from ._layout import Layout
from ._meaning import Expressions, SchemaComparison

logger = logging.getLogger(__name__)

_REMOVED = (
    "stored objects of %s have fields that the model no longer has: %s. The next save of an object drops their data. "
    "If you have copied those values or do not need them, save each object again, which ends this warning. "
    "Otherwise put the field back, and copy them first."
)
_UNCHECKED = (
    "%s has changed, and the store has no record of its earlier fields; "
    "check that each name of its enumerations has kept its position"
)
_IN_USE = (
    "{} has changed, and another process uses the store with the earlier version; "
    "restart or stop that process first, or take the change back"
)
_DUPLICATES = "the objects %s of %s have the same %s in different spellings; give each a value of its own"


class _Record(msgspec.Struct):
    """The stored record of a model's field definitions and removed fields, which the next migration compares."""

    expressions: Expressions = {}
    removed: dict[str, Key] = {}


class Migration:
    """An undoable migration that checks and indexes all stored objects of a model for its running version."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._replaced: dict[Key, Document] = {}
        self._replaced_version = b""
        self._changes = 0  # the version of the collection after the migration

    def run(self, transaction: Transaction) -> None:
        """Rewrite what has to change. Only the scan reads, so a database gets the writes in batches."""
        layout = self._layout
        version, record = layout.read_version(transaction)
        comparison = SchemaComparison(layout, _decode_record(record).expressions)
        holders: defaultdict[tuple[str, Key], list[Key]] = defaultdict(list)
        for key, stored in transaction._scan_documents(layout.collection):
            document = self._make_document(key, comparison.adapt(key, stored.body))
            for index, value in document.unique.items():
                holders[index, value].append(key)
            if document != stored:
                transaction._rewrite_document(layout.collection, key, stored, document)
                self._replaced[key] = stored
        for (index, _), keys in holders.items():
            if len(keys) > 1:
                if version != layout.version:
                    raise layout.refuse_duplicate(keys[0], index)
                self._share_value(transaction, index, keys)
        has_choices = any(field.choices for schema in layout.schemas for field in schema.properties)
        if has_choices and not record and version not in (b"", layout.version):
            logger.warning(_UNCHECKED, layout.url)
        self._replaced_version = transaction.document(MODEL_VERSIONS, layout.collection) or b""
        self._changes = transaction.version(layout.collection)
        record = msgspec.json.encode(_Record(comparison.expressions, comparison.removed))
        transaction.put_document(MODEL_VERSIONS, layout.collection, layout.version + b"\n" + record)

    def undo(self, transaction: Transaction) -> None:
        """Go back to the earlier version, unless something was written with the new one."""
        collection = self._layout.collection
        version, _ = self._layout.read_version(transaction)
        if version != self._layout.version or transaction.version(collection) != self._changes:
            return
        for key, document in transaction._scan_documents(collection):
            if key in self._replaced:
                transaction._rewrite_document(collection, key, document, self._replaced[key])
        transaction.put_document(MODEL_VERSIONS, collection, self._replaced_version)

    def _make_document(self, key: Key, body: bytes) -> Document:
        layout = self._layout
        stored = layout.decode(key, body)
        try:
            checked = layout.schema.convert(stored, parsed=True)
        except InputError as error:
            raise layout.refuse_type(key, error.path) from error
        for name, field in layout.marked.items():
            if not field.reference and getattr(stored, name) != getattr(checked, name):
                raise layout.refuse_type(key, name)  # no search would find it
        return layout.make_document(stored, body)

    def _share_value(self, transaction: Transaction, index: str, keys: list[Key]) -> None:
        """Keep the objects to which 0.20.0 has given two spellings of one unique address."""
        layout = self._layout
        for key in keys:
            if stored := transaction._document(layout.collection, key):
                shared = Document(stored.body, dict(stored.unique), dict(stored.indexed))
                shared.indexed[index] = shared.unique.pop(index)
                transaction._rewrite_document(layout.collection, key, stored, shared)
                self._replaced.setdefault(key, stored)
        logger.warning(_DUPLICATES, ", ".join(map(str, keys)), layout.url, layout.find_field(index))


@contextmanager
def migrating_models(
    store: Store, registry: Registry, urls: tuple[str, ...], *, package: str, is_allowed: bool = True
) -> Iterator[None]:
    """Migrate the changed models of a package in one transaction, and take that back if the ``with`` block fails.

    Raises:
        Conflict: a stored object does not fit its model any more, or a model has changed without ``is_allowed``.
            Nothing has changed then.
    """
    layouts = [Layout(registry, url, package) for url in urls if registry.get(url).has_id]
    with store.read() as reader:
        due = [layout for layout in layouts if _is_due(reader, layout)]
        changed = [layout.url for layout in due if layout.read_version(reader)[0] != layout.version]
    if changed and not is_allowed:
        raise Conflict(_IN_USE.format(" and ".join(changed)))
    try:
        migrations = store.write(partial(_migrate, due)) if due and is_allowed else []
    except Overloaded, Unavailable:
        if changed:
            raise
        migrations = []  # an unchanged model can be read, even if the store refuses changes
    try:
        _warn_of_removed_fields(store, layouts)
        yield
    except BaseException:
        for migration in migrations:
            with suppress(Overloaded, Unavailable):  # then the next start of the earlier version migrates back
                store.write(migration.undo)
        raise


def _migrate(layouts: list[Layout], transaction: Transaction) -> list[Migration]:
    migrations = [Migration(layout) for layout in layouts if _is_due(transaction, layout)]
    for migration in migrations:
        migration.run(transaction)
    return migrations


def _is_due(reader: Reader, layout: Layout) -> bool:
    """Return whether a model has changed, or the record of its fields is missing or outdated."""
    version, encoded = layout.read_version(reader)
    if version != layout.version or not encoded:
        return bool(version)
    record = _decode_record(encoded)
    comparison = SchemaComparison(layout, record.expressions)
    for key, body in reader.get_documents(layout.collection, record.removed.values()).items():
        comparison.adapt(key, body)
    return comparison.removed.keys() != record.removed.keys() or comparison.expressions != record.expressions


def _warn_of_removed_fields(store: Store, layouts: list[Layout]) -> None:
    with store.read() as reader:
        for layout in layouts:
            _, record = layout.read_version(reader)
            if removed := _decode_record(record).removed:
                logger.warning(_REMOVED, layout.url, ", ".join(sorted(removed)))


def _decode_record(encoded: bytes) -> _Record:
    return msgspec.json.decode(encoded, type=_Record) if encoded else _Record()
