"""What the host has where is nothing that a server tells."""

import errno

import lmdb
import pytest

from workloadmanager.bcdb._lmdb import refusal  # no doorway: each of these takes a broken disk of its own
from workloadmanager.server.gedis import error_line

STORE_PATH = "/srv/grid/store"
REFUSED = (
    lmdb.CorruptedError("mdb_get"),
    lmdb.Error(f"{STORE_PATH}: Something that nobody knows"),
    OSError(errno.ENOSPC, "No space left on device", STORE_PATH),
    OSError(errno.ELOOP, "Too many levels of symbolic links", STORE_PATH),
)


@pytest.mark.parametrize("error", REFUSED, ids=lambda error: type(error).__name__)
def test_no_refusal_of_the_disk_names_a_path_to_others(error):
    """People at the machine read which store it is; over the wire it is the store, and what happened to it."""
    output = error_line(refusal(error, STORE_PATH), "reservation_register").decode()
    assert "the store " in output
    assert "/srv" not in output
    assert "No such" not in output
