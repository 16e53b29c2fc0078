"""The schema language, which describes typed objects (``docs/reference/schema.md``)."""

from ._conversion import Numeric, check_size, closest, near_miss, read_numeric
from ._draft import read_tables
from ._kinds import NOT_SET, NOT_SET_64, Enumeration, Kind
from ._property import Property
from ._registry import DocstringSchemas, Registry, SchemaBlock, SchemaReference, read_blocks
from ._schema import Schema, schema_of, to_dict, to_human, to_json
from ._structs import MASK, SECRET_FIELDS, is_secret

__all__ = [
    "MASK",
    "NOT_SET",
    "NOT_SET_64",
    "SECRET_FIELDS",
    "DocstringSchemas",
    "Enumeration",
    "Kind",
    "Numeric",
    "Property",
    "Registry",
    "Schema",
    "SchemaBlock",
    "SchemaReference",
    "check_size",
    "closest",
    "is_secret",
    "near_miss",
    "read_blocks",
    "read_numeric",
    "read_tables",
    "schema_of",
    "to_dict",
    "to_human",
    "to_json",
]
