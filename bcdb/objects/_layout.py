"""How the objects of a model become documents.

Each object is a document under its id, with the values of its marked fields. So indexes, checks, backups and archives
are those of all documents.
"""

import hashlib
import ipaddress
from typing import Any

import msgspec
from msgspec.structs import replace

from ...errors import Conflict, InputError
from ...schema import Property, Registry, schema_of
from ...schema._structs import set_origin
from ..tables._reader import Reader
from ..tables._records import HOST_PREFIX, MODEL_VERSIONS, Document, Key

type Object = Any
"""An object of a schema. Its type is only known at run time."""

_MAX_NAME_BYTES = 64
_MAX_VALUE_BYTES = 255
_ADDRESSES = ("ipaddr", "iprange", "ipport")  # the types whose defaults only look like values


class Layout:
    """Maps the objects of one version of a package's data model to database documents and their indexes."""

    def __init__(self, registry: Registry, url: str, package: str) -> None:
        self.schema = registry.get(url)
        self.url = self.schema.url
        if not self.schema.has_id:
            raise InputError(f"{self.url} has no ids, as it is a part of another model; give yours another url")
        self.package = package
        self.collection = _shorten(f"{HOST_PREFIX}{package}/{self.url}".encode(), _MAX_NAME_BYTES)
        self.marked = {field.name: field for field in self.schema.properties if field.index}
        self.indexes = {name: _shorten(name.encode(), _MAX_NAME_BYTES) for name in self.marked}
        self.schemas = [self.schema]  # and those of the objects in it
        for schema in self.schemas:  # which grows meanwhile
            inner = [registry.get(field.reference) for field in schema.properties if field.reference]
            self.schemas += [each for each in inner if each not in self.schemas]
        self.version = "".join(schema.md5 for schema in self.schemas).encode()

    def make_document(self, obj: Object, body: bytes) -> Document:
        """Return a document with the indexed values of an object. A value that is not set is never unique."""
        document = Document(body)
        for name, field in self.marked.items():
            value = getattr(obj, name)
            values = document.unique if field.index == "&" and not is_unset(field, value) else document.indexed
            values[self.indexes[name]] = encode_value(normalize_value(field, value))
        return document

    def encode(self, obj: Object) -> Document:
        """Return the document of an object."""
        return self.make_document(obj, self.schema.encode(replace(obj, id=msgspec.UNSET)))

    def decode(self, key: Key, body: bytes) -> Object:
        """Return the object of a document."""
        try:
            return self.identify(self.schema.decode(body), key)
        except InputError as error:
            raise self.refuse_type(key, error.path) from error

    def identify(self, obj: Object, key: Key) -> Object:
        """Return a copy of an object with an id of this package."""
        stored = replace(obj, id=key)
        set_origin(stored, self.package)
        return stored

    def read_version(self, reader: Reader) -> tuple[bytes, bytes]:
        """Return the version that has indexed the objects, and the record of their fields.

        Both are empty before the first object. Stores of 0.20.0 have no record, and index addresses as they are spelt.
        """
        version, _, record = (reader.document(MODEL_VERSIONS, self.collection) or b"").partition(b"\n")
        return version, record

    def find_field(self, index: str) -> str:
        """Return the name of the field that has an index."""
        return next(name for name, own_index in self.indexes.items() if own_index == index)

    def refuse_type(self, key: Key, path: str) -> Conflict:
        """Return the error for a stored value that does not fit its field."""
        message = f"the stored object {key} of {self.url} has another type here; undo that, and add a new field"
        return Conflict(message, path=path)

    def refuse_duplicate(self, holder: Key, index: str) -> Conflict:
        """Return the error for a value that is taken. It does not quote the value, which can be secret."""
        message = f"must be unique, and object {holder} of {self.url} has the same value"
        return Conflict(message, path=self.find_field(index))


def is_unset(field: Property, value: object) -> bool:
    """Return whether the value of a field means "not set". Some types have no such value."""
    if field.kind.name in _ADDRESSES and normalize_value(field, value) == field.kind.unset:
        return True
    return field.kind.shows(value) in (None, "", [], {})


def normalize_value(field: Property, value: Object) -> object:
    """Return the value of a field with one spelling for each IP address in it."""
    kind = field.kind.name.removeprefix("L")
    if kind not in ("ipaddr", "iprange", "O"):
        return value
    if isinstance(value, list):
        return [normalize_value(field, item) for item in value]
    if kind == "O":
        inner = {each.name: normalize_value(each, getattr(value, each.name)) for each in schema_of(value).properties}
        return replace(value, **inner)
    try:
        interface = ipaddress.ip_interface(value)
    except ValueError:  # an empty string, from when a nested field had another type
        return value
    address = str(interface.ip)
    if isinstance(interface, ipaddress.IPv6Interface) and interface.ip.ipv4_mapped:
        address = f"::ffff:{interface.ip.ipv4_mapped}"  # versions of Python write these in different ways
    return address if kind == "ipaddr" else f"{address}/{interface.network.prefixlen}"


def encode_value(value: object) -> str:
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
