"""Reads the values of ``--share`` (``docs/shared-folders.md``)."""

import posixpath
from collections.abc import Iterable

from ...errors import InputError
from ...rules.hosting._data_layout import is_within

SHARE = "--share"


def read_share(typed: str, *, is_alone: bool, path: str = "") -> str:
    """Return the plain form of a shared folder. It is empty for ``none``, which cannot stand beside others."""
    text = typed.strip()
    if text.startswith("/"):
        return posixpath.normpath(f"/{text.lstrip('/')}")
    if text.lower() != "none" or not is_alone:
        raise InputError("must be an absolute path on your server, such as /srv/media, or only none", path=path)
    return ""


def is_shared(path: str, shares: Iterable[str]) -> bool:
    """Return whether a path of the server lies in one of some shared folders."""
    return path.startswith("/") and any(is_within(path, share) for share in shares)
