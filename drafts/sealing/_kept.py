"""The customer's own copies of what is sealed to a node: the field ``kept`` of a signed text.

See ``docs/backups.md``.

Only its node can read a sealed value, so an app would die with that node. Each copy is sealed to the customer's public
key, so the dashboard can write one, too. Its label names the original box and that key.

The copies are a field and no option, because earlier servers, nodes and clients ignore such a field, but refuse an
unknown option.
"""

import base64
import zlib
from collections.abc import Iterable, Iterator, Mapping

import msgspec
from nacl.public import SealedBox
from nacl.signing import VerifyKey

from ...rules import Settings, append_field
from ...signing import Key
from ..fields import ContainerFields, OptionFields
from ..inputs._types import SignedFields

Kept = dict[str, str]

_ROOM = Settings().maximum_document_bytes * 9 // 10  # the rest is for signatures and terms


def make_copies(public_key: str, plaintexts: Mapping[str, str]) -> Kept:
    """Return copies for the holder of a key. ``plaintexts`` has the content of each box that is sealed to a node."""
    own_box = SealedBox(VerifyKey(bytes.fromhex(public_key)).to_curve25519_public_key())
    copies = {}
    for box, text in plaintexts.items():
        copy = own_box.encrypt(zlib.compress(text.encode()))
        copies[_make_label(box, public_key)] = base64.b64encode(copy).decode()
    return copies


def has_copy(kept: Kept, box: str, public_key: str) -> bool:
    """Return whether the holder of a key can read a box."""
    return _make_label(box, public_key) in kept


def open_copy(kept: Kept, box: str, keys: Iterable[Key]) -> str | None:
    """Return the content of a box, or None if there is no copy for one of the keys."""
    for key in keys:
        if copy := kept.get(_make_label(box, key.public_key)):
            return zlib.decompress(key.open_sealed(base64.b64decode(copy))).decode()
    return None


def select_copies(data: SignedFields, copies: Kept) -> Kept:
    """Return the last copy of each box in some data. Those that would make the reservation too large are left out."""
    labels = {_identify(label): label for label in copies}
    boxes = iter_boxes(data["containers"], data.get("options", ()))
    wanted = {labels[_identify(box)] for box in boxes if _identify(box) in labels}
    room = _ROOM - 2 * len(msgspec.json.encode(data))  # the server stores the data beside its text
    selected = {}
    for label in sorted(wanted, key=lambda label: (len(copies[label]), label)):
        room -= len(label) + len(copies[label])
        if room > 0:
            selected[label] = copies[label]
    return selected


def drop_known(earlier: Kept, current: Kept) -> Kept:
    """Return the earlier copies of the boxes that have no current one. They may be for a key that was replaced."""
    known = set(map(_identify, current))
    return {label: copy for label, copy in earlier.items() if _identify(label) not in known}


def append_copies(text: str, copies: Kept) -> str:
    """Add copies to the text of a new reservation, as a dry run has returned it."""
    return append_field(text, "kept", select_copies(msgspec.json.decode(text), copies))


def iter_boxes(containers: Iterable[ContainerFields], listed_options: Iterable[OptionFields]) -> Iterator[str]:
    """Yield what is sealed in some containers and their options."""
    for container in containers:
        yield from filter(None, container["secret_environment"].values())
    for options in listed_options:
        if box := options.get("sealed"):
            yield box


def _make_label(box: str, public_key: str) -> str:
    return f"{_identify(box)}-{public_key[:8].lower()}"


def _identify(box: str) -> str:
    """Return what tells a box from all others: it begins with a random key."""
    return box[:16]
