"""What the attacks need."""

import gc

import pytest

from ..host.conftest import write_package

__all__ = ["write_package"]


@pytest.fixture(autouse=True)
def _nothing_is_collected_in_the_depth():
    """What earlier tests left behind is cleared up later: where nothing more can be called, that would fail."""
    gc.disable()
    yield
    gc.enable()
