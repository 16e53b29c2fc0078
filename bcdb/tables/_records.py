"""The value types of a store: records, filters and statistics, with the limits of each value."""

from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from time import monotonic
from typing import Any, NamedTuple

import msgspec

from ...errors import InputError, Internal

Key = int | str
"""The key of a document in a collection: an integer from 0 to 2^63-1, or a string of 1 to 255 UTF-8 bytes."""

Progress = Callable[[int, int], None]
"""Receives ``(done, total)`` during long work; total is 0 if unknown."""

HOST_PREFIX = "workloadmanager:"
"""Begins the name of each new collection or counter of the host. No package can claim such a name."""

MODEL_VERSIONS = f"{HOST_PREFIX}model_version"
"""The collection that has, for each collection of a package's objects, the version of their model."""

SESSIONS = f"{HOST_PREFIX}session"
SERVER_KEYS = f"{HOST_PREFIX}server_key"
"""These two have the logins of people, and the key of forms. A store that has nothing else counts as empty."""

DERIVED_COLLECTIONS = (
    "customer_borrower",
    "customer_free",
    "farm_months",
    "node_held",
    "node_reserved",
    "reservation_name",
    "reservation_postings",
    "reserved_room",  # `node_reserved` of earlier versions
)
"""The collections that the host makes again from the reservations if they are missing."""

MAXIMUM_NUMBER = 2**63 - 1  # the highest id, epoch, deadline, counter or numeric document key
MAXIMUM_BODY = 64 * 1024 * 1024  # the longest document, in bytes
_PROGRESS_INTERVAL = 512  # items between two calls of a `Progress`

_TIMELINE_MINUTES = 60
_BATCH_BUCKETS = (1, 2, 4, 8, 16, 32, 64, 128, 256)
_DURATION_BUCKETS = (
    0.0001,
    0.00025,
    0.0005,
    0.001,
    0.0025,
    0.005,
    0.01,
    0.025,
    0.05,
    0.1,
    0.25,
    0.5,
    1.0,
    2.5,
    5.0,
    10.0,
)


class Record(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """A stored reservation: the searchable fields, and the document as bytes."""

    id: int  # the reservation id, 1 or more
    state: int  # the number of its next action, 0 to 255
    epoch: int  # when it was registered, in Unix time
    customer_tid: int  # the threebot id of its customer
    deadline: int  # its next deadline, in Unix time; 0 for none
    node_ids: tuple[str, ...]  # the nodes its workloads are on, each once
    body: bytes  # the document; the store never looks inside

    def __repr__(self) -> str:
        return f"<Record {self.id} in state {self.state}, {len(self.body)} bytes>"


class Document(msgspec.Struct, frozen=True, array_like=True):
    """A stored document of a collection: its bytes, and its values for unique and non-unique indexes by name."""

    body: bytes
    unique: dict[str, Key] = {}
    indexed: dict[str, Key] = {}

    def __repr__(self) -> str:
        return f"<Document of {len(self.body)} bytes>"


class SignatureUse(msgspec.Struct, frozen=True, array_like=True):
    """The stored record of the reservation and the purpose for which a single-use signature has been used."""

    reservation_id: int
    purpose: str


class Filter(msgspec.Struct, frozen=True):
    """The criteria of a search for reservations in the database. Fields with their default do not filter."""

    node_id: str = ""  # keeps those with a workload on this node
    states: tuple[int, ...] = ()  # keeps those in one of these states (numbers of the next action)
    after_epoch: int = 0  # keeps those registered after this second; 0 keeps all
    from_id: int = 0  # keeps those with this id or a higher one
    customer_tid: int | None = None  # keeps those of this customer
    to_id: int = 0  # keeps those with this id or a lower one; 0 keeps all
    newest: bool = False  # yields them from the highest id down


EVERYTHING = Filter()
"""The filter that keeps every reservation."""


class PrefetchHint(msgspec.Struct, frozen=True, kw_only=True):
    """Names the reservation and the signature that a database write will read, to fetch them in fewer round trips."""

    reservation_id: int = 0  # a reservation; 0 for none
    tid: int = 0  # the signer of ``digest``
    digest: bytes = b""  # the SHA-256 of a signature whose use is looked up, 32 bytes; empty for none


class Statistics(msgspec.Struct, frozen=True):
    """The counts of a database's reservations and documents, and its size. Collecting them scans all documents."""

    layout: int  # the version of the stored layout
    reservations: Mapping[int, int]  # how many reservations there are, by state number; states without any are absent
    pending: int  # how many rows wait in the queues of all nodes together
    collections: Mapping[str, int]  # how many documents each collection holds, by its name
    size: int  # the bytes that the store takes


class Histogram:
    """A histogram for the database's metrics, such as the durations of commits. It is not thread-safe."""

    __slots__ = ("bounds", "counts", "total")

    def __init__(self, bounds: tuple[float, ...]) -> None:
        self.bounds = bounds  # a value is counted at the first bound that is not below it
        self.counts = [0] * (len(bounds) + 1)  # the last one counts values above all bounds
        self.total = 0.0

    def note(self, value: float) -> None:
        """Count a value."""
        self.counts[bisect_left(self.bounds, value)] += 1
        self.total += value


class PeakHistogram(Histogram):
    """A histogram of commit durations that also keeps the largest value of each minute of the last hour."""

    def __init__(self, bounds: tuple[float, ...]) -> None:
        super().__init__(bounds)
        self._minutes: deque[tuple[int, float]] = deque(maxlen=_TIMELINE_MINUTES)

    def note(self, value: float) -> None:
        super().note(value)
        minute = int(monotonic() // 60)
        largest = value
        if self._minutes and self._minutes[-1][0] == minute:
            largest = max(value, self._minutes.pop()[1])
        self._minutes.append((minute, largest))

    def recent(self) -> list[float]:
        """Return the largest value of each minute of the last hour, the newest last; 0 for a minute without values."""
        known = dict(self._minutes.copy())
        now = int(monotonic() // 60)
        first = max(min(known, default=now + 1), now - _TIMELINE_MINUTES + 1)
        return [known.get(minute, 0.0) for minute in range(first, now + 1)]


class StoreSize(NamedTuple):
    """The size of the database's file, and the space that is left for it."""

    size: int  # its bytes; a store in memory has a temporary file
    in_use: int  # the bytes that are in use; the rest is reused before the file grows
    most: int = 0  # the bytes that it may grow to; 0 for no limit
    readers: int = 0  # how many views are open, in all processes


class DurabilityGuarantee(NamedTuple):
    """A durability guarantee of a database: whether acknowledged changes survive a crash of its machine."""

    is_kept: bool
    sentence: str  # the message
    following: str = ""  # the next step for the operator


class WriterMetrics:
    """The metrics of the database's writer thread since its start: batch sizes, commit durations and failures."""

    def __init__(self) -> None:
        self.batches = Histogram(_BATCH_BUCKETS)  # how many changes each transaction had
        self.transactions = Histogram(_DURATION_BUCKETS)  # the seconds of each transaction, with its commit
        self.commits = PeakHistogram(
            _DURATION_BUCKETS
        )  # the seconds of each commit alone, which is mostly the disk's time
        self.failed = 0  # how many transactions could not be stored
        self.refused_at = 0.0  # when that happened last, by `time.monotonic`; 0 for never
        self.busy_since = 0.0  # when it began with the current changes, by the same clock; 0 while it is idle


class StoreMetrics(msgspec.Struct, frozen=True, kw_only=True):
    """The statistics of a store that are cheap to collect, for health checks and metrics."""

    layout: int  # the version of the stored layout
    reservations: Mapping[int, int]  # how many reservations there are, by state number; states without any are absent
    pending: int  # how many rows wait in the queues of all nodes together
    last_epoch: int  # when the last reservation was registered, in Unix time; 0 if there is none
    last_backup: int = 0  # when `Store.backup` last succeeded, in Unix time; 0 for never
    backup_failed: int = 0  # when a later backup failed; 0 if none did
    first_epoch: int = 0  # when the first reservation of a store on disk was registered; 0 if there is none
    overdue: int  # how many deadlines have passed and are not applied yet; at most 10,000
    oldest_deadline: int  # the earliest of them, in Unix time; 0 if there is none
    room: StoreSize  # the size of the file
    waiting: int  # how many changes wait to be stored
    most_waiting: int  # how many can wait
    writer: WriterMetrics  # the metrics of the writer
    writes: bool  # whether it accepts changes


class UpgradeResult(msgspec.Struct, frozen=True):
    """The result of a database upgrade: the layout version before (0 if there was no database) and after."""

    before: int
    after: int


encode = msgspec.msgpack.Encoder().encode  # a record, a document or a `SignatureUse`, to be stored
_decoders: dict[type, msgspec.msgpack.Decoder[Any]] = {
    kind: msgspec.msgpack.Decoder(kind) for kind in (Record, Document, SignatureUse)
}


def decode[T](kind: type[T], stored: bytes, what: str) -> T:
    """Decode what `encode` returned. Damaged bytes are an `Internal` error; its message names them as ``what``."""
    try:
        decoded: T = _decoders[kind].decode(stored)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        message = f"{what} cannot be read: its stored bytes are damaged; check the store, and load an archive"
        raise Internal(message, next_step="bcdb check") from error
    return decoded


def encode_readable[T](kind: type[T], value: T, what: str) -> bytes:
    """Encode a value. Raise `InputError` unless `decode` can read the result."""
    try:
        stored = encode(value)
        _decoders[kind].decode(stored)
    except (msgspec.MsgspecError, BufferError, OverflowError, TypeError, ValueError) as error:
        raise InputError(f"{what} has a value of a wrong type: {error}") from error
    return stored


def refuse_type(value: object, wanted: str, what: str) -> InputError:
    """Return the error for a value of a wrong type."""
    return InputError(f"{what} must be {wanted}, not {type(value).__name__}")


def is_integer(value: object) -> bool:
    """Return whether a value is an integer, of Python or of a library such as NumPy."""
    return hasattr(value, "__index__")


def check_range(number: int, lowest: int, highest: int, what: str) -> None:
    """Raise `InputError` unless a value is an integer in a range. The message names it as ``what``."""
    if type(number) is not int and not is_integer(number):
        raise refuse_type(number, "an integer", what)
    if not lowest <= number <= highest:
        raise InputError(f"{what} {number} is out of range; it must be {lowest} to {highest}")


def as_bytes(body: bytes, what: str = "the document") -> bytes:
    """Return the content of bytes or of another buffer. Raise `InputError` for other types, or if it is too long."""
    if type(body) is not bytes:
        try:
            body = memoryview(body).tobytes()
        except TypeError:
            raise InputError(f"{what} must be bytes, not {type(body).__name__}; encode it first") from None
    if len(body) > MAXIMUM_BODY:
        raise InputError(f"{what} has {len(body)} bytes; the maximum is {MAXIMUM_BODY}")
    return body


def check_record(record: Record) -> None:
    """Refuse a reservation that cannot be stored. The lengths of strings are checked when `_keys` encodes them."""
    if not isinstance(record, Record):
        raise refuse_type(record, "a Record", "a reservation")
    check_range(record.id, 1, MAXIMUM_NUMBER, "the reservation id")
    check_range(record.state, 0, 255, "the state")
    check_range(record.epoch, 0, MAXIMUM_NUMBER, "the epoch")
    check_range(record.deadline, 0, MAXIMUM_NUMBER, "the deadline")
    check_range(record.customer_tid, -MAXIMUM_NUMBER - 1, MAXIMUM_NUMBER, "the threebot id")
    as_bytes(record.body)
    if not isinstance(record.node_ids, tuple | list | set | frozenset):
        raise refuse_type(record.node_ids, "a tuple of strings", "the node ids")
    encode_readable(Record, record, "the reservation")
    if len(set(record.node_ids)) != len(record.node_ids):
        raise InputError("the reservation has a node id twice")


def counted[T](items: Iterable[T], progress: Progress | None, total: int = 0) -> Iterator[T]:
    """Yield items, and report the progress regularly and at the end."""
    done = 0
    for done, item in enumerate(items, 1):
        yield item
        if progress is not None and done % _PROGRESS_INTERVAL == 0:
            progress(done, total)
    if progress is not None:
        progress(done, total or done)
