"""The schema language, which describes typed objects (``docs/reference/schema.md``)."""

from ._conversion import Numeric, brief, check_size, closest, near_miss, read_numeric, shown
from ._conversion import to_unix_time as to_unix_time  # for the other folders; not public
from ._draft import TomlText as TomlText  # for the host; not public
from ._draft import read_tables
from ._kinds import NOT_SET, NOT_SET_64, Enumeration, Kind
from ._property import Property
from ._property import read_property as read_property  # for the store; not public
from ._registry import Block, Blocks, Reference, Registry, read_blocks
from ._schema import Schema, schema_of, to_dict, to_human, to_json
from ._structs import MASK, SECRET_FIELDS, is_secret
from ._structs import read_origin as read_origin  # for the store; not public
from ._structs import set_origin as set_origin  # for the store; not public

__all__ = [
    "MASK",
    "NOT_SET",
    "NOT_SET_64",
    "SECRET_FIELDS",
    "Block",
    "Blocks",
    "Enumeration",
    "Kind",
    "Numeric",
    "Property",
    "Reference",
    "Registry",
    "Schema",
    "brief",
    "check_size",
    "closest",
    "is_secret",
    "near_miss",
    "read_blocks",
    "read_numeric",
    "read_tables",
    "schema_of",
    "shown",
    "to_dict",
    "to_human",
    "to_json",
]
