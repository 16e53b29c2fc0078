"""What a small server offers."""

import os
from types import SimpleNamespace

import pytest

from workloadmanager.node import capacity_of

GIB = 2**30


@pytest.fixture
def measure(monkeypatch, tmp_path):
    """Returns the capacity of a server with one core and 40 GB, whose kernel reports some GiB of memory."""

    def measure(memory, **options):
        sizes = {"SC_PAGE_SIZE": 4096, "SC_PHYS_PAGES": int(memory * GIB / 4096)}
        # The system has 2.5 of its 37 GiB, and ext4 keeps 5 % for root.
        disk = SimpleNamespace(f_frsize=GIB // 10, f_blocks=370, f_bfree=345, f_bavail=326)
        with monkeypatch.context() as patch:
            patch.setattr(os, "sysconf", sizes.get)
            patch.setattr(os, "cpu_count", lambda: 1)
            patch.setattr(os, "statvfs", lambda _: disk)
            return capacity_of(tmp_path, **options)

    return measure


@pytest.mark.parametrize(("memory", "offered"), [(0.45, 0), (0.94, 0), (1.93, 1), (3.8, 3), (16, 15)])
def test_a_machine_keeps_half_a_gibibyte_and_offers_the_whole_ones_that_are_left(measure, memory, offered):
    assert measure(memory)["mru"] == offered


def test_overcommitting_multiplies_cores_and_memory_but_not_the_disk(measure):
    capacity = measure(1.93, overcommit=4)
    assert (capacity["cru"], capacity["mru"], capacity["hru"] + capacity["sru"]) == (4, 5, 23)
