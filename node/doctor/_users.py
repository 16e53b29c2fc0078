"""Checks that the user ids of customers are theirs alone, and that bindfs takes them."""

import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from ...host import Check, CheckState
from ...rules.validation._folders import EARLIER_BINDFS, IDS_REFUSED
from ..files._file_systems import find_lack
from ..system._layout import read_user_ids


def check_user_ids(folder: Path, system: Path) -> Iterator[Check]:
    """Yield the warnings about the ids of the node in a folder."""
    try:
        ids = read_user_ids(folder)
    except PermissionError:  # another check says that this needs root
        return
    for name in ("etc/subuid", "etc/subgid"):
        for owner, first, number in _search(system / name, r"([0-9]+):([0-9]+)"):
            if int(first) + int(number) > ids.span.start:
                sentence = f"containers of {owner} can have the same user ids as those of customers"
                advice = f"keep the range of {owner} in /{name} below {ids.span.start}"
                yield Check("users", CheckState.warning, sentence, advice)
    for name in ("etc/passwd", "etc/group"):
        for owner, number in _search(system / name, r"[^:\n]*:([0-9]+):"):
            if int(number) in ids.span:
                sentence = f"{owner} in /{name} has an id that the containers of a customer can have"
                yield Check("users", CheckState.warning, sentence, f"give {owner} an id below {ids.span.start}")
    if find_lack(ids.first) == IDS_REFUSED:
        sentence = "bindfs does not take the user ids of this node, so apps cannot write to shares on mergerfs or a NAS"
        yield Check("bindfs", CheckState.warning, sentence, f"if you have such a share, {EARLIER_BINDFS}")


def _search(file: Path, fields: str) -> list[tuple[str, ...]]:
    """Return the name and some fields of each line that has them."""
    with suppress(OSError):
        return re.findall(rf"(?m)^\s*([^#:\s]+):{fields}", file.read_text("utf-8", "replace"))
    return []
