"""Fuzzes archives: an input is either loaded into a consistent store with the same archive, or nothing is stored.

A fuzzer cannot guess the hash at the end of an archive. So if the first byte of an input is an E, the rest is an
archive without its end, and the right end is added.
"""

import hashlib
import io
from collections import Counter

import msgpack

from workloadmanager.bcdb import open_store
from workloadmanager.errors import WorkloadManagerError

from .outcome import attempt

WITHOUT_END = b"E"


def TestOneInput(data):  # noqa: N802 - the name that fuzzers look for
    """Load an input into an empty store, and the archive of that store into another one."""
    archive = with_end(data[1:]) if data[:1] == WITHOUT_END else data[1:]
    with open_store(":memory:") as store, open_store(":memory:") as other:
        empty = archive_of(store)
        if isinstance(attempt(lambda: store.load(io.BytesIO(archive))), WorkloadManagerError):
            assert archive_of(store) == empty, "an archive that was refused left something behind"
            return
        assert store.check() == []
        made = archive_of(store)
        other.load(io.BytesIO(made))
        assert entries_of(archive_of(other)) == entries_of(made)


def mutated(data, random):
    """Return another input: remove, repeat or move an entry, or copy a value from another place.

    Changes of single bytes hardly ever make two entries that contradict each other.
    """
    try:
        entries = entries_of(data[1:])
    except ValueError, TypeError, msgpack.UnpackException:
        return data
    if len(entries) < 3:
        return data
    place, other = random.randrange(1, len(entries)), random.randrange(1, len(entries))
    kind = random.randrange(6)
    if kind == 0:
        del entries[place]
    elif kind == 1:
        entries.insert(other, entries[place])
    elif kind == 2:
        entries[place], entries[other] = entries[other], entries[place]
    else:
        places = list(places_of(entries[1:]))
        for _ in range(20):
            (holder, key), (lender, its) = random.choice(places), random.choice(places)
            if type(holder[key]) is type(lender[its]) and holder[key] != lender[its]:
                holder[key] = lender[its]
                break
    return WITHOUT_END + b"".join(map(msgpack.packb, entries))


def places_of(holder):
    """Yield the place of each value that is not a container, as its holder and key."""
    for key, value in holder.items() if isinstance(holder, dict) else enumerate(holder):
        if isinstance(value, dict | list):
            yield from places_of(value)
        else:
            yield holder, key


def with_end(entries):
    """Return an archive of some entries with its end. Entries that cannot be read get none."""
    try:
        found = [entry for entry in entries_of(entries) if isinstance(entry, list) and entry]
    except ValueError, TypeError, msgpack.UnpackException:
        return entries
    counts = Counter(entry[0] for entry in found if isinstance(entry[0], str))
    counts.pop("workloadmanager.bcdb", None)  # the header
    return entries + msgpack.packb(["end", dict(counts), hashlib.sha256(entries).digest()])


def entries_of(archive):
    """Return the entries of an archive."""
    return list(msgpack.Unpacker(io.BytesIO(archive), strict_map_key=False))


def archive_of(store):
    """Return the archive of a store."""
    stream = io.BytesIO()
    store.export(stream)
    return stream.getvalue()
