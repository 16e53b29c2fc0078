"""The short and the long syntax of an entry of ``volumes``."""

import re
from collections.abc import Sequence

from ....common.amounts import bytes_in
from ....common.words import brief
from .. import _keys as keys
from .._reader import ComposeReader
from .._tree import SourceValue
from ._copies import read_mode

_SHORT = re.compile(r"(?:((?:[A-Za-z]:(?=[\\/].*:/))?[^:]*):)?([^:]*)(?::([\w, ]*))?", re.DOTALL)
WINDOWS_PATH = re.compile(r"[A-Za-z]:[\\/]|\.{1,2}\\")
_MODE = re.compile("|ro|rw|z|Z|nocopy|cached|delegated|consistent|r?(?:shared|slave|private)")


def read_short(reader: ComposeReader, part: SourceValue) -> tuple[str, str, str, bool]:
    """Split a mount in the short syntax. Interpolate first, since defaults contain colons, too."""
    found = _SHORT.fullmatch(reader.text(part))
    if not found:
        raise part.error("is not SOURCE:PATH or SOURCE:PATH:ro, as in data:/var/lib/data")
    source, target, options = found.groups()
    if source == "":
        raise part.error("has nothing before its colon; is a variable not set?")
    if source and source.startswith("/") and target in ("ro", "rw"):
        target = source
        source = None
    flags = (options or "").split(",")
    _note_propagation(reader, part, flags)
    is_folder = bool(source and (source.startswith((".", "/", "~")) or WINDOWS_PATH.match(source)))
    return "bind" if is_folder else "volume", source or "", target, "ro" in flags


def _note_propagation(reader: ComposeReader, part: SourceValue, flags: Sequence[str]) -> None:
    if {"slave", "rslave", "shared", "rshared"}.intersection(flags):
        reader.note(part, "has no propagation: if you mount a disk there later, restart the service")


def read_long(reader: ComposeReader, part: SourceValue) -> tuple[str, str, str, bool]:
    """Return the type, the source and the target of a mount in the long syntax, and whether it is read-only."""
    fields = part.fields()
    if len(fields) == 1 and not fields.keys() & {*keys.MOUNT.taken}:
        raise part.error("has a space after its colon; write SOURCE:PATH")
    reader.table(part, keys.MOUNT)
    reader.table(part.get("volume"), keys.MOUNT_VOLUME)
    kind, source, target = (reader.text(part.get(key)) for key in ("type", "source", "target"))
    if kind not in ("volume", "bind", "tmpfs"):
        raise part.get("type").error("must be volume, bind or tmpfs")
    if kind == "bind" and not source:
        raise part.get("source").error("is empty; is a variable not set?")
    _note_propagation(reader, part, [reader.text(part.get("bind").get("propagation"))])
    return kind, source, target, reader.truth(part.get("read_only"))


def read_tmpfs_options(reader: ComposeReader, part: SourceValue) -> list[str]:
    reader.table(part, keys.MOUNT_TMPFS)
    size = reader.text(part.get("size"))
    mode = reader.text(part.get("mode"))
    amount = int(size) if re.fullmatch("[0-9]{1,15}", size) else bytes_in(size or "0")
    return [f"size={amount}" if amount else "", f"mode={read_mode(mode):03o}" if mode else ""]


def check_modes(reader: ComposeReader, part: SourceValue) -> None:
    """Refuse a share with a mode that Compose does not have. A misspelled ``ro`` would leave it writable."""
    found = None if isinstance(part.content, dict) else _SHORT.fullmatch(reader.text(part))
    if found and found[3]:
        for mode in found[3].split(","):
            if not _MODE.fullmatch(mode):
                raise part.error(f'has the unknown mode "{brief(mode, 40)}"; write ro or rw')
