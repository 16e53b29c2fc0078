"""Looks at a path in the same way in every Python."""

from pathlib import Path


def path_exists(path: Path) -> bool:
    """Return whether a path exists, or raise the `OSError` that hides it. From Python 3.14, `Path.exists` does not."""
    try:
        path.stat()
    except FileNotFoundError, NotADirectoryError, ValueError:
        return False
    return True
