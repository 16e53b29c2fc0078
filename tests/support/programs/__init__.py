"""What becomes of a test for which this machine lacks something. ``failing`` has stand-ins that always fail."""

import os
import shutil

import pytest


def lacks(reason):
    """Skip a test for which this machine lacks something. In CI, it fails."""
    (pytest.fail if os.environ.get("CI") else pytest.skip)(reason)


def require_programs(*names):
    """End a test in that way, unless some programs are installed."""
    if missing := [name for name in names if not shutil.which(name)]:
        lacks(f"this needs {', '.join(missing)}; CONTRIBUTING.md names the packages")
