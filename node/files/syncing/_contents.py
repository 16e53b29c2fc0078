"""Tells what the files of a volume hold."""

import stat
from contextlib import suppress

from ....rules.hosting._data_layout import SIDE_SUFFIXES
from ....rules.reservation._files import FileHash
from ._tree import CHUNK, Tree


def list_logs(tree: Tree, path: str) -> list[str]:
    """Return the suffixes of the files that a database has beside it."""
    return [suffix for suffix in SIDE_SUFFIXES if tree.stat(path + suffix)]


def read_digests(tree: Tree, path: str) -> list[str]:
    """Return the digests that a file has as an executable one, and as another. One with a log has none."""
    with suppress(FileNotFoundError, NotADirectoryError), tree.open_file(path) as file:
        if not list_logs(tree, path):
            hashes = (FileHash(0o644), FileHash(0o755))
            while chunk := file.read(CHUNK):
                for hashed in hashes:
                    hashed.update(chunk)
            return [hashed.digest for hashed in hashes]
    return []


def has_digest(tree: Tree, path: str, digest: str) -> bool:
    """Return whether a file has the project's content with some digest, and no log. Its mode does not count."""
    return bool(digest) and digest in read_digests(tree, path)


def has_data(tree: Tree, path: str) -> bool:
    """Return whether there is more at a path than an empty file, such as a mount point."""
    status = tree.stat(path)
    return bool(status and (status.st_size or not stat.S_ISREG(status.st_mode) or list_logs(tree, path)))
