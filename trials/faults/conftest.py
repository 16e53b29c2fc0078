"""Shared fixtures of the fault trials."""

from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

pytest.register_assert_rewrite("faults.grid", "faults.messages")


@pytest.fixture
def folder():
    """Return a folder that every user can access, unlike those of pytest."""
    with TemporaryDirectory(prefix="faults-", ignore_cleanup_errors=True) as name:
        Path(name).chmod(0o755)  # the user nobody needs access
        yield name
