"""The fields of a signed text that say which reservation and which revision it is (``docs/changing.md``)."""

import hashlib
import re
from collections.abc import Mapping
from typing import Annotated, Any

import msgspec

from ..errors import InputError, Problem

_NAME = re.compile(r"[a-z0-9][a-z0-9_-]{0,62}")
_Number = Annotated[int, msgspec.Meta(ge=0, lt=2**31)]
_EXPECTED = {
    "revision": "the number of this revision, 2 or more",
    "base": "the SHA-256 of the text that it changes, in hex",
    "issued": "when it was written, in Unix time",
    "delete_data": "a list of the ids of the workloads whose data can go",
}


class Heading(msgspec.Struct, frozen=True):
    """What a revision says about itself."""

    revision: Annotated[int, msgspec.Meta(ge=2, lt=2**31)]
    base: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{64}$")]
    issued: Annotated[int, msgspec.Meta(ge=0, lt=2**40)] = 0
    delete_data: tuple[_Number, ...] = ()


def heading_of(signed: Mapping[str, Any]) -> Heading:
    """Read the heading of a revision from its parsed text; raise `InputError` with all mistakes."""
    read, problems = {}, []
    for field in msgspec.structs.fields(Heading):
        if field.required or signed.get(field.name) is not None:
            try:
                read[field.name] = msgspec.convert(signed.get(field.name), field.type)
            except ValueError:
                problems.append(Problem(f"must be {_EXPECTED[field.name]}", f"json.{field.name}"))
    InputError.raise_if_any(problems)
    return Heading(**read)


def is_name(value: object) -> bool:
    """Return whether a value can be the name of a reservation. Some clients sign a field ``name`` of their own."""
    return isinstance(value, str) and _NAME.fullmatch(value) is not None


def check_name(value: object, path: str) -> list[Problem]:
    """Check the name of a reservation."""
    rule = "must be 1 to 63 small letters, digits, - and _, and begin with a letter or digit"
    return [] if is_name(value) else [Problem(rule, path)]


def digest_of(json: str) -> str:
    """Return the SHA-256 of a signed text in hex, which the next revision names as its ``base``."""
    return hashlib.sha256(json.encode()).hexdigest()
