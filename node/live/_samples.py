"""The file in a container's folder that has its usage of the last day."""

import os
import struct
from collections import defaultdict
from operator import attrgetter
from pathlib import Path
from typing import NamedTuple

from ...common.private_files import replace_private_file

_FILE = "usage"
_ROW = struct.Struct("<qqi")
_MAX_ROWS = 2000  # a file with more is thinned out
_DAY = 86_400  # seconds
_RECENT_ROWS = 300  # the newest samples, which are all kept
_PERIOD = 300  # seconds; of older samples, only the extremes of each period are kept


class Sample(NamedTuple):
    """A container's memory and processor use at one moment. Both are 0 after its program has ended."""

    time: int  # in Unix time
    memory: int  # in KiB
    millicores: int  # on average since the sample before


def append_sample(folder: Path, sample: Sample) -> None:
    """Add a sample to the file of a container."""
    descriptor = os.open(folder / _FILE, os.O_WRONLY | os.O_CREAT, 0o600)
    try:
        rows = os.fstat(descriptor).st_size // _ROW.size  # a full disk can have left a part of a row
        os.pwrite(descriptor, _ROW.pack(*sample), rows * _ROW.size)
    finally:
        os.close(descriptor)
    if rows >= _MAX_ROWS:
        kept = read_samples(folder, sample.time)
        replace_private_file(folder / _FILE, b"".join(_ROW.pack(*each) for each in kept))


def read_samples(folder: Path, now: int) -> list[Sample]:
    """Return the samples of the last day in order. Older ones are thinned out, but no peak is lost."""
    try:
        content = (folder / _FILE).read_bytes()
    except FileNotFoundError:
        return []
    rows = _ROW.iter_unpack(content[: len(content) - len(content) % _ROW.size])
    samples = [sample for sample in map(Sample._make, rows) if now - _DAY <= sample.time <= now]
    periods = defaultdict[int, list[Sample]](list)
    for sample in samples[:-_RECENT_ROWS]:
        periods[sample.time // _PERIOD].append(sample)
    kept = set(samples[-_RECENT_ROWS:])
    for period in periods.values():
        kept.add(min(period, key=attrgetter("memory")))
        kept.add(max(period, key=attrgetter("memory")))
        kept.add(max(period, key=attrgetter("millicores")))
    return sorted(kept)
