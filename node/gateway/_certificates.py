"""Finds the certificates of a gateway that Caddy should have renewed by now."""

import json
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from pathlib import Path

from ...common.certificates import read_validity
from ._caddy import read_setup
from ._caddy_log import CaddyLog
from ._caddyfile import hosts_in

_WARNING_TIME = timedelta(days=14)
_WARNING_SHARE = 0.25  # of a short life
_RENEWAL_SHARE = 0.35  # Caddy renews when about a third is left


def find_expiring(folder: Path) -> dict[str, datetime]:
    """Return when each such certificate ends, for the farmer's own sites and for published names."""
    setup = read_setup(folder)
    if setup is None or not setup.names:
        return {}
    names = {route.parent.name for route in Path(setup.names).glob("*/*")}
    with suppress(FileNotFoundError):
        names.update(hosts_in(json.loads((folder / "caddy.json").read_bytes())))
    return {name: end for name in sorted(names) if (end := find_near_end(folder, name))}


def find_near_end(folder: Path, name: str) -> datetime | None:
    """Return when the certificate of a name ends, if it should have been renewed, or the authority has refused that."""
    lives = list(_list_lives(folder / "caddy", name))
    if not lives:
        return None
    end, length = max(lives)
    left = end - datetime.now(UTC)
    if left < min(_WARNING_TIME, length * _WARNING_SHARE):
        return end
    is_due = left < length * _RENEWAL_SHARE
    return end if is_due and CaddyLog(folder / "caddy").find_refusal(name, (end - length / 2).timestamp()) else None


def _list_lives(home: Path, name: str) -> Iterator[tuple[datetime, timedelta]]:
    """Yield the end and the length of life of a name's certificate from each authority."""
    stem = name.replace("*", "wildcard_")
    for file in home.glob(f"certificates/*/{stem}/{stem}.crt"):
        with suppress(OSError, ValueError):  # Caddy is replacing it
            if validity := read_validity(file.read_text("ascii")):
                start, end = validity
                yield end, end - start
