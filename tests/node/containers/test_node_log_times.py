"""The times of log lines, from files as podman writes them."""

from contextlib import closing

import pytest

from workloadmanager.node.system._logs import follow, time_of  # a container cannot choose the times of its lines

LOG = b"""\
2026-11-24T19:00:00.000000001+01:00 stdout F one
2026-11-24T18:00:01.5+00:00 stderr P tw
2026-11-24T18:00:03.000000000+00:00 stderr F o
2026-11-24T13:00:04.000000000-05:00 stdout F three \xff
"""


@pytest.fixture
def read(tmp_path):
    def read(lines=0, **options):
        with closing(follow(tmp_path / "1-1", lines, **options)) as pieces:
            return b"".join(iter(pieces.__next__, b"")).splitlines()

    (tmp_path / "1-1").write_bytes(LOG)
    return read


def test_each_line_gets_the_time_of_its_first_piece_in_utc(read):
    assert read(timestamps=True) == [
        b"2026-11-24T18:00:00.000000001Z one",
        b"2026-11-24T18:00:01.500000000Z two",
        b"2026-11-24T18:00:04.000000000Z three \xff",
    ]


def test_since_selects_whole_lines_to_the_nanosecond(read):
    second = time_of(read(timestamps=True)[1])
    assert read(since=second) == [b"two", b"three \xff"]
    assert read(since=second + 1) == [b"three \xff"]
    assert read(1, since=second) == [b"three \xff"]
