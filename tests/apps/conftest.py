"""The grid of the commands' tests, with a program of Alice."""

import pytest

from workloadmanager import apps

from ..cli.backups.conftest import choir, grid
from ..cli.conftest import ALICE, cli, folder, keys

__all__ = ["choir", "cli", "folder", "grid", "keys"]


@pytest.fixture
def alice(grid):
    return apps.Client(grid.manager, ALICE, timeout=20)
